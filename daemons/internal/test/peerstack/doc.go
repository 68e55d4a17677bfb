// Package peerstack starts the services around Cyborg for tests: a real Keystone and a real Placement out of the Python
// peers' root, a Nova that takes every event, and a vhost and databases of their own on the RabbitMQ and MariaDB of the
// integration tests. On top of them run Cyborg's own daemons, of Cyborg 17 or ours, with the same cyborg.conf.
//
//	s := peerstack.New(t, peerstack.Config{})
//	s.Inside("cyborg-dbsync", "--config-file", s.Dir+"/cyborg.conf", "upgrade")
//	stop := s.GoConductor("cyborg.conf")
//
// A test is skipped where the peers or the services are missing; .ci/interop provides them. Everything that a stack
// started or made is gone when its test ends.
package peerstack
