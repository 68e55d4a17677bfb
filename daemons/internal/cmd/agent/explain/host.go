package explain

import (
	"cmp"
	"slices"
	"time"
)

// Verdict is what became of a function.
type Verdict string

// The verdicts, from what guests get to what nobody asked for.
const (
	Offered   Verdict = "offered"   // reported, and free as far as anybody knows
	Held      Verdict = "held"      // reported, and a guest has it
	Unsafe    Verdict = "unsafe"    // reported by the workaround: it keeps data between tenants
	Excluded  Verdict = "excluded"  // selected by a rule, and excluded by its address
	Refused   Verdict = "refused"   // selected by a rule, and refused by the class guard
	Unmatched Verdict = "unmatched" // nothing selects it
)

// Verdicts lists them in that order.
func Verdicts() []Verdict { return []Verdict{Offered, Held, Unsafe, Excluded, Refused, Unmatched} }

// Meaning says what a verdict means.
func (v Verdict) Meaning() string {
	switch v {
	case Offered:
		return "reported, free for the next guest"
	case Held:
		return "reported, a guest has it"
	case Unsafe:
		return "reported although nobody cleans it between tenants"
	case Excluded:
		return "named in exclude_list"
	case Refused:
		return "by the class guard: the agent does not start"
	case Unmatched:
		return "no rule and no driver selects it"
	}
	return ""
}

// Host is what is known of one host.
type Host struct {
	Name      string     `json:"host"`
	At        time.Time  `json:"at"`
	Functions []Function `json:"functions"` // in ascending address order
	// Problems keep an agent with this configuration from starting.
	Problems []string `json:"problems,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Note says what could not be found out, such as who holds the devices.
	Note string `json:"note,omitempty"`
}

// Function is one PCI function.
type Function struct {
	Address    string   `json:"address"`
	IDs        string   `json:"ids"` // vendor:product
	Name       string   `json:"name"`
	Class      string   `json:"class"` // the name, or the code where there is none
	Driver     string   `json:"kernel_driver,omitempty"`
	IOMMUGroup *int     `json:"iommu_group,omitempty"`
	NUMANode   *int     `json:"numa_node,omitempty"`
	Bridge     string   `json:"bridge,omitempty"` // that the function is behind; empty at a root
	Parent     string   `json:"physical_function,omitempty"`
	VFs        int      `json:"virtual_functions,omitempty"` // that there are
	Verdict    Verdict  `json:"verdict"`
	Rule       string   `json:"rule,omitempty"`
	Reason     string   `json:"reason"`
	Reports    []Report `json:"reports,omitempty"`
	Holders    []Holder `json:"holders,omitempty"`
}

// Holder is a guest that has a function, or a part of it.
type Holder struct {
	Handle string    `json:"attach_handle"` // its UUID; "openstack accelerator arq list" names the guest
	Since  time.Time `json:"since"`
}

// String says it in words.
func (h Holder) String() string {
	return "held at least since " + h.Since.Format("2006-01-02 15:04 UTC") + " (attach handle " + h.Handle + ")"
}

// Report is what a driver says of a function.
type Report struct {
	Driver        string `json:"driver"`
	Provider      string `json:"resource_provider"`
	ResourceClass string `json:"resource_class"`
	AttachInfo    string `json:"attach_info"`
}

// Count is the number of functions of a verdict.
func (h *Host) Count(v Verdict) int {
	n := 0
	for i := range h.Functions {
		if h.Functions[i].Verdict == v {
			n++
		}
	}
	return n
}

// nodes are the functions by NUMA node, unknown last; within one each physical function is followed by its virtual ones.
func (h *Host) nodes() []node {
	var out []node
	at := map[int]int{}
	place := map[string]int{}
	index := func(f *Function) int {
		if f.NUMANode == nil {
			return -1
		}
		return *f.NUMANode
	}
	for i := range h.Functions {
		place[h.Functions[i].Address] = i
	}
	cards := map[string]*card{}
	for i := range h.Functions {
		f := &h.Functions[i]
		if _, there := place[f.Parent]; there && f.Parent != "" {
			continue
		}
		n := index(f)
		k, known := at[n]
		if !known {
			k = len(out)
			at[n] = k
			out = append(out, node{Number: n})
		}
		c := &card{Function: f}
		cards[f.Address] = c
		out[k].cards = append(out[k].cards, c)
	}
	for i := range h.Functions {
		if c := cards[h.Functions[i].Parent]; c != nil && h.Functions[i].Parent != "" {
			c.Virtual = append(c.Virtual, &h.Functions[i])
		}
	}
	slices.SortFunc(out, func(a, b node) int {
		if (a.Number < 0) != (b.Number < 0) {
			return cmp.Compare(b.Number, a.Number)
		}
		return cmp.Compare(a.Number, b.Number)
	})
	return out
}

// node is a socket with its memory; -1 is unknown.
type node struct {
	Number int
	cards  []*card
}

// card is a function with the virtual ones that it carries.
type card struct {
	*Function
	Virtual []*Function
}

// asked reports whether somebody wants anything of the card, or would look for it.
func (c *card) asked() bool {
	return c.Verdict != Unmatched || slices.ContainsFunc(c.Virtual, func(f *Function) bool { return f.Verdict != Unmatched })
}
