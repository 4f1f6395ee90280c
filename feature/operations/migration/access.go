package migration

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/router/stanza"
	"muster/router/userdata"
)

// The answer to a request for access is an export without credentials, followed by what each table's declaration
// (fsm.Personal) and each feature's Kind.Access add.

const (
	accessPosition = "access:" // begins the positions of accessPart
	partRows       = 100_000   // that one part examines
)

// accessPart renders the next part of the kinds with Access. A position is a kind's name and that kind's own position.
func (f *Feature) accessPart(ctx context.Context, u *user.User, after string) (*Part, error) {
	kinds := slices.DeleteFunc(slices.Clone(f.kinds), func(k userdata.Kind) bool { return k.Access == nil })
	name, position, _ := strings.Cut(after, ":")
	at := slices.IndexFunc(kinds, func(k userdata.Kind) bool { return k.Name == name || name == "" })
	if at < 0 {
		return nil, errPosition(after)
	}
	b := stanza.NewBuilder(userdata.NS)
	next, err := kinds[at].Access(ctx, u, b, position)
	out := &Part{XML: string(b.Bytes())}
	if next != "" {
		out.Next = accessPosition + kinds[at].Name + ":" + next
	} else if at+1 < len(kinds) {
		out.Next = accessPosition + kinds[at+1].Name + ":"
	}
	return out, err
}

// UserData implements userdata.Declarer.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "tables", Access: f.writeTables}}
}

// writeTables implements userdata.Kind.Access. A position is a table's name and a key.
func (f *Feature) writeTables(_ context.Context, u *user.User, b *stanza.Builder, after string) (next string, err error) {
	resumed, position, _ := strings.Cut(after, ":")
	from, err := hex.DecodeString(position)
	if err != nil {
		return "", errPosition(after)
	}
	for _, r := range []fsm.Reader{f.r.State(), f.r.Messages()} {
		for _, t := range r.(*fsm.Machine).Tables() {
			p := t.Personal()
			if p.Ends == "" || p.Access == fsm.Internal || resumed != "" && t.Name() != resumed {
				continue
			}
			b.Open("table", userdata.NSAccess, "name", t.Name(), "deleted", string(p.Ends), "withheld", p.Access.Withheld)
			var rest []byte
			if p.Access.Shown {
				rest = f.writeRows(r, t, u, b, from)
			}
			b.Close().Text("\n")
			if rest != nil {
				return t.Name() + ":" + hex.EncodeToString(rest), nil
			}
			resumed, from = "", nil
		}
	}
	return "", nil
}

// writeRows writes a user's rows from a key on, and returns the key at which to continue, or nil.
func (f *Feature) writeRows(r fsm.Reader, t fsm.AnyTable, u *user.User, b *stanza.Builder, from []byte) []byte {
	p, names, examined, size := t.Personal(), compliance.JIDsOf(f.r.State(), *u), 0, 0
	rows := t.Bytes().Range(r).From(from)
	if p.KeyPart == 1 {
		rows = rows.StartingWith(u.Name)
	}

	for key, value := range rows.All() {
		examined++
		if examined > partRows || size > userdata.PartBytes {
			return bytes.Clone(key)
		}
		parts := strings.Split(string(key), "\x00")
		mentions := func(name string) bool { return bytes.Contains(value, []byte(name)) }
		switch {
		case p.KeyPart > len(parts), p.KeyPart > 0 && parts[p.KeyPart-1] != u.Name, p.KeyPart == 0 && !slices.ContainsFunc(names, mentions):
			continue
		}

		row, structured := t.Row(value).(protoreflect.ProtoMessage)
		switch {
		case !structured:
			b.TextElement("row", "", string(value), "key", strings.Join(parts, " "))
		case p.KeyPart > 0:
			writeFields(b.Open("row", "", "key", strings.Join(parts, " ")), row.ProtoReflect())
		case ownerOf(f.r.State(), p, row.ProtoReflect()) == u.Name:
			writeFields(b.Open("row", ""), row.ProtoReflect())
		}
		size += len(key) + len(value)
	}
	return nil
}

// ownerOf returns the present JID of a row's user. A log keeps the JID that its user had at the row's time.
func ownerOf(control fsm.Reader, p fsm.Personal, row protoreflect.Message) string {
	fields := row.Descriptor().Fields()
	name := row.Get(fields.ByTextName(p.Field)).String()
	return compliance.PresentName(control, name, time.Unix(0, row.Get(fields.ByTextName("time")).Int()))
}

// earliestInstant separates times in Unix nanoseconds, from 2006 on, from sizes and counts.
const earliestInstant = 1 << 60

// writeFields writes a row and closes its element. It omits binary fields, which are keys and digests.
func writeFields(b *stanza.Builder, row protoreflect.Message) {
	fields := row.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		switch value := row.Get(field); {
		case !row.Has(field):
		case field.IsList():
			for j := range value.List().Len() {
				writeValue(b, field.TextName(), value.List().Get(j))
			}
		default:
			writeValue(b, field.TextName(), value)
		}
	}
	b.Close()
}

func writeValue(b *stanza.Builder, name string, value protoreflect.Value) {
	switch v := value.Interface().(type) {
	case []byte:
	case protoreflect.Message:
		writeFields(b.Open(name, ""), v)
	default:
		if n, ok := v.(int64); ok && n >= earliestInstant {
			v = time.Unix(0, n).UTC().Format(time.RFC3339)
		}
		b.TextElement(name, "", fmt.Sprint(v))
	}
}
