package console

import (
	"html/template"
	"net/url"
	"strings"
	"time"
)

const presencePerPage = 100 // users

type presencePage struct {
	People []struct{ User, State, Shown, Since string }
	More   bool
	Next   string `json:"-"`

	One *struct { // the user who was looked up
		User, State, Shown, Why string
		Until, Absence, Deputy  string
		Inputs                  []presenceSource
	} `json:"-"`
	States []string `json:"-"` // that an override can set
}

type presenceSource struct{ Source, Name, Client, State, Note, Since string }

// composedPresence is the one presence that pages give for a user. State is "" if it is unknown.
type composedPresence struct{ State, Shown, Why string }

// Note returns the status text, if there is one.
func (p composedPresence) Note() string {
	if p.Shown == languages["en"].word("composed", p.State) {
		return ""
	}
	return p.Shown
}

func (q *request) presenceOf(user string) composedPresence {
	var list struct{ People []composedPresence }
	if err := q.call("presence.list", map[string]any{"users": []string{user}}, &list); err != nil || len(list.People) == 0 {
		return composedPresence{}
	}
	return list.People[0]
}

// Composed returns the symbol and the name of a composed presence.
func (v *view) Composed(p composedPresence) template.HTML {
	if p.State == "" {
		return v.State("unknown", v.T("checklist.unknown"))
	}
	return v.State(v.ComposedIcon(p.State), v.W("composed", p.State))
}

type presenceTracePage struct {
	Text, Watcher, Contact, Composed string

	Direct   string `json:"sip_and_temporary"`
	Inputs   []presenceSource
	Sessions []struct {
		Client, State, Why string
		Sent               []string
	}
}

// tracePresence shows the form, and its result once both users are given.
func tracePresence(q *request) error {
	var page *presenceTracePage
	watcher, contact := strings.TrimSpace(q.FormValue("watcher")), strings.TrimSpace(q.FormValue("contact"))
	if watcher != "" && contact != "" {
		q.problem = q.call("presence.trace", map[string]any{"watcher": watcher, "contact": contact}, &page)
	}
	return q.page("presencetrace", page)
}

// showPresence lists the users who are not offline, or explains the composed presence of one.
func showPresence(q *request) error {
	page := presencePage{}
	if who := withDomain(q.FormValue("user"), q.domain()); who != "" {
		if err := q.call("presence.explain", map[string]any{"user": who}, &page.One); err != nil {
			q.problem = err
		}
	}
	if page.One != nil {
		if o, err := q.operation("presence.override"); err == nil && q.may(o.Role) {
			for _, f := range o.Fields() {
				if f.Name == "state" {
					page.States = f.Values
				}
			}
		}
		return q.page("presence", page)
	}
	if err := q.call("presence.list", map[string]any{"after": q.FormValue("after"), "limit": presencePerPage}, &page); err != nil {
		return err
	}
	if page.More && len(page.People) > 0 {
		page.Next = page.People[len(page.People)-1].User
	}
	return q.page("presence", page)
}

func overridePresence(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	if _, err := q.runWith(q.Context(), "presence.override", q.PostForm); err != nil {
		return q.again(showPresence, err)
	}
	return q.done(Root+"presence?user="+url.QueryEscape(q.PostForm.Get("user")), "viewer.saved")
}

// Time parses an RFC 3339 time; the zero time if it is none.
func (v *view) Time(text string) time.Time {
	at, _ := time.Parse(time.RFC3339, text)
	return at
}

// ComposedIcon is the symbol of a composed presence state.
func (v *view) ComposedIcon(state string) string {
	switch state {
	case "available":
		return "online"
	case "away", "offline":
		return state
	case "out-of-office":
		return "away"
	case "on-the-phone":
		return "phone"
	}
	return "dnd"
}
