package move

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"muster/feature/peering/move/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/log"
)

// entriesPerRecord bounds what one call proposes at once.
const entriesPerRecord = 256

// copyProfile sends the declared user data. The roster and the messages have calls of their own.
func (f *Feature) copyProfile(ctx context.Context, m *state.Move) error {
	mapping := f.outward(m)
	if err := f.sendValues(ctx, mapping, methodSettings, refOf(m), false); err != nil {
		return err
	}

	for after := ""; ; {
		xml, next, err := f.accounts.ExportProfile(ctx, jid.MustParse(m.User), after, mapping.mapProfile)
		if err != nil {
			return err
		}

		out := profilePart{refOf(m), xml}
		after = next
		if after == "" {
			if err := f.sendValues(ctx, mapping, methodProfile, out, true); err != nil {
				return err
			}
			return mapping.confirm(ctx)
		}
		if err := f.submit(ctx, m.Peer, methodProfile, withValues{profilePart: out}); err != nil {
			return err
		}
	}
}

// sendValues sends the fields of head and of the declared values as one object. A peer ignores fields that it does not know.
func (f *Feature) sendValues(ctx context.Context, mapping *outward, method rpc.Peer[withValues, nothing], head any, last bool) error {
	m, objects := mapping.move, []any{head}
	for _, k := range f.accounts.Kinds() {
		if k.Value != nil && k.Last == last {
			object, _ := k.Value.Get(f.r.State(), jid.MustParse(m.User), mapping.mapJID)
			objects = append(objects, object)
		}
	}
	fields := map[string]json.RawMessage{}
	for _, object := range objects {
		text, err := json.Marshal(object)
		if err = cmp.Or(err, json.Unmarshal(text, &fields)); err != nil {
			return err
		}
	}
	return f.submit(ctx, m.Peer, method, withValues{object: rpc.Encode(fields)})
}

func (f *Feature) takeSettings(ctx context.Context, m *state.Move, in *withValues) error {
	return f.takeValues(ctx, m, in, false)
}

func (f *Feature) takeProfile(ctx context.Context, m *state.Move, in *withValues) error {
	if err := f.accounts.ImportProfile(ctx, jid.MustParse(m.User), in.XML, f.mapProfile(false)); err != nil {
		return err
	}
	return f.takeValues(ctx, m, in, true)
}

func (f *Feature) takeValues(ctx context.Context, m *state.Move, in *withValues, last bool) error {
	var all []*log.Entry
	for _, k := range f.accounts.Kinds() {
		if k.Value == nil || k.Last != last {
			continue
		}
		entries, err := k.Value.Put(jid.MustParse(m.User), in.object, func(text string) string { return f.aliases.MapJID(text, false) })
		if err != nil {
			return &fault.Error{Code: fault.BadRequest, Op: "move.receive", Subject: m.User, Text: "malformed " + k.Name, Err: err}
		}
		all = append(all, entries...)
	}
	return f.proposeAll(ctx, all)
}

func (f *Feature) proposeAll(ctx context.Context, entries []*log.Entry) error {
	for part := range slices.Chunk(entries, entriesPerRecord) {
		if err := f.propose(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}
