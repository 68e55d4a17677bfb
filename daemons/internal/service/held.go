package service

import (
	"context"
	"errors"
)

// Held returns a part that keeps resources open until all later parts have stopped, and then calls closers in order.
func Held(name string, closers ...func(context.Context) error) Part {
	return Part{Name: name, Run: func(ctx context.Context) error {
		<-ctx.Done()
		ctx = context.WithoutCancel(ctx)
		var err error
		for _, closeIt := range closers {
			err = errors.Join(err, closeIt(ctx))
		}
		return err
	}}
}
