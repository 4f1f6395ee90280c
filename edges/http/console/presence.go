package console

import (
	"cmp"
	"html/template"
	"net/url"
	"strings"
	"time"

	"muster/internal/admin/composedapi"
)

const presencePerPage = 100 // users

type presencePage struct {
	composedapi.Roll
	Next string

	One    *composedapi.Explained // the user who was looked up
	States []string               // that an override can set
}

// composedPresence is the one presence that pages give for a user. State is "" if it is unknown.
type composedPresence struct {
	State      composedapi.State
	Shown, Why string
}

// Note returns the status text, if there is one.
func (p composedPresence) Note() string {
	if p.Shown == languages()["en"].word("composed", string(p.State)) {
		return ""
	}
	return p.Shown
}

func (q *request) presenceOf(user string) composedPresence {
	list, err := execute(q, composedapi.OpList, composedapi.People{Users: []string{user}})
	if err != nil || len(list.People) == 0 {
		return composedPresence{}
	}
	return composedPresence{State: list.People[0].State, Shown: list.People[0].Shown}
}

// Composed returns the symbol and the name of a composed presence.
func (v *view) Composed(p composedPresence) template.HTML {
	if p.State == "" {
		return v.State("unknown", v.T("checklist.unknown"))
	}
	return v.State(v.ComposedIcon(p.State), v.W("composed", p.State))
}

// tracePresence shows the form, and its result once both users are given.
func tracePresence(q *request) error {
	var page *composedapi.Traced
	watcher, unclearWatcher := q.userNamed(q.FormValue("watcher"))
	contact, unclearContact := q.userNamed(q.FormValue("contact"))
	q.problem = cmp.Or(unclearWatcher, unclearContact)
	if watcher != "" && contact != "" {
		page, q.problem = optional(execute(q, composedapi.OpTrace, composedapi.Pair{Watcher: watcher, Contact: contact}))
	}
	return q.page("presencetrace", page)
}

// showPresence lists the users who are not offline, or explains the composed presence of one.
func showPresence(q *request) error {
	page := presencePage{}
	if who := strings.TrimSpace(q.FormValue("user")); who != "" {
		var err error
		page.One, err = optional(execute(q, composedapi.OpExplain, composedapi.Who{User: who}))
		q.problem = cmp.Or(err, q.problem)
	}
	if page.One != nil {
		if o := composedapi.OpOverride; q.may(o.Role) {
			for _, f := range o.Fields() {
				if f.Name == "state" {
					page.States = f.Values
				}
			}
		}
		return q.page("presence", page)
	}

	var err error
	if page.Roll, err = execute(q, composedapi.OpList, composedapi.People{After: q.FormValue("after"), Limit: presencePerPage}); err != nil {
		return err
	}
	if page.More && len(page.People) > 0 {
		page.Next = page.People[len(page.People)-1].User
	}
	return q.page("presence", page)
}

func overridePresence(q *request) error {
	if _, err := submit(q, composedapi.OpOverride); err != nil {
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
func (v *view) ComposedIcon(state composedapi.State) string {
	switch state {
	case "available":
		return "online"
	case "away", "offline":
		return string(state)
	case "out-of-office":
		return "away"
	case "on-the-phone":
		return "phone"
	}
	return "dnd"
}
