// Package ssoapi declares the operations on single sign-on, with their inputs and results.
// Package feature/identity/sso implements them.
package ssoapi

import (
	"crypto/sha256"
	"fmt"
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpStatus = operation.Declare[operation.None, Status]("sso.status", operation.Reader,
		"Show the single sign-on configuration and the IdP's signing certificates.")
	OpMetadata = operation.Declare[operation.None, Done]("sso.metadata", operation.Administrator,
		"Export the cluster's SAML SP metadata for the IdP. The first call creates the SP's key.", operation.Changes)
	OpImport = operation.Declare[Import, Status]("sso.import", operation.Administrator,
		"Import the SAML IdP's metadata from a file or a URL.", operation.Changes)
	OpTestLogin = operation.Declare[operation.None, TestLogin]("sso.test-login", operation.Administrator,
		"Create a URL for a SAML test login, which must pass before single sign-on can be enabled.", operation.Changes)
	OpEnable = operation.Declare[operation.None, Done]("sso.enable", operation.Administrator,
		"Enable SAML single sign-on. The web console then accepts passwords only at the recovery URL.", operation.Commits)
	OpDisable = operation.Declare[operation.None, Done]("sso.disable", operation.Administrator,
		"Disable SAML single sign-on and end its sessions.", operation.Commits)
)

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Status is the result of sso.status.
type Status struct {
	Enabled      bool          `json:"saml_enabled"`
	Tested       bool          `json:"test_passed"`
	Recovery     bool          `json:"recovery_enabled"`
	EntityID     string        `json:"sp_entity_id,omitempty"`
	ACS          []string      `json:"acs_urls,omitempty"`
	IdP          string        `json:"idp_entity_id,omitempty"`
	MetadataURL  string        `json:"metadata_url,omitempty"`
	Issuer       string        `json:"oidc_issuer,omitempty"`
	Certificates []Certificate `json:"signing_certificates,omitempty"`
}

// Certificate is a signing certificate of the IdP.
type Certificate struct {
	Subject     string    `json:"subject"`
	Expires     time.Time `json:"expires"`
	Fingerprint string    `json:"fingerprint"` // SHA-256
}

// Import is the input of sso.import.
type Import struct {
	Metadata string `json:"metadata" label:"IdP metadata (XML)" file:"File with the IdP's metadata (XML)." help:"The IdP's metadata (XML)."`
	URL      string `json:"url" label:"URL" help:"URL of the IdP's metadata. It is downloaded again every hour."`
	Keep     bool   `json:"keep_certificates" label:"Keep previous certificates" help:"Also keep the unexpired signing certificates of the previous file, for a rollover."`
}

// AuditSubject implements operation.Described.
func (in *Import) AuditSubject() string {
	if in.URL != "" {
		return in.URL
	}
	return fmt.Sprintf("file with SHA-256 %x", sha256.Sum256([]byte(in.Metadata)))
}

// TestLogin is the result of sso.test-login.
type TestLogin struct {
	operation.Sentence
	URL string `json:"url"`
}
