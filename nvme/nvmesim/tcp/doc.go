// Package tcp serves a simulated drive over NVMe/TCP, so that a Linux kernel can use it like a real drive.
//
//	target := tcp.Target{Drive: drive, Name: "nqn.2027-01.org.example:drive"}
//	err := target.Serve(ctx, listener)
//
// On the host, with the module nvme-tcp loaded:
//
//	nvme connect --transport tcp --traddr ADDRESS --trsvcid PORT --nqn nqn.2027-01.org.example:drive --nr-io-queues 1
//
// The target is meant for tests. It serves one host at a time and supports no digests, authentication or I/O with
// metadata.
package tcp
