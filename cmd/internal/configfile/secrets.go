package configfile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/router/secret"
)

// stored is the reference to the value that the cluster already has.
const stored = "stored"

// Reference says where the CLI finds a secret. With neither field, it refers to the stored value.
type Reference struct {
	File string `yaml:"file"` // its first line is the secret
	Env  string `yaml:"env"`

	value string
}

// UnmarshalYAML rejects a literal secret without repeating it.
func (r *Reference) UnmarshalYAML(node *yaml.Node) error {
	type fields Reference
	if node.Value != stored && (Decode(node, (*fields)(r)) != nil || (r.File == "") == (r.Env == "")) {
		return errors.New("a secret must be a reference: {file: PATH} or {env: VARIABLE}")
	}
	return nil
}

// MarshalYAML never reveals the value.
func (Reference) MarshalYAML() (any, error) { return stored, nil }

// References returns the file's references to files and environment variables, by secret name.
func References(text string) (map[string]Reference, error) {
	file, found := parse(text)
	if file[secrets.name] == nil || isNull(file[secrets.name]) {
		return nil, found.err()
	}
	unresolved := section[Reference]{name: secrets.name, canonical: knownSecret}
	all, _ := unresolved.decode(nil, file[secrets.name], &found)
	maps.DeleteFunc(all, func(_ string, r Reference) bool { return r == Reference{} })
	return all, found.err()
}

func knownSecret(_ *session, name *string, _ *Reference) error {
	if _, ok := secret.All()[*name]; !ok {
		return errors.New("unknown secret; valid names: " + strings.Join(slices.Sorted(maps.Keys(secret.All())), ", "))
	}
	return nil
}

var secrets = section[Reference]{
	name: "secrets",
	read: func(_ context.Context, s *session) (map[string]Reference, error) {
		items := map[string]Reference{}
		for name, declared := range secret.All() {
			value, err := s.OpenSecret(declared.Name)
			if err != nil {
				return nil, err
			}
			if value != "" {
				items[name] = Reference{value: value}
			}
		}
		return items, nil
	},
	canonical: func(s *session, name *string, r *Reference) error {
		if err := knownSecret(s, name, r); err != nil || *r == (Reference{}) {
			return err
		}
		if r.value = s.Secrets[*name]; r.value == "" {
			return errors.New("the request has no value for this reference; send it in the field secrets")
		}
		return nil
	},
	differ: func(old, wanted Reference) string {
		if wanted.value == "" || wanted.value == old.value {
			return ""
		}
		return "new value"
	},
	put: func(ctx context.Context, s *session, name string, _, r Reference) error {
		if r.value == "" {
			return errors.New("the cluster has no such secret yet; replace stored with {file: PATH} or {env: VARIABLE}")
		}
		if s.dryRun { // these operations also resume logins at an outside system that rejected the old secret
			return nil
		}
		return secret.All()[name].Store(ctx, s.Executor, r.value)
	},
}
