package main

import (
	"cmp"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"muster/auth"
	"muster/cmd/internal/configfile"
	"muster/internal/fault"
)

// setupFile holds the answers of an unattended setup. A missing one is the question's default.
type setupFile struct {
	Host          string               `yaml:"host"`
	Name          string               `yaml:"name"`
	Site          string               `yaml:"site"`
	Witness       bool                 `yaml:"witness"`
	Certificate   string               `yaml:"certificate"`
	Key           string               `yaml:"key"`
	Chain         string               `yaml:"chain"`
	Passphrase    configfile.Reference `yaml:"passphrase"`
	Domain        string               `yaml:"domain"`
	ClusterName   string               `yaml:"cluster_name"`
	Join          string               `yaml:"join"`
	Token         configfile.Reference `yaml:"token"`
	Administrator string               `yaml:"administrator"`
	Password      configfile.Reference `yaml:"password"`
	Configuration string               `yaml:"configuration"`
	TURN          bool                 `yaml:"turn"`
	TURNAddress   string               `yaml:"turn_external_address"`

	path string // "" in an interactive setup
	text string
	keys []*yaml.Node // the top-level ones
}

func readSetupFile(path string) (f setupFile, err error) {
	f.path = path
	text, err := readTextFile(path)
	if err != nil {
		return f, f.invalid(err)
	}
	root, err := configfile.Document(text)
	if err != nil {
		return f, f.invalid(err)
	}

	keys, answers := withoutSections(root)
	err = configfile.Decode(answers, &f)
	f.text, f.keys = text, keys
	if len(answers.Content) < len(root.Content) && root.Style == yaml.FlowStyle {
		err = errors.New("write each top-level key on a line of its own, without braces around the file")
	}
	for _, file := range []*string{&f.Certificate, &f.Key, &f.Chain, &f.Configuration} {
		*file = relativeTo(path, *file)
	}
	return f, f.invalid(err)
}

func (f setupFile) invalid(err error) error {
	if err == nil {
		return nil
	}
	return fault.New(fault.BadRequest, "setup", f.path, f.path+": "+describe(err))
}

// secret resolves a reference; it returns "" if the file has none.
func (f setupFile) secret(key string, r configfile.Reference) (string, error) {
	if r == (configfile.Reference{}) {
		return "", nil
	}
	return resolveSecret(f.path, key, r)
}

// validate checks the answers that setup would otherwise reach only after it has written files.
// It is skipped once the node is in a cluster, so a repeated run does not need the used join token.
func (f setupFile) validate() error {
	if f.path == "" {
		return nil
	}
	token, tokenErr := f.secret("token", f.Token)
	password, passwordErr := f.secret("password", f.Password)
	err := cmp.Or(tokenErr, passwordErr, checkKey("domain", f.Domain, isDomain), checkKey("join", f.Join, isJoinAddress),
		checkKey("token", token, isJoinToken), checkKey("administrator", f.Administrator, isUserName),
		checkKey("turn_external_address", f.TURNAddress, isTURNAddress))
	weak := auth.DefaultPolicy.Check(password)
	switch {
	case err != nil:
	case (f.Join == "") != (token == ""):
		err = errors.New("join and token must be given together")
	case f.Join == "" && (f.Domain == "" || password == ""):
		err = errors.New("give domain and password to create a cluster, or join and token to join one")
	case f.Join == "" && weak != nil:
		err = errors.New("password: " + fault.Public(weak))
	case f.Join == "" && f.Witness:
		err = errors.New("witness requires join")
	case f.Certificate == "" && f.Key+f.Chain != "":
		err = errors.New("key and chain require certificate")
	case f.TURN && f.Witness:
		err = errors.New("a witness serves no clients, so it cannot have turn")
	case !f.TURN && f.TURNAddress != "":
		err = errors.New("turn_external_address requires turn: true")
	case f.Configuration != "":
		_, err = configFlags{File: f.Configuration}.request()
	}
	if text := f.sections(configfile.IsSection); err == nil && text != "" {
		_, err = configFlags{File: f.path, text: text}.request()
	}
	return f.invalid(err)
}

func checkKey(key, value string, check func(string) error) error {
	if err := check(value); value != "" && err != nil {
		return fmt.Errorf("%s: %s", key, describe(err))
	}
	return nil
}
