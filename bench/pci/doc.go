// Command pci times scanning and selecting on a host with thousands of PCI functions, compared with lspci, ghw and a
// bare loop of the same system calls.
//
// Usage:
//
//	pci [-rounds 9] [-cards 16] [-ghw PROGRAM]
//
// Each card has 255 virtual functions. The competitors take turns, and every figure is the median of the rounds. Output is
// a section of docs/benchmarks.md.
package main
