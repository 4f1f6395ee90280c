//go:build !linux

package encryption

import "errors"

func stat(string) (file, error) { return file{}, errors.ErrUnsupported }
