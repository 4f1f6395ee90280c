// Package backupstore stores backups in a directory, an S3 bucket or on an SFTP
// server, and applies retention to them.
//
// Callers: feature/operations/backups and replication/backup write and prune; cmd/muster reads
// for a restore. Invariants: an object has its name only when it is complete; memory
// does not grow with its size; an uploaded file is deleted from the pool only when no
// retained or unfinished backup or log segment lists it; a segment is deleted only when it precedes every such backup of its timeline.
package backupstore

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/bucket"
	"muster/internal/storage/fileserver"
)

// Store is a place for backups. Names are relative and use slashes. One goroutine uses it at a time.
type Store interface {
	// Put stores exactly size bytes, or nothing.
	Put(ctx context.Context, name string, size int64, r io.Reader) error
	// Get opens an object and returns its size. Fault: NotFound. The reader resumes after a closed connection, and
	// returns io.EOF only after that many bytes; if it gives up, its fault is Unavailable.
	Get(ctx context.Context, name string) (io.ReadCloser, int64, error)
	// List calls fn for the objects in a directory ("": the top), and if deep is set, for those below it.
	List(ctx context.Context, dir string, deep bool, fn func(Object)) error
	// Delete deletes an object. The error wraps ErrLocked if that is not possible yet.
	Delete(ctx context.Context, name string) error
	// ExtendLocks makes the Object Lock of objects last as long as that of the object like, if that has one. A refusal
	// by the server is a result, not an error.
	ExtendLocks(ctx context.Context, like string, names []string) (Lock, error)
	// Close releases connections.
	Close()
	// String returns the path or URL.
	String() string
}

// ErrLocked means that Object Lock protects an object for now. It is no failure: delete the object later.
var ErrLocked = bucket.ErrLocked

// Object is a stored file.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time
}

// Remote is an S3 or SFTP destination with its credentials.
type Remote struct {
	URL       string // https://HOST/BUCKET[/PREFIX] or sftp://USER@HOST/DIRECTORY
	Secret    string // S3 secret access key, or SFTP password
	Protected bool   // refuse all writes and deletions (fsm/restore.Pending)

	AccessKey, Region, CA string       // S3
	Hub                   *outside.Hub // S3: provides the proxy; nil: none

	HostKeys       string             // SFTP, as ssh-keyscan prints them
	HostKeySetting string             // the setting or flag that holds them, for error messages
	Key            ed25519.PrivateKey // SFTP client key
	Identity       []byte             // SFTP client key in an OpenSSH format, in place of Key
}

// IsURL reports whether a location is remote.
func IsURL(location string) bool {
	scheme, _, ok := strings.Cut(location, "://")
	return ok && slices.Contains([]string{"https", "http", "sftp", "s3"}, strings.ToLower(scheme))
}

// Open returns a remote store. It connects on first use.
func Open(r Remote) (Store, error) {
	invalid := fault.New(fault.BadRequest, "backup.destination", "",
		"the backup destination must be https://HOST/BUCKET[/PREFIX] for S3 or sftp://USER@HOST/DIRECTORY, without a password")
	u, err := url.Parse(r.URL)
	if err != nil {
		return nil, invalid
	}
	var s Store
	if u.Scheme == "sftp" {
		if _, _, _, err := fileserver.Parse(r.URL); err != nil {
			return nil, invalid
		}
		s = &transfer{backend: &sftpStore{place: fileserver.Place{Address: r.URL, HostKeys: r.HostKeys, HostKeySetting: r.HostKeySetting, Password: r.Secret, Key: r.Key, Identity: r.Identity, Shared: true}}}
	} else {
		name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
		if prefix != "" {
			prefix += "/"
		}
		u.Path, u.RawPath = "/"+name, ""
		b, err := bucket.Open(bucket.Place{Address: u.String(), Region: r.Region, Key: r.AccessKey, Secret: r.Secret, Authorities: r.CA, Hub: r.Hub})
		if err != nil {
			return nil, invalid
		}
		s = &transfer{backend: &s3Store{url: r.URL, bucket: b, prefix: prefix}}
	}
	if r.Protected {
		s = protected{s}
	}
	return s, nil
}

// ErrProtected refuses a change by a restored cluster that has not been confirmed.
var ErrProtected = fault.New(fault.NotAllowed, "backup.write", "",
	textBackupUnconfirmed.Text())

type protected struct{ Store }

func (protected) Put(context.Context, string, int64, io.Reader) error { return ErrProtected }
func (protected) Delete(context.Context, string) error                { return ErrProtected }

// Write stores the size bytes that content writes. An error of content takes precedence over the store's.
func Write(ctx context.Context, s Store, name string, size int64, content func(io.Writer) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := content(w)
		w.CloseWithError(err) // nil: the end
		written <- err
	}()
	err := s.Put(ctx, name, size, r)
	r.Close()
	if cause := <-written; cause != nil && (err == nil || !errors.Is(cause, io.ErrClosedPipe)) {
		return cause
	}
	return err
}

// Backups returns the backups in a store, the latest first.
func Backups(ctx context.Context, s Store) (all []backupfile.File, err error) {
	err = s.List(ctx, "", false, func(o Object) {
		if backupfile.Valid(o.Name) {
			label, _ := backupfile.Parse(o.Name)
			all = append(all, backupfile.File{Name: o.Name, Owner: label.Tag, Bytes: o.Size, Written: o.Modified})
		}
	})
	slices.SortFunc(all, func(a, b backupfile.File) int {
		if c := b.Written.Compare(a.Written); c != 0 {
			return c
		}
		return strings.Compare(b.Name, a.Name)
	})
	return all, err
}
