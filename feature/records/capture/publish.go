package capture

import (
	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

var publishedItems = config.Enum("compliance.published_items", "service", []string{"none", "service", "all"}, config.Cluster,
	"Which publish-subscribe items are recorded for compliance. none: no items. service: items published to the pubsub service. all: also users' PEP data, such as avatars and encryption keys.")

// Publication returns the entry that records a request to publish to a service or an account; nil: none.
func (rec *Recorder) Publication(c *router.Ctx, iq *stanza.Packet, holder jid.JID) *log.Entry {
	if !rec.Covers(iq.From, holder) {
		return nil
	}
	if which := rec.r.Live().String(publishedItems); which == "none" || which == "service" && !holder.IsDomain() {
		return nil
	}
	return inputEntry(c, state.Record{Type: state.Publish, From: iq.From.String(), To: holder.String(), Files: LinkedFiles(iq.Inner)}, iq)
}
