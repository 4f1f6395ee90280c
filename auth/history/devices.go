package history

import (
	"slices"
	"strings"
	"time"
)

// maxDevices is the number of devices in one user's record. A web chat that does not stay logged in is a new device
// at each login, so this covers two such logins a day for the default lifetime of a token.
const maxDevices = 64

// Device is a client installation that has a FAST token or a single sign-on session, with which it can log in again.
type Device struct {
	ID          string    `json:"id"`    // see Installation
	Agent       [16]byte  `json:"agent"` // its user agent ID (XEP-0388)
	Client      string    `json:"client,omitempty"`
	Address     string    `json:"address,omitempty"`
	First       time.Time `json:"first"`
	Last        time.Time `json:"last"`
	TokenDay    uint32    `json:"token_day,omitempty"`   // of its newest token; 0: none
	Credentials []byte    `json:"credentials,omitempty"` // token.Credentials at its last login
	SSO         string    `json:"sso,omitempty"`         // ID of its single sign-on session
}

// Installation returns the part of a resource that the tabs of one browser share (XEP-0386).
func Installation(resource string) string { return resource[strings.LastIndexByte(resource, '/')+1:] }

// addDevice puts the device of a login first in a list.
func addDevice(list []Device, v Visit) []Device {
	d := *v.Device
	v = clip(v)
	d.Client, d.Address = v.Client, v.Address
	d.First, d.Last = v.At, v.At

	same := func(have Device) bool { return have.Agent == d.Agent && have.SSO == d.SSO }
	if at := slices.IndexFunc(list, same); at >= 0 {
		d.First = list[at].First
		list = slices.Delete(list, at, at+1)
	}
	return append([]Device{d}, list[:min(len(list), maxDevices-1)]...)
}

// Disconnected records the last activity of a device whose connection has ended.
func (b *Book) Disconnected(user, device string, last time.Time) {
	isDevice := func(d Device) bool { return d.ID == device }
	if !slices.ContainsFunc(b.Of(user).Devices, isDevice) {
		return
	}

	b.change(user, func(r *Record) {
		if at := slices.IndexFunc(r.Devices, isDevice); at >= 0 && last.After(r.Devices[at].Last) {
			r.Devices[at].Last = last.UTC().Truncate(time.Second)
		}
	})
}
