package backupstore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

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

// chronological returns the backups whose time is known, the oldest first.
func chronological(all []backupfile.File) []backupfile.File {
	all = slices.DeleteFunc(slices.Clone(all), func(b backupfile.File) bool { return b.Taken.IsZero() })
	slices.SortFunc(all, func(a, b backupfile.File) int {
		return cmp.Or(a.Taken.Compare(b.Taken), cmp.Compare(a.Owner, b.Owner))
	})
	return all
}

// LatestBackup returns the latest backup of an inventory. It fails unless that backup's cluster owns all others.
func LatestBackup(ctx context.Context, s Store, all []backupfile.File) (name string, err error) {
	if all = chronological(all); len(all) == 0 {
		return "", fault.New(fault.NotFound, "backup", s.String(), s.String()+" contains no backup named muster-CLUSTER-TIME-ID.mbk; name the file")
	}
	latest := all[len(all)-1]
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
