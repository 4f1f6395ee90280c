package scenarios_test

import (
	"testing"

	"muster/fsm/user"
	"muster/internal/testutil/simnet"
)

func TestSIPPartnerReachesPeerUsers(t *testing.T) {
	t.Parallel()
	const pat, carol = "pat@" + sipPartner, "carol@" + domain
	network := simnet.New(1)
	front, home := newSIPRig(t, 1, onPeerNetwork(t, network, "a")), newSIPRig(t, 1, onPeerNetwork(t, network, "b"))
	home.addUser("carol", false)
	pairWorlds(t, front.world, home.world, "carol")
	front.federate("simple")
	front.listen(sipPartner)
	link, client := front.partner(1), home.login("carol/desk")
	client.send("<presence><status>at home</status></presence>")
	link.want("403", "MESSAGE", pat, carol, "her cluster does not federate")

	home.federate("simple")
	home.listen(sipPartner)
	link.want("404", "MESSAGE", pat, "nobody@"+domain, "hello")
	link.want("200", "MESSAGE", pat, carol, "hello")
	home.sees(client, pat, "hello")

	dialog := link.want("200", "SUBSCRIBE", pat, carol, "")
	home.sees(client, pat, `type="subscribe"`)
	client.send("<presence type='subscribed' to='" + pat + "'/>")
	home.gets("NOTIFY", "at home")
	link.want("200", "SUBSCRIBE", pat, carol, "", inDialog(dialog)...)
	link.want("481", "SUBSCRIBE", pat, carol, "", "To: <sip:"+carol+">;tag=unknown")

	client.send("<presence type='subscribe' to='" + pat + "'/>")
	link.notify("200", home.gets("SUBSCRIBE sip:"), "active", "open", "")
	home.sees(client, "<presence", pat+"/sip")

	// Both clusters have alice. Without the local account, her JID is routed to the peer, as after a move.
	link.want("200", "SUBSCRIBE", pat, "alice@"+domain, "")
	front.gets("NOTIFY", "pending")
	front.must(user.EraseEntry("alice@" + domain))
	front.gets("NOTIFY", "terminated;reason=deactivated")
}
