package files

import (
	"bytes"
	"context"
	"mime"
	"net/url"
	"path"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/internal/operation"
	"muster/internal/storage/blob"
)

// importedID derives a download key from a file's location on another server, so that a repeated import finds the file.
// It cannot be guessed without the cluster's key.
func (f *Feature) importedID(source string) string {
	b := f.mac("import", []byte(source))[:randomID]
	return letters.EncodeToString(append(b, f.mac("id", b)[:markID]...))
}

// ImportedURL returns the download URL of an imported file; "" if it is absent, deleted or quarantined.
func (f *Feature) ImportedURL(source string) (string, error) {
	file, ok := state.Get(f.r.State(), f.importedID(source))
	if !ok || !f.served(file) || file.Verdict == state.Refused {
		return "", nil
	}
	owner, _ := jid.Parse(file.Owner) // only its domain is used
	base, err := baseURL(f.r.State(), f.r.Node(), owner.Domain)
	return base + Path + file.ID + "/" + url.PathEscape(file.Name), err
}

// HasImported reports whether a running node or the bucket has the content of an imported file.
func (f *Feature) HasImported(ctx context.Context, source string) bool {
	file, ok := state.Get(f.r.State(), f.importedID(source))
	return ok && (&reader{f: f, ctx: ctx, file: file}).check(failFast) == nil
}

// HasAddress reports whether an administrator has chosen the base URL of links.
func (f *Feature) HasAddress() bool { return f.r.Live().String(address) != "" }

// Import stores a chunk of another server's file like an upload of its owner. Chunks arrive in order, at one node.
// Faults: Conflict if the file must be sent again from its start; NotAcceptable or TooLarge if it is refused.
func (f *Feature) Import(ctx context.Context, c migrate.FileChunk, content []byte) error {
	s := slot{ID: f.importedID(c.Source), Owner: c.Owner, Size: int64(c.Size), Type: blob.CleanType(mime.TypeByExtension(path.Ext(c.Name)))}
	if file, ok := state.Get(f.r.State(), s.ID); ok {
		return f.whyNotServed(file)
	}
	var err error
	if c.Offset > 0 {
		err = f.continueHere(ctx, s, c.Name, int64(c.Offset), int64(c.Size-c.Offset), bytes.NewReader(content))
	} else if err = f.admitImport(s); err != nil {
		return err
	} else {
		err = f.receive(ctx, s, c.Name, bytes.NewReader(content))
	}
	if file, ok := state.Get(f.r.State(), s.ID); ok {
		f.note(state.Event{What: state.Stored, File: file.ID, Name: file.Name, Size: file.Size, Owner: file.Owner, Who: operation.CallerOf(ctx).Name})
		return f.whyNotServed(file)
	}
	if end := int64(c.Offset + len(content)); end > 0 && end < s.Size && f.arrivedHere(s) == end {
		return nil // the upload waits for the next chunk
	}
	return err
}

func (f *Feature) admitImport(s slot) error {
	owner, err := jid.Parse(s.Owner)
	switch {
	case !f.on():
		return fault.New(fault.NotAllowed, "file.import", "", "file upload is disabled: set files.enabled to true, or import without the file server")
	case err != nil || !user.Exists(f.r.State(), s.Owner):
		return fault.New(fault.NotAcceptable, "file.import", s.Owner, "the file's owner has no account")
	case s.Size > f.largest():
		return fault.New(fault.TooLarge, "file.import", "", "the file is larger than files.max_size: raise it and import again")
	case state.Room(f.r.State(), owner, s.Size, time.Now()) != nil:
		return fault.New(fault.TooLarge, "file.import", s.Owner, "the file exceeds files.quota of its owner, or files.space: raise the limit and import again")
	}
	return nil
}

func (f *Feature) whyNotServed(file state.File) error {
	switch {
	case file.Verdict == state.Refused:
		return fault.New(fault.NotAcceptable, "file.import", "", "the content scanner quarantined the file: see `muster file log`")
	case !f.served(file):
		return fault.New(fault.NotAcceptable, "file.import", "", "the file was deleted after an earlier import")
	}
	return nil
}
