package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Base links a full backup to the timeline that continues it. It is stored as the name of an empty object, before the backup.
type Base struct {
	Timeline   Timeline `json:"timeline"`
	Cut        Cut      `json:"cut"`
	From       int64    `json:"from"` // first restorable second, in Unix time
	Files      bool     `json:"-"`    // it includes uploaded files
	Passphrase uint32   `json:"-"`    // keyed fingerprint of its passphrase
	Backup     string   `json:"-"`
}

const baseFormat = "%s %d %d %d %t %x %s"

// Name returns the name of the link in the store.
func (b Base) Name() string {
	return baseDir + "/" + strings.ReplaceAll(fmt.Sprintf(baseFormat, b.Timeline, b.Cut[0], b.Cut[1], b.From, b.Files, b.Passphrase, strings.TrimSuffix(b.Backup, backupfile.Ending)), " ", "_")
}

// Expired reports whether expiry has removed the link and the archived log after the backup, as it does for an old
// manual backup. chain is what remains of the timeline.
func (b Base) Expired(ctx context.Context, s Store, chain Chain) bool {
	if len(chain) == 0 || b.Cut.Covers(chain[0].Start) && chain[0].After < b.From {
		return false
	}
	_, c, err := Inventory(ctx, s)
	return err == nil && len(c.Bases) > 0 && !slices.ContainsFunc(c.Bases, func(o Base) bool { return o.Timeline == b.Timeline && o.From <= b.From })
}

func parseBase(name string) (b Base, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(path.Base(name), "_", " "), baseFormat, &b.Timeline, &b.Cut[0], &b.Cut[1], &b.From, &b.Files, &b.Passphrase, &b.Backup)
	b.Backup += backupfile.Ending
	return b, err == nil && b.Timeline.valid() && b.Name() == name
}

// Catalog lists a store's full backups and timelines. Reading it does not list segments or uploaded files.
type Catalog struct {
	Bases []Base // whose backup exists, the oldest first

	records   []Record
	stored    map[string]bool        // the backups that exist
	checksums map[string][]uint32    // by backup
	receipts  map[string][]Receipt   // by backup
	pools     map[string]Pool        // by backup: where its index is, or noPool; "": unknown
	linked    map[string]time.Time   // by base backup: when its link was written
	broken    map[string]bool        // by backup; set with the ranges
	timelines map[Timeline]time.Time // when the head was written
	dangling  map[Base]time.Time     // links without a backup, and when they were written
}

// readCatalog reads the catalog of a store that holds the given backups.
func readCatalog(ctx context.Context, s Store, backups []backupfile.File) (Catalog, error) {
	c := Catalog{
		stored:    map[string]bool{},
		checksums: map[string][]uint32{},
		receipts:  map[string][]Receipt{},
		pools:     map[string]Pool{},
		linked:    map[string]time.Time{},
		broken:    map[string]bool{},
		timelines: map[Timeline]time.Time{},
		dangling:  map[Base]time.Time{},
	}
	for _, b := range backups {
		c.stored[b.Name] = true
	}
	err := s.List(ctx, baseDir, false, func(o Object) {
		b, ok := parseBase(o.Name)
		if !ok {
			return
		}
		if c.timelines[b.Timeline] = (time.Time{}); c.stored[b.Backup] {
			c.Bases = append(c.Bases, b)
			c.linked[b.Backup] = o.Modified
		} else {
			c.dangling[b] = o.Modified
		}
	})
	if err != nil {
		return c, err
	}
	slices.SortFunc(c.Bases, func(a, b Base) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Name(), b.Name())) })
	return c, s.List(ctx, headDir, false, func(o Object) {
		if t := Timeline(path.Base(o.Name)); t.valid() {
			c.timelines[t] = o.Modified
		}
	})
}

// Timelines returns a cluster's timelines, the oldest first.
func (c Catalog) Timelines(clusterID string) []Timeline {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.timelines)), func(t Timeline) bool { return !t.Of(clusterID) })
}

// BasesOf returns the base backups that a timeline continues, the oldest first. If two nodes start a timeline at once,
// the backup of one may precede the start that prevails.
func (c Catalog) BasesOf(t Timeline, h Head) []Base {
	early := map[string]bool{}
	for _, b := range c.Bases {
		if b.Timeline == t && !b.Cut.Covers(h.Start) {
			early[b.Backup] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Bases), func(b Base) bool { return b.Timeline != t || early[b.Backup] })
}

// BackupsWithRanges is Backups with the restorable time ranges. A range ends at the next base backup, at the end of
// the timeline, or at damage that a verification or an inspection has found.
func BackupsWithRanges(ctx context.Context, s Store) ([]backupfile.File, error) {
	all, _, err := InventoryWithRanges(ctx, s)
	return all, err
}

// InventoryWithRanges is BackupsWithRanges with the catalog.
func InventoryWithRanges(ctx context.Context, s Store) ([]backupfile.File, Catalog, error) {
	all, c, err := Inventory(ctx, s)
	ranges := map[string]*backupfile.Range{}
	for t := range c.timelines {
		if err == nil {
			err = c.addRanges(ctx, s, t, ranges)
		}
	}
	for i := range all {
		all[i].Restorable = ranges[all[i].Name]
	}
	return all, c, err
}

func (c Catalog) addRanges(ctx context.Context, s Store, t Timeline, ranges map[string]*backupfile.Range) error {
	h, err := t.ReadHead(ctx, s)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	verified, err := c.ReadVerification(ctx, s, t.ClusterID())
	for name, d := range verified.Damaged {
		c.broken[name] = d.Broken
	}

	end := h.Point.From
	for _, b := range slices.Backward(c.BasesOf(t, h)) {
		until := end
		if d := verified.Damaged[b.Backup]; d.Broken {
			until = min(until, d.Until.Unix())
		}
		if until >= b.From && ranges[b.Backup] == nil {
			ranges[b.Backup] = &backupfile.Range{From: time.Unix(b.From, 0).UTC(), Until: time.Unix(until, 0).UTC()}
		}
		end = min(end, b.From)
	}
	return err
}

// LogStatus is a node's view of the log archive in one store.
type LogStatus struct {
	Store        string
	Timeline     Timeline // "": not known to continue this node's logs
	Head         Head
	Base         Base // the timeline's latest; zero: none
	Verification Verification

	Unreadable      int64     // uploaded files that this node has not been able to archive
	Copying         time.Time // when the file that this node is archiving was uploaded; zero: none
	Segments, Bytes int64     // that this node has written
	Busy            time.Duration
}
