//go:build !linux

package main

import "errors"

func bare(string) (int, error) { return 0, errors.ErrUnsupported }
