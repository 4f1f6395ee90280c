package move

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
)

// queryInterval is how often a target asks whether the source still pursues a move.
const queryInterval = 3 * time.Second

type nothing struct{}

// ArrivalHook runs when an incoming account has all its data and is still locked. It may run more than once.
type ArrivalHook func(context.Context, jid.JID)

// OnArrival sets the hook. Call it before the router starts.
func (f *Feature) OnArrival(hook ArrivalHook) *Feature {
	f.arrived = hook
	return f
}

func (f *Feature) serveMoves() {
	serve(f, methodConsent, func(_ context.Context, from peering.Peer, _ *nothing) (nothing, error) {
		return nothing{}, f.checkConsent(from.Name, "")
	})
	serve(f, methodOffer, f.takeOffer)
	serve(f, methodMessages, f.takeMessages)
	serve(f, methodAccount, receiving(f, false, f.takeAccount))
	serve(f, methodSettings, receiving(f, true, f.takeSettings))
	serve(f, methodProfile, receiving(f, true, f.takeProfile))
	serve(f, methodConfirm, receiving(f, true, func(ctx context.Context, m *state.Move, _ *ref) error {
		if f.arrived != nil {
			f.arrived(ctx, jid.MustParse(m.User))
		}
		return f.update(ctx, m, func(m *state.Move) { m.Complete, m.Problem = true, "" })
	}))
	serve(f, methodFinish, f.takeFinish)
	serve(f, methodQuery, f.query)
	serve(f, methodKnows, f.knows)
}

// incoming returns the move that a peer may send data for. Fault: Gone.
func (f *Feature) incoming(from peering.Peer, in ref) (*state.Move, error) {
	r := f.r.State()
	m := cmp.Or(state.Active(r, in.User), state.Finished(r, in.User))
	switch {
	case m == nil || m.Id != in.ID || m.Peer != from.ID || !m.Incoming:
		return nil, fault.New(fault.Gone, "move.receive", in.User, "the cluster "+f.mesh.Self().Name+" has no record of the move of this user; see muster move status on both clusters")
	case m.Phase != state.Receiving:
		return m, fault.New(fault.Gone, "move.receive", in.User, "the cluster "+f.mesh.Self().Name+" has ended the move: "+cmp.Or(m.Problem, "the account is already on that cluster"))
	}
	return m, nil
}

// receiving returns the handler of a call that needs an incoming move, and possibly its account.
func receiving[In any, P interface {
	*In
	move() ref
}](f *Feature, needsAccount bool, take func(context.Context, *state.Move, P) error) func(context.Context, peering.Peer, *In) (nothing, error) {
	return func(ctx context.Context, from peering.Peer, in *In) (nothing, error) {
		m, err := f.incoming(from, P(in).move())
		if err != nil {
			return nothing{}, err
		}
		if needsAccount && !user.Exists(f.r.State(), m.User) {
			return nothing{}, errNoAccount(m)
		}
		return nothing{}, take(ctx, m, in)
	}
}

func errNoAccount(m *state.Move) error {
	return fault.New(fault.BadRequest, "move.receive", m.User, "data for a user move was refused, because the account does not exist on this cluster yet; see muster move status")
}

func (f *Feature) checkConsent(peer, name string) error {
	if slices.Contains(strings.Fields(strings.ToLower(setAcceptFrom.Get(f.r.State(), 0))), peer) {
		return nil
	}
	return fault.New(fault.Forbidden, "move.offer", name, "the cluster "+f.mesh.Self().Name+" does not accept users from "+peer+"; add "+peer+" to "+setAcceptFrom.Name()+" there")
}

func (f *Feature) usesLDAP() bool {
	servers, _, _ := config.Effective(f.r.State(), "ldap.servers", f.r.Node())
	return servers != ""
}

func (f *Feature) takeOffer(ctx context.Context, from peering.Peer, in *offer) (nothing, error) {
	r, self := f.r.State(), f.mesh.Self().Name
	refuse := func(code fault.Code, text string) (nothing, error) {
		return nothing{}, fault.New(code, "move.offer", in.User, text)
	}
	if !user.IsAccountJID(in.User) {
		return refuse(fault.BadRequest, "the user must be a normalized JID of the form name@domain")
	}
	if err := f.checkConsent(from.Name, in.User); err != nil {
		return nothing{}, err
	}
	if m, err := f.incoming(from, in.ref); m != nil {
		return nothing{}, err
	}
	who := jid.MustParse(in.User)
	switch home, routed := f.mesh.HomeOf(who); {
	case !config.IsDomain(r, who.Domain):
		return refuse(fault.NotFound, who.Domain+" is not an IM domain of the cluster "+self+"; add it there with muster domain add")
	case user.Scheme.Get(r, 0) != from.Scheme:
		return refuse(fault.Conflict, "the clusters "+self+" and "+from.Name+" have different IM address schemes; finish changing the scheme first")
	case in.LDAP && !f.usesLDAP():
		return refuse(fault.NotAcceptable, "the user authenticates against LDAP, which is not configured on the cluster "+self+"; configure it there, or set a local password")
	case user.Moving(r, in.User):
		return refuse(fault.Unavailable, "the cluster "+self+" is still ending an earlier move of this user")
	case user.Exists(r, in.User): // the entry refuses it
	case !routed:
		return refuse(fault.Unavailable, "the cluster "+self+" has not learned of this user yet")
	case home.ID != from.ID:
		return refuse(fault.Conflict, "the cluster "+home.Name+" also has this user; resolve the duplicate first")
	}
	return nothing{}, f.propose(ctx, state.StartEntry(in.ID, in.User, from.ID, from.Name, true))
}

func (f *Feature) takeAccount(ctx context.Context, m *state.Move, in *accountData) error {
	r := f.r.State()
	if !user.Exists(r, m.User) {
		if err := f.checkConsent(m.PeerName, m.User); err != nil {
			return err
		}
	}
	if len(in.Account)+len(in.Roster) > log.MaxBody/2 {
		return fault.New(fault.TooLarge, "move.account", m.User, "the roster exceeds 4 MiB, too large to move to a peer cluster; remove some contacts")
	}
	e, err := fsm.If(state.ActiveTable.Unchanged(r, m.User), user.AdmitEntry(m.User, in.Account), state.RosterEntry(m.User, in.Roster, in.Identity))
	if err != nil {
		return err
	}
	return f.propose(ctx, e)
}

func (f *Feature) takeFinish(ctx context.Context, from peering.Peer, in *ref) (nothing, error) {
	switch m, err := f.incoming(from, *in); {
	case m.GetPhase() == state.Done:
		return nothing{}, nil
	case m.GetPhase() == state.Releasing:
		return nothing{}, f.unlock(ctx, m, "")
	case err != nil:
		return nothing{}, err
	case !m.Complete:
		return nothing{}, fault.New(fault.BadRequest, "move.finish", in.User, "the move cannot finish before the source cluster confirms that all of the account's data was sent")
	default:
		return nothing{}, f.unlock(ctx, m, "")
	}
}

// watch ends an incoming move that the source no longer pursues. An account is kept only if it is complete
// and the source may have removed its own.
func (f *Feature) watch(ctx context.Context, m *state.Move) error {
	if m.Phase == state.Returning {
		return f.giveBack(ctx, m)
	}
	_ = pause.For(ctx, queryInterval)
	if m.Phase == state.Releasing {
		return f.unlock(ctx, m, m.Problem)
	}
	source := outcome{Problem: "the peer " + m.PeerName + " was removed"}
	if peers.Peer(f.r.State(), m.Peer) != nil {
		var err error
		if source, err = f.call(ctx, m.Peer, methodQuery, refOf(m)); err != nil {
			return err
		}
	}
	now := state.Active(f.r.State(), m.User)
	switch {
	case now.GetId() != m.Id || now.Phase != state.Receiving:
		return nil
	case now.Complete && (source.Phase == state.Done || source.Phase == 0 && !source.HasAccount):
		return f.unlock(ctx, now, source.Problem)
	case source.Phase == 0 || source.Phase == state.Done || source.Phase == state.Cancelled:
		return f.enter(ctx, now, state.Returning, cmp.Or(source.Problem, "the cluster "+m.PeerName+" has no record of the move"))
	case now.Problem != source.Problem:
		return f.update(ctx, now, func(m *state.Move) { m.Problem = source.Problem })
	}
	return nil
}

// giveBack removes the copy of a cancelled move, and forwards to the source the messages that were delivered to it.
func (f *Feature) giveBack(ctx context.Context, m *state.Move) error {
	if u, ok := user.Get(f.r.State(), m.User); ok {
		if err := f.propose(ctx, user.DepartEntry(u)); err != nil {
			return err
		}
	}
	if user.Departing(f.r.State(), m.User) {
		_ = pause.For(ctx, settleTime)
		if peers.Peer(f.r.State(), m.Peer) != nil {
			if err := f.copyOffline(ctx, m, f.copyLimit(m)); err != nil && !permanent(err) {
				return err
			}
		}
		if err := f.dropOffline(ctx, m); err != nil {
			return err
		}
	}
	return f.enter(ctx, m, state.Cancelled, m.Problem)
}
