package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"muster/auth"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/accountapi"
	"muster/internal/admin/composedapi"
	"muster/internal/admin/jabberapi"
	"muster/internal/admin/rolesapi"
	"muster/internal/admin/roomsapi"
	"muster/internal/admin/rosterapi"
	"muster/internal/admin/searchapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/monitor/health"
)

// Limits of the list of users.
const (
	usersPerPage    = 50
	countedSessions = 10_000 // of more, nobody counts whose they are
)

// person is a line of the list of users.
type person struct {
	adminapi.User
	Role  operation.Role
	Shown composedPresence
	Count int    // sessions that show presence
	On    string // the node that serves the user, if it is not the home
}

type usersPage struct {
	Related searchapi.Results

	People []person
	Next   string // where the next page begins; "": this is the last one
	Which  string
	Search string
	All    int
	Online int // people; 0 also if they are too many to count
	Import *job
	Domain string
}

func listUsers(q *request) error {
	page := usersPage{Which: q.FormValue("which"), Search: strings.TrimSpace(q.FormValue("search")), All: user.Count(q.c.o.State), Domain: q.domain(), Import: q.c.imports.latest()}
	after := q.FormValue("after")
	sessions, err := execute(q, adminapi.OpSessionsList, adminapi.ListSessions{Limit: countedSessions})
	if err != nil {
		return err
	}
	if !sessions.More {
		online := map[string]bool{}
		for _, s := range sessions.Sessions {
			online[bareOf(s.JID)] = true
		}
		page.Online = len(online)
	}
	nodes := q.nodeNames()
	wanted := searchWords(page.Search)
	belongs := q.partOfUsers(page.Which)
	user.ScanListings(q.c.o.State, after, func(listed user.Listing) bool {
		if listed.Name == after || !matches(listed, wanted) || !belongs(listed) {
			return true
		}
		if len(page.People) == usersPerPage {
			page.Next = page.People[usersPerPage-1].JID
			return false
		}
		if u, ok := user.Get(q.c.o.State, listed.Name); ok {
			page.People = append(page.People, q.person(u, nodes))
		}
		return true
	})
	if page.Which == "" && after == "" {
		page.Related = q.relatedTo(page.Search)
	}
	return q.page("users", page)
}

// partOfUsers returns the test for a part of the list. It makes no point read for most users, who fail it.
func (q *request) partOfUsers(which string) func(user.Listing) bool {
	switch which {
	case "online":
		return func(u user.Listing) bool {
			local, domain, _ := strings.Cut(u.Name, "@") // a stored JID is in its normal form
			return q.c.o.Online(jid.JID{Local: local, Domain: domain})
		}
	case "disabled":
		return func(u user.Listing) bool { return !u.Status.Live() }
	case "roles":
		holders := q.c.o.People.RoleHolders()
		return func(u user.Listing) bool { return u.Admin || holders[u.Name] && q.c.o.People.Role(u.Name) != "" }
	}
	return func(user.Listing) bool { return true }
}

func bareOf(full string) string {
	j, err := jid.Parse(full)
	if err != nil {
		return full
	}
	return j.Bare().String()
}

func (q *request) person(u user.User, nodes map[uint32]string) person {
	p := person{JID: u.Name, DisplayName: u.DisplayName, Email: u.Email, IM: u.IM, Admin: u.Admin, Suspended: u.Directory.Suspension(), Role: q.c.o.People.Role(u.Name)}
	p.Home, p.On = homeOf(q.c.o.State, u.Name, nodes)
	if s, err := execute(q, adminapi.OpSessionsList, adminapi.ListSessions{User: u.Name, Limit: 100}); err == nil {
		p.Count = len(s.Sessions)
	}
	p.Shown = q.presenceOf(u.Name)
	return p
}

// Presence is the icon of what a session shows.
func (v *view) Presence(s *adminapi.Session) string {
	return map[string]string{"": "online", "chat": "online", "away": "away", "xa": "away", "dnd": "dnd"}[s.Show]
}

// Shows is its word.
func (v *view) Shows(s *adminapi.Session) string {
	return v.T("presence." + cmp.Or(s.Show, "available"))
}

type userPage struct {
	adminapi.User
	Role     operation.Role
	On       string
	Open     []openSession
	Contacts []contact
	Refused  bool // the reader may not see contacts
	Visits   []adminapi.Visit
	One      composedPresence
	Limits   []limit
	Mine     bool // the reader may change this account
	Last     bool // it is the last administrator
	Roles    []string
	Jabber   *jabberapi.UserServices // nil: the Jabber login is off, or the reader may not see it

	Absence struct {
		Absent                 bool
		Message, Until, Deputy string
	}
}

// openSession is a session with what it shows, if it shows something.
type openSession struct {
	adminapi.Open
	Shown *adminapi.Session
}

// rosterItem has another name than its field Contact, which would otherwise be hidden.
type rosterItem = rosterapi.Contact

type contact struct {
	rosterItem
	Shown composedPresence
	Ours  bool // a user of the cluster
}

// limit is how much of what somebody may have is taken.
type limit struct {
	Name, Setting string
	Have, Most    int
}

func showUser(q *request) error {
	u, err := execute(q, adminapi.OpUserShow, adminapi.ByUser{User: q.PathValue("user")})
	if err != nil {
		return err
	}
	page := userPage{User: u, Role: q.c.o.People.Role(u.JID), Mine: q.mayChange(u) == nil, Roles: givenRoles}
	_, page.On = homeOf(q.c.o.State, u.JID, q.nodeNames())
	if one, ok := user.Get(q.c.o.State, u.JID); ok {
		page.Last = user.IsLastAdmin(q.c.o.State, one)
	}
	if u.Access != nil {
		page.Visits = append(slices.Clone(u.Access.Logins), u.Access.Refusals...)
		slices.SortStableFunc(page.Visits, func(a, b adminapi.Visit) int { return b.At.Compare(a.At) })
		for _, o := range u.Access.Open {
			page.Open = append(page.Open, about(o, u))
		}
	}

	list, err := execute(q, rosterapi.OpList, rosterapi.Query{User: u.JID})
	if err != nil {
		return err
	}
	for _, item := range list.Contacts {
		c := contact{rosterItem: item, Ours: user.Exists(q.c.o.State, item.Contact)}
		if c.Ours {
			c.Shown = q.presenceOf(c.Contact)
		}
		page.Contacts = append(page.Contacts, c)
	}

	explained, _ := execute(q, composedapi.OpExplain, composedapi.Who{User: u.JID}) // without it the page says the rest
	page.One = composedPresence{explained.State, explained.Shown, explained.Why}
	if jabber, _, _ := config.Effective(q.c.o.State, "jabber.enabled", 0); jabber == "true" && q.mayRun("jabber.user") {
		page.Jabber, _ = optional(execute(q, jabberapi.OpUser, jabberapi.OfUser{User: u.JID})) // the page works without it
	}
	_ = q.c.o.Executor.Call(q.Context(), "absence.show", map[string]string{"user": u.JID}, &page.Absence) // likewise
	page.Limits = []limit{{"sessions", "session.max_per_user", len(page.Open), q.setting("session.max_per_user")}}
	if most := q.setting("roster.max_contacts"); most > 0 {
		page.Limits = append(page.Limits, limit{"contacts", "roster.max_contacts", len(page.Contacts), most})
	}
	return q.page("user", page)
}

// about joins what a session's node knows of it with its presence.
func about(o adminapi.Open, u adminapi.User) openSession {
	s := openSession{Open: o}
	for i, one := range u.Sessions {
		if one.JID == u.JID+"/"+o.Resource {
			s.Shown = &u.Sessions[i]
			s.Client = cmp.Or(one.Client, s.Client)
		}
	}
	return s
}

// setting returns the value in force of a number.
func (q *request) setting(name string) (n int) {
	value, _, _ := config.Effective(q.c.o.State, name, 0)
	_, _ = fmt.Sscan(value, &n) // 0 for what is no number
	return n
}

// operation returns an operation that has a generated page.
func (q *request) operation(name string) (operation.Operation, error) {
	o, err := q.c.o.Executor.Lookup(name)
	if err != nil || o.Custom && !health.IsAction(name) {
		return o, fault.New(fault.NotFound, "console.operation", name, q.texts.say("error.page"))
	}
	return o, nil
}

// mayChange tells a page whether the executor would accept changes to an existing account.
func (q *request) mayChange(u adminapi.User) error {
	return q.c.o.Executor.CheckTarget(q.Context(), jid.MustParse(u.JID))
}

func newUser(q *request) error {
	return q.page("newuser", map[string]any{"Domain": q.domain(), "Domains": config.Domains(q.c.o.State), "LDAP": q.offersLDAP(), "Password": q.suggestPassword()})
}

// offersLDAP reports whether a form may switch an account to LDAP authentication.
func (q *request) offersLDAP() bool {
	node, _ := cluster.NodeByName(q.c.o.State, q.c.o.Node)
	servers, _, _ := config.Effective(q.c.o.State, "ldap.servers", node.ID)
	return servers != "" && q.may(operation.Administrator)
}

// suggestPassword generates a password that meets the policy.
func (q *request) suggestPassword() string {
	password := madePassword()
	for len(password) < auth.PolicyOf(q.c.o.State).MinLength {
		password += "-" + madePassword()
	}
	return password
}

// madePassword makes a password of 57 bits that people can read out.
func madePassword() string {
	const consonants, vowels = "bdfghjklmnprstvz", "aeiou"
	var b [18]byte
	_, _ = rand.Read(b[:]) // never fails
	var s strings.Builder
	for i, r := range b[:16] {
		if i%4 == 0 && i > 0 {
			s.WriteByte('-')
		}
		if i%2 == 0 {
			s.WriteByte(consonants[r%16])
		} else {
			s.WriteByte(vowels[r%5])
		}
	}
	return fmt.Sprintf("%s-%02d", s.String(), int(b[16])%100)
}

func createUser(q *request) error {
	address := strings.TrimSpace(q.PostFormValue("name"))
	if !strings.Contains(address, "@") {
		address += "@" + cmp.Or(q.PostFormValue("domain"), q.domain())
	}
	u := adminapi.NewUser{JID: address, Password: q.PostFormValue("password"), DisplayName: strings.TrimSpace(q.PostFormValue("display")), Email: strings.TrimSpace(q.PostFormValue("email"))}
	if q.PostFormValue("directory") != "" {
		u.Password, u.Directory = "", true
	}
	out, err := execute(q, adminapi.OpUserCreate, adminapi.Body[[]adminapi.NewUser]{Body: []adminapi.NewUser{u}})
	if err == nil && out[0].Code != "" {
		err = fault.New(fault.NotAcceptable, "user.create", address, out[0].Text)
	}
	if err != nil {
		return q.again(newUser, err)
	}
	if out[0].Warning != "" {
		return q.done(userURL(address), "user.savedbut", q.texts.forConsole(out[0].Warning))
	}
	if out[0].Waiting {
		return q.done(userURL(address), "user.waits", address)
	}
	if u.Directory {
		return q.done(userURL(address), "user.usesldap")
	}
	return q.done(userURL(address), "user.isnew", cmp.Or(u.DisplayName, address))
}

func userURL(address string) string {
	return Root + "users/" + url.PathEscape(strings.ToLower(address))
}

// OwnedAlone returns the rooms that would have no owner without a user.
func (v *view) OwnedAlone(name string) []roomsapi.RoomLine {
	list, _ := execute(v.q, roomsapi.OpList, roomsapi.RoomQuery{SoleOwner: name}) // there may be no rooms at all
	return list.Rooms
}

// userForm shows a page about one user that has a form.
func userForm(page string) func(*request) error {
	return func(q *request) error {
		u, err := execute(q, adminapi.OpUserShow, adminapi.ByUser{User: q.PathValue("user")})
		if err != nil {
			return err
		}
		if err := q.mayChange(u); err != nil {
			return err
		}
		return q.page(page, map[string]any{"User": u, "LDAP": q.offersLDAP(), "Password": q.suggestPassword(), "Name": cmp.Or(u.DisplayName, u.JID),
			"Restorable": user.DeletedRetention.Get(q.c.o.State, 0) > 0})
	}
}

// changeUser changes the account that the path names.
func (q *request) changeUser(c adminapi.UserChange) (adminapi.Done, error) {
	return execute(q, adminapi.OpUserChange, adminapi.ChangeUser{User: q.PathValue("user"), Body: c})
}

func setPassword(q *request) error {
	if q.PostFormValue("directory") != "" {
		if _, err := q.changeUser(adminapi.UserChange{Directory: true}); err != nil {
			return q.again(userForm("password"), err)
		}
		return q.done(userURL(q.PathValue("user")), "user.usesldap")
	}
	password := q.PostFormValue("password")
	if password == "" {
		return q.again(userForm("password"), fault.New(fault.BadRequest, "user.password", "", q.texts.say("user.nopassword")))
	}
	_, err := q.changeUser(adminapi.UserChange{Password: &password, KeepSessions: q.PostFormValue("end") == ""})
	if err != nil {
		return q.again(userForm("password"), err)
	}
	if bareOf(q.PathValue("user")) == q.who.User { // the password signs the session
		q.keep(q.who)
	}
	return q.done(userURL(q.PathValue("user")), "user.passwordset")
}

// editUser writes the fields that were edited.
func editUser(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	u, _ := user.Get(q.c.o.State, bareOf(q.PathValue("user"))) // the operation refuses an unknown one

	name, nameConflict := q.edit("display", u.DisplayName)
	mail, mailConflict := q.edit("email", u.Email)
	if nameConflict {
		return q.again(userForm("edituser"), q.conflict(q.texts.say("user.fullname")))
	}
	if mailConflict {
		return q.again(userForm("edituser"), q.conflict(q.texts.say("user.email")))
	}

	var change adminapi.UserChange
	if name != u.DisplayName {
		change.DisplayName = &name
	}
	if mail != u.Email || q.PostFormValue("confirm_email") != "" {
		change.Email = &mail // an administrator who saves it makes it a login name
	}
	if change == (adminapi.UserChange{}) {
		return q.done(userURL(q.PathValue("user")), "settings.unchanged")
	}

	done, err := q.changeUser(change)
	if err != nil {
		return q.again(userForm("edituser"), err)
	}
	if done.Warning != "" {
		return q.done(userURL(q.PathValue("user")), "user.savedbut", q.texts.forConsole(done.Warning))
	}
	return q.done(userURL(q.PathValue("user")), "user.saved")
}

func endAbsence(q *request) error {
	if _, err := q.runWith(q.Context(), "absence.clear", map[string][]string{"user": {q.PathValue("user")}}); err != nil {
		return q.again(showUser, err)
	}
	return q.done(userURL(q.PathValue("user")), "user.absenceended")
}

func renameUser(q *request) error {
	out, err := execute(q, accountapi.OpRename, accountapi.Rename{User: q.PathValue("user"), To: q.PostFormValue("to")})
	if err != nil {
		return q.again(userForm("renameuser"), err)
	}
	return q.done(userURL(out.User), "user.renamed")
}

// setAccess lets a user log in, or does not. Who may not loses their sessions too.
func setAccess(q *request) error {
	may := q.PostFormValue("allow") == "yes"
	if _, err := q.changeUser(adminapi.UserChange{IM: &may, Presence: &may}); err != nil {
		return q.again(showUser, err)
	}
	if may {
		return q.done(userURL(q.PathValue("user")), "user.enabled")
	}
	return q.done(userURL(q.PathValue("user")), "user.disabled")
}

func endSessions(q *request) error {
	address := q.PathValue("user")
	if resource := q.PostFormValue("resource"); resource != "" {
		address += "/" + resource
	}
	if _, err := execute(q, adminapi.OpSessionsEnd, adminapi.EndSessions{Address: address}); err != nil {
		return q.again(showUser, err)
	}
	return q.done(userURL(q.PathValue("user")), "user.ended")
}

func deleteUser(q *request) error {
	name := q.PathValue("user")
	if local, _, _ := strings.Cut(name, "@"); strings.TrimSpace(q.PostFormValue("confirm")) != local {
		return q.again(userForm("deleteuser"), fault.New(fault.BadRequest, "user.delete", name, q.texts.say("user.confirm", local)))
	}
	_, err := execute(q, adminapi.OpUserDelete, adminapi.ByUser{User: name})
	if err != nil {
		return q.again(userForm("deleteuser"), err)
	}
	return q.done(Root+"users", "user.deleted", name)
}

// givenRoles are those that a user can be given, as the operation role.set calls them.
var givenRoles = []string{"none", "reader", "auditor", "compliance", "help-desk", "administrator"}

// roleChoice returns the one of givenRoles that stands for a role.
func roleChoice(role operation.Role) string {
	return cmp.Or(strings.ReplaceAll(string(role), " ", "-"), "none")
}

// RoleChoice is the selected value of the role's form.
func (p userPage) RoleChoice() string { return roleChoice(p.Role) }

// setRole makes a user an administrator, or gives another role by the feature's operation.
func setRole(q *request) error {
	name, role := bareOf(q.PathValue("user")), q.PostFormValue("role")
	current := roleChoice(q.c.o.People.Role(name))
	edited, conflict := q.edit("role", current)
	if conflict {
		return q.again(showUser, q.conflict(q.texts.say("user.role")))
	}
	if edited == current && (role != "none" || current != "none") { // a disabled user's role is not in effect, but can be removed
		return q.done(userURL(name), "settings.unchanged")
	}

	err := q.c.o.Executor.Atomically(q.Context(), func(ctx context.Context) error {
		admin := role == "administrator"
		if u, _ := user.Get(q.c.o.State, name); u.Admin != admin {
			change := adminapi.ChangeUser{User: name, Body: adminapi.UserChange{Admin: &admin}}
			if _, err := adminapi.OpUserChange.Do(ctx, q.c.o.Executor, change); err != nil {
				return err
			}
		}
		if admin {
			return nil
		}

		_, err := rolesapi.OpRoleSet.Do(ctx, q.c.o.Executor, rolesapi.Given{User: name, Role: role})
		return err
	})
	if err != nil {
		return q.again(showUser, err)
	}
	return q.done(userURL(name), "user.roleset")
}
