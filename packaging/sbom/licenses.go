package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// minCoverage is the percentage of a file that must be the text of known licenses. pkg.go.dev requires the same.
const minCoverage = 75

var (
	licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)([.-].*)?$`)
	capital     = regexp.MustCompile(`[A-Z]`)
)

// license is an element of a component's list of licenses. The list does not say whether all apply, or one.
type license struct {
	License spdx `json:"license"`
}

type spdx struct {
	ID string `json:"id"`
}

// moduleDir returns a module's directory in the module cache, whose names spell "A" as "!a".
func moduleDir(cache, path, version string) string {
	return filepath.Join(cache, strings.ToLower(capital.ReplaceAllString(path+"@"+version, "!$0")))
}

// licensesIn identifies the license files of a directory. If it cannot identify all, it warns and returns none.
func licensesIn(dir string) (all []license) {
	ids, err := identify(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, "sbom: a component is listed without a license:", err)
	}
	for _, id := range ids {
		all = append(all, license{spdx{id}})
	}
	return all
}

func identify(dir string) (ids []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() || !licenseFile.MatchString(e.Name()) || filepath.Ext(e.Name()) == ".go" {
			continue
		}
		path := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		found := licensecheck.Scan(text)
		if found.Percent < minCoverage {
			return nil, fmt.Errorf("only %.0f %% of %s is a known license", found.Percent, path)
		}
		for _, m := range found.Match {
			ids = append(ids, m.ID)
		}
	}
	if ids == nil {
		return nil, fmt.Errorf("%s has no license file", dir)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
