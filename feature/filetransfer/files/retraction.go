package files

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
)

// A file's download ends when the uploader's message that has it attached is retracted (XEP-0424) or moderated (XEP-0425),
// unless it is still in use (uses.go). The cluster with the message finds the file, and the cluster with the file decides.

const (
	retractMethod rpc.Peer[retractedFile, rpc.None] = "files.retract" // the uploader has retracted the file in a room of the calling cluster

	// settleTime lets the messages just before a retraction reach the transfer log and the archives of peer clusters.
	settleTime = gatherTime + time.Second
)

// Archive reads message archives, including their external part.
type Archive interface {
	ReadView(ctx context.Context, messages fsm.Reader, owner string, work func(context.Context, fsm.Reader) error) error
}

// UseArchive lets the feature find the files of retracted messages. Call it before Setup.
func (f *Feature) UseArchive(a Archive) { f.archive = a }

// retractedFile is a file whose message was retracted, and the request of retractMethod.
type retractedFile struct {
	ID     string    `json:"id"`
	Author string    `json:"author"`
	To     string    `json:"to"` // the message's recipient or room
	Sent   time.Time `json:"sent"`

	versions []message.Message // of the message, if this cluster has it
}

func (f *Feature) isRoom(address string) bool {
	j, err := jid.Parse(address)
	return err == nil && f.r.Resolve(j).Class == router.ServiceJID
}

// isPeerOccupant reports whether a message goes from a peer cluster's user to a room of this cluster.
func (f *Feature) isPeerOccupant(from, to string) bool {
	j, err := jid.Parse(from)
	return err == nil && f.isRoom(to) && f.r.IsPeer(j)
}

// applyRetraction does nothing for a message that retracts no file. m has no Number if it is not stored.
func (f *Feature) applyRetraction(ctx context.Context, m *message.Message) error {
	sender, _ := jid.Parse(m.From) // the zero JID owns no file
	moderated := f.isRoom(m.To) && revision.IsModeration(m)
	if uploads, _ := state.Usage(f.r.State(), sender); uploads == 0 && !moderated && !f.isPeerOccupant(m.From, m.To) {
		return nil
	}

	owner := m.To
	refusedInChat := m.Number == 0 && !f.isRoom(m.To)
	if refusedInChat || message.Archived(f.r.Messages(), m.From, m.Number) {
		owner = m.From
	}

	var versions []message.Message
	err := f.archive.ReadView(ctx, f.r.Messages(), owner, func(ctx context.Context, r fsm.Reader) error {
		view := new(revision.Index).Archive(ctx, r, owner, f.isRoom(owner))
		versions = view.RetractedBy(m)
		return view.Err()
	})
	if err != nil {
		return err
	}

	sent := map[string]time.Time{} // by download key
	for _, version := range versions {
		for _, id := range attachments(&version) {
			sent[id] = version.Time
		}
	}
	if len(sent) == 0 {
		return nil
	}

	if err := pause.For(ctx, min(settleTime, settleTime-time.Since(m.Time))); err != nil {
		return err
	}

	author := m.From
	if moderated {
		author = compliance.PresentName(f.r.State(), versions[0].From, versions[0].Time)
	}
	for _, id := range slices.Sorted(maps.Keys(sent)) {
		retract := f.retractHere
		if _, here := state.Get(f.r.State(), id); !here && f.isPeerOccupant(author, m.To) {
			retract = f.retractOnPeer
		}
		err = errors.Join(err, retract(ctx, retractedFile{id, author, m.To, sent[id], versions}))
	}
	return err
}

func (f *Feature) retractHere(ctx context.Context, x retractedFile) error {
	file, found := state.Get(f.r.State(), x.ID)
	if !found || f.senderOf(file) != x.Author || file.Retracted {
		return nil
	}
	if used, err := f.mayBeInUse(ctx, file, x); used || err != nil {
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
	if err != nil {
		return errSilentPeer(x.Author)
	}

	x.To = f.mesh.MapJID(x.To, true)
	_, err = retractMethod.Call(ctx, f.mesh, remote.peer, x)
	return err
}

func (f *Feature) answerRetract(ctx context.Context, _ string, x retractedFile) (rpc.None, error) {
	return rpc.None{}, f.retractHere(ctx, x)
}

// errSilentPeer replaces faults whose subject may be a download key.
func errSilentPeer(author string) error {
	return fault.New(fault.Unavailable, string(retractMethod), author,
		"a peer cluster does not answer, so a retracted file may still be downloadable; see muster status peer")
}
