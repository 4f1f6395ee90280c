// Package federationapi declares the operations on DNS records, with their inputs and results.
// Package feature/federation implements them.
package federationapi

import "muster/internal/operation"

// The operations.
var (
	OpDNS = operation.Declare[operation.None, Records]("federation.dns", operation.Reader,
		"Print the DNS records that clients and remote servers need to find this cluster.")
)

// Records are lines of a DNS zone.
type Records struct {
	Records []Record `json:"records"`
}

// Record is a line of a DNS zone.
type Record struct {
	Record string `json:"record"`
	Note   string `json:"note,omitempty"` // about this record and those of the same name that follow it

	Name, Host, Port string `json:"-"` // of an address record: Host is the IP address, and Port is empty
}
