package testbed

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDataDirectory(t *testing.T) {
	dir := t.TempDir()
	lock, err := claim(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := claim(dir); err == nil {
		t.Error("locked twice")
	}
	if _, err := claim(filepath.Dir(dir)); err == nil {
		t.Error("claimed a directory with other files")
	}

	if err := os.WriteFile(filepath.Join(dir, datasetFile), []byte(`{"rosters":"ring"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (Bed{Dataset: map[string]string{"rosters": "ring"}}).prepare(t.Context(), dir); err != nil {
		t.Errorf("not reused: %v", err)
	}
	if err := (Bed{Dataset: map[string]string{"rosters": "scattered"}}).prepare(t.Context(), dir); err == nil {
		t.Error("reused with other parameters")
	}
}
