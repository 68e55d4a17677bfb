// Package replacement tests "cyborg-manage device replace", and the choice of spare devices.
package replacement
