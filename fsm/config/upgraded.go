package config

import (
	"slices"
	"strconv"
	"time"

	"muster/fsm"
	"muster/log"
)

// Nine settings of cluster version 7 have two defaults, so that the upgrade to it changes nothing by itself. Do not add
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

// OnCreatedAt sets the default for clusters that were created at one of some cluster versions, whose releases had it.
func (s *BoolSetting) OnCreatedAt(value bool, versions ...log.ClusterVersion) *BoolSetting {
	s.d.upgraded, s.d.origins = strconv.FormatBool(value), versions
	return s
}

// UpgradedOrigins returns the versions given to OnCreatedAt.
func (d *Declaration) UpgradedOrigins() []log.ClusterVersion { return d.origins }

// UpgradedDefault returns the value given to OnUpgrade or OnCreatedAt; "" for a setting with one default.
func (d *Declaration) UpgradedDefault() string { return d.upgraded }

// DefaultOn returns the setting's default on a cluster.
func (d *Declaration) DefaultOn(r fsm.Reader) string {
	if d.upgraded == "" {
		return d.Default
	}

	var origin log.ClusterVersion
	if row, ok := r.Get(originTable, nil); ok {
		origin = log.ClusterVersion(row[0])
	}
	if slices.Contains(d.origins, origin) || d.origins == nil && origin < d.Since {
		return d.upgraded
	}
	return d.Default
}
