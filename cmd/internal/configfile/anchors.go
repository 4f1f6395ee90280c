package configfile

import (
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Limits of a document with its aliases expanded. A few lines of aliases can otherwise stand for gigabytes, or a cycle.
const (
	maxExpanded = 32 << 20 // bytes: eight times the largest request
	nodeCost    = 64       // bytes that each value counts in addition to its text
	maxDepth    = 32       // levels; a valid file has five
)

// expandAliases replaces each alias (*name) below a node with its anchor's value, and applies merge keys (<<: *name).
func expandAliases(node *yaml.Node, depth int, budget *int) error {
	if *budget -= nodeCost + len(node.Value); *budget < 0 || depth > maxDepth {
		return errors.New("the file is too large or too deeply nested once its YAML aliases are expanded; look for an alias inside its own anchor")
	}
	for i, child := range node.Content {
		if child.Kind == yaml.AliasNode {
			node.Content[i] = child.Alias
		}
		if err := expandAliases(node.Content[i], depth+1, budget); err != nil {
			return err
		}
	}
	if node.Kind == yaml.MappingNode {
		node.Content = merged(node.Content)
	}
	return nil
}

// merged returns a mapping's own keys and values, followed by the merged ones that it does not override.
// Of several merged mappings, the first wins.
func merged(content []*yaml.Node) (own []*yaml.Node) {
	var inherited []*yaml.Node
	has := map[string]bool{}
	for pair := range slices.Chunk(content, 2) {
		if more := mergeContent(pair[0], pair[1]); more != nil {
			inherited = append(inherited, more...)
		} else {
			own, has[pair[0].Value] = append(own, pair...), true
		}
	}
	for pair := range slices.Chunk(inherited, 2) {
		if !has[pair[0].Value] {
			own, has[pair[0].Value] = append(own, pair...), true
		}
	}
	return own
}

// mergeContent returns the keys and values of the mapping, or list of mappings, under a merge key; otherwise nil.
func mergeContent(key, value *yaml.Node) (content []*yaml.Node) {
	if key.ShortTag() != "!!merge" {
		return nil
	}
	if value.Kind == yaml.MappingNode {
		return value.Content
	}
	for _, item := range value.Content {
		if item.Kind != yaml.MappingNode {
			return nil
		}
		content = append(content, item.Content...)
	}
	return content
}
