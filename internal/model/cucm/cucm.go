// Package cucm has the records of Cisco Unified CM (CUCM) that Muster reads.
//
// Callers: edges/axl fills them in, and feature/telephony/cucm applies them.
package cucm

import "muster/internal/model/fact"

// Person is somebody of the call manager.
type Person struct {
	Source string // name of the CUCM cluster, set by feature/telephony/cucm; "": that of the settings
	UUID   string // lower case, without braces: stays when the user id changes
	UserID string // as it is written there: case counts, and any letter may be in it
	Name   string
	Email  string
	URI    string // directory URI

	Profile string // UUID of the service profile; "": the default one

	Enabled fact.Fact // for IM and presence
	Home    fact.Fact // this call manager is the person's own
	Active  fact.Fact // No: the directory that the person came from has her no more
}

// Position is a place in the queue of changes.
type Position struct {
	Queue string // another one after each start of the server's interface
	Next  int64
}

// Changes are what the queue has behind a position.
type Changes struct {
	People  []string // UUIDs of those who came, changed or went; one may be there twice, or be nobody's
	Devices []string // the same of telephones
	Numbers []string // and of lines
	Homes   []string // people whose assignment to a server may have changed; some releases report enablement so, too
	Config  bool     // a service profile, UC service or presence redundancy group changed
	Next    Position
	More    bool // there is more already
}

// Line is a line or a device of somebody.
type Line struct {
	Person      string // UUID
	DeviceID    string // UUID; "" for a number without a device, and where the interface does not say
	Device      string // its name
	Description string // of the device
	NumberID    string
	Number      string
	Partition   string    // of the number; "" for none
	Presence    bool      // it tells of the person's presence
	Primary     bool      // the primary extension
	CTI         fact.Fact // CTI control of the number is allowed

	VoicemailPilot string // of a primary extension
}

// Profile is a service profile.
type Profile struct {
	UUID, Name, Description string
	Default                 fact.Fact
	Services                []Service // within a type: primary, secondary, tertiary
}

// Service is a UC service, as a profile uses it.
type Service struct {
	Type, Product, Name, Host, Protocol string
	Port                                uint16
	Verification                        string // of the server's certificate
}

// LDAP is the LDAP authentication of end users, without its password.
type LDAP struct {
	Enabled            fact.Fact
	BindDN, SearchBase string
	Hosts              []LDAPHost // by priority
}

// LDAPHost is an LDAP server.
type LDAPHost struct {
	Host string
	Port uint16
	TLS  fact.Fact
}

// Group is a presence redundancy group.
type Group struct {
	Name    string
	Servers []string
	HA      fact.Fact
}

// UserGroup is an access control group.
type UserGroup struct {
	UUID, Name string
	Members    []string // UUIDs of end users
}
