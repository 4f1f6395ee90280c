package backupstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
)

// LogDir is the directory, next to the backups, of the log archive. Only its segments hold user data, so listing and
// retention need no key.
const LogDir = "muster-log"

const (
	headDir     = LogDir + "/heads"
	baseDir     = LogDir + "/bases"
	verifiedDir = LogDir + "/verified"

	maxDocument = 4 << 20 // bytes of a head or a verification result
)

// Timeline names an unbroken history of both logs: a cluster ID and a number that rises after each gap.
type Timeline string

// NewTimeline returns the timeline that follows previous, which is "" for a cluster's first.
func NewTimeline(clusterID string, previous Timeline) Timeline {
	n, _ := strconv.Atoi(strings.TrimPrefix(string(previous), clusterID+"-"))
	return Timeline(fmt.Sprintf("%s-%06d", clusterID, n+1))
}

// Of reports whether the timeline belongs to a cluster.
func (t Timeline) Of(clusterID string) bool { return strings.HasPrefix(string(t), clusterID+"-") }

// ClusterID returns the ID of the cluster that wrote the timeline.
func (t Timeline) ClusterID() string {
	id, _, _ := strings.Cut(string(t), "-")
	return id
}

func (t Timeline) valid() bool { return t != "" && strings.Trim(string(t), "0123456789abcdef-") == "" }

// Dir returns the directory of the timeline's segments.
func (t Timeline) Dir() string { return LogDir + "/" + string(t) }

// HeadName returns the name of the timeline's head.
func (t Timeline) HeadName() string { return headDir + "/" + string(t) }

// Cut is an index of the control log and one of the message log.
type Cut [2]uint64

// Covers reports whether c is at or after other in both logs.
func (c Cut) Covers(other Cut) bool { return c[0] >= other[0] && c[1] >= other[1] }

// Point is a restore point: a consistent cut with everything that was committed before the second From began, and
// nothing that was committed after the second To ended. Both are Unix times, and usually equal.
type Point struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	Cut  Cut   `json:"cut"`
}

// Time returns the moment that the point restores.
func (p Point) Time() time.Time { return time.Unix(p.From, 0).UTC() }

// Anchor identifies a record by its content. Index and term alone repeat after all nodes were rolled back.
type Anchor struct {
	Index uint64 `json:"index"` // 0: none
	Sum   string `json:"sum"`
}

// Head is the archiving cursor of a timeline. It is replaced after each segment.
type Head struct {
	Start   Cut       `json:"start"` // the first segment follows it
	Started time.Time `json:"started"`
	Gap     string    `json:"gap,omitempty"` // why the previous timeline ended

	Sequence uint64    `json:"sequence"`       // of the last segment; 0: none yet
	ID       uint64    `json:"id"`             // of the last segment
	Last     string    `json:"last,omitempty"` // name of the last segment; earlier releases omit it
	End      Cut       `json:"end"`
	Terms    [2]uint64 `json:"terms"`   // of the records at End
	Anchors  [2]Anchor `json:"anchors"` // the last records with entries
	Point    Point     `json:"point"`   // the last one that End covers
	Node     uint32    `json:"node"`    // the writer
	Written  time.Time `json:"written"`

	Uncopied uint64 `json:"uncopied,omitempty"` // first control log index whose uploaded files may await their copy; 0: none
}

// FilesCopied returns the control log index up to which no uploaded file awaits its copy.
func (h Head) FilesCopied() uint64 {
	if h.Uncopied > 0 {
		return h.Uncopied - 1
	}
	return h.End[0]
}

// ReadHead reads the timeline's head. Fault: NotFound if it is missing or damaged.
func (t Timeline) ReadHead(ctx context.Context, s Store) (h Head, err error) {
	err = readDocument(ctx, s, t.HeadName(), &h)
	return h, err
}

// WriteHead replaces the timeline's head.
func (t Timeline) WriteHead(ctx context.Context, s Store, h Head) error {
	return writeDocument(ctx, s, t.HeadName(), h)
}

// writeDocument stores a line of JSON and a line with its checksum.
func writeDocument(ctx context.Context, s Store, name string, v any) error {
	doc, err := json.Marshal(v)
	if err != nil {
		return err
	}
	doc = fmt.Appendf(doc, "\n%x\n", sha256.Sum256(doc))
	return s.Put(ctx, name, int64(len(doc)), bytes.NewReader(doc))
}

func readDocument(ctx context.Context, s Store, name string, v any) error {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	defer r.Close()
	content, err := io.ReadAll(io.LimitReader(r, maxDocument))
	if err != nil {
		return err
	}
	doc, sum, _ := bytes.Cut(content, []byte("\n"))
	if string(sum) != fmt.Sprintf("%x\n", sha256.Sum256(doc)) || json.Unmarshal(doc, v) != nil {
		return fault.New(fault.NotFound, "backup.open", name, name+" is damaged")
	}
	return nil
}

// Segment is what the name of a log segment says. Each names its predecessor, so concurrent writers create branches
// instead of overwriting each other, and the head selects one.
type Segment struct {
	Timeline     Timeline
	Sequence     uint64
	After        int64 // Unix time of the last restore point before it; 0: none
	Start        Cut   // its records follow this cut
	ID, Previous uint64
}

const segmentFormat = "%010d-%d-%d-%d-%x-%x.seg"

func (g Segment) file() string {
	return fmt.Sprintf(segmentFormat, g.Sequence, g.After, g.Start[0], g.Start[1], g.ID, g.Previous)
}

// Name returns the segment's name in the store.
func (g Segment) Name() string { return g.Timeline.Dir() + "/" + g.file() }

// IndexName returns the name under which a pool indexes the segment's uploaded files.
func (g Segment) IndexName() string { return fmt.Sprintf("log-%010d-%x", g.Sequence, g.ID) }

func (t Timeline) parseSegment(name string) (Segment, bool) {
	g := Segment{Timeline: t}
	_, err := fmt.Sscanf(path.Base(name), segmentFormat, &g.Sequence, &g.After, &g.Start[0], &g.Start[1], &g.ID, &g.Previous)
	return g, err == nil && g.Name() == name
}

// Chain is a sequence of segments. It may have gaps, which Needs finds.
type Chain []Segment

// Chain returns the segments that lead to a head, or for the zero Head to the last segment.
func (t Timeline) Chain(ctx context.Context, s Store, h Head) (Chain, error) {
	return t.listChain(ctx, s, h, func(Object) {})
}

// listChain is Chain that also passes on the listing.
func (t Timeline) listChain(ctx context.Context, s Store, h Head, listed func(Object)) (Chain, error) {
	var all []Segment
	err := s.List(ctx, t.Dir(), false, func(o Object) {
		listed(o)
		if g, ok := t.parseSegment(o.Name); ok && (h.Written.IsZero() || g.Sequence <= h.Sequence) {
			all = append(all, g)
		}
	})
	slices.SortFunc(all, func(a, b Segment) int { return cmp.Or(cmp.Compare(b.Sequence, a.Sequence), cmp.Compare(a.ID, b.ID)) })
	var chain Chain
	sequence, id := h.Sequence, h.ID
	for i, g := range all {
		// Below a missing segment any branch will do.
		if g.ID == id || g.Sequence < sequence || i == 0 && h.Written.IsZero() {
			chain, sequence, id = append(chain, g), g.Sequence-1, g.Previous
		}
	}
	slices.Reverse(chain)
	return chain, err
}

// From returns the part of the chain that a base backup needs.
func (c Chain) From(b Base) Chain {
	for i, g := range slices.Backward(c) {
		if b.Cut.Covers(g.Start) && g.After < b.From {
			return c[i:]
		}
	}
	return c
}
