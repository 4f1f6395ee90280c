package migration

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"

	"muster/auth"
	bots "muster/feature/identity/bots/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/migrate"
	"muster/internal/security/scram"
	"muster/router/stanza"
	"muster/router/userdata"
)

// account creates the account unless it exists. It is counted in a piece that creates it or has nothing else.
func (im *imported) account(ctx context.Context, in *Piece) error {
	if err := user.CheckNotDutyJID(im.State, im.User.String()); err != nil {
		return err
	}

	password, keys := in.Password, im.credentials()
	secret, given := userdata.Item{Kind: migrate.Passwords, What: "credentials"}, password != "" || len(keys) > 0
	u, exists := user.Get(im.State, im.User.String())
	exported, err := im.newUser()
	if err != nil {
		return err
	}
	relocated := im.whyRelocated(im.User, exists)
	switch departed := im.departed(im.User); {
	case departed && exists:
		return fault.New(fault.Conflict, "user.import", im.User.String(), whyReassigned)
	case departed && relocated != whyMoved && !in.Recreate:
		return fault.New(fault.Conflict, "user.import", im.User.String(), whyVacated)
	case relocated != "" && !in.Recreate:
		return fault.New(fault.Conflict, "user.import", im.User.String(), relocated)
	case exists:
		if err := im.f.r.AwaitSettled(ctx, u.Name); err != nil {
			return err
		}
		if im.onlyAccount() {
			im.Report.Have(migrate.Accounts)
		}
		if given && u.HasPassword() {
			im.Report.Have(migrate.Passwords)
		} else if given {
			im.Skip(secret, "the account exists without a local password, as for LDAP authentication")
		}
		if u.IM && !exported.IM {
			im.Report.Warn(migrate.Accounts, im.User.String(), warnEnabled)
		}
		if im.importedAs(im.User) {
			return nil
		}
		if im.onlyAccount() || given || !im.DryRun { // once per account, even if nothing is recorded
			im.Report.Warn(migrate.Accounts, im.User.String(), warnMerged)
		}
		return im.recordAccount(ctx, im.User)
	}
	if !config.IsDomain(im.State, im.User.Domain) {
		return fault.New(fault.BadRequest, "user.import", im.User.String(), im.User.Domain+" is not a domain of this cluster: add it with `muster domain add` and import again")
	}
	u = exported
	unusable := setPassword(&u, password, keys)
	if !im.DryRun {
		if err := im.create(ctx, u); fault.Is(err, fault.Conflict) {
			return im.account(ctx, in) // created meanwhile
		} else if err != nil {
			return err
		}
	} else if !im.onlyAccount() && !given {
		return nil // a later piece of an account that the dry run has counted
	}
	im.out.Created = true
	im.Report.Import(migrate.Accounts)
	if u.HasPassword() {
		im.Report.Import(migrate.Passwords)
		return nil
	}
	if unusable != nil {
		im.Skip(secret, unusable.Error()+": set a new password")
	}
	im.Report.Warn(migrate.Accounts, im.User.String(), warnNoLogin)
	return nil
}

// credentials returns the SCRAM credentials from both places where writeAccount puts them.
func (im *imported) credentials() []*stanza.Element {
	attached := im.el.Find(migrate.NSAccount, "account").All(nsScram, "scram-credentials")
	return append(attached, im.el.All(nsScram, "scram-credentials")...)
}

func (im *imported) onlyAccount() bool {
	return len(im.el.Elements()) == len(im.el.All(nsScram, "scram-credentials"))+len(im.el.All(migrate.NSAccount, "account"))
}

func (im *imported) newUser() (user.User, error) {
	u := user.User{Name: im.User.String(), IM: true, Presence: true}
	for _, el := range im.el.Elements() {
		if el.Space == migrate.NSAccount && el.Local != "account" && strings.EqualFold(el.Local, "account") { // skipping it could enable the account
			return u, fault.New(fault.BadRequest, "user.import", u.Name, "the element <"+el.Local+"> must be named <account>: correct it and import again")
		}
	}
	if el := im.el.Find(migrate.NSAccount, "account"); el != nil {
		for _, f := range accountFields(&u) {
			if !f.set(strings.TrimSpace(el.Attr(f.name))) {
				return u, fault.New(fault.BadRequest, "user.import", u.Name, "the account's attribute "+f.name+" must be "+f.allowed+": correct it and import again")
			}
		}
	}
	return u, nil
}

// LDAPWalls puts the JID of a future account behind the ethical walls that use LDAP groups.
type LDAPWalls func(ctx context.Context, name string) error

// UseLDAPWalls must be called before Setup.
func (f *Feature) UseLDAPWalls(prepare LDAPWalls) { f.ldapWalls = prepare }

func (im *imported) create(ctx context.Context, u user.User) error {
	if im.f.ldapWalls != nil && !bots.WasBot(u) {
		if err := im.f.ldapWalls(ctx, u.Name); err != nil {
			return err
		}
	}

	if err := im.proposeAccount(ctx, u); err != nil {
		return err
	}
	if err := im.recordAccount(ctx, im.User); err != nil {
		return err
	}
	return im.f.r.AwaitSettled(ctx, u.Name)
}

func (im *imported) proposeAccount(ctx context.Context, u user.User) error {
	if !bots.WasBot(u) {
		return im.f.r.Propose(ctx, user.CreateEntry(u))
	}
	random := make([]byte, 32) // the file's verifier could match a password
	_, _ = rand.Read(random)   // never fails
	if err := im.f.r.Propose(ctx, bots.CreateEntry(u.Name, u.DisplayName, random)); err != nil {
		return err
	}
	im.Report.Warn(migrate.Accounts, u.Name, "a bot's token and webhooks are not exported: create new ones")
	return im.f.r.Propose(ctx, user.UpdateEntry(u.Name, user.Update{IM: &u.IM, Email: &u.Email, EmailOrigin: u.EmailOrigin}))
}

// setPassword gives a user what is usable of the exported credentials, and returns why anything is not.
// The password policy does not apply: these are no new passwords.
func setPassword(u *user.User, password string, keys []*stanza.Element) (unusable error) {
	if password != "" {
		v256, v1, err := auth.Policy{}.Verifiers(password, scram.MinIterations)
		if err == nil {
			u.SHA256, u.SHA1 = v256, v1
			return nil
		}
		unusable = errors.New(fault.Public(err))
	}
	for _, el := range keys {
		unusable = cmp.Or(unusable, readCredentials(u, el))
	}
	return unusable
}

// The salt lengths that package user stores, in bytes.
const minSalt, maxSalt = 8, 64

func readCredentials(u *user.User, el *stanza.Element) (err error) {
	all := accountCredentials(u)
	i := slices.IndexFunc(all, func(c credential) bool { return c.mechanism == el.Attr("mechanism") })
	if i < 0 {
		return errors.New("only SCRAM-SHA-1 and SCRAM-SHA-256 credentials can be imported")
	}
	v, size := user.Verifier{}, all[i].keySize
	if v.Iterations, err = strconv.Atoi(strings.TrimSpace(el.Find(nsScram, "iter-count").Text())); err != nil || v.Iterations < scram.MinIterations || v.Iterations > scram.MaxIterations {
		return errors.New("the SCRAM iteration count is not between 4096 and 10000000")
	}
	key := func(name string) []byte {
		b, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(el.Find(nsScram, name).Text()))
		return b
	}
	v.Salt, v.ServerKey, v.StoredKey = key("salt"), key("server-key"), key("stored-key")
	if len(v.StoredKey) != size { // ejabberd encodes them twice
		for _, k := range []*[]byte{&v.Salt, &v.ServerKey, &v.StoredKey} {
			*k, _ = base64.StdEncoding.DecodeString(string(*k))
		}
	}
	if len(v.StoredKey) != size || len(v.ServerKey) != size || len(v.Salt) < minSalt || len(v.Salt) > maxSalt {
		return errors.New("the keys for " + el.Attr("mechanism") + " are incomplete")
	}
	*all[i].verifier = v
	return nil
}
