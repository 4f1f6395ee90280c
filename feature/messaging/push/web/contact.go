package web

import (
	"errors"
	"net/mail"
	"net/url"
	"strings"

	"golang.org/x/net/publicsuffix"

	"muster/fsm/config"
)

// placeholderContact is under a name that exists in the public DNS and belongs to no one (RFC 2606).
const placeholderContact = "mailto:muster@example.com"

var setContact = config.String("push.web_contact", "", checkContact, config.Cluster,
	"Contact that Web Push services see (VAPID subject): a mailto: or https: URL. Apple refuses private names such as .local. Empty: https://DOMAIN if the IM domain is a public name, otherwise "+placeholderContact+".")

func checkContact(contact string) error {
	if address, ok := strings.CutPrefix(contact, "mailto:"); ok {
		if parsed, err := mail.ParseAddress(address); err == nil && parsed.Address == address {
			return nil
		}
	} else if u, err := url.Parse(contact); contact == "" || err == nil && strings.HasPrefix(contact, "https://") && u.Host != "" && u.User == nil {
		return nil
	}
	return errors.New("use a mailto: or https: URL, such as mailto:chat-admin@example.com")
}

// contact returns the VAPID subject (RFC 8292 section 2.1) for a user's IM domain.
func contact(configured, domain string) string {
	suffix, icann := publicsuffix.PublicSuffix(domain)
	switch {
	case configured != "":
		return configured
	case (icann || strings.Contains(suffix, ".")) && suffix != domain && !strings.HasSuffix(domain, ".arpa"):
		return "https://" + domain
	}
	return placeholderContact
}
