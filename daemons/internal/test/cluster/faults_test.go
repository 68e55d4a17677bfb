//go:build integration && linux

package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// fault is one way to lose a node.
type fault struct {
	cluster        cluster
	inject, repair string        // verbs of the cluster's script
	node           int           // 0 selects the node with the most connections
	hold           time.Duration // minimum time before the repair
}

// planFaults returns the faults in a seeded order. The short form hits the busiest node and repairs it as soon as calls
// succeed. The full form adds orderly shutdowns, longer outages and a round on random nodes.
func planFaults(galera, rabbitMQ cluster, seed uint64, short bool) []fault {
	random := rand.New(rand.NewPCG(seed, 0))
	shuffle := func(faults []fault) []fault {
		random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		return faults
	}

	bus := []fault{
		{cluster: rabbitMQ, inject: "kill", repair: "start"},
		{cluster: rabbitMQ, inject: "freeze", repair: "thaw"},
	}

	db := []fault{
		{cluster: galera, inject: "kill", repair: "start"},
		{cluster: galera, inject: "freeze", repair: "thaw"},
		{cluster: galera, inject: "isolate", repair: "rejoin"},
	}

	if short { // the bus goes first, so that the calls it lost time out during the other faults
		return slices.Concat(shuffle(bus), shuffle(db))
	}

	faults := slices.Concat(bus, db, []fault{
		{cluster: rabbitMQ, inject: "stop", repair: "start"},
		{cluster: galera, inject: "stop", repair: "start"},
	})

	for i, f := range faults {
		if f.inject == "freeze" {
			faults[i].hold = 90 * time.Second // RabbitMQ takes up to 75 s to declare a silent node down
		}
		f.node = 1 + random.IntN(nodeCount)
		faults = append(faults, f)
	}

	return shuffle(faults)
}

// outage is the period for which a node was lost.
type outage struct {
	name         string
	node         int
	began, ended time.Time
}

// run injects the fault, waits for calls to succeed without the node, and repairs it.
func (f fault) run(t *testing.T, l *load) outage {
	t.Helper()

	if f.node == 0 {
		f.node = f.cluster.busiestNode(t)
	}

	o := outage{name: fmt.Sprintf("%s %s node %d", f.inject, f.cluster.name, f.node), node: f.node, began: time.Now()}
	t.Logf("%s %s", o.began.Format(time.TimeOnly), o.name)
	f.cluster.control(t, f.inject, f.node)
	defer func() {
		f.cluster.control(t, f.repair, f.node)
		f.cluster.control(t, "start", f.node) // waits until a thawed Galera node has rejoined
	}()

	time.Sleep(f.hold)
	l.waitForRecovery(t)
	o.ended = time.Now()
	return o
}

// report logs how long the outage affected calls. The service has recovered at the first success of a boot that began
// after the last failed one.
func (o outage) report(t *testing.T, l *load) {
	t.Helper()

	attempts := l.attemptsBetween(o.began, o.ended)
	var failures []error
	var slowest time.Duration
	recovered := o.ended

	for _, a := range attempts {
		if a.err != nil {
			failures, recovered = append(failures, a.err), o.ended
			continue
		}

		slowest = max(slowest, a.ended.Sub(a.began))
		if a.began.Sub(o.began) > bootInterval && a.ended.Before(recovered) { // the first boot may precede the fault
			recovered = a.ended
		}
	}

	t.Logf("%s: calls succeed again after %.1f s; %d of %d boots failed; the slowest successful boot took %.1f s",
		o.name, recovered.Sub(o.began).Seconds(), len(failures), len(attempts), slowest.Seconds())
	if len(failures) > 0 {
		t.Logf("    last failure: %v", failures[len(failures)-1])
	}
}
