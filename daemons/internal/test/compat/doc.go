// Package compat holds the check that `make compat` runs: what a released commit offered still works, and what it stored
// still opens. docs/compatibility.md states both promises. There is no code here but tests.
//
// A release has a folder in testdata with what it offered, one JSON file for each kind of offer, written by the released
// code itself: the same tests with -record. Without that flag each test makes the same file from the tree at hand and
// looks for what is missing or different (losses). Additions are no loss. What was corrected on purpose stands in
// testdata/corrections.txt.
package compat
