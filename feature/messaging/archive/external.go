package archive

import (
	"context"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/internal/jid"
)

// External is the archive that old messages move to.
type External interface {
	// ReadArchive runs work with a reader for which the owner's archive continues there, or with r itself if it does not.
	// If the external archive fails, work's context ends and the result is a retryable fault. r must be consistent.
	ReadArchive(ctx context.Context, r fsm.Reader, owner string, work func(ctx context.Context, r fsm.Reader) error) error
	// Continues reports whether an owner's archive may continue there. It does no I/O.
	Continues(r fsm.Reader, owner string) bool
}

// UseExternal makes archives continue in x. Call it before Setup.
func (f *Feature) UseExternal(x External) *Feature {
	f.external = x
	return f
}

// IsEmpty reports whether an archive has no message, neither in the message log nor in the external archive.
func (f *Feature) IsEmpty(ctx context.Context, messages fsm.Reader, owner jid.JID) (empty bool, err error) {
	err = f.ReadView(ctx, messages, owner.String(), func(ctx context.Context, r fsm.Reader) error {
		_, _, has := message.Ends(r, owner.String())
		empty = !has
		return ctx.Err()
	})
	return empty && err == nil, err
}
