package softphone

import (
	"encoding/json"
	"strings"

	"muster/internal/model/softphone"
)

// Consulted implements softphone.Switch.
func (f *Feature) Consulted(r softphone.Request) (party softphone.Caller, dialog []byte, refusal *softphone.Reason) {
	key := softphone.Key{User: r.User, Party: numberJID(r.User, r.Target), ID: r.Replaces}
	row, found := f.r.Soft().Row(key.User, resourceOf(key))

	var other record
	found = found && json.Unmarshal(row.Presence, &other) == nil
	if !found || key == r.Key || other.Client != r.From || other.Stage != softphone.Answered {
		return party, nil, softphone.TransferFailed.With("This device has no such second call that has been answered.")
	}

	party = other.Peer
	if len(party.Identities) == 0 {
		return party, nil, softphone.TransferFailed.With("The party of the second call is not known.")
	}

	party.Number = party.Display().Number // the transferee must not learn a withheld number
	if !other.Incoming && endAlike(party.Number, other.Number) {
		party.Number = other.Number
	}
	if party.Number == "" {
		return party, nil, softphone.TransferFailed.With("The party of the second call has no number.")
	}
	return party, other.Dialog, nil
}

// endAlike reports whether two numbers may differ only in their prefixes, as a dialed number and the one that the PBX
// then asserts. An empty number contradicts none.
func endAlike(a, b string) bool {
	a, b = strings.Trim(a, "+#"), strings.Trim(b, "+#")
	n := min(len(a), len(b), minPublicNumber)
	return a[len(a)-n:] == b[len(b)-n:]
}
