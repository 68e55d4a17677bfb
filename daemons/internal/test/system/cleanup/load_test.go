package cleanup_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// BenchmarkAgentErases64Drives measures the agent's CPU use while it erases 64 drives.
func BenchmarkAgentErases64Drives(b *testing.B) {
	const drives, time64 = 64, 60 * time.Second
	p := newProcesses(b, func(add func(string, nvmesim.Config)) {
		for i := range drives {
			add(fmt.Sprintf("0000:%02x:00.0", i+1), nvmesim.Config{Serial: fmt.Sprint("S", i), SanitizeBlock: true, Steps: 1000})
		}
	})

	testutil.Retry(b, time.Minute, func() error {
		have, err := p.store.Inventory(b.Context(), hostname)
		if err != nil {
			b.Fatal(err)
		}

		cleaning := 0
		for _, d := range have.Devices {
			if d.State == reconcile.StateCleaning {
				cleaning++
			}
		}

		if cleaning == drives {
			return nil
		}

		return fmt.Errorf("%d drives are being erased: %s", cleaning, p.logs[agentcmd.Program])
	})

	time.Sleep(20 * time.Second) // skip the inspections

	for b.Loop() {
		before := p.cpu(b, agentcmd.Program)
		time.Sleep(time64)
		b.ReportMetric(100*(p.cpu(b, agentcmd.Program)-before).Seconds()/time64.Seconds(), "%core")
	}
}

// cpu is the processor time that a daemon has taken.
func (p *processes) cpu(b *testing.B, name string) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.daemons[name].Process.Pid))
	if err != nil {
		b.Fatal(err)
	}

	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	ticks := 0
	for _, f := range fields[11:13] { // utime and stime, in hundredths of a second
		n, err := strconv.Atoi(f)
		if err != nil {
			b.Fatal(err)
		}
		ticks += n
	}

	return time.Duration(ticks) * 10 * time.Millisecond
}
