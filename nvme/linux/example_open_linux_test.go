package linux_test

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/go-cyborg/cyborg/nvme/linux"
)

// Open takes a controller and the namespaces to erase. It fails if a node is missing.
func ExampleOpen() {
	_, err := linux.Open("/dev/nvme-that-is-gone", map[uint32]string{1: "/dev/nvme-that-is-gone-n1"})
	fmt.Println(errors.Is(err, fs.ErrNotExist))
	// Output: true
}
