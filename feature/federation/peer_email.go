package federation

import (
	"context"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// The peering directory has no email addresses, so those of federation.email_domains are looked up on demand.

const (
	peerMailTTL  = 5 * time.Second // a reassigned email address reaches its previous holder for at most this long
	maxPeerMails = 100_000         // cached lookups, after which the cache is emptied
)

type peerMails struct {
	slots chan struct{}

	mu     sync.Mutex
	byMail map[string]peerMail
	byUser map[jid.JID]string // so that a bounce comes from the address that the partner used
}

type peerMail struct {
	user    jid.JID // zero: no peer has the address, or several do
	err     error
	expires time.Time
}

// PeerUser returns the peer cluster's user whom partners know by an address, or the zero JID. It may call the peers,
// and fails with Unavailable if one that could have the address does not answer.
func (f *Feature) PeerUser(ctx context.Context, address jid.JID) (jid.JID, error) {
	switch local, _ := f.inward(address); {
	case address.Local == "" || f.r.IsUser(local):
		return jid.JID{}, nil
	case f.r.IsLocalDomain(address.Domain) && f.r.IsPeer(address):
		return address, nil
	case !f.mailed(address.Domain):
		return jid.JID{}, nil
	}
	m, mail := &f.peerMails, address.String()
	m.mu.Lock()
	found := m.byMail[mail]
	m.mu.Unlock()
	if time.Now().Before(found.expires) {
		return found.user, found.err
	}
	found = f.findMail(ctx, mail)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byMail == nil || len(m.byMail) >= maxPeerMails {
		m.byMail, m.byUser = map[string]peerMail{}, map[jid.JID]string{}
	}
	m.byMail[mail], m.byUser[found.user] = found, mail
	return found.user, found.err
}

func (f *Feature) findMail(ctx context.Context, mail string) (found peerMail) {
	var users []jid.JID
	complete := f.lookUp(ctx, f.peerMails.slots, methodEmail, mail, func(peerID, answer string) bool {
		if who, err := jid.Parse(answer); err == nil && f.peers.Owns(peerID, who) {
			users = append(users, who.Bare())
		}
		return true
	})
	if len(users) == 1 {
		found.user = users[0]
	} else if !complete {
		found.err = fault.New(fault.Unavailable, string(methodEmail), mail, "the recipient cannot be looked up at the moment; try again later")
	}
	found.expires = time.Now().Add(peerMailTTL)
	return found
}

func (f *Feature) serveEmail(_ context.Context, _, address string) (string, error) {
	if mail, err := jid.Parse(address); err == nil && f.mailed(mail.Domain) {
		if who, ok := f.inward(mail.Bare()); ok && f.r.IsUser(who) {
			return who.String(), nil
		}
	}
	return "", nil
}

// address returns the email address by which a peer's user was last looked up, or else the JID.
func (m *peerMails) address(who jid.JID) jid.JID {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mail, err := jid.Parse(m.byUser[who.Bare()]); err == nil {
		return mail.WithResource(who.Resource)
	}
	return who
}

// resolveRecipient replaces the email address of a local or peer user by the JID. On failure it returns p and the refusal.
func (f *Feature) resolveRecipient(ctx context.Context, p *stanza.Packet) (*stanza.Packet, *stanza.Error) {
	if mail := p.To.Bare(); f.mailed(mail.Domain) {
		who, err := f.PeerUser(ctx, mail)
		if err != nil {
			return p, stanza.FromFault(err)
		}
		if !who.IsZero() {
			return readdress(p, p.From, who.WithResource(p.To.Resource), func(j jid.JID) jid.JID {
				if j.Bare() == mail {
					return who.WithResource(j.Resource)
				}
				return j
			}), nil
		}
	}
	p, known := f.home(p)
	if !known {
		return p, stanza.NewError(stanza.ServiceUnavailable, "")
	}
	return p, nil
}
