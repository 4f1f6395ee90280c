package operate

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/auth"
	"muster/cmd/internal/node/audittrail"
	"muster/edges/http/adminapi"
	roster "muster/feature/contacts/roster/state"
	bots "muster/feature/identity/bots/state"
	callmanager "muster/feature/identity/cucm/state"
	peering "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/security/scram"
	"muster/log"
)

func (o *Operator) listUsers(ctx context.Context, in *adminapi.ListUsers) (adminapi.UserPage, error) {
	o.current(ctx)
	names, ahead := o.names(), fsm.ReadAhead(o.p.State)
	page := adminapi.UserPage{Users: []adminapi.User{}}
	user.Scan(o.p.State, in.Prefix, in.After, func(u user.User) bool {
		if u.Name == in.After {
			return true
		}
		if len(page.Users) == in.Limit {
			page.Next = page.Users[in.Limit-1].JID
			return false
		}
		page.Users = append(page.Users, o.show(ahead, u, names))
		return true
	})
	return page, nil
}

func (o *Operator) show(r fsm.Reader, u user.User, names map[uint32]string) adminapi.User {
	a, _ := cluster.AssignmentOf(r, u.Name)
	bot := bots.BotID(r, u.Name) != 0
	return adminapi.User{JID: u.Name, DisplayName: u.DisplayName, Email: u.Email, EmailUnverified: u.Email != u.LoginEmail(), IM: u.IM, Presence: u.Presence, Admin: u.Admin, Suspended: u.Directory.Suspension(),
		Created: u.Created, Bot: bot, Password: u.HasPassword() && !bot, Directory: !u.HasPassword() && o.inDirectory(u.Name),
		Attached: u.Directory.Attached, Home: names[a.Home], Backup: names[a.Backup]}
}

// inDirectory reports whether people of a user's domain may have their passwords in the company's directory.
func (o *Operator) inDirectory(name string) bool {
	return o.p.Directory != nil && o.p.Directory(jid.MustParse(name).Domain)
}

// needDirectory refuses to leave a user without a password where no directory has one.
func (o *Operator) needDirectory(name string) error {
	if o.inDirectory(name) {
		return nil
	}
	return fault.New(fault.NotAcceptable, "admin.user", name, "LDAP is not configured for this domain: set ldap.servers first")
}

// bare reads a user's address.
func bare(s string) (jid.JID, error) {
	j, err := jid.Parse(s)
	if err != nil || j.Local == "" || !j.IsBare() {
		return j, fault.New(fault.BadRequest, "admin.user", s, jid.ExplainUser(s))
	}
	return j, nil
}

// find reads an address and demands that it is a user.
func (o *Operator) find(ctx context.Context, s string) (user.User, error) {
	j, err := bare(s)
	if err != nil {
		return user.User{}, err
	}
	u, ok := user.Get(o.p.State, j.String())
	if !ok {
		o.current(ctx)
		if u, ok = user.Get(o.p.State, j.String()); !ok {
			return user.User{}, fault.New(fault.NotFound, "admin.user", j.String(), "no user "+j.String())
		}
	}
	if u.Duty {
		return user.User{}, user.ErrIsDuty.New(u.Name, u.Name)
	}
	return u, nil
}

// findJID is find for callers that need only the JID.
func (o *Operator) findJID(ctx context.Context, s string) (jid.JID, error) {
	j, err := bare(s)
	if err == nil && !user.Exists(o.p.State, j.String()) {
		_, err = o.find(ctx, s)
	}
	return j, err
}

func (o *Operator) showUser(ctx context.Context, in *adminapi.ByUser) (adminapi.User, error) {
	u, err := o.find(ctx, in.User)
	if err != nil {
		return adminapi.User{}, err
	}
	names := o.names()
	out := o.show(o.p.State, u, names)
	for _, r := range o.p.Presence.Rows(jid.MustParse(u.Name)) {
		out.Sessions = append(out.Sessions, session(r, names))
	}
	o.nameSessions(ctx, out.Sessions)
	for _, l := range callmanager.Lines(o.p.State, u.Name) {
		out.Phones = append(out.Phones, adminapi.Phone{Number: l.Number, Partition: l.Partition, Device: l.Device, Description: l.Description, Presence: l.Presence})
	}
	access := o.p.Logins(ctx, adminapi.LoginQuery{User: u.Name})
	before := func(v adminapi.Visit) bool { return v.At.Before(u.ExistsSince().Truncate(time.Second)) } // of an earlier user of that name
	access.Logins, access.Refusals = slices.DeleteFunc(access.Logins, before), slices.DeleteFunc(access.Refusals, before)
	out.LastLogin = o.lastLogin(o.p.State, u.Name)
	out.Access, out.Waiting = &access, o.p.Router.Unsettled(u.Name)
	return out, nil
}

var textDuplicate = phrase.New("peer.duplicate-created", "%s also exists on a peer cluster, whose user can no longer be reached from this one. See muster peer duplicates")

// LDAPAccounts ties accounts to the LDAP directory.
type LDAPAccounts interface {
	// PrepareAccounts puts the JIDs of future accounts behind their ethical walls.
	PrepareAccounts(ctx context.Context, names ...string) error
	// PrepareLocalPassword reports whether help desk may set a local password, which the LDAP entry then still governs.
	PrepareLocalPassword(who jid.JID) bool
}

// CreateUsers creates all users in one record, each with an outcome of its own.
func (o *Operator) CreateUsers(ctx context.Context, users []adminapi.NewUser) ([]adminapi.Outcome, error) {
	var newcomers []string
	b := newBatch(len(users))
	for i, u := range users {
		b.subjects[i] = u.JID
		e, err := o.createEntry(u)
		if j, _ := bare(u.JID); err == nil && !user.Exists(o.p.State, j.String()) {
			newcomers = append(newcomers, j.String())
		}
		if err != nil {
			b.fail(i, err)
			continue
		}
		b.add(i, e)
	}

	if o.p.LDAPAccounts != nil {
		if err := o.p.LDAPAccounts.PrepareAccounts(ctx, newcomers...); err != nil {
			return nil, err
		}
	}

	out, err := b.run(ctx, o)
	created := map[int]string{}
	for i := range out {
		if j, invalid := bare(out[i].Subject); invalid == nil && out[i].Code == "" {
			created[i] = j.String()
		}
	}
	_ = o.p.Router.AwaitSettled(ctx, slices.Collect(maps.Values(created))...) // the outcomes report those that still wait
	for i, name := range created {
		out[i].Waiting = o.p.Router.Unsettled(name)
		out[i].Warning = o.sharedEmail(name, users[i].Email)
		if len(peering.Homes(o.p.State, name)) > 0 {
			out[i].Warning = textDuplicate.Text(name)
		}
	}
	return out, err
}

func (o *Operator) createEntry(u adminapi.NewUser) (*log.Entry, error) {
	j, err := bare(u.JID)
	if err != nil {
		return nil, err
	}
	if err := checkEmail(u.Email); err != nil {
		return nil, err
	}

	row := user.User{Name: j.String(), IM: !u.Disabled, Presence: !u.Disabled, Admin: u.Admin, DisplayName: u.DisplayName, Email: u.Email}
	switch {
	case u.Password != "" && u.Directory:
		err = fault.New(fault.BadRequest, "admin.user", u.JID, "a user can have a local password or LDAP authentication, but not both")
	case u.Password != "":
		row.SHA256, row.SHA1, err = auth.NewVerifiers(o.p.State, u.Password, scram.DefaultIterations)
	case u.Directory:
		err = o.needDirectory(j.String())
	case u.SHA256 != nil && u.SHA1 != nil:
		row.SHA256, row.SHA1 = stored(*u.SHA256), stored(*u.SHA1)
	default:
		err = fault.New(fault.BadRequest, "admin.user", u.JID, "a user needs a password, SCRAM credentials or LDAP authentication (--directory)")
	}
	if err != nil {
		return nil, err
	}
	return user.CreateEntry(row), nil
}

func stored(v adminapi.Verifier) user.Verifier {
	return user.Verifier{Iterations: v.Iterations, Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
		PreparedStoredKey: v.PreparedStoredKey, PreparedServerKey: v.PreparedServerKey}
}

func (o *Operator) changeUser(ctx context.Context, in *adminapi.ChangeUser) (adminapi.Done, error) {
	c := in.Body
	u, err := o.find(ctx, in.User)
	if err != nil {
		return adminapi.Done{}, err
	}
	if c.IM != nil && !*c.IM || c.Admin != nil && !*c.Admin {
		if err := o.spareLastAdmin(ctx, u); err != nil {
			return adminapi.Done{}, err
		}
	}
	if c.Password != nil && u.Directory.Status != user.DirectoryActive && !operation.CallerOf(ctx).May(operation.Administrator) {
		return adminapi.Done{}, fault.New(fault.Forbidden, "admin.user", u.Name,
			textUserSuspendedOverride.Text(u.Name))
	}
	hasEntry := u.Directory.ID != "" || o.inDirectory(u.Name) // also while LDAP is off
	governed := u.Directory.Attached || !u.HasPassword() && hasEntry
	attached := c.Password != nil && governed && !operation.CallerOf(ctx).May(operation.Administrator)
	if attached && o.inDirectory(u.Name) {
		if o.p.LDAPAccounts == nil || !o.p.LDAPAccounts.PrepareLocalPassword(jid.MustParse(u.Name)) {
			return adminapi.Done{}, fault.New(fault.Forbidden, "admin.user", u.Name, textUserDetach.Text(u.Name))
		}
	}
	var done adminapi.Done
	if c.Email != nil && *c.Email != u.Email {
		if err := checkEmail(*c.Email); err != nil {
			return done, err
		}
		done.Warning = o.sharedEmail(u.Name, *c.Email)
	}

	var entries []*log.Entry
	up := user.Update{IM: c.IM, Presence: c.Presence, Admin: c.Admin, DisplayName: c.DisplayName, Email: c.Email}
	if c.Email != nil && !operation.CallerOf(ctx).May(operation.Administrator) {
		if up.EmailOrigin = u.EmailOrigin; *c.Email != u.Email {
			up.EmailOrigin = user.EmailUnverified
		}
	}
	if up != (user.Update{}) {
		entries = append(entries, user.UpdateEntry(u.Name, up))
	}
	if c.Directory {
		if c.Password != nil {
			return adminapi.Done{}, fault.New(fault.BadRequest, "admin.user", u.Name, "a user can have a local password or LDAP authentication, but not both")
		}
		if err := o.needDirectory(u.Name); err != nil {
			return adminapi.Done{}, err
		}
	}
	if c.Password != nil || c.Directory {
		var v256, v1 user.Verifier
		if !c.Directory {
			if v256, v1, err = auth.NewVerifiers(o.p.State, *c.Password, scram.DefaultIterations); err != nil {
				return adminapi.Done{}, err
			}
		}
		var keep user.Retained
		if by := operation.CallerOf(ctx); by.Name == u.Name {
			keep.Resource = by.Resource // the XMPP session that changes its own password stays open
		}
		if c.KeepSessions && !c.Directory {
			keep = user.Retained{Sessions: true, Tokens: u.TokenKeys()}
		}
		before := o.p.Logins(ctx, adminapi.LoginQuery{User: u.Name})
		done.Sessions, done.Uncounted = before.Sessions, before.Missing
		done.Kept = c.KeepSessions && !c.Directory || !user.EndOnPassword.Get(o.p.State, o.p.Self)
		entries = append(entries, user.ResetEntry(u.Name, v256, v1, keep, attached))
	}
	if len(entries) == 0 {
		return adminapi.Done{}, fault.New(fault.BadRequest, "admin.user", u.Name, "nothing to change: the request sets no new value for this user")
	}
	res, err := o.propose(ctx, entries...)
	if err != nil {
		return adminapi.Done{}, err
	}
	for _, r := range res {
		if r.Err != nil {
			return adminapi.Done{}, r.Err
		}
	}
	done.Index = res[0].Index
	return done, nil
}

func (o *Operator) deleteUser(ctx context.Context, in *adminapi.ByUser) (adminapi.Done, error) {
	u, err := o.find(ctx, in.User)
	if err != nil {
		return adminapi.Done{}, err
	}
	if err := o.spareLastAdmin(ctx, u); err != nil {
		return adminapi.Done{}, err
	}
	done, err := o.change(ctx, user.DeleteEntry(o.p.State, u.Name))
	if d, ok := user.GetDeleted(o.p.State, user.Alias(u.Name, u.ID())); ok {
		done.RestorableUntil = d.Expires
	}
	return done, err
}

// ImportPairs creates the roster subscriptions of all pairs in one record.
func (o *Operator) ImportPairs(ctx context.Context, pairs []adminapi.Pair) ([]adminapi.Outcome, error) {
	b, remote := newBatch(len(pairs)), map[int]peerPair{}
	for i, p := range pairs {
		b.subjects[i] = pairName(p)
		if err := o.resolvePair(ctx, &p); err != nil {
			b.fail(i, err)
			continue
		}
		entries, err := o.pairEntries(ctx, p)
		if (err == nil || fault.Is(err, fault.Conflict)) && o.atPeer(p.Contact) { // a repeat completes an interrupted import
			remote[i] = peerPair{User: p.User, Contact: p.Contact, OneWay: p.OneWay}
		}
		if err != nil {
			b.fail(i, err)
			continue
		}
		b.add(i, entries...)
	}
	if len(remote) > 0 {
		for i, err := range o.p.PeerRosters.ImportAtPeers(ctx, remote) { // order: independent
			b.fail(i, err)
		}
	}
	return b.run(ctx, o)
}

// step is a subscription stanza as a client would send it. Among contacts each changes nothing, so that a retry does no harm; an import has millions.
func step(from, to jid.JID, t roster.Type) *log.Entry {
	e := roster.SubscriptionEntry(roster.Request{From: from, To: to, Type: t})
	e.Idempotent = true
	return e
}

// batch gathers the entries of several subjects for one record.
type batch struct {
	subjects []string
	errs     []error
	entries  []*log.Entry
	owner    []int // entry → subject
}

func newBatch(n int) *batch { return &batch{subjects: make([]string, n), errs: make([]error, n)} }

func (b *batch) fail(i int, err error) { b.errs[i] = err }

func (b *batch) add(i int, entries ...*log.Entry) {
	for _, e := range entries {
		b.entries, b.owner = append(b.entries, e), append(b.owner, i)
	}
}

// run proposes the entries and returns what became of each subject: its first error.
func (b *batch) run(ctx context.Context, o *Operator) ([]adminapi.Outcome, error) {
	if len(b.entries) > 0 {
		refusals, _ := b.outcomes().AuditOutcome()
		res, err := o.propose(audittrail.WithRefusals(ctx, refusals), b.entries...)
		if err != nil {
			return nil, err
		}
		for i, r := range res {
			if r.Err != nil && b.errs[b.owner[i]] == nil {
				b.errs[b.owner[i]] = r.Err
			}
		}
	}
	return b.outcomes(), nil
}

func (b *batch) outcomes() adminapi.Outcomes {
	out := make([]adminapi.Outcome, len(b.subjects))
	for i, s := range b.subjects {
		out[i].Subject = s
		if err := b.errs[i]; err != nil {
			out[i].Code, out[i].Text = fault.CodeOf(err).String(), fault.Public(err)
		}
	}
	return out
}
