package config

import (
	"strings"

	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/phrase"
)

// Domains marks the setting as holding IM domain names. It may be set before the domains are added; see DomainWarning.
func (s *StringSetting) Domains() *StringSetting {
	s.d.domains = true
	return s
}

var textNoDomain = phrase.New("settings.domain", "%s is not an IM domain of this cluster (%s); correct it, or add it with muster domain add")

// DomainWarning names the domains in a setting's value that the cluster does not serve. It returns "" if there are none.
func DomainWarning(r fsm.Reader, name, value string) string {
	if d := registry[name]; d == nil || !d.domains {
		return ""
	}
	var unknown []string
	for _, domain := range strings.FieldsFunc(value, func(c rune) bool { return IsList(name) && betweenItems(c) }) {
		if j, err := jid.New("", domain, ""); err != nil || !IsDomain(r, j.Domain) {
			unknown = append(unknown, domain)
		}
	}
	if unknown == nil {
		return ""
	}
	return textNoDomain.Text(strings.Join(unknown, ", "), strings.Join(Domains(r), ", "))
}
