package user

// Status says whether an account can be used, and otherwise why not.
type Status uint8

// The statuses. If several apply, the last one is reported.
const (
	StatusActive    Status = iota
	StatusMoving           // locked for a move between clusters
	StatusSuspended        // because of its LDAP entry; see Directory
	StatusDisabled         // by an administrator or by CUCM
)

// Status returns the account's status. Use it instead of the fields from which it is derived.
func (u User) Status() Status {
	switch {
	case !u.IM:
		return StatusDisabled
	case u.Directory.Status != DirectoryActive:
		return StatusSuspended
	case u.Locked:
		return StatusMoving
	}
	return StatusActive
}

// String returns the status as users see it.
func (s Status) String() string {
	return [...]string{"active", "being moved between clusters", "suspended", "disabled"}[s]
}

// Active reports whether the user can log in now.
func (u User) Active() bool { return u.Status() == StatusActive && !u.Duty }

// Live reports whether the user can log in, at the latest when a move has ended. Only live accounts are offered to others.
func (u User) Live() bool { return u.Status().Live() }

// Live is User.Live.
func (s Status) Live() bool { return s <= StatusMoving }
