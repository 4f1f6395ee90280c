package backupstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// lineageFormat names the empty object that says that one cluster replaces another, by their tags.
const lineageFormat = "muster-%s-replaces-%s"

// readLineage returns, for each restored cluster, the clusters that it was restored from.
func readLineage(ctx context.Context, s Store) (map[string][]string, error) {
	sources := map[string][]string{}
	err := s.List(ctx, "", false, func(o Object) {
		heir, source, _ := strings.Cut(strings.TrimPrefix(o.Name, "muster-"), "-replaces-")
		if isHex(heir+source) && o.Name == fmt.Sprintf(lineageFormat, heir, source) {
			sources[heir] = append(sources[heir], source)
		}
	})
	return sources, err
}

// RecordLineage tells later restores which clusters this one replaces. An unconfirmed restored cluster must not call it.
func (o Owner) RecordLineage(ctx context.Context, s Store) error {
	if len(o.Sources) == 0 {
		return nil
	}
	stored, err := readLineage(ctx, s)
	for _, id := range o.Sources {
		if own, tag := backupfile.Tag(o.ID), backupfile.Tag(id); err == nil && !slices.Contains(stored[own], tag) {
			err = putEmpty(ctx, s, fmt.Sprintf(lineageFormat, own, tag))
		}
	}
	return err
}

// WithLineage adds the sources that the store records, and other restores of them that have stored nothing since this
// cluster's first backup. That does not prove that they have stopped, so expiry does not use it.
func (o Owner) WithLineage(ctx context.Context, s Store) (Owner, error) {
	lineage, err := readLineage(ctx, s)
	own := backupfile.Tag(o.ID)
	if o.Sources = slices.Concat(o.Sources, lineage[own]); err != nil || len(lineage) < 2 {
		return o, err
	}
	first, last, err := activePeriods(ctx, s)
	for heir, sources := range lineage {
		related := slices.ContainsFunc(sources, func(tag string) bool { return slices.Contains(lineage[own], tag) })
		if related && !last[heir].After(first[own]) {
			o.Sources = append(o.Sources, heir)
		}
	}
	return o, err
}

// activePeriods returns the first and the last moment that each cluster has stored, by tag.
func activePeriods(ctx context.Context, s Store) (first, last map[string]time.Time, _ error) {
	first, last = map[string]time.Time{}, map[string]time.Time{}
	all, c, err := Inventory(ctx, s)
	for _, b := range chronological(all) {
		if last[b.Owner] = b.Taken; first[b.Owner].IsZero() {
			first[b.Owner] = b.Taken
		}
	}
	for t := range c.timelines {
		h, err := t.ReadHead(ctx, s)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, nil, err
		}
		if tag := backupfile.Tag(t.ClusterID()); h.Point.Time().After(last[tag]) {
			last[tag] = h.Point.Time()
		}
	}
	return first, last, err
}
