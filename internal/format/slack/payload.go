// Package slack converts the payloads of Slack's and Mattermost's incoming webhooks to Message Styling (XEP-0393).
// It parses their markup into spans, which package styling writes.
//
// Callers: the bots feature. Guarantees: a link's URL is always visible; the output is linear in the size of the
// input; nothing is fetched.
package slack

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"

	"muster/internal/fault"
	"muster/internal/format/styling"
)

// maxValues bounds the JSON values of a payload, each of which costs far more than its bytes. A hundred attachments
// with twenty fields each have about 9,000.
const maxValues = 50_000

var errTooManyValues = fault.New(fault.TooLarge, "webhook.parse", "",
	fmt.Sprintf("the payload has more than %d JSON values; send fewer attachments or blocks", maxValues))

// Message is the content of a payload.
type Message struct {
	Text    string
	Channel string // as the sender wrote it; may be empty
}

// reader converts one payload.
type reader struct {
	markupBytes, markdownBytes int // parsed so far
}

// object is a JSON object. Senders disagree on the types of values, so they are converted on access.
type object map[string]any

func (o object) text(key string) string {
	switch v := o[key].(type) {
	case string:
		return styling.Clean(v)
	case json.Number, bool:
		return fmt.Sprint(v)
	case []any, map[string]any:
		encoded, _ := json.Marshal(v) // it was JSON before
		return string(encoded)
	}
	return ""
}

// objects returns a list of objects, or a single one as a list.
func (o object) objects(key string) (all []object) {
	list, ok := o[key].([]any)
	if !ok {
		list = []any{o[key]}
	}
	for _, item := range list {
		if one, ok := item.(map[string]any); ok {
			all = append(all, one)
		}
	}
	return all
}

// Parse reads JSON, or a form with JSON in its field "payload". The media type plays no part, because curl -d
// declares JSON as a form.
func Parse(body []byte) (Message, error) {
	body = bytes.TrimSpace(body)
	if unencoded, ok := bytes.CutPrefix(body, []byte("payload=")); ok && json.Valid(escapeControls(unencoded)) {
		body = unencoded
	} else if !bytes.HasPrefix(body, []byte("{")) {
		form, _ := url.ParseQuery(string(body)) // other fields may be malformed
		body = []byte(form.Get("payload"))
	}
	if countValues(body) > maxValues {
		return Message{}, errTooManyValues
	}

	var p object
	if !decode(body, &p) {
		return Message{}, fault.New(fault.BadRequest, "webhook.parse", "", "the body must be one JSON object, or a URL-encoded form with one in the field payload")
	}
	for _, key := range []string{"attachments", "blocks"} { // Slack's Web API takes them as JSON in a string
		if encoded, ok := p[key].(string); ok && encoded != "" {
			if countValues([]byte(encoded)) > maxValues {
				return Message{}, errTooManyValues
			}

			var list any
			if !decode([]byte(encoded), &list) {
				return Message{}, fault.New(fault.BadRequest, "webhook.parse", "", key+" must be a JSON array")
			}
			p[key] = list
		}
	}
	var r reader
	blocks := r.blocksOf(p)
	if len(blocks) > 0 {
		delete(p, "text") // their fallback
	}
	parts := []spans{r.attachment(p, blocks)}                      // Slack accepts an attachment's fields at the top level
	for _, o := range append([]object{p}, p.objects("props")...) { // props is Mattermost's
		for _, a := range o.objects("attachments") {
			parts = append(parts, r.attachment(a, r.blocksOf(a)))
		}
		parts = append(parts, r.markdown(o.text("card")))
	}
	return Message{Text: styling.Write(join("\n\n", parts...)), Channel: p.text("channel")}, nil
}

// countValues counts the values in JSON without decoding it. An empty object or array counts twice.
func countValues(data []byte) (n int) {
	quoted := false
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			quoted = !quoted
		case ',', '[', '{':
			if !quoted {
				n++
			}
		}
	}
	return n
}

// decode reads exactly one JSON value.
func decode(data []byte, into any) bool {
	decoder := json.NewDecoder(bytes.NewReader(escapeControls(data)))
	decoder.UseNumber()
	return decoder.Decode(into) == nil && decoder.Decode(new(any)) == io.EOF
}

// escapeControls repairs the line breaks and tabs that shell scripts leave in strings, which Mattermost accepts.
func escapeControls(in []byte) []byte {
	out := make([]byte, 0, len(in))
	quoted, escaped := false, false
	for _, c := range in {
		if quoted && !escaped && c < ' ' {
			out = fmt.Appendf(out, `\u%04x`, c)
			continue
		}
		quoted, escaped = quoted != (c == '"' && !escaped), c == '\\' && !escaped
		out = append(out, c)
	}
	return out
}

func (r *reader) blocksOf(o object) spans { return r.blocks(o.objects("blocks"), "\n", 0) }

// attachment converts a, whose blocks are already converted.
func (r *reader) attachment(a object, blocks spans) spans {
	field := func(key string) spans { return r.markup(a.text(key)) }
	parts := []spans{link(styling.Wrap(styling.Strong, field("title")), a.text("title_link")), field("text"), blocks}
	for _, f := range a.objects("fields") {
		parts = append(parts, join(": ", r.markup(f.text("title")), r.markup(f.text("value"))))
	}
	content := join("\n", parts...)
	if len(content) == 0 {
		content = field("fallback")
	}
	lines := []spans{link(field("author_name"), a.text("author_link")), content, link(nil, a.text("image_url"))}
	for _, action := range a.objects("actions") {
		if address := action.text("url"); address != "" {
			lines = append(lines, link(words(action.text("text"), false), address))
		}
	}
	body, mark := join("\n", append(lines, field("footer"))...), styling.Plain(colorMark(a.text("color")))
	if len(body) == 0 { // a color alone is no message
		if pretext := field("pretext"); len(pretext) > 0 {
			return join(" ", mark, pretext)
		}
		return nil
	}
	return join("\n", field("pretext"), join(" ", mark, body))
}

// join omits empty parts.
func join(separator string, parts ...spans) (out spans) {
	for _, part := range slices.DeleteFunc(parts, func(part spans) bool { return len(part) == 0 }) {
		if len(out) > 0 {
			out = append(out, styling.Plain(separator)...)
		}
		out = append(out, part...)
	}
	return out
}
