package federation

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/monitor/health"
	"muster/router/stanza"
)

// People may be known to other servers by their e-mail address, which is what stands on their cards. Within the cluster
// everybody has one address all the same: it is exchanged where a stanza leaves for another server or comes from one.

var mailDomains = config.String("federation.email_domains", "", checkDomains, config.Cluster,
	"Email domains, such as example.com, whose users appear to federated contacts under their email address instead of their JID. Empty: JIDs are always used.").List(config.Spaces)

// holder is somebody who has an e-mail address.
type holder struct {
	who     jid.JID
	created time.Time
}

// mails knows whose each e-mail address is.
type mails struct {
	mu      sync.RWMutex
	domains string              // the setting that it was made for; "": it is empty
	made    time.Time           // when
	of      map[jid.JID]jid.JID // person → e-mail address
	holders map[jid.JID][]holder
}

// remake is how old it may get: changes come by themselves, but not what a node missed that took the whole state from another.
const remake = 5 * time.Minute

// mailed reports whether people are known by addresses of a domain to other servers.
func (f *Feature) mailed(domain string) bool {
	return domain != "" && within(f.r.Live().String(mailDomains), domain)
}

// Ours reports whether other servers reach addresses of a domain here: it is the cluster's, or that of its people's e-mail.
func (f *Feature) Ours(domain string) bool { return f.r.Serves(domain) || f.mailed(domain) }

// mailbook returns what is known of e-mail addresses, with its lock held for reading; nil if nobody uses them.
func (f *Feature) mailbook() *mails {
	domains := strings.TrimSpace(f.r.Live().String(mailDomains))
	if domains == "" {
		return nil
	}
	m := &f.mails
	m.mu.RLock()
	if m.domains == domains && time.Since(m.made) < remake {
		return m
	}
	m.mu.RUnlock()
	m.mu.Lock()
	m.domains, m.made, m.of, m.holders = domains, time.Now(), map[jid.JID]jid.JID{}, map[jid.JID][]holder{}
	user.Scan(f.r.State(), "", "", func(u user.User) bool { m.put(&u); return true })
	m.mu.Unlock()
	m.mu.RLock()
	return m
}

// put notes a user's address. The caller holds mu.
func (m *mails) put(u *user.User) {
	who, err := jid.Parse(u.Name)
	if err != nil {
		return
	}
	if old, ok := m.of[who]; ok {
		delete(m.of, who)
		if m.holders[old] = slices.DeleteFunc(m.holders[old], func(h holder) bool { return h.who == who }); len(m.holders[old]) == 0 {
			delete(m.holders, old)
		}
	}
	mail, err := jid.Parse(strings.TrimSpace(u.LoginEmail()))
	if err != nil || mail.Local == "" || !mail.IsBare() || !within(m.domains, mail.Domain) {
		return
	}
	m.of[who] = mail
	m.holders[mail] = append(m.holders[mail], holder{who, u.Created})
	slices.SortFunc(m.holders[mail], func(a, b holder) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.who.String(), b.who.String()))
	})
}

// userChanged follows the table of users.
func (f *Feature) userChanged(ch fsm.Change) {
	name, before, after, ok := user.DecodeChange(ch)
	if !ok || before != nil && after != nil && before.LoginEmail() == after.LoginEmail() {
		return
	}
	f.mails.mu.Lock()
	defer f.mails.mu.Unlock()
	if f.mails.domains == "" {
		return
	}
	if after == nil {
		after = &user.User{Name: name}
	}
	f.mails.put(after)
}

// owner returns whose an address is to other servers: that of an account in the mesh comes first, and then the oldest
// account that has it. The caller holds mu.
func (f *Feature) owner(m *mails, mail jid.JID) (jid.JID, bool) {
	if f.r.IsLocalDomain(mail.Domain) && (user.Exists(f.r.State(), mail.String()) || f.r.IsPeer(mail)) {
		return mail, true
	}
	if all := m.holders[mail]; len(all) > 0 {
		return all[0].who, true
	}
	return jid.JID{}, false
}

// outward returns the address that somebody here has to other servers.
func (f *Feature) outward(who jid.JID) jid.JID {
	if who.Local == "" || !f.r.IsLocalDomain(who.Domain) {
		return who
	}
	m := f.mailbook()
	if m == nil {
		return who
	}
	defer m.mu.RUnlock()
	if f.r.IsPeer(who) {
		return f.peerMails.address(who)
	}
	mail, ok := m.of[who.Bare()]
	if !ok {
		return who
	}
	if owner, _ := f.owner(m, mail); owner != who.Bare() {
		return who
	}
	mail.Resource = who.Resource
	return mail
}

// inward returns whom here another server means by an address; false if nobody has it.
func (f *Feature) inward(to jid.JID) (jid.JID, bool) {
	if to.Local == "" || !f.mailed(to.Domain) {
		return to, !f.mailed(to.Domain) || f.r.Serves(to.Domain)
	}
	m := f.mailbook()
	if m == nil {
		return to, true
	}
	defer m.mu.RUnlock()
	who, ok := f.owner(m, to.Bare())
	if !ok {
		return to, f.r.Serves(to.Domain)
	}
	who.Resource = to.Resource
	return who, true
}

// forRemote returns a stanza as another server gets it.
func (f *Feature) forRemote(p *stanza.Packet) *stanza.Packet {
	if f.r.Live().String(mailDomains) == "" {
		return p
	}
	return readdress(p, f.outward(p.From), p.To, f.outward)
}

// home returns a stanza of another server as people here get it; false if nobody has the address that it is for.
func (f *Feature) home(p *stanza.Packet) (*stanza.Packet, bool) {
	if f.r.Live().String(mailDomains) == "" {
		return p, true
	}
	to, ok := f.inward(p.To)
	if !ok {
		return p, false
	}
	return readdress(p, p.From, to, func(j jid.JID) jid.JID {
		known, _ := f.inward(j)
		return known
	}), true
}

// readdress returns a stanza with other addresses, also where it says who is in a room.
func readdress(p *stanza.Packet, from, to jid.JID, other func(jid.JID) jid.JID) *stanza.Packet {
	inner, changed := p.Inner, false
	for i := len(p.Children) - 1; i >= 0; i-- { // from the end, so that what is before keeps its place
		c := &p.Children[i]
		if c.Space != stanza.NSMUCUser && c.Space != stanza.NSMUCAdmin {
			continue
		}
		part := inner[c.Start:c.End]
		if now := replaceAddresses(part, other); !bytes.Equal(now, part) {
			inner, changed = slices.Concat(inner[:c.Start], now, inner[c.End:]), true
		}
	}
	switch {
	case changed:
		out := stanza.WithInner(p.Kind, p.Type, p.ID, from, to, inner)
		out.Lang, out.Number = p.Lang, p.Number
		return out
	case from == p.From && to == p.To:
		return p
	}
	out := p.Clone()
	out.From, out.To = from, to
	return out
}

// replaceAddresses replaces addresses in the attributes of a canonical element.
func replaceAddresses(xml []byte, other func(jid.JID) jid.JID) []byte {
	var out []byte
	for rest := xml; ; {
		begin := bytes.IndexByte(rest, '<')
		if begin < 0 {
			return append(out, rest...)
		}
		end := bytes.IndexByte(rest[begin:], '>')
		if end < 0 {
			return append(out, rest...)
		}
		tag := rest[begin : begin+end]
		out = append(out, rest[:begin]...)
		for _, name := range []string{` jid="`, ` from="`, ` to="`} {
			at := bytes.Index(tag, []byte(name))
			if at < 0 {
				continue
			}
			value := tag[at+len(name):]
			if length := bytes.IndexByte(value, '"'); length > 0 && !bytes.ContainsRune(value[:length], '&') {
				if j, err := jid.Parse(string(value[:length])); err == nil {
					if now := other(j); now != j {
						tag = slices.Concat(tag[:at+len(name)], []byte(now.String()), value[length:])
					}
				}
			}
		}
		out = append(out, tag...)
		rest = rest[begin+end:]
	}
}

// sharedMails are alarms for e-mail addresses that several people have.
func (f *Feature) sharedMails() []health.Alarm {
	m := f.mailbook()
	if m == nil {
		return nil
	}
	defer m.mu.RUnlock()
	var shared []string
	for mail, all := range m.holders {
		if owner, _ := f.owner(m, mail); len(all) > 1 || owner != all[0].who {
			shared = append(shared, mail.String())
		}
	}
	if len(shared) == 0 {
		return nil
	}
	slices.Sort(shared)
	return []health.Alarm{alarmEmail.Alarm(textFederationEmail.Text(len(shared), shared[0]))}
}
