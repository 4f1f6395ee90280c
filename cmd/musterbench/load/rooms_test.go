package load

import (
	"testing"
	"time"

	"muster/cmd/musterbench/stubserver"
	"muster/internal/fault"
)

func TestRooms(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]Rooms{
		"everybody in one": {Rooms: 11, Occupants: 2, Size: 300},
		"in several":       {Rooms: 5, Occupants: 3, People: 4, Active: 2, Persistent: 1, Size: 300},
	} {
		t.Run(name, func(t *testing.T) {
			timed(t, func(t *testing.T) {
				r.Duration = 100 * time.Millisecond
				got, err := r.Run(t.Context(), stub(t, new(stubserver.Server), 22, true))
				check(t, got, err)
				if got.Entry == nil || got.Memory == nil {
					t.Errorf("what entering cost is missing: %+v", got)
				}
			})
		})
	}
}

func TestRoomsNoticeWhatIsMissing(t *testing.T) {
	t.Parallel()
	timed(t, func(t *testing.T) {
		e := stub(t, &stubserver.Server{DropEvery: 3}, 4, true)
		e.Drain = 50 * time.Millisecond
		r, err := Rooms{Rooms: 1, Occupants: 4, Size: 300, Duration: 50 * time.Millisecond}.Run(t.Context(), e)
		if err != nil || r.Errors == 0 {
			t.Errorf("a message did not reach everybody: %+v, %v", r, err)
		}
	})
}

func TestRoomsRejects(t *testing.T) {
	t.Parallel()
	e := stub(t, new(stubserver.Server), 8, true)
	for name, r := range map[string]Rooms{
		"no room":             {Occupants: 3, Size: 300},
		"alone":               {Rooms: 1, Occupants: 1, Size: 300},
		"too few people":      {Rooms: 2, Occupants: 4, People: 3, Size: 300},
		"more to stay":        {Rooms: 2, Occupants: 2, Persistent: 3, Size: 300},
		"more than there are": {Rooms: 5, Occupants: 2, Size: 300},
	} {
		if _, err := r.Run(t.Context(), e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := (Rooms{Rooms: 1, Occupants: 2, Size: 300}).Run(t.Context(), floor(t, 4)); !fault.Is(err, fault.NotSupported) {
		t.Errorf("a relay: %v", err)
	}
}

func TestPublish(t *testing.T) {
	t.Parallel()
	timed(t, func(t *testing.T) {
		s := new(stubserver.Server)
		e := stub(t, s, 8, true)
		friends(s, e, 4)
		p := shortPresence
		p.Publish = true
		r, err := p.Run(t.Context(), e)
		check(t, r, err)
		if r.Scenario != "pep" {
			t.Errorf("the scenario is %q", r.Scenario)
		}
	})
}
