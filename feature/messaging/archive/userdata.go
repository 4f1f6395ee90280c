package archive

import (
	"slices"
	"strings"

	"muster/feature/messaging/archive/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "archive preferences", Export: exportPrefs, Value: userdata.JSON(getPrefs, putPrefs),
		Import: map[string]func(*userdata.Import, *stanza.Element){stanza.NSMAM + " prefs": importPrefs}}}
}

type prefsData struct{ Archiving *state.Prefs }

func getPrefs(r fsm.Reader, who jid.JID, _ userdata.MapJID) (out prefsData, have bool) {
	have = state.Table.Has(r, who.String())
	if have {
		out.Archiving = new(state.Get(r, who.String()))
	}
	return out, have
}

func putPrefs(who jid.JID, in prefsData, _ userdata.MapJID) []*log.Entry {
	if in.Archiving == nil {
		return nil
	}
	return []*log.Entry{state.SetEntry(who, *in.Archiving)}
}

func exportPrefs(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	p, have := getPrefs(r, who, nil)
	if !have {
		return
	}
	list := func(name string, all []string) {
		b.Open(name, "")
		for _, j := range all {
			b.TextElement("jid", "", j)
		}
		b.Close()
	}
	b.Open("prefs", stanza.NSMAM, "default", p.Archiving.Default.String())
	list("always", p.Archiving.Always)
	list("never", p.Archiving.Never)
	b.Close()
}

// importPrefs imports archiving preferences (XEP-0441). Without a default, the cluster's applies.
func importPrefs(im *userdata.Import, el *stanza.Element) {
	it, ok := im.Fresh(migrate.Preferences, "archive preferences", el.Append(nil))
	if !ok {
		return
	}
	if state.Table.Has(im.State, im.User.String()) {
		im.Add(it)
		return
	}
	list := func(name string) (all []string) {
		for _, entry := range el.Find(stanza.NSMAM, name).All(stanza.NSMAM, "jid") {
			if j, err := jid.Parse(strings.TrimSpace(entry.Text())); err == nil {
				all = append(all, j.String())
			}
		}
		slices.Sort(all)
		return all
	}
	p := state.Prefs{Default: state.Get(im.State, im.User.String()).Default, Always: list("always"), Never: list("never")}
	if policy, ok := state.ParsePolicy(el.Attr("default")); ok {
		p.Default = policy
	}
	im.Add(it, state.SetEntry(im.User, p))
}
