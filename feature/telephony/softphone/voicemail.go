package softphone

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"

	private "muster/feature/clients/private/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router/stanza"
)

// A PBX may report a mailbox only when it changes, so its state must be durable. It is an element of the user's private XML
// storage, and follows the account like the others.

const voicemailElement = "voicemail"

func (f *Feature) voicemail(u jid.JID) (v softphone.Voicemail) {
	stored, _ := private.Get(f.r.State(), u, voicemailElement, softphone.Namespace)
	if el, err := stanza.ParseElement(stored); err == nil && el != nil {
		v.Waiting = el.Attr("waiting") == "true"
		v.New, _ = strconv.Atoi(el.Attr("new")) // 0 if a client has overwritten it
		v.Old, _ = strconv.Atoi(el.Attr("old"))
	}
	return v
}

// Mailboxes implements softphone.Switch.
func (f *Feature) Mailboxes() map[string]bool {
	if isolated, _ := f.r.Isolated(); isolated || f.r.Live().String(setPilot) == "" {
		return nil
	}

	lines := map[string]bool{}
	for _, name := range slices.Collect(user.Table.Keys(f.r.State())) {
		u, _ := jid.Parse(name) // the zero JID has no line
		if home, ok := f.r.HomeOf(u); !ok || home.Node != f.r.Node() {
			continue
		}
		if p, refusal := f.authorize(u); refusal == nil {
			lines[p.lines[0].Trunk] = true
		}
	}
	return lines
}

// SetVoicemail implements softphone.Switch.
func (f *Feature) SetVoicemail(ctx context.Context, line string, v softphone.Voicemail) (err error) {
	users := f.plan().Users(line)
	if len(users) == 0 {
		return fault.New(fault.NotFound, "softphone.voicemail", line, "no user has this line")
	}
	element := leaf(voicemailElement, softphone.Namespace, "waiting", strconv.FormatBool(v.Waiting), "new", strconv.Itoa(v.New), "old", strconv.Itoa(v.Old))
	for _, u := range users {
		if f.voicemail(u) == v {
			continue
		}
		if failure := f.r.Propose(ctx, private.SetEntry(u, voicemailElement, softphone.Namespace, element)); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		f.send(stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, rand.Text(), numberJID(u, ""), u, element))
	}
	return err
}
