package move

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	peers "muster/feature/identity/peers/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
)

const (
	settleTime = time.Second      // for what was in flight when an account was locked or removed
	routeWait  = 30 * time.Second // for the other clusters to learn that the target has the user
	routePoll  = 200 * time.Millisecond
)

func refOf(m *state.Move) ref { return ref{m.Id, m.User} }

// push makes one attempt to take an outgoing move to its end. A permanent failure cancels the move.
func (f *Feature) push(ctx context.Context, m *state.Move, slots chan struct{}) error {
	if user.Departing(f.r.State(), m.User) {
		return f.complete(ctx, m)
	}
	if peers.Peer(f.r.State(), m.Peer) == nil {
		return f.enter(ctx, m, state.Cancelled, "the peer "+m.PeerName+" was removed")
	}
	if m.Phase != state.Switching { // a locked user does not wait for others
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
		if state.Active(f.r.State(), m.User).GetId() != m.Id {
			return nil
		}
	}
	err := f.copyAndDepart(ctx, m)
	if permanent(err) && ctx.Err() == nil && !user.Departing(f.r.State(), m.User) {
		return f.enter(ctx, m, state.Cancelled, fault.Public(err))
	}
	return err
}

// permanent reports whether an error is a refusal, which another attempt would meet again.
func permanent(err error) bool {
	refusals := []fault.Code{fault.BadRequest, fault.Forbidden, fault.NotAllowed, fault.NotAcceptable, fault.NotFound, fault.Conflict, fault.TooLarge, fault.Gone, fault.NotSupported}
	return err != nil && slices.Contains(refusals, fault.CodeOf(err))
}

// ldapRefusal returns why a user's LDAP state prevents a move, or "". The target gets neither that state nor the entry's
// ID. The state can change at any time until the account has left.
func ldapRefusal(u user.User) string {
	switch {
	case u.Directory.Suspension() != "":
		return u.Name + " is suspended because of the LDAP entry (muster ldap suspended)"
	case u.HasPassword() && u.FollowsDirectory():
		return u.Name + " is an LDAP user with a password from help desk, and a move could detach the account from its entry; " +
			"first run muster user passwd with --directory, or set a local password as an administrator"
	}
	return ""
}

func (f *Feature) copyAndDepart(ctx context.Context, m *state.Move) error {
	u, ok := user.Get(f.r.State(), m.User)
	if !ok {
		return fault.New(fault.NotFound, "move.copy", m.User, "the user was deleted")
	}
	if why := ldapRefusal(u); why != "" {
		return fault.New(fault.NotAllowed, "move.copy", m.User, why)
	}

	if err := f.recheckProtection(m); err != nil {
		return err
	}

	offered := offer{refOf(m), !u.HasPassword() && f.usesLDAP()}
	if m.Phase == state.Queued {
		if peers.Confirmable(f.r.State(), m.Peer, math.MaxUint64) { // the target would take a renamed user for a duplicate of the moved account
			return fault.New(fault.Unavailable, "move.copy", m.User, "the cluster "+m.PeerName+" has not confirmed all renames and deletions yet; see muster status peer")
		}
		if err := f.submit(ctx, m.Peer, methodOffer, offered); err != nil {
			return err
		}
		if err := f.enter(ctx, m, state.Copying, ""); err != nil {
			return err
		}
	}
	if m.Phase == state.Copying {
		if _, err := f.copyArchive(ctx, m, f.copyLimit(m)); err != nil {
			return err
		}
		if err := f.checkSent(m.User); err != nil {
			return err
		}
		if err := f.submit(ctx, m.Peer, methodOffer, offered); err != nil { // lock only if the target is ready
			return err
		}
		sessions := f.sessionsOf(m.User)
		if err := f.enter(ctx, m, state.Switching, ""); err != nil {
			return err
		}
		f.awaitLogout(ctx, m.User, sessions)
		_ = pause.For(ctx, settleTime)
	}
	return f.handOver(ctx, m)
}

// checkSent fails while stanzas of a user are queued for peers, which accept them only from the user's cluster.
func (f *Feature) checkSent(name string) (err error) {
	if len(rosterstate.Unsent(f.r.State(), jid.MustParse(name))) > 0 {
		return fault.New(fault.Unavailable, "move.copy", name, "the user's subscription stanzas are still being sent; the move continues afterwards")
	}

	r := f.r.Messages()
	message.EachQueue(r, func(owner string, _ int) {
		to, bad := jid.Parse(owner)
		component := len(f.mesh.ComponentHosts(to.Domain)) > 0
		if err != nil || bad != nil || !f.r.IsPeer(to) && !component {
			return
		}
		for _, n := range message.Queue(r, owner) {
			if queued, ok := message.ByNumber(r, n); ok && queued.From == name && (queued.ForPeer || component) && !user.Departing(f.r.State(), owner) {
				err = fault.New(fault.Unavailable, "move.copy", name, "the user's messages to "+owner+" are still in the outbound queue; the move can continue once they are delivered")
				return
			}
		}
	})
	return err
}

// handOver copies a locked account and removes it once the target has confirmed it. The account and the roster can still
// change, by an administrator or a contact; the removal is then refused as Stale, and the next attempt sends them again.
func (f *Feature) handOver(ctx context.Context, m *state.Move) error {
	r, who := f.r.State(), jid.MustParse(m.User)
	if !m.Complete {
		if err := f.checkSent(m.User); err != nil {
			return err
		}
	}
	u, ok := user.Get(r, m.User)
	if !ok || !u.Locked {
		return fault.New(fault.Stale, "move.copy", m.User, "the account is no longer locked for its move to the peer cluster, so the move cannot continue; see muster move status")
	}
	if why := ldapRefusal(u); why != "" {
		return fault.New(fault.NotAllowed, "move.copy", m.User, why)
	}

	roster, unchanged := f.rosters.Snapshot(r, who)
	if err := f.submit(ctx, m.Peer, methodAccount, accountData{refOf(m), f.accounts.Portable(u), roster, peers.Identity(r, m.User)}); err != nil {
		return err
	}
	if !m.Complete {
		if err := f.copyProfile(ctx, m); err != nil {
			return err
		}
	}
	if err := f.copyMessages(ctx, m); err != nil {
		return err
	}
	if err := f.awaitRoutes(ctx, m); err != nil {
		return err
	}
	if err := f.submit(ctx, m.Peer, methodConfirm, refOf(m)); err != nil {
		return err
	}
	if err := f.update(ctx, m, func(m *state.Move) { m.Complete, m.Problem = true, "" }); err != nil {
		return err
	}
	if err := f.recheckProtection(m); err != nil {
		return err
	}
	depart, err := fsm.If(unchanged, user.DepartEntry(u))
	if err != nil {
		return err
	}
	return f.propose(ctx, depart)
}

// awaitRoutes waits until this cluster, and for routeWait the other reachable peers, know that the target has the user.
// A cluster that learned of the removal first would take the JID for an unknown user.
func (f *Feature) awaitRoutes(ctx context.Context, m *state.Move) error {
	ctx, cancel := context.WithTimeout(ctx, routeWait)
	defer cancel()
	var others sync.WaitGroup
	for _, p := range f.mesh.Peers() {
		if p.ID == m.Peer {
			continue
		}
		others.Go(func() {
			for {
				if knows, err := f.call(ctx, p.ID, methodKnows, route{m.User, m.Peer}); knows || err != nil {
					return
				}
				_ = pause.For(ctx, routePoll)
			}
		})
	}
	others.Wait()
	for !f.mesh.Lists(m.Peer, jid.MustParse(m.User)) {
		if pause.For(ctx, routePoll) != nil {
			return fault.New(fault.Unavailable, "move.copy", m.User, "the directory of "+m.PeerName+" is not synchronized; see muster status peer")
		}
	}
	return nil
}

func (f *Feature) knows(_ context.Context, _ peering.Peer, in *route) (bool, error) {
	_, peered := f.mesh.PeerByID(in.Peer)
	return !peered || slices.Contains(peers.Homes(f.r.State(), in.User), in.Peer), nil
}

// complete ends a move whose account has left: it forwards what arrived last, and lets the target unlock.
func (f *Feature) complete(ctx context.Context, m *state.Move) error {
	_ = pause.For(ctx, settleTime)
	var err error = fault.New(fault.Gone, "move.finish", m.User, "the peer "+m.PeerName+" was removed")
	if peers.Peer(f.r.State(), m.Peer) != nil {
		err = f.finish(ctx, m)
	}
	problem := ""
	if permanent(err) {
		problem = "the end of the move was not confirmed: " + fault.Public(err)
	} else if err != nil {
		return err
	}
	if err := f.dropOffline(ctx, m); err != nil {
		return err
	}
	return f.enter(ctx, m, state.Done, problem)
}

func (f *Feature) finish(ctx context.Context, m *state.Move) error {
	if err := f.copyMessages(ctx, m); err != nil {
		return err
	}
	if err := f.copyTransfers(ctx, m); err != nil {
		return err
	}
	return f.submit(ctx, m.Peer, methodFinish, refOf(m))
}

func (f *Feature) query(_ context.Context, from peering.Peer, in *ref) (outcome, error) {
	r := f.r.State()
	for _, m := range []*state.Move{state.Active(r, in.User), state.Finished(r, in.User)} {
		if m != nil && m.Id == in.ID && m.Peer == from.ID && !m.Incoming {
			return outcome{Phase: m.Phase, Problem: m.Problem}, nil
		}
	}
	movedElsewhere := user.MovedTo(r, in.User) != "" && user.MovedTo(r, in.User) != from.Name
	return outcome{HasAccount: user.Exists(r, in.User) || movedElsewhere}, nil
}
