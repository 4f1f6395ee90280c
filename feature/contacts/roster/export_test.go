package roster

import (
	"fmt"
	"testing"

	"muster/feature/contacts/roster/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

func TestExportPageReadsOnlyItsUsers(t *testing.T) {
	groups := make([]string, 50)
	for i := range groups {
		groups[i] = fmt.Sprint("group ", i)
	}

	reads := func(later int) uint64 {
		r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), state.Module())
		node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: node}), config.AddDomainEntry("example.com"))

		first := jid.MustParse("a@example.com")
		r.Must(user.CreateEntry(user.User{Name: first.String()}))
		for i := range exportRows / len(groups) {
			r.Must(state.SetEntry(first, jid.MustParse(fmt.Sprintf("c%d@example.net", i)), "", groups))
		}
		for i := range later {
			r.Must(user.CreateEntry(user.User{Name: fmt.Sprintf("u%03d@example.com", i)}))
		}

		before := r.Store.Reads()
		if page := exportPage(r.M, &ExportQuery{}); len(page.Rows) != exportRows || page.Next != "u000@example.com" {
			t.Errorf("the page has %d rows and ends before %q", len(page.Rows), page.Next)
		}
		return r.Store.Reads() - before
	}
	if few, many := reads(1), reads(100); few != many {
		t.Errorf("a page costs %d reads with 1 later user, and %d with 100", few, many)
	}
}
