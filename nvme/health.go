package nvme

import (
	"context"
	"fmt"
	"time"
)

const logHealth = 0x02

// checkHealth fails if the drive reports a critical warning. A drive that is only too hot gets time to cool down.
func (e *eraser) checkHealth(ctx context.Context) error {
	const (
		hot      = 1 << 1
		maxWaits = 10
	)
	page := e.page[:512]
	for try := 0; ; try++ {
		err := e.query(ctx, GetLog(logHealth, 512), page)
		switch {
		case isFatal(err):
			return err
		case err != nil:
			e.addNote("cannot read the health log: %v", err)
			return nil
		case page[0] == 0:
			return nil
		case page[0] != hot || try == maxWaits:
			return &ChangedError{fmt.Sprintf("it is unhealthy (critical warning 0x%02x)", page[0])}
		case try == 0:
			if err := e.restoreThresholds(ctx); err != nil {
				return err
			}
		}
		if err := e.o.Clock.Sleep(ctx, time.Minute); err != nil {
			return err
		}
	}
}
