// Command sbom prints the software bill of materials of Muster's packages, in CycloneDX 1.6 JSON.
//
// Caller: packaging/packages.sh. Invariants: Go modules are read from the built programs, so the list is what was
// linked; the output depends only on the arguments and the files that they name.
package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

type document struct {
	Format       string       `json:"bomFormat"`
	SpecVersion  string       `json:"specVersion"`
	SerialNumber string       `json:"serialNumber"`
	Version      int          `json:"version"`
	Metadata     metadata     `json:"metadata"`
	Components   []component  `json:"components"`
	Dependencies []dependency `json:"dependencies"`
}

type metadata struct {
	Timestamp string    `json:"timestamp"`
	Authors   []named   `json:"authors"`
	Component component `json:"component"`
}

type named struct {
	Name string `json:"name"`
}

type component struct {
	Ref        string     `json:"bom-ref"`
	Type       string     `json:"type"`
	Name       string     `json:"name"`
	Version    string     `json:"version"`
	PURL       string     `json:"purl,omitempty"`
	Hashes     []hash     `json:"hashes,omitempty"`
	Licenses   []license  `json:"licenses,omitempty"`
	Properties []property `json:"properties,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

type license struct {
	Expression string `json:"expression"`
}

type property struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type dependency struct {
	Ref       string   `json:"ref"`
	DependsOn []string `json:"dependsOn"`
}

func main() {
	version := flag.String("version", "", "version of the packages")
	epoch := flag.Int64("epoch", 0, "time of the commit, in seconds since 1970")
	chat := flag.String("chat", "edges/http/chat", "directory of the web chat")
	flag.Parse()
	doc, err := describe(*version, time.Unix(*epoch, 0), *chat, flag.Args())
	if err == nil {
		out := json.NewEncoder(os.Stdout)
		out.SetIndent("", "  ")
		err = out.Encode(doc)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

// describe lists the programs, their Go modules, and the libraries of the web chat.
func describe(version string, at time.Time, chat string, programs []string) (*document, error) {
	root := component{Ref: "muster", Type: "application", Name: "muster", Version: version, Licenses: []license{{"Apache-2.0"}}}
	doc := &document{Format: "CycloneDX", SpecVersion: "1.6", Version: 1,
		Metadata: metadata{at.UTC().Format(time.RFC3339), []named{{"The Muster developers"}}, root}}
	all := map[string]component{}
	add := func(parent string, children []component) {
		d := dependency{Ref: parent}
		for _, c := range children {
			all[c.Ref], d.DependsOn = c, append(d.DependsOn, c.Ref)
		}
		doc.Dependencies = append(doc.Dependencies, d)
	}
	direct, err := chatLibraries(chat)
	if err != nil {
		return nil, err
	}
	for _, path := range programs {
		program, modules, err := readProgram(path, version)
		if err != nil {
			return nil, err
		}
		add(program.Ref, modules)
		direct = append(direct, program)
	}
	add(root.Ref, direct)
	for _, ref := range slices.Sorted(maps.Keys(all)) {
		doc.Components = append(doc.Components, all[ref])
	}
	doc.SerialNumber = serialNumber(doc)
	return doc, nil
}

// serialNumber derives a UUID of version 8 (RFC 9562) from the content.
func serialNumber(doc *document) string {
	id := sha256.Sum256(fmt.Append(nil, *doc))
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80
	return fmt.Sprintf("urn:uuid:%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

func library(kind, name, version string) component {
	purl := "pkg:" + kind + "/" + strings.ReplaceAll(name, "@", "%40") + "@" + strings.ReplaceAll(version, "+", "%2B")
	return component{Ref: purl, Type: "library", Name: name, Version: version, PURL: purl}
}

// readProgram describes a Go program and the modules that are linked into it, including the standard library.
func readProgram(path, version string) (program component, modules []component, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return program, nil, err
	}
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return program, nil, err
	}
	name := filepath.Base(path)
	program = component{Ref: "bin/" + name, Type: "application", Name: name, Version: version,
		Hashes: []hash{{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(content))}}}
	for _, s := range info.Settings {
		if slices.Contains([]string{"GOOS", "GOARCH", "GOFIPS140"}, s.Key) {
			program.Properties = append(program.Properties, property{"muster:build:" + s.Key, s.Value})
		}
	}
	toolchain, _, _ := strings.Cut(strings.TrimPrefix(info.GoVersion, "go"), " ")
	modules = []component{library("golang", "stdlib", toolchain)}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		c := library("golang", m.Path, m.Version)
		c.Properties = []property{{"muster:go.sum", m.Sum}}
		modules = append(modules, c)
	}
	return program, modules, nil
}

// chatLibraries describes the npm packages that are copied to the web chat's directory third_party.
func chatLibraries(chat string) (all []component, err error) {
	var imports map[string]string // import specifier → file
	if err := readJSON(filepath.Join(chat, "third_party", "imports.json"), &imports); err != nil {
		return nil, err
	}
	var manifest struct{ DevDependencies map[string]string }
	if err := readJSON(filepath.Join(chat, "package.json"), &manifest); err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for specifier := range imports {
		names[packageOf(specifier)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		version := manifest.DevDependencies[name]
		if version == "" {
			return nil, fmt.Errorf("the web chat imports %s, which has no version in package.json", name)
		}
		all = append(all, library("npm", name, version))
	}
	return all, nil
}

// packageOf returns the npm package of an import specifier: preact for preact/hooks.
func packageOf(specifier string) string {
	parts := strings.Split(specifier, "/")
	if strings.HasPrefix(specifier, "@") && len(parts) > 1 {
		return parts[0] + "/" + parts[1]
	}
	return parts[0]
}

func readJSON(path string, v any) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(content, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
