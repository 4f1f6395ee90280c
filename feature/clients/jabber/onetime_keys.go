package jabber

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/presencestore"
)

// A one-time password is signed, so issuing it writes nothing. The user's home node decides which use is the first and
// records it in the soft state, which every node holds, so that the backup node knows it after a failover.
const (
	askSpend rpc.Actor[spending, rpc.None] = "jabber.spend"

	spentPrefix = "otp/"
	maxSpent    = 100 // unexpired used passwords of one user
)

type spending struct {
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
	Attempt string    `json:"attempt"` // tells a repeated RPC from a second use
}

// Spend marks a verified one-time password as used. Faults: Unauthorized if it already was, Overloaded, and those of Router.Call.
func (f *Feature) Spend(ctx context.Context, u jid.JID, id []byte, expires time.Time) error {
	_, err := f.router.Call(ctx, u, askSpend, spending{hex.EncodeToString(id), expires, rand.Text()})
	return err
}

// clockSkew is how long a used password is remembered beyond its expiry, for nodes whose clocks are behind.
const clockSkew = 30 * time.Second

func (f *Feature) spend(c *router.Ctx, s spending) (_ rpc.None, err error) {
	store, u := f.router.Soft(), c.User()
	switch row, used := store.Row(u, spentPrefix+s.ID); {
	case used && string(row.Presence) == s.Attempt:
	case used:
		err = fault.New(fault.Unauthorized, string(askSpend), u.String(), "the one-time password was already used")
	case time.Now().After(s.Expires.Add(clockSkew / 2)):
		err = fault.New(fault.Unauthorized, string(askSpend), u.String(), "the one-time password has expired")
	case len(store.RowsOf(u, spentPrefix)) >= maxSpent:
		err = fault.New(fault.Overloaded, string(askSpend), u.String(), "too many logins of this account: try again in a minute")
	default:
		_, err = store.Put(presencestore.Row{User: u, Resource: spentPrefix + s.ID, Since: s.Expires.Add(clockSkew), Lingers: true, Presence: []byte(s.Attempt)})
	}
	return rpc.None{}, err
}
