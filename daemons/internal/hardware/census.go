package hardware

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/internal/cardserial"
	"github.com/go-cyborg/cyborg/pci"
)

// Census identifies every function on a host's bus. The agent sends it when it starts and when it has changed, before
// anything else uses a stored address. The conductor compares it with the host's [Register].
type Census struct {
	BootID    string    `json:"boot_id,omitempty"`  // empty if unknown
	BootedAt  time.Time `json:"booted_at,omitzero"` // by the host's clock; zero if unknown
	TakenAt   time.Time `json:"taken_at"`           // by the host's clock
	Functions []Entry   `json:"functions"`
	// Definitions holds the modification times of the guests' definitions. It is nil unless all could be read.
	Definitions []time.Time `json:"definitions,omitzero"`
}

// Entry is one function of a [Census].
type Entry struct {
	Address Address  `json:"address"`
	Parent  *Address `json:"parent,omitempty"`
	VFIndex *int     `json:"vf_index,omitempty"`
	pci.Identity
	Selection Selection `json:"selection,omitzero"`
}

// Selection is the effect of the rules that can name addresses on one function.
type Selection struct {
	// By names the drivers and options that select the function. It is empty if none does.
	By string `json:"by,omitempty"`
	// Rule names the rule that selects or excludes the function, for messages.
	Rule string `json:"rule,omitempty"`
	// Settings is a digest of what the rule gives the function, such as its network and its cleanup command. It is empty if
	// the driver or the agent does not provide one.
	Settings string `json:"settings,omitempty"`
	// HasCleanup means that the rule has a cleanup command.
	HasCleanup bool `json:"cleanup,omitempty"`
}

// isLike reports whether two selections have the same effect. Empty settings match all others.
func (s Selection) isLike(other Selection) bool {
	areComparable := s.Settings != "" && other.Settings != ""
	return s.By == other.By && (!areComparable || s.Settings == other.Settings)
}

// Digest is like [Census.FullDigest], but omits the evidence that a conductor of release 2f8764b5 drops. Agents and
// conductors of all releases must compute the same value.
func (c *Census) Digest() string {
	functions := slices.Clone(c.Functions)
	for i := range functions {
		functions[i].DSN = ""
		functions[i].VFIndex = nil
	}
	return digestFunctions(functions)
}

// FullDigest summarizes the identities of the functions. It omits the selections, which the agent computes only for a
// census that it sends.
func (c *Census) FullDigest() string { return digestFunctions(c.Functions) }

func digestFunctions(functions []Entry) string {
	hash := sha256.New()
	encoder := json.NewEncoder(hash)
	for _, e := range functions {
		e.Selection = Selection{}
		_ = encoder.Encode(e) // all fields can be encoded
	}

	return hex.EncodeToString(hash.Sum(nil))
}

// card returns the address of the physical function.
func (e *Entry) card() Address { return *cmp.Or(e.Parent, &e.Address) }

func (e *Entry) sighting() pci.Sighting {
	return pci.Sighting{Address: pci.Address(e.Address), Parent: (*pci.Address)(e.Parent), Identity: e.Identity, VFIndex: e.VFIndex}
}

func (e *Entry) cardSerials() cardserial.Numbers {
	return cardserial.Numbers{DSN: e.DSN, Attribute: e.Serial}
}

// dropPlaceholders removes the placeholders that older agents send, and older conductors have stored, as serial numbers.
func (e *Entry) dropPlaceholders() {
	serials := e.cardSerials().WithoutPlaceholders()
	e.DSN = serials.DSN
	e.Serial = serials.Attribute
}

// FindProvingSerials returns the serial numbers by which the card of each function can be recognized.
func FindProvingSerials(functions []Entry) map[Address]cardserial.Numbers {
	var tally cardserial.Tally[Address]
	for i := range functions {
		e := &functions[i]
		tally.Add(e.card().FirstFunction(), e.cardSerials())
	}

	proving := make(map[Address]cardserial.Numbers, len(functions))
	for i := range functions {
		e := &functions[i]
		proving[e.Address] = tally.SelectProving(e.cardSerials())
	}

	return proving
}

// CensusResult tells an agent what the conductor has concluded from its censuses.
type CensusResult struct {
	// Mismatches can end without a change of the bus, so the agent repeats the census while there are any.
	Mismatches   []Mismatch   `json:"mismatches,omitempty"`
	Renumberings Renumberings `json:"renumberings,omitempty"`
}

// Renumbering lists the functions whose addresses changed at one time.
type Renumbering struct {
	At    time.Time `json:"at"` // by the host's clock
	Moves Moves     `json:"moves"`
	// Earlier holds the modification times of the definitions that have the former addresses. It is nil if they are unknown.
	Earlier []time.Time `json:"earlier,omitzero"`
}

// Renumberings holds a host's last renumberings, oldest first.
type Renumberings []Renumbering
