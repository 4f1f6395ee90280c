package main

import (
	"strings"
	"testing"
)

func TestBackupToDirectoryNamedLikeASubcommand(t *testing.T) {
	for line, want := range map[string]string{
		"backup export --keep 3 --passphrase-file p":   "./export is not a directory",
		"backup --keep 3 --passphrase-file p init":     "init is not a directory",
		"backup export --keep 3":                       "--keep",
		"backup export source.mbk --passphrase-file p": "backup export",
	} {
		var out strings.Builder
		run(t.Context(), append([]string{"--data", t.TempDir()}, strings.Fields(line)...), strings.NewReader(""), &out, &out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: want %q in %q", line, want, out.String())
		}
	}
}
