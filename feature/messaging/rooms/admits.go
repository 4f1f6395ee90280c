package rooms

import (
	"context"
	"strings"

	"muster/internal/jid"
	"muster/router"
)

const askAdmits = "rooms.admits"

// Admits reports whether a user could join a room with a password, and may read it without joining.
func (f *Feature) Admits(ctx context.Context, room, who jid.JID, password string) (join, read bool, err error) {
	answer, err := f.r.OldCall(ctx, room, askAdmits, []byte(who.Bare().String()+" "+password))
	return err == nil && len(answer) > 0, err == nil && string(answer) == "read", err
}

func (f *Feature) answerAdmits(c *router.Ctx, body []byte, reply func([]byte, error)) {
	name, password, _ := strings.Cut(string(body), " ")
	who, err := jid.Parse(name)
	f.in(c, func(c *router.Ctx, r *room) {
		if err != nil || !r.exists() {
			reply(nil, err)
			return
		}
		a := r.access(c, who)
		switch a.password = password; {
		case a.may(toRead):
			reply([]byte("read"), nil)
		case a.may(toJoin):
			reply([]byte("join"), nil)
		default:
			reply(nil, nil)
		}
	})
}
