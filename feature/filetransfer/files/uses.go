package files

import (
	"bytes"
	"context"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/revision"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/capture"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
	"muster/router/stanza"
)

// Some clients forward a file by attaching the same URL again. The transfer log says where the uploader has sent it,
// and the archives say what has become of those messages. A message that no archive shows counts as a use.

const (
	usesMethod rpc.Peer[usesQuery, uses] = "files.uses"

	uploadSkew   = time.Minute // between the times of an upload and of messages, which come from different logs
	firstMessage = time.Hour   // after its upload, within which a file is first sent
)

// usesQuery is a search of one cluster's archives, and the request of usesMethod.
type usesQuery struct {
	File     string    `json:"file"`  // the public ID, so that a peer learns no download key
	Owner    string    `json:"owner"` // "": any user's link counts, and not only the owner's attachments
	Uploaded time.Time `json:"uploaded"`
	Archives []string  `json:"archives"` // besides those of the rooms that list the owner

	except []message.Message // these count as retracted
}

// uses is the result of a usesQuery. The search ends once Attached is set.
type uses struct {
	Attached bool     `json:"attached"` // to a message that is not retracted
	First    bool     `json:"first"`    // the file's first message was found
	SentTo   []string `json:"sent_to"`  // recipients and rooms of the messages with its URL
}

func (u *uses) addMessage(q usesQuery, to string, sent time.Time) {
	u.First = u.First || sent.Before(q.Uploaded.Add(firstMessage))
	if !slices.Contains(u.SentTo, to) {
		u.SentTo = append(u.SentTo, to)
	}
}

// keep is the rule for retractions and erasures: it reports whether a file that was sent to these JIDs may still be in use.
func (u *uses) keep(sentTo []string) bool { return u.Attached || !u.First || u.misses(sentTo) }

// misses reports whether no archive has shown the message to one of these JIDs.
func (u *uses) misses(sentTo []string) bool {
	return slices.ContainsFunc(sentTo, func(to string) bool { return !slices.Contains(u.SentTo, to) })
}

// senderOf returns the name that stored messages give a file's owner. A deleted user's files are under an alias, but the
// messages keep the JID until it is reused.
func (f *Feature) senderOf(file state.File) string {
	if name := user.OriginalJID(file.Owner); user.OwnerName(f.r.State(), name) == file.Owner {
		return name
	}
	return file.Owner
}

// mayBeInUse reports whether a message other than the retracted one has, or may have, a file of this cluster attached.
func (f *Feature) mayBeInUse(ctx context.Context, file state.File, x retractedFile) (bool, error) {
	sender := f.senderOf(file)
	sentTo, logged := f.loggedRecipients(file)
	q := usesQuery{
		File:     fileid.Public(file.ID),
		Owner:    sender,
		Uploaded: file.Time,
		Archives: slices.Concat([]string{sender, x.To}, sentTo, f.bookmarkedRooms(file.Owner)),
		except:   x.versions,
	}

	found, err := f.usesHere(ctx, q)
	if found.Attached || err != nil {
		return true, err
	}
	found.addMessage(q, x.To, x.Sent)

	if !logged || f.isPeerRoom(x.To) || slices.ContainsFunc(sentTo, f.isPeerRoom) {
		if err := f.addUsesOnPeers(ctx, q, &found); err != nil {
			return true, err
		}
	}

	return found.keep(sentTo), nil
}

// loggedRecipients returns where a file's owner has sent its URL, and whether the transfer log goes back to the upload.
func (f *Feature) loggedRecipients(file state.File) (sentTo []string, complete bool) {
	r, sender := f.r.State(), f.senderOf(file)
	for _, e := range state.EventsOf(r, file.ID, file.Time.Add(-uploadSkew)) {
		complete = complete || e.What == state.Stored
		if e.What == state.Sent && compliance.PresentName(r, e.Who, e.Time) == sender {
			sentTo = append(sentTo, compliance.PresentName(r, e.To, e.Time))
		}
	}
	return sentTo, complete && f.r.Live().Duration(remembered) > 0
}

func (f *Feature) bookmarkedRooms(owner string) (all []string) {
	who, _ := jid.Parse(owner) // the server wrote it
	pubsub.Newest(f.r.State(), who, pubsub.BookmarksNode, 0, func(bookmark pubsub.Item) bool {
		if f.isRoom(bookmark.ID) || f.isPeerRoom(bookmark.ID) {
			all = append(all, bookmark.ID)
		}
		return true
	})
	return all
}

func (f *Feature) usesHere(ctx context.Context, q usesQuery) (found uses, err error) {
	if isolated, _ := f.r.Isolated(); isolated || f.r.Messages() == nil {
		return found, fault.New(fault.Unavailable, string(usesMethod), q.Owner,
			"this node is partitioned or has no message store, so the file of a deleted message stays downloadable; see muster status")
	}

	owner, _ := jid.Parse(q.Owner) // no room lists the zero JID
	archives := slices.Clone(q.Archives)
	for _, room := range rooms.Affiliated(f.r.State(), owner) {
		archives = append(archives, room.JID.String())
	}
	slices.Sort(archives)

	for _, name := range slices.Compact(archives) {
		err = f.archive.ReadView(ctx, f.r.Messages(), name, func(ctx context.Context, r fsm.Reader) error {
			return f.addUsesIn(ctx, r, name, q, &found)
		})
		if found.Attached || err != nil {
			break
		}
	}
	return found, err
}

// addUsesIn reads an archive back to the upload; of another user's, only the chat with the file's owner.
func (f *Feature) addUsesIn(ctx context.Context, r fsm.Reader, archive string, q usesQuery, found *uses) error {
	in := message.Range{Owner: archive, Reverse: true}
	if archive != q.Owner && !f.isRoom(archive) {
		in.With = q.Owner
	}

	view, link := new(revision.Index).Archive(ctx, r, archive, f.isRoom(archive)), []byte(Path+q.File)
	message.Walk(r, in, func(m *message.Message) bool {
		if bytes.Contains(m.XML, link) {
			has := q.Owner == "" || slices.ContainsFunc(attachments(m), func(key string) bool { return fileid.Matches(key, q.File) })
			excepted := slices.ContainsFunc(q.except, func(e message.Message) bool { return e.Compare(m) == 0 })
			found.Attached = has && !excepted && view.Apply(new(*m)) != revision.Retracted
			found.addMessage(q, m.To, m.Time)
		}
		return !found.Attached && view.Err() == nil && m.Time.After(q.Uploaded.Add(-uploadSkew))
	})
	return view.Err()
}

// attachments returns the keys of the files that a message shares (XEP-0066, XEP-0447). It ignores links in the text.
func attachments(m *message.Message) []string {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || p.Type == stanza.TypeError {
		return nil
	}

	shared := p.Without(func(ch *stanza.Child) bool { return ch.Space != stanza.NSOOB && ch.Space != "urn:xmpp:sfs:0" })
	return capture.LinkedFiles(shared.Inner)
}

func (f *Feature) addUsesOnPeers(ctx context.Context, q usesQuery, found *uses) error {
	if f.mesh == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()

	q.Archives = slices.DeleteFunc(slices.Clone(q.Archives), func(name string) bool { return !f.isPeerRoom(name) })
	unreachable, understood := usesMethod.QueryAll(ctx, f.mesh, q, func(_ string, there uses) bool {
		found.Attached = found.Attached || there.Attached
		found.First = found.First || there.First
		found.SentTo = append(found.SentTo, there.SentTo...)
		return true
	})
	if len(unreachable) > 0 || !understood {
		return errSilentPeer(q.Owner)
	}
	return nil
}

func (f *Feature) answerUses(ctx context.Context, _ string, q usesQuery) (uses, error) {
	for i, name := range q.Archives {
		q.Archives[i] = f.mesh.MapJID(name, false)
	}
	q.Archives = slices.DeleteFunc(q.Archives, func(name string) bool { return !f.isRoom(name) })

	found, err := f.usesHere(ctx, q)
	if err != nil {
		return uses{}, err
	}

	for i, name := range found.SentTo {
		found.SentTo[i] = f.mesh.MapJID(name, true)
	}
	return found, nil
}

func (f *Feature) isPeerRoom(address string) bool {
	j, err := jid.Parse(address)
	return err == nil && f.r.IsPeerService(j)
}
