package user

import (
	"muster/fsm"
	"muster/fsm/user/userpb"
)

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
	displayNameField = 4
	revisionField    = 9
	directoryField   = 13
	lockedField      = 21
)

// Summarize is a cheaper Get, which skips the password verifiers and all other fields.
func Summarize(r fsm.Reader, bare string) (s Summary, ok bool) {
	row, ok := r.Get(Table, []byte(bare))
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
	row, ok := r.Get(Table, []byte(bare))
	fsm.EachField(Table, row, func(f fsm.Field) {
		switch f.Number {
		case imField:
			u.IM = f.Varint != 0
		case directoryField:
			var d userpb.Directory
			fsm.Decode(Table, row[f.Start:f.End], &d)
			u.Directory = decodeDirectory(&d)
		case lockedField:
			u.Locked = f.Varint != 0
		}
	})
	return u.Status(), ok
}
