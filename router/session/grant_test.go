package session

import "testing"

func TestGrantRevokes(t *testing.T) {
	record := map[string]string{grantAttr: Grant{Epoch: 17, Password: 100}.attr()}
	for name, c := range map[string]struct {
		now     Grant
		revoked bool
	}{
		"no change":                           {Grant{17, 100, ""}, false},
		"a node that lags":                    {Grant{16, 99, ""}, false},
		"a password that keeps sessions":      {Grant{17, 101, ""}, false},
		"its own password change":             {Grant{18, 101, "desk"}, false},
		"another client's change":             {Grant{18, 101, "phone"}, true},
		"disabled after its recorded change":  {Grant{18, 100, "desk"}, true},
		"disabled after an unrecorded change": {Grant{19, 101, "desk"}, true},
	} {
		if c.now.Revokes("desk", record) != c.revoked {
			t.Errorf("%s: revoked should be %v", name, c.revoked)
		}
		if c.now.Revokes("desk", nil) {
			t.Errorf("%s: a record of an earlier release is revoked", name)
		}
	}
}
