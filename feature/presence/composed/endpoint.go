package composed

import (
	"context"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// endpointPrefix begins the ids of what programs say among a user's inputs.
const endpointPrefix = "endpoint-"

// Say notes what a program says of a user, for a while: name is the program's word for where the user is or what tells it.
// ends is the stated end, or zero. It replaces what was said under that name. Faults: as Publish.
func (f *Feature) Say(ctx context.Context, u jid.JID, name, state, note string, until, ends time.Time) error {
	return f.ask(ctx, u, change{ID: endpointPrefix + name, Until: until, Input: record{Kind: Endpoint, Name: name, State: State(state), Note: note, Since: time.Now(), Ends: ends}})
}

// Prolong has what was said under a name count until then. Faults: NotFound if nothing is known by that name, and as Publish.
func (f *Feature) Prolong(ctx context.Context, u jid.JID, name string, until time.Time) error {
	err := f.ask(ctx, u, change{ID: endpointPrefix + name, Keep: true, Known: true, Until: until})
	if fault.Is(err, fault.NotFound) { // it ended, or was lost with all nodes
		return fault.New(fault.NotFound, "endpoint.renew", u.String(), "the endpoint "+name+" of "+u.String()+" has expired or does not exist: set its presence again")
	}
	return err
}

// Unsay ends what was said under a name. Faults: as Publish; what is not known has ended.
func (f *Feature) Unsay(ctx context.Context, u jid.JID, name string) error {
	return f.ask(ctx, u, change{ID: endpointPrefix + name, Remove: true})
}

// Said reports whether something is known under a name, as far as this node has heard.
func (f *Feature) Said(u jid.JID, name string) bool {
	_, ok := f.router.Soft().Row(u, inputPrefix+endpointPrefix+name)
	return ok
}
