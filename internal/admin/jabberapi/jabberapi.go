// Package jabberapi declares the operations on Cisco Jabber's logins, with their inputs and results.
// Package feature/clients/jabber implements them.
package jabberapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpUser = operation.Declare[OfUser, UserServices]("jabber.user", operation.HelpDesk,
		"Show the service profile and primary line that Cisco Jabber receives for a user, and how far the latest login got.")
)

// LoginStep is a step of a Jabber login.
type LoginStep struct {
	Step    string    `json:"step"`
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`
	Address string    `json:"ip_address"`
	Client  string    `json:"client"` // with its mechanism
	Problem string    `json:"problem"`
}

// Server is a UC service. Those of one type are in order of priority.
type Server struct {
	Type     string `json:"type"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Protocol string `json:"protocol"`
}

// OfUser is the input of jabber.user.
type OfUser struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// UserServices is the result of jabber.user.
type UserServices struct {
	Profile     string   `json:"profile"`
	Source      string   `json:"source"` // assigned, cucm, cucm-default or default
	PrimaryLine string   `json:"primary_line"`
	Problem     string   `json:"problem"` // why desk phone control cannot work
	Servers     []Server `json:"uc_services"`

	VoicemailPilot string `json:"voicemail_pilot"`
	SearchBases    string `json:"search_bases"`

	Reached    string      `json:"last_login_step"` // "": no running node has seen a login
	Stopped    string      `json:"login_stopped"`   // why; "": it is complete
	Unanswered string      `json:"nodes_not_answering"`
	Steps      []LoginStep `json:"login_steps"`
}
