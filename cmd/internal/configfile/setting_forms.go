package configfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/fsm/config"
	"muster/internal/security/certs"
)

// CAFiles returns the paths of the CA files that a file's settings refer to. The node reports the file's errors.
func CAFiles(text string) (paths []string) {
	if file, found := parse(text); file[settings.name] != nil {
		flattenSettings(file[settings.name], &found, func(path string) (string, error) {
			paths = append(paths, path)
			return "", nil
		})
	}
	return sortedSet(paths)
}

// caReader returns the certificates of a referenced file as PEM.
type caReader func(path string) (string, error)

// caFile is the node's caReader. It reads the request, never the disk.
func (s *session) caFile(path string) (string, error) {
	content, sent := s.Files[path]
	if !sent {
		return "", errors.New("the request lacks the content of " + path + "; send it in the field files")
	}
	return certs.ReadTrust(path, []byte(content))
}

const (
	maxPrefix   = 64     // bytes in the first part of a setting's name, which is copied for each key below it
	maxSettings = 10_000 // in a file: several times all settings of the largest cluster
)

// flattenSettings rewrites nested keys, lists and references to the names and values that muster settings set takes.
func flattenSettings(section *yaml.Node, found *problems, read caReader) *yaml.Node {
	if section.Kind != yaml.MappingNode {
		return section
	}
	flat := &yaml.Node{Kind: yaml.MappingNode, Line: section.Line}
	add := func(key string, line int, value *yaml.Node) {
		key = config.CurrentName(key) // the file may be an export of release 1.9
		name, _, _ := strings.Cut(key, "@")
		if _, retired := config.Retired(name); retired {
			return
		}
		if text, err := settingText(name, value, read); err != nil {
			found.add(line, "settings "+key, err)
		} else {
			flat.Content = append(flat.Content, scalar("!!str", key, line), scalar("!!str", text, line))
		}
	}
	for pair := range slices.Chunk(section.Content, 2) {
		key, value := pair[0], pair[1]
		isPrefix := len(key.Value) <= maxPrefix && !strings.ContainsAny(key.Value, ".@")
		if !isPrefix || value.Kind != yaml.MappingNode || len(value.Content) == 0 {
			add(key.Value, key.Line, value)
			continue
		}

		if (len(flat.Content)+len(value.Content))/2 > maxSettings {
			found.add(key.Line, "settings", fmt.Errorf("has more than %d entries; apply it in parts", maxSettings))
			return withoutKeys(section)
		}
		for inner := range slices.Chunk(value.Content, 2) {
			add(key.Value+"."+inner[0].Value, inner[0].Line, inner[1])
		}
	}
	return flat
}

// settingText converts a setting's value to text.
func settingText(name string, value *yaml.Node, read caReader) (text string, err error) {
	if value.Kind != yaml.SequenceNode {
		return itemText(name, value, read)
	}
	items := make([]string, len(value.Content))
	for i, item := range value.Content {
		if items[i], err = itemText(name, item, read); err != nil {
			return "", err
		}
	}
	if text, err = config.Join(name, items); strings.Contains(text, ";") && splitsDN(value) {
		return "", errors.New("inside [ ], every comma ends an item, even in a DN; put each item in quotes")
	}
	return text, err
}

// splitsDN reports whether a list may be an unquoted DN, such as [ou=emea,dc=example].
func splitsDN(list *yaml.Node) bool {
	return list.Style&yaml.FlowStyle != 0 && len(list.Content) > 1 &&
		slices.ContainsFunc(list.Content, func(item *yaml.Node) bool { return item.Style == 0 && strings.Contains(item.Value, "=") })
}

var caFileName = regexp.MustCompile(`(?i)^.*\.(pem|crt|cer|der|p7b)$`)

// itemText takes a scalar as written, so that 02:30 and 007 are not converted. Only CA settings may refer to a file:
// every role can read settings, and another author's YAML must not publish an arbitrary file of the administrator.
func itemText(name string, item *yaml.Node, read caReader) (string, error) {
	_, known := config.Lookup(name)
	switch {
	case isNull(item):
		return "", errMissingValue
	case config.IsCertificates(name) && caFileName.MatchString(item.Value):
		return "", errors.New("looks like a file name; to read the certificates from a file, write {file: PATH}")
	case item.Kind == yaml.ScalarNode:
		return item.Value, nil
	case !known:
		return "", config.ValidateSetting(name, "")
	case !config.IsCertificates(name):
		return "", errors.New("must be a value or a list of values; put a text with { or a colon in quotes. Only CA settings take {file: PATH}")
	}
	var reference Reference
	if Decode(item, &reference) != nil || reference.File == "" {
		return "", errors.New("must be PEM text, {file: PATH}, or a list of these")
	}
	return read(reference.File)
}
