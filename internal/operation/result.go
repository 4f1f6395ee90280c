package operation

import (
	"reflect"
	"slices"
	"strings"
)

// A result can say something about itself as a whole. The interfaces present that apart from its data.
type (
	// Summarized is a result with a one-sentence summary, which may be empty.
	Summarized interface{ Summary() string }
	// Judged is the result of a test or an attempt. A failure sets the CLI's exit status.
	Judged interface{ HasFailed() bool }
	// Partial is a list that may be cut off.
	Partial interface{ IsCutOff() bool }
)

// Sentence is embedded in a result to make it Summarized.
type Sentence struct {
	Text string `json:"text"`
}

// Summary implements Summarized.
func (s Sentence) Summary() string { return s.Text }

// Remark is a Sentence that the JSON omits when it is empty.
type Remark struct {
	Text string `json:"text,omitempty"`
}

// Summary implements Summarized.
func (r Remark) Summary() string { return r.Text }

// Verdict is embedded in a result to make it Judged.
type Verdict struct {
	Failed bool `json:"failed"`
}

// HasFailed implements Judged.
func (v Verdict) HasFailed() bool { return v.Failed }

// Cutoff is embedded in a result to make it Partial.
type Cutoff struct {
	More bool `json:"more"`
}

// IsCutOff implements Partial.
func (c Cutoff) IsCutOff() bool { return c.More }

// Overflow is a Cutoff that the JSON omits when the list is complete.
type Overflow struct {
	More bool `json:"more,omitempty"`
}

// IsCutOff implements Partial.
func (o Overflow) IsCutOff() bool { return o.More }

// SummaryOf returns a result's summary; "" if it has none.
func SummaryOf(result any) string {
	if s, ok := result.(Summarized); ok {
		return s.Summary()
	}
	return ""
}

// HasFailed reports whether a result is Judged, and a failure.
func HasFailed(result any) bool {
	j, ok := result.(Judged)
	return ok && j.HasFailed()
}

// IsCutOff reports whether a result is Partial, and incomplete.
func IsCutOff(result any) bool {
	p, ok := result.(Partial)
	return ok && p.IsCutOff()
}

// JSONField is a field of a result as its JSON has it.
type JSONField struct {
	reflect.StructField
	JSON    string
	Omitted bool // when it is empty
	IsData  bool // false for the fields of Sentence, Verdict and the like
}

var aboutResult = []reflect.Type{reflect.TypeFor[Sentence](), reflect.TypeFor[Remark](), reflect.TypeFor[Verdict](),
	reflect.TypeFor[Cutoff](), reflect.TypeFor[Overflow]()}

// JSONFields returns the fields of a struct in the order of its JSON, with those of embedded structs.
// The caller must not modify them.
func JSONFields(t reflect.Type) []JSONField { return jsonFields(t) }

var jsonFields = perType(parseJSONFields)

func parseJSONFields(t reflect.Type) (all []JSONField) {
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous || !f.IsExported() || name == "-" {
			continue
		}

		owner := t
		if len(f.Index) > 1 {
			owner = t.FieldByIndex(f.Index[:len(f.Index)-1]).Type
		}
		all = append(all, JSONField{f, name, strings.HasPrefix(options, "omit"), !slices.Contains(aboutResult, owner)})
	}
	return all
}

// ValueOf returns the field of a struct that has a JSON name.
func ValueOf(result any, name string) (value any, ok bool) {
	v := reflect.Indirect(reflect.ValueOf(result))
	for _, f := range JSONFields(v.Type()) {
		if f.JSON == name {
			return v.FieldByIndex(f.Index).Interface(), true
		}
	}
	return nil, false
}
