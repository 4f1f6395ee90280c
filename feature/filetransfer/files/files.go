// Package files implements HTTP file upload (XEP-0363): a client requests a slot from upload.example.com, uploads the
// file over HTTPS and sends the URL to others. Package node provides the storage directory and the connections to other
// nodes; edges/http/files serves HTTP.
//
// Before an upload is acknowledged, the file is on two nodes, in two sites if sites are configured (placement.go,
// upload_replica.go), or in a bucket (bucket.go). Its metadata row is in the control log. Each node repairs its own
// disk (repair.go, scrub.go), one node restores replication (replicate.go), and a node is drained before its removal
// (drain.go).
//
// Invariants: a slot URL is unguessable and accepts one file of the announced size; an acknowledged file is durable;
// every node serves every file that any node can read, and only verified content; a replica of a file that has a row is
// deleted only after two others were verified.
//
// Scenario tests are in feature/filetransfer/files/testdata, cmd/internal/scenarios/files_test.go,
// cmd/internal/scenarios/fileids_test.go, cmd/internal/scenarios/files_external_storage_test.go and
// cmd/internal/scenarios/file_replicas_test.go.
package files

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/filetransfer/files/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/outside"
	"muster/internal/storage/blob"
	"muster/internal/storage/fileid"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

// The settings that say who may send what. Those of the state bound what is kept.
var (
	enabled = config.Bool("files.enabled", true, config.Cluster,
		"Whether users can upload files (HTTP File Upload, XEP-0363). Existing files remain downloadable.")
	maxSize = config.Int("files.max_size", 1024, 1, 1<<40, config.Cluster,
		"Maximum size of one uploaded file, in MiB.").Size(config.MiB)
	address = config.String("files.address", "", checkAddress, config.Cluster,
		"Base URL of upload and download links, such as https://files.example.com. Its host name should resolve to all nodes. Empty: the node's host name or the IM domain (see files.node_urls), with the port of https.listen. The default follows cluster.public_name.")
)

func checkAddress(text string) error {
	if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "https" || u.Host == "" || u.Path+u.RawQuery+u.Fragment != "" || u.User != nil) {
		return errors.New("must be as https://files.example.com or https://files.example.com:8443, without a path")
	}
	return nil
}

// Path is where the HTTPS port has the files.
const Path = fileid.Path

// Dir is where the files are, below the data directory.
const Dir = "files"

// means are what the feature needs of its node.
type means struct {
	FS     vfs.FS
	Dir    string
	Spare  func() int64 // bytes that files must leave free on the disk
	Key    []byte       // a secret that all nodes have
	Listen func() router.Listener

	Secrets router.Secrets
}

// Feature serves files.
type Feature struct {
	r       *router.Router
	means   means
	peers   *http.Client
	checker *http.Client

	archive Archive
	mesh    Mesh
	lookups chan struct{} // one for each search on peer clusters

	shelf   atomic.Pointer[blob.Shelf] // nil: not open yet
	running atomic.Bool
	serving sync.Once

	poked      jobs.Signal // wakes reconcile
	wakeSpread jobs.Signal
	wakeCensus jobs.Signal

	locks          nameLocks
	drains         drains
	scrubber       scrubber
	missing        idSet                  // files of which this node should have an intact replica and has none
	absentObjects  idSet                  // files that this node did not find in the bucket
	damagedObjects idSet                  // files in the bucket that failed their checksum here
	census         atomic.Pointer[census] // nil unless this node runs the job

	mu     sync.Mutex
	coming map[string]int64 // bytes that are on their way, by the file's id
	by     map[string]int64 // and by owner
	parts  map[string]*part // the files themselves
	rests  map[string]*rest // what is left of files that were arriving at other nodes

	count    counters
	trail    chronicle
	recorder *capture.Recorder
	hub      *outside.Hub
	bucket   bucketState
	outside  outsideState
}

// New returns the feature.
func New() *Feature {
	return &Feature{poked: jobs.NewSignal(), wakeSpread: jobs.NewSignal(), wakeCensus: jobs.NewSignal(), scrubber: scrubber{wake: jobs.NewSignal()},
		drains: drains{byNode: map[uint32]*drain{}, leases: map[uint32]time.Time{}},
		coming: map[string]int64{}, by: map[string]int64{}, parts: map[string]*part{}, rests: map[string]*rest{},
		bucket: bucketState{failed: make(chan struct{}, 1), poked: jobs.NewSignal()}, outside: outsideState{poked: jobs.NewSignal()}}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// use takes what the feature needs of its node.
func (f *Feature) use(env router.Env) {
	const name = "files" // of the stream between nodes
	f.checker = newChecker(env.Outside.TLS())
	if f.hub = env.Outside; env.FS == nil {
		return
	}
	f.means = means{FS: env.FS, Dir: env.FS.PathJoin(env.DataDir, Dir), Key: env.Key("muster files"), Secrets: env.Secrets,
		Spare:  func() int64 { return env.Reserve() / 2 * 5 }, // what the disk's guard considers plenty
		Listen: func() router.Listener { return env.Listen(name) }}
	f.peers = newPeers(func(ctx context.Context, node uint32) (net.Conn, error) { return env.Dial(ctx, node, name) })
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.use(reg.Env())
	f.r = reg.Router()
	f.bucket.system, f.outside.system = f.hub.System(f.bucketSpec()), f.hub.System(f.copiesSpec())
	serves, domains := f.r.Subdomains(func() string {
		if !f.on() {
			return ""
		}
		return "upload"
	})
	scope := reg.Serve(router.ServiceDomain{Name: "files", Serves: serves, Domains: domains})
	reg.Describe(scope, router.Description{Identity: router.Identity{Category: "store", Type: "file", Name: "Files"}}) // XEP-0363 section 4
	reg.HandleIQ(scope, stanza.NSUpload, "request", f.request)
	reg.Advertise(scope, stanza.NSUpload)
	reg.Describe(scope, router.Description{Form: f.limits})
	reg.Watch(state.Files, f.changed)
	reg.Watch(cluster.NodeTable, func(fsm.Change) { f.nodesChanged() })
	reg.OnReload(f.nodesChanged)
	reg.Pipeline.Sent.Add(f.sent)
	reg.OnCallNode(drainQuery, f.answerDrain)
	reg.OnCallNode(reportQuery, f.answerReport)
	reg.OnCallNode(censusQuery, f.answerCensus)
	reg.OnCallNode(scrubQuery, f.answerScrub)
	reg.OnCallNode(whoseQuery, f.answerWho)
	f.scheduleExpiry(reg)
	f.scheduleRescans(reg)
	f.scheduleRetractions(reg)
	f.scheduleWalledRetractions(reg)
	f.scheduleErasedMessages(reg)
	f.scheduleReplicas(reg)
	reg.Schedule(router.Job{Name: "files-bucket", Every: lookEvery, MaxRetry: retryEvery, AfterRestore: true, Wake: f.bucket.poked, Begin: f.bucket.beginSweeping, Step: f.sweep, OwnAlarm: true})
	reg.Schedule(router.Job{Name: "files-copies", Every: lookEvery, MaxRetry: retryEvery, AfterRestore: true, Wake: f.outside.poked, Begin: f.outside.beginCopying, Step: f.copyOut,
		Event: "files_not_copied", OwnAlarm: true})
	reg.Schedule(router.Job{Name: "files-deferred", Every: lookEvery, AfterRestore: true, Step: f.deleteDeferred, Event: "files_deferred_deletion_failed"})
	return nil
}

func (f *Feature) on() bool { return f.r.Live().Bool(enabled) }

func (f *Feature) largest() int64 { return f.r.Live().Int(maxSize) << 20 }

// limits tells clients how large a file may be (XEP-0363 section 4).
func (f *Feature) limits() []byte {
	b := stanza.NewBuilder("").Open("x", stanza.NSData, "type", "result")
	b.Open("field", "", "var", "FORM_TYPE", "type", "hidden").TextElement("value", "", stanza.NSUpload).Close()
	b.Open("field", "", "var", "max-file-size").TextElement("value", "", strconv.FormatInt(f.largest(), 10)).Close()
	return b.Bytes()
}

// request gives a client an address for a file (XEP-0363 section 5).
func (f *Feature) request(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	size, err := strconv.ParseInt(el.Attr("size"), 10, 64)
	owner := iq.From.Bare()
	refuse := func(e *stanza.Error) { c.Reply(iq.ErrorReply(e)) }
	switch {
	case !user.Exists(c.State(), owner.String()):
		refuse(stanza.NewError(stanza.Forbidden, "only local users can upload files"))
		return
	case iq.Type != stanza.TypeGet:
		refuse(stanza.NewError(stanza.BadRequest, "a slot request must be an IQ of type get"))
		return
	case err != nil || size < 0 || el.Attr("filename") == "":
		refuse(stanza.NewError(stanza.BadRequest, "a slot request requires a filename and a size in bytes"))
		return
	case size > f.largest():
		e := stanza.NewError(stanza.NotAcceptable, fmt.Sprintf("the file is larger than %d MB", f.largest()>>20))
		e.Extra = stanza.NewBuilder("").Open("file-too-large", stanza.NSUpload).TextElement("max-file-size", "", strconv.FormatInt(f.largest(), 10)).Bytes()
		refuse(e)
		return
	}
	if err := state.Room(c.State(), owner, size, time.Now()); err != nil {
		c.ReplyFault(iq, err)
		return
	}
	if s := f.shelf.Load(); s != nil && s.Room() < size {
		f.count.full()
		c.ReplyFault(iq, blob.ErrFull)
		return
	}
	if f.inBucket() && !f.canKeep() {
		c.ReplyFault(iq, errBucket)
		return
	}
	base, err := baseURL(f.r.State(), f.r.Node(), owner.Domain)
	if err != nil {
		c.ReplyFault(iq, err)
		return
	}
	s := slot{ID: f.newID(), Owner: owner.String(), Size: size, Type: blob.CleanType(el.Attr("content-type")), Until: time.Now().Add(slotTime).Unix()}
	get := base + Path + s.ID + "/" + url.PathEscape(blob.CleanName(el.Attr("filename")))
	s.Login, _ = f.loginMark(s.Owner)
	b := stanza.NewBuilder("").Open("slot", stanza.NSUpload)
	b.Leaf("put", "", "url", get+"?slot="+f.seal(s)).Leaf("get", "", "url", get)
	c.Reply(iq.Result(b.Bytes()))
}

// changed follows the rows: what is gone goes from the disk, and what this node is to have now is fetched.
func (f *Feature) changed(c fsm.Change) {
	if gone, ok := state.DecodeGone(c); ok {
		if gone.Object != "" {
			f.bucket.drop(gone.Object)
		}
		for _, set := range []*idSet{&f.missing, &f.absentObjects, &f.damagedObjects} {
			set.set(gone.ID, false)
		}
		if s := f.shelf.Load(); s != nil {
			go func() { _ = s.Remove(gone.Copy) }() // else the next look at the disk does
		}
		return
	}
	if c.Before != nil {
		f.poke()
		f.wakeSpread.Send()
	}
	f.mu.Lock()
	f.dropRest(state.Files.KeyOf(c)) // all of it has arrived somewhere
	f.mu.Unlock()
	f.outside.poked.Send()
}

// nodesChanged reacts to a node that joined, left, went down, came up or moved to another site.
func (f *Feature) nodesChanged() {
	f.poke()
	f.wakeSpread.Send()
	f.wakeCensus.Send()
}

func (f *Feature) poke() { f.poked.Send() }
