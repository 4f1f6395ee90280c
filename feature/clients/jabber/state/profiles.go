package state

import (
	"fmt"
	"slices"

	"muster/feature/clients/jabber/state/jabberpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of local service profiles.
const (
	MaxProfiles    = 1000
	MaxProfileName = 100      // bytes
	MaxProfileSize = 16 << 10 // bytes
	MaxAssigned    = 5000     // users in one entry
)

// A local service profile and its servers; jabber.proto describes them.
type (
	Profile = jabberpb.Profile
	Server  = jabberpb.Server
)

// ProfileEntry creates a profile, or replaces an existing one.
func ProfileEntry(p *Profile, create bool) *log.Entry {
	return log.New(log.ProfileSet, &jabberpb.SetProfile{Profile: p, Create: create})
}

// DeleteProfileEntry deletes a profile that is assigned to no user.
func DeleteProfileEntry(name string) *log.Entry {
	return log.New(log.ProfileDelete, &jabberpb.DeleteProfile{Name: fsm.Text(name)})
}

// AssignEntry assigns a profile to users, given as bare JIDs. An empty name removes their assignments.
func AssignEntry(profile string, users ...string) *log.Entry {
	return log.New(log.ProfileAssign, &jabberpb.Assign{Profile: fsm.Text(profile), Users: users})
}

// GetProfile returns a profile; nil if there is none.
func GetProfile(r fsm.Reader, name string) *Profile {
	if p, ok := profiles.Get(r, name); ok {
		return p
	}
	return nil
}

// Profiles returns all profiles in order of name.
func Profiles(r fsm.Reader) []*Profile { return slices.Collect(profiles.Values(r)) }

// Assigned returns the name of the profile assigned to a user; "" if there is none.
func Assigned(r fsm.Reader, name string) string { return assignments.Value(r, name) }

// AssignedCounts returns the number of users by profile name.
func AssignedCounts(r fsm.Reader) map[string]int {
	counts := map[string]int{}
	for name, profile := range assignments.All(r) {
		if !isDeleted(r, name) {
			counts[profile]++
		}
	}
	return counts
}

// isDeleted reports whether an assignment is that of a deleted user who can be restored.
func isDeleted(r fsm.Reader, name string) bool { return user.IsAlias(name) && !user.Exists(r, name) }

// NoProfile returns the fault for an unknown profile.
func NoProfile(name string) error {
	return fault.New(fault.NotFound, "profile", name, "there is no local service profile "+name)
}

func setProfile(tx *fsm.Tx, e *log.Entry, body *jabberpb.SetProfile) error {
	name := body.Profile.GetName()
	refuse := func(code fault.Code, text string) error { return fault.New(code, "profile.set", name, text) }
	switch exists := profiles.Has(tx, name); {
	case name == "" || len(name) > MaxProfileName:
		return refuse(fault.BadRequest, "a service profile needs a name of at most 100 bytes")
	case len(e.Body) > MaxProfileSize:
		return refuse(fault.TooLarge, "the service profile is larger than 16 KiB")
	case body.Create && exists:
		return refuse(fault.Conflict, "the service profile "+name+" already exists; change it with muster profile set")
	case !body.Create && !exists:
		return NoProfile(name)
	case body.Create && profiles.Range(tx).Count() >= MaxProfiles:
		return refuse(fault.TooLarge, "there are already 1000 local service profiles; delete one first")
	}
	profiles.Put(tx, name, body.Profile)
	return nil
}

func deleteProfile(tx *fsm.Tx, body *jabberpb.DeleteProfile) error {
	if !profiles.Has(tx, body.Name) {
		return NoProfile(body.Name)
	}
	if n := AssignedCounts(tx)[body.Name]; n > 0 {
		return fault.New(fault.Conflict, "profile.delete", body.Name, fmt.Sprintf("the service profile %s is still assigned (users: %d); remove the assignments with muster profile unassign", body.Name, n))
	}
	for name, profile := range assignments.All(tx) {
		if isDeleted(tx, name) && profile == body.Name {
			assignments.Delete(tx, name)
		}
	}
	profiles.Delete(tx, body.Name)
	return nil
}

func assign(tx *fsm.Tx, body *jabberpb.Assign) error {
	switch {
	case len(body.Users) > MaxAssigned:
		return fault.New(fault.TooLarge, "profile.assign", body.Profile, "at most 5000 users can be assigned at once")
	case body.Profile != "" && !profiles.Has(tx, body.Profile):
		return NoProfile(body.Profile)
	}
	for _, name := range body.Users {
		if !user.Exists(tx, name) {
			return fault.New(fault.NotFound, "profile.assign", name, "there is no user "+name)
		}
		assignments.PutOrDelete(tx, name, body.Profile, body.Profile != "")
	}
	return nil
}
