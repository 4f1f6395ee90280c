package composed

import (
	"slices"
	"strconv"
	"testing"

	"muster/internal/jid"
)

func TestChangeVisitsOnlyItsStreams(t *testing.T) {
	user := func(i int) jid.JID { return jid.JID{Local: "u" + strconv.Itoa(i), Domain: "example.com"} }
	var x readerIndex
	for i := range maxReaders {
		x.add(&reader{only: map[jid.JID]bool{user(i): true, user(i + 1): true}})
	}
	streams, unfiltered, stranger := x.list(), &reader{}, user(-1)
	expect := func(u jid.JID, named bool, want ...*reader) {
		t.Helper()
		if got := x.of(u); !slices.Equal(got, want) || x.names(u) != named {
			t.Errorf("%s has %d streams (named: %t), want %d (%t)", u, len(got), x.names(u), len(want), named)
		}
	}

	if x.add(unfiltered) {
		t.Error("the limit of streams was exceeded")
	}
	expect(stranger, false)
	expect(user(1), true, streams[0], streams[1])

	x.remove(streams[0])
	x.add(unfiltered)
	expect(stranger, false, unfiltered)
	expect(user(1), true, unfiltered, streams[1])

	for _, r := range x.list() {
		x.remove(r)
	}
	expect(user(1), false)
	if len(x.byUser) > 0 {
		t.Errorf("%d users remain without a stream", len(x.byUser))
	}
}
