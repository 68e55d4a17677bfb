package agent

import (
	"context"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// maxInspectionSaves limits how often one inspection is sent while guests keep being deleted.
const maxInspectionSaves = 3

// definitionReader is an optional interface of an [Inspector].
type definitionReader interface {
	// ReadDefinitions omits the definitions that it cannot read.
	ReadDefinitions() []hardware.Definition
}

func (a *Agent) readDefinitions() []hardware.Definition {
	if reader, canRead := a.cfg.Inspector.(definitionReader); canRead {
		return reader.ReadDefinitions()
	}
	return nil
}

// saveInspection sends an inspection.
//
// If a server is deleted while the inspection is on its way, the conductor sees a definition without ARQs, and would withhold
// the devices until the next report. So the inspection is sent again if a definition has disappeared meanwhile.
func (a *Agent) saveInspection(ctx context.Context, in hardware.Inspection) error {
	for range maxInspectionSaves {
		if err := a.saveFact(ctx, cyborg.FactInspection, in); err != nil || len(in.Definitions) == 0 {
			return err
		}
		sent := in.Definitions
		in.Definitions = a.readDefinitions()
		if !hasLostDefinition(sent, in.Definitions) {
			break
		}
	}
	return nil
}

func hasLostDefinition(before, after []hardware.Definition) bool {
	remains := make(map[string]bool, len(after))
	for _, d := range after {
		remains[d.Instance] = true
	}
	return slices.ContainsFunc(before, func(d hardware.Definition) bool { return !remains[d.Instance] })
}
