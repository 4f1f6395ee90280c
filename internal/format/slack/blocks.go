package slack

import (
	"slices"

	"muster/internal/format/styling"
)

// maxDepth bounds the nesting of blocks. Slack's deepest, a list in a table, has five levels.
const maxDepth = 8

func (r *reader) blocks(list []object, separator string, depth int) spans {
	if depth > maxDepth && len(list) > 0 {
		return styling.Plain("…")
	}
	parts := make([]spans, len(list))
	for i, b := range list {
		parts[i] = r.block(b, depth+1)
	}
	return join(separator, parts...)
}

// block converts a Block Kit block, element or text object. One of an unknown type shows the text that it contains.
func (r *reader) block(b object, depth int) spans {
	nested := func(key, separator string) spans {
		if _, ok := b[key].(string); ok {
			return r.markup(b.text(key))
		}
		return r.blocks(b.objects(key), separator, depth)
	}
	switch b.text("type") {
	case "text", "raw_text":
		return richText(b)
	case "plain_text":
		if b["emoji"] == false {
			return styling.Plain(entities.Replace(b.text("text")))
		}
		return words(entities.Replace(b.text("text")), false)
	case "markdown":
		return r.markdown(b.text("text"))
	case "header":
		return styling.Wrap(styling.Strong, nested("text", " "))
	case "image":
		return link(styling.Plain(b.text("alt_text")), b.text("image_url"))
	case "link", "button":
		return link(nested("text", " "), b.text("url"))
	case "emoji":
		return styling.Plain(emoji(b.text("name")))
	case "broadcast":
		return words(broadcasts[b.text("range")], true)
	case "user", "usergroup":
		return styling.Plain("@" + b.text("user_id") + b.text("usergroup_id"))
	case "channel":
		return styling.Plain("#" + b.text("channel_id"))
	case "context":
		return nested("elements", " ")
	case "rich_text_section":
		return nested("elements", "")
	case "rich_text_list":
		return slices.Concat(styling.Plain("• "), nested("elements", "\n• "))
	case "rich_text_quote":
		return styling.Wrap(styling.Quote, nested("elements", ""))
	case "rich_text_preformatted":
		return spans{{Kind: styling.CodeBlock, Text: unstyled(nested("elements", ""))}}
	case "table":
		rows, _ := b["rows"].([]any)
		lines := make([]spans, len(rows))
		for i, cells := range rows {
			lines[i] = r.blocks(object{"cells": cells}.objects("cells"), " | ", depth)
		}
		return join("\n", lines...)
	}
	content := join("\n", link(nested("title", " "), b.text("title_url")), nested("text", " "), nested("fields", "\n"),
		nested("elements", "\n"), nested("accessory", " "))
	if len(content) == 0 {
		return styling.Plain(b.text("fallback"))
	}
	return content
}

func richText(b object) spans {
	out := styling.Plain(b.text("text"))
	style, _ := b["style"].(map[string]any)
	if style["code"] == true && len(out) > 0 {
		out[0].Kind = styling.Code
	}
	for _, s := range []struct {
		name string
		kind styling.Kind
	}{{"strike", styling.Strike}, {"italic", styling.Emphasis}, {"bold", styling.Strong}} {
		if style[s.name] == true {
			out = styling.Wrap(s.kind, out)
		}
	}
	return out
}

// unstyled returns the characters of spans, for a code block.
func unstyled(all spans) string {
	var out []byte
	for _, s := range all {
		if inner := unstyled(s.Children); s.Kind == styling.Link && inner != "" && inner != s.Text {
			out = append(out, inner+" ("+s.Text+")"...)
		} else if s.Text != "" {
			out = append(out, s.Text...)
		} else {
			out = append(out, inner...)
		}
	}
	return string(out)
}
