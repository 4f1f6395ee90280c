package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/nodetest"
	"muster/internal/operation"
)

// TestInterfacesOnlyGrow compares the CLI's help, the OpenAPI document and the JSON results with the facts recorded in
// testdata/interfaces, one on each line. make reference records the present facts; its diff shows the lost ones.
func TestInterfacesOnlyGrow(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		keepsFacts(t, "cli", helpFacts(t))
		keepsFacts(t, "openapi", openAPIFacts(r))
		keepsFacts(t, "results", resultFacts(t, r.x.All()))
	})
}

func keepsFacts(t *testing.T, name string, facts []string) {
	file := "testdata/interfaces/" + name + ".txt"
	slices.Sort(facts)
	if *updateReference {
		if err := os.WriteFile(file, []byte(strings.Join(slices.Compact(facts), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var lost []string
	for line := range strings.Lines(string(text)) {
		if _, found := slices.BinarySearch(facts, strings.TrimSuffix(line, "\n")); !found {
			lost = append(lost, line)
		}
	}
	if len(lost) > 0 {
		t.Errorf("%d facts of %s no longer hold. If that is intended, run make reference, and give the upgrade step for "+
			"anything that the latest release's manual shows under \"Action required\" in CHANGELOG.md:\n%s",
			len(lost), file, strings.Join(lost[:min(len(lost), 30)], ""))
	}
}

func helpFacts(t *testing.T) (facts []string) {
	parser, err := newParser(new(cli), generatedCommands(), io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}

	var walk func(n *kong.Node)
	walk = func(n *kong.Node) {
		add := func(what, help string) {
			facts = append(facts, commandLine(n)+what)
			for sentence := range strings.SplitSeq(oneLine(help), ". ") {
				facts = append(facts, commandLine(n)+what+": "+strings.TrimSuffix(sentence, "."))
			}
		}

		add("", n.Help)
		for _, alias := range n.Aliases {
			facts = append(facts, commandLine(n)+" = "+alias)
		}
		for i, argument := range n.Positional {
			add(fmt.Sprintf(" %d %s", i+1, argument.Summary()), argument.Help)
		}
		for _, flag := range n.Flags {
			add(" "+flag.String(), flag.Help)
		}
		for _, child := range n.Children {
			walk(child)
		}
	}
	walk(parser.Model.Node)
	return facts
}

var openAPIShorter = strings.NewReplacer(".content.application/json.schema", "", "#/components/schemas/", "", ".properties.", ".",
	".components.schemas.", "", ".paths.", "")

func openAPIFacts(r *accessRig) (facts []string) {
	resp, err := r.actors[0].browser.Get("https://" + r.node.HTTPS() + "/api/openapi.json")
	r.check(err)
	defer resp.Body.Close()
	var document any
	r.check(json.NewDecoder(resp.Body).Decode(&document))

	for _, fact := range flatten("", document) {
		path, _, _ := strings.Cut(fact, " = ")
		isProse := strings.HasSuffix(path, ".summary") || strings.HasSuffix(path, ".description") && !strings.Contains(fact, `"Role: `)
		if !isProse && !strings.Contains(path, ".responses.default.") && !strings.HasPrefix(path, ".info.") {
			facts = append(facts, openAPIShorter.Replace(fact))
		}
	}
	return facts
}

// resultFacts lists the fields of each operation's result with a value, and those that are present even when empty.
func resultFacts(t *testing.T, all []operation.Operation) (facts []string) {
	for _, o := range all {
		empty, full := reflect.New(o.Output()), reflect.New(o.Output())
		fillSample(full.Elem(), 0)
		for name, result := range map[string]reflect.Value{o.Name + " always ": empty, o.Name + " ": full} {
			var tree any
			text, err := json.Marshal(result.Interface())
			if err == nil {
				err = json.Unmarshal(text, &tree)
			}
			if err != nil {
				t.Fatalf("%s: %v", o.Name, err)
			}
			facts = append(facts, flatten(name, tree)...)
		}
	}
	return facts
}

// fillSample gives every field a value.
func fillSample(v reflect.Value, depth int) {
	const deepest = 8 // some types contain themselves
	switch {
	case depth > deepest || !v.CanSet():
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Date(2027, 1, 31, 9, 0, 0, 0, time.UTC)))
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		v.SetBytes([]byte("1"))
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillSample(v.Elem(), depth+1)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillSample(v.Index(0), depth+1)
	case v.Kind() == reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillSample(key, depth+1)
		fillSample(value, depth+1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if f.Anonymous {
				fillSample(field, depth)
			} else {
				fillSample(field, depth+1)
			}
		}
	}
}

// flatten returns "PATH = VALUE" for each scalar of decoded JSON. A list of required fields is one value, because a
// longer one is no addition.
func flatten(path string, tree any) (facts []string) {
	switch tree := tree.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(tree)) {
			if key == "required" {
				facts = append(facts, fmt.Sprintf("%s.required = %v", path, tree[key]))
				continue
			}
			facts = append(facts, flatten(path+"."+key, tree[key])...)
		}
	case []any:
		for _, item := range tree {
			name := ""
			if object, ok := item.(map[string]any); ok && object["in"] != nil { // a parameter
				name = fmt.Sprint(object["name"])
			}
			facts = append(facts, flatten(path+"["+name+"]", item)...)
		}
	default:
		text, _ := json.Marshal(tree) // it was JSON before
		facts = append(facts, path+" = "+string(text))
	}
	return facts
}
