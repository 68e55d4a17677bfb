// Package fleet tests the views of package fleet on a running cloud: devices, queries, warnings and explanations.
package fleet
