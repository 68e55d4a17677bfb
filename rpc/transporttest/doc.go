// Package transporttest is a conformance suite for implementations of [rpc.Transport].
//
// Run the suite from a test of the transport:
//
//	func TestConformance(t *testing.T) {
//		transporttest.Run(t, func(t *testing.T) transporttest.Pair { … })
//	}
//
// An in-process transport can instead run each of [Cases] in a testing/synctest bubble, where waiting takes no real
// time. Cases that inject faults are skipped if there is no [Breaker].
//
// The names of topics and queues are fresh in every case, so that several runs may share a broker.
package transporttest
