// Package overload tests the memory bounds of a real cyborg-api process on loopback:
//
//	go test -tags integration -v ./daemons/internal/test/overload
package overload
