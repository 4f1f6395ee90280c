//go:build compat

package compattest

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	timestamps = regexp.MustCompile(`\b\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?)?`)
	generated  = regexp.MustCompile(`\b([0-9a-f]{32}|0x[0-9a-f]{20,}|\d{8}-\d{6}(-[0-9a-f]+)?)\b`) // cluster and SNMP engine IDs, file names
	// embedded matches the volatile parts of longer strings, after the text that precedes them.
	embedded = regexp.MustCompile(`(\blocal:|PostgreSQL |answered in |"version )\d[\w.µ]*|(urn:muster:sp:|muster-files-|ticket=|occupant-id:0\\" id=\\")[\w.-]+`)
)

// alwaysVolatile names the JSON fields with measurements, log positions, keys and the release number.
var alwaysVolatile = strings.Fields(`ms milliseconds ping_ms last_contact_ms disk_p99_ms disk_bytes free_bytes age
	index applied commit term digest digest_index snapshot_index fingerprint software`)

const maskedNumber = "(number)"

// mask replaces the values that differ between runs with their type, and puts each JSON value on one line.
// volatile names JSON fields, XML elements and XML attributes. A JSON field NAME? may also be absent.
func mask(result string, volatile []string) string {
	result = timestamps.ReplaceAllStringFunc(result, func(s string) string {
		if day, _ := time.Parse(time.DateOnly, s[:len(time.DateOnly)]); time.Since(day) > 72*time.Hour {
			return s // from the chapter's input, or the zero time
		}
		if len(s) == len(time.DateOnly) {
			return "(date)"
		}
		return "(time)"
	})
	result = embedded.ReplaceAllString(result, "$1$2(value)")
	result = generated.ReplaceAllString(result, "(id)")
	var out []string
	for result = strings.TrimSpace(result); result != ""; result = strings.TrimSpace(result) {
		if value, rest, ok := cutJSON(result); ok {
			out, result = append(out, encode(maskJSON(value, slices.Concat(volatile, alwaysVolatile), false))), rest
			continue
		}
		var line string
		line, result, _ = strings.Cut(result, "\n")
		for _, name := range volatile {
			name = regexp.QuoteMeta(name)
			line = regexp.MustCompile(`(<`+name+`>| `+name+`=")[^<"]+`).ReplaceAllString(line, "$1(string)")
		}
		out = append(out, strings.TrimSpace(line))
	}
	return strings.Join(out, "\n")
}

func maskJSON(value any, volatile []string, masked bool) any {
	switch v := value.(type) {
	case map[string]any:
		for name := range v {
			if slices.Contains(volatile, name+"?") {
				delete(v, name)
			} else {
				v[name] = maskJSON(v[name], volatile, masked || slices.Contains(volatile, name))
			}
		}
	case []any:
		for i := range v {
			v[i] = maskJSON(v[i], volatile, masked)
		}
	case string:
		if masked && v != "" && v != maskedNumber {
			return "(string)"
		}
	case json.Number:
		if masked {
			return maskedNumber
		}
	}
	return value
}

// cutJSON reads the object or array with which text starts.
func cutJSON(text string) (value any, rest string, ok bool) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if strings.IndexAny(text, "{[") != 0 || d.Decode(&value) != nil {
		return nil, text, false
	}
	return value, text[d.InputOffset():], true
}

func encode(value any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // it was decoded from JSON
	return strings.TrimSpace(b.String())
}
