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
