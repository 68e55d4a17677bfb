// Command drives does in the machine of make vm what nvmectl does not.
//
//	drives erase CONTROL NAMESPACE SERIAL TIMEOUT   erase a drive over the network, which no PCI address names
//	drives online CONTROL ID                        give a virtual function what it needs to work
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/linux"
)

func main() {
	run := map[string]func(context.Context, []string) error{"erase": erase, "online": online}[os.Args[1]]
	if err := run(context.Background(), os.Args[2:]); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// online assigns queues and interrupts to a secondary controller and switches it on.
func online(ctx context.Context, args []string) error {
	id, err := strconv.ParseUint(args[1], 10, 16)
	if err != nil {
		return err
	}
	transport, err := linux.Open(args[0], nil)
	if err != nil {
		return err
	}
	defer func() { _ = transport.Close() }()
	const (
		opVirtualization = 0x1c
		assign, on       = 8, 9
		interrupts       = 1 << 8
	)
	for _, c := range []nvme.Command{{CDW10: assign, CDW11: 2}, {CDW10: assign | interrupts, CDW11: 1}, {CDW10: on}} {
		c.Opcode, c.CDW10 = opVirtualization, c.CDW10|uint32(id)<<16
		if err := transport.Admin(ctx, c, nil); err != nil {
			return err
		}
	}
	return nil
}

func erase(ctx context.Context, args []string) error {
	limit, err := time.ParseDuration(args[3])
	if err != nil {
		return err
	}
	transport, err := linux.Open(args[0], map[uint32]string{1: args[1]})
	if err != nil {
		return err
	}
	defer func() { _ = transport.Close() }()
	record, err := nvme.Erase(ctx, transport, idle{}, nvme.Options{Serial: args[2], Timeout: limit, Progress: func(p nvme.Progress) {
		fmt.Printf("%s %.0f %%\n", p.Method, 100*p.Done)
	}})
	return errors.Join(err, json.NewEncoder(os.Stdout).Encode(record))
}

// idle is a host on which nobody else has the drive: opening it was exclusive.
type idle struct{}

func (idle) Users(context.Context, string) ([]string, error) { return nil, nil }
func (idle) Driver(context.Context, string) (string, error)  { return "", nil }
func (idle) Bind(context.Context, string, string) error      { return nil }
