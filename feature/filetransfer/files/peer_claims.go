package files

import (
	"context"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
)

// The records and legal holds of a peer cluster may cover a file that is stored here. Every peer is therefore asked
// before a file is deleted, and the file stays until all have answered.

const (
	claimsMethod rpc.Peer[[]claimedFile, claimsAnswer] = "files.claims"

	maxClaims  = 500 // files in one call
	claimsLast = time.Hour
)

// claimedFile is an element of a call of claimsMethod. It has the public ID, so that the peer learns no download key.
type claimedFile struct {
	ID    string `json:"id"`
	Owner string `json:"owner,omitempty"`
}

// claimed names a deleted owner by their JID, because the peer does not know the alias.
func claimed(f state.File) claimedFile {
	return claimedFile{fileid.Public(f.ID), user.OriginalJID(f.Owner)}
}

// claimsAnswer has the public IDs of the files that a cluster requires.
type claimsAnswer struct {
	Held     []string `json:"held,omitempty"`
	Attached []string `json:"attached,omitempty"`
}

// claims is what the peers require, by public ID. Only claims are remembered: a file is never deleted on an old answer.
type claims struct {
	f      *Feature
	since  time.Time
	known  map[string]compliance.Reason
	silent bool // a peer has not answered, and is not waited for again until the next round
}

func (f *Feature) newClaims() *claims {
	return &claims{f: f, since: time.Now(), known: map[string]compliance.Reason{}}
}

// nextRound asks silent peers again, and all about their claims once these are old.
func (c *claims) nextRound() {
	if c.silent = false; time.Since(c.since) >= claimsLast {
		*c = *c.f.newClaims()
	}
}

// ask returns the files as items for a Guard, with the peers' claims.
func (c *claims) ask(ctx context.Context, files ...state.File) []compliance.Item {
	items := make([]compliance.Item, len(files))
	var open []int
	for i, file := range files {
		items[i] = itemOf(file)
		if items[i].Claim = c.known[fileid.Public(file.ID)]; items[i].Claim == compliance.Deletable {
			open = append(open, i)
		}
	}
	if c.f.mesh == nil {
		return items
	}
	for some := range slices.Chunk(open, maxClaims) {
		var asked []claimedFile
		for _, i := range some {
			asked = append(asked, claimed(files[i]))
		}
		c.silent = c.silent || !c.call(ctx, asked)
		for j, i := range some {
			if items[i].Claim = c.known[asked[j].ID]; items[i].Claim == compliance.Deletable && c.silent {
				items[i].Claim = compliance.Unconfirmed
			}
		}
	}
	return items
}

// call reports whether all peers have answered.
func (c *claims) call(ctx context.Context, asked []claimedFile) bool {
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	return claimsMethod.CallAll(ctx, c.f.mesh, asked, func(_ string, answer claimsAnswer) bool {
		for _, id := range answer.Attached {
			if c.known[id] != compliance.OnHold {
				c.known[id] = compliance.Attached
			}
		}
		for _, id := range answer.Held {
			c.known[id] = compliance.OnHold
		}
		return true
	})
}

// refuseRemoval returns a Conflict if files stay stored only for a peer, so that its removal would delete them.
func (f *Feature) refuseRemoval(ctx context.Context, peerID string) error {
	var withdrawn []claimedFile
	guard, name := f.deletionGuard(), f.mesh.PeerName(peerID)
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Orphan && guard.Keeps(itemOf(file), compliance.Removal) == compliance.Deletable {
			withdrawn = append(withdrawn, claimed(file))
		}
		return true
	})
	refuse := func(why, remedy string) error {
		return fault.New(fault.Conflict, "peer.remove", name, name+" is not removed: "+why+". "+remedy+", or run muster peer remove "+name+" --accept-file-loss")
	}
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	required := 0
	for asked := range slices.Chunk(withdrawn, maxClaims) {
		answer, err := claimsMethod.Call(ctx, f.mesh, peerID, asked)
		if err != nil {
			return refuse("it does not say whether its compliance records or legal holds require any of "+plural.Count(len(withdrawn), "withdrawn file", "withdrawn files"), "Reconnect or upgrade it")
		}
		required += len(answer.Held) + len(answer.Attached)
	}
	if required == 0 {
		return nil
	}
	return refuse("that would delete "+plural.Count(required, "file", "files")+" that its compliance records or legal holds require", "Have its compliance officers export them first")
}

// answerClaims tells a peer which of its files this cluster's records and holds cover.
func (f *Feature) answerClaims(_ context.Context, _ string, asked []claimedFile) (answer claimsAnswer, _ error) {
	if len(asked) > maxClaims {
		return answer, fault.New(fault.BadRequest, string(claimsMethod), "", "a peer cluster sent a malformed request about files that compliance records require; check that both clusters run compatible releases")
	}
	if isolated, _ := f.r.Isolated(); isolated || f.r.Messages() == nil {
		return answer, fault.New(fault.Unavailable, string(claimsMethod), "", "this node does not have the current compliance record, because it is partitioned or has no message store; check the node with muster status")
	}
	guard := f.deletionGuard()
	for _, file := range asked {
		switch reason := guard.Keeps(itemOf(state.File{ID: fileid.Public(file.ID), Owner: file.Owner}), compliance.Removal); reason {
		case compliance.Deletable:
		case compliance.OnHold:
			answer.Held = append(answer.Held, file.ID)
		case compliance.Attached:
			answer.Attached = append(answer.Attached, file.ID)
		default:
			return answer, fault.New(fault.Unavailable, string(claimsMethod), "", string(reason))
		}
	}
	return answer, nil
}
