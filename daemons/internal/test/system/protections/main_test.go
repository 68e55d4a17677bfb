package protections_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/store/simclock"
)

func TestMain(m *testing.M) {
	simclock.Use()
	m.Run()
}
