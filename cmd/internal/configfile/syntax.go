package configfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/cmd/internal/yamlerror"
	"muster/fsm/config"
	"muster/internal/fault"
)

// maxProblems is how many errors of a file are reported.
const maxProblems = 20

// maxValues bounds a file before it is parsed, which takes several hundred bytes per value. The largest request holds
// about 170,000 JIDs.
const maxValues = 250_000

// problems are the errors of a file, one per line. Those after maxProblems are only counted, and may be empty.
type problems []string

func (p *problems) add(line int, subject string, err error) {
	text := ""
	if len(*p) < maxProblems {
		text = problem(line, subject, err)
	}
	*p = append(*p, text)
}

func (c Change) problem(err error) string {
	return problem(c.line, c.Section+" "+c.Name, err)
}

func problem(line int, subject string, err error) string {
	text := err.Error()
	if _, ok := errors.AsType[*fault.Error](err); ok {
		text = fault.Public(err)
	}
	if line == 0 {
		return fmt.Sprintf("removing %s: %s", subject, text)
	}
	return fmt.Sprintf("line %d: %s: %s", line, subject, text)
}

func (p problems) err() error {
	if len(p) == 0 {
		return nil
	}
	if len(p) > maxProblems {
		p = append(p[:maxProblems:maxProblems], fmt.Sprintf("and %d more", len(p)-maxProblems))
	}
	return fault.New(fault.BadRequest, "config.diff", "", "the configuration is invalid, and nothing was changed:\n  "+strings.Join(p, "\n  "))
}

// countValues returns an upper bound for the list items and mapping entries in YAML, by counting their indicators.
func countValues(text string) (n int) {
	for i := range len(text) {
		switch text[i] {
		case ',', ':', '?', '[', '{':
			n++
		case '-':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] > '~' { // YAML has line breaks outside ASCII
				n++
			}
		}
	}
	return n
}

// Document parses a text that must be a single YAML mapping, and expands its aliases.
func Document(text string) (*yaml.Node, error) {
	if countValues(text) > maxValues {
		return nil, fmt.Errorf("the file has more than %d values; apply it in parts", maxValues)
	}

	var doc yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	switch err := decoder.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("the file is empty")
	case err != nil:
		return nil, errors.New(yamlerror.Explain(text, err))
	case !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New("the file has more than one YAML document; remove the --- between them")
	case len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode:
		return nil, errors.New("the file must be a YAML mapping, with lines such as key: value")
	}
	return doc.Content[0], expandAliases(doc.Content[0], 0, new(maxExpanded))
}

// parse returns the file's sections by name.
func parse(text string) (file map[string]*yaml.Node, found problems) {
	root, err := Document(text)
	if err != nil {
		return nil, problems{err.Error()}
	}
	var known []string
	for _, section := range sections {
		known = append(known, section.key())
	}
	file = map[string]*yaml.Node{}
	for pair := range slices.Chunk(root.Content, 2) {
		switch key := pair[0]; {
		case !slices.Contains(known, key.Value):
			found.add(key.Line, key.Value, errors.New("unknown section; valid sections: "+strings.Join(known, ", ")))
		case file[key.Value] != nil:
			found.add(key.Line, key.Value, errors.New("the section occurs twice"))
		default:
			file[key.Value] = pair[1]
		}
	}
	return file, found
}

var errMissingValue = errors.New(`the value is missing; write "" for an empty text, or [] for an empty list`)

func isNull(node *yaml.Node) bool { return node.ShortTag() == "!!null" }

func scalar(tag, value string, line int) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: value, Line: line}
}

// asList lets a single value stand for a list of one.
func asList(node *yaml.Node) *yaml.Node {
	if node.Kind != yaml.ScalarNode || isNull(node) {
		return node
	}
	return &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}, Line: node.Line}
}

// withoutKeys empties a mapping in a place that takes none. Package yaml compares all pairs of its keys before it
// reports the wrong type.
func withoutKeys(node *yaml.Node) *yaml.Node {
	if node.Kind != yaml.MappingNode {
		return node
	}
	return &yaml.Node{Kind: yaml.MappingNode, Tag: node.Tag, Line: node.Line}
}

// conform rewrites a node to the spelling that package yaml requires for a type. It changes no node, since aliases share them.
func conform(node *yaml.Node, t reflect.Type) (*yaml.Node, error) {
	switch b, isBool := config.ParseBool(node.Value); {
	case t.Kind() == reflect.Pointer:
		return conform(node, t.Elem())
	case t.Kind() == reflect.Bool && isBool:
		return scalar("!!bool", strconv.FormatBool(b), node.Line), nil
	case t.Kind() == reflect.Slice:
		list := *withoutKeys(asList(node))
		list.Content = slices.Clone(list.Content)
		for i, item := range list.Content {
			var err error
			if list.Content[i], err = conform(item, t.Elem()); err != nil {
				return nil, err
			}
		}
		return &list, nil
	case t.Kind() != reflect.Struct || node.Kind != yaml.MappingNode:
		return withoutKeys(node), nil
	}
	var known []string
	types := map[string]reflect.Type{}
	for field := range t.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); name != "" {
			known, types[name] = append(known, name), field.Type
		}
	}
	out := &yaml.Node{Kind: yaml.MappingNode, Line: node.Line}
	lines := map[string]int{}
	for pair := range slices.Chunk(node.Content, 2) {
		if line, twice := lines[pair[0].Value]; twice {
			return nil, fmt.Errorf("the key %s is already defined on line %d", pair[0].Value, line)
		}
		lines[pair[0].Value] = pair[0].Line

		if types[pair[0].Value] == nil {
			return nil, fmt.Errorf("unknown key %s; valid keys: %s", pair[0].Value, strings.Join(known, ", "))
		}
		value, err := conform(pair[1], types[pair[0].Value])
		if err != nil {
			return nil, err
		}
		out.Content = append(out.Content, pair[0], value)
	}
	return out, nil
}

// Decode decodes a node of a Document. It rejects a missing value and a key that the struct lacks.
// V contains no Go map.
func Decode[V any](node *yaml.Node, to *V) error {
	if isNull(node) {
		return errMissingValue
	}
	node, err := conform(node, reflect.TypeFor[V]())
	if err != nil {
		return err
	}
	err = node.Decode(to)
	if mismatch, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New("malformed value (" + mismatch.Errors[0] + ")")
	}
	return err
}

func render(ctx context.Context, s *session) (string, error) {
	var out strings.Builder
	out.WriteString("# Muster cluster configuration. Use it with muster config diff and muster config apply.\n")
	for _, section := range sections {
		items, err := section.export(ctx, s)
		if err != nil {
			return "", err
		}
		encoder := yaml.NewEncoder(&out)
		encoder.SetIndent(2)
		if err := errors.Join(encoder.Encode(map[string]any{section.key(): items}), encoder.Close()); err != nil {
			return "", fault.Wrap(err, fault.Internal, "config.export", section.key())
		}
	}
	return out.String(), nil
}
