package load

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// Rooms is talk in rooms (XEP-0045): in each somebody speaks as soon as all have
// heard what was said last. An operation is a message that reached one occupant.
type Rooms struct {
	Rooms      int           `help:"Rooms." default:"10"`
	Occupants  int           `help:"People in each room." default:"25"`
	People     int           `help:"Users who fill the rooms, each of them several; 0: everybody is in one."`
	Persistent int           `help:"Rooms that stay when they are empty."`
	Active     int           `help:"Rooms in which people talk; 0 is all."`
	Size       int           `help:"Bytes of a message stanza on the wire." default:"300"`
	Service    string        `help:"Where the rooms are; conference. and the users' domain if it is not given." placeholder:"DOMAIN"`
	Warmup     time.Duration `help:"Time before measuring starts." default:"2s"`
	Duration   time.Duration `help:"Time measured." default:"10s"`
}

// entryTime is how long it may take until all are in their rooms.
const entryTime = 5 * time.Minute

// hall is one room.
type hall struct {
	name   string
	stanza []byte
	at     int // where the stanza has its mark
	people []*client.Conn
	said   uint64       // touched by who sends only: one at a time does
	left   atomic.Int64 // occupants that have not heard the last message
	made   chan struct{}
	open   sync.Once
	inside []atomic.Bool // by occupant
	heard  []uint64      // by occupant, the number of the next message
}

// talk is a running Rooms.
type talk struct {
	Rooms
	traffic
	log    *slog.Logger
	halls  []*hall
	inside atomic.Int64
}

func (r Rooms) check(e *Env) error {
	switch {
	case e.isRelay():
		return fault.New(fault.NotSupported, "load.rooms", "", "the relay has no rooms")
	case r.Rooms < 1 || r.Occupants < 2 || r.Persistent > r.Rooms || r.Active > r.Rooms:
		return fault.New(fault.BadRequest, "load.rooms", "", "give one room or more, with two occupants or more")
	case r.People < r.Occupants || r.People > r.Rooms*r.Occupants:
		return fault.New(fault.BadRequest, "load.rooms", "people", "there must be as many people as are in one room, and no more than are in all")
	}
	return nil
}

// Run fills the rooms, lets people talk and measures what reaches them.
func (r Rooms) Run(ctx context.Context, e *Env) (Result, error) {
	if r.People == 0 {
		r.People = r.Rooms * r.Occupants
	}
	if r.Active == 0 {
		r.Active = r.Rooms
	}
	n := r.People
	result := Result{Scenario: "muc", Unit: "messages delivered", Sessions: n}
	if err := r.check(e); err != nil {
		return result, err
	}
	users, err := e.users(n)
	if err != nil {
		return result, err
	}
	if r.Service == "" {
		r.Service = "conference." + users[0].Domain
	}
	run := &talk{Rooms: r, log: e.Log, epoch: time.Now()}
	tag := fmt.Sprintf("%x", time.Now().UnixMilli()) // rooms of an earlier run may be there still
	for i := range r.Rooms {
		h := &hall{name: fmt.Sprintf("bench%s-%d@%s", tag, i, r.Service), made: make(chan struct{}),
			inside: make([]atomic.Bool, r.Occupants), heard: make([]uint64, r.Occupants)}
		stanza, at, err := message(h.name, "groupchat", r.Size, false)
		if err != nil {
			return result, err
		}
		h.stanza, h.at = stanza, at
		run.halls = append(run.halls, h)
	}
	f, err := e.assemble(ctx, n, nil, run.receive)
	if err != nil {
		return result, err
	}
	defer f.close()
	if err := run.fill(ctx, e, f, &result); err != nil {
		return result, err
	}
	for i := range r.Active {
		run.speak(i)
	}
	err = run.measureFor(ctx, e, &result, r.Warmup, r.Duration)
	run.stopping.Store(true)
	if err != nil {
		return result, err
	}
	run.finish(ctx, e, f, &result, run.missing)
	return result, nil
}

// fill has everybody enter, and notes what that costs.
func (run *talk) fill(ctx context.Context, e *Env, f *fleet, r *Result) error {
	before, err := e.Tree.Memory()
	if err != nil {
		return err
	}
	entry, err := begin(e.Tree, new(atomic.Uint64))
	if err != nil {
		return err
	}
	for i, h := range run.halls {
		for j := range run.Occupants {
			h.people = append(h.people, f.conns[(i*run.Occupants+j)%run.People])
		}
	}
	total := run.Rooms.Rooms * run.Occupants
	err = pace.Parallel(ctx, e.Workers, total, func(i int) error {
		h, j := run.halls[i/run.Occupants], i%run.Occupants
		if j > 0 {
			select {
			case <-h.made:
			case <-time.After(entryTime):
				return fault.New(fault.Timeout, "load.rooms", h.name, "the room was not made")
			}
		}
		return h.people[j].Send(fmt.Appendf(nil, `<presence to='%s/guest%d'><x xmlns='http://jabber.org/protocol/muc'/></presence>`, h.name, j))
	})
	if err != nil {
		return err
	}
	if !waitFor(ctx, entryTime, func() bool { return run.inside.Load() == int64(total) }) {
		return fault.New(fault.Timeout, "load.rooms", "", fmt.Sprintf("%d of %d occupants are in their rooms after %v", run.inside.Load(), total, entryTime))
	}
	took := time.Since(entry.begun)
	if err := f.quiet(ctx); err != nil {
		return err
	}
	var cost Result
	if err := entry.end(&cost); err != nil {
		return err
	}
	r.Entry = &Entry{Seconds: took.Seconds(), CPUMicros: cost.CPUSeconds * 1e6 / float64(total)}
	after, err := e.Tree.Memory()
	if err == nil && !e.Tree.Empty() {
		r.Memory = footprint(before, after, len(f.conns))
	}
	return err
}

// speak sends the next message of a room; its occupants take turns.
func (run *talk) speak(room int) {
	h := run.halls[room]
	mark{sent: time.Since(run.epoch), sequence: h.said, sender: room}.put(h.stanza[h.at : h.at+markSize])
	h.left.Store(int64(len(h.people)))
	speaker := h.people[int(h.said)%len(h.people)]
	h.said++
	if speaker.Send(h.stanza) != nil {
		run.errors.Add(1)
	}
}

// hallOf returns the room that a frame of user i comes from, and the occupant that the user is there.
func (run *talk) hallOf(i int, frame []byte) (room, occupant int, ok bool) {
	_, rest, _ := bytes.Cut(wire.Attr(frame, "from"), []byte("-"))
	number, _, _ := bytes.Cut(rest, []byte("@"))
	room, err := strconv.Atoi(string(number))
	if err != nil || room >= len(run.halls) {
		return 0, 0, false
	}
	occupant = (i - room*run.Occupants%run.People + run.People) % run.People
	return room, occupant, occupant < run.Occupants
}

// receive takes one frame of user i; who hears a message last has the next one sent.
func (run *talk) receive(i int, conn *client.Conn, frame []byte) {
	room, occupant, ok := run.hallOf(i, frame)
	if !ok {
		return // a contact
	}
	h := run.halls[room]
	switch {
	case string(wire.Attr(frame, "type")) == "error":
		run.fail("refused", frame)
	case wire.Named(frame, "presence"):
		if hasStatusCode(frame, "110") && h.inside[occupant].CompareAndSwap(false, true) {
			run.inside.Add(1)
			if occupant == 0 { // a new room waits until its founder says how it is to be
				_ = conn.Send(run.setUp(room))
			}
		}
	case wire.Named(frame, "iq"):
		h.open.Do(func() { close(h.made) })
	case wire.Named(frame, "message"):
		run.hear(room, occupant, frame)
	}
}

// setUp is the founder's request that opens a room.
func (run *talk) setUp(room int) []byte {
	field := ""
	if room < run.Persistent {
		field = `<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field><field var='muc#roomconfig_persistentroom'><value>1</value></field>`
	}
	return fmt.Appendf(nil, `<iq type='set' id='open' to='%s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>%s</x></query></iq>`,
		run.halls[room].name, field)
}

// fail counts an error, and shows the first of them.
func (run *talk) fail(what string, frame []byte) {
	if run.errors.Add(1) == 1 {
		run.log.Warn(what, "stanza", string(frame))
	}
}

func (run *talk) hear(room, occupant int, frame []byte) {
	m, ok := findMark(frame)
	if !ok {
		return // a subject
	}
	h := run.halls[room]
	if m.sender != room || m.sequence != h.heard[occupant] {
		run.fail("out_of_order", frame)
		return
	}
	h.heard[occupant]++
	run.deliver(m)
	if h.left.Add(-1) == 0 && !run.stopping.Load() {
		run.speak(room)
	}
}

// missing returns how many deliveries have not come.
func (run *talk) missing() uint64 {
	var sum int64
	for _, h := range run.halls {
		sum += max(0, h.left.Load())
	}
	return uint64(sum)
}
