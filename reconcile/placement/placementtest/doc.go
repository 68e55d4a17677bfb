// Package placementtest serves an in-memory Placement over HTTP for tests.
//
//	service := placementtest.New(nil)
//	client := placement.NewNoAuth("http://placement.invalid", placementtest.Client(service), placement.Config{})
//
// Deprecated: Use package [memory], which has the same Handler, New and Client.
package placementtest
