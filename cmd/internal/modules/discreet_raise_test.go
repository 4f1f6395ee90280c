package modules_test

import (
	"testing"

	"muster/cmd/internal/modules"
	files "muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// earlierCluster has the file of alice, who was deleted at a cluster version by the release whose newest version is given.
func earlierCluster(t *testing.T, version, newest log.ClusterVersion) (r *fsmtest.Rig, alias string) {
	r = fsmtest.New(t, modules.Control()...)
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: newest}
	r.Must(cluster.InitEntry(cluster.Init{ID: "old", Version: version, Node: node}), config.AddDomainEntry(alice.Domain))
	r.Must(user.CreateEntry(user.User{Name: alice.String()}))
	r.Must(files.PutEntry(files.File{ID: "f", Owner: alice.String(), Digest: make([]byte, 32), Copy: "f", Holders: []uint32{1}}))
	return r, remove(r, alice)
}

func raiseToNewest(r *fsmtest.Rig) {
	r.Must(cluster.StartEntry(1, "2.1.0", log.NewestVersion), cluster.VersionEntry(log.NewestVersion))
}

func restoreAsNewest(r *fsmtest.Rig) {
	node := cluster.Member{Name: "new", ClusterAddr: "new:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "new", Replaces: "old", Node: node}))
}

// rollToNewest is what a node of this release proposes beside release 2.0, and after the rollback period.
func rollToNewest(r *fsmtest.Rig) {
	hide, err := config.HideGroupsEntry()
	if err != nil {
		r.TB.Fatal(err)
	}
	r.Must(cluster.VersionEntry(log.ServingVersion), hide)
	raiseToNewest(r)
}

func downloads(r *fsmtest.Rig) bool {
	f, exists := files.Get(r.M, "f")
	return exists && !f.Orphan && !files.DownloadEnded(r.M, f)
}

func TestUpgradeChangesNoVisibility(t *testing.T) {
	for name, tc := range map[string]struct {
		version, newest log.ClusterVersion
		upgrade         func(*fsmtest.Rig)
		groups          string
		downloads       bool
	}{
		"data of 1.7":                {7, 7, raiseToNewest, "@undecided", false},
		"data of 1.9":                {9, 9, raiseToNewest, "@undecided", false},
		"backup of 1.9":              {9, 9, restoreAsNewest, "@undecided", false},
		"2.0 at version 9":           {9, 10, rollToNewest, "@undecided", true},
		"backup of 2.0 at version 9": {9, 10, restoreAsNewest, "@undecided", true},
		"2.0":                        {10, 10, raiseToNewest, "@contacts", true},
		"backup of 2.0":              {10, 10, restoreAsNewest, "@contacts", true},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := earlierCluster(t, tc.version, tc.newest)
			tc.upgrade(r)

			if groups, _, _ := config.Effective(r.M, "search.groups", 0); groups != tc.groups || downloads(r) != tc.downloads {
				t.Errorf("search.groups is %s, and the deleted user's file downloads: %v", groups, downloads(r))
			}
			r.Verify()
		})
	}
}

func TestLateProposalKeepsTheChosenGroups(t *testing.T) {
	r, _ := earlierCluster(t, 10, 10)
	r.Must(config.SetEntry("search.groups", "Ward", 0))
	hide, err := config.HideGroupsEntry()
	if err != nil {
		t.Fatal(err)
	}

	r.Apply(cluster.VersionEntry(10), hide)
	if groups, _, _ := config.Effective(r.M, "search.groups", 0); groups != "Ward" {
		t.Errorf("search.groups is %s", groups)
	}
}

func TestEndedDownloadReturnsWithItsOwner(t *testing.T) {
	r, alias := earlierCluster(t, 9, 9)
	raiseToNewest(r)

	undelete(r, alias, "")
	if !downloads(r) {
		t.Error("the file of the restored user does not download")
	}
	remove(r, alice)
	if !downloads(r) {
		t.Error("a deletion by this release has ended the download")
	}
}

func TestEndedDownloadExpiresWithItsOwner(t *testing.T) {
	r, alias := earlierCluster(t, 9, 9)
	raiseToNewest(r)

	r.Must(user.EraseEntry(alias))
	_, exists := files.Get(r.M, "f")
	if listed := files.DownloadEnded(r.M, files.File{Owner: alias}); exists || listed {
		t.Errorf("the file exists: %v; its owner is listed: %v", exists, listed)
	}
}
