package main

import (
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// All faults are built into one binary, because each build takes minutes. MUSTER_SIM_FAULT activates one of them.

// A patch has four lines: a comment, a file, the text to remove and the text to insert.
var patchFormat = regexp.MustCompile(`^# .+\n(.+)\n-(.+)\n\+(.*)\n$`)

// faultSwitch is added to each patched package.
const faultSwitch = `package %s

import "os"

var simFault = os.Getenv("MUSTER_SIM_FAULT")

func simChoose[T any](fault string, right, wrong T) T {
	if simFault == fault {
		return wrong
	}
	return right
}
`

// applyPatch edits the file that a patch names. texts holds the edited files by path.
func applyPatch(texts map[string]string, path string) error {
	patch, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := patchFormat.FindStringSubmatch(string(patch))
	if lines == nil {
		return fmt.Errorf("%s must have four lines: # COMMENT, FILE, -OLD and +NEW", path)
	}

	file, right, wrong := lines[1], lines[2], lines[3]
	if texts[file] == "" {
		if err := load(texts, file); err != nil {
			return fmt.Errorf("%s no longer applies: %w", path, err)
		}
	}
	if n := strings.Count(texts[file], right); n != 1 {
		return fmt.Errorf("%s no longer applies: %s has %q %d times instead of once", path, file, right, n)
	}

	name := strings.TrimSuffix(filepath.Base(path), ".patch")
	both := fmt.Sprintf("simChoose(%q, %s, %s)", name, right, wrong)
	if strings.Contains(texts[file], "\t"+right+"\n") { // a statement
		both = fmt.Sprintf("if simFault == %q { %s } else { %s }", name, wrong, right)
	}
	texts[file] = strings.Replace(texts[file], right, both, 1)
	return nil
}

// load adds a source file to texts, and the switch to its package.
func load(texts map[string]string, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	source, err := parser.ParseFile(token.NewFileSet(), file, text, parser.PackageClauseOnly)
	if err != nil {
		return err
	}

	texts[file] = string(text)
	texts[filepath.Join(filepath.Dir(file), "sim_fault.go")] = fmt.Sprintf(faultSwitch, source.Name.Name)
	return nil
}
