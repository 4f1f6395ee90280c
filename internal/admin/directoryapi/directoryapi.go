// Package directoryapi declares the operations that connect an LDAP directory, with their inputs and results.
// Package feature/identity/directory implements them.
package directoryapi

import "muster/internal/operation"

// The operations.
var (
	OpConnect = operation.Declare[Connection, Connected]("directory.connect", operation.Administrator,
		"Test and save the connection to an LDAP directory, detect its type and search base, and start synchronizing its users.", operation.Changes)
	OpRule = operation.Declare[Rule, RuleEffects]("directory.rule", operation.Administrator,
		"Choose which LDAP groups appear in their members' rosters and which get a MUC room, and list the effect on each group.", operation.Changes)
)

// Connection is the input of directory.connect. An empty field keeps the stored value.
type Connection struct {
	Servers     string `json:"servers" label:"LDAP servers" arg:"" help:"URLs of the LDAP servers, separated by commas: ldaps://dc1.example.com."`
	BindDN      string `json:"bind_dn" label:"Search account" help:"Bind DN of the search account; in Active Directory, NAME@DOMAIN (default: the stored one)."`
	Password    string `json:"password" label:"Bind password" secret:"" help:"Password of the search account (default: the stored one)."`
	Base        string `json:"base" label:"Search base" help:"Search base for users and groups (default: the stored one, or else the server's naming context)."`
	Authorities string `json:"authorities" label:"CA certificates" help:"CA certificates (PEM text) for verifying the servers (default: ldap.authorities, or else the trust store)."`
	Preview     bool   `json:"preview" label:"Test without saving" help:"Test the connection and count the users without saving anything."`
}

// Connected is the result of directory.connect.
type Connected struct {
	operation.Sentence
	Base string `json:"base"`
}

// NoGroups is the part of a Rule that selects no group.
const NoGroups = "none"

// Rule is the input of directory.rule. An empty field keeps that part of the rule.
type Rule struct {
	Contacts string `json:"contacts" label:"Groups in rosters" help:"Names of the groups whose members see each other in their rosters, separated by commas; * matches any text. Also accepts an LDAP filter, or none (default: unchanged)."`
	Rooms    string `json:"rooms" label:"Groups with a room" help:"Names of the groups that each get a members-only MUC room, separated by commas; * matches any text. Also accepts none (default: unchanged)."`
	Preview  bool   `json:"preview" label:"Preview without saving" help:"List the effect without saving the rule."`
}

// RuleEffects is the result of directory.rule.
type RuleEffects struct {
	operation.Sentence
	Groups []RuleEffect `json:"groups"`
}

// TooLarge is RuleEffect.Contacts for a group that has too many members for rosters.
const TooLarge = "too large"

// RuleEffect is what the rule does for one group.
type RuleEffect struct {
	Group    string `json:"group"`
	Members  int    `json:"members"`
	Contacts string `json:"contacts"` // yes, no, "too large" or removed
	Room     string `json:"room"`     // yes, no or closed
}
