package main

import (
	"context"
	"os"

	"golang.org/x/term"
)

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// readUnechoed reads a line from a terminal without showing it.
func readUnechoed(ctx context.Context, f *os.File) (string, error) {
	fd := int(f.Fd())
	echoing, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	defer term.Restore(fd, echoing) // an abandoned read leaves the echo off

	return interruptibly(ctx, func() (string, error) {
		line, err := term.ReadPassword(fd)
		return string(line), err
	})
}

// interruptibly abandons a read when ctx ends, as it does on Ctrl-C. The input must not be read again after that.
func interruptibly(ctx context.Context, read func() (string, error)) (string, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}

	var line string
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()

	select {
	case err := <-done:
		return line, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
