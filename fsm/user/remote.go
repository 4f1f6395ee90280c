package user

import (
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// RemoteTable lists the users who are in one of this cluster's IM domains but are hosted on another system, such as a
// peer cluster. It maps each bare JID to the name of the transport that reaches the user. A listed JID never has a
// local account.
var RemoteTable = fsm.NewTable[string, string]("user.remote", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(SinceEpochs)

// maxTransportName is the maximum length of a transport's name, in bytes.
const maxTransportName = 64

// RemoteEntry returns the log entry that routes a JID in a local IM domain to another system through the named
// transport. An empty transport removes the route. The entry fails with Conflict if the JID has a local account, and
// with NotFound if its domain is not an IM domain.
func RemoteEntry(name, transport string) *log.Entry {
	return log.New(log.UserRemote, &userpb.SetRemote{Name: fsm.Text(name), Transport: fsm.Text(transport)})
}

// RemoteTransport looks up how to reach a user who is in a local IM domain but is hosted on another system. It returns
// the transport name from RemoteTable, such as "peer" or "sip", or "" if j is not listed there.
func RemoteTransport(r fsm.Reader, j jid.JID) string {
	if j.Local == "" {
		return ""
	}
	return RemoteTable.Value(r, j.Bare().String())
}

// HasRemote reports whether any user in this cluster's IM domains is listed as hosted on another system.
func HasRemote(r fsm.Reader) bool { return !RemoteTable.Range(r).Empty() }

// IsLocal reports whether a JID belongs to this cluster. That is so if the cluster serves its domain and does not route
// the JID to another system. The account need not exist.
//
// IsLocal is meant for code that applies log entries. Other code uses router.Resolve.
func IsLocal(r fsm.Reader, j jid.JID) bool {
	return config.IsDomain(r, j.Domain) && RemoteTransport(r, j) == "" && !RoutedByDefault(r, j)
}

func (h Hooks) setRemote(tx *fsm.Tx, body *userpb.SetRemote) error {
	j, err := jid.Parse(body.Name)
	switch {
	case err != nil || j.Local == "" || !j.IsBare() || j.String() != body.Name:
		return fault.New(fault.BadRequest, "user.remote", body.Name, "a remote user must be a normalized bare JID")
	case body.Transport == "":
		clearRemote(tx, j)
		return nil
	case len(body.Transport) > maxTransportName:
		return fault.New(fault.BadRequest, "user.remote", body.Name, "the transport name is too long")
	case !config.IsDomain(tx, j.Domain):
		return fault.New(fault.NotFound, "user.remote", body.Name, "the domain is not an IM domain of the cluster")
	case Exists(tx, body.Name):
		return fault.New(fault.Conflict, "user.remote", body.Name, "the JID has a local account")
	}
	RemoteTable.Put(tx, body.Name, body.Transport)
	return h.evict(tx, body.Name)
}

func clearRemote(tx *fsm.Tx, j jid.JID) {
	if RemoteTransport(tx, j) != "" {
		RemoteTable.Delete(tx, j.String())
	}
}
