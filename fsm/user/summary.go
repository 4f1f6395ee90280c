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
	presenceField    = 2
	displayNameField = 4
	revisionField    = 9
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
