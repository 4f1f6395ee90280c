// Package complianceapi declares the operations on the compliance record, legal holds and retention, with their inputs and results.
// Package feature/compliance implements them.
package complianceapi

import (
	"fmt"
	"io"
	"strings"
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpDownload = operation.Declare[Download, None]("compliance.download", operation.Compliance,
		"Download an export as a ZIP archive with a checksum manifest.", operation.Route("GET /compliance/exports/{id}"), operation.Sensitive, operation.Produces(operation.OctetStream))
	OpStatus = operation.Declare[None, Status]("compliance.status", operation.Reader,
		"Show whether messages are recorded, and the state of legal holds and exports.")
	OpSearch = operation.Declare[Search, Found]("compliance.search", operation.Compliance,
		"Search the compliance record, newest first.", operation.Sensitive)
	OpContext = operation.Declare[Around, Conversation]("compliance.context", operation.Compliance,
		"Show a record with the conversation around it.", operation.Sensitive)
	OpHolds = operation.Declare[None, HoldList]("compliance.holds", operation.Compliance,
		"List legal holds.")
	OpHold = operation.Declare[NewHold, Done]("compliance.hold", operation.Compliance,
		"Place a legal hold on users, a user group or MUC rooms, or add them to an existing hold.", operation.Changes)
	OpRelease = operation.Declare[Release, Done]("compliance.release", operation.Compliance,
		"Release a legal hold. After the grace period (retention.grace), its records and files expire normally.", operation.Commits)
	OpRules = operation.Declare[None, RuleList]("compliance.rules", operation.Compliance,
		"List the retention rules of the compliance record.")
	OpRetain = operation.Declare[NewRule, Done]("compliance.retain", operation.Compliance,
		"Set the retention period of a domain's or group's compliance records.", operation.Changes)
	OpExports = operation.Declare[None, ExportList]("compliance.exports", operation.Compliance,
		"List export requests.")
	OpExport = operation.Declare[NewExport, Requested]("compliance.export", operation.Compliance,
		"Request an export of compliance records as EML, CSV or JSON.", operation.Changes)
	OpApprove = operation.Declare[Decision, Decided]("compliance.approve", operation.Compliance,
		"Approve another officer's export request.", operation.Changes)
	OpReject = operation.Declare[Decision, Decided]("compliance.reject", operation.Compliance,
		"Reject or withdraw an export request.", operation.Changes)
	OpAudit = operation.Declare[AuditQuery, AuditList]("compliance.audit", operation.Compliance,
		"List the audit entries of compliance searches, exports, holds, ethical walls and settings.")
	OpRetentionPreview = operation.Declare[Proposal, Deletions]("retention.preview", operation.Compliance,
		"Show how much existing data a retention change would delete, without making the change.")
	OpRetentionPending = operation.Declare[None, Deletions]("retention.pending", operation.Compliance,
		"List the retention changes whose deletions have not started yet (retention.grace), and the data that each will delete.")
	OpRetentionCancel = operation.Declare[Cancellation, Done]("retention.cancel", operation.Compliance,
		"Cancel a pending deletion by restoring the previous retention setting or rule.", operation.Changes)
)

// AuditQuery is the input of compliance.audit.
type AuditQuery struct {
	Before int    `json:"before" label:"Continue before" help:"Paging token for more results: the field next of the previous result."`
	Search string `json:"search" label:"Search text" help:"List only entries that contain these words."`
}

// AuditList is the compliance entries of the audit log, newest first.
type AuditList struct {
	Entries []AuditLine `json:"entries"`
	Next    uint64      `json:"next,omitempty"`
	operation.Overflow
}

// AuditLine is one of them.
type AuditLine struct {
	Time      time.Time `json:"time"`
	By        string    `json:"by"`
	Operation string    `json:"operation"`
	Subject   string    `json:"subject"`
	Error     string    `json:"error"`
}

// NewExport is the input of compliance.export.
type NewExport struct {
	Format      string   `json:"format" label:"Format" arg:"" enum:"eml,csv,json" help:"Format of the records."`
	Participant string   `json:"participant" label:"Participant" account:"any" also:"unknown,federated,domain" help:"User ID or JID of a sender or recipient, also of a deleted or federated user. Includes received room messages and every JID of a renamed user."`
	With        string   `json:"with" label:"Other party" account:"any" also:"unknown,federated,domain" help:"User ID or JID of the other party."`
	Domain      string   `json:"domain" label:"Domain of a sender or recipient" audited:"" help:"Domain of a sender, recipient or room, including its subdomains."`
	Room        string   `json:"room" label:"Room" room:"" also:"unknown" help:"JID of a MUC room."`
	Since       string   `json:"since" label:"From date" time:"start" help:"First day or time, such as 2026-03-01 or 2026-03-01T14:00+08:00. Without an offset: local time in the CLI and on the search page, otherwise UTC."`
	Until       string   `json:"until" label:"To date" time:"end" help:"End of the time range: a day (included) or a time (excluded)."`
	Text        string   `json:"text" label:"Text" audited:"" help:"Words that must all occur, in any letter case. Put a phrase in double quotes."`
	Types       []string `json:"types" label:"Record type" audited:"" help:"Record types: chat, groupchat, private, correction, retraction, moderation, receipt, acknowledgement, join, leave, history, upload, download, publish, call, stopped or all (default: all except receipt and history)."`
	Files       bool     `json:"files" label:"Include uploaded files" help:"Include the uploaded files that the records refer to, and matching deleted uploads that are under a legal hold."`
	Reason      string   `json:"reason" label:"Reason" audited:"" help:"Reason for the export, shown to the approver."`
}

// Requested is the result of compliance.export.
type Requested struct {
	operation.Sentence
	ID     uint64    `json:"id"`
	Status string    `json:"status"`
	Gaps   []GapLine `json:"gaps,omitzero"`
}

// Decision is the input of compliance.approve and compliance.reject.
type Decision struct {
	ID int `json:"id" label:"ID" arg:"" help:"ID of the export request."`
}

// Decided is their result.
type Decided struct {
	operation.Sentence
	Criteria string `json:"criteria"`
}

// AuditOutcome implements operation.Batch.
func (d *Decided) AuditOutcome() (string, error) { return " " + d.Criteria, nil }

// ExportList is the result of compliance.exports.
type ExportList struct {
	operation.Remark              // why downloads are incomplete
	Exports          []ExportLine `json:"exports"`
}

// ExportLine is an export request.
type ExportLine struct {
	ID        uint64    `json:"id"`
	Status    string    `json:"status"`
	Records   int64     `json:"records"` // so far, while it is running on this node
	Percent   int64     `json:"percent"` // of its time range
	Format    string    `json:"format"`
	Criteria  string    `json:"criteria"`
	Reason    string    `json:"reason"`
	Requester string    `json:"requester"`
	Created   time.Time `json:"created"`
	Approver  string    `json:"approver"` // or who rejected it
	Checksum  string    `json:"checksum"` // SHA-256 of SHA256SUMS in the last download

	Gaps    []string `json:"gaps,omitempty"`    // kinds of the known gaps that affect it
	Warning string   `json:"warning,omitempty"` // about the files that the last download lacks, if it was from this node
}

// Download is the input of compliance.download.
type Download struct {
	ID string `json:"id" path:"id"`

	To     io.Writer `json:"-"`
	Detail string    `json:"-"` // of the audit subject; the operation sets it
}

// SetOutput says where the archive is written. Interfaces call it before the operation.
func (d *Download) SetOutput(w io.Writer) { d.To = w }

// AuditSubject implements operation.Described.
func (d *Download) AuditSubject() string { return d.ID + d.Detail }

// GapLine is a time range in which the record is known to be incomplete.
type GapLine struct {
	Kind   string    `json:"kind"`
	Since  time.Time `json:"since,omitzero"` // zero: from the beginning
	Until  time.Time `json:"until,omitzero"` // zero: until now
	Reason string    `json:"reason"`
}

// Cancellation is the input of retention.cancel.
type Cancellation struct {
	Name string `json:"name" label:"Setting or rule" arg:"" help:"Name of the pending change, as muster retention pending lists it."`
}

// None is the input of a list.
type None struct{}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// NewHold is the input of compliance.hold.
type NewHold struct {
	Name   string   `json:"name" label:"Name" arg:"" audited:"" help:"Name of the hold, such as a case number."`
	JIDs   []string `json:"jids" label:"Users and rooms" arg:"" optional:"" account:"any" also:"room,domain" help:"Usernames, JIDs or email addresses of the users, and names or JIDs of the MUC rooms."`
	Group  string   `json:"group" label:"User group" group:"" help:"Name or ID of a user group whose present and future members the hold covers."`
	Reason string   `json:"reason" label:"Reason" audited:"" help:"Reason for the hold."`

	AllowUnknown bool `json:"allow_unknown" label:"Allow JIDs without an account" help:"Accept the JIDs of former, future and federated users, and of servers and components."`
}

// AllowsUnknown implements operation.Lenient.
func (h *NewHold) AllowsUnknown() bool { return h.AllowUnknown }

// SplitNames implements operation.Splitter.
func (h *NewHold) SplitNames() {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" ,;，；、\t\r\n", r) }
	h.JIDs = strings.FieldsFunc(strings.Join(h.JIDs, " "), isSeparator)
}

// AuditSubject implements operation.Described.
func (h *NewHold) AuditSubject() string {
	return strings.TrimSpace(h.Name + " " + strings.Join(h.JIDs, " ") + " " + strings.TrimSpace(h.Group+" "+h.Reason))
}

// ListsTargets implements operation.Bulk.
func (*NewHold) ListsTargets() bool { return true }

// Release is the input of compliance.release.
type Release struct {
	Name   string `json:"name" label:"Name" arg:"" help:"Name of the hold."`
	Reason string `json:"reason" label:"Reason" required:"" help:"Reason for the release, for the audit log."`
}

// HoldList is the result of compliance.holds.
type HoldList struct {
	Holds []HoldLine `json:"holds"`
}

// HoldLine is a legal hold.
type HoldLine struct {
	Name    string    `json:"name"`
	JIDs    []string  `json:"jids"`
	Secured bool      `json:"secured"` // earlier messages have been copied
	Created time.Time `json:"created"`
	By      string    `json:"by"`
	Reason  string    `json:"reason"`
	Groups  []string  `json:"groups,omitempty"`
	Ends    time.Time `json:"ends,omitzero" label:"Ends"` // of a released hold in its grace period

	Former       []string `json:"former,omitempty"`
	Unknown      []string `json:"unknown,omitempty"`
	AllowUnknown bool     `json:"allow_unknown,omitempty"`
}

// Proposal is the input of retention.preview.
type Proposal struct {
	Name  string `json:"name" label:"Setting or rule" arg:"" help:"A retention setting such as archive.max_age, or a rule as domain:NAME or group:NAME."`
	Value string `json:"value" label:"New value" arg:"" help:"Retention value to preview, such as 90d, or default."`
}

// Proposal returns the change for a preview.
func (r *NewRule) Proposal() Proposal { return Proposal{r.Scope + ":" + r.Name, r.Period} }

// Deletions is the result of retention.preview and retention.pending.
type Deletions struct {
	operation.Remark
	Deletions []Deletion `json:"deletions"`
}

// Deletion is the existing data that a changed limit deletes.
type Deletion struct {
	Name     string    `json:"name"`
	Count    int64     `json:"count"`
	Complete bool      `json:"complete"` // else there may be more
	Oldest   time.Time `json:"oldest,omitzero"`
	Newest   time.Time `json:"newest,omitzero"`
	Starts   time.Time `json:"starts"`
	Summary  string    `json:"summary"`
}

// Deletes reports whether anything may be deleted.
func (d Deletion) Deletes() bool { return d.Count > 0 || !d.Complete }

// Add counts items with the times of the oldest and the newest.
func (d *Deletion) Add(count int64, oldest, newest time.Time) {
	if d.Count == 0 || oldest.Before(d.Oldest) {
		d.Oldest = oldest.UTC()
	}
	if d.Count += count; newest.After(d.Newest) {
		d.Newest = newest.UTC()
	}
}

// NewRule is the input of compliance.retain.
type NewRule struct {
	Scope  string `json:"scope" label:"Kind of rule" arg:"" enum:"domain,group" help:"Kind of rule."`
	Name   string `json:"name" label:"Name" arg:"" help:"The domain, or the name or ID of the user group."`
	Period string `json:"period" label:"Retention period" arg:"" help:"Period such as 90d, 6mo or 7y, forever, or default to remove the rule."`
}

// RuleList is the result of compliance.rules.
type RuleList struct {
	Default string     `json:"default"`
	Rules   []RuleLine `json:"rules"`
}

// RuleLine is a retention rule.
type RuleLine struct {
	Scope  string `json:"scope"`
	Name   string `json:"name"`
	Period string `json:"period"`
}

// Search is the input of compliance.search.
type Search struct {
	Participant string   `json:"participant" label:"Participant" account:"any" also:"unknown,federated,domain" help:"User ID or JID of a sender or recipient, also of a deleted or federated user. Includes received room messages and every JID of a renamed user."`
	With        string   `json:"with" label:"Other party" account:"any" also:"unknown,federated,domain" help:"User ID or JID of the other party."`
	Domain      string   `json:"domain" label:"Domain of a sender or recipient" audited:"" help:"Domain of a sender, recipient or room, including its subdomains."`
	Room        string   `json:"room" label:"Room" room:"" also:"unknown" help:"JID of a MUC room."`
	Since       string   `json:"since" label:"From date" time:"start" help:"First day or time, such as 2026-03-01 or 2026-03-01T14:00+08:00. Without an offset: local time in the CLI and on the search page, otherwise UTC."`
	Until       string   `json:"until" label:"To date" time:"end" help:"End of the time range: a day (included) or a time (excluded)."`
	Text        string   `json:"text" label:"Text" audited:"" help:"Words that must all occur, in any letter case. Put a phrase in double quotes."`
	Types       []string `json:"types" label:"Record type" audited:"" help:"Record types: chat, groupchat, private, correction, retraction, moderation, receipt, acknowledgement, join, leave, history, upload, download, publish, call, stopped or all (default: all except receipt and history)."`
	Limit       int      `json:"limit" label:"Maximum number" help:"Maximum number of records, up to 1000 (default: 50)."`
	After       string   `json:"after" label:"Continue after" audited:"" help:"Paging token for more results: the field next of the previous result."`
}

// Line is a record as searches show it.
type Line struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Type string    `json:"type"`
	From string    `json:"from"` // real JIDs
	To   string    `json:"to"`
	Room string    `json:"room"`           // with the sender's nickname as resource
	Duty string    `json:"duty,omitempty"` // JID of the duty whose conversation the room is
	Body string    `json:"body"`
}

// Unreadable counts the end-to-end encrypted records that match all criteria but the text.
type Unreadable struct {
	Encrypted int    `json:"encrypted,omitempty"`
	Count     string `json:"encrypted_count,omitempty"` // LowerBound; "": Encrypted is exact
}

// LowerBound says that not all records could be checked.
const LowerBound = "lower-bound"

// Found is a page of a search.
type Found struct {
	operation.Sentence
	Unreadable           // in the stretch that the page covers
	Warning    string    `json:"warning,omitempty"` // says so
	Gaps       []GapLine `json:"gaps,omitzero"`
	Records    []Line    `json:"records"`
	Next       string    `json:"next,omitempty"`
	operation.Overflow
}

// AuditOutcome implements operation.Batch.
func (f *Found) AuditOutcome() (string, error) {
	return fmt.Sprintf(" (%d found)", len(f.Records)), nil
}

// Around is the input of compliance.context.
type Around struct {
	ID    string `json:"id" label:"ID" arg:"" help:"ID of a record from a search result."`
	Count int    `json:"count" label:"Number of surrounding records to show" help:"Number of records to show before and after the selected record, up to 100 (default: 10)."`
}

// Conversation is a record in its context, oldest first.
type Conversation struct {
	operation.Sentence
	Stanza  string    `json:"stanza"`
	Gaps    []GapLine `json:"gaps,omitzero"`
	Records []Line    `json:"records"`

	Parties []string `json:"-"` // for the audit entry
}

// AuditOutcome implements operation.Batch.
func (c *Conversation) AuditOutcome() (string, error) { return fmt.Sprint(" ", c.Parties), nil }

// Status is the result of compliance.status. It names no user and no hold.
type Status struct {
	Enabled        bool      `json:"enabled"`
	Retention      string    `json:"retention"`
	ExportApproval bool      `json:"export_approval"`
	Oldest         time.Time `json:"oldest_record,omitzero"`
	Newest         time.Time `json:"newest_record,omitzero"`
	Holds          int       `json:"holds"`
	Securing       int       `json:"holds_securing"`
	Pending        int       `json:"exports_pending"`
}
