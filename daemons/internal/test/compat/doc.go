// Package compat contains the tests that `make compat` runs. They check that the interfaces of released versions still
// work and that their stored data still opens, as docs/compatibility.md promises.
//
// Each release has a baseline directory in testdata, with one JSON file per kind of interface. The released code wrote
// these files by running the same tests with -record. Without that flag, the tests describe the current tree and report
// every loss: an item of the baseline that is missing or different. Additions are allowed. Intended losses are listed
// in testdata/corrections.txt. [NewestRelease] tells other tests which release precedes this tree.
//
// TestReference renders the same descriptions as docs/operator/reference and daemons/man. It fails if those files are
// stale, and `make sample` rewrites them.
package compat
