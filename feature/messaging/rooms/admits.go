package rooms

import (
	"context"
	"strings"

	"muster/internal/jid"
	"muster/router"
)

// Admits reports whether a user could join a room with a password, and may read it without joining.
func (f *Feature) Admits(ctx context.Context, room, who jid.JID, password string) (join, read bool, err error) {
	answer, err := f.r.Call(ctx, room, askAdmits, who.Bare().String()+" "+password)
	return answer != "", answer == "read", err
}

func (f *Feature) answerAdmits(c *router.Ctx, request string, reply func(string, error)) {
	name, password, _ := strings.Cut(request, " ")
	who, err := jid.Parse(name)
	f.in(c, func(c *router.Ctx, r *room) {
		if err != nil || !r.exists() {
			reply("", err)
			return
		}
		a := r.access(c, who)
		a.password = password
		switch {
		case a.may(ToRead):
			reply("read", nil)
		case a.may(ToJoin):
			reply("join", nil)
		default:
			reply("", nil)
		}
	})
}
