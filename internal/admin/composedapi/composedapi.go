// Package composedapi declares the operations on composed presence, with their inputs and results.
// Package feature/presence/composed implements them.
package composedapi

import "muster/internal/operation"

// The operations.
var (
	OpExplain = operation.Declare[Who, Explained]("presence.explain", operation.Reader,
		"Show a user's composed presence, its sources and the rule that decided it.")
	OpList = operation.Declare[People, Roll]("presence.list", operation.Reader,
		"List the presence that users' contacts see. REST API clients can also subscribe to changes.")
	OpTrace = operation.Declare[Pair, Traced]("presence.trace", operation.HelpDesk,
		"Show which presence of a contact a watcher is sent, and why.", operation.Sensitive)
	OpOverride = operation.Declare[Chosen, Chosen]("presence.override", operation.HelpDesk,
		"Override a user's presence manually, or end the override.", operation.Changes)
)

// State is what somebody is doing, in one word.
type State string

// Kind says what an input comes from.
type Kind string

// Who names a user.
type Who struct {
	User string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
}

// Explained is a user's presence and where it comes from.
type Explained struct {
	User   string  `json:"user"`
	State  State   `json:"state"`
	Shown  string  `json:"shown"` // as people read it
	Why    string  `json:"why"`
	Inputs []Known `json:"inputs"`

	Until   string `json:"until,omitempty"`   // when the state or the absence ends
	Absence string `json:"absence,omitempty"` // the message of an absence, or an offline user's status message
	Deputy  string `json:"deputy,omitempty"`
}

// Known is one thing that is known of the user.
type Known struct {
	Source Kind   `json:"source"`
	Name   string `json:"name"`
	State  State  `json:"state"`
	Note   string `json:"note"`
	Since  string `json:"since"`
	Client string `json:"client,omitempty"` // the software of a session, if that is known
	Until  string `json:"until,omitempty"`
}

// Chosen is a presence set by hand.
type Chosen struct {
	User    string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
	State   string `json:"state" label:"Presence" arg:"" enum:"automatic,do-not-disturb,on-the-phone,in-a-meeting,busy,out-of-office,away,available" help:"Presence shown to contacts. automatic: end the override."`
	Note    string `json:"note" label:"Status text" help:"Status message shown to contacts."`
	Minutes int    `json:"minutes" label:"Duration in minutes" help:"Duration of the override, in minutes (default: 480)."`
}

// People says whose presence is wanted.
type People struct {
	Users []string `json:"users" label:"Users" arg:"" optional:"" account:"any" help:"JIDs of the users (default: all users who are not offline)."`
	After string   `json:"after" label:"Start after this JID" help:"Start the list after this JID, to get the next page."`
	Limit int      `json:"limit" label:"Maximum number of results" help:"Maximum number of users when no JIDs are given (default: 1000)."`
}

// Roll is the presence of people.
type Roll struct {
	People           []Person `json:"people"`
	operation.Cutoff          // there are others after the last one
}

// Person is one user's presence.
type Person struct {
	User  string `json:"user"`
	State State  `json:"state"`
	Shown string `json:"shown"` // as people read it
	Since string `json:"since"` // "": not known, or offline

	Until   string `json:"until,omitempty"`   // when the state or the absence ends
	Absence string `json:"absence,omitempty"` // the message of an absence, or an offline user's status message
	Deputy  string `json:"deputy,omitempty"`
}

// Pair is the input of presence.trace.
type Pair struct {
	Watcher string `json:"watcher" label:"Watcher" arg:"" account:"any" also:"federated" help:"JID of the user who sees the presence."`
	Contact string `json:"contact" label:"Contact" arg:"" account:"any" also:"federated" help:"JID of the user whose presence is shown."`
}

// Traced is the output of presence.trace.
type Traced struct {
	operation.Remark        // what limits the result
	Watcher          string `json:"watcher"`
	Contact          string `json:"contact"`
	Composed         State  `json:"composed"`
	Direct           State  `json:"sip_and_temporary"` // what the watcher's SIP and temporary subscriptions are sent

	Sessions []Watching `json:"sessions"`
	Inputs   []Known    `json:"inputs"` // of the contact
}

// Watching is what one of the watcher's sessions is sent through the roster.
type Watching struct {
	Client string   `json:"client"` // its software, or else its resource; "": any session
	State  State    `json:"state"`
	Sent   []string `json:"sent"` // each resource of the contact, with its state, status text and priority
	Why    string   `json:"why"`
}
