package backupstore

import (
	"cmp"
	"context"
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
		return generated(b) && !backupfile.Named(b.Name, o.Name)
	}
	wrote := func(id string) bool { return backupfile.Tag(id) == b.Owner }
	return !wrote(o.ID) && !slices.ContainsFunc(o.Sources, wrote)
}

func generated(b backupfile.File) bool { return !backupfile.TimeOf(b.Name).IsZero() }

// lineagePrefix, followed by a source's tag, names the empty object that says that the cluster replaces that source.
func (o Owner) lineagePrefix() string { return "muster-" + backupfile.Tag(o.ID) + "-replaces-" }

func (o Owner) storedSources(ctx context.Context, s Store) (tags []string, err error) {
	err = s.List(ctx, "", false, func(object Object) {
		if tag, ok := strings.CutPrefix(object.Name, o.lineagePrefix()); ok {
			tags = append(tags, tag)
		}
	})
	return tags, err
}

// RecordLineage tells later restores which clusters this one replaces. An unconfirmed restored cluster must not call it.
func (o Owner) RecordLineage(ctx context.Context, s Store) error {
	if len(o.Sources) == 0 {
		return nil
	}
	stored, err := o.storedSources(ctx, s)
	for _, id := range o.Sources {
		if tag := backupfile.Tag(id); err == nil && !slices.Contains(stored, tag) {
			err = s.Put(ctx, o.lineagePrefix()+tag, 0, strings.NewReader(""))
		}
	}
	return err
}

// Inventory returns a store's backups and its catalog. A backup without a tag gets the owner of its timeline.
func Inventory(ctx context.Context, s Store) ([]backupfile.File, Catalog, error) {
	all, err := Backups(ctx, s)
	if err != nil {
		return all, Catalog{}, err
	}
	c, err := ReadCatalog(ctx, s, all)
	owners := map[string]string{}
	for _, b := range c.Bases {
		owners[b.Backup] = backupfile.Tag(b.Timeline.ClusterID())
	}
	for i, b := range all {
		all[i].Owner = cmp.Or(b.Owner, owners[b.Name])
	}
	return all, c, err
}

// chronological returns the backups with generated names, the oldest first.
func chronological(all []backupfile.File) []backupfile.File {
	all = slices.DeleteFunc(slices.Clone(all), func(b backupfile.File) bool { return !generated(b) })
	slices.SortFunc(all, func(a, b backupfile.File) int {
		return cmp.Or(backupfile.TimeOf(a.Name).Compare(backupfile.TimeOf(b.Name)), cmp.Compare(a.Owner, b.Owner))
	})
	return all
}

// expired returns all but the cluster's latest keep backups. Those without an owner are retained while another
// cluster of the same name has backups in the store. Postdated ones are retained, and displace no other.
func (o Owner) expired(all []backupfile.File, keep int, now time.Time) []backupfile.File {
	contested := slices.ContainsFunc(all, func(b backupfile.File) bool { return o.Foreign(b) && backupfile.Named(b.Name, o.Name) })
	ours := slices.DeleteFunc(chronological(all), func(b backupfile.File) bool { return o.Foreign(b) || contested && b.Owner == "" || Postdated(b, now) })
	return ours[:max(0, len(ours)-keep)]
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
	if o.Sources, err = o.storedSources(ctx, s); err != nil || !slices.ContainsFunc(all, o.Foreign) {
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
