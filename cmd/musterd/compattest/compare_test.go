//go:build compat

package compattest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/beevik/etree"
)

// check returns the differences from the recorded result that no change accepts, and the stale changes. Only a new
// cluster shows those, because an upgraded one keeps its defaults.
func (s *step) check(result string, upgraded bool) (problems []string) {
	got, used := flatten(result), map[change]bool{}
	want := flatten(mask(s.result, s.volatile)) // a field may have been declared volatile after the recording
	for _, path := range slices.Sorted(maps.Keys(want)) {
		if got[path] == want[path] {
			continue
		}
		if i := slices.IndexFunc(s.changes, func(c change) bool { return strings.HasPrefix(path+".", c.path+".") }); i >= 0 {
			used[s.changes[i]] = true
		} else {
			problems = append(problems, fmt.Sprintf("%s: was %s, is %s", path, want[path], cmp.Or(got[path], "missing")))
		}
	}

	for _, c := range s.changes {
		if !used[c] && !upgraded {
			problems = append(problems, fmt.Sprintf("%s: does not differ; delete it from the line \"changed\"", c.path))
		}
	}
	return problems
}

// TestChangesAreOrdered checks that the changelog tells administrators about each accepted difference.
func TestChangesAreOrdered(t *testing.T) {
	unreleased, _, _ := strings.Cut(read(t, repository+"/CHANGELOG.md"), "\n## "+latestRelease(t).name)
	_, actions, _ := strings.Cut(unreleased, "\n### Action required\n")
	actions, _, _ = strings.Cut(actions, "\n#")

	for _, file := range chapters(t) {
		for _, s := range readChapter(t, file) {
			for _, c := range s.changes {
				if !strings.Contains(actions, c.action) {
					t.Errorf(`%s:%d: "Action required" in CHANGELOG.md does not contain %q`, file, s.line, c.action)
				}
			}
		}
	}
}

// values maps paths to values. A list's length is a value, so an added field is compatible but an added row is not.
type values map[string]string

func flatten(result string) values {
	v, count := values{}, map[string]int{}
	next := func(kind string) string {
		if count[kind]++; count[kind] > 1 {
			return fmt.Sprint(kind, count[kind])
		}
		return kind
	}
	var text []any
	for i, line := range lines(result) {
		document := etree.NewDocument()
		if value, _, ok := cutJSON(line); ok {
			v.addJSON(next("json"), value)
		} else if i == 0 {
			v["exit"] = strings.TrimPrefix(line, "exit ")
		} else if status, ok := strings.CutPrefix(line, "HTTP "); ok {
			v[next("status")] = status
		} else if strings.HasPrefix(line, "<") && document.ReadFromString(line) == nil && document.Root() != nil {
			v.addXML(next("xml"), document.Root())
		} else {
			text = append(text, line)
		}
	}
	v.addJSON("text", text)
	v["documents"] = fmt.Sprint(count["json"] + count["xml"])
	return v
}

func (v values) addJSON(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		v[path] = "an object"
		for name, field := range value {
			v.addJSON(path+"."+name, field)
		}
	case []any:
		v[path+".length"] = fmt.Sprint(len(value))
		for i, item := range value {
			v.addJSON(fmt.Sprint(path, ".", i), item)
		}
	default:
		v[path] = encode(value)
	}
}

func (v values) addXML(path string, e *etree.Element) {
	v[path+".name"], v[path+".text"] = "{"+e.NamespaceURI()+"}"+e.Tag, encode(e.Text())
	for _, a := range e.Attr {
		if a.Space != "xmlns" && a.Key != "xmlns" {
			v[path+".@"+a.Key] = encode(a.Value)
		}
	}
	count := map[string]int{}
	for _, child := range e.ChildElements() {
		name := path + "." + child.Tag
		if space := child.NamespaceURI(); space != "" {
			name += "{" + space + "}"
		}
		v.addXML(fmt.Sprint(name, ".", count[name]), child)
		count[name]++
		v[name+".length"] = fmt.Sprint(count[name])
	}
}

func TestComparison(t *testing.T) {
	for name, c := range map[string]struct {
		was, is, accepted string
		compatible        bool
	}{
		"added field":       {`{"a":1}`, `{"a":1,"b":2}`, "", true},
		"missing field":     {`{"a":null}`, `{}`, "", false},
		"changed type":      {`{"a":1}`, `{"a":"1"}`, "", false},
		"added row":         {`[1]`, `[1,2]`, "", false},
		"null for a list":   {`{"a":[]}`, `{"a":null}`, "", false},
		"volatile value":    {`{"id":1}`, `{"id":2}`, "", true},
		"volatile type":     {`{"id":1}`, `{"id":"1"}`, "", false},
		"volatile later":    {`{"text":"a"}`, `{"text":"b"}`, "", true},
		"fixed time":        {`["2020-01-01T10:00:00Z"]`, `["2020-01-01T11:00:00Z"]`, "", false},
		"status":            {"HTTP 200", "HTTP 201", "", false},
		"added line":        {"a", "a\nb", "", false},
		"added element":     {`<a><id>1</id></a>`, `<a b="1"><c/><id>2</id></a>`, "", true},
		"changed namespace": {`<a/>`, `<a xmlns="b"/>`, "", false},
		"accepted":          {`{"a":[1]}`, `{"a":[2]}`, "json.a", true},
		"beside accepted":   {`{"a":1,"ab":1}`, `{"a":2,"ab":2}`, "json.a", false},
		"stale acceptance":  {`{"a":1}`, `{"a":1}`, "json.a", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := step{result: mask("exit 0\n"+c.was, []string{"id"}), volatile: []string{"id", "text"}}
			if c.accepted != "" {
				s.changes = []change{{path: c.accepted}}
			}
			if problems := s.check(mask("exit 0\n"+c.is, s.volatile), false); (problems == nil) != c.compatible {
				t.Errorf("problems: %q", problems)
			}
		})
	}
}
