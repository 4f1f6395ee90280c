package cisco

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"muster/internal/fault"
	"muster/internal/storage/fileserver"
)

// fileRoot is a directory with the files of Cisco's managed file transfer.
type fileRoot struct {
	server string           // aft_log.file_server, in lower case; "": any
	dir    string           // "": SFTP
	place  fileserver.Place // for SFTP
}

// SplitFileRoot separates [SERVER=]LOCATION, and reports whether the location is a URL.
func SplitFileRoot(text string) (server, location string, isURL bool) {
	server, location, ok := strings.Cut(text, "=")
	if !ok || strings.Contains(server, "/") {
		server, location = "", text
	}
	return strings.ToLower(server), location, strings.Contains(location, "://")
}

// AddFileServer adds [SERVER=]DIRECTORY or [SERVER=]sftp://USER@HOST/DIRECTORY. login has the credentials for SFTP.
func (s *Sources) AddFileServer(ctx context.Context, text string, login fileserver.Place) error {
	server, location, isURL := SplitFileRoot(text)
	root := &fileRoot{server: server, dir: location}
	if isURL {
		if _, _, _, err := fileserver.Parse(location); err != nil {
			return invalid("the file server's URL must have the form sftp://USER@HOST/DIRECTORY, without a password")
		}
		login.Address, login.Protected = location, true
		root.dir, root.place = "", login
	}
	if slices.ContainsFunc(s.roots, func(r *fileRoot) bool { return r.server == server }) {
		return invalid("several file servers require the form SERVER=LOCATION, where SERVER is a value of aft_log.file_server")
	}
	if n, err := root.entries(ctx); err != nil {
		return err
	} else if n == 0 {
		return invalid("%s is empty or does not exist: name the external file server directory of IM and Presence", location)
	}
	s.roots, s.Found = append(s.roots, root), append(s.Found, location+": transferred files")
	return nil
}

func (r *fileRoot) entries(ctx context.Context) (int, error) {
	if r.place.Address == "" {
		all, err := os.ReadDir(r.dir)
		if err != nil {
			return 0, invalid("cannot read the transferred files: %v", err)
		}
		return len(all), nil
	}
	conn, err := fileserver.Dial(ctx, r.place, nil)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	all, err := conn.ReadDir(".")
	return len(all), err
}

// fileReader reads transferred files for one goroutine.
type fileReader struct {
	roots []*fileRoot
	conns map[*fileRoot]*fileserver.Server
}

// close ends the SFTP connections. The next open reconnects.
func (fr *fileReader) close() {
	for _, conn := range fr.conns {
		conn.Close()
	}
	fr.conns = nil
}

// open finds a file below its server's root, which may be a copy of any directory on the logged path: the longest tail
// of that path wins. Faults: NotFound; NotAcceptable if this file cannot be read.
func (fr *fileReader) open(ctx context.Context, t *transfer) (io.ReadCloser, fs.FileInfo, error) {
	var root *fileRoot
	for _, r := range fr.roots {
		if r.server == t.server || r.server == "" && root == nil {
			root = r
		}
	}
	if root == nil {
		return nil, nil, unreadable("no location is given for the file server " + t.server)
	}
	if slices.Contains(strings.Split(t.path, "/"), "..") || strings.ContainsRune(t.path, 0) {
		return nil, nil, unreadable("its path in aft_log leaves the file server's directory")
	}
	parts := strings.Split(path.Clean("/" + t.path)[1:], "/")
	for i := range max(1, len(parts)-1) { // a name without its directory could be another file
		if content, info, err := fr.openIn(ctx, root, path.Join(parts[i:]...)); !fault.Is(err, fault.NotFound) {
			return content, info, err
		}
	}
	return nil, nil, errGone
}

var errGone = fault.New(fault.NotFound, operation, "", "the file is not on the file server")

func unreadable(why string) error { return fault.New(fault.NotAcceptable, operation, "", why) }

func (fr *fileReader) openIn(ctx context.Context, root *fileRoot, name string) (io.ReadCloser, fs.FileInfo, error) {
	if root.place.Address == "" {
		return openBelow(root.dir, name)
	}
	if fr.conns[root] == nil {
		conn, err := fileserver.Dial(ctx, root.place, nil)
		if err != nil {
			return nil, nil, err
		}
		if fr.conns == nil {
			fr.conns = map[*fileRoot]*fileserver.Server{}
		}
		fr.conns[root] = conn
	}
	return fr.conns[root].OpenRegular(name)
}

// openBelow follows no symbolic link out of dir.
func openBelow(dir, name string) (content io.ReadCloser, info fs.FileInfo, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil, fault.New(fault.Unavailable, operation, dir, "cannot read the transferred files: "+err.Error())
	}
	defer root.Close()
	if info, err = root.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, nil, unreadable("it is not a regular file")
	} else if err == nil {
		content, err = root.Open(name)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil, errGone
	} else if failure, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, nil, unreadable("the file cannot be read: " + failure.Err.Error())
	}
	return content, info, err
}
