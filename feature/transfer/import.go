package transfer

import (
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	message "muster/feature/message/state"
	"muster/feature/transfer/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

// imported is a piece that is being imported into an account or a room.
type imported struct {
	f       *Feature
	r       fsm.Reader
	who     jid.JID
	dryRun  bool
	el      *stanza.Element // <user/>
	items   []item          // for the control log
	letters []item          // for the message log
	history history
	offline offline
	out     Taken

	before, now []uint64       // fingerprints of the items of earlier imports, ascending, and of this one
	unrecorded  bool           // a move: no fingerprints are stored
	hasCard     bool           // this piece sets the vCard
	hasMarks    bool           // this piece has had the legacy bookmarks
	space       map[string]int // by PEP node: how many items fit without displacing any
}

// item is something that the report counts, with the entries that import it.
type item struct {
	kind        migrate.Kind
	what        string // names it in the report
	fingerprint uint64 // 0: it is not recorded
	entries     []*log.Entry
}

const invalidStanza = "it is not a valid client stanza"

func (f *Feature) newImport(who jid.JID, xml string, dryRun bool) (*imported, error) {
	el, err := parse(xml)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "user.import", who.String(), "the data of "+who.String()+" is not valid XML: "+err.Error())
	}
	r := f.r.State()
	return &imported{f: f, r: r, who: who, dryRun: dryRun, el: el, before: state.Imported(r, who), space: map[string]int{},
		out: Taken{Left: []string{}, Kinds: migrate.Report{}}}, nil
}

func (im *imported) version() log.ClusterVersion {
	info, _ := cluster.Get(im.r)
	return info.Version
}

// fresh returns an item with some content. If an earlier import had it, it is counted as present and ok is false:
// whatever became of it since is newer than the export.
func (im *imported) fresh(kind migrate.Kind, what string, content []byte) (it item, ok bool) {
	it = item{kind: kind, what: what, fingerprint: fingerprint(kind, what, content)}
	if _, known := slices.BinarySearch(im.before, it.fingerprint); known {
		im.out.Kinds.Have(kind)
		return it, false
	}
	return it, true
}

func fingerprint(kind migrate.Kind, what string, content []byte) uint64 {
	return max(1, xxhash.Sum64(slices.Concat([]byte(string(kind)+"\x00"+what+"\x00"), content)))
}

// add queues an item. Without entries, it is present already.
func (im *imported) add(it item, entries ...*log.Entry) {
	if it.entries = entries; len(entries) > 0 {
		im.items = append(im.items, it)
		return
	}
	im.out.Kinds.Have(it.kind)
	im.record(it)
}

// done counts an item as imported.
func (im *imported) done(it item) {
	im.out.Kinds.Import(it.kind)
	im.record(it)
}

// reached counts an item whose state the cluster has already. The import of another account may have produced that state a moment ago,
// so it counts as imported where the record can tell a first import from a repeated one.
func (im *imported) reached(it item) {
	if im.version() >= state.Since {
		im.done(it)
	} else {
		im.add(it)
	}
}

func (im *imported) record(it item) {
	if it.fingerprint != 0 && !im.unrecorded {
		im.now = append(im.now, it.fingerprint)
	}
}

func (im *imported) skip(it item, why string) {
	im.out.Left = append(im.out.Left, it.what+": "+why)
	im.out.Kinds.Skip(it.kind, 1, im.who.String()+" ("+it.what+")", why)
}

// inOneRecord is how many items are proposed at once.
const inOneRecord = 64

// write proposes what was collected, and then records it. A retry after a crash in between finds the items present.
func (im *imported) write(ctx context.Context) (*Taken, error) {
	for items := range slices.Chunk(im.items, inOneRecord) {
		if err := im.propose(ctx, im.f.r.Proposer(), items); err != nil {
			return nil, err
		}
	}
	for items := range slices.Chunk(append(im.letters, im.history.items...), historyRecord) {
		if err := im.propose(ctx, im.f.r.MessageLog(), items); err != nil {
			return nil, err
		}
	}
	if len(im.now) > 0 && !im.dryRun && im.version() >= state.Since {
		if err := im.f.r.Propose(ctx, state.RecordEntry(im.who, im.now)); err != nil {
			return nil, err
		}
	}
	return &im.out, nil
}

type proposer interface {
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

func (im *imported) propose(ctx context.Context, to proposer, items []item) (err error) {
	var entries []*log.Entry
	for _, it := range items {
		entries = append(entries, it.entries...)
	}
	results := make([]fsm.Result, len(entries))
	if !im.dryRun {
		if results, err = to.Propose(ctx, entries...); err != nil {
			return err
		}
	}
	for _, it := range items {
		im.count(it, results[:len(it.entries)])
		results = results[len(it.entries):]
	}
	return nil
}

func (im *imported) count(it item, results []fsm.Result) {
	if i := slices.IndexFunc(results, func(res fsm.Result) bool { return res.Err != nil }); i >= 0 {
		im.skip(it, fault.Public(results[i].Err))
		return
	}
	kind, value := it.entries[0].Kind, results[0].Value
	_, repeat := message.PutResult(value)
	switch {
	case kind == log.MessagePut && repeat != message.New, kind == log.PastPut && !im.dryRun && !message.AddedPast(value):
		im.out.Kinds.Have(it.kind)
		return
	case kind == log.PastPut:
		im.out.Messages++
	default:
		im.out.Changed += len(it.entries)
	}
	im.done(it)
}

// collect queues what an account's piece has. The vCard, offline messages and PEP nodes go first: other elements depend on them.
func (im *imported) collect() {
	first := func(el *stanza.Element) int {
		if el.Local == "vCard" || el.Local == "offline-messages" || el.Space == stanza.NSPubSubOwner {
			return 0
		}
		return 1
	}
	all := im.el.Elements()
	slices.SortStableFunc(all, func(a, b *stanza.Element) int { return first(a) - first(b) })
	for _, el := range all {
		im.element(el)
	}
}

func (im *imported) element(el *stanza.Element) {
	each := func(take func(*stanza.Element)) {
		for _, child := range el.Elements() {
			take(child)
		}
	}
	switch el.Space + " " + el.Local {
	case stanza.NSRoster + " query":
		each(im.contact)
	case stanza.NSClient + " presence", nsData + " presence":
		im.request(asClient(el))
	case stanza.NSVCard + " vCard":
		im.card(el)
	case stanza.NSPrivate + " query":
		each(func(child *stanza.Element) { im.private(migrate.Private, child) })
	case stanza.NSBlocking + " blocklist":
		each(func(child *stanza.Element) { im.block(child.Attr("jid")) })
	case nsPrivacy + " query":
		im.privacy(el)
	case stanza.NSMAM + " prefs":
		im.preferences(el)
	case stanza.NSPubSubOwner + " pubsub":
		each(im.node)
	case stanza.NSPubSub + " pubsub":
		each(im.published)
	case nsArchive + " archive":
		each(im.archived)
	case nsData + " offline-messages":
		each(im.letter)
	case nsScram + " scram-credentials", migrate.NSAccount + " account": // see account
	default:
		im.skip(item{kind: migrate.Other, what: el.Local}, "this server does not support it")
	}
}

// asClient moves a stanza into the client namespace if it inherited the export's, as Prosody's and Openfire's do.
func asClient(el *stanza.Element) *stanza.Element {
	if el.Space == nsData {
		el.Space = stanza.NSClient
		for _, child := range el.Elements() {
			asClient(child)
		}
	}
	return el
}
