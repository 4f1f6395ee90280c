package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// maxScript bounds a script in bytes, before compression: a browser parses all of it at each start.
const maxScript = 513_000

func TestBundleIsCurrent(t *testing.T) {
	files, err := build("..")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != len(entryPoints) {
		t.Fatalf("%d files were built from %d entry points", len(files), len(entryPoints))
	}
	for _, f := range files {
		name := filepath.Base(f.Path)
		if committed, err := os.ReadFile(f.Path); err != nil || !bytes.Equal(committed, f.Contents) {
			t.Errorf("dist/%s is outdated; run `make chat-bundle`", name)
		}
		if len(f.Contents) >= maxScript {
			t.Errorf("dist/%s has %d bytes; the limit is %d", name, len(f.Contents), maxScript)
		}
	}
}
