package files

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/records/ownerless"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
	"muster/router"
	"muster/router/jobs"
)

// A file ends when the last message that has it is erased. The rule is that of a retraction (uses.go), but anybody's link
// counts. No index leads from a file to its messages, so one scan of the messages since the upload serves all waiting files.

const (
	linkedMethod rpc.Peer[uploadTimes, map[string]uses] = "files.linked" // which of these files may a message of the called cluster have?

	scanStep     = 10_000 // messages between two checks for cancellation
	longScan     = 10 * time.Second
	peerScanTime = 15 * time.Minute // for the peer clusters to answer linkedMethod
)

// uploadTimes has the upload time of files by their public ID. It is the request of linkedMethod.
type uploadTimes map[string]time.Time

// erasedMessagesJob ends the files of erased messages.
type erasedMessagesJob struct {
	f        *Feature
	ended    jobs.Signal       // wakes the erasure of the transfer log
	examined map[string]uint64 // download key → ErasedLink.Erased when the file was found in use
	resumes  time.Time         // after a long scan, as archive.max_bytes would otherwise cause one after another
}

func (f *Feature) scheduleErasedMessages(reg *router.Registry) {
	job, wake := &erasedMessagesJob{f: f, ended: jobs.NewSignal()}, jobs.NewSignal()
	reg.Watch(message.ErasedLinks, func(fsm.Change) { wake.Send() })

	logErasure := ownerless.Job("files/log-erasure", f.r, f, user.ErasedTable)
	logErasure.Wake = job.ended
	reg.Schedule(logErasure)
	reg.Schedule(router.Job{Name: "files/erased-messages", Every: time.Hour, MaxRetry: time.Hour, Paced: true, AfterRestore: true, Wake: wake,
		Begin: job.begin, Step: job.step})
}

func (j *erasedMessagesJob) begin() func() {
	j.examined = map[string]uint64{}
	return nil
}

// step withdraws the files whose last message is erased. expire deletes them unless a record or a legal hold needs them.
func (j *erasedMessagesJob) step(ctx context.Context) (more bool, err error) {
	f := j.f
	if f.r.Messages() == nil || time.Now().Before(j.resumes) {
		return false, nil
	}

	links, changed := message.ErasedLinksByFile(f.r.Messages()), map[string]uint64{}
	var gone []string
	for id, all := range links {
		latest := uint64(0)
		for _, link := range all {
			latest = max(latest, link.Erased)
		}

		if hasEnded(f.r.State(), id) {
			gone = append(gone, id)
			delete(j.examined, id)
		} else if j.examined[id] != latest {
			changed[id] = latest
		}
	}

	ids, began := slices.Sorted(maps.Keys(changed)), time.Now()
	files, err := f.unusedHere(ctx, ids, links)
	if err != nil {
		return false, err
	}
	scanned := time.Since(began) // without the wait for peers
	if err := f.dropLinkedOnPeers(ctx, files); err != nil {
		return false, err
	}
	unused := slices.DeleteFunc(ids, func(id string) bool { return files[fileid.Public(id)].IsZero() })

	ending := f.newDeletion()
	ending.withdraw = unused
	if err := ending.commit(ctx); err != nil {
		return false, err
	}
	maps.Copy(j.examined, changed)
	if len(unused) > 0 {
		j.ended.Send()
	}

	slices.Sort(gone)
	for some := range slices.Chunk(append(gone, unused...), message.MaxSweep) {
		if _, err := f.r.MessageLog().Propose(ctx, message.ForgetLinksEntry(some)); err != nil {
			return false, err
		}
	}
	if scanned > longScan {
		j.resumes = time.Now().Add(tendShare * scanned)
	}
	return false, nil
}

// unusedHere returns those of the files that no message of this cluster has, or may have.
func (f *Feature) unusedHere(ctx context.Context, ids []string, links map[string][]message.ErasedLink) (uploadTimes, error) {
	if len(ids) == 0 {
		return nil, nil
	}

	logged := map[string][]string{} // recipients by download key
	state.Trail(f.r.State(), func(e state.Event) bool {
		if e.What == state.Sent && links[e.File] != nil {
			logged[e.File] = append(logged[e.File], e.To)
		}
		return true
	})

	files, keys := uploadTimes{}, map[string]string{}
	for _, id := range ids {
		file, _ := state.Get(f.r.State(), id)
		if slices.ContainsFunc(links[id], func(link message.ErasedLink) bool { return f.isFromOwner(file, link) }) {
			files[fileid.Public(id)], keys[fileid.Public(id)] = file.Time, id
		}
	}

	stored, err := f.usesAnywhere(ctx, files)
	if err != nil {
		return nil, err
	}
	for public, found := range stored {
		id := keys[public]
		sentTo := logged[id]
		for _, link := range links[id] {
			found.First = found.First || link.Sent.Before(files[public].Add(firstMessage))
			if link.To != "" && !f.isRoom(link.To) {
				sentTo = append(sentTo, link.From, link.To)
			}
		}

		// A party that still exists has its copy, although no archive here shows it.
		if found.keep(slices.DeleteFunc(sentTo, f.hasNoCopy)) {
			delete(files, public)
		}
	}
	return files, nil
}

// isFromOwner reports whether the uploader has sent an erased message. Whoever else knows a URL cannot end its file.
func (f *Feature) isFromOwner(file state.File, link message.ErasedLink) bool {
	return link.From == f.senderOf(file) || user.Follow(f.r.State(), link.From, uint64(link.Sent.UnixNano())) == file.Owner
}

// hasNoCopy reports whether a party has no messages outside this cluster's archives: a room or an erased account.
func (f *Feature) hasNoCopy(party string) bool {
	_, erased := user.Erased(f.r.State(), party, time.Now())
	return erased || f.isRoom(party)
}

// usesAnywhere searches all messages of this cluster for links to files. A file that is older than a message which only
// PostgreSQL has counts as attached.
func (f *Feature) usesAnywhere(ctx context.Context, files uploadTimes) (map[string]uses, error) {
	offloaded := func(uploaded time.Time) bool {
		moved, _ := message.Moved(f.r.Messages())
		return moved.Number > 0 && moved.Time.After(uploaded.Add(-uploadSkew))
	}
	var since time.Time // zero: no file needs the scan
	for _, uploaded := range files {
		earliest := since.IsZero() || uploaded.Before(since)
		if earliest && !offloaded(uploaded) {
			since = uploaded
		}
	}

	parties := map[string][][2]string{} // of the messages that link to a file
	from := message.PlaceAt(message.FirstSince(f.r.Messages(), since.Add(-uploadSkew)))
	for more := !since.IsZero(); more && ctx.Err() == nil; {
		scanned := 0
		from, more = message.EachStored(f.r.Messages(), from, func(m *message.Message) bool {
			for key := range fileid.Linked(m.XML) {
				if id := fileid.Public(key); !files[id].IsZero() {
					parties[id] = append(parties[id], [2]string{m.From, m.To})
				}
			}
			scanned++
			return scanned < scanStep
		})
	}

	all, published := map[string]uses{}, f.linkedOutsideMessages(files)
	for id, uploaded := range files {
		if published[id] || offloaded(uploaded) { // also during the scan
			all[id] = uses{Attached: true}
			continue
		}

		q := usesQuery{File: id, Uploaded: uploaded}
		var sentTo []string
		for _, p := range parties[id] {
			q.Archives, sentTo = append(q.Archives, p[:]...), append(sentTo, p[1])
		}
		found, err := f.usesHere(ctx, q)
		if err != nil {
			return nil, err
		}
		found.Attached = found.Attached || found.misses(sentTo) // only an offline queue has that message
		all[id] = found
	}
	return all, ctx.Err()
}

// linkedOutsideMessages returns those of the files to which other content links, such as a pubsub item, a vCard, a room's
// description or an announcement. It searches every table that is neither an index nor a log.
func (f *Feature) linkedOutsideMessages(files uploadTimes) map[string]bool {
	found := map[string]bool{}
	for _, t := range f.r.State().(*fsm.Machine).Tables() {
		p := t.Personal()
		hasContent := p.Ends == "" || p.Ends == fsm.WithAccount && p.Access != fsm.Internal
		if !hasContent || len(files) == 0 {
			continue
		}
		for value := range t.Bytes().Values(f.r.State()) {
			for key := range fileid.Linked(value) {
				found[fileid.Public(key)] = true
			}
		}
	}
	return found
}

// dropLinkedOnPeers removes the files that a peer cluster's message may have. It fails unless every peer answers.
func (f *Feature) dropLinkedOnPeers(ctx context.Context, files uploadTimes) error {
	if f.mesh == nil || len(files) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, peerScanTime)
	defer cancel()

	unreachable, understood := linkedMethod.QueryAll(ctx, f.mesh, files, func(_ string, there map[string]uses) bool {
		maps.DeleteFunc(files, func(id string, _ time.Time) bool { return there[id].Attached })
		return true
	})
	if len(unreachable) > 0 || !understood {
		return fault.New(fault.Unavailable, string(linkedMethod), "",
			"a peer cluster does not answer or runs release 2.0, so the files of erased messages stay downloadable; see muster status peer")
	}
	return nil
}

func (f *Feature) answerLinked(ctx context.Context, _ string, files uploadTimes) (map[string]uses, error) {
	if f.r.Messages() == nil {
		return nil, fault.New(fault.Unavailable, string(linkedMethod), "", "this node has no message store")
	}

	all, err := f.usesAnywhere(ctx, files)
	if err != nil {
		return nil, err
	}
	for id, found := range all {
		all[id] = uses{Attached: found.Attached} // without this cluster's JIDs
	}
	return all, nil
}
