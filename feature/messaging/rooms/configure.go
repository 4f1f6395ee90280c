package rooms

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/rooms/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
)

func (f *Feature) opConfigure(ctx context.Context, q *roomsapi.RoomConfigure) (*roomsapi.Done, error) {
	room, err := f.named("room.configure", q.Room)
	if err != nil {
		return nil, err
	}
	have, ok := state.Get(f.r.State(), room)
	if !ok {
		return nil, fault.New(fault.NotFound, "room.configure", q.Room, "there is no such room")
	}
	cfg := proto.Clone(have.Config).(*state.Config)
	if err := applyOptions(cfg, q); err != nil {
		return nil, err
	}
	if err := f.r.Propose(ctx, state.SetEntry(state.Change{Room: room, Config: cfg, Limit: int(f.r.Live().Int(maxPersistent))})); err != nil {
		return nil, err
	}
	if !cfg.Persistent { // a room deletes itself when it starts empty
		ctx, cancel := context.WithTimeout(ctx, askTime)
		defer cancel()
		_, _ = f.r.Call(ctx, room, askWake, nil) // else at the next request
	}
	return &roomsapi.Done{}, nil
}

func applyOptions(cfg *state.Config, q *roomsapi.RoomConfigure) error {
	for _, name := range q.Clear {
		switch o, ok := optionNamed(name); {
		case name == "password":
			cfg.Password = ""
		case ok && o.isText():
			cfg.ProtoReflect().Clear(o.stored)
		default:
			return fault.New(fault.BadRequest, "room.configure", q.Room, "only name, description and password can be cleared")
		}
	}

	cfg.Password = cmp.Or(q.Password, cfg.Password)
	for _, o := range options {
		if given := o.Of(q).String(); given != "" {
			if err := o.set(cfg, given); err != nil {
				return err
			}
		}
	}
	return nil
}
