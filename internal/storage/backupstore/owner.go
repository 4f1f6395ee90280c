package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Owner identifies a cluster among those that share a store.
type Owner struct {
	Name, ID string
	Sources  []string // IDs of the clusters that it was restored from
}

// Foreign reports whether a backup is known to belong to another cluster. Only a backup without an owner goes by its name.
func (o Owner) Foreign(b backupfile.File) bool {
	if b.Owner == "" {
		return !b.Taken.IsZero() && !backupfile.Named(b.Name, o.Name)
	}
	wrote := func(id string) bool { return backupfile.Tag(id) == b.Owner }
	return !wrote(o.ID) && !slices.ContainsFunc(o.Sources, wrote)
}

// lineageFormat names the empty object that says that one cluster replaces another, by their tags.
const lineageFormat = "muster-%s-replaces-%s"

// readLineage returns, for each restored cluster, the clusters that it replaces.
func readLineage(ctx context.Context, s Store) (map[string][]string, error) {
	replaced := map[string][]string{}
	err := s.List(ctx, "", false, func(o Object) {
		heir, source, _ := strings.Cut(strings.TrimPrefix(o.Name, "muster-"), "-replaces-")
		if isHex(heir+source) && o.Name == fmt.Sprintf(lineageFormat, heir, source) {
			replaced[heir] = append(replaced[heir], source)
		}
	})
	return replaced, err
}

// WithLineage adds the clusters that the store records as replaced by this one to its sources.
func (o Owner) WithLineage(ctx context.Context, s Store) (Owner, error) {
	replaced, err := readLineage(ctx, s)
	o.Sources = slices.Concat(o.Sources, replaced[backupfile.Tag(o.ID)])
	return o, err
}

// RecordLineage records which clusters this one replaces: its sources, and their earlier restores, whose timelines it
// supersedes. An unconfirmed restored cluster must not call it.
func (o Owner) RecordLineage(ctx context.Context, s Store) error {
	if len(o.Sources) == 0 {
		return nil
	}
	replaced, err := readLineage(ctx, s)
	own := backupfile.Tag(o.ID)
	var missing, earlier []string
	for _, id := range o.Sources {
		if tag := backupfile.Tag(id); !slices.Contains(replaced[own], tag) {
			missing = append(missing, tag)
		}
	}
	for _, heir := range slices.Sorted(maps.Keys(replaced)) {
		if slices.ContainsFunc(replaced[heir], func(tag string) bool { return slices.Contains(missing, tag) }) {
			earlier = append(earlier, heir)
		}
	}
	for _, tag := range append(earlier, missing...) { // in this order, a retry finds the same
		if err == nil {
			err = putEmpty(ctx, s, fmt.Sprintf(lineageFormat, own, tag))
		}
	}
	return err
}

// chronological returns the backups whose time is known, the oldest first.
func chronological(all []backupfile.File) []backupfile.File {
	all = slices.DeleteFunc(slices.Clone(all), func(b backupfile.File) bool { return b.Taken.IsZero() })
	slices.SortFunc(all, func(a, b backupfile.File) int {
		return cmp.Or(a.Taken.Compare(b.Taken), cmp.Compare(a.Owner, b.Owner))
	})
	return all
}

// LatestBackup returns the latest backup of an inventory. It fails unless that backup's cluster owns all others, and if it is Postdated.
func LatestBackup(ctx context.Context, s Store, all []backupfile.File) (name string, err error) {
	if all = chronological(all); len(all) == 0 {
		return "", fault.New(fault.NotFound, "backup", s.String(), s.String()+" contains no backup named muster-CLUSTER-TIME-ID.mbk; name the file")
	}
	latest := all[len(all)-1]
	if Postdated(latest, time.Now()) {
		return "", fault.New(fault.BadRequest, "backup", s.String(), latest.Name+" is dated in the future, so the latest backup is unknown; check this host's clock, or append a file name")
	}
	label, _ := backupfile.Parse(latest.Name)
	o := Owner{Name: label.Cluster, ID: latest.Owner}
	if o, err = o.WithLineage(ctx, s); err != nil || !slices.ContainsFunc(all, o.Foreign) {
		return latest.Name, err
	}
	candidates := map[[2]string]string{}
	for _, b := range all {
		label, _ := backupfile.Parse(b.Name)
		candidates[[2]string{label.Cluster, b.Owner}] = b.Name + " (cluster ID " + cmp.Or(b.Owner, "unknown") + ")"
	}
	return "", fault.New(fault.BadRequest, "backup", s.String(), s.String()+" contains backups of several clusters; append a file name, and add --until TIME or --until latest "+
		"to replay its archived log. The latest of each cluster: "+strings.Join(slices.Sorted(maps.Values(candidates)), ", "))
}
