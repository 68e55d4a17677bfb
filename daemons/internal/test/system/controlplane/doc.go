// Package controlplane tests the assembly of the conductor and the API, and their periodic jobs.
package controlplane
