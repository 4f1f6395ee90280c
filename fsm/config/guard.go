package config

import (
	"muster/fsm"
	"muster/fsm/config/configpb"
	"muster/log"
)

// Guard registers a function that can forbid changes to a cluster-wide setting. While the function returns an error,
// SetEntry and ResetEntry cannot change the value. Every node runs the function, so it must be deterministic and have
// no side effects. A log handler that can make the change safely may skip the check by calling Force.
func (s *StringSetting) Guard(check func(r fsm.Reader) error) *StringSetting {
	s.d.guard = check
	return s
}

// Consistent registers a function that checks each new value of the setting against other cluster data, such as the
// list of IM domains. Every node runs the function, so it must be deterministic and have no side effects.
func (s *StringSetting) Consistent(check func(r fsm.Reader, value string) error) *StringSetting {
	s.d.consistent = check
	return s
}

// Force sets the setting's cluster-wide value even if the function registered with Guard forbids the change. It is for
// other modules' log handlers that can make the change safely.
func (s *StringSetting) Force(tx *fsm.Tx, e *log.Entry, value string) error {
	name := storedName(s.d.Name)
	if err := s.d.check(name, value, tx.Version()); err != nil {
		return err
	}
	record(tx, e, &configpb.Setting{Name: name}, &value)
	SettingTable.Put(tx, SettingKey(s.d.Name, 0), value)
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
