package storeconfig

import (
	"errors"
	"log/slog"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// Config returns what the section says. The error joins the
// *[config.ValueError] of every value that cannot be used; the rest of the
// configuration is not looked at.
func Config(c *config.Config, log *slog.Logger) (store.Config, error) {
	var errs []error
	for _, option := range []string{
		"connection", "connection_parameters", "mysql_sql_mode", "mysql_wsrep_sync_wait", "max_pool_size", "max_overflow", "max_retries",
		"connection_recycle_time", "retry_interval", "sqlite_synchronous",
	} {
		if _, err := c.Value("database", option); err != nil {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return store.Config{}, err
	}
	out := store.OptionsOf(c)
	out.Log = log
	return out, nil
}
