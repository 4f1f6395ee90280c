package console

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	nethttp "net/http"
	"slices"
	"sync"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/silence"
)

// certificate is a certificate as the page shows it: one line for all nodes that use the same.
type certificate struct {
	adminapi.Certificate
	Nodes []string
	Days  int
	Warn  bool
}

type certificatesPage struct {
	All   []certificate
	Given bool // at least one is not from a node's own files
}

func showCertificates(q *request) error {
	p := q.picture()
	var page certificatesPage
	add := func(node string, list []adminapi.Certificate) {
		for _, c := range list {
			i := slices.IndexFunc(page.All, func(have certificate) bool {
				return have.For == c.For && have.Fingerprint == c.Fingerprint && have.Problem == c.Problem && have.Fingerprint != ""
			})
			if i < 0 {
				i, page.All = len(page.All), append(page.All, certificate{Certificate: c, Days: int(c.NotAfter.Sub(q.c.now()) / (24 * time.Hour)), Warn: c.Problem != ""})
			}
			page.All[i].Nodes = append(page.All[i].Nodes, node)
			page.Given = page.Given || c.Given
		}
	}
	for _, n := range p.Nodes {
		f, ok := p.FiguresOf(n.Name)
		switch {
		case ok && f.Certificates != nil:
			add(n.Name, f.Certificates)
		case n.Name == q.c.o.Node:
			add(n.Name, p.Status.Certs)
		default:
			silence.Note(q.Context(), n.Name)
		}
	}
	slices.SortStableFunc(page.All, func(a, b certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return q.page("certificates", page)
}

func reloadCertificates(q *request) error {
	_, err := execute(q, adminapi.OpCertsReload, operation.None{})
	q.c.watch.renew()
	if err != nil {
		return q.again(showCertificates, err)
	}
	return q.done(Root+"certificates", "certs.reloaded", q.c.o.Node)
}

func forgetCertificate(q *request) error {
	_, err := execute(q, adminapi.OpCertsForget, adminapi.OnNode{})
	q.c.watch.renew()
	if err != nil {
		return q.again(showCertificates, err)
	}
	return q.done(Root+"certificates", "certs.forgotten")
}

// Limits of certificates that wait for a person's word.
const (
	handedKept = 8
	handedFor  = 15 * time.Minute
)

// handed is a certificate that was uploaded and does not count yet. Its key stays in this node's memory, for a while.
type handed struct {
	ID, By  string
	At      time.Time
	New     adminapi.NewCertificate
	Checked adminapi.CheckedCertificate
}

// handedOver are those of this node, the latest last.
type handedOver struct {
	mu  sync.Mutex
	all []handed
}

func (h *handedOver) add(one handed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clean()
	h.all = append(h.all, one)
	h.all = slices.Clone(h.all[max(0, len(h.all)-handedKept):])
	time.AfterFunc(handedFor+time.Second, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.clean()
	})
}

func (h *handedOver) clean() {
	h.all = slices.DeleteFunc(h.all, func(one handed) bool { return time.Since(one.At) > handedFor })
}

// get returns what somebody uploaded; nobody else gets at it.
func (h *handedOver) get(id, by string) (handed, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clean()
	i := slices.IndexFunc(h.all, func(one handed) bool { return one.ID == id && one.By == by })
	if i < 0 {
		return handed{}, false
	}
	return h.all[i], true
}

func (h *handedOver) drop(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = slices.DeleteFunc(h.all, func(one handed) bool { return one.ID == id })
}

func newCertificate(q *request) error {
	names := []string{}
	for _, name := range q.nodeNames() {
		names = append(names, name)
	}
	slices.Sort(names)
	return q.page("newcertificate", names)
}

// uploadCertificate reads the files and shows what they hold. Nothing counts before that was seen.
func uploadCertificate(q *request) error {
	c := adminapi.NewCertificate{Passphrase: q.FormValue("passphrase"), Node: q.FormValue("node")}
	var err error
	if c.File, c.Certificate, err = q.uploaded("cert"); err == nil && c.File == "" {
		err = fault.New(fault.BadRequest, "certs.install", "", q.texts.say("newcert.nofile"))
	}
	if err == nil {
		c.KeyFile, c.Key, err = q.uploaded("key")
	}
	if err == nil {
		_, c.Chain, err = q.uploaded("chain")
	}
	var checked adminapi.CheckedCertificate
	if err == nil {
		checked, err = execute(q, adminapi.OpCertsCheck, adminapi.Body[adminapi.NewCertificate]{Body: c})
	}
	if err != nil {
		return q.again(newCertificate, err)
	}
	id := make([]byte, 8)
	_, _ = rand.Read(id) // never fails
	one := handed{ID: hex.EncodeToString(id), By: q.who.User, At: time.Now(), New: c, Checked: checked}
	q.c.handed.add(one)
	return q.leave(Root + "certificates/new/" + one.ID)
}

// uploaded returns a file of the form; name "" if none was chosen.
func (q *request) uploaded(field string) (name string, content []byte, err error) {
	file, head, err := q.FormFile(field)
	if errors.Is(err, nethttp.ErrMissingFile) || errors.Is(err, nethttp.ErrNotMultipart) {
		return "", nil, nil
	}
	if err != nil {
		return "", nil, err
	}
	defer file.Close()
	content, err = io.ReadAll(file)
	return head.Filename, content, err
}

type handedPage struct {
	handed
	Days   int
	Usable bool // it is valid now
	Used   []certificate
}

func showHanded(q *request) error {
	one, ok := q.c.handed.get(q.PathValue("id"), q.who.User)
	if !ok {
		return fault.New(fault.NotFound, "certs.install", "", q.texts.say("newcert.gone"))
	}
	now := q.c.now()
	return q.page("handed", handedPage{handed: one, Days: int(one.Checked.NotAfter.Sub(now) / (24 * time.Hour)),
		Usable: !now.Before(one.Checked.NotBefore) && now.Before(one.Checked.NotAfter)})
}

func installCertificate(q *request) error {
	one, ok := q.c.handed.get(q.PathValue("id"), q.who.User)
	if !ok {
		return showHanded(q)
	}
	one.New.Anyway = q.PostFormValue("anyway") != ""
	_, err := execute(q, adminapi.OpCertsInstall, adminapi.Body[adminapi.NewCertificate]{Body: one.New})
	q.c.watch.renew()
	if err != nil {
		return q.again(showHanded, err)
	}
	q.c.handed.drop(one.ID)
	if one.New.Node != "" {
		return q.done(Root+"certificates", "newcert.doneone", one.New.Node)
	}
	return q.done(Root+"certificates", "newcert.done")
}
