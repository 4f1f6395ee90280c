package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

var (
	oneAccount   = field{name: "accountjid", kind: jidSingle, label: "Account JID", required: true}
	manyAccounts = field{name: "accountjids", kind: jidMulti, label: "Account JIDs", required: true}
	newPassword  = field{name: "password", kind: textPrivate, label: "New password", required: true}
)

// accountCommands are those that change accounts (XEP-0133 sections 4.1 to 4.6).
func accountCommands() []command {
	return []command{
		{node: "add-user", name: "Add User", ask: "Fill in this form to add a user.", operation: "user.create", run: addUser, form: []field{
			oneAccount, newPassword,
			{name: "password-verify", kind: textPrivate, label: "Retype password", required: true},
			{name: "email", kind: textSingle, label: "E-mail address"},
			{name: "given_name", kind: textSingle, label: "Given name"},
			{name: "surname", kind: textSingle, label: "Family name"},
		}},
		{node: "delete-user", name: "Delete User", ask: "Delete accounts with all their data.",
			operation: "user.delete", run: onAccounts("deleted", func(user string) object { return object{"user": user} }), form: []field{manyAccounts}},
		{node: "disable-user", name: "Disable User", ask: "Disable accounts and end their sessions. Their data is retained.",
			operation: "user.change", run: onAccounts("disabled", enable(false)), form: []field{manyAccounts}},
		{node: "reenable-user", name: "Re-Enable User", ask: "Enable disabled accounts.",
			operation: "user.change", run: onAccounts("enabled", enable(true)), form: []field{manyAccounts}},
		{node: "end-user-session", name: "End User Session", ask: "End one session (full JID), or all sessions of an account (bare JID).",
			operation: "sessions.end", run: endSessions, form: []field{manyAccounts}},
		{node: "change-user-password", name: "Change User Password", ask: "Set a new password for an account.",
			operation: "user.change", run: changePassword, form: []field{oneAccount, newPassword}},
	}
}

// object is the JSON input of a built-in operation.
type object = map[string]any

func addUser(ctx context.Context, r request) outcome {
	account, err := r.account("accountjid")
	if err == nil && r.one("password") != r.one("password-verify") {
		err = fault.New(fault.BadRequest, r.operation, account.String(), "the two passwords differ")
	}
	if err != nil {
		return outcome{err: err}
	}
	u := object{"jid": account.String(), "password": r.one("password"), "email": r.one("email"),
		"display_name": strings.TrimSpace(r.one("given_name") + " " + r.one("surname"))}
	var results []struct{ Code, Text string }
	if err = r.call(ctx, object{"body": []object{u}}, &results); err == nil && results[0].Code != "" {
		err = fault.New(operation.FaultCode(results[0].Code), r.operation, account.String(), results[0].Text)
	}
	return outcome{err: err, note: "The account was added."}
}

func changePassword(ctx context.Context, r request) outcome {
	account, err := r.account("accountjid")
	if err != nil {
		return outcome{err: err}
	}
	var done struct {
		Sessions int
		Kept     bool
		Warning  string
	}
	err = r.call(ctx, object{"user": account.String(), "body": object{"password": r.one("password")}}, &done)
	note := "The password was changed."
	if done.Sessions > 0 && !done.Kept {
		note = fmt.Sprintf("The password was changed. Clients of %s that were online and must log in again: %d.", account, done.Sessions)
	}
	if done.Warning != "" {
		note += " Warning: " + done.Warning + "."
	}
	return outcome{err: err, note: note}
}

// onAccounts runs the operation for each account of the form. Callers cannot lock themselves out.
func onAccounts(done string, input func(user string) object) func(context.Context, request) outcome {
	return func(ctx context.Context, r request) outcome {
		list, err := r.addresses("accountjids")
		if err != nil {
			return outcome{err: err}
		}
		if slices.ContainsFunc(list, func(j jid.JID) bool { return j.Bare() == r.user }) {
			return outcome{err: fault.New(fault.NotAllowed, "command.run", r.user.String(), "you cannot do this to your own account; ask another administrator")}
		}
		err = r.callEach(ctx, list, func(j jid.JID) object { return input(j.Bare().String()) })
		return outcome{err: err, note: "The accounts were " + done + "."}
	}
}

func enable(on bool) func(string) object {
	return func(user string) object { return object{"user": user, "body": object{"im": on, "presence": on}} }
}

func endSessions(ctx context.Context, r request) outcome {
	list, err := r.addresses("accountjids")
	if err == nil {
		err = r.callEach(ctx, list, func(j jid.JID) object { return object{"address": j.String()} })
	}
	return outcome{err: err, note: "The sessions were ended."}
}

// concurrentCalls lets the calls for a long list share log commits, so that they finish within the command's deadline.
const concurrentCalls = 64

// callEach runs the operation for every JID and returns the first error.
func (r request) callEach(ctx context.Context, list []jid.JID, input func(jid.JID) object) (first error) {
	for part := range slices.Chunk(list, concurrentCalls) {
		if err := ctx.Err(); err != nil {
			return cmp.Or(first, fault.Wrap(err, fault.Timeout, r.operation, ""))
		}
		errs := make([]error, len(part))
		var calls sync.WaitGroup
		for i, j := range part {
			calls.Go(func() { errs[i] = r.call(ctx, input(j), nil) })
		}
		calls.Wait()
		first = cmp.Or(first, cmp.Or(errs...))
	}
	return first
}
