package authtoken

import (
	"fmt"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// CheckTokenBinding returns an error if the configuration admits only bound tokens, because bindings are not verified.
func CheckTokenBinding(cfg *config.Config) error {
	const option = "enforce_token_bind"
	switch mode := cfg.String(section, option); mode {
	case "disabled", "permissive", "strict":
		return nil
	default:
		return fmt.Errorf("%s: [%s] %s = %q requires token binding, which is not supported; remove the option",
			cfg.Origin(section, option), section, option, mode)
	}
}
