package simulation

import "fmt"

const pubsubNamespace, privateNode = "http://jabber.org/protocol/pubsub", "urn:example:diary"

func pubsub(format string, args ...any) string {
	return "<pubsub xmlns='" + pubsubNamespace + "'>" + fmt.Sprintf(format, args...) + "</pubsub>"
}

func pubsubOwner(format string, args ...any) string {
	return "<pubsub xmlns='" + pubsubNamespace + "#owner'>" + fmt.Sprintf(format, args...) + "</pubsub>"
}

func pubsubForm(kind, option, value string) string {
	return fmt.Sprintf("<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE' type='hidden'><value>%s#%s</value></field>"+
		"<field var='pubsub#%s'><value>%s</value></field></x>", pubsubNamespace, kind, option, value)
}

const publishItem = "<publish node='%s'><item id='current'><text xmlns='urn:example:text'>%s</text></item></publish>"

// publish stores a token in a PEP node that only its owner may read (XEP-0223), after retracting and deleting drafts.
func (w *world) publish(args []string) bool {
	d := w.online(args[0], "phone")
	if d == nil {
		return false
	}
	w.published = true
	item := pubsub(publishItem+"<publish-options>%s</publish-options>", privateNode, w.newToken(d.account).text(), pubsubForm("publish-options", "access_model", "whitelist"))
	return d.setAll("", item, pubsub("<retract node='%s'><item id='current'/></retract>", privateNode), pubsubOwner("<delete node='%s'/>", privateNode), item)
}

// share lets the second user publish to a new PEP node of the first, and subscribe to it while present.
func (w *world) share(args []string) bool {
	node, guest := w.unique("urn:example:board"), userJID(args[1])
	if args[0] == args[1] || w.holder(args[1]) == nil || !w.online(args[0], "phone").setAll("",
		pubsub("<create node='%s'/><configure>%s</configure>", node, pubsubForm("node_config", "access_model", "whitelist")),
		pubsubOwner("<affiliations node='%s'><affiliation jid='%s' affiliation='publisher'/></affiliations>", node, guest)) {
		return false
	}
	return w.online(args[1], "desk").setAll(userJID(args[0]), pubsub(publishItem, node, "agenda"),
		pubsub("<subscribe node='%s' jid='%s/desk'/><options>%s</options>", node, guest, pubsubForm("subscribe_options", "expire", "presence"))) &&
		w.logout([]string{args[1], "desk"})
}

// readPrivateNodes has each account ask for the private node of each JID. The replies are judged like all that a client receives.
func (w *world) readPrivateNodes(report reporter) {
	if !w.published {
		return
	}
	for _, d := range w.everyone(report, "phone") {
		for _, name := range aName.values {
			w.count("requests for private PEP nodes")
			_, _ = d.ask("get", userJID(name), pubsub("<items node='%s'/>", privateNode))
		}
	}
}
