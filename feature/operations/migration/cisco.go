package migration

import (
	"context"
	"slices"
	"strings"

	"muster/feature/operations/migration/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/router/stanza"
	"muster/router/userdata"
)

// CiscoPiece is a part of a Cisco IM and Presence import: messages of many archives, or data of one account.
// Its users come from CUCM or LDAP, so it never creates an account.
type CiscoPiece struct {
	Messages string `json:"messages" label:"Messages" secret:"" help:"Archived messages as CSV without a header: time (RFC 3339), direction (I or O), sender, recipient, nickname (room messages only), stanza, body and, optionally, the source of a transferred file."`
	History  string `json:"history" label:"Destination of one-to-one messages" audited:"" help:"archives or empty: the users' message archives. record: only the compliance record."`
	Contacts string `json:"contacts" label:"Roster items" secret:"" help:"Imported roster items to remember, so that a later import does not create them again: a user's and a contact's JID per line. The result lists the lines that were remembered before."`
	Users    string `json:"users" label:"Users" audited:"" help:"JIDs to check for an account, one per line. Nothing is imported."`
	User     string `json:"user" label:"User" account:"" also:"new" help:"JID of the existing account that receives the XML data. Empty: import messages."`
	XML      string `json:"xml" label:"Account data (XEP-0227 XML)" secret:"" help:"The user's room bookmarks and non-presence contacts: the XML inside the <user> element of an XEP-0227 file."`
}

// The values of CiscoPiece.History.
const (
	toArchives = "archives"
	toRecord   = "record"
)

const whyNoAccount = "the user has no account in this cluster: unless this is a former employee, create it and import again"

func (f *Feature) takeCisco(ctx context.Context, in *CiscoPiece, dryRun bool) (*Taken, error) {
	who, err := jid.Parse(in.User)
	if in.User == "" && in.XML != "" || in.User != "" && (err != nil || in.Messages != "") {
		return nil, fault.New(fault.BadRequest, "cisco.import", in.User, "a Cisco import request takes either the field messages, or the fields user (a valid JID) and xml")
	}
	im, err := f.newImport(who.Bare(), in.XML, dryRun)
	if err != nil {
		return nil, err
	}
	if f.r.MessageLog() == nil {
		return nil, fault.New(fault.NotSupported, "cisco.import", "", "the message archive is not available on this cluster")
	}
	if err := im.checkHistory(in.History); err != nil {
		return nil, err
	}

	im.itemized = true
	if in.Contacts != "" {
		return im.newCiscoBatch().rememberContacts(ctx, in.Contacts)
	}
	if in.Users != "" {
		return im.newCiscoBatch().countUsers(ctx, in.Users)
	}
	if in.User == "" {
		return im.ciscoMessages(ctx, in.Messages, in.History == toRecord)
	}
	if now := im.presentJID(im.User); now != im.User {
		im.User, im.Earlier = now, state.Imported(im.State, now)
	} else if why := im.whyNoOwner(im.User); why != "" {
		return nil, fault.New(fault.Conflict, "cisco.import", in.User, why)
	} else if !im.importedAs(im.User) {
		if err := im.recordAccount(ctx, im.User); err != nil {
			return nil, err
		}
	}
	im.recognizeBookmarks()
	im.collect()
	return im.write(ctx)
}

func (im *imported) checkHistory(history string) error {
	switch {
	case history == "", history == toArchives:
		return nil
	case history != toRecord:
		return fault.New(fault.BadRequest, "cisco.import", history, "history must be archives or record")
	case !compliance.Enabled.Get(im.State, 0):
		return fault.New(fault.NotAcceptable, "cisco.import", history, "compliance recording is off, so the one-to-one messages would be stored nowhere: set compliance.enabled")
	}
	return nil
}

// whyNoOwner returns the reason why no existing account may receive a JID's data; "" if one may.
func (im *imported) whyNoOwner(who jid.JID) string {
	switch exists := user.Exists(im.State, who.String()); {
	case im.isReassigned(who):
		return whyReassigned
	case im.departed(who), im.whyRelocated(who, exists) != "":
		return "the account was deleted, renamed or moved to a peer cluster"
	case !exists:
		return whyNoAccount
	}
	return ""
}

// countUsers reports which JIDs have an account, and records those accounts, so that a JID's next holder gets none of their data.
func (b *ciscoBatch) countUsers(ctx context.Context, list string) (*Taken, error) {
	for name := range strings.FieldsSeq(list) {
		who, err := jid.Parse(name)
		if err != nil || who.Local == "" || !user.IsLocal(b.State, who) {
			b.Report.Note(migrate.Finding{Kind: migrate.Accounts, Result: migrate.Ignored, Item: name, Count: 1, Reason: "they belong to another domain or cluster"})
			continue
		}
		if why := b.owner(who); why == "" {
			b.Report.Have(migrate.Accounts)
		} else {
			b.Report.Note(migrate.Finding{Kind: migrate.Accounts, Result: migrate.Skipped, Item: name, Count: 1, Reason: why, Absent: []string{name}})
		}
	}
	return b.commit(ctx)
}

// recognizeBookmarks gives a bookmark the form in which an earlier import had it, so that one that the user has deleted stays deleted.
// Release 1.6 imported bookmarks without a derived name, and misread which rooms have a password.
func (im *imported) recognizeBookmarks() {
	const pubsub, node = "http://jabber.org/protocol/pubsub", "urn:xmpp:bookmarks:1"
	for _, item := range im.el.Find(pubsub, "pubsub").Find(pubsub, "items").Elements() {
		conference := item.Find(node, "conference")
		if conference == nil {
			continue
		}
		for _, name := range []string{"", conference.Attr("name")} {
			for _, autojoin := range []string{"true", "false"} {
				b := stanza.NewBuilder("").Open("item", pubsub, "id", item.Attr("id")).Open("conference", node)
				if name != "" {
					b.Attr("name", name)
				}
				earlier, err := stanza.ParseElement(b.Attr("autojoin", autojoin).Bytes())
				if err == nil && slices.Contains(im.Earlier, userdata.Fingerprint(migrate.Items, "item of "+node, earlier.Append(nil))) {
					*item = *earlier
				}
			}
		}
	}
}
