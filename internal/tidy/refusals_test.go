package tidy

import (
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/phrase"
)

// TestRefusalsAreStored: each text that fault.Reword replaces is still in the source. Rewording it there would make releases diverge.
func TestRefusalsAreStored(t *testing.T) {
	var all strings.Builder
	for _, dir := range []string{"edges", "feature", "fsm", "internal/storage", "monitor"} {
		err := filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
			if err == nil && filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") {
				all.WriteString(read(t, strings.TrimPrefix(path, "../../")))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range fault.Refusals {
		for part := range strings.SplitSeq(r.Stored, "%s") {
			if !strings.Contains(all.String(), strings.Trim(strconv.Quote(part), `"`)) {
				t.Errorf("%q is no longer in the source; a handler's error text must not change", r.Stored)
			}
		}
		if phrase.Compile(r.Stored).Args() != phrase.Compile(r.Shown).Args() {
			t.Errorf("%q and %q differ in their arguments", r.Stored, r.Shown)
		}
	}
}

// textErrors is the number of errors that fsm and the state packages store as text. Lower it when one is removed.
const textErrors = 268

// TestNewLogErrorsAreDeclared keeps fault.Refusals from growing: a declared error needs no row there to be reworded.
func TestNewLogErrorsAreDeclared(t *testing.T) {
	n := 0
	for _, f := range load(t).Files {
		if !f.Test && (top(f.Dir) == "fsm" || isState(f.Dir)) {
			n += strings.Count(read(t, f.Path), "fault.New(")
		}
	}
	if n != textErrors {
		t.Errorf("fsm and the state packages call fault.New %d times instead of %d; create a new error with fault.Declare", n, textErrors)
	}
}
