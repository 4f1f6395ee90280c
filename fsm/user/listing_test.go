package user

import (
	"testing"

	"muster/fsm"
	"muster/fsm/user/userpb"
)

func TestListingAgreesWithTheDecodedRow(t *testing.T) {
	withKey := &userpb.Verifier{Iterations: 4096, Salt: []byte("salt"), StoredKey: []byte("key")}
	for _, row := range []*userpb.UserRow{
		{},
		{Im: true, Admin: true, DisplayName: "李 Wei", Email: "w@example.com", Sha256: withKey, Revision: 7},
		{Im: true, Sha256: &userpb.Verifier{TokenKey: []byte("old")}},
		{Im: true, Sha256: withKey, Sha1: &userpb.Verifier{}},
		{Im: true, Sha1: withKey, Locked: true},
		{Im: true, Directory: &userpb.Directory{Id: "entry", PasswordSet: 1}},
		{Im: true, Directory: &userpb.Directory{Status: uint32(DirectoryMissing)}},
		{Im: true, Duty: true},
	} {
		const name = "li@example.com"
		u, got := userOf(name, row), listingOf(name, fsm.Encode(row))
		want := Listing{u.Name, u.DisplayName, u.Email, u.Status(), u.Admin, u.HasPassword(), u.Duty}
		if got != want || got.Active() != u.Active() {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
