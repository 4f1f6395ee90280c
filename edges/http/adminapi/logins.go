package adminapi

import "time"

// Visit is a login or a refusal, or several that differ in nothing but their time.
type Visit struct {
	At        time.Time `json:"at"` // the latest
	User      string    `json:"user,omitempty"`
	Node      string    `json:"node,omitempty"`
	Address   string    `json:"address,omitempty"`
	Client    string    `json:"client,omitempty"`    // as it calls itself
	Mechanism string    `json:"mechanism,omitempty"` // of SASL
	Reason    string    `json:"reason,omitempty"`    // of a refusal
	Count     int       `json:"count,omitempty"`     // if more than one
}

// Lock is an account, an address, or both together, whose logins a node holds back.
type Lock struct {
	Account  string    `json:"account,omitempty"` // "": all that never logged in from the address
	Address  string    `json:"address,omitempty"` // "": all where the account never logged in
	Node     string    `json:"node,omitempty"`
	Failures int       `json:"failures"`
	Since    time.Time `json:"since"`
	Last     time.Time `json:"last"`
	Next     time.Time `json:"next"` // when the next try is allowed

	Credential string `json:"credential,omitempty"` // password, sip or api-token; older releases send none
}

// Open is a session as the node of its client knows it.
type Open struct {
	Resource  string    `json:"resource"`
	Client    string    `json:"client,omitempty"` // as it named itself at login
	Node      string    `json:"node"`
	Address   string    `json:"address,omitempty"` // of the client
	Since     time.Time `json:"since,omitzero"`    // of the connection
	Connected bool      `json:"connected"`         // false: the connection is lost, and the client may resume the session
}

// LoginQuery asks the nodes about logins.
type LoginQuery struct {
	User   string `json:"user,omitempty"`   // a bare address; "": everybody, with the latest refusals only
	Unlock string `json:"unlock,omitempty"` // lets this address or user in again first
}

// Logins is what the nodes know about logins: of one user, or of all.
type Logins struct {
	Sessions int      `json:"sessions,omitempty"` // of the user, those included that show no presence or wait for their client
	Open     []Open   `json:"open,omitempty"`     // these sessions
	Logins   []Visit  `json:"logins,omitempty"`   // the latest first
	Refusals []Visit  `json:"refusals,omitempty"` // likewise
	Locks    []Lock   `json:"locks,omitempty"`
	Unlocked int      `json:"unlocked,omitempty"` // locks that were lifted
	Missing  []string `json:"missing,omitempty"`  // nodes that gave no answer
}
