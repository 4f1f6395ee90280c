package main

import (
	"cmp"
	"maps"
	"strings"

	"muster/internal/fault"
	"muster/internal/operation"
)

func (s *site) askMail() error {
	settings, secrets := map[string]string{}, map[string]string{}
	for _, one := range []struct{ setting, text, usual string }{
		{"notify.mail_server", "SMTP server, such as smtp://mail.example.com:587, or smtp+plain://relay.example.com without TLS", ""},
		{"notify.mail_to", "Email addresses that receive alarms", ""},
		{"notify.mail_from", "Sender address, also of emails to employees", "chat@" + s.domain},
	} {
		answer, err := s.required(question{text: one.text, usual: cmp.Or(s.value(one.setting), one.usual), check: fits(one.setting)})
		if err != nil {
			return err
		}
		settings[one.setting] = answer
	}

	if !strings.HasPrefix(settings["notify.mail_server"], "smtp+plain:") {
		if err := s.askMailLogin(settings, secrets); err != nil {
			return err
		}
	}
	return s.try(settings, secrets, s.testAlarm)
}

// askMailLogin adds what a connection with TLS may need.
func (s *site) askMailLogin(settings, secrets map[string]string) error {
	trust, err := s.askTrust()
	if err != nil {
		return err
	}
	maps.Copy(settings, trust)

	user, err := s.optional(question{text: "SMTP user name", usual: s.value("notify.mail_user")}, "no login")
	if user != s.value("notify.mail_user") {
		settings["notify.mail_user"] = user
	}
	if err != nil || user == "" {
		return err
	}
	secrets["mail"], err = s.required(question{text: "Its password", secret: true})
	return err
}

func (s *site) testAlarm() error {
	var result operation.TestReport
	if err := s.operate("alarm.test", struct{}{}, &result); err != nil {
		return err
	}

	if result.Failed {
		var cause strings.Builder
		cause.WriteString(result.Text)
		for _, step := range result.Steps {
			cause.WriteString("\n    " + step.Step + ": " + oneLine(step.Result))
		}
		return fault.New(fault.Unavailable, "setup", "", cause.String())
	}

	s.say("The server accepted a test alarm. Check that it arrives.")
	return nil
}
