package config

import (
	"strconv"
	"time"

	"muster/fsm"
	"muster/log"
)

// Ten settings of cluster version 7 have two defaults, so that the upgrade to it changes nothing by itself. Do not add
// to them: a new setting has one default, which keeps existing behavior, and uses Recommend for a better value.

const sinceOrigin log.ClusterVersion = 7

var originTable = fsm.NewTable("config.origin").Since(sinceOrigin) // one row: the cluster version at creation; none before version 7

// RecordOrigin stores the version with which a cluster is created. A restored cluster keeps that of its backup.
func RecordOrigin(tx *fsm.Tx, version log.ClusterVersion) {
	if version >= sinceOrigin {
		tx.Put(originTable, nil, []byte{byte(version)})
	}
}

// OnUpgrade sets the default for clusters that were created with a release that lacks the setting.
func (s *BoolSetting) OnUpgrade(value bool) *BoolSetting {
	s.d.upgraded = strconv.FormatBool(value)
	return s
}

// OnUpgrade sets the default for clusters that were created with a release that lacks the setting.
func (s *DurationSetting) OnUpgrade(value time.Duration) *DurationSetting {
	s.d.upgraded = value.String()
	return s
}

// OnUpgrade sets the default for clusters that were created with a release that lacks the setting.
func (s *IntSetting) OnUpgrade(value int64) *IntSetting {
	s.d.upgraded = strconv.FormatInt(value, 10)
	return s
}

// UpgradedDefault returns the value given to OnUpgrade; "" for a setting with one default.
func (d *Declaration) UpgradedDefault() string { return d.upgraded }

// DefaultOn returns the setting's default on a cluster.
func (d *Declaration) DefaultOn(r fsm.Reader) string {
	if d.upgraded == "" {
		return d.Default
	}
	if origin, ok := r.Get(originTable, nil); ok && log.ClusterVersion(origin[0]) >= d.Since {
		return d.Default
	}
	return d.upgraded
}
