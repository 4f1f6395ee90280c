package migration

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
	"muster/router/userdata"
)

// The namespaces of XEP-0227.
const (
	nsScram   = "urn:xmpp:pie:0#scram"
	nsArchive = "urn:xmpp:pie:0#mam"
)

// partMessages bounds one part of an archive.
const partMessages = 500

// part renders what follows after: first the account and the declared data, then the pages of each kind, then the messages.
// For a move it renders only the profile.
func (f *Feature) part(ctx context.Context, u *user.User, after string, move bool) (*Part, error) {
	r, who, b := f.r.State(), jid.MustParse(u.Name), stanza.NewBuilder(userdata.NS)
	kinds := slices.DeleteFunc(slices.Clone(f.kinds), func(k userdata.Kind) bool { return move && !k.Profile })
	paged := slices.DeleteFunc(slices.Clone(kinds), func(k userdata.Kind) bool { return k.Pages == nil })
	name, place, _ := strings.Cut(after, ":")
	at := slices.IndexFunc(paged, func(k userdata.Kind) bool { return k.Name == name })
	switch from, err := strconv.Atoi(place); {
	case name == "":
		if !move {
			writeAccount(b, u, asOf(r))
		}
		for _, k := range kinds {
			if err := k.Write(r, who, b); err != nil {
				return nil, err
			}
		}
	case name == "archive":
		next, err := f.writeArchive(ctx, b, who, place)
		if err != nil {
			return nil, err
		}
		return &Part{XML: string(b.Bytes()), Next: next}, nil
	case at < 0 || err != nil || from < 0:
		return nil, errPosition(after)
	default:
		if next := paged[at].Pages(r, who, b, from); next > 0 {
			return &Part{XML: string(b.Bytes()), Next: name + ":" + strconv.Itoa(next)}, nil
		}
	}
	out := &Part{XML: string(b.Bytes())}
	if at+1 < len(paged) {
		out.Next = paged[at+1].Name + ":0"
	} else if !move && f.r.Messages() != nil {
		out.Next = "archive:"
	}
	return out, nil
}

func errPosition(after string) error {
	return fault.New(fault.BadRequest, "user.export", after, "invalid paging position in the user export; start the export again")
}

const stampFormat = "2006-01-02T15:04:05.000000Z"

// ReadArchive returns a page of an archive, including the messages that have moved to the external archive.
func (f *Feature) ReadArchive(ctx context.Context, q message.Query) (page message.Page, err error) {
	if f.external == nil {
		return message.Read(f.r.Messages(), q)
	}
	view, release, err := fsm.Consistent(f.r.Messages())
	if err != nil {
		return page, err
	}
	defer func() { err = cmp.Or(err, release()) }()
	err = f.external.ReadArchive(ctx, view, q.Owner, func(_ context.Context, r fsm.Reader) (err error) {
		page, err = message.Read(r, q)
		return err
	})
	return page, err
}

// writeArchive renders messages after one, and behind the last of them those that wait for the user.
func (f *Feature) writeArchive(ctx context.Context, b *stanza.Builder, who jid.JID, after string) (next string, err error) {
	r, owner := f.r.Messages(), who.String()
	if err := f.r.AwaitSettled(ctx, owner); err != nil {
		return "", err
	}
	page, err := f.ReadArchive(ctx, message.Query{Owner: owner, After: after, Max: partMessages, MaxBytes: userdata.PartBytes})
	if err != nil {
		return "", err
	}
	if len(page.Messages) > 0 {
		b.Open("archive", nsArchive)
		for _, m := range page.Messages {
			if p, err := stanza.ParsePacket(m.XML); err == nil {
				b.Open("result", stanza.NSMAM, "id", m.ID(owner)).Open("forwarded", stanza.NSForward)
				b.Leaf("delay", stanza.NSDelay, "stamp", m.Time.UTC().Format(stampFormat)).Embed(p).Close().Close()
			}
		}
		b.Close()
	}
	if !page.Complete {
		return "archive:" + page.Last, nil
	}
	b.Open("offline-messages", "")
	for _, n := range message.OwnQueue(f.r.State(), r, owner) {
		m, ok := message.ByNumber(r, n)
		if !ok {
			continue
		}
		if p, err := stanza.ParsePacket(m.XML); err == nil && p.Has(stanza.NSDelay, "delay") {
			b.Embed(p)
		} else if err == nil {
			b.Embed(p.With(stanza.NewBuilder("").Leaf("delay", stanza.NSDelay, "from", who.Domain, "stamp", m.Time.UTC().Format(time.RFC3339)).Bytes()))
		}
	}
	b.Close()
	return "", nil
}
