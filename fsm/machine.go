// Package fsm implements the deterministic state machine that applies a Raft log to a set of key-value tables. State
// packages (fsm/cluster, fsm/user, fsm/config and each feature's state package) register modules, which consist of
// tables and one handler for each entry kind that the package owns.
//
// Callers: package replication passes records (batches of entries) to Apply in log order. All other code reads state
// through the modules' query functions, which take a Reader, and learns of changes only from the change feed (OnApply).
//
// Invariants:
//   - The same log produces the same rows, digests and results on every node.
//   - A rejected entry changes only the applied index, the machine's time and the entry's idempotency record.
//   - A record's writes, applied index and digests are stored in one atomic batch.
//   - The machine never reads a clock, a random source, a file or the network, and never depends on map order.
package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"muster/internal/fault"
	"muster/log"
)

// Handler applies one entry. It must be deterministic: it may use only the
// entry and tx. An error rejects the entry.
type Handler func(tx *Tx, e *log.Entry) error

// Handle returns the handler that decodes an entry's body and passes it to apply. A malformed body rejects the entry.
func Handle[T any, P Message[T]](apply func(tx *Tx, body P) error) Handler {
	return HandleEntry(func(tx *Tx, _ *log.Entry, body P) error { return apply(tx, body) })
}

// HandleEntry is Handle for a function that also needs the entry, for example its kind or actor.
func HandleEntry[T any, P Message[T]](apply func(tx *Tx, e *log.Entry, body P) error) Handler {
	return func(tx *Tx, e *log.Entry) error {
		body := P(new(T))
		if err := e.Unmarshal(body); err != nil {
			return err
		}
		return apply(tx, e, body)
	}
}

// Module holds the tables, handlers and hooks that a state package registers with a machine.
type Module struct {
	Name     string // package path relative to the repository root, such as "fsm/user"
	Tables   []AnyTable
	Handlers map[log.Kind]Handler

	// UserDeleted and UserDisabled are called in the transaction that deletes a user or disables the user's login,
	// respectively. Both may be nil.
	UserDeleted, UserDisabled func(tx *Tx, user string) error
	// UserCreated is called in the transaction that creates a user, after the account is written. It may be nil.
	UserCreated func(tx *Tx, user string) error
	// UserRevoked is called when a user loses rights, to delete the rows that depend on them. It may be nil.
	UserRevoked RevokeHook
	// UserRenamed moves a user's rows to the new JID. A module that sets UserDeleted must also set this hook, unless
	// its rows are credentials, which a rename deletes.
	UserRenamed RenameHook
	// UserRetained runs before the deletion hooks if the account can be restored. It moves the user's rows to the
	// account's alias, or sets them aside with user.Keep. UserRestored brings them back, after the account is written.
	// UserDeleted runs for the alias after a restore or purge. Where one of the two is nil, UserRenamed runs.
	UserRetained, UserRestored RenameHook
	// MessagesSetAside runs when stored messages are to be renamed to or from an alias or a placeholder. It may be nil.
	MessagesSetAside RenameHook
	// UserDeparted runs instead of UserDeleted when a user moves to a peer cluster, so that other users' rows can still
	// refer to the JID. If it is nil, UserDeleted runs.
	UserDeparted func(tx *Tx, user string) error
	// ContactRenamed updates the module's rows when a user of a peer cluster gets a new JID. It is nil if the module
	// stores no such JIDs.
	ContactRenamed ContactHook
	// ContactRenaming runs before the rights of a peer cluster's user move to a new JID. It may be nil.
	ContactRenaming RenameHook
	// UserDeleting is called before any module's UserDeleted hook when a user is deleted. It is not called for a rename
	// or a move to another cluster. It may be nil.
	UserDeleting func(tx *Tx, user string) error
	// UserPurging is called before UserDeleting if an administrator purges the account, for rows that outlast any other
	// deletion. It may be nil.
	UserPurging func(tx *Tx, user string) error
	// ContactDeleted revokes the rights granted to a peer cluster's user when that cluster deletes the user. It is nil
	// if the module grants no such rights.
	ContactDeleted DeletionHook
	// RightsShelved moves the rights that the module has granted to one JID to another JID. It is called when a new
	// local account has the same JID as a peer cluster's user. The peer user's rights then move to a placeholder JID,
	// so that the local account does not inherit them. It is called again to move them back when the local account is
	// renamed or deleted. It also moves them to and from the alias of a peer's user whose deletion can be undone.
	RightsShelved RenameHook
	// PeerDirectory is set by the module that stores the peer clusters' users.
	PeerDirectory PeerDirectory

	// Upgraded migrates the module's rows in the entry that raises the control log's version from an earlier one.
	// In a restore, the members are still those of the backup. It may be nil.
	Upgraded func(tx *Tx, from, to log.ClusterVersion)

	// Revoked returns the revocation that a change of one of the module's tables has made, or the zero value. A module
	// that stores credentials or roles sets it, so that a restore does not revive them.
	Revoked func(h History, c Change) Revocation
	// RevokedBy lists the tables of other modules whose changes Revoked gets too, because they grant this module's rights.
	RevokedBy []AnyTable

	// Redate is called before the replicated time is set back to now. It moves a bounded number of later timestamps to
	// now and reports whether more remain, or returns why the time cannot be set back. It is nil if later timestamps in
	// the module's tables do no harm. A module of the control log finishes in one call, so that a dry run meets every refusal.
	Redate func(tx *Tx, now time.Time) (more bool, err error)
}

// Rights is a set of rights of an account; fsm/user defines them.
type Rights uint8

// RevokeHook is called in the transaction that revokes a user's rights, such as the right to log in. It is called only
// from cluster version 5 on. After a password change, the last argument may hold the XMPP resource of the session that
// made the change. The hook must leave that session valid.
type RevokeHook func(tx *Tx, user string, lost Rights, keep string)

// Result is the outcome of one entry.
type Result struct {
	Index uint64 // log index at which the entry was first applied
	Value []byte // value that the handler passed to Tx.SetResult
	Err   error  // why the entry was rejected: always a *fault.Error
}

// Machine is the state machine of one log. Apply must be called from one goroutine at a time; reads are safe from any
// goroutine.
type Machine struct {
	modules []Module

	store    Store
	log      log.Name
	handlers map[log.Kind]Handler
	keyless  map[log.Kind]bool
	tables   []*Storage
	since    map[*Storage]log.ClusterVersion // lowest cluster version at which each table may have rows
	digests  map[*Storage]uint64
	applied  atomic.Uint64
	writes   atomic.Uint64 // incremented before and after each store write: odd during a write
	version  atomic.Uint32 // cluster version
	now      atomic.Int64  // latest timestamp of any applied entry, in Unix nanoseconds
	halted   atomic.Pointer[fault.Error]
	newest   log.ClusterVersion // highest cluster version whose rules the handlers know
	needed   atomic.Uint32      // the version above newest at which the machine has halted, or 0
	batch    overlay            // rows read or written by the record being applied
	ops      []Op               // buffer that commit reuses
	watchers []func(index uint64, changes []Change)
	reloads  []func()

	revisions map[*Storage]*atomic.Uint64 // like writes, for each table
	memos     sync.Map                    // *Memo → its latest result

	jumps        atomic.Pointer[[]Jump] // nil until the first probe
	jumpsChanged bool                   // since the last commit
}

// Keys of the machine's metadata. They belong to no table.
var (
	metaHead   = []byte("!head")       // key of the row with the applied index, time in Unix nanoseconds and cluster version (8 bytes each)
	metaDigest = []byte("!digest\x00") // key prefix of each table's 8-byte digest; the table name follows it
)

// IdempotencyWindow is how long the state machine remembers an entry's idempotency key, measured in log indexes. A
// retry that arrives after this window is not recognized, and is applied a second time.
const IdempotencyWindow = 1 << 16

var (
	idempotencyKeys  = NewTable[string, []byte]("idempotency", Naming(AfterPeriod, Internal)).Unwatched() // idempotency key → result of the entry
	idempotencyOrder = NewTable[string, string]("idempotency-order", Impersonal).Unwatched()              // (log index, position in the batch) → idempotency key; used to prune the oldest
)

// New opens the state machine of one log on a store, which may hold earlier state. It panics if two modules register
// the same entry kind or table, or if a module handles a kind that log.Kinds assigns to another package.
func New(store Store, name log.Name, modules ...Module) (*Machine, error) {
	m := &Machine{modules: modules, store: store, log: name, handlers: map[log.Kind]Handler{}, keyless: map[log.Kind]bool{}, digests: map[*Storage]uint64{},
		since: map[*Storage]log.ClusterVersion{}, revisions: map[*Storage]*atomic.Uint64{}, newest: log.NewestVersion}
	for _, mod := range modules {
		m.register(mod)
	}
	m.addTables(idempotencyKeys, idempotencyOrder)
	return m, m.Reload()
}

func (m *Machine) register(mod Module) {
	since := log.OldestVersion
	if len(mod.Handlers) > 0 {
		since = log.NewestVersion
	}
	// order: map iteration order does not matter, because each iteration writes a different key
	for k, h := range mod.Handlers {
		info, ok := k.Info()
		if !ok || info.Owner != mod.Name || info.Log != m.log {
			panic(fmt.Sprintf("fsm: module %s may not handle %v of log %s", mod.Name, k, m.log))
		}
		if m.handlers[k] != nil {
			panic("fsm: two handlers for " + k.String())
		}
		m.handlers[k], m.keyless[k] = h, info.Keyless
		since = min(since, info.Since)
	}
	for _, t := range mod.Tables {
		m.since[t.storage()] = max(since, t.storage().since)
	}
	m.addTables(mod.Tables...)
}

func (m *Machine) addTables(tables ...AnyTable) {
	for _, table := range tables {
		t := table.storage()
		for _, have := range m.tables {
			if have.name == t.name {
				panic("fsm: two tables named " + t.name)
			}
		}
		m.tables = append(m.tables, t)
		m.revisions[t] = new(atomic.Uint64)
	}
}

// Reload rereads the applied index, the time, the cluster version and the table checksums from the store. Call it after
// a snapshot has replaced the store's contents.
func (m *Machine) Reload() error {
	for _, t := range m.tables {
		m.revisions[t].Add(2) // any row may have changed
	}

	head, err := headOf(m.store)
	if err != nil {
		return err
	}
	for _, t := range m.tables {
		sum, err := meta(m.store, digestKey(t), 8)
		if err != nil {
			return err
		}
		m.digests[t] = binary.BigEndian.Uint64(sum)
	}
	if err := m.loadJumps(); err != nil {
		return err
	}
	m.now.Store(int64(binary.BigEndian.Uint64(head[8:])))
	m.version.Store(max(uint32(binary.BigEndian.Uint64(head[16:])), uint32(log.OldestVersion)))
	m.applied.Store(binary.BigEndian.Uint64(head))
	m.halted.Store(nil)
	m.needed.Store(0)
	if m.Version() > m.newest {
		m.haltAtVersion(m.Applied()+1, m.Version())
	}
	for _, fn := range m.reloads {
		fn()
	}
	return nil
}

// headOf reads the applied index, the time and the cluster version from the store, as 8 bytes each. They are normally
// in a single row, with the key metaHead. Data directories and backups of earlier releases have three separate rows,
// which headOf reads instead. If those are missing too, it returns zeros.
func headOf(r StoreReader) ([]byte, error) {
	head, err := meta(r, metaHead, 24)
	if err != nil || binary.BigEndian.Uint64(head) != 0 {
		return head, err
	}
	head = nil // do not append to a slice that the store owns
	for _, key := range []string{"!applied", "!time", "!version"} {
		part, err := meta(r, []byte(key), 8)
		if err != nil {
			return nil, err
		}
		head = append(head, part...)
	}
	return head, nil
}

func digestKey(t *Storage) []byte {
	return append(metaDigest[:len(metaDigest):len(metaDigest)], t.name...)
}

// meta returns a metadata value of the given size, or zeros if the row is missing or has another size.
func meta(r StoreReader, key []byte, size int) ([]byte, error) {
	v, ok, err := r.Get(key)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "fsm.open", string(key))
	}
	if !ok || len(v) != size {
		return make([]byte, size), nil
	}
	return v, nil
}

// OnApply registers fn to be called after each applied record, in order, from
// the applying goroutine. fn must be quick and must not call Apply. Register before the first Apply.
func (m *Machine) OnApply(fn func(index uint64, changes []Change)) {
	m.watchers = append(m.watchers, fn)
}

// OnReload registers fn to be called at the end of each Reload. Any row may then have changed without appearing in the
// change feed, so caches must be rebuilt. Register before the first Apply.
func (m *Machine) OnReload(fn func()) { m.reloads = append(m.reloads, fn) }

// Tables returns the tables in order of registration.
func (m *Machine) Tables() (all []AnyTable) {
	for _, t := range m.tables {
		all = append(all, t.declared)
	}
	return all
}

// Applied returns the index of the last applied record.
func (m *Machine) Applied() uint64 { return m.applied.Load() }

// Writes returns a counter that is incremented before and after each store write, so it is odd during a write. It
// serves to detect a stalled disk: a slow Apply may only be a large record, but a write that does not finish is a
// stall.
func (m *Machine) Writes() uint64 { return m.writes.Load() }

// Version returns the active cluster version.
func (m *Machine) Version() log.ClusterVersion { return log.ClusterVersion(m.version.Load()) }

// UnsupportedVersion returns the cluster version at which the machine has halted because this release does not support
// it, or 0. Version is lower if the machine has halted before the record that raises it.
func (m *Machine) UnsupportedVersion() log.ClusterVersion { return log.ClusterVersion(m.needed.Load()) }

var errVersion = fault.Declare("fsm.version", fault.NotSupported, "this release does not support cluster version %s; upgrade this node")

func (m *Machine) haltAtVersion(index uint64, v log.ClusterVersion) {
	cause := errVersion.New("", fmt.Sprint(uint32(v)))
	m.needed.Store(uint32(v))
	m.halted.Store(&fault.Error{Code: fault.Internal, Op: "fsm.apply", Subject: fmt.Sprint(index), Err: cause})
}

// Halted returns why the machine stopped applying, or nil. The machine halts at a record that it cannot decode, that
// has a mandatory entry of an unknown kind, or that raises the cluster version above log.NewestVersion. State that
// already has such a version is halted from the start. The node then needs a newer release.
func (m *Machine) Halted() error {
	if f := m.halted.Load(); f != nil {
		return f
	}
	return nil
}

// Apply applies the record at index and returns a result for each of its
// entries. Records at or below the applied index are skipped (nil results).
// After a halt nothing is applied (nil results) and Halted says why.
// A store that fails to write panics: the process must not go on.
func (m *Machine) Apply(index uint64, record []byte) []Result {
	if index <= m.applied.Load() || m.halted.Load() != nil {
		return nil
	}
	entries, err := log.Decode(record)
	if err == nil {
		err = m.checkKindsKnown(entries)
	}
	if err != nil {
		m.halted.Store(&fault.Error{Code: fault.Internal, Op: "fsm.apply", Subject: fmt.Sprint(index), Err: err})
		return nil
	}
	defer m.batch.reset()
	now, version, jumps := m.now.Load(), m.version.Load(), m.jumps.Load()
	results := make([]Result, len(entries))
	for i, e := range entries {
		results[i] = m.applyEntry(index, results[:i], e)
		if m.halted.Load() != nil { // the newer release applies the whole record, with its migrations
			m.now.Store(now)
			m.version.Store(version)
			m.jumps.Store(jumps)
			return nil
		}
	}
	m.commit(index, &m.batch)
	return results
}

// Skip advances the applied index past a Raft entry that has no commands, such as a configuration change or a no-op.
func (m *Machine) Skip(index uint64) {
	if index > m.applied.Load() && m.halted.Load() == nil {
		m.commit(index, &overlay{})
	}
}

func (m *Machine) checkKindsKnown(entries []*log.Entry) error {
	for _, e := range entries {
		info, known := e.Kind.Info()
		if m.handlers[e.Kind] == nil && !(known && info.Optional) {
			return fault.New(fault.NotSupported, "fsm.apply", e.Kind.String(), "this release does not know this kind of entry; upgrade this node")
		}
	}
	return nil
}

// applyEntry applies one entry and buffers its writes in m.batch.
func (m *Machine) applyEntry(index uint64, earlier []Result, e *log.Entry) Result {
	ordinal := len(earlier)
	m.advanceClock(e)
	defer m.batch.accept()
	tx := &Tx{m: m, index: index, ordinal: ordinal, earlier: earlier, time: time.Unix(0, m.now.Load()).UTC(), rows: &m.batch}
	key := m.key(e)
	if previous, ok := tx.storedResult(key); ok {
		previous.Err = fault.Reword(previous.Err)
		return previous
	}
	res := Result{Index: index}
	if err := m.run(tx, e); err != nil {
		res.Err = err
		m.batch.reject()
		tx.result = nil
	} else if tx.version > m.newest {
		m.haltAtVersion(index, tx.version)
	} else if m.changeClock(tx); tx.version != 0 {
		m.version.Store(uint32(tx.version))
	}
	res.Value = tx.result
	tx.storeResult(key, ordinal, res)
	res.Err = fault.Reword(res.Err) // switch to the current error wording only now: the text stored above is replicated, so it must be the same in all releases
	return res
}

// Keyless reports whether entries of kind k need no idempotency key (see log.KindInfo.Keyless).
func (m *Machine) Keyless(k log.Kind) bool { return m.keyless[k] }

// key returns an entry's idempotency key, or "" if it has none. It also returns "" for entry types whose handlers
// detect retries themselves (see log.KindInfo.Keyless).
func (m *Machine) key(e *log.Entry) string {
	if m.keyless[e.Kind] {
		return ""
	}
	return e.Key
}

// later returns the later of t and the newest timestamp of any applied entry, in Unix nanoseconds. This keeps the state
// machine's clock from going backwards.
func (m *Machine) later(t time.Time) int64 { return max(m.now.Load(), t.UnixNano()) }

func (m *Machine) run(tx *Tx, e *log.Entry) error {
	info, _ := e.Kind.Info()
	if info.Since > m.Version() {
		return fault.New(fault.NotSupported, "fsm.apply", e.Kind.String(), "this needs a newer cluster version; `muster cluster version` shows what is in force and how it is raised")
	}
	h := m.handlers[e.Kind]
	if h == nil {
		return nil // skip an optional entry kind that has no handler on this node
	}
	err := h(tx, e)
	if err == nil {
		return nil
	}
	if _, ok := err.(*fault.Error); !ok {
		err = fault.Wrap(err, fault.CodeOf(err), e.Kind.String(), "")
	}
	return err
}

// Check is a dry run: it runs the handler of e against the current state and discards the writes. Apply performs the
// same validation, but its result may differ, because other entries may be applied in between.
func (m *Machine) Check(e *log.Entry) error {
	if _, ok := e.Kind.Info(); !ok || m.handlers[e.Kind] == nil {
		return fault.New(fault.NotSupported, "fsm.check", e.Kind.String(), "")
	}
	tx := &Tx{m: m, index: m.Applied() + 1, time: time.Unix(0, m.later(e.Time)).UTC(), rows: &overlay{}}
	if _, done := tx.storedResult(m.key(e)); done {
		return nil // the entry was applied before; Apply will return the stored result of that attempt
	}
	return fault.Reword(m.run(tx, e))
}

// commit stores the writes of one batch of entries, together with the applied index and the updated table checksums. It
// then calls the OnApply callbacks.
func (m *Machine) commit(index uint64, batch *overlay) {
	ops, touched := m.ops[:0], make([]*Storage, 0, 8)
	watched := batch.watchedRows()
	changes, decoded := make([]Change, 0, watched), make([]atomic.Value, watched)
	keys := make([]byte, 0, batch.keyBytes())
	for _, i := range batch.order {
		r := &batch.rows[i]
		keys = append(keys, r.full...)
		full := slices.Clip(keys[len(keys)-len(r.full):])
		var before []byte
		if !r.fresh {
			before = r.load(m.store, full)
		}
		if (before == nil) == (r.value == nil) && string(before) == string(r.value) {
			continue
		}
		ops = append(ops, Op{Key: full, Value: r.value, Delete: r.value == nil})
		if !r.table.unwatched {
			changes = append(changes, Change{Table: r.table.declared, Key: full[len(r.table.prefix):], Before: before, After: r.value, Index: index, decoded: &decoded[len(changes)]})
		}
		m.digests[r.table] += rowHash(r.full, r.value) - rowHash(r.full, before)
		touched = appendNew(touched, r.table)
	}
	for _, t := range touched {
		ops = append(ops, Op{Key: digestKey(t), Value: be64(m.digests[t])})
	}
	if m.jumpsChanged {
		ops, m.jumpsChanged = append(ops, Op{Key: metaJumps, Value: encodeJumps(*m.jumps.Load())}), false
	}
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 24), index)
	head = binary.BigEndian.AppendUint64(head, uint64(m.now.Load()))
	ops = append(ops, Op{Key: metaHead, Value: binary.BigEndian.AppendUint64(head, uint64(m.version.Load()))})
	m.countWrite(touched)
	err := m.store.Apply(ops)
	m.countWrite(touched)
	if err != nil {
		must(err, "fsm.commit", fmt.Sprint(index))
	}
	if clear(ops); len(ops) <= reuseRows {
		m.ops = ops
	}
	m.applied.Store(index)
	for _, fn := range m.watchers {
		fn(index, changes)
	}
}

func appendNew(list []*Storage, t *Storage) []*Storage {
	if slices.Contains(list, t) {
		return list
	}
	return append(list, t)
}

// rowHash hashes a row's key and value. The sum of these hashes is the table's digest (checksum). A nil value means
// that the row does not exist, and gives 0.
func rowHash(full string, value []byte) uint64 {
	if value == nil {
		return 0
	}
	var d xxhash.Digest
	d.Reset()
	var n [8]byte
	binary.BigEndian.PutUint64(n[:], uint64(len(full)))
	d.Write(n[:])
	d.WriteString(full)
	d.Write(value)
	return d.Sum64()
}

// SetVersion raises the cluster version if the current entry is accepted. It is meant for the handlers that initialize
// the cluster or change its version.
func (tx *Tx) SetVersion(v log.ClusterVersion) { tx.version = v }

func be64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

// must panics on a store failure, because the state would diverge from the log. The process exits and replays the log
// at its next start.
func must(err error, op, subject string) {
	if err != nil {
		panic(&fault.Error{Code: fault.Internal, Op: op, Subject: subject, Err: err})
	}
}
