package callmanager

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Faults are what can be switched on, each with what it does.
var Faults = [][2]string{
	{"busy", "every request is put off (503)"},
	{"slow", "every answer takes five seconds"},
	{"small", "answers above 32 KB are refused, with a number of rows that is too high"},
	{"password", "no password is right"},
	{"role", "nobody may use the interface"},
	{"readonly", "the application user may read but not write (401)"},
	{"sql", "no query in SQL is answered"},
	{"uds-open", "UDS is permissive: any valid access token reads every user"},
	{"uds-slow", "UDS takes 30 seconds to answer"},
	{"uds-busy", "UDS is overloaded (503)"},
}

// Set switches a fault on or off; it reports whether there is such a fault.
func (s *Simulation) Set(name string, on bool) bool {
	if !slices.ContainsFunc(Faults, func(f [2]string) bool { return f[0] == name }) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[name] = on
	if name == "password" {
		clear(s.sessions)
	}
	return true
}

func (s *Simulation) on(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults[name]
}

// Restart begins the queue of changes and all sessions anew, as a restart of the interface does.
func (s *Simulation) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue, s.first, s.changes = token(4), 1, nil
	clear(s.sessions)
}

// Change does something to people, as an administrator of the call manager would: add, remove, enable or disable (for IM and
// presence), away or home (their home cluster), gone or back (in the directory that they come from), phone or nophone (a further
// telephone, or none any more), assign (to the next server for IM and presence). It returns how many it met.
func (s *Simulation) Change(what string, userids ...string) (n int, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	flags := map[string]struct {
		field func(*Person) *bool
		to    bool
		tag   string
	}{
		"enable": {func(p *Person) *bool { return &p.im }, true, "imAndPresenceEnable"}, "disable": {func(p *Person) *bool { return &p.im }, false, "imAndPresenceEnable"},
		"home": {func(p *Person) *bool { return &p.home }, true, "homeCluster"}, "away": {func(p *Person) *bool { return &p.home }, false, "homeCluster"},
		"back": {func(p *Person) *bool { return &p.active }, true, "status"}, "gone": {func(p *Person) *bool { return &p.active }, false, "status"},
	}
	flag, isFlag := flags[what]
	for _, id := range userids {
		p, i := s.find(id)
		switch {
		case what == "add" && p == nil:
			p = named(len(s.people), id)
			p.uuid = newUUID() // somebody else than whoever had the name before
			s.add(p)
		case what == "remove" && p != nil:
			s.remove(i)
		case what == "phone" && p != nil:
			s.addPhone(p)
		case what == "nophone" && p != nil && len(p.phones) > 0:
			for _, ph := range p.phones {
				s.dropPhone(ph)
			}
		case what == "assign" && p != nil && len(s.o.Servers) > 0:
			s.assignTo(p, s.o.Servers[(slices.Index(s.o.Servers, p.server)+1)%len(s.o.Servers)])
		case isFlag && p != nil:
			*flag.field(p) = flag.to
			s.note("u", p.uuid, [2]string{flag.tag, p.value(flag.tag)})
		default:
			continue
		}
		n++
	}
	return n, isFlag || slices.Contains([]string{"add", "remove", "phone", "nophone", "assign"}, what)
}

// control answers POST /simulation/ORDER/NAME: a fault with on or off, restart, or a change of somebody. dnd/USERID returns
// whether do not disturb is on, and token/USERID an access token, which lasts an hour or ?lifetime=DURATION.
func (s *Simulation) control(w http.ResponseWriter, r *http.Request, path string) {
	if r.Method != http.MethodPost {
		http.Error(w, "orders are posted", http.StatusMethodNotAllowed)
		return
	}
	order, name, _ := strings.Cut(path, "/")
	if order == "restart" {
		s.Restart()
		fmt.Fprintln(w, "the interface was restarted")
		return
	}
	if order == "token" {
		lifetime, err := time.ParseDuration(cmp.Or(r.FormValue("lifetime"), "1h"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprintln(w, s.IssueToken(name, lifetime))
		return
	}
	if order == "dnd" {
		fmt.Fprintln(w, s.DND(name))
		return
	}
	if (name == "on" || name == "off") && s.Set(order, name == "on") {
		fmt.Fprintln(w, order, "is", name)
		return
	}
	n, known := s.Change(order, name)
	switch {
	case !known:
		http.Error(w, "there is no order "+order, http.StatusBadRequest)
	case n == 0:
		http.Error(w, "that does not fit "+name, http.StatusConflict)
	default:
		fmt.Fprintln(w, order, name)
	}
}
