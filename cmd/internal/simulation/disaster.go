package simulation

import (
	"errors"
	"maps"
	"slices"
	"time"

	"muster/replication"
)

// restorePoint is what a recovery or a restore must preserve.
type restorePoint struct {
	version  int
	messages uint64 // index in the message log
}

type backup struct {
	restorePoint
	file []byte
}

// takeBackup needs a healthy cluster, so that the model knows the backup's contents.
func (w *world) takeBackup([]string) bool {
	m := w.balance(w.main, "backup")
	if m == nil || !w.undisturbed() || w.backup != nil {
		return false
	}
	point := restorePoint{len(w.versions) - 1, w.main.committed[messageLog]}
	file, err := m.backup()
	if err != nil {
		w.violate("health.backup", "%s is ready, but its backup failed: %v", m.Name, err)
	}
	w.backup = &backup{point, file}
	return true
}

// restore replaces all machines of the main cluster.
func (w *world) restore([]string) bool {
	if w.backup == nil || w.peerChangedSince(w.backup.version) {
		return false
	}
	w.loseAllBut(nil)
	m := w.newMachine(w.main)
	if err := m.restore(w.backup.file); err != nil {
		w.violate("loss.restore", "%v", err)
		return true
	}
	w.rollBack(w.backup.restorePoint, []*machine{m}, w.confirmRestore)
	return true
}

func (w *world) confirmRestore() error { return w.do(w.main, "backup.confirm-restore", nil, nil) }

// recover switches off all but the named nodes, and continues with those.
func (w *world) recover(args []string) bool {
	survivors := w.nodes(args[0])
	if len(survivors) == 0 || 2*len(survivors) > len(w.main.machines) || args[0] == "peer" || survivors[0].Witness || w.rebuilding != nil {
		return false
	}
	w.loseAllBut(survivors)
	if len(survivors) > 1 {
		w.start(args)
	}
	time.Sleep(3 * time.Second) // for the service manager's restarts
	var point *restorePoint
	err := survivors[0].recover(func(plan *replication.Recovery) error {
		if point = w.pointOf(plan, survivors); point == nil {
			return errors.New("the model cannot tell which changes would be lost")
		}
		return nil
	})
	w.notef("recover: %v", err)
	if point != nil {
		for _, u := range w.uploads {
			u.optional = true // only two nodes have it
		}
		w.rollBack(*point, survivors, func() error { return err })
	}
	return true
}

func (w *world) loseAllBut(survivors []*machine) {
	w.awaitBackground()
	w.observe()
	for _, m := range w.main.machines {
		if !slices.Contains(survivors, m) {
			w.unplug(m, 0)
		}
	}
	w.repair()
}

// pointOf returns what the survivors have applied, or nil if a change may lie between that and the end of their logs.
func (w *world) pointOf(plan *replication.Recovery, survivors []*machine) *restorePoint {
	point, control := restorePoint{version: w.main.history}, uint64(0)
	for _, m := range survivors {
		control, point.messages = max(control, m.applied[controlLog]), max(point.messages, m.applied[messageLog])
	}
	for _, v := range w.versions[w.main.history+1:] {
		if v.after > control {
			if v.before < plan.Logs[controlLog].Last {
				return nil
			}
			break
		}
		point.version++
	}
	if len(plan.Survivors) != len(survivors) || w.peerChangedSince(point.version) {
		return nil
	}
	return &point
}

// peerChangedSince reports whether a user of the peer has come, gone or changed, which no rollback of the main cluster undoes.
func (w *world) peerChangedSince(version int) bool {
	atPeer := func(f facts) facts {
		part := maps.Clone(f)
		part.drop(func(key fact) bool { return !f.has(fact{kind: atPeerFact, of: key.of}) })
		return part
	}
	return w.versions[version:].any(func(f facts) bool { return !maps.Equal(atPeer(f), atPeer(w.facts())) })
}

// rollBack continues from a restore point, and joins new nodes in place of the lost ones.
func (w *world) rollBack(point restorePoint, survivors []*machine, finish func() error) {
	w.count("rollbacks")
	size, rotated := len(w.main.machines), w.main.removal > point.version
	for _, t := range w.tokens {
		if t.index == 0 || t.index > point.messages || t.acked.IsZero() || t.end > point.version+1 {
			t.rolledBack = true
		}
		t.index = 1
	}
	for _, u := range w.uploads {
		u.optional = u.optional || u.version > point.version
	}
	for _, d := range w.devices {
		d.forgetSession()
	}
	*w.main = cluster{name: w.main.name, machines: survivors, installed: w.main.installed, history: len(w.versions), homes: map[string]*machine{}}
	w.versions = append(w.versions, &version{facts: w.versions[point.version].facts, confirmed: time.Now()})
	w.repository.rollBack(point.version)
	w.backup, w.export, w.configFile, w.register.confirmed = nil, nil, nil, 0
	if !w.settle() {
		return
	}
	err := finish()
	if err == nil && rotated && w.peer != nil { // peering.md
		err = w.pair()
	}
	for len(w.main.machines) < size && err == nil {
		err = w.joinNode(false)
	}
	if err != nil {
		w.violate("health.rollback", "the documented procedure failed: %v", err)
	}
	w.settle()
}
