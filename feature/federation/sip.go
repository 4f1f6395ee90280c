package federation

import (
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
)

// ExcludeSIP names the domains that are federated over SIP, and therefore never over s2s. Call it before the router starts.
func (f *Feature) ExcludeSIP(federates func(domain string) bool) { f.sip = federates }

func (f *Feature) overSIP(domain string) bool { return f.sip != nil && f.sip(domain) }

// notOverSIP refuses a partner that is listed for SIP federation. A wildcard may cover one: SIP then takes precedence.
func notOverSIP(r fsm.Reader, value string) error {
	listed, _, _ := config.Effective(r, "sipfederation.domains", 0)
	for entry := range strings.FieldsSeq(listed) {
		domain, _, _ := strings.Cut(entry, "=")
		for partner := range strings.FieldsSeq(value) {
			if normalDomain(partner) == normalDomain(domain) {
				return fault.New(fault.Conflict, "setting.set", partner, partner+" is federated over SIP; remove it from sipfederation.domains first")
			}
		}
	}
	return nil
}

// Outward returns a user's email address if federation.email_domains applies to it, otherwise the JID.
func (f *Feature) Outward(who jid.JID) jid.JID { return f.outward(who) }

// Inward is the inverse of Outward; false if nobody has the email address.
func (f *Feature) Inward(to jid.JID) (jid.JID, bool) { return f.inward(to) }
