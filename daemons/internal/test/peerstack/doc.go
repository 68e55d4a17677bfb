// Package peerstack starts the services that Cyborg depends on, for tests: a real Keystone and Placement from a chroot,
// a Nova stub that accepts every event, and a private vhost and databases on the RabbitMQ and MariaDB of the
// integration tests. The daemons of Cyborg 17 and the Go daemons run against them with the same cyborg.conf.
//
//	s := peerstack.New(t, peerstack.Config{})
//	s.Inside("cyborg-dbsync", "--config-file", s.Dir+"/cyborg.conf", "upgrade")
//	stop := s.GoConductor("cyborg.conf")
//
// A test is skipped if the environment names no chroot, broker or database; .ci/interop provides them. Any other setup
// problem fails the test. A stack's processes, files and databases are removed when its test ends.
package peerstack
