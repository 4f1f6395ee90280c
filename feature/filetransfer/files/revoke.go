package files

import (
	"fmt"
	"io"

	"muster/fsm/user"
	"muster/internal/fault"
)

// loginMark returns a value that changes when the owner's login is revoked, and whether the owner may log in.
func (f *Feature) loginMark(owner string) (mark string, active bool) {
	u, _ := user.Get(f.r.State(), owner)
	return sealed.EncodeToString(f.mac("login", fmt.Appendf(nil, "%d %d", u.Incarnation(), u.Epochs.Login))[:9]), u.Active()
}

// checkOwner refuses a slot whose owner's login was revoked after it was issued.
func (f *Feature) checkOwner(s slot) error {
	if mark, active := f.loginMark(s.Owner); !active || s.Login != mark {
		return fault.New(fault.Forbidden, "file.put", s.ID, "the upload slot was revoked; log in and request a new one")
	}
	return nil
}

// validSlot returns the slot of an upload URL unless it is forged, expired or revoked.
func (f *Feature) validSlot(id, text string) (slot, error) {
	s, err := f.unseal(id, text)
	if err != nil {
		return s, err
	}
	return s, f.checkOwner(s)
}

// revocableBody fails an upload in progress when its slot is revoked.
type revocableBody struct {
	body    io.Reader
	f       *Feature
	slot    slot
	checked uint64 // index of the state at the last successful check
}

// Read implements io.Reader.
func (b *revocableBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if index := b.f.r.State().Index(); index != b.checked {
		if err := b.f.checkOwner(b.slot); err != nil {
			return 0, err
		}
		b.checked = index
	}
	return n, err
}
