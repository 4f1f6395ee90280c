package softphone

import (
	"crypto/rand"
	"slices"
	"strings"

	"muster/auth/names"
	"muster/feature/identity/dialplan"
	"muster/feature/records/capture"
	records "muster/feature/records/state"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router"
	"muster/router/stanza"
)

const minPublicNumber = 7 // digits; a shorter end of a number could match an extension by chance

var wallRefusal = softphone.NotAllowed.With("The call was refused: " + router.WallText + ".")

// UseAliases lets walls recognize a caller by a directory URI. Call it before the router starts.
func (f *Feature) UseAliases(index names.Index) { f.aliases = index }

// UseRecorder has stopped calls and new parties recorded. Call it before the router starts.
func (f *Feature) UseRecorder(recorder *capture.Recorder) { f.recorder = recorder }

// walled returns a user whom an ethical wall separates from u, and who has one of the numbers or directory URIs.
func (f *Feature) walled(u jid.JID, identities ...string) (other jid.JID, found bool) {
	if !f.r.BehindWall(u) {
		return other, false
	}
	all := f.usersOf(u, identities)
	if i := slices.IndexFunc(all, func(other jid.JID) bool { return !f.r.May(u, router.Route, other) }); i >= 0 {
		return all[i], true
	}
	return other, false
}

// usersOf returns the users whom numbers and directory URIs may stand for in a call of u.
func (f *Feature) usersOf(u jid.JID, identities []string) (all []jid.JID) {
	plan := f.plan()
	own := plan.Lines(u)
	for _, id := range identities {
		if address, err := jid.Parse(id); err == nil && address.Local != "" {
			all = append(append(all, address), names.Resolver{State: f.r.State(), Index: f.aliases}.Local(names.Query{Name: id})...)
			continue
		}
		for _, number := range spellings(strings.TrimRight(id, "#"), own) {
			all = append(all, plan.Holders(number)...)
		}
	}
	return all
}

// spellings returns the directory numbers that a PBX may take a number for. Its prefixes are not known here, so each
// end of the number counts, also as an international number and as a national one in the country of an own line.
func spellings(number string, own []dialplan.Line) []string {
	prefixes := []string{"", "+"}
	for _, l := range own {
		for n := 1; strings.HasPrefix(l.Trunk, "+") && n <= min(maxCountryCode, len(l.Trunk)-1); n++ {
			prefixes = append(prefixes, l.Trunk[:1+n])
		}
	}
	all := []string{number}
	for rest := strings.TrimPrefix(number, "+"); len(rest) >= minPublicNumber; rest = rest[1:] {
		for _, prefix := range prefixes {
			all = append(all, prefix+rest)
		}
	}
	return all
}

// recordStopped adds a call of the softphone user u that a wall has stopped to the compliance record. It returns
// Call.Recorded.
func (f *Feature) recordStopped(u, caller, callee jid.JID) <-chan struct{} {
	if f.r.Messages() == nil || !f.recorder.Covers(caller, callee) {
		return nil
	}

	body := stanza.NewBuilder("").TextElement("body", "", "Phone call").Bytes()
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, rand.Text(), caller, callee, body)
	r := records.Record{Type: records.StoppedByWall, From: caller.String(), To: callee.String(), XML: p.AppendTo(nil)}
	return f.writeRecord(u, r)
}
