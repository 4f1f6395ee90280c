package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/storage/smallfile"
	"muster/router"
)

// A cluster of one node has no backup node. At a graceful shutdown it saves the backup's data to a file instead, so that
// clients that resume after the restart receive only the changes. Without the file, the rooms would not know who has
// left, and would end those sessions.

const (
	savedRoomsFile = "room-occupants.json"
	saveTimeout    = 2 * time.Second
)

// savedRooms is the content of savedRoomsFile.
type savedRooms struct {
	Rooms []update `json:"rooms"`
}

func (f *Feature) keepAcrossRestart(reg *router.Registry) {
	env := reg.Env()
	if env.FS == nil || env.DataDir == "" {
		return
	}
	path := env.FS.PathJoin(env.DataDir, savedRoomsFile)
	report := func(err error) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			f.r.Logger().Warn("room_occupants_not_kept", "error", err, "effect", "clients in MUC rooms must log in again")
		}
	}
	report(f.loadRooms(path))
	reg.OnStop(func(ctx context.Context) { report(f.saveRooms(ctx, path)) })
}

func (f *Feature) saveRooms(ctx context.Context, path string) error {
	if len(cluster.Nodes(f.r.State())) != 1 {
		return nil
	}
	f.handOverAll(ctx)
	var saved savedRooms
	f.mu.Lock()
	for room, seats := range f.copies {
		up := update{Room: room, Departed: maps.Clone(f.departed[room])}
		for _, had := range seats {
			if had.Shown != nil { // without Mark, a remote occupant is announced as gone
				up.Seats = append(up.Seats, copied{JID: had.JID, Nick: had.Shown.Nick, Heard: had.Heard, Changed: had.Changed,
					Shown: had.Shown, Entitled: had.Entitled})
			}
		}
		if len(up.Seats) > 0 {
			saved.Rooms = append(saved.Rooms, up)
		}
	}
	f.mu.Unlock()
	if len(saved.Rooms) == 0 {
		return nil
	}
	data, _ := json.Marshal(saved) // texts and numbers
	return smallfile.WriteAtomic(f.reg.Env().FS, path, data)
}

// handOverAll copies the rooms whose actors still run.
func (f *Feature) handOverAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	f.mu.Lock()
	open := slices.Collect(maps.Keys(f.open))
	f.mu.Unlock()
	for _, room := range open {
		done := make(chan struct{})
		f.r.Active(room, func(c *router.Ctx) {
			f.handOver(f.room(c))
			close(done)
		})
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// loadRooms reads and deletes the file, which is valid for one start only. Its age does not matter, because saved
// sessions can resume however long the node was stopped.
func (f *Feature) loadRooms(path string) error {
	file, err := f.reg.Env().FS.Open(path)
	if err != nil {
		return err
	}
	var saved savedRooms
	if err := errors.Join(json.NewDecoder(file).Decode(&saved), file.Close(), f.reg.Env().FS.Remove(path)); err != nil {
		return err
	}
	for _, up := range saved.Rooms {
		f.applyCopy(up)
	}
	return nil
}
