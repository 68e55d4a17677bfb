package memory

import (
	"fmt"
	"maps"
	"slices"
)

// Consumer is an owner of allocations, such as an instance.
type Consumer struct {
	Generation    int
	Project, User string
	Type          string
	Allocations   map[string]map[string]int // provider uuid -> class -> amount
	Generations   map[string]int            // provider generations at the time of the read
}

// Allocations is GET /allocations/{consumer}; ok is false when it has none.
func (p *Placement) Allocations(consumer string) (c Consumer, ok bool) {
	p.before("Allocations")

	p.mu.Lock()
	defer p.mu.Unlock()

	have, ok := p.consumers[consumer]
	if !ok {
		return Consumer{}, false
	}

	c = *have
	c.Allocations = map[string]map[string]int{}
	c.Generations = map[string]int{}
	for id, resources := range have.Allocations {
		c.Allocations[id] = maps.Clone(resources)
		c.Generations[id] = p.providers[id].Generation
	}

	return c, true
}

// PutAllocations is PUT /allocations/{consumer}: it replaces the consumer's allocations. generation is the expected
// consumer generation, or nil for a new consumer. Capacity is checked only if usage grows.
func (p *Placement) PutAllocations(consumer string, generation *int, c Consumer) error {
	return p.PostAllocations(map[string]NewAllocation{consumer: {Generation: generation, Consumer: c}})
}

// NewAllocation holds the new allocations of one consumer for [Placement.PostAllocations].
type NewAllocation struct {
	Generation *int
	// Unchecked accepts any generation, as Placement did before 1.28.
	Unchecked bool
	Consumer  Consumer
}

// PostAllocations is POST /allocations: it updates several consumers atomically. A consumer with empty allocations is
// removed.
func (p *Placement) PostAllocations(all map[string]NewAllocation) error {
	p.before("PostAllocations")
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replaceAllocations(all)
}

// replaceAllocations implements PostAllocations. The caller holds p.mu.
func (p *Placement) replaceAllocations(all map[string]NewAllocation) error {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if all[id].Unchecked {
			continue
		}
		if err := p.consumerGeneration(id, all[id].Generation); err != nil {
			return err
		}
	}

	if err := p.checkCapacity(all); err != nil {
		return err
	}

	if err := p.fault("PostAllocations"); err != nil {
		return err
	}

	touched := map[string]bool{}
	for id, a := range all {
		p.replaceConsumer(id, a.Consumer, touched)
	}

	for id := range touched {
		p.providers[id].Generation++
	}

	return nil
}

func (p *Placement) consumerGeneration(id string, want *int) error {
	have, ok := p.consumers[id]
	switch {
	case !ok && want == nil, ok && want != nil && *want == have.Generation:
		return nil
	case ok:
		got := "None"
		if want != nil {
			got = fmt.Sprint(*want)
		}
		return &PlacementError{409, CodeConcurrentUpdate, fmt.Sprintf("consumer generation conflict - expected %d but got %s", have.Generation, got)}
	}

	return &PlacementError{409, CodeConcurrentUpdate, fmt.Sprintf("consumer generation conflict - expected null but got %d", *want)}
}

// checkCapacity checks that every provider has capacity for the new allocations.
func (p *Placement) checkCapacity(all map[string]NewAllocation) error {
	for _, consumer := range slices.Sorted(maps.Keys(all)) {
		for _, id := range slices.Sorted(maps.Keys(all[consumer].Consumer.Allocations)) {
			q, ok := p.providers[id]
			if !ok {
				return &PlacementError{400, CodeUndefined, fmt.Sprintf("Allocation for resource provider '%s' that does not exist.", id)}
			}

			for class, amount := range all[consumer].Consumer.Allocations[id] {
				if err := p.checkClassCapacity(q, class, amount, all); err != nil {
					return err
				}
			}
		}
	}

	return nil
}

func (p *Placement) checkClassCapacity(q *provider, class string, amount int, all map[string]NewAllocation) error {
	v, ok := q.inventories[class]
	if !ok {
		return &PlacementError{409, CodeUndefined, fmt.Sprintf("Unable to allocate inventory: Inventory for '%s' on resource provider '%s' invalid.", class, q.UUID)}
	}
	if amount < v.MinUnit || amount > v.MaxUnit || amount%v.StepSize != 0 {
		return &PlacementError{409, CodeUndefined, fmt.Sprintf("Unable to allocate inventory: Unable to create allocation for '%s' on resource provider '%s'. The requested amount would violate inventory constraints.", class, q.UUID)}
	}

	before := p.usages(q.UUID)[class]
	after := 0
	for id, c := range q.consumers {
		if _, replaced := all[id]; !replaced {
			after += c.Allocations[q.UUID][class]
		}
	}

	for _, a := range all {
		after += a.Consumer.Allocations[q.UUID][class]
	}

	room := int(float64(v.Total-v.Reserved) * v.AllocationRatio)
	if after > room && after > before {
		return &PlacementError{409, CodeUndefined, fmt.Sprintf("Unable to allocate inventory: Unable to create allocation for '%s' on resource provider '%s'. The requested amount would exceed the capacity.", class, q.UUID)}
	}

	return nil
}

// replaceConsumer sets a consumer's allocations and adds the affected providers to touched.
func (p *Placement) replaceConsumer(id string, c Consumer, touched map[string]bool) {
	have, existed := p.consumers[id]
	if existed {
		for provider := range have.Allocations {
			touched[provider] = true
			if q, ok := p.providers[provider]; ok {
				delete(q.consumers, id)
			}
		}
		c.Generation = have.Generation
	}

	if len(c.Allocations) == 0 {
		delete(p.consumers, id)
		return
	}

	c.Generation++
	for provider := range c.Allocations {
		touched[provider] = true
		p.providers[provider].consumers[id] = &c
	}

	if p.consumers == nil {
		p.consumers = map[string]*Consumer{}
	}

	p.consumers[id] = &c
}

// DeleteAllocations is DELETE /allocations/{consumer}.
func (p *Placement) DeleteAllocations(consumer string) error {
	p.before("DeleteAllocations")

	p.mu.Lock()
	defer p.mu.Unlock()

	if _, ok := p.consumers[consumer]; !ok {
		return &PlacementError{404, CodeUndefined, fmt.Sprintf("No allocations for consumer '%s'", consumer)}
	}

	if err := p.fault("DeleteAllocations"); err != nil {
		return err
	}

	p.replaceConsumer(consumer, Consumer{}, map[string]bool{})
	return nil
}

// Usages is GET /resource_providers/{uuid}/usages.
func (p *Placement) Usages(id string) (map[string]int, int, error) {
	p.before("Usages")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return nil, 0, notFound(id)
	}

	used := p.usages(id)
	all := map[string]int{}
	for class := range q.inventories {
		all[class] = used[class]
	}

	return all, q.Generation, nil
}

// ProviderAllocations is GET /resource_providers/{uuid}/allocations, by
// consumer and class.
func (p *Placement) ProviderAllocations(id string) (map[string]map[string]int, int, error) {
	p.before("ProviderAllocations")

	p.mu.Lock()
	defer p.mu.Unlock()

	q, ok := p.providers[id]
	if !ok {
		return nil, 0, notFound(id)
	}

	all := map[string]map[string]int{}
	for consumer, c := range q.consumers {
		if r := c.Allocations[id]; len(r) > 0 {
			all[consumer] = maps.Clone(r)
		}
	}

	return all, q.Generation, nil
}

func (p *Placement) usages(id string) map[string]int {
	used := map[string]int{}
	for _, c := range p.providers[id].consumers {
		for class, amount := range c.Allocations[id] {
			used[class] += amount
		}
	}

	return used
}

// hasCapacity reports whether a provider can supply the wanted amount of each class.
func hasCapacity(inventories map[string]ResourceInventory, used, want map[string]int) bool {
	for class, amount := range want {
		inventory, ok := inventories[class]
		free := inventory.Total - inventory.Reserved - used[class]
		if !ok || amount > free || amount > inventory.MaxUnit {
			return false
		}
	}

	return true
}
