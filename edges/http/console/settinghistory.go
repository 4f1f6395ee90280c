package console

import (
	"cmp"
	"strings"
	"time"

	"muster/fsm/audit"
	"muster/fsm/config"
)

// settingChange is an entry of the settings history.
type settingChange struct {
	Name, Value, Node string
	Reset             bool   // to the default
	Before            string // the value until then
	WasReset          bool   // that was the default
	Incomplete        bool   // Before is not known in full, so the change cannot be reverted
	Who, Through      string
	At                time.Time
}

const (
	historyLooked = 5000 // audit entries that are searched for changes of settings
	auditCut      = 1000 // bytes from which an audit subject may have been truncated
)

// settingHistory returns who changed which setting, newest first. Changes from before
// cluster version 5 come from the audit log.
func (q *request) settingHistory() (all []settingChange) {
	nodes := q.nodeNames()
	for _, c := range config.History(q.c.o.State) {
		one := settingChange{Name: c.Name, Node: nodes[c.Node], Reset: c.After == nil, WasReset: c.Before == nil, Who: cmp.Or(c.Actor, q.texts.say("settings.deleteduser")), Through: c.Surface, At: c.Time}
		if c.After != nil {
			one.Value = *c.After
		}
		if c.Before != nil {
			one.Before = *c.Before
		}
		if c.Node == 0 || one.Node != "" { // else the node was removed
			all = append(all, one)
		}
	}
	stored := len(all)
	for _, c := range q.auditedChanges(nodes) {
		if stored == 0 || c.At.Before(all[stored-1].At) {
			all = append(all, c)
		}
	}
	return all
}

func (q *request) auditedChanges(nodes map[uint32]string) (all []settingChange) {
	looked := 0
	audit.ScanBack(q.c.o.State, 0, func(n audit.Event) bool {
		looked++
		if n.Code == 0 && (n.Operation == "settings.set" || n.Operation == "settings.reset") {
			c := settingChange{Reset: n.Operation == "settings.reset", Who: n.Actor, Through: n.Surface, At: n.Time}
			c.read(n.Subject, nodes)
			all = append(all, c)
		}
		return looked < historyLooked
	})
	for i := range all {
		all[i].WasReset = true
		for _, older := range all[i+1:] {
			if older.Name == all[i].Name && older.Node == all[i].Node {
				all[i].Before, all[i].WasReset, all[i].Incomplete = older.Value, older.Reset, len(older.Name+older.Value) >= auditCut
				break
			}
		}
	}
	return all
}

// read takes an audit subject apart: "ha.fallback_rate = 500 on node2".
func (c *settingChange) read(subject string, nodes map[uint32]string) {
	for _, node := range nodes { // order: a subject ends with one node's name at the most
		for _, before := range []string{" on ", " node "} {
			if rest, ok := strings.CutSuffix(subject, before+node); ok {
				subject, c.Node = rest, node
			}
		}
	}
	c.Name, c.Value, _ = strings.Cut(config.CurrentName(subject), " = ")
}
