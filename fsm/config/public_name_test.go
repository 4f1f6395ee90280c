package config_test

import (
	"testing"

	"muster/fsm/config"
)

func TestPublicNameSyntax(t *testing.T) {
	for name, valid := range map[string]bool{
		"":                         true,
		"Chat.Example.com":         true,
		"chat.example.com:8443":    true,
		"https://chat.example.com": false,
		"chat.example.com/chat":    false,
		"chat.example.com:65536":   false,
		"chat.example.com:":        false,
		"chat.example.com other":   false,
		"192.0.2.1":                false,
	} {
		if err := config.ValidateSetting(config.PublicName.Name(), name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}
