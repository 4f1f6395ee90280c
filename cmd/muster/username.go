package main

import "muster/edges/http/adminapi"

type userNameCmd struct {
	User string `arg:"" help:"JID of the user."`
	Name string `arg:"" help:"Display name; \"\" for none."`
}

// Run gives the user a display name: contacts see it at once, unless they or the user chose another.
func (c *userNameCmd) Run(a *app) error {
	done := "is now called " + c.Name
	if c.Name == "" {
		done = "has no display name any more"
	}
	return a.changeUser(c.User, adminapi.UserChange{DisplayName: &c.Name}, done)
}

type userEmailCmd struct {
	User    string `arg:"" help:"JID of the user."`
	Address string `arg:"" help:"Email address; \"\" for none."`
}

// Run sets the email address.
func (c *userEmailCmd) Run(a *app) error {
	done := "now has the email address " + c.Address
	if c.Address == "" {
		done = "now has no email address"
	}
	return a.changeUser(c.User, adminapi.UserChange{Email: &c.Address}, done)
}

func describeEmail(u adminapi.User) string {
	if u.EmailUnverified {
		return u.Email + " (not a login name until an administrator confirms it with muster user email)"
	}
	return orDash(u.Email)
}
