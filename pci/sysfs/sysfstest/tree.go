package sysfstest

import "github.com/go-cyborg/cyborg/pci/sysfs/recorded"

// Tree maps slash-separated paths below the sysfs root to nodes.
type Tree = recorded.Tree

// Node is one entry of a tree: a link, a directory or a file.
type Node = recorded.Node

// ParseDevices reads a table of devices.
func ParseDevices(table string) (Tree, error) { return recorded.ParseDevices(table) }

// ParseJSON reads a recorded tree.
func ParseJSON(data []byte) (Tree, error) { return recorded.ParseJSON(data) }

// Merge returns the union of trees. If a path occurs more than once, the last node wins.
func Merge(trees ...Tree) Tree { return recorded.Merge(trees...) }
