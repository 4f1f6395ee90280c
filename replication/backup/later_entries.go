package backup

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/fsm/fsmpb"
	"muster/fsm/user"
	"muster/log"
)

// This file describes log entries without knowing their kinds, so that a new kind cannot be forgotten.

const (
	maxNameDepth = 3    // of the nested messages that are searched for names
	maxName      = 2048 // bytes; the limit of a bare JID
)

// unwrap returns the entries that an entry commits together, or else that entry.
func unwrap(e *log.Entry) (all []*log.Entry) {
	var wrapped fsmpb.If
	if e.Kind != log.ChangeIf || e.Unmarshal(&wrapped) != nil {
		return []*log.Entry{e}
	}
	for _, inner := range entriesOf(wrapped.Changes) {
		inner.Actor, inner.Surface, inner.Time = e.Actor, e.Surface, e.Time
		all = append(all, unwrap(inner)...)
	}
	return all
}

// actionsOf returns, for each entry of a record, the IDs of the audited actions that have committed it (audit.Commit).
func actionsOf(entries []*log.Entry) [][]string {
	actions := make([][]string, len(entries))
	for i, e := range entries {
		var note auditpb.Note
		if e.Kind != log.AuditEntry || e.Unmarshal(&note) != nil || note.Entries > note.Distance || int(note.Distance) > i {
			continue
		}

		first := i - int(note.Distance)
		for n := range int(note.Entries) {
			actions[first+n] = append(actions[first+n], note.Id)
		}
	}
	return actions
}

// changedKeys returns the parts of the keys of changed rows. A text that is one names an object, and is no password.
func changedKeys(changes []fsm.Change) map[string]bool {
	keys := map[string]bool{}
	for _, c := range changes {
		for _, part := range fsm.SplitKey(c.Key) {
			keys[part] = true
		}
	}
	return keys
}

func isUser(r fsm.Reader, text string) bool {
	return strings.Contains(text, "@") && user.Exists(r, text)
}

// namesIn returns the printable fields of a protobuf message that isName accepts.
func namesIn(body []byte, isName func(string) bool) []string {
	return appendNames(nil, body, isName, maxNameDepth)
}

func appendNames(names []string, body []byte, isName func(string) bool, depth int) []string {
	for depth > 0 {
		_, wireType, size := protowire.ConsumeField(body)
		if size < 0 {
			break
		}
		field := body[:size]
		body = body[size:]
		if wireType != protowire.BytesType {
			continue
		}

		_, _, tag := protowire.ConsumeTag(field)
		value, _ := protowire.ConsumeBytes(field[tag:])
		if printable(value) && isName(string(value)) {
			names = append(names, string(value))
		} else {
			names = appendNames(names, value, isName, depth-1)
		}
	}
	return names
}

func printable(text []byte) bool {
	return len(text) > 0 && len(text) <= maxName && utf8.Valid(text) && !strings.ContainsFunc(string(text), unicode.IsControl)
}

// addedAuditEntries returns the audit entries that a record has added, except for refusals, oldest first.
func addedAuditEntries(control fsm.Reader, changes []fsm.Change) (all []audit.Event) {
	i := slices.IndexFunc(changes, func(c fsm.Change) bool { return c.Table == audit.Table && c.Before == nil })
	if i < 0 {
		return nil
	}

	first := binary.BigEndian.Uint64(changes[i].Key)
	audit.ScanBack(control, 0, func(e audit.Event) bool {
		if e.Number >= first && (e.Code == 0 || e.Applied) {
			all = append(all, e)
		}
		return e.Number > first
	})
	slices.Reverse(all)
	return all
}
