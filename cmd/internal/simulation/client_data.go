package simulation

import (
	"fmt"
	"time"
)

const (
	spammer     = "spam" + externalDomain
	privacyList = "<query xmlns='jabber:iq:privacy'><list name='quiet'><item type='jid' value='" + spammer + "' action='deny' order='1'/></list></query>"
)

// clientData lists IQ payloads that store something in an account, without effect on its messages.
var clientData = map[string][]string{
	"vcard": {"<vCard xmlns='vcard-temp'><FN>Sam Sample</FN></vCard>"},
	"preferences": {
		privacyList,
		"<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>" + spammer + "</jid></never></prefs>",
		"<enable xmlns='urn:xmpp:push:0' jid='push.partner.invalid' node='phone'/>",
	},
}

// setAll sends IQ sets until one fails. d may be nil.
func (d *device) setAll(to string, payloads ...string) bool {
	for _, payload := range payloads {
		if _, err := d.ask("set", to, payload); err != nil {
			return false
		}
	}
	return true
}

func (w *world) saveData(args []string) bool {
	return w.online(args[0], "phone").setAll("", clientData[args[1]]...)
}

// reportSpam blocks and reports a JID (XEP-0377) under a default privacy list. The monitor does it, because both change
// the block list.
func (w *world) reportSpam([]string) bool {
	d, m := w.newDevice(nil, credentials{w.main.monitorName(), monitorPassword}, "reporter"), pick(w.main.serving())
	defer d.forgetSession()
	return m != nil && d.connect(m) == nil && d.setAll("", privacyList,
		"<query xmlns='jabber:iq:privacy'><default name='quiet'/></query>",
		"<block xmlns='urn:xmpp:blocking'><item jid='"+spammer+"'><report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'/></item></block>",
		"<unblock xmlns='urn:xmpp:blocking'><item jid='"+spammer+"'/></unblock>")
}

// call rings a user and hangs up (XEP-0353).
func (w *world) call(args []string) bool {
	caller, callee, id := w.online(args[0], "phone"), w.online(args[1], "phone"), w.unique("call")
	if caller == nil || callee == nil || caller == callee || callee.session == nil {
		return false
	}
	const message = "<message type='chat' id='%s-%s' to='%s'><%[2]s xmlns='urn:xmpp:jingle-message:0' id='%[1]s'>%[4]s</%[2]s></message>"
	received, ringing := callee.session.replies, id+"-propose"
	received[ringing] = nil
	defer delete(received, ringing)
	caller.send(fmt.Sprintf(message, id, "propose", userJID(args[1]), "<description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/>"), nil)
	rang := await(time.Second, func() bool { return received[ringing] != nil })
	caller.send(fmt.Sprintf(message, id, "retract", userJID(args[1]), ""), nil)
	return rang
}
