package webservices

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/auth/names"
	"muster/auth/sasl"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/internal/sip/pidf"
)

// The operations of the Presence Web Service take and return the elements of its SOAP interface. The REST interface
// translates its requests to them.

// Limits of requests, as in Cisco IM and Presence.
const (
	minExpiry   = 3600 // seconds
	maxExpiry   = 86400
	maxContacts = 5000
)

const (
	basicType        = "BASIC_PRESENCE"
	richType         = "RICH_PRESENCE"
	notificationType = "PRESENCE_NOTIFICATION"
)

// call is an authenticated request.
type call struct {
	*http.Request
	caller
	in *xmltree.Element
}

type sessionKind int

const (
	anySession sessionKind = iota
	applicationSession
	userSession
)

// presenceOperations are all but login, which needs no session.
var presenceOperations = map[string]struct {
	needs sessionKind
	run   func(*service, call) ([]*xmltree.Element, error)
}{
	"logout":                {anySession, (*service).logout},
	"registerEndPoint":      {applicationSession, (*service).registerEndpoint},
	"unregisterEndPoint":    {applicationSession, (*service).unregisterEndpoint},
	"subscribe":             {userSession, (*service).subscribe},
	"unsubscribe":           {userSession, (*service).unsubscribe},
	"getSubscribedPresence": {userSession, (*service).subscribedPresence},
	"getPolledPresence":     {userSession, (*service).polledPresence},
	"setPresence":           {userSession, (*service).setPresence},
}

// runPresence runs an operation. owner is the user that a REST path names, or "".
func (s *service) runPresence(r *http.Request, key, owner string, in *xmltree.Element) ([]*xmltree.Element, error) {
	op, known := presenceOperations[in.Name]
	switch {
	case !s.running.Load():
		return nil, errStopped
	case in.Name == "login":
		return s.login(r, key, in)
	case !known:
		return nil, pwsapi.BadRoot.Err("unknown operation")
	}
	c, err := s.admit(key)
	switch {
	case err != nil:
		return nil, err
	case op.needs == applicationSession && !c.User.IsZero():
		return nil, pwsapi.OnlyApplications.Err("this operation needs an application's session key")
	case op.needs == userSession && c.User.IsZero():
		return nil, pwsapi.OnlyUsers.Err("this operation needs a user's session key")
	case owner != "" && !s.owns(c, owner):
		return nil, pwsapi.BadSessionKey.Err("the session key belongs to another user")
	}
	return op.run(s, call{r, c, in})
}

func (s *service) owns(c caller, name string) bool {
	if c.User.IsZero() {
		return strings.EqualFold(name, c.Application)
	}
	u, found, _ := s.Auth.Names().Resolve(context.Background(), names.Query{Name: name, Kind: names.UserID, Domain: c.User.Domain, NoWait: true})
	return strings.EqualFold(name, c.User.Local) || found && u == c.User
}

// asError translates any error to the service's.
func (s *service) asError(err error) *pwsapi.Error {
	if e, ok := errors.AsType[*pwsapi.Error](err); ok {
		return e
	}
	code := pwsapi.Internal
	if _, redirected := errors.AsType[*sasl.Redirect](err); redirected {
		code = pwsapi.BadUser
	} else if c := fault.CodeOf(err); c.Retryable() {
		code = pwsapi.Overloaded
	} else if c == fault.Internal {
		s.Logger.Error("web_service_failed", "error", err)
	}
	return &pwsapi.Error{Code: code, Text: fault.Public(err)}
}

func (s *service) login(r *http.Request, key string, in *xmltree.Element) ([]*xmltree.Element, error) {
	name, password := in.Child("username").Value(), in.Child("password").Value()
	force, ok := soap.Bool(in.Child("force").Value())
	var session pwsapi.Session
	var err error
	switch {
	case !ok || name == "":
		err = pwsapi.BadLoginData.Err("a login needs a user name, and force must be true or false")
	case password != "":
		session, err = s.loginApplication(r, name, password, "Presence Web Service", force)
	case key == "" && in.Child("password") != nil:
		err = pwsapi.BadPassword.Err("the password is empty")
	default:
		session, err = s.loginOnBehalf(r, key, name, force)
	}
	if err != nil {
		return nil, err
	}
	listeners := []string{"pws-tls", "https"}
	if r.TLS == nil {
		listeners = []string{"pws"}
	}
	server := func(name string, n cluster.Node) *xmltree.Element {
		if host, port := hostPort(n, listeners...); host != "" {
			return xmltree.Text(name, net.JoinHostPort(host, port))
		}
		return nil
	}
	primary, backup := s.nodesFor(session.User)
	return []*xmltree.Element{xmltree.Text("sessionKey", s.sign(purposeSession, session, user.User{})), server("primaryServer", primary), server("backupServer", backup)}, nil
}

func (s *service) logout(c call) ([]*xmltree.Element, error) {
	if c.Application == "" {
		return nil, pwsapi.BadLoginType.Err("a session of the EPAS SOAP service must be logged out there")
	}
	return nil, s.pws.LogoutSession(c.Context(), c.Session)
}

// id reads an ID; an absent one is 0.
func (c call) id(name string, invalid pwsapi.Code) (uint32, error) {
	text := c.in.Child(name).Value()
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil && text != "" {
		return 0, invalid.Err(name + " must be a number")
	}
	return uint32(n), nil
}

// expiry reads the lifetime. If it is optional, it may be absent or 0.
func (c call) expiry(optional bool) (time.Duration, error) {
	text := c.in.Child("expiration").Value()
	if optional && (text == "" || text == "0") {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < minExpiry || n > maxExpiry {
		return 0, pwsapi.BadExpiry.Err("the expiry must be from 3600 to 86400 seconds")
	}
	return time.Duration(n) * time.Second, nil
}

// parseContact reads a JID, which may have the scheme of a SIP, presence or XMPP URI.
func parseContact(uri string) (jid.JID, error) {
	if scheme, rest, ok := strings.Cut(uri, ":"); ok && strings.Contains(" sip sips pres im xmpp ", " "+strings.ToLower(scheme)+" ") {
		uri = rest
	}
	if uri == "" {
		return jid.JID{}, pwsapi.EmptyContact.Err("a contact URI is empty")
	}
	j, err := jid.Parse(uri)
	if err != nil || j.Local == "" {
		return j, pwsapi.BadContact.Err("a contact URI is not of the form user@domain")
	}
	return j.Bare(), nil
}

func (c call) contacts(required bool) (all []jid.JID, err error) {
	list := c.in.Child("contactsList")
	given := list.All("contact")
	switch {
	case required && list == nil:
		return nil, pwsapi.NoContactList.Err("the contact list is missing")
	case required && len(given) == 0 || len(given) > maxContacts:
		return nil, pwsapi.ContactCount.Err("a contact list has from 1 to 5000 contacts")
	}
	for _, e := range given {
		contact, err := parseContact(e.Attr("contactURI"))
		if err != nil {
			return nil, err
		}
		all = append(all, contact)
	}
	return all, nil
}

func number(name string, n uint32) []*xmltree.Element {
	return []*xmltree.Element{xmltree.Text(name, strconv.FormatUint(uint64(n), 10))}
}

func (s *service) registerEndpoint(c call) ([]*xmltree.Element, error) {
	id, idErr := c.id("endPointID", pwsapi.NoEndpoint)
	lifetime, err := c.expiry(false)
	url := c.in.Child("url").Value()
	if err = errors.Join(idErr, err); err != nil {
		return nil, err
	}
	if id != 0 && url != "" {
		return nil, pwsapi.URLInUpdate.Err("an endpoint's URL cannot be changed: register another endpoint")
	}
	id, err = s.pws.SetEndpoint(c.Context(), c.Session, id, url, lifetime)
	return number("endPointID", id), err
}

func (s *service) unregisterEndpoint(c call) ([]*xmltree.Element, error) {
	id, _ := c.id("endPointID", pwsapi.NoEndpoint)
	if id == 0 {
		return nil, pwsapi.NoEndpoint.Err("endPointID must be a positive number")
	}
	_, err := s.pws.SetEndpoint(c.Context(), c.Session, id, "", 0)
	return nil, err
}

func (s *service) subscribe(c call) ([]*xmltree.Element, error) {
	var q pwsapi.Subscription
	var errs [4]error
	q.ID, errs[0] = c.id("subscriptionID", pwsapi.NoSubscription)
	q.Endpoint, errs[1] = c.id("endPointID", pwsapi.NoEndpoint)
	q.Contacts, errs[2] = c.contacts(q.ID == 0)
	q.Lifetime, errs[3] = c.expiry(q.ID != 0)
	switch typ, err := c.in.Child("subscriptionType").Value(), errors.Join(errs[:]...); {
	case err != nil:
		return nil, err
	case !strings.EqualFold(typ, notificationType) && (typ != "" || q.ID == 0):
		return nil, pwsapi.BadSubscriptionType.Err("the subscription type must be " + notificationType)
	case q.Lifetime == 0 && len(q.Contacts) == 0:
		return nil, pwsapi.NothingToChange.Err("a change of a subscription needs an expiry or contacts")
	}
	id, err := s.pws.Subscribe(c.Context(), c.Session, q)
	return number("subscriptionID", id), err
}

func (s *service) unsubscribe(c call) ([]*xmltree.Element, error) {
	id, err := c.id("subscriptionID", pwsapi.NoSubscription)
	var contacts []jid.JID
	if all, _ := soap.Bool(c.in.Child("unsubscribeAll").Value()); !all && err == nil {
		contacts, err = c.contacts(true)
	}
	if err != nil {
		return nil, err
	}
	return nil, s.pws.Unsubscribe(c.Context(), c.Session, id, contacts)
}

func (c call) rich() (bool, error) {
	switch strings.ToUpper(c.in.Child("presenceType").Value()) {
	case basicType:
		return false, nil
	case richType:
		return true, nil
	}
	return false, pwsapi.BadPresenceType.Err("the presence type must be basic (" + basicType + ") or rich (" + richType + ")")
}

func presenceList(all []pwsapi.Presence, rich bool) []*xmltree.Element {
	list := xmltree.New("presenceList")
	for _, p := range all {
		value := xmltree.Text("basicPresence", p.Basic)
		if rich {
			value = xmltree.Embed("richPresence", p.Rich.Write(false))
		}
		list.Add(xmltree.New("contact", value).Set("contactURI", p.Contact.String()))
	}
	return []*xmltree.Element{list}
}

func (s *service) subscribedPresence(c call) ([]*xmltree.Element, error) {
	id, idErr := c.id("subscriptionID", pwsapi.NoSubscription)
	rich, err := c.rich()
	if err = errors.Join(err, idErr); err != nil {
		return nil, err
	}
	all, err := s.pws.Read(c.Context(), c.Session, id)
	return presenceList(all, rich), err
}

func (s *service) polledPresence(c call) ([]*xmltree.Element, error) {
	contacts, listErr := c.contacts(true)
	rich, err := c.rich()
	if err = errors.Join(err, listErr); err != nil {
		return nil, err
	}
	s.pws.Await(c.Context(), c.User, contacts)
	all := make([]pwsapi.Presence, len(contacts))
	for i, contact := range contacts {
		all[i] = s.pws.Presence(c.User, contact)
	}
	return presenceList(all, rich), nil
}

func (s *service) setPresence(c call) ([]*xmltree.Element, error) {
	p := pwsapi.Publication{Basic: strings.ToUpper(c.in.Child("basicPresence").Value())}
	var ok bool
	var err error
	if p.Override, ok = soap.Bool(c.in.Child("override").Value()); !ok {
		return nil, pwsapi.BadOverride.Err("override must be true or false")
	}
	if rich := c.in.Child("richPresence"); rich != nil {
		if p.Rich, err = readRich(rich, c.User); err != nil {
			return nil, err
		}
	} else if p.Basic == "" {
		return nil, pwsapi.EmptyPresence.Err("the presence is empty")
	}
	if p.Lifetime, err = c.expiry(false); err != nil {
		return nil, err
	}
	return nil, s.pws.SetPresence(c.Context(), c.Session, p)
}

// readRich reads a user's PIDF document, which is nested in the element or is its text.
func readRich(e *xmltree.Element, u jid.JID) (*pidf.Document, error) {
	root := e.Child("presence")
	if root == nil {
		var err error
		if root, err = soap.Parse([]byte(e.Value())); err != nil {
			return nil, pwsapi.BadRichPresence.Err(fault.Public(err))
		}
	}
	if root.Space != pidf.Namespace && root.Attr("entity") == "" {
		return nil, pwsapi.BadRichPresence.Err("the body is not a PIDF presence document")
	}
	qualifyPIDF(root, pidf.Namespace)
	d, err := pidf.Parse(root.Document())
	if err != nil {
		return nil, pwsapi.BadRichPresence.Err(fault.Public(err))
	}
	if entity, err := parseContact(d.Entity); err != nil || entity != u {
		return nil, pwsapi.ForeignRichPresence.Err("the document's entity must be the session's user")
	}
	return d, nil
}
