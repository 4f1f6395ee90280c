package scenarios_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/filetransfer/files"
	"muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/blob"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
)

// fileCluster is a cluster on a virtual clock whose nodes run their file maintenance.
type fileCluster struct {
	*sender
	stop     map[uint32]func()
	contents map[string]string // by file ID
	random   *rand.Rand
}

// withFiles runs a test on one node per site name; "" is no site.
func withFiles(t *testing.T, sites []string, test func(t *testing.T, c *fileCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fileCluster{newSender(t, uint32(len(sites))), map[uint32]func(){}, map[string]string{}, rand.New(rand.NewPCG(1, 0))}
		for i, site := range sites {
			c.must(cluster.SiteEntry(uint32(i+1), site))
			c.run(uint32(i + 1))
		}
		t.Cleanup(func() {
			for node, stop := range c.stop {
				stop()
				c.links.cut(node)
			}
			c.links.close()
		})
		time.Sleep(10 * time.Second)
		test(t, c)
	})
}

// run starts a node's file service.
func (c *fileCluster) run(node uint32) {
	if err := c.all[node].Begin(); err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var keeping sync.WaitGroup
	keeping.Go(func() { c.all[node].Keep(ctx) })
	c.stop[node] = sync.OnceFunc(func() {
		c.all[node].End()
		cancel()
		keeping.Wait()
	})
}

// crash ends nodes without the cluster having noticed yet.
func (c *fileCluster) crash(nodes ...uint32) {
	for _, node := range nodes {
		c.links.cut(node)
		c.stop[node]()
		c.die(node)
	}
}

func (c *fileCluster) fail(nodes ...uint32) {
	c.crash(nodes...)
	for _, node := range nodes {
		c.down(node)
	}
}

func randomText(random *rand.Rand, size int) string {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte('a' + random.IntN(26))
	}
	return string(b)
}

func (c *fileCluster) upload(node uint32, size int) string {
	c.t.Helper()
	id, name, slot := c.presigned(size)
	content := randomText(c.random, size)
	if err := c.all[node].Receive(c.t.Context(), id, name, slot, int64(size), strings.NewReader(content)); err != nil {
		c.t.Fatal(err)
	}
	c.contents[id] = content
	return id
}

// uploadEverywhere uploads a number of files to each node.
func (c *fileCluster) uploadEverywhere(each int) {
	for node := range c.all {
		for i := range each {
			c.upload(node, i*1000)
		}
	}
}

func (c *fileCluster) row(id string) state.File {
	file, _ := state.Get(c.living().machine, id)
	return file
}

func (c *fileCluster) path(id string) string { return "files/" + id[:2] + "/" + c.row(id).Copy }

// onDisk returns the running nodes whose disks have the right content.
func (c *fileCluster) onDisk(id string) (nodes []uint32) {
	for node, disk := range c.disks {
		if f, err := disk.Open(c.path(id)); err == nil {
			if b, _ := io.ReadAll(f); string(b) == c.contents[id] && !c.nodes[node].dead {
				nodes = append(nodes, node)
			}
			f.Close()
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (c *fileCluster) damage(node uint32, id string, at int64) {
	c.t.Helper()
	f, err := c.disks[node].OpenReadWrite(c.path(id), "test")
	if err == nil {
		defer f.Close()
		_, err = f.WriteAt([]byte{0}, at)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// within waits up to a virtual duration for a condition.
func (c *fileCluster) within(most time.Duration, what string, holds func() bool) {
	c.t.Helper()
	for end := time.Now().Add(most); !holds(); time.Sleep(most / 100) {
		if time.Now().After(end) {
			c.t.Fatalf("not within %v: %s; status %+v", most, what, c.status())
		}
	}
}

// everyFile reports whether each file is on the disks of exactly its holders, and these satisfy a condition.
func (c *fileCluster) everyFile(ok func(nodes []uint32) bool) bool {
	for id := range c.contents {
		if nodes := c.onDisk(id); !ok(nodes) || !slices.Equal(nodes, slices.Sorted(slices.Values(c.row(id).Holders))) {
			return false
		}
	}
	return true
}

func (c *fileCluster) mustServeAll(node uint32) {
	c.t.Helper()
	for id, want := range c.contents {
		if got, err := c.fetchAt(node, id, 0); err != nil || got != want {
			c.t.Fatalf("node %d returns %d of %d bytes: %v", node, len(got), len(want), err)
		}
	}
}

func (c *fileCluster) status() *files.Status { return c.do("file.status", nil).(*files.Status) }

func (c *fileCluster) alarmed(name string) bool {
	for node, f := range c.all {
		if !c.nodes[node].dead && slices.ContainsFunc(f.Alarms(), func(a health.Alarm) bool { return a.Name == name }) {
			return true
		}
	}
	return false
}

// TestDamagedReplica: whichever node and range is asked, the content is right, and the replica is repaired.
func TestDamagedReplica(t *testing.T) {
	const large = 3*blob.BlockSize + 5
	for name, tt := range map[string]struct {
		size, damageAt, from int
		reader               uint32
		noChecksums          bool
	}{
		"small file":             {size: 1000, damageAt: 500, reader: 1},
		"last block":             {size: large, damageAt: large - 1, reader: 1},
		"range":                  {size: large, damageAt: 2*blob.BlockSize + 9, from: 2 * blob.BlockSize, reader: 1},
		"through another node":   {size: large, damageAt: blob.BlockSize, reader: 3},
		"file of an old release": {size: large, damageAt: large - 1, from: large - 2, reader: 1, noChecksums: true},
	} {
		t.Run(name, func(t *testing.T) {
			withFiles(t, []string{"a", "b", "a"}, func(t *testing.T, c *fileCluster) {
				id := c.upload(1, tt.size)
				c.damage(1, id, int64(tt.damageAt))
				if tt.noChecksums {
					if err := c.disks[1].RemoveAll("files/meta"); err != nil {
						t.Fatal(err)
					}
				}
				if got, err := c.fetchAt(tt.reader, id, int64(tt.from)); err != nil || got != c.contents[id][tt.from:] {
					t.Fatalf("%d bytes, %v", len(got), err)
				}
				c.within(10*time.Second, "repair", func() bool { return slices.Equal(c.onDisk(id), []uint32{1, 2}) })
				if !c.alarmed("files-damaged") {
					t.Error("no alarm")
				}
			})
		})
	}
}

func TestAllReplicasDamaged(t *testing.T) {
	withFiles(t, []string{"", ""}, func(t *testing.T, c *fileCluster) {
		apart, same := c.upload(1, 2*blob.BlockSize), c.upload(1, 2*blob.BlockSize)
		c.damage(1, apart, 0)
		c.damage(2, apart, blob.BlockSize)
		c.damage(1, same, blob.BlockSize)
		c.damage(2, same, blob.BlockSize+1)
		if got, err := c.fetchAt(1, same, 0); !fault.Is(err, fault.Unavailable) || got != c.contents[same][:blob.BlockSize] {
			t.Errorf("%d bytes, %v", len(got), err)
		}
		if out := c.do("file.verify", []string{"file=" + apart}).(*files.Verified); out.Failed || len(c.onDisk(apart)) != 2 {
			t.Errorf("replicas that are damaged in different blocks were not repaired: %+v", out)
		}
		c.within(2*time.Minute, "alarms", func() bool { return c.alarmed("files-unavailable") && c.alarmed("files-missing") })
		c.within(2*time.Minute, "the repaired file is not listed", func() bool { return len(c.do("file.problems", nil).(*files.Problems).Files) == 1 })
		if out := c.do("file.problems", nil).(*files.Problems); len(out.Files) != 1 || out.Files[0].ID != same[:12] || out.Files[0].Problem != "unavailable" {
			t.Errorf("%+v", out)
		}
		f, err := c.disks[2].OpenReadWrite(c.path(same), "test")
		if err != nil {
			t.Fatalf("a damaged last replica was deleted: %v", err)
		}
		if _, err := f.WriteAt([]byte(c.contents[same]), 0); err != nil { // from a backup
			t.Fatal(err)
		}
		f.Close()
		c.within(10*time.Minute, "recovery", func() bool {
			return len(c.onDisk(same)) == 2 && !c.alarmed("files-unavailable") && !c.alarmed("files-missing")
		})
	})
}

// TestLostReplicaIsReported: the next command or download notices that the only replica is gone.
func TestLostReplicaIsReported(t *testing.T) {
	for name, notice := range map[string]func(c *fileCluster, id string) bool{
		"file problems": func(c *fileCluster, id string) bool {
			out := c.do("file.problems", nil).(*files.Problems)
			return out.Text == "1 unavailable, 0 under-replicated" && out.Files[0].ID == id[:12]
		},
		"file status": func(c *fileCluster, _ string) bool { return c.status().Failed },
		"download":    func(c *fileCluster, id string) bool { _, err := c.fetchAt(1, id, 0); return err != nil },
	} {
		for _, sites := range [][]string{{""}, {"a", "b", "a"}} {
			t.Run(fmt.Sprint(name, len(sites)), func(t *testing.T) {
				withFiles(t, sites, func(t *testing.T, c *fileCluster) {
					id := c.upload(uint32(len(sites)), 100)
					for _, node := range c.onDisk(id) {
						if err := c.disks[node].Remove(c.path(id)); err != nil {
							t.Fatal(err)
						}
					}
					if !notice(c, id) {
						t.Error("the loss is not reported")
					}
					time.Sleep(5 * time.Second)
					if !c.alarmed("files-unavailable") {
						t.Error("no alarm")
					}
				})
			})
		}
	}
}

func TestSilentNodeIsNotReportedHealthy(t *testing.T) {
	withFiles(t, []string{"", ""}, func(t *testing.T, c *fileCluster) {
		c.upload(1, 100)
		c.crash(2)
		if status, problems := c.status(), c.do("file.problems", nil).(*files.Problems); !strings.Contains(status.Text, "checked on n2") || !strings.Contains(problems.Text, "checked on n2") {
			t.Errorf("%q, %q", status.Text, problems.Text)
		}
	})
}

func TestScrub(t *testing.T) {
	slow.Test(t)
	withFiles(t, []string{"", ""}, func(t *testing.T, c *fileCluster) {
		c.set("files.scrub_rate", "1")
		id := c.upload(1, 4<<20)
		c.damage(2, id, 5)
		c.do("file.verify", nil)
		time.Sleep(3 * time.Second)
		if s := c.status(); len(c.onDisk(id)) != 1 || !strings.HasPrefix(s.Nodes[1].Scrub, "running") {
			t.Errorf("4 MiB were scrubbed in 3 seconds at 1 MiB/s: %+v", s)
		}
		c.within(10*time.Second, "repair after a manual scrub", func() bool { return len(c.onDisk(id)) == 2 })

		c.set("files.scrub_rate", "0")
		c.set("files.scrub_interval", "1h")
		c.damage(1, id, 5)
		if time.Sleep(70 * time.Minute); len(c.onDisk(id)) != 1 {
			t.Error("the scrub ran although it is off")
		}
		c.set("files.scrub_rate", "8")
		c.within(2*time.Minute, "repair after a scheduled scrub", func() bool { return len(c.onDisk(id)) == 2 })
	})
}

// remove drains and removes a node as the operator does, and powers it off.
func (c *fileCluster) remove(node uint32, acceptLoss bool) error {
	err := c.all[1].Drain(c.t.Context(), node, acceptLoss)
	if err == nil {
		c.must(cluster.RemoveEntry(node))
		if !c.nodes[node].dead {
			c.crash(node)
		}
	}
	return err
}

func TestDrain(t *testing.T) {
	withFiles(t, []string{"", "", ""}, func(t *testing.T, c *fileCluster) {
		c.uploadEverywhere(8)
		for id := range c.contents {
			if slices.Equal(c.onDisk(id), []uint32{1, 2}) && c.contents[id] != "" {
				c.damage(1, id, 0) // the replica on node 2 is the last good one
			}
		}
		for _, node := range []uint32{2, 3} {
			if err := c.remove(node, false); err != nil {
				t.Fatal(err)
			}
		}
		c.mustServeAll(1)
		if s := c.status(); s.Failed || s.Files != 24 {
			t.Errorf("%+v", s)
		}
	})
}

func TestDrainOfSeveralNodesAtOnce(t *testing.T) {
	withFiles(t, []string{"", "", ""}, func(t *testing.T, c *fileCluster) {
		c.uploadEverywhere(8)
		var wg sync.WaitGroup
		for _, node := range []uint32{2, 3} {
			wg.Go(func() {
				if err := c.all[node].Drain(t.Context(), node, false); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		c.uploadEverywhere(2) // between the drain and the removal
		c.fail(2, 3)
		c.mustServeAll(1)
	})
}

func TestDrainReportsProgress(t *testing.T) {
	withFiles(t, []string{"", "", ""}, func(t *testing.T, c *fileCluster) {
		c.uploadEverywhere(20)
		c.links.delay.Store(int64(time.Second))
		if err := c.remove(3, false); !fault.Is(err, fault.Overloaded) || !strings.Contains(err.Error(), "being drained") {
			t.Fatal(err)
		}
		progress := func() files.DrainProgress { return c.do("file.drains", nil).(*files.DrainStatus).Drains[0] }
		c.within(time.Minute, "partial progress", func() bool { p := progress(); return p.Running && p.Done > 0 && p.Done < p.Files })
		c.within(10*time.Minute, "the end of the drain", func() bool { return !progress().Running })
		c.links.delay.Store(0)
		if err := c.remove(3, false); err != nil || !c.everyFile(func(nodes []uint32) bool { return len(nodes) == 2 }) {
			t.Errorf("%v, %+v", err, c.status())
		}
	})
}

func TestRemovalRefusesToLoseFiles(t *testing.T) {
	t.Run("the other node cannot store them", func(t *testing.T) {
		withFiles(t, []string{"", ""}, func(t *testing.T, c *fileCluster) {
			c.full.Store(1)
			c.upload(2, 100)
			if err := c.remove(2, false); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "1 file would be lost") || !strings.Contains(err.Error(), "no disk space") {
				t.Fatal(err)
			}
			c.within(2*time.Minute, "alarm", func() bool { return c.alarmed("files-alone") })
			c.full.Store(0)
			if err := c.remove(2, false); err != nil {
				t.Fatal(err)
			}
			c.mustServeAll(1)
		})
	})
	t.Run("the node is dead and the other replica is damaged", func(t *testing.T) {
		withFiles(t, []string{"", ""}, func(t *testing.T, c *fileCluster) {
			c.damage(1, c.upload(1, 1000), 500)
			c.fail(2)
			if err := c.remove(2, false); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "1 file would be lost") {
				t.Fatal(err)
			}
		})
	})
	t.Run("both holders are dead", func(t *testing.T) {
		withFiles(t, []string{"", "", "", ""}, func(t *testing.T, c *fileCluster) {
			lost := 0
			for lost < 2 {
				if id := c.upload(2, 100); slices.Equal(c.onDisk(id), []uint32{2, 3}) {
					lost++
					delete(c.contents, id)
				}
			}
			c.fail(2, 3)
			if err := c.remove(2, false); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "2 files would be lost") || !strings.Contains(err.Error(), "--accept-file-loss") {
				t.Fatal(err)
			}
			for _, node := range []uint32{2, 3} {
				if err := c.remove(node, true); err != nil {
					t.Fatal(err)
				}
			}
			c.within(time.Minute, "re-replication and alarm", func() bool {
				return c.everyFile(func(nodes []uint32) bool { return len(nodes) == 2 }) && c.alarmed("files-unavailable")
			})
			if s := c.status(); s.Unavailable != lost || s.UnderReplicated != 0 {
				t.Errorf("%+v", s)
			}
		})
	})
}

// TestAdoption: after a restore or a rejoin, the rows name node IDs that no longer exist.
func TestAdoption(t *testing.T) {
	withFiles(t, []string{"", "", ""}, func(t *testing.T, c *fileCluster) {
		c.uploadEverywhere(4)
		damaged := c.upload(1, 100)
		var rows []state.File
		for node := range c.all {
			c.stop[node]()
		}
		holders := c.onDisk(damaged)
		c.damage(holders[0], damaged, 0)
		for id := range c.contents {
			rows = append(rows, state.File{ID: id, Holders: []uint32{98, 99}})
		}
		c.must(state.HoldEntry(rows...))
		for node := range c.all {
			c.run(node)
		}
		c.mustServeAll(3)
		c.within(11*time.Minute, "adoption", func() bool { return c.everyFile(func(nodes []uint32) bool { return len(nodes) == 2 }) })
	})
}

func TestOrphansAreRetained(t *testing.T) {
	withFiles(t, []string{""}, func(t *testing.T, c *fileCluster) {
		c.set("files.orphan_retention", "1h")
		const path = "files/ab/abcdef.x"
		if err := c.disks[1].MkdirAll("files/ab", 0o700); err != nil {
			t.Fatal(err)
		}
		f, err := c.disks[1].Create(path, "test")
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		exists := func() bool { _, err := c.disks[1].Stat(path); return err == nil }
		time.Sleep(55 * time.Minute)
		if !exists() || c.status().Nodes[0].Orphans != 1 {
			t.Fatalf("deleted early, or not reported: %+v", c.status())
		}
		c.stop[1]()
		c.run(1) // the retention period survives it
		c.within(20*time.Minute, "deletion", func() bool { return !exists() })
	})
}

// spans reports whether there are two replicas, one on nodes 1 and 2 and one on nodes 3 and 4.
func spans(nodes []uint32) bool { return len(nodes) == 2 && nodes[0] <= 2 && nodes[1] > 2 }

func TestUploadsSurviveASite(t *testing.T) {
	withFiles(t, []string{"b", "b", "a", "a"}, func(t *testing.T, c *fileCluster) {
		c.links.delay.Store(int64(40 * time.Millisecond))
		c.uploadEverywhere(5)
		if !c.everyFile(spans) {
			t.Fatal("an acknowledged file is in one site")
		}
		c.crash(1, 2)
		time.AfterFunc(3*time.Second, func() { c.down(1); c.down(2) })
		for _, most := range []time.Duration{4 * time.Second, time.Second} { // before and after the failure is detected
			begun := time.Now()
			if id := c.upload(3, 100); time.Since(begun) > most || len(c.onDisk(id)) != 2 {
				t.Errorf("stored after %v on nodes %v", time.Since(begun), c.onDisk(id))
			}
		}
		c.mustServeAll(4)
		if s := c.status(); s.UnderReplicated != s.Files || s.Unavailable != 0 {
			t.Errorf("%+v", s)
		}
		c.within(17*time.Minute, "a second replica in the surviving site", func() bool {
			for id := range c.contents {
				if len(c.onDisk(id)) != 2 {
					return false
				}
			}
			return c.alarmed("files-alone")
		})
	})
}

// presigned requests an upload slot through the last node.
func (c *fileCluster) presigned(size int) (id, name, slot string) {
	c.t.Helper()
	id, name, slot, err := c.slot(size)
	if err != nil {
		c.t.Fatal(err)
	}
	return id, name, slot
}

func TestUploadIsRefusedUnlessTheOtherSiteHasIt(t *testing.T) {
	withFiles(t, []string{"a", "a", "b"}, func(t *testing.T, c *fileCluster) {
		id, name, slot := c.presigned(100)
		c.full.Store(3)
		if err := c.all[1].Receive(t.Context(), id, name, slot, 100, strings.NewReader(randomText(c.random, 100))); !fault.Is(err, fault.Unavailable) || !c.alarmed("files-site") {
			t.Fatal(err)
		}
		for node, disk := range c.disks {
			if left, _ := disk.List("files/" + id[:2]); len(left) > 0 {
				t.Errorf("node %d keeps %v", node, left)
			}
		}
	})
}

func TestReplicasFollowSites(t *testing.T) {
	withFiles(t, []string{"", "", "", ""}, func(t *testing.T, c *fileCluster) {
		c.uploadEverywhere(10)
		for i, site := range []string{"a", "a", "b", "b"} {
			c.must(cluster.SiteEntry(uint32(i+1), site))
		}
		c.within(time.Minute, "replicas in both sites", func() bool { return c.everyFile(spans) && !c.status().Failed })
	})
}

func TestBucketObjectsAreVerified(t *testing.T) {
	s, store := newSender(t, 2), buckettest.New(t)
	s.set("files.bucket", store.Address)
	s.set("files.bucket_key", store.Key)
	s.set("files.storage", "bucket")
	content := randomText(rand.New(rand.NewPCG(1, 0)), 2*blob.BlockSize+1)
	id, err := s.send(content)
	if err != nil {
		t.Fatal(err)
	}
	verify := func() *files.Verified { return s.do("file.verify", []string{"file=" + id}).(*files.Verified) }
	if out := verify(); out.Failed {
		t.Errorf("%+v", out)
	}
	store.Damage(blob.BlockSize + 1)
	for node := range s.all { // only node 1 has block checksums
		if got, err := s.fetchAt(node, id, blob.BlockSize); err == nil || got != "" {
			t.Errorf("node %d returns %d bytes, %v", node, len(got), err)
		}
	}
	if out := verify(); !out.Failed || !strings.Contains(fmt.Sprint(out), "checksum mismatch") || s.do("file.status", nil).(*files.Status).Unavailable != 1 {
		t.Errorf("%+v", out)
	}
}
