package encryption

import (
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

func stat(path string) (file, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_TYPE, &s); err != nil {
		return file{}, &fs.PathError{Op: "statx", Path: path, Err: err}
	}
	return file{fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor), s.Attributes&unix.STATX_ATTR_ENCRYPTED != 0}, nil
}
