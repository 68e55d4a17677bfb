// Package nvmesim is an NVMe drive in memory: an [nvme.Transport] for tests of erase code and for trying a policy.
//
//	drive := nvmesim.New(nvmesim.Config{SanitizeBlock: true, Steps: 3})
//	err := drive.Write(1, []byte("a secret"), 4096)
//
// The drive stores the data of its namespaces and of unallocated capacity, so a test can write a secret, erase, and
// search for it with [Drive.Holds]. [Config] selects the capabilities, block format and faults. A sanitize advances one
// step with each read of the Sanitize Status log and survives resets and power loss. [Config.Interrupt] simulates a
// crash of the caller at any command.
package nvmesim
