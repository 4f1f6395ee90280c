package pubsub

import (
	"slices"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/router/stanza"
)

// formTypes are the forms that hold a node's options (XEP-0060 section 16.4).
const (
	nodeConfig     = stanza.NSPubSub + "#node_config"
	publishOptions = stanza.NSPubSub + "#publish-options"
	subscription   = stanza.NSPubSub + "#subscribe_options"
)

// nodeType is the option that chooses between a leaf and a collection (XEP-0248).
const nodeType = "pubsub#node_type"

// readForm reads the options of the form in el, which may be nil. A configuration may have fields that this server does not
// know (XEP-0004 section 3.2), a subscription's too; what a publication depends on may not (XEP-0060 section 7.1.5).
func readForm(el *stanza.Element, formType string) ([]state.Given, *stanza.Error) {
	if el == nil {
		return nil, nil
	}
	x := el.Find(stanza.NSData, "x")
	if x == nil || x.Attr("type") == "cancel" {
		return nil, nil
	}
	var given []state.Given
	for _, field := range stanza.ReadForm(x) {
		name, values := field.Name, field.Values
		switch _, fixed := fixedOptions[name]; {
		case name == nodeType && slices.Contains(values, "collection"):
			return nil, special(stanza.FeatureNotImplemented, "collection nodes are not supported", "unsupported", "feature", "collections")
		case name != "FORM_TYPE" && formType != publishOptions && !isOption(name, optionsOf(formType)):
		case fixed:
			if refusal := checkFixed(name, values); refusal != nil {
				return nil, refusal
			}
		case name != "FORM_TYPE":
			given = append(given, state.Given{Name: name, Values: values})
		case len(values) != 1 || values[0] != formType:
			return nil, stanza.NewError(stanza.BadRequest, "the form type must be "+formType)
		}
	}
	return given, nil
}

func isOption(name string, all []state.Option) bool {
	return slices.ContainsFunc(all, func(o state.Option) bool { return o.Name == name })
}

// optionsOf returns the options in a form.
func optionsOf(formType string) []state.Option {
	if formType == subscription {
		return state.SubscriptionOptions()
	}
	return state.Options()
}

// writeForm appends a configuration as a form; typ is form, or result for one that cannot be sent back.
func writeForm(b *stanza.Builder, r fsm.Reader, typ, formType string, config state.Config) {
	b.Open("x", stanza.NSData, "type", typ)
	b.Open("field", "", "var", "FORM_TYPE", "type", "hidden").TextElement("value", "", formType).Close()
	for _, o := range optionsOf(formType) {
		b.Open("field", "", "var", o.Name, "type", o.Kind, "label", o.Label)
		for _, v := range config.Values(o) {
			b.TextElement("value", "", v)
		}
		for _, choice := range state.Choices(r, o) {
			b.Open("option", "").TextElement("value", "", choice).Close()
		}
		b.Close()
	}
	b.Close()
}
