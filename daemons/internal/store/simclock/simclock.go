// Package simclock makes the store's SQLite databases follow the simulated time of testing/synctest.
package simclock

import (
	"database/sql/driver"
	"fmt"
	"strings"
	"time"

	"modernc.org/sqlite"
)

// Use makes every SQLite database opened afterwards use the calling goroutine's clock. It replaces strftime(format,
// 'now', modifier), with which the store reads the time.
func Use() {
	sqlite.MustRegisterScalarFunction("strftime", 3, func(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
		const format = "2006-01-02 15:04:05.000000"
		at := time.Now().UTC()
		var err error
		if text := fmt.Sprint(args[1]); text != "now" {
			if at, err = time.Parse(format, text); err != nil {
				return nil, err
			}
		}
		by, err := time.ParseDuration(strings.Replace(fmt.Sprint(args[2]), " seconds", "s", 1))
		return at.Add(by).Format(format), err
	})
}
