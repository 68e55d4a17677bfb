// Package peerstack starts the services that Cyborg depends on, for tests. A real Keystone and Placement run in a
// chroot, and a Nova stub accepts every event. Each stack gets its own RabbitMQ vhost and MariaDB databases on the
// integration test servers. The Cyborg 17 daemons and the Go daemons use these services with the same cyborg.conf.
//
//	s := peerstack.New(t, peerstack.Config{})
//	s.Inside("cyborg-dbsync", "--config-file", s.Dir+"/cyborg.conf", "upgrade")
//	stop := s.GoConductor("cyborg.conf")
//
// A test is skipped if the environment names no chroot, broker or database; .ci/interop provides them. Any other setup
// problem fails the test. A stack's processes, files and databases are removed when its test ends.
package peerstack
