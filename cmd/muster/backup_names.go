package main

import (
	"os"
	"slices"
	"strings"
)

// formerFileNames are subcommands of muster backup that release 1.6 took for the file or directory to write.
var formerFileNames = []string{"delete", "expire", "export", "init"}

// asBackupFile rewrites a command line that is invalid for one of those subcommands to what it meant in release 1.6. It
// returns nil unless the directory exists or a passphrase is supplied, so that a forgotten argument still gets its usage text.
func asBackupFile(args []string) []string {
	command := slices.Index(args, "backup")
	at := slices.IndexFunc(args, func(arg string) bool { return slices.Contains(formerFileNames, arg) })
	if command < 0 || at < command {
		return nil
	}
	hasFlag := slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--passphrase-file") })
	if _, err := os.Stat(args[at]); err != nil && !hasFlag && os.Getenv("MUSTER_PASSPHRASE") == "" {
		return nil
	}
	return slices.Replace(slices.Clone(args), at, at+1, "./"+args[at])
}
