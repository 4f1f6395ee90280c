package rooms

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/rooms/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

func (f *Feature) opConfigure(ctx context.Context, q *roomsapi.RoomConfigure) (*roomsapi.Done, error) {
	room, err := f.ParseRoom("room.configure", q.Room)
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
	return &roomsapi.Done{}, f.Change(ctx, state.Change{Room: room, Config: cfg, Limit: int(f.r.Live().Int(MaxPersistent))})
}

// configurationLoss implements operation.Assess.
func (f *Feature) configurationLoss(_ context.Context, q *roomsapi.RoomConfigure, loss string) string {
	room, _ := jid.Parse(q.Room) // opConfigure refuses an invalid one
	if have, ok := state.Get(f.r.State(), room); ok && have.Config.Persistent && q.Persistent == operation.Off {
		return loss
	}
	return ""
}

// applyToNew gives the default configuration the options of room.create.
func applyToNew(cfg *state.Config, q *roomsapi.RoomNew) error {
	switch {
	case q.Persistent == operation.Off:
		return fault.New(fault.BadRequest, "room.create", "persistent", "a room that is not persistent would be deleted at once, because it is empty; leave the option out")
	case q.Hidden && q.Public == operation.On:
		return fault.New(fault.BadRequest, "room.create", "public", "a room cannot be both hidden and public; leave out one of the options")
	}

	cfg.Persistent = true
	cfg.Hidden = cfg.Hidden || q.Hidden
	return applyOptions(cfg, &roomsapi.RoomConfigure{Room: q.Room, Options: q.Options, Password: q.Password})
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
				return operation.AtField(o.Name, err)
			}
		}
	}
	return nil
}
