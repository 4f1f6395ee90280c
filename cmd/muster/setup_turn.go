package main

import (
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm/config"
)

// offerTURN enables the built-in STUN and TURN server on this node, if the administrator wants it.
func (q *questions) offerTURN(node string) error {
	if q.Witness {
		return nil
	}
	enable, external, err := q.askTURN()
	if err != nil || !enable {
		return err
	}
	set := func(name, value string) error {
		_, err := call(q.a, adminapi.OpSettingsSet, adminapi.SetSetting{Name: name, Body: adminapi.SettingChange{Value: value, Node: node}})
		return err
	}
	if external != "" {
		if err := set("turn.external_addresses", external); err != nil {
			return err
		}
	}
	if err := set("turn.enabled", "true"); err != nil {
		return err
	}
	q.say("The STUN and TURN server is enabled. muster status turn shows the ports to open in the firewall.")
	return nil
}

func (q *questions) askTURN() (enable bool, external string, err error) {
	// Answers on standard input count on a fixed sequence of questions.
	if _, terminal := q.terminal(); q.unattended() || !terminal || !q.newNode {
		return q.file.TURN, q.file.TURNAddress, nil
	}
	answer, err := q.ask(question{text: "\nRun a STUN and TURN server on this node, for calls across NAT and firewalls (yes or no)", usual: "no", check: isYesOrNo})
	if err != nil || !isYes(answer) {
		return false, "", err
	}
	external, err = q.ask(question{text: "Public IP address of this node (empty: it is not behind NAT)", check: isTURNAddress})
	return true, external, err
}

func isYes(answer string) bool { return strings.HasPrefix(strings.ToLower(answer), "y") }

func isYesOrNo(text string) error {
	if !slices.Contains([]string{"y", "yes", "n", "no"}, strings.ToLower(text)) {
		return badAnswer("enter yes or no")
	}
	return nil
}

func isTURNAddress(text string) error { return config.ValidateSetting("turn.external_addresses", text) }
