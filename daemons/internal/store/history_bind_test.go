package store_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/storetest"
)

func TestBindHistoryIntegration(t *testing.T) {
	for engine, url := range engines(t) {
		storetest.RunBindHistory(t, storetest.Target{Engine: engine, Open: opener(url), Raw: (*store.Store).Raw})
	}
}
