// Package erasure verifies stored NVMe erase records, and builds and exports certificates.
//
// A certificate for an instance starts from its records and its bind history. A failed erase or a bind is ended by the first
// verified erase of the same serial number and model that names the instance, or names no instance and precedes any other
// tenant's. An erase at another address counts only if the drive can have moved there: not for another function on the same
// bus, nor for drives with duplicate_serials. An erase that names no instance does not count if its place had a drive with
// that serial number before the use began, because that may be a second drive.
package erasure
