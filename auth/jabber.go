package auth

import (
	"strings"

	"muster/auth/history"
)

// JabberStep is a step of Cisco Jabber's login.
type JabberStep int

// The steps, in Jabber's order.
const (
	JabberSOAPLogin JabberStep = iota
	JabberConfiguration
	JabberOneTimePassword
	JabberSASL
	JabberSession
	JabberSteps // their number
)

// The kinds of things that a Jabber client can ask for and Muster can lack.
const (
	SOAPOperation = "SOAP operation"
	SASLMechanism = "SASL mechanism"
	IQNamespace   = "IQ namespace"
)

// SOAPClient begins the client name of every login to the EPAS SOAP service.
const SOAPClient = "EPAS SOAP"

// JabberTrace records how Jabber clients fare on this node. Its methods do not block.
type JabberTrace interface {
	// NoteStep records a step of v.User's login. It failed if v has a Reason.
	NoteStep(step JabberStep, v history.Visit)
	// NoteUnsupported counts a request for something that Muster lacks.
	NoteUnsupported(kind, name string)
	// ExpectsXMPP reports whether a user's SOAP login from that IP address still awaits its XMPP session.
	ExpectsXMPP(user, address string) bool
}

// JabberTrace returns the node's trace; nil while the Jabber login is off.
func (s *Service) JabberTrace() JabberTrace {
	if !s.OneTimeOffered() {
		return nil
	}
	return s.o.Jabber
}

// traceSOAPLogin takes SOAP logins from the login history, because only it has the reason of a failure.
func (s *Service) traceSOAPLogin(v history.Visit) {
	if trace := s.JabberTrace(); trace != nil && strings.HasPrefix(v.Client, SOAPClient) {
		trace.NoteStep(JabberSOAPLogin, v)
	}
}
