//go:build !linux

package amqp

import (
	"errors"
	"os"
)

func openNumbers(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func lockByte(*os.File, int64) (bool, error) { return false, errors.ErrUnsupported }
