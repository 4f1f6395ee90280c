package demo

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/messaging/rooms"
	"muster/internal/fault"
	"muster/internal/network/xmppclient"
	"muster/internal/process/pause"
)

// The pace of the trial organisation.
const (
	lineTime   = 4 * time.Second  // a reply takes up to so long
	quietTime  = 15 * time.Second // between two dialogues, at most
	comeBack   = 3 * time.Second  // after which a client whose node is gone tries the next one
	loginTime  = 20 * time.Second
	earlierDay = 6 // dialogues that have taken place before anybody looks
)

// befriend makes the contacts and the rooms of the people.
func (r *Runner) befriend(ctx context.Context) error {
	first, domain := r.cluster.Nodes[0].client(), r.cluster.Domain
	var got []adminapi.Outcome
	if err := first.Call(ctx, http.MethodPost, "/contacts", pairs(domain), &got); err != nil {
		return err
	}
	for _, o := range got {
		if o.Code != "" {
			return fault.New(fault.Internal, "demo.contacts", o.Subject, o.Subject+": "+o.Text)
		}
	}
	for _, one := range places {
		in := rooms.RoomNew{Room: one.local + "@conference." + domain, Owner: cast[0].local() + "@" + domain, Name: one.name, Description: one.about}
		if err := first.Call(ctx, http.MethodPost, "/operations/room.create", &in, nil); err != nil {
			return err
		}
	}
	return nil
}

// people are the clients of those who are logged in.
type people struct {
	r    *Runner
	mu   sync.Mutex
	here map[string]*xmppclient.Client // by local name
}

// live has the people log in and talk until ctx ends.
func (r *Runner) live(ctx context.Context) {
	p := &people{r: r, here: map[string]*xmppclient.Client{}}
	var all sync.WaitGroup
	for i, one := range cast {
		all.Go(func() { p.stay(ctx, i, one) })
	}
	p.awaitLogins(ctx)
	for range 3 { // dialogues at the same time
		all.Go(func() { p.talk(ctx) })
	}
	all.Wait()
}

// awaitLogins returns when all users are logged in, so that the first dialogues take place. It gives up after loginTime.
func (p *people) awaitLogins(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	for all := false; !all && pause.For(ctx, 100*time.Millisecond) == nil; {
		p.mu.Lock()
		all = len(p.here) == len(cast)
		p.mu.Unlock()
	}
}

// stay keeps somebody logged in, at whichever node is up.
func (p *people) stay(ctx context.Context, i int, one person) {
	c := p.r.cluster
	for at := i; ctx.Err() == nil; at++ {
		_ = p.attend(ctx, c.Nodes[at%len(c.Nodes)], one, c.Users[i]) // the next node may be better
		_ = pause.For(ctx, comeBack)
	}
}

func (p *people) attend(ctx context.Context, at Node, one person, u User) error {
	domain, roots := p.r.cluster.Domain, x509.NewCertPool()
	ca, err := os.ReadFile(p.r.cluster.CA)
	if err != nil {
		return err
	}
	roots.AppendCertsFromPEM(ca) // without a certificate the login fails
	login, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	c, err := xmppclient.Login(login, xmppclient.Options{Address: at.Addresses.ClientTLS, DirectTLS: true, User: one.local() + "@" + domain, Password: u.Password,
		TLS: &tls.Config{RootCAs: roots, ServerName: domain, MinVersion: tls.VersionTLS12}})
	if err != nil {
		return err
	}
	defer c.Logout(login)
	presence := xmppclient.Stanza{Kind: "presence", Status: one.status}
	if strings.Contains(one.status, "meeting") || strings.Contains(one.status, "phones") || strings.Contains(one.status, "Deep") {
		presence.Show = "dnd"
	}
	err = c.Send(ctx, presence)
	for _, room := range places {
		if err == nil && (room.team == "" || room.team == one.team || one == cast[0]) {
			err = c.Send(ctx, xmppclient.Stanza{Kind: "presence", To: room.local + "@conference." + domain + "/" + one.name,
				Extra: "<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x>"})
		}
	}
	p.set(one.local(), c)
	defer p.set(one.local(), nil)
	for err == nil {
		_, err = c.Receive(ctx)
	}
	return err
}

func (p *people) set(name string, c *xmppclient.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.here[name] = c
}

// say sends a message in somebody's name, if they are there.
func (p *people) say(ctx context.Context, one person, to, kind, text string) {
	p.mu.Lock()
	c := p.here[one.local()]
	p.mu.Unlock()
	if c == nil {
		return
	}
	_ = c.Send(ctx, xmppclient.Stanza{Kind: "message", To: to, Type: kind, ID: fmt.Sprint("d", rand.Uint64()), Body: text}) // a dead connection is noticed by who reads
}

// talk holds dialogues, the first ones without pauses.
func (p *people) talk(ctx context.Context) {
	domain := p.r.cluster.Domain
	for n := 0; pause.For(ctx, time.Second) == nil; n++ {
		pace := lineTime
		if n < earlierDay {
			pace = 0
		}
		if n%3 == 2 {
			room := places[rand.IntN(len(places))]
			var team []person
			for _, one := range cast {
				if room.team == "" || room.team == one.team {
					team = append(team, one)
				}
			}
			for i, line := range meetings[room.local] {
				p.say(ctx, team[i%len(team)], room.local+"@conference."+domain, "groupchat", line)
				_ = pause.For(ctx, time.Duration(rand.Int64N(int64(pace)+1)))
			}
		} else {
			contacts := pairs(domain)
			if n == earlierDay-2 {
				contacts = contacts[:len(cast)-1] // those of the first user, as whom a visitor logs in
			}
			pair := contacts[rand.IntN(len(contacts))]
			two := [2]person{byAddress(pair.User), byAddress(pair.Contact)}
			for i, line := range dialogues[rand.IntN(len(dialogues))] {
				p.say(ctx, two[i%2], two[1-i%2].local()+"@"+domain, "chat", line)
				_ = pause.For(ctx, time.Duration(rand.Int64N(int64(pace)+1)))
			}
		}
		if pace > 0 {
			_ = pause.For(ctx, time.Duration(rand.Int64N(int64(quietTime))))
		}
	}
}

func byAddress(address string) person {
	for _, one := range cast {
		if one.local() == localOf(address) {
			return one
		}
	}
	return cast[0]
}

// stumble has the last node go and come back, so that there is something to see among alarms and in the history.
func (r *Runner) stumble(ctx context.Context) error {
	last := len(r.cluster.Nodes) - 1
	if last < 2 {
		return nil // the others would have no majority
	}
	n := r.cluster.Nodes[last]
	if err := n.stop(); err != nil {
		return err
	}
	<-r.exits // as it was meant
	if err := r.launch(ctx, last); err != nil {
		return err
	}
	return r.cluster.Nodes[last].await(ctx, readyTime, nil, "is not ready", r.cluster.Nodes[last].serves)
}
