package main

import (
	"archive/zip"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
)

// TestDiagnose: there is a file also where no node runs, and with a node it has the node's word.
func TestDiagnose(t *testing.T) { nodetest.Run(t, testDiagnose) }

func testDiagnose(t *testing.T) {
	p := newPlace(t, "first")
	names := func(file string) string {
		r, err := zip.OpenReader(file)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		all := ""
		for _, f := range r.File {
			all += f.Name + " "
		}
		return all
	}
	dead, alive := filepath.Join(p.dir, "dead.zip"), filepath.Join(p.dir, "alive.zip")
	contains(t, p.must("diagnose", dead, "--log", p.config), "there is no data directory", "dead.zip. It contains no passwords")
	contains(t, names(dead), "README.txt", "here/no-answer.txt", "here/musterd.yaml", "here/data-folder.txt", "here/log.txt")
	p.fails(fault.Conflict, "cannot write", "diagnose", dead)
	p.must("cluster", "init", "--domain", "x.test")
	p.start()
	p.must("diagnose", alive)
	if got := names(alive); !strings.Contains(got, "first/status.json") || strings.Contains(got, "no-answer") {
		t.Error(got)
	}
}
