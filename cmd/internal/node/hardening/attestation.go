package hardening

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/phrase"
	"muster/monitor/health"
)

const maxStatement = 200 // characters: a sentence and a ticket number

// The attestations. As settings, they are audited, and those of a node end with its removal or a restore.
const (
	attestDisk     = "hardening.attest_disk"
	attestFirewall = "hardening.attest_firewall"
	attestStorage  = "hardening.attest_storage"
)

var (
	_ = config.String(attestDisk, "", checkStatement, config.Node,
		"Statement of how a node's disks are encrypted where it cannot detect that, as by a hypervisor or SAN. The hardening check shows it as attested. Only a value for that node takes effect. Empty: not attested.")
	_ = config.String(attestFirewall, "", checkStatement, config.Node,
		"Statement of how a node's cluster port is restricted. The hardening check shows it as attested. Only a value for that node takes effect. Empty: not attested.")
	_ = config.String(attestStorage, "", checkStatement, config.Cluster,
		"Statement of how PostgreSQL, the S3 bucket and the SFTP server encrypt messages and files at rest. The hardening check shows it as attested. Empty: not attested.")

	textAttested = phrase.New("check.hardening.attested", "%s; an administrator attests: %s")
)

func checkStatement(text string) error {
	if utf8.RuneCountInString(text) > maxStatement || strings.ContainsFunc(text, unicode.IsControl) {
		return errors.New("must be one line of at most 200 characters")
	}
	return nil
}

// attest turns an unknown result into an attested one if the setting has a statement for that node, or for the cluster
// if node is 0. A cluster-wide value covers no node, because it would extend to nodes that join later.
func attest(r health.Result, state fsm.Reader, setting string, node uint32) health.Result {
	statement, source, _ := config.Effective(state, setting, node)
	if statement = strings.TrimSpace(statement); r.Status != health.Unknown || statement == "" || node != 0 && source != "node" {
		return r
	}
	return health.Result{Name: r.Name, Subject: r.Subject, Group: r.Group, Status: health.Attested, Title: textAttested.Text(r.Title, statement)}.AsNotice()
}
