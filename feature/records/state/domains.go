package state

import (
	"slices"

	"muster/fsm"
	"muster/fsm/config"
	"muster/log"
)

// A domain stays local for retention after it is removed. Otherwise its records would get the periods of their other parties.

// servedPrefix starts the keys in LimitTable of all present and former IM domains.
const servedPrefix = "served "

// DomainsEntry notes the IM domains that are not noted yet; nil if there is none. It requires version GuardSince.
func DomainsEntry(control fsm.Reader) *log.Entry {
	var rows []Limit
	served := servedDomains(control)
	for _, d := range config.Domains(control) {
		if !slices.Contains(served, d) {
			rows = append(rows, Limit{Name: servedPrefix + d})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return LimitsEntry(rows...)
}

func servedDomains(control fsm.Reader) (all []string) {
	for key := range LimitTable.Range(control).StartingWith(servedPrefix).Keys() {
		all = append(all, key[len(servedPrefix):])
	}
	return all
}
