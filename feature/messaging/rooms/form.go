package rooms

import (
	"muster/router/stanza"
)

// field is FormField without options.
func field(b *stanza.Builder, kind, name, label string, value ...string) {
	FormField(b, kind, name, label, nil, value...)
}

// FormField renders a field of a data form (XEP-0004) with its values. options are pairs of value and label.
func FormField(b *stanza.Builder, kind, name, label string, options []string, value ...string) {
	b.Open("field", "", "type", kind, "var", name, "label", label)
	for _, v := range value {
		if v != "" {
			b.TextElement("value", "", v)
		}
	}
	for i := 0; i+1 < len(options); i += 2 {
		b.Open("option", "", "label", options[i+1]).TextElement("value", "", options[i]).Close()
	}
	b.Close()
}

func boolean(on bool) string {
	if on {
		return "1"
	}
	return "0"
}
