package checks

import (
	"muster/fsm/config"
	"muster/monitor/health"
)

// failedSetting is the failure of a rule whose argument is a setting. Its texts have the preferred name. Its subject,
// which scripts read, has the stored one.
func failedSetting(rule health.Rule, stored string) health.Result {
	result := rule.Result(false, config.PreferredName(stored))
	result.Subject = stored
	return result
}
