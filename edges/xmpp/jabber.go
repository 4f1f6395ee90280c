package xmpp

import (
	"net"

	"muster/auth/sasl"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/xmltok"
)

// appendJabberLogin appends to <mechanisms/> what Cisco Jabber expects there: its mechanism and, if the stream header
// names a user, the host names of the user's home and backup node (XEP-0233).
func (st *stream) appendJabberLogin(b []byte) []byte {
	o := &st.run.srv.o
	if !o.Auth.OneTimeOffered() {
		return b
	}
	b = appendMechanisms(b, []string{sasl.OneTimeMechanism})
	if st.neg.from.Local == "" {
		return b
	}
	home, _ := cluster.EffectiveHome(o.State, userOrNeighbour(o.State, st.neg.from.Bare()))
	for _, id := range []uint32{home.Node, home.Backup} {
		n, _ := cluster.NodeByID(o.State, id)
		if host, _, err := net.SplitHostPort(n.Addrs["client"]); err == nil {
			b = append(xmltok.AppendText(append(b, `<hostname xmlns='urn:xmpp:domain-based-name:0'>`...), host), "</hostname>"...)
		}
	}
	return b
}

// userOrNeighbour returns the user with a JID, or else the next one, so that the hints do not reveal which accounts exist.
func userOrNeighbour(r fsm.Reader, j jid.JID) string {
	for _, from := range []string{j.String(), ""} {
		for name := range user.Table.Range(r).From(from).Keys() {
			return name
		}
	}
	return ""
}
