package config

import (
	"muster/fsm"
	"muster/fsm/config/configpb"
	"muster/log"
)

// Guard declares that SetEntry and ResetEntry may change a cluster-wide setting only while check returns nil.
// check must be pure. The operation that changes the setting safely calls Force from its own handler.
func (s *StringSetting) Guard(check func(r fsm.Reader) error) *StringSetting {
	s.d.guard = check
	return s
}

// Consistent declares that a new value must pass check, which compares it with other state. check must be pure.
func (s *StringSetting) Consistent(check func(r fsm.Reader, value string) error) *StringSetting {
	s.d.consistent = check
	return s
}

// Force sets the cluster's value within another module's entry, without consulting the guard.
func (s *StringSetting) Force(tx *fsm.Tx, e *log.Entry, value string) error {
	if err := s.d.check(value, tx.Version()); err != nil {
		return err
	}
	record(tx, e, &configpb.Setting{Name: s.d.Name}, &value)
	tx.Put(SettingTable, settingKey(s.d.Name, 0), []byte(value))
	return nil
}

func (d *Declaration) checkGuard(r fsm.Reader, value string) error {
	if d.consistent != nil {
		if err := d.consistent(r, value); err != nil {
			return err
		}
	}
	if d.guard == nil {
		return nil
	}
	if now, _, _ := Effective(r, d.Name, 0); now == value {
		return nil
	}
	return d.guard(r)
}
