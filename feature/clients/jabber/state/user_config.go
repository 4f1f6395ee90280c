package state

import (
	"strings"

	"muster/feature/clients/jabber/state/jabberpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// UserConfigSince is the cluster version that introduces stored user configuration.
const UserConfigSince log.ClusterVersion = 6

// Limits of a user's configuration.
const (
	maxProperties   = 500
	maxPropertyName = 256      // bytes
	maxConfigSize   = 64 << 10 // bytes of all names and values
)

var userConfig = fsm.NewTable[itemKey, string]("jabber.user-config", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(UserConfigSince)

// UserConfigEntry changes the named properties of a user. An empty value deletes a property.
func UserConfigEntry(name string, properties []*Field) *log.Entry {
	return log.New(log.JabberUserConfig, &jabberpb.SetUserConfig{User: name, Properties: properties})
}

// UserConfig returns the properties that a user's clients have stored, in order of name.
func UserConfig(r fsm.Reader, name string) []*Field {
	return userConfig.Range(r, name).Map(func(k itemKey, value string) *Field { return &Field{Name: k.Item, Value: value} })
}

// CheckUserConfig returns a fault, BadRequest, if properties exceed the limits of a user's configuration.
func CheckUserConfig(properties []*Field) error {
	size := 0
	for _, p := range properties {
		if p.GetName() == "" || len(p.Name) > maxPropertyName || strings.Contains(p.Name, "\x00") {
			return fault.New(fault.BadRequest, "jabber.user-config", "", "a configuration property needs a name of at most 256 bytes")
		}
		size += len(p.Name) + len(p.Value)
	}
	if len(properties) > maxProperties || size > maxConfigSize {
		return fault.New(fault.BadRequest, "jabber.user-config", "", "a user's configuration is limited to 500 properties and 64 KiB")
	}
	return nil
}

func setUserConfig(tx *fsm.Tx, body *jabberpb.SetUserConfig) error {
	if !user.Exists(tx, body.User) {
		return fault.New(fault.NotFound, "jabber.user-config", body.User, "there is no user "+body.User)
	}
	if err := CheckUserConfig(body.Properties); err != nil {
		return err
	}
	for _, p := range body.Properties {
		userConfig.PutOrDelete(tx, itemKey{body.User, p.Name}, p.Value, p.Value != "")
	}
	return CheckUserConfig(UserConfig(tx, body.User))
}
