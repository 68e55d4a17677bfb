package store

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
)

// prepareGalera detects whether a new MySQL session leads to a Galera node. If so, it turns on causal reads unless the
// operator has chosen a value. Each SELECT and BEGIN then waits until the node has applied all earlier commits.
func (c Config) prepareGalera(ctx context.Context, s *session) (err error) {
	if s.isGalera, err = isGaleraNode(ctx, s); err != nil {
		return fmt.Errorf("detect Galera: %w", err)
	}
	if !s.isGalera || c.WsrepSyncWait != 0 { // the driver has set an explicit value
		return nil
	}
	mask := "@@wsrep_sync_wait | 1"
	if c.NoCausalReads {
		mask = "0"
	}
	if _, err := s.ExecContext(ctx, "SET SESSION wsrep_sync_wait = "+mask, nil); err != nil {
		return fmt.Errorf("set wsrep_sync_wait: %w", err)
	}
	return nil
}

func isGaleraNode(ctx context.Context, conn driver.QueryerContext) (bool, error) {
	rows, err := conn.QueryContext(ctx, "SHOW VARIABLES LIKE 'wsrep_on'", nil)
	if err != nil {
		return false, err
	}
	row := make([]driver.Value, 2) // name and value
	if err = rows.Next(row); errors.Is(err, io.EOF) {
		err = nil // the server was built without Galera
	}
	setting, _ := row[1].([]byte)
	isOn := isTrue(string(setting)) // Close invalidates the bytes
	return isOn, errors.Join(err, rows.Close())
}
