package memory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"
)

// Codes of Placement's errors, which it sends from microversion 1.23.
const (
	CodeUndefined        = "placement.undefined_code"
	CodeConcurrentUpdate = "placement.concurrent_update"
	CodeInventoryInUse   = "placement.inventory.inuse"
	CodeDuplicateName    = "placement.duplicate_name"
	CodeProviderInUse    = "placement.resource_provider.inuse"
	CodeParent           = "placement.resource_provider.cannot_delete_parent"
)

// maxUnit is Placement's default max_unit.
const maxUnit = 2147483647

// PlacementError is a Placement error response.
type PlacementError struct {
	Status int
	Code   string
	Detail string // error message, without Placement's generic description of the status
}

func (e *PlacementError) Error() string {
	return fmt.Sprintf("placement %d %s: %s", e.Status, e.Code, e.Detail)
}

// ResourceProvider is a provider as Placement shows it.
type ResourceProvider struct {
	UUID, Name   string
	Generation   int
	Parent, Root string // uuids; Parent is empty for a root
}

// ResourceInventory is the inventory of one class.
type ResourceInventory struct {
	Total           int     `json:"total"`
	Reserved        int     `json:"reserved"`
	MinUnit         int     `json:"min_unit"`
	MaxUnit         int     `json:"max_unit"`
	StepSize        int     `json:"step_size"`
	AllocationRatio float64 `json:"allocation_ratio"`
}

// NewResourceInventory returns an inventory with Placement's defaults.
func NewResourceInventory() ResourceInventory {
	return ResourceInventory{MinUnit: 1, MaxUnit: maxUnit, StepSize: 1, AllocationRatio: 1}
}

// Placement is a Placement service in memory. The zero value is empty and
// ready; it is safe for concurrent use. Every method is one request.
type Placement struct {
	// Fault, if set, is called with the method name before every write. If it returns an error, the write fails with
	// that error.
	Fault func(op string) error
	// Before, if set, is called at the start of every request with no lock held. Tests can block in it to interleave
	// concurrent runs.
	Before func(op string)

	mu        sync.Mutex
	providers map[string]*provider // by UUID
	byName    map[string]*provider
	classes   map[string]bool // custom resource classes
	traits    map[string]bool // custom traits
	consumers map[string]*Consumer
	nextID    int
}

type provider struct {
	ResourceProvider
	order       int // creation order
	inventories map[string]ResourceInventory
	traits      []string
	children    map[string]*provider // by UUID
	consumers   map[string]*Consumer // consumers with allocations on this provider
}

func (p *Placement) before(op string) {
	if p.Before != nil {
		p.Before(op)
	}
}

func (p *Placement) fault(op string) error {
	if p.Fault == nil {
		return nil
	}
	return p.Fault(op)
}

func notFound(id string) *PlacementError {
	return &PlacementError{404, CodeUndefined, fmt.Sprintf("No resource provider with uuid %s found", id)}
}

// CreateProvider is POST /resource_providers. If id is empty, a UUID is generated.
func (p *Placement) CreateProvider(id, name, parent string) (ResourceProvider, error) {
	p.before("CreateProvider")

	p.mu.Lock()
	defer p.mu.Unlock()

	if id == "" {
		id = uuid.NewString()
	}

	root := id
	if parent != "" {
		up, ok := p.providers[parent]
		if !ok {
			return ResourceProvider{}, &PlacementError{400, CodeUndefined, fmt.Sprintf("Unable to create resource provider %q, %s: Object action create failed because: parent provider UUID does not exist.", name, id)}
		}
		root = up.Root
	}

	duplicate := ""
	if _, ok := p.providers[id]; ok {
		duplicate = "uuid: " + id
	} else if p.byName[name] != nil {
		duplicate = "name: " + name
	}

	if duplicate != "" {
		return ResourceProvider{}, &PlacementError{409, CodeDuplicateName, fmt.Sprintf("Conflicting resource provider %s already exists.", duplicate)}
	}

	if err := p.fault("CreateProvider"); err != nil {
		return ResourceProvider{}, err
	}

	p.nextID++
	q := &provider{
		ResourceProvider: ResourceProvider{UUID: id, Name: name, Parent: parent, Root: root},
		order:            p.nextID,
		inventories:      map[string]ResourceInventory{},
		consumers:        map[string]*Consumer{},
	}

	p.addProvider(q)
	return q.ResourceProvider, nil
}

// Provider is GET /resource_providers/{uuid}.
func (p *Placement) Provider(id string) (ResourceProvider, error) {
	p.before("Provider")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return ResourceProvider{}, notFound(id)
	}

	return q.ResourceProvider, nil
}

// Providers implements GET /resource_providers. It returns providers in creation order, filtered by name, UUID and
// tree. An empty filter matches every provider.
func (p *Placement) Providers(name, id, inTree string) []ResourceProvider {
	return p.listProviders(name, id, inTree, nil)
}

// listProviders is like [Placement.Providers], but omits the providers that lack capacity for the wanted amounts.
func (p *Placement) listProviders(name, id, inTree string, want map[string]int) []ResourceProvider {
	p.before("Providers")

	p.mu.Lock()
	defer p.mu.Unlock()

	root := ""
	if inTree != "" {
		q, ok := p.providers[inTree]
		if !ok {
			return nil
		}
		root = q.Root
	}

	found := slices.DeleteFunc(p.lookUpProviders(name, id, root), func(q *provider) bool {
		return (id != "" && q.UUID != id) || (root != "" && q.Root != root)
	})

	if len(want) > 0 {
		found = slices.DeleteFunc(found, func(q *provider) bool {
			return !hasCapacity(q.inventories, p.usages(q.UUID), want)
		})
	}

	slices.SortFunc(found, func(a, b *provider) int { return a.order - b.order })

	list := make([]ResourceProvider, len(found))
	for i, q := range found {
		list[i] = q.ResourceProvider
	}

	return list
}

// DeleteProvider is DELETE /resource_providers/{uuid}.
func (p *Placement) DeleteProvider(id string) error {
	p.before("DeleteProvider")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return &PlacementError{404, CodeUndefined, fmt.Sprintf("No resource provider with uuid %s found for delete", id)}
	}
	if len(q.children) > 0 {
		return &PlacementError{409, CodeParent, fmt.Sprintf("Unable to delete parent resource provider %s: It has child resource providers.", id)}
	}

	if len(p.usages(id)) > 0 {
		return &PlacementError{409, CodeProviderInUse, fmt.Sprintf("Unable to delete resource provider %s: Resource provider has allocations.", id)}
	}

	if err := p.fault("DeleteProvider"); err != nil {
		return err
	}

	p.removeProvider(q)
	return nil
}

// Inventories is GET /resource_providers/{uuid}/inventories.
func (p *Placement) Inventories(id string) (map[string]ResourceInventory, int, error) {
	p.before("Inventories")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return nil, 0, notFound(id)
	}

	return maps.Clone(q.inventories), q.Generation, nil
}

// PutInventories implements PUT /resource_providers/{uuid}/inventories. It replaces all inventories and increments the
// generation, even if nothing changes. If full is true, a whole inventory may be reserved, as in microversion 1.26.
func (p *Placement) PutInventories(id string, generation int, want map[string]ResourceInventory, full bool) (int, error) {
	p.before("PutInventories")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return 0, notFound(id)
	}
	if q.Generation != generation {
		return 0, &PlacementError{409, CodeConcurrentUpdate, "resource provider generation conflict"}
	}

	for _, class := range slices.Sorted(maps.Keys(want)) {
		if !p.knownClass(class) {
			return 0, &PlacementError{400, CodeUndefined, fmt.Sprintf("Unknown resource class in inventory for resource provider %s: No such resource class %s.", id, class)}
		}
		if err := validateInventory(id, class, want[class], full); err != nil {
			return 0, err
		}
	}

	used := p.usages(id)
	for _, class := range slices.Sorted(maps.Keys(used)) {
		if _, ok := want[class]; !ok && used[class] > 0 {
			return 0, &PlacementError{409, CodeInventoryInUse, fmt.Sprintf("update conflict: Inventory for '%s' on resource provider '%s' in use.", class, id)}
		}
	}

	if err := p.fault("PutInventories"); err != nil {
		return 0, err
	}

	q.inventories = maps.Clone(want)
	if q.inventories == nil {
		q.inventories = map[string]ResourceInventory{}
	}

	q.Generation++
	return q.Generation, nil
}

// PutInventory is PUT /resource_providers/{uuid}/inventories/{class}, for a
// class the provider has.
func (p *Placement) PutInventory(id, class string, generation int, want ResourceInventory, full bool) (int, error) {
	p.before("PutInventory")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	switch {
	case !ok:
		return 0, notFound(id)
	case q.Generation != generation:
		return 0, &PlacementError{409, CodeConcurrentUpdate, "resource provider generation conflict"}
	}

	if _, ok := q.inventories[class]; !ok {
		return 0, &PlacementError{400, CodeUndefined, fmt.Sprintf("No inventory record with resource class for resource provider %s: No inventory of class %s found.", id, class)}
	}

	if err := validateInventory(id, class, want, full); err != nil {
		return 0, err
	}

	if err := p.fault("PutInventory"); err != nil {
		return 0, err
	}

	q.inventories[class] = want
	q.Generation++
	return q.Generation, nil
}

// validateInventory validates an inventory as Placement does.
func validateInventory(id, class string, v ResourceInventory, full bool) error {
	invalid := func(why string) error {
		return &PlacementError{400, CodeUndefined, fmt.Sprintf("Unable to update inventory for resource provider %s: Invalid inventory for '%s' on resource provider '%s'. The reserved value is greater than %s.", id, class, id, why)}
	}

	switch {
	case v.Total < 1:
		return &PlacementError{400, CodeUndefined, fmt.Sprintf("JSON does not validate: %d is less than the minimum of 1", v.Total)}
	case v.Reserved < 0:
		return &PlacementError{400, CodeUndefined, fmt.Sprintf("JSON does not validate: %d is less than the minimum of 0", v.Reserved)}
	case v.Reserved > v.Total:
		if full {
			return invalid("total")
		}
		return invalid("or equal to total")
	case v.Reserved == v.Total && !full:
		return invalid("or equal to total")
	}

	return nil
}

// ProviderTraits is GET /resource_providers/{uuid}/traits.
func (p *Placement) ProviderTraits(id string) ([]string, int, error) {
	p.before("ProviderTraits")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return nil, 0, notFound(id)
	}

	return slices.Clone(q.traits), q.Generation, nil
}

// PutTraits is PUT /resource_providers/{uuid}/traits: it replaces all of them.
// The generation rises only when something changes.
func (p *Placement) PutTraits(id string, generation int, want []string) (int, error) {
	p.before("PutTraits")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	switch {
	case !ok:
		return 0, notFound(id)
	case q.Generation != generation:
		return 0, &PlacementError{409, CodeConcurrentUpdate, "Resource provider's generation already changed. Please update the generation and try again."}
	}

	want = slices.Compact(slices.Sorted(slices.Values(want)))
	var unknown []string
	for _, t := range want {
		if !p.knownTrait(t) {
			unknown = append(unknown, t)
		}
	}

	if len(unknown) > 0 {
		return 0, &PlacementError{400, CodeUndefined, "No such trait " + strings.Join(unknown, ", ")}
	}

	if err := p.fault("PutTraits"); err != nil {
		return 0, err
	}

	if !slices.Equal(q.traits, want) {
		q.traits = want
		q.Generation++
	}

	return q.Generation, nil
}
