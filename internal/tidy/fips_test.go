package tidy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestUnapprovedAlgorithmsAreDeclared: a package that uses an algorithm outside FIPS 140-3 also uses package fips, to
// refuse it or to name an exception.
func TestUnapprovedAlgorithmsAreDeclared(t *testing.T) {
	unapproved := regexp.MustCompile(`^"(crypto/(sha1|md5|des|rc4|dsa)|golang.org/x/crypto/(argon2|scrypt|bcrypt|md4|chacha20.*|ssh))"$`)
	unshipped := []string{"cmd/musterbench", "cmd/internal/exchange", "internal/storage/fileserver/fileservertest"}
	uses, declares := map[string]string{}, []string{"internal/security/fips"}
	for _, f := range load(t).Files {
		if f.Test || within(f.Dir, unshipped) {
			continue
		}
		for _, imp := range f.AST.Imports {
			if unapproved.MatchString(imp.Path.Value) {
				uses[f.Dir] = imp.Path.Value
			} else if imp.Path.Value == `"muster/internal/security/fips"` {
				declares = append(declares, f.Dir)
			}
		}
	}
	for dir, algorithm := range uses {
		if !slices.Contains(declares, dir) {
			t.Errorf("%s imports %s: use fips.Refuse or a fips.Exception", dir, algorithm)
		}
	}
}

func TestFIPSExceptionsAreListed(t *testing.T) {
	guide := read(t, "docs/operator/fips.md")
	exceptions := regexp.MustCompile(`Exception = "(.+)"`).FindAllStringSubmatch(read(t, "internal/security/fips/exceptions.go"), -1)
	if len(exceptions) == 0 {
		t.Fatal("no exceptions were found")
	}
	for _, e := range exceptions {
		if !strings.Contains(guide, "\n| "+e[1]+" |") {
			t.Errorf("docs/operator/fips.md has no row %q", e[1])
		}
	}
}
