package files

import (
	"context"
	"strconv"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/storage/fileid"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer. Files do not move with an account, because their URLs name this cluster.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "files", Access: f.writeAccess}}
}

// writeAccess lists a user's files, without the deleted ones that a legal hold or a record retains.
func (f *Feature) writeAccess(_ context.Context, u *user.User, b *stanza.Builder, _ string) (next string, err error) {
	for _, file := range state.Of(f.r.State(), jid.MustParse(u.Name)) {
		b.Leaf("file", userdata.NSAccess, "id", fileid.Public(file.ID), "name", file.Name, "type", file.Type,
			"bytes", strconv.FormatInt(file.Size, 10), "time", file.Time.UTC().Format(time.RFC3339)).Text("\n")
	}
	return "", nil
}
