package backupstore

import (
	"cmp"
	"context"
	"errors"
	"io"

	"muster/internal/fault"
	"muster/internal/outside"
)

// Tracked returns a remote store whose requests follow the failure policy of a system.
func Tracked(s Store, system *outside.System) Store {
	if p, ok := s.(protected); ok { // its refusals are not the server's
		return protected{tracked{p.Store, system}}
	}
	return tracked{s, system}
}

type tracked struct {
	Store
	system *outside.System
}

// Explained gives a readable text to an error that has none, such as a suspension after a rejected login.
func Explained(err error) error {
	if _, ok := errors.AsType[*fault.Error](err); ok || err == nil {
		return err
	}
	return &fault.Error{Code: fault.Unavailable, Op: "backup.destination", Text: err.Error(), Err: err}
}

func (t tracked) do(ctx context.Context, request func(context.Context, string) error) error {
	return Explained(t.system.Do(ctx, request))
}

func (t tracked) Put(ctx context.Context, name string, size int64, r io.Reader) error {
	return t.do(ctx, func(ctx context.Context, _ string) error { return t.Store.Put(ctx, name, size, r) })
}

func (t tracked) Get(ctx context.Context, name string) (r io.ReadCloser, size int64, err error) {
	var absent error // a valid answer, not a failure of the server
	err = t.do(ctx, func(context.Context, string) (err error) {
		r, size, err = t.Store.Get(ctx, name) // r outlives the attempt's context
		if fault.Is(err, fault.NotFound) {
			absent, err = err, nil
		}
		return err
	})
	return r, size, cmp.Or(err, absent)
}

func (t tracked) List(ctx context.Context, dir string, deep bool, fn func(Object)) error {
	return t.do(ctx, func(ctx context.Context, _ string) error { return t.Store.List(ctx, dir, deep, fn) })
}

func (t tracked) Delete(ctx context.Context, name string) error {
	var locked error // a valid answer, not a failure of the server
	err := t.do(ctx, func(ctx context.Context, _ string) (err error) {
		if err = t.Store.Delete(ctx, name); errors.Is(err, ErrLocked) {
			locked, err = err, nil
		}
		return err
	})
	return cmp.Or(err, locked)
}
