package files

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/revision"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// A file's download ends when its uploader retracts (XEP-0424) a message that has it attached, unless another message
// in the uploader's conversations still has: some clients forward a file by attaching the same URL.

const (
	retractMethod = "files.retract" // the uploader has retracted the file in a room of the calling cluster

	uploadSkew = time.Minute // between the times of an upload and of messages, which come from different logs
)

// Archive reads message archives, including their external part.
type Archive interface {
	ReadView(ctx context.Context, messages fsm.Reader, owner string, work func(context.Context, fsm.Reader) error) error
}

// UseArchive lets the feature find the files of retracted messages. Call it before Setup.
func (f *Feature) UseArchive(a Archive) { f.archive = a }

// retractedFile is a file whose message was retracted, and the request of retractMethod.
type retractedFile struct {
	ID     string `json:"id"`
	Author string `json:"author"`

	archive string // the owner of this cluster's archive that has the message; "" on a peer
}

// attachments returns the keys of the files that a message shares (XEP-0066, XEP-0447). A link in its text is none.
func attachments(m *message.Message) []string {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || p.Type == stanza.TypeError {
		return nil
	}

	shared := p.Without(func(ch *stanza.Child) bool { return ch.Space != stanza.NSOOB && ch.Space != "urn:xmpp:sfs:0" })
	return capture.LinkedFiles(shared.Inner)
}

func (f *Feature) isRoom(address string) bool {
	j, err := jid.Parse(address)
	return err == nil && f.r.Resolve(j).Class == router.ServiceJID
}

// applyRetraction does nothing for a message that retracts no file.
func (f *Feature) applyRetraction(ctx context.Context, m *message.Message) error {
	author, _ := jid.Parse(m.From) // the zero JID owns no file
	fromPeer := f.isRoom(m.To) && f.r.IsPeer(author)
	if uploads, _ := state.Usage(f.r.State(), author); uploads == 0 && !fromPeer {
		return nil
	}

	owner := m.To
	if message.Archived(f.r.Messages(), m.From, m.Number) {
		owner = m.From
	}

	var ids []string
	err := f.archive.ReadView(ctx, f.r.Messages(), owner, func(ctx context.Context, r fsm.Reader) error {
		view := new(revision.Index).Archive(ctx, r, owner, f.isRoom(owner))
		for _, version := range view.RetractedBy(m) {
			ids = append(ids, attachments(&version)...)
		}
		return view.Err()
	})
	if err != nil {
		return err
	}

	for _, id := range ids {
		retract := f.retractHere
		if _, here := state.Get(f.r.State(), id); !here && fromPeer {
			retract = f.retractOnPeer
		}
		err = errors.Join(err, retract(ctx, retractedFile{id, m.From, owner}))
	}
	return err
}

func (f *Feature) retractHere(ctx context.Context, x retractedFile) error {
	file, found := state.Get(f.r.State(), x.ID)
	if !found || file.Owner != x.Author || file.Retracted {
		return nil
	}
	if attached, err := f.stillAttached(ctx, x, file.Time); attached || err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, proposeTime)
	defer cancel()
	return f.r.Propose(ctx, state.RetractEntry(x.ID))
}

func (f *Feature) retractOnPeer(ctx context.Context, x retractedFile) error {
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()

	remote, err := f.locateOnPeers(ctx, x.ID, statMethod, readMethod)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil { // without the fault's subject, which is the download key
		return fault.New(fault.Unavailable, retractMethod, x.Author,
			"a peer cluster does not answer, so a retracted file may still be downloadable; see muster status peer")
	}
	if attached, err := f.stillAttached(ctx, x, remote.file.Time); attached || err != nil {
		return err
	}

	request, _ := json.Marshal(x) // texts
	_, err = f.mesh.Call(ctx, remote.peer, retractMethod, request)
	return err
}

func (f *Feature) answerRetract(ctx context.Context, _ string, request []byte) ([]byte, error) {
	var x retractedFile
	if err := json.Unmarshal(request, &x); err != nil || !cluster.AtLeast(f.r.State(), log.RetractedFiles) {
		return nil, err
	}
	return nil, f.retractHere(ctx, x)
}

// stillAttached reports whether a message that is not retracted has the file, in one of the author's archives.
func (f *Feature) stillAttached(ctx context.Context, x retractedFile, uploaded time.Time) (attached bool, err error) {
	for _, owner := range f.archivesOf(x) {
		err = f.archive.ReadView(ctx, f.r.Messages(), owner, func(ctx context.Context, r fsm.Reader) error {
			view := new(revision.Index).Archive(ctx, r, owner, f.isRoom(owner))
			message.Walk(r, message.Range{Owner: owner, Reverse: true}, func(m *message.Message) bool {
				has := bytes.Contains(m.XML, []byte(x.ID)) && slices.Contains(attachments(m), x.ID)
				attached = has && view.Apply(new(*m)) != revision.Retracted
				return !attached && view.Err() == nil && m.Time.After(uploaded.Add(-uploadSkew))
			})
			return view.Err()
		})
		if attached || err != nil {
			break
		}
	}
	return attached, err
}

// archivesOf returns the retraction's archive, the author's own and those of the author's rooms.
func (f *Feature) archivesOf(x retractedFile) []string {
	author, _ := jid.Parse(x.Author) // the server wrote it
	owners := []string{x.Author}
	if x.archive != "" {
		owners = append(owners, x.archive)
	}

	for _, room := range rooms.Affiliated(f.r.State(), author) {
		owners = append(owners, room.JID.String())
	}
	pubsub.Newest(f.r.State(), author, pubsub.BookmarksNode, 0, func(bookmark pubsub.Item) bool {
		if f.isRoom(bookmark.ID) {
			owners = append(owners, bookmark.ID)
		}
		return true
	})

	slices.Sort(owners)
	return slices.Compact(owners)
}
