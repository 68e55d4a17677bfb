//go:build race

package nvmecleanup_test

const raced = true
