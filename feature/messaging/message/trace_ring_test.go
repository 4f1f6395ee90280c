package message

import (
	"testing"

	"muster/internal/model/tracing"
)

func TestJournalKeepsRejectionsOfBusyNode(t *testing.T) {
	var j Journal
	j.add(Event{What: tracing.Refused, ID: "lost"})
	for range 3 * journalSize {
		j.add(Event{What: tracing.Delivered})
	}

	all := j.Find(func(*Event) bool { return true })
	if len(all) != journalSize+1 || all[0].ID != "lost" {
		t.Errorf("%d events, the first is %+v", len(all), all[0])
	}
}
