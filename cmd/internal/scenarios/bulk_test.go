package scenarios_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	groups "muster/feature/identity/groups/state"
	membership "muster/feature/messaging/membership/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/internal/jid"
	"muster/log"
)

// bulkCost is the work for a change in the control log, including that of the jobs.
type bulkCost struct{ reads, records int }

func (w *world) bulkCostOf(change func()) bulkCost {
	time.Sleep(5 * time.Second)
	n := w.living()
	reads, index := n.stores[0].Reads(), n.machine.Applied()
	change()
	time.Sleep(time.Second)
	return bulkCost{int(n.stores[0].Reads() - reads), int(n.machine.Applied() - index)}
}

func (w *world) addNumberedUsers(count int) (names []string) {
	var entries []*log.Entry
	for i := range count {
		names = append(names, at(fmt.Sprint("u", i)))
		entries = append(entries, user.CreateEntry(user.User{Name: names[i], IM: true}))
	}
	if _, err := w.Propose(w.t.Context(), entries...); err != nil {
		w.t.Fatal(err)
	}
	return names
}

func (w *world) importRooms(rows ...string) (codes []string) {
	w.t.Helper()
	fields := make([]string, len(rows))
	for i, row := range rows {
		fields[i] = "rows=" + row
	}
	for _, o := range w.do("room.import", fields).(*roomsapi.RoomsImported).Outcomes {
		codes = append(codes, o.Code)
	}
	return codes
}

func TestCostOfAddingAGroupToARoom(t *testing.T) {
	cost := func(members int) (c bulkCost) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			names := w.addNumberedUsers(members)
			w.must(groups.Update{ID: "local:all", Name: "All", Put: groups.Plain(names...)}.Entry())
			room, entry := deskWith(rooms.Person{JID: names[0], Affiliation: rooms.Owner})
			w.must(entry)

			c = w.bulkCostOf(func() { w.must(rooms.SetEntry(rooms.Change{Room: room, AddGroup: "local:all"})) })
			if got := len(membership.Users(w.machine, room.String())); got != members {
				t.Errorf("%d of %d members have a record", got, members)
			}
		})
		return c
	}

	const (
		perMember = 23                        // one comparison, six new rows, and what their watchers read
		lastBatch = 4 * membership.MaxChanges // no pause follows it, so it may be compared again
	)
	for _, batches := range []int{1, 3} {
		members := batches * membership.MaxChanges
		budget := bulkCost{reads: perMember*members + lastBatch, records: 1 + batches}
		if got := cost(members); got.reads > budget.reads || got.records > budget.records {
			t.Errorf("%d members cost %+v, want at most %+v", members, got, budget)
		}
	}
}

func TestImportedRoomsShareLogRecords(t *testing.T) {
	cost := func(count int) (c bulkCost) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			w.addNumberedUsers(count + 1)
			var rows []string
			for i := range count {
				rows = append(rows, fmt.Sprintf(`{"room":"team-%d","owners":"u%d","members":"u%d"}`, i, i, i+1))
			}

			c = w.bulkCostOf(func() { w.importRooms(rows...) })
			if got := len(membership.Rooms(w.machine)); got != count {
				t.Errorf("%d of %d rooms have bookmarks", got, count)
			}
		})
		return c
	}

	const jobSteps = 5 // the job may begin while the rooms' changes are still being reported
	if few, many := cost(2), cost(50); many.records > few.records+jobSteps {
		t.Errorf("2 rooms cost %d log records, and 50 cost %d", few.records, many.records)
	}
}

func TestImportedRowsSeeEarlierOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addNumberedUsers(2)
		w.must(config.SetEntry(rooms.LimitSetting, "3", 0))

		got := w.importRooms(
			`{"room":"a","owners":"u0"}`,
			`{"room":"a","members":"u1"}`,
			`{"room":"b","owners":"u0"}`,
			fmt.Sprintf(`{"room":"long","owners":"u0","name":"%0*d"}`, rooms.MaxName+1, 0), // only the log handler refuses it
			`{"room":"c","owners":"u0"}`,
			`{"room":"d","owners":"u0"}`,
			`{"room":"c","owners":"u0"}`)
		if want := []string{"", "", "", "too-large", "", "too-large", "conflict"}; !slices.Equal(got, want) {
			t.Errorf("the outcomes are %q, want %q", got, want)
		}
		if people := rooms.People(w.machine, jid.MustParse("a@conference."+domain)); len(people) != 2 {
			t.Errorf("the room of two rows has %v", people)
		}
	})
}

// Deleting a user asks for these rooms.
func TestListingOwnRoomsReadsNoOthers(t *testing.T) {
	reads := func(others int) (n uint64) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			names := w.addNumberedUsers(2)
			rows := []string{`{"room":"a","owners":"u0"}`, `{"room":"b","owners":"u0,u1"}`, `{"room":"c","owners":"u1","members":"u0"}`, `{"room":"d","owners":"u0"}`}
			for i := range others {
				rows = append(rows, fmt.Sprintf(`{"room":"team-%d","owners":"u1"}`, i))
			}
			w.importRooms(rows...)
			time.Sleep(5 * time.Second)

			control := w.living().stores[0]
			before := control.Reads()
			first := w.do("room.list", []string{"sole_owner=" + names[0], "limit=1"}).(*roomsapi.RoomList)
			rest := w.do("room.list", []string{"sole_owner=" + names[0], "after=" + first.Next}).(*roomsapi.RoomList)
			n = control.Reads() - before

			var got []string
			for _, line := range slices.Concat(first.Rooms, rest.Rooms) {
				got = append(got, jid.MustParse(line.Room).Local)
			}
			if !slices.Equal(got, []string{"a", "d"}) {
				t.Errorf("the user alone owns %v", got)
			}
		})
		return n
	}
	if few, many := reads(1), reads(101); many >= few+100 {
		t.Errorf("the list costs %d reads with 1 other room, and %d with 101", few, many)
	}
}
