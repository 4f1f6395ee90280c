package files

import (
	"context"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/router"
	"muster/router/stanza"
)

const nsFiles = "urn:muster:files:0"

// withdrawUpload ends the download of a file at its uploader's request. The expiry job deletes it once nothing protects it.
// An IQ get changes nothing: it has the same errors, and returns the time of the upload.
//
// The request names the file because a retraction does not, and the retracted message may be on another server,
// encrypted or in no archive.
func (f *Feature) withdrawUpload(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "only local users can delete files")))
		return
	}

	payload, _ := iq.Payload()
	file, found := state.Get(c.State(), idIn(iq.Element(payload).Attr("url")))
	withdrawal := f.newDeletion()

	switch {
	case !found || file.Orphan:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "this cluster has no such file")))
	case file.Owner != c.User().String():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "only the uploader can delete a file")))
	case !withdrawal.mayWithdraw:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.FeatureNotImplemented,
			"users can delete files from cluster version 6; ask an administrator to delete this one")))
	case iq.Type == stanza.TypeGet:
		uploaded := file.Time.UTC().Format(time.RFC3339)
		c.Reply(iq.Result(stanza.NewBuilder("").Leaf("withdraw", nsFiles, "uploaded", uploaded).Bytes()))
	default:
		withdrawal.withdraw = []string{file.ID} // also under a legal hold, which keeps the bytes and must not be revealed
		commit := func(ctx context.Context) error {
			if err := f.chargeWithdrawal(file); err != nil {
				return err
			}
			return withdrawal.commit(ctx)
		}

		c.Async(commit, func(c *router.Ctx, err error) {
			if err != nil {
				c.ReplyFault(iq, err)
				return
			}
			c.Reply(iq.Result(nil))
		})
	}
}
