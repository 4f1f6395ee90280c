package user

import "muster/fsm"

// Summary is the part of an account that a login reads for each contact.
type Summary struct {
	Presence    bool
	DisplayName string
	Revision    uint64
}

// Field numbers of userpb.UserRow.
const (
	imField          = 1
	presenceField    = 2
	adminField       = 3
	displayNameField = 4
	emailField       = 5
	sha256Field      = 6
	sha1Field        = 7
	revisionField    = 9
	directoryField   = 13
	lockedField      = 21
	dutyField        = 24
)

// Field numbers of userpb.Directory.
const (
	statusField      = 1
	entryIDField     = 2
	passwordSetField = 3
	attachedField    = 4
)

// Summarize is a cheaper Get, which skips the password verifiers and all other fields.
func Summarize(r fsm.Reader, bare string) (s Summary, ok bool) {
	row, ok := encodedRows.Get(r, bare)
	fsm.EachField(Table, row, func(f fsm.Field) {
		switch f.Number {
		case presenceField:
			s.Presence = f.Varint != 0
		case displayNameField:
			s.DisplayName = string(row[f.Start:f.End])
		case revisionField:
			s.Revision = f.Varint
		}
	})
	return s, ok
}

// StatusOf is a cheaper Get and User.Status, for the path of every message.
func StatusOf(r fsm.Reader, bare string) (_ Status, ok bool) {
	var u User
	row, ok := encodedRows.Get(r, bare)
	fsm.EachField(Table, row, func(f fsm.Field) {
		switch f.Number {
		case imField:
			u.IM = f.Varint != 0
		case directoryField:
			u.Directory = directoryIn(row[f.Start:f.End])
		case lockedField:
			u.Locked = f.Varint != 0
		}
	})
	return u.Status(), ok
}

// ScanAccess is a cheaper Scan of all users. It sets Name, Revision, Directory, and what Status and HasPassword read.
func ScanAccess(r fsm.Reader, fn func(User)) {
	for name, row := range encodedRows.All(r) {
		u, hasVerifier := User{Name: name}, false
		fsm.EachField(Table, row, func(f fsm.Field) {
			switch f.Number {
			case imField:
				u.IM = f.Varint != 0
			case sha256Field, sha1Field:
				hasVerifier = true
			case revisionField:
				u.Revision = f.Varint
			case directoryField:
				u.Directory = directoryIn(row[f.Start:f.End])
			case lockedField:
				u.Locked = f.Varint != 0
			case dutyField:
				u.Duty = f.Varint != 0
			}
		})

		if hasVerifier {
			u = userOf(name, Table.Decode(row))
		}
		if !u.Duty {
			fn(u)
		}
	}
}

// directoryIn decodes a userpb.Directory.
func directoryIn(b []byte) (d Directory) {
	fsm.EachField(Table, b, func(f fsm.Field) {
		switch f.Number {
		case statusField:
			d.Status = DirectoryStatus(f.Varint)
		case entryIDField:
			d.ID = string(b[f.Start:f.End])
		case passwordSetField:
			d.PasswordSet = int64(f.Varint)
		case attachedField:
			d.Attached = f.Varint != 0
		}
	})
	return d
}
