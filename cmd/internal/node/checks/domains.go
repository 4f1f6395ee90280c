package checks

import (
	"muster/fsm"
	"muster/fsm/config"
	"muster/monitor/health"
)

var ruleDomainSetting = health.Declare(health.Condition{Name: "domain-setting", Group: health.Integrations, Severity: health.Warning, Page: "settings",
	Title: "The setting %s names an unknown IM domain", Effect: "Logins and user synchronization that depend on this setting can fail.",
	Remedy: "Add the domain, or correct the setting."})

// DomainSettings reports each setting that names a domain that the cluster does not serve.
func DomainSettings(r fsm.Reader) (all []health.Result) {
	for _, d := range config.All() {
		value, _, _ := config.Effective(r, d.Name, 0)
		if warning := config.DomainWarning(r, d.Name, value); warning != "" {
			all = append(all, ruleDomainSetting.Result(false, d.Name).Because(warning))
		}
	}
	return all
}
