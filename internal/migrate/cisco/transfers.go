package cisco

import (
	"cmp"
	"context"
	"encoding/base64"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/migrate"
)

const (
	uploadTolerance = 3 * time.Second // between a file's row of aft_log and its message
	chunkBytes      = 2 << 20         // in Base64, it fits a request of 4 MiB
	minResource     = 16              // characters of a resource name that cannot occur in a stanza by chance
	copyAttempts    = 3               // of one file; an idle SFTP connection takes one
)

// transfer is an upload in aft_log.
type transfer struct {
	at                 time.Time
	sender             string // bare JID; "" if it is not logged
	resource           string // generated; part of the URL in the message
	name, server, path string
}

// source identifies the file in the cluster. It must never change: a repeated import depends on it.
func (t *transfer) source() string {
	if t == nil {
		return ""
	}
	return t.server + ":" + t.path
}

// transferLog has the uploads by bare recipient and file name.
type transferLog map[[2]string][]*transfer

func (im *Import) readTransfers(ctx context.Context) error {
	if im.transfers, im.unlocated = (transferLog{}), map[uint64]*unlocatedFile{}; len(im.Sources.roots) == 0 {
		return nil
	}
	return im.Sources.scan(ctx, aftLog, selection{}, func(r *row) error {
		if r.keyword("method") != "post" || r.word("file_path") == "" {
			return nil
		}
		at, err := im.timeOf(r, "timestampvalue")
		if err != nil {
			return err
		}
		t := &transfer{at: at, resource: r.word("filename"), name: r.word("real_filename"), server: r.keyword("file_server"), path: r.word("file_path")}
		if sender := parseJID(r.word("jid")); sender.Local != "" {
			t.sender = sender.Bare().String()
		}
		key := [2]string{parseJID(r.word("to_jid")).Bare().String(), t.name}
		im.transfers[key] = append(im.transfers[key], t)
		return nil
	})
}

// find returns a message's upload: the one that its URL names, or else the one near in time. ambiguous is true if
// there are several.
func (l transferLog) find(m *message, name string, sent time.Time) (best *transfer, ambiguous bool) {
	from, to := m.from.Bare().String(), m.to.Bare().String()
	for _, t := range l[[2]string{to, name}] {
		switch distance := t.at.Sub(sent).Abs(); {
		case t.sender != "" && t.sender != from && from != to: // a room's own JID stands for an unknown author
		case len(t.resource) >= minResource && strings.Contains(m.stanza, t.resource):
			return t, false
		case distance > uploadTolerance:
		case best != nil && best.source() != t.source():
			ambiguous = true
		default:
			best = t
		}
	}
	if ambiguous {
		return nil, true
	}
	return best, false
}

// locateFile returns the upload of a file message, with the JIDs of the source; nil if there is none.
func (im *Import) locateFile(m *message) *transfer {
	const element = "advanced-file-transfer"
	if !strings.Contains(m.stanza, element) {
		return nil
	}
	packet, _ := xmltree.Parse([]byte(m.stanza), packetLimits) // the node reports an invalid stanza
	name, sent := packet.Value(element, "filename"), m.at
	if name == "" {
		return nil
	}
	if stamp, err := time.Parse(time.RFC3339, packet.Child("delay").Attr("stamp")); err == nil && m.direction == "O" && stamp.Before(sent) {
		sent = stamp
	}
	t, ambiguous := im.transfers.find(m, name, sent)
	key := xxhash.Sum64String(strings.Join([]string{m.from.Bare().String(), m.to.Bare().String(), name, cmp.Or(packet.Attr("id"), sent.Format(time.DateTime))}, "\x00"))
	if _, seen := im.unlocated[key]; t != nil {
		im.unlocated[key] = nil
	} else if !seen {
		im.unlocated[key] = &unlocatedFile{name + " from " + m.label(), ambiguous}
	}
	return t
}

// unlocatedFile is a file message none of whose rows matches aft_log.
type unlocatedFile struct {
	item      string
	ambiguous bool
}

func (im *Import) reportUnlocated(context.Context) error {
	all := slices.DeleteFunc(slices.Collect(maps.Values(im.unlocated)), func(f *unlocatedFile) bool { return f == nil })
	slices.SortFunc(all, func(a, b *unlocatedFile) int { return cmp.Compare(a.item, b.item) })
	for _, f := range all {
		switch {
		case len(im.Sources.roots) == 0 && im.Compare:
			im.skipGoneFile(f.item, "no file server is given, so the file cannot be compared: add aft_log and --files")
		case len(im.Sources.roots) == 0:
			im.warn(migrate.Files, f.item, "no file server is given, so only the file's name is imported: add aft_log and --files")
		case f.ambiguous:
			im.skip(migrate.Files, f.item, "several rows of aft_log match the message: export aft_log with its column filename, or without the wrong row")
		default:
			im.skipGoneFile(f.item, "no row of aft_log matches the message")
		}
	}
	return nil
}

// importFile copies a message's file, and reports whether the cluster has it. Its error ends the import.
func (im *Import) importFile(ctx context.Context, files *fileReader, m *message, owner string) (ok bool, err error) {
	item := m.file.name + " (" + m.file.source() + ") from " + m.label()
	if owner == "" {
		im.skip(migrate.Files, item, "neither the sender nor a member of the room has an account that could own the file", m.from.Bare().String())
		return false, nil
	}
	for range copyAttempts {
		if err = im.copyFile(ctx, files, m.file, owner); ctx.Err() != nil || !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Conflict) {
			break
		}
		files.close()
	}
	switch {
	case err == nil:
		im.imported(migrate.Files, item)
	case err == errGone:
		im.skipGoneFile(item, fault.Public(err))
	case migrate.IsRefusal(err):
		im.skip(migrate.Files, item, fault.Public(err))
	default:
		return false, err
	}
	return err == nil, nil
}

func (im *Import) copyFile(ctx context.Context, files *fileReader, t *transfer, owner string) error {
	content, info, err := files.open(ctx, t)
	if err != nil {
		return err
	}
	defer content.Close()
	if im.readOnly() {
		return nil
	}
	chunk := migrate.FileChunk{Source: t.source(), Owner: owner, Name: t.name, Size: int(info.Size())}
	buffer := make([]byte, min(max(chunk.Size, 0), chunkBytes))
	for {
		n, err := io.ReadFull(content, buffer[:min(len(buffer), max(chunk.Size-chunk.Offset, 0))])
		if err != nil { // retried on a new connection, whose failure tells an outage from a damaged file
			return cmp.Or(context.Cause(ctx), error(fault.New(fault.Conflict, operation, t.path, "the file cannot be read to its end: check the file server, and import again")))
		}
		chunk.Content = base64.StdEncoding.EncodeToString(buffer[:n])
		if err := im.Call.Retry(ctx, operation+"-file", chunk, &struct{}{}); err != nil {
			return err
		}
		if chunk.Offset += n; chunk.Offset >= chunk.Size {
			return nil
		}
	}
}
