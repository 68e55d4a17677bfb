// Package instances tests that ARQs and devices follow Nova's servers and the hosts' guests through failed builds, evacuations
// and deletions.
package instances
