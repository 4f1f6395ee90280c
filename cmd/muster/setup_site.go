package main

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/configfile"
	"muster/edges/http/adminapi"
	"muster/feature/operations/checklist"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/monitor/checklistapi"
	"muster/monitor/health"
)

// site asks what no default can know about the running cluster. It stores no progress: a topic is asked while the
// cluster's own state lacks the answer.
type site struct {
	*questions
	conf     bootstrap.Config
	settings map[string]adminapi.Setting
	previous map[string]string // answers by question, offered again after a failed test
}

// errLater ends a topic whose question was left for later.
var errLater = errors.New("left for later")

// siteTopic is a group of questions that are tested together.
type siteTopic struct {
	title string
	open  func() bool
	ask   func() error
}

func (s *site) topics() []siteTopic {
	undecided := func(name string) func() bool { return func() bool { return s.settings[name].Source == "default" } }
	all := []siteTopic{
		{"Public name", undecided(config.PublicName.Name()), s.askPublicName},
		{"LDAP directory", func() bool { return s.value("ldap.servers") == "" }, s.askDirectory},
		{"Contacts and rooms", s.lacksRule, s.askRule},
		{"Mail server for alarms", func() bool { return s.item("alarms").Open() }, s.askMail},
		{"Backups", func() bool { return s.value("backup.daily") == "" && s.item("backups").Open() }, s.askBackups},
		{"Retention", undecided("archive.max_age"), s.askRetention},
		{"Compliance", func() bool { return s.item("compliance").Open() }, func() error { return s.askSwitch("compliance.enabled") }},
	}

	for _, choice := range checklist.EmployeeChoices {
		open := func() bool {
			possible := choice.Needs == "" || s.value(choice.Needs) != ""
			return possible && undecided(choice.Setting)() && s.item("employees").Open()
		}
		all = append(all, siteTopic{"Choice for employees", open, func() error { return s.askSwitch(choice.Setting) }})
	}
	return all
}

// converse asks the open topics, each until its test passes or it is left for later.
func (s *site) converse() error {
	introduced := false
	for _, t := range s.topics() {
		if err := s.load(); err != nil {
			return err
		}
		if !t.open() {
			continue
		}

		if !introduced {
			s.say("\nThe remaining answers apply to the whole cluster. To leave one for later, enter: later")
			introduced = true
		}
		s.say("\n== %s", t.title)
		switch err := s.retry(t.ask); {
		case errors.Is(err, errInputEnded):
			s.say("The input has ended. Run muster setup again to answer the remaining questions.")
			return nil
		case errors.Is(err, errLater):
			s.say("Left for later.")
		case err != nil:
			return err
		}
	}
	return nil
}

func (s *site) load() error {
	all, err := s.a.settings("")
	s.settings = map[string]adminapi.Setting{}
	for _, one := range all {
		s.settings[one.Name] = one
	}
	return err
}

func (s *site) value(name string) string { return s.settings[name].Value }

// item returns an item of the installation checklist. One that cannot be read counts as open.
func (s *site) item(name string) health.Item {
	list, _ := call(s.a, checklistapi.OpList, struct{}{})
	if i := slices.IndexFunc(list.Items, func(i health.Item) bool { return i.Name == name }); i >= 0 {
		return list.Items[i]
	}
	return health.Item{State: health.ItemOpen}
}

// optional asks a question whose answer may be empty. If Enter would repeat an earlier answer, "none" is the empty one.
func (s *site) optional(one question, ifEmpty string) (string, error) {
	one.usual = cmp.Or(s.previous[one.text], one.usual)
	text, check, word := one.text, one.check, "empty"
	if one.usual != "" {
		word = "none"
	}
	one.text += " (" + word + ": " + ifEmpty + ")"
	one.check = func(text string) error {
		if check == nil || text == "" || isNone(text) || isLater(text) {
			return nil
		}
		return check(text)
	}

	answer, err := s.ask(one)
	if isLater(answer) {
		return "", errLater
	}
	if isNone(answer) {
		answer = ""
	}
	s.previous[text] = answer
	return answer, err
}

// required asks a question whose topic is left for later if the answer is empty.
func (s *site) required(one question) (string, error) {
	check := one.check
	one.check = func(text string) error {
		if check == nil || text == "" || isLater(text) {
			return nil
		}
		return check(text)
	}
	one.usual = cmp.Or(s.previous[one.text], one.usual)

	answer, err := s.ask(one)
	if err != nil {
		return "", err
	}
	if answer == "" || isLater(answer) {
		return "", errLater
	}
	if !one.secret {
		s.previous[one.text] = answer
	}
	return answer, nil
}

func isNone(text string) bool { return strings.EqualFold(text, "none") }

func isLater(text string) bool { return strings.EqualFold(text, "later") }

// fits returns the check of an answer that becomes a setting.
func fits(setting string) func(string) error {
	return func(text string) error { return config.ValidateSetting(setting, config.Normalize(setting, text)) }
}

// store saves settings and secrets in one transaction.
func (s *site) store(settings, secrets map[string]string) error {
	references := map[string]map[string]string{}
	for name := range secrets { // order: of a map
		references[name] = map[string]string{"env": name} // the request has the value
	}

	text, _ := yaml.Marshal(map[string]any{"settings": settings, "secrets": references}) // only strings
	return s.a.node.Call(s.a.ctx, http.MethodPost, "/config", configfile.Request{YAML: string(text), Secrets: secrets}, new(configfile.Plan))
}

const restoreTime = 10 * time.Second // for the settings of a failed test

// try saves settings and secrets for a test, and restores the settings if it fails.
func (s *site) try(settings, secrets map[string]string, test func() error) error {
	if err := s.store(settings, secrets); err != nil {
		return err
	}
	failure := test()
	if failure != nil {
		s.restore(slices.Sorted(maps.Keys(settings)))
	}
	return failure
}

// restore gives settings the values that they had before the topic, also after Ctrl-C.
func (s *site) restore(names []string) {
	interruptible := s.a.ctx
	defer func() { s.a.ctx = interruptible }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(interruptible), restoreTime)
	defer cancel()
	s.a.ctx = ctx

	for _, name := range names {
		var err error
		if old := s.settings[name]; old.Source == "default" {
			_, err = call(s.a, adminapi.OpSettingsReset, adminapi.SettingOnNode{Name: name})
		} else {
			err = s.store(map[string]string{name: old.Value}, nil)
		}
		if err != nil {
			s.say("Warning: %s keeps the untested value: %s", name, describe(err))
		}
	}
}

// operate runs an operation that only its feature declares.
func (s *site) operate(name string, in, out any) error {
	return s.a.node.Call(s.a.ctx, http.MethodPost, "/operations/"+name, in, out)
}

func (s *site) askPublicName() error {
	_, port, _ := net.SplitHostPort(s.conf.Listeners()["https"])
	name, err := s.required(question{
		text:  "DNS name for the web chat and file links, pointing to all nodes (add :443 behind a load balancer)",
		usual: "chat." + s.domain,
		check: fits(config.PublicName.Name()),
	})
	if err != nil {
		return err
	}

	if !strings.Contains(name, ":") && port != "" {
		name += ":" + port
	}
	if err := s.store(map[string]string{config.PublicName.Name(): name}, nil); err != nil {
		return err
	}

	if problem := s.item("uploads").Problem; problem != "" {
		s.say("Saved. Still to do: %s", problem)
	}
	return nil
}

func (s *site) askRetention() error {
	const name = "archive.max_age"
	period, err := s.required(question{
		text: "How long messages and uploaded files are retained, such as 90d or 2y, or forever",
		check: func(text string) error {
			value, err := config.Prepare(name, retentionPeriod(text))
			if d, _ := time.ParseDuration(value); d > 0 && d < 24*time.Hour {
				return badAnswer(text + " is " + declaration(name).Words(value) + "; enter at least one day, and months as days, such as 180d")
			}
			return err
		},
	})
	if err != nil {
		return err
	}

	period = retentionPeriod(period)
	if err := s.store(map[string]string{name: period}, nil); err != nil {
		return err
	}
	s.say("%s = %s%s", name, period, inWords(declaration(name), period))
	return nil
}

func retentionPeriod(answer string) string {
	return strings.Replace(strings.ToLower(answer), "forever", "0s", 1)
}

// askSwitch shows a setting's description, which says who learns what, and asks for a decision.
func (s *site) askSwitch(name string) error {
	s.say("%s", wrapText(s.settings[name].Doc, ""))
	answer, err := s.required(question{text: "Turn on " + name + " (yes or no)", check: isYesOrNo})
	if err != nil {
		return err
	}
	return s.store(map[string]string{name: string(operation.SwitchOf(isYes(answer)))}, nil)
}

// wrapText breaks a text into lines that each begin with a prefix.
func wrapText(text, prefix string) string {
	const width = 100
	lines := []string{prefix}
	for word := range strings.FieldsSeq(text) {
		if len(lines[len(lines)-1])+len(word) > width {
			lines = append(lines, prefix)
		}
		lines[len(lines)-1] += word + " "
	}
	return strings.TrimSuffix(strings.ReplaceAll(strings.Join(lines, "\n"), " \n", "\n"), " ")
}
