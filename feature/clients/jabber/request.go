package jabber

import (
	"context"
	"encoding/xml"
	"slices"
	"strconv"

	"muster/auth"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
)

// content is the children of a response.
type content = []*xmltree.Element

// request is one EPAS request of an authenticated user.
type request struct {
	*Feature
	user   jid.JID
	remote string
	body   *xmltree.Element
	xmpp   *client // nil until the first stanza is sent
}

// handlers has the operations besides the sections of get-all-config and those that answer with text.
var handlers = map[string]func(*request, context.Context) (content, error){
	"get-all-config":       (*request).allConfig,
	"set-user-config":      (*request).setUserConfig,
	"get-cluster-info":     (*request).clusterInfo,
	"add-contact":          (*request).changeContacts,
	"modify-contact":       (*request).changeContacts,
	"delete-contact":       (*request).changeContacts,
	"set-contact-nickname": (*request).setNicknames,
	"modify-group":         (*request).renameGroups,
	"get-contact-info":     (*request).getContactInfo,
	"modify-contact-info":  (*request).modifyContactInfo,
	"delete-contact-info":  (*request).deleteContactInfo,
	"lookup-contact":       (*request).lookupContacts,
	"search-profile":       (*request).searchProfiles,
	"get-user-login-info":  (*request).loginInfo,
	"get-acl":              (*request).getACL,
	"add-acl":              (*request).changeACL,
	"delete-acl":           (*request).changeACL,
	"get-privacy-policy":   (*request).getPolicy,
	"set-privacy-policy":   (*request).setPolicy,
	"get-phone-preference": (*request).getPhonePreference,
	"set-phone-preference": (*request).setPhonePreference,

	"add-non-presence-aware-contact":    (*request).changeDirectory,
	"modify-non-presence-aware-contact": (*request).changeDirectory,
	"delete-non-presence-aware-contact": (*request).changeDirectory,
}

// Answer returns the response to a user's EPAS request. remote is the client's network address.
// Faults: NotSupported for an unknown request, BadRequest for a malformed one, others if it failed as a whole.
func (f *Feature) Answer(ctx context.Context, u jid.JID, remote string, body *xmltree.Element) (res *xmltree.Element, err error) {
	q := &request{Feature: f, user: u, remote: remote, body: body}
	defer q.closeSession()

	res = xmltree.New(body.Name + "-resp")
	part := slices.IndexFunc(sections, func(s section) bool { return body.Name == "get-"+s.name })
	switch handle := handlers[body.Name]; {
	case handle != nil:
		res.Children, err = handle(q, ctx)
	case part >= 0:
		res.Children = sections[part].content(q, body)
	case body.Name == "get-calendaring":
		res.Text = strconv.FormatBool(q.calendaring())
	case body.Name == "set-calendaring":
		res.Text, err = succeeded, q.setCalendaring(ctx)
	default:
		err = q.lacks("", "unknown operation: Muster does not support this Cisco Jabber SOAP request")
	}
	return res, err
}

// lacks counts and refuses the operation, or a variant of it, for which Muster has no concept.
func (q *request) lacks(variant, text string) error {
	q.NoteUnsupported(auth.SOAPOperation, q.body.Name+" "+variant)
	return fault.New(fault.NotSupported, "jabber.request", q.user.String(), text)
}

// The schema does not list the values of a status.
const (
	succeeded   = "SUCCESS"
	codeSuccess = "0"
	codeFailure = "1"
)

// maxItems bounds the items in one request. Each may cost two log entries, one after the other.
const maxItems = 200

var errTooManyItems = badRequest("a request is limited to 200 contacts or other items")

// eachStatus applies a change to each item, and returns a <status/> for each, to which apply adds the item's name.
// A temporary failure ends the request, so that the client repeats it.
func eachStatus[T any](items []T, apply func(item T, status *xmltree.Element) error) (all content, _ error) {
	if len(items) > maxItems {
		return nil, errTooManyItems
	}

	for _, item := range items {
		status := xmltree.Text("status", succeeded)
		switch err := apply(item, status); {
		case err == nil:
			status.Set("ret-code", codeSuccess)
		case fault.CodeOf(err).Retryable() || fault.CodeOf(err) == fault.Internal:
			return nil, err
		default:
			status.Text = fault.Public(err)
			status.Set("ret-code", codeFailure)
		}
		all = append(all, status)
	}
	return all, nil
}

// oneStatus returns the <status/> of an operation without items.
func oneStatus(outcome error) (content, error) {
	return eachStatus([]error{outcome}, func(err error, _ *xmltree.Element) error { return err })
}

func hasAttr(e *xmltree.Element, name string) bool {
	return slices.ContainsFunc(e.Attrs, func(a xml.Attr) bool { return a.Name.Local == name })
}

func badRequest(text string) error { return fault.New(fault.BadRequest, "jabber.request", "", text) }

func refusal(text string) error { return fault.New(fault.NotAcceptable, "jabber.request", "", text) }

// setting returns a cluster setting that another feature declares.
func (q *request) setting(name string) string {
	value, _, _ := config.Effective(q.router.State(), name, 0)
	return value
}
