package busscan_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/internal/busscan"
	"github.com/go-cyborg/cyborg/pci"
)

// bus has one function, whose bus number is the number of scans so far.
type bus struct {
	cache  busscan.Cache
	scans  uint8
	during func() error
}

func (b *bus) SharedScan() *busscan.Cache { return &b.cache }

func (b *bus) Scan() (devices []pci.Device, _ []pci.Warning, err error) {
	b.scans++
	if b.during != nil {
		err = b.during()
	}
	return []pci.Device{{Address: pci.Address{Bus: b.scans}}}, nil, err
}

func TestScanIsSharedOnlyWhileItIsRecentAndTheCacheIsOpen(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := &bus{}
		want := func(situation string, scan uint8) {
			t.Helper()
			devices, _, _ := busscan.Scan(b)
			if got := devices[0].Address.Bus; got != scan {
				t.Fatalf("%s: got scan %d, want %d", situation, got, scan)
			}
			devices[0] = pci.Device{} // must not reach the next caller
		}

		want("closed", 1)
		want("still closed", 2)

		b.cache.Open()
		want("opened", 3)
		want("open", 3)
		want("still open", 3)

		time.Sleep(3 * time.Second)
		want("old", 4)

		b.cache.Discard()
		b.during = func() error { return errors.New("unreadable") }
		want("discarded", 5)

		b.during = func() error {
			b.cache.Discard()
			return nil
		}

		want("after a failure", 6)
		b.during = nil
		want("discarded during the last scan", 7)

		b.cache.Close()
		want("closed again", 8)
	})
}
