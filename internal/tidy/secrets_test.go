package tidy

import (
	"go/ast"
	"testing"
)

// secretWriters lists the files that write to the table of secrets, with the passwords or keys that they store.
var secretWriters = map[string]string{
	"cmd/internal/node/operate/certificate_request.go": "the private keys of certificate requests",
	"cmd/internal/node/operate/certificates.go":        "the private keys of server certificates",
	"feature/identity/sso/operations.go":               "the SAML signing key",
	"feature/identity/sso/sp.go":                       "the SAML signing key",
	"feature/operations/acme/record.go":                "the keys of ACME accounts",
	"feature/peering/ca_rotation.go":                   "the key of the peering CA",
	"feature/telephony/cucm/operations.go":             "the AXL password of a CUCM cluster",
	"replication/backup/restore.go":                    "the secrets of a backup",
	"replication/bootstrap.go":                         "the cluster CA's key, and the seed of unknown users' salts",
	"router/env.go":                                    "what its callers store",
	"router/secret/operations.go":                      "the declared secrets",
}

// TestOnlySecretsAreSealed: a diagnosis file redacts every value in the table of secrets, and their number is limited.
func TestOnlySecretsAreSealed(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range load(t).Files {
		if f.Test {
			continue
		}
		for n := range ast.Preorder(f.AST) {
			if !writesSecret(n) {
				continue
			}
			seen[f.Path] = true
			if secretWriters[f.Path] == "" {
				t.Errorf("%s writes to the table of secrets: use cluster.VariableEntry, or name the password or key in secretWriters", f.Path)
			}
		}
	}

	for file := range secretWriters {
		if !seen[file] {
			t.Errorf("%s writes no secret: delete it from secretWriters", file)
		}
	}
}

func writesSecret(n ast.Node) bool {
	selector, ok := n.(*ast.SelectorExpr)
	return ok && (selector.Sel.Name == "SecretEntry" || selector.Sel.Name == "StoreSecret")
}
