package user

import "muster/fsm"

// Listing is the part of an account by which lists and searches select it.
type Listing struct {
	Name, DisplayName, Email string

	Status      Status
	Admin       bool
	HasPassword bool
	Duty        bool
}

// storedKeyField is a field number of userpb.Verifier.
const storedKeyField = 3

// ScanListings is a cheaper Scan, for passes over all users.
func ScanListings(r fsm.Reader, from string, fn func(Listing) bool) {
	ScanListingsWithDuties(r, from, func(u Listing) bool { return u.Duty || fn(u) })
}

// ScanListingsWithDuties is ScanListings that includes the accounts of duties.
func ScanListingsWithDuties(r fsm.Reader, from string, fn func(Listing) bool) {
	for name, row := range encodedRows.Range(r).From(from).All() {
		if !fn(listingOf(name, row)) {
			return
		}
	}
}

// GetListing is a cheaper Get. Without an account, it has only the name.
func GetListing(r fsm.Reader, bare string) Listing {
	return listingOf(bare, encodedRows.Value(r, bare))
}

func listingOf(name string, row []byte) Listing {
	var u User
	out := Listing{Name: name}
	fsm.EachField(Table, row, func(f fsm.Field) {
		switch f.Number {
		case imField:
			u.IM = f.Varint != 0
		case adminField:
			out.Admin = f.Varint != 0
		case displayNameField:
			out.DisplayName = string(row[f.Start:f.End])
		case emailField:
			out.Email = string(row[f.Start:f.End])
		case sha256Field, sha1Field:
			key := fsm.FindField(Table, row[f.Start:f.End], storedKeyField)
			out.HasPassword = out.HasPassword || key.End > key.Start
		case directoryField:
			u.Directory.Status = DirectoryStatus(fsm.FindField(Table, row[f.Start:f.End], statusField).Varint)
		case lockedField:
			u.Locked = f.Varint != 0
		case dutyField:
			out.Duty = f.Varint != 0
		}
	})

	out.Status = u.Status()
	return out
}

// Active is User.Active.
func (u Listing) Active() bool { return u.Status == StatusActive && !u.Duty }
