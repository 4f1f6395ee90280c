package simulation

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	files "muster/feature/filetransfer/files/state"
	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
)

// The rule of docs/adr/0018-reused-jids.md: live data never names one JID for two accounts.

// pastJIDTables are the tables of the control log that may name a JID without a holder, by prefix.
var pastJIDTables = []string{
	"audit.", "idempotency", "compliance.", "files.trail", "reports.kept", "reports.contents", "config.history", "notify.", // records of the past
	"user.names", "user.deleted", "user.kept", "user.former", "user.handovers", "user.departed", "move.", "roster.removed", "archive.occupant-seeds", "scheme.user-ids", // the history of JIDs
	"blocking.", "archive.prefs", "archive.mentions", "pws.subscriptions", // lists of addresses that users and officers maintain
}

var modelJID = regexp.MustCompile(`(?:^|[^a-z0-9-])([a-z])@` + regexp.QuoteMeta(imDomain))

// checkHolders scans every table of the control log, and every message.
func (w *world) checkHolders(report reporter) {
	for _, c := range w.clusters() {
		if m := w.balance(c, "scan"); m != nil {
			_ = m.Call(20*time.Second, func(_ context.Context, n nodetest.Node) error { // checkReplicas reports a node that does not answer
				w.checkRights(report, c, n.State())
				w.checkMessageJIDs(report, c, n.MessageState())
				return nil
			})
		}
	}
}

// checkRights checks that no row awaits the next holder of a free JID.
func (w *world) checkRights(report reporter, c *cluster, control fsm.Reader) {
	for _, module := range modules.Control() {
		for _, t := range module.Tables {
			if slices.ContainsFunc(pastJIDTables, func(prefix string) bool { return strings.HasPrefix(t.Name(), prefix) }) {
				continue
			}
			for k, v := range t.Bytes().All(control) {
				w.count("rows scanned")
				for _, match := range modelJID.FindAllSubmatch(slices.Concat(k, []byte{0}, v), -1) {
					if name := string(match[1]); w.holder(name) == nil && !revocable(control, name) && !onlyAddress(control, t, k, v, userJID(name)) {
						report("leak.row", "%s has a row of %s for the free JID %s: %q", c.name, t.Name(), userJID(name), k)
					}
				}
			}
		}
	}
}

// revocable reports whether a JID's rights end when it gets a new holder: those of a peer's user whom a restore has lost.
func revocable(control fsm.Reader, name string) bool {
	return user.FormerPeer(control, userJID(name)) != ""
}

// onlyAddress reports whether a row grants a free JID nothing: a withdrawn file, a restricted group member, a roster item without a subscription, an index of those, or another user's read position.
func onlyAddress(control fsm.Reader, t fsm.AnyTable, key, value []byte, free string) bool {
	if t.Name() == "roster.shelved" {
		t = roster.Rosters // it has the same rows
	}
	if _, _, item, ok := roster.DecodeChange(fsm.Change{Table: t, Key: key, After: value}); ok {
		return item.Sub == roster.None && !item.Approved
	}
	if t == groups.Members || t.Name() == "groups.memberships" {
		parts := fsm.SplitKey(key)
		return !groups.Grants(control, parts[0], parts[1]) && !groups.Grants(control, parts[1], parts[0])
	}
	if t.Name() == "pubsub.items" || t.Name() == "pubsub.order" {
		parts := fsm.SplitKey(key)
		return parts[0] != free && parts[1] == positionsNode
	}
	if t.Name() == "files.files" {
		file, _ := files.Get(control, string(key))
		return file.Orphan
	}
	return slices.Contains([]string{"roster.mentions", "roster.holders", "roster.rosters", "roster.shelved-contacts"}, t.Name())
}

// checkMessageJIDs checks that a chat message names a JID's present holder only if that account sent it or was its recipient.
func (w *world) checkMessageJIDs(report reporter, c *cluster, messages fsm.Reader) {
	holder := func(j string) *account { return w.holder(strings.TrimSuffix(j, "@"+imDomain)) }
	message.EachArchival(messages, 0, func(m *message.Archival) bool {
		match := sentToken.FindSubmatch(m.XML)
		if match == nil {
			return true
		}
		w.count("messages scanned")
		n, _ := strconv.Atoi(string(match[1]))
		t, from, to := w.tokens[n], holder(m.From), holder(m.To)
		switch addressed := func(f facts) bool { return f.name(to) == t.to }; {
		case t.to == "" || w.wasImported(t):
		case from != nil && !from.is(t.from):
			report("leak.sender", "%s stores %v as a message from %v", c.name, t, from)
		case to != nil && !w.transitOf(t).any(addressed):
			report("leak.recipient", "%s stores %v as a message to %v", c.name, t, to)
		}
		return true
	})
}

var sentToken = regexp.MustCompile(`^<message [^>]*\bid="m-(\d+)"`)

// wasImported reports whether an import may have stored a token again. An export names correspondents by JID alone.
func (w *world) wasImported(t *token) bool {
	return slices.ContainsFunc(w.accounts, func(a *account) bool {
		return a.origin != nil && (a.is(t.from) || a.origin.hadName(t.to))
	})
}
