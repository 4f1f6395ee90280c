package configfile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

// section is a top-level key of the file, whose items have a name and a value of type V.
// To add one, list it in sections and allow its log entry types in fsm.CanWrap.
type section[V any] struct {
	name      string
	namesOnly bool // the file has a list of names instead of a mapping

	// read returns the cluster's items in canonical form.
	read func(ctx context.Context, s *session) (map[string]V, error)
	// flatten rewrites the file's section to one key and one value of type V per item. It may be nil.
	flatten func(s *session, node *yaml.Node, found *problems) *yaml.Node
	// canonical rewrites an item of the file to the form that read returns.
	canonical func(s *session, name *string, value *V) error
	// check validates the file's items together. It may be nil.
	check func(items map[string]V) error
	// differ describes how two values differ, or returns "" if they are equivalent. A missing one is the zero value.
	differ func(old, wanted V) string
	// grantees returns the JIDs that a change gives a role or a membership. It may be nil.
	grantees func(name string, old, wanted V) []string
	// implied reports whether an item that the file does not list is needed all the same. It may be nil.
	implied func(s *session, name string, wanted map[string]V) (bool, error)
	// put and remove change an item, only through s.Executor. Without remove, items are never pruned.
	put    func(ctx context.Context, s *session, name string, old, wanted V) error
	remove func(ctx context.Context, s *session, name string, old V) error
}

type anySection interface {
	key() string
	export(ctx context.Context, s *session) (any, error)
	compare(ctx context.Context, s *session, node *yaml.Node, found *problems) ([]Change, error)
}

func (c section[V]) key() string { return c.name }

func (c section[V]) export(ctx context.Context, s *session) (any, error) {
	items, err := c.read(ctx, s)
	if c.namesOnly {
		return slices.Sorted(maps.Keys(items)), err
	}
	return items, err
}

func (c section[V]) compare(ctx context.Context, s *session, node *yaml.Node, found *problems) (changes []Change, err error) {
	current, err := c.read(ctx, s)
	if err != nil {
		return nil, err
	}

	items := len(node.Content)
	if node.Kind == yaml.MappingNode {
		items /= 2
	}
	if added := items - len(current); added > maxChanges { // refused before each item is looked up
		found.add(node.Line, c.name, fmt.Errorf("it has at least %d changes, and the limit is %d; apply it in parts", added, maxChanges))
		return nil, nil
	}

	wanted, lines := c.decode(s, node, found)
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		old, exists := current[name]
		change := Change{Add, c.name, name, c.differ(old, wanted[name]), lines[name],
			func(ctx context.Context) error { return c.put(ctx, s, name, old, wanted[name]) }}
		if exists {
			change.Action = Update
		}
		if exists && change.Detail == "" {
			continue
		}
		if changes = append(changes, change); c.grantees == nil || s.AcceptNewHolders {
			continue
		}
		for _, grantee := range c.grantees(name, old, wanted[name]) {
			if err := checkHolder(s.State, grantee); err != nil {
				found.add(lines[name], c.name+" "+name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(current)) {
		none, listed := wanted[name]
		if !listed && c.implied != nil {
			if listed, err = c.implied(s, name, wanted); err != nil {
				return nil, err
			}
		}
		if !listed && c.remove != nil {
			changes = append(changes, Change{Remove, c.name, name, c.differ(current[name], none), 0,
				func(ctx context.Context) error { return c.remove(ctx, s, name, current[name]) }})
		}
	}
	return changes, nil
}

// decode returns the file's items in canonical form, and their line numbers.
func (c section[V]) decode(s *session, node *yaml.Node, found *problems) (items map[string]V, lines map[string]int) {
	items, lines = map[string]V{}, map[string]int{}
	kind, step, shape := yaml.MappingNode, 2, "must be a mapping; write {} for an empty one"
	if c.namesOnly {
		kind, step, shape = yaml.SequenceNode, 1, "must be a list; write [] for an empty one"
		node = asList(node)
	}
	if c.flatten != nil {
		node = c.flatten(s, node, found)
	}
	if node.Kind != kind {
		found.add(node.Line, c.name, errors.New(shape))
		return items, lines
	}
	for item := range slices.Chunk(node.Content, step) {
		var name string
		var value V
		err := Decode(item[0], &name)
		if err == nil && !c.namesOnly {
			err = Decode(item[1], &value)
		}
		if err == nil {
			err = c.canonical(s, &name, &value)
		}
		if line, twice := lines[name]; err == nil && twice {
			err = fmt.Errorf("is already listed on line %d", line)
		}
		if err != nil {
			found.add(item[0].Line, c.name+" "+item[0].Value, err)
			continue
		}
		items[name], lines[name] = value, item[0].Line
	}
	if c.check != nil {
		if err := c.check(items); err != nil {
			found.add(node.Line, c.name, err)
		}
	}
	return items, lines
}

// transition is section.differ for values that are texts.
func transition[T ~string](old, wanted T) string {
	switch {
	case old == wanted:
		return ""
	case old == "":
		return string(wanted)
	case wanted == "":
		return "was " + string(old)
	}
	return string(old + " -> " + wanted)
}

// sortedSet sorts a list and drops its duplicates.
func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// without returns the items of a list that a sorted set lacks.
func without(list, set []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool {
		_, found := slices.BinarySearch(set, item)
		return found
	})
}
