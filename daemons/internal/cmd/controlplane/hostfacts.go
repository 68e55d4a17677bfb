package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// listHostFacts returns everything that an agent can tell or ask through [cyborg.HostFacts], and who answers.
func (p *Plane) listHostFacts() hostFacts {
	db := p.deps.Store

	return hostFacts{
		// The agent saves the identities of its PCI functions as a hardware.Census, and reads a hardware.CensusResult.
		hardware.FactCensus: {save: p.saveCensus, read: answerFromStore(db.ReadCensusResult)},

		// The parents and IOMMU groups of the functions, as a pci.Topology. A saved one is merged with the stored one.
		cyborg.FactTopology: {save: decodeFor(db.SaveTopology), read: answerFromStore(db.ReadTopology)},

		// The functions on the bus, their faults and the guests' definitions, as a hardware.Inspection.
		cyborg.FactInspection: {save: decodeFor(db.SaveInspection)},

		// Why the agent cannot begin a device's cleanup, as a hardware.CleanupWait.
		hardware.FactCleanupWait: {save: decodeFor(db.SaveCleanupWait)},

		// Whether a device's cleanup is only a precaution, as a hardware.CleanupCause.
		hardware.FactCleanupCause: {save: decodeFor(db.SaveCleanupCause)},

		// A hardware.CheckIn. Reading it records that the agent is alive, and that its last inspection still applies.
		hardware.FactCheckIn: {read: p.checkIn},

		// Whether the host name is the sender's: a hardware.RefusedError for a refused machine, false for the name of another
		// host, and otherwise true. Older conductors do not support it, so they cannot end a refusal.
		hardware.FactMachine: {read: p.checkHostName},

		// Who holds each attach handle, and why it is not free, as a list of cyborg.HandleStatus.
		cyborg.FactHandles: {read: answerFromStore(db.ReadHandleStatus)},

		// True if the conductor enforces cleanup for devices of any type.
		cyborg.FactCleanup: {read: answerFromStore(db.EnforcesCleanup)},

		// True if the conductor keeps the members of a set together.
		hardware.FactSets: {read: answerFromStore(db.KeepsSetsTogether)},
	}
}

// saveCensus stores a census. If the host has been renamed, it first moves the devices from the former name.
func (p *Plane) saveCensus(ctx context.Context, host, value string) error {
	if err := p.Manager.FollowHostRename(ctx, host); err != nil {
		return err
	}

	if err := p.Manager.AdmitSender(ctx); err != nil { // the devices may have come with another machine's tenure
		return err
	}

	save := decodeFor(p.deps.Store.SaveCensus)
	return save(ctx, host, value)
}

func (p *Plane) checkIn(ctx context.Context, sender *hardware.Sender, host string) (any, error) {
	return p.hosts.CheckIn(ctx, host, sender)
}

func (p *Plane) checkHostName(ctx context.Context, sender *hardware.Sender, host string) (any, error) {
	return p.hosts.CheckName(ctx, sender, host)
}

// hostFacts maps each kind of host fact to its handlers. An operation without a handler is unsupported.
type hostFacts map[string]struct {
	save factSaver
	read factReader
}

// A factSaver stores a fact, given its JSON.
type factSaver func(ctx context.Context, host, value string) error

// A factReader returns the value whose JSON is the answer.
type factReader func(ctx context.Context, sender *hardware.Sender, host string) (any, error)

// SaveHostFact implements [cyborg.HostFactStore].
func (f hostFacts) SaveHostFact(ctx context.Context, host, kind, value string) error {
	save := f[kind].save
	if save == nil {
		return fmt.Errorf("save host fact %q: %w", kind, errors.ErrUnsupported)
	}

	return save(ctx, host, value)
}

// HostFact implements [cyborg.HostFactStore].
func (f hostFacts) HostFact(ctx context.Context, host, kind string) (string, error) {
	sender, err := cyborgrpc.ReadSender(ctx)
	if err != nil {
		return "", err
	}

	read := f[kind].read
	if read == nil {
		return "", fmt.Errorf("read host fact %q: %w", kind, errors.ErrUnsupported)
	}

	fact, err := read(ctx, sender, host)
	if err != nil {
		return "", err
	}

	value, err := json.Marshal(fact)
	return string(value), err
}

// decodeFor adapts a method that saves a decoded fact.
func decodeFor[T any](save func(ctx context.Context, host string, fact T) error) factSaver {
	return func(ctx context.Context, host, value string) error {
		var fact T
		if err := json.Unmarshal([]byte(value), &fact); err != nil {
			return &cyborg.InvalidArgumentError{Method: cyborg.NameHostFact + ".save", Argument: "value", Reason: "is invalid: " + err.Error()}
		}

		return save(ctx, host, fact)
	}
}

// answerFromStore adapts a method whose answer is the same for every sender.
func answerFromStore[T any](read func(ctx context.Context, host string) (T, error)) factReader {
	return func(ctx context.Context, _ *hardware.Sender, host string) (any, error) {
		return read(ctx, host)
	}
}
