// Package config stores the replicated configuration: the IM domains that the cluster serves, and all settings. A
// setting is declared once, as a variable of the package that uses it (Int, Bool, Duration, String, Enum,
// Certificates). CLI help, the REST schema and the reference page are generated from the declaration. Values are
// validated against it when proposed and again when applied.
//
// Callers: the administrative interfaces use Prepare and the entry constructors. Readers use a setting's Get, or a Live
// on hot paths.
//
// Invariants:
//   - Log entries, tables and the errors of handlers spell some names differently (names.go).
//   - Every stored value has passed validation.
//   - A setting with node scope may have a cluster-wide value and a value per node, which takes precedence.
//   - A domain that is in use is never removed.
//   - Adding a setting or widening its bounds requires a new cluster version (Declaration.Since). Otherwise nodes of
//     different releases would disagree on whether an entry is valid.
package config

import (
	"slices"
	"strconv"

	"muster/fsm"
	"muster/fsm/config/configpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// MaxDomains is how many IM domains a cluster serves; each has its own certificate names and routes.
const MaxDomains = 100

// Tables of this module.
var (
	DomainTable  = fsm.NewTable[string, fsm.None]("config.domains", fsm.Impersonal)
	SettingTable = fsm.NewTable[SettingID, string]("config.settings", fsm.Naming(fsm.WithAccount, fsm.Confidential))
)

// SettingID is the key of a value in SettingTable.
type SettingID struct {
	Name string // as stored; see CurrentName
	Node string // decimal node ID; "0" for the cluster-wide value
}

// InUse returns an error if a domain is in use and must not be removed.
type InUse func(tx *fsm.Tx, domain string) error

// Module returns the state machine module that stores IM domains and settings. The given functions run before a domain
// is removed. Any of them can prevent the removal by returning an error.
func Module(inUse ...InUse) fsm.Module {
	return fsm.Module{
		Name:     "fsm/config",
		Tables:   []fsm.AnyTable{DomainTable, SettingTable, historyTable, originTable},
		Upgraded: upgrade,
		Handlers: map[log.Kind]fsm.Handler{
			log.DomainAdd:    fsm.Handle(addDomain),
			log.DomainRemove: fsm.Handle(func(tx *fsm.Tx, body *configpb.Domain) error { return removeDomain(tx, body, inUse) }),
			log.SettingSet:   fsm.HandleEntry(setSetting),
			log.SettingReset: fsm.HandleEntry(resetSetting),
		},
	}
}

func upgrade(tx *fsm.Tx, from, to log.ClusterVersion) {
	storeImplied(tx, to)
	hideGroups(tx, from, to)
}

// AddDomainEntry adds an IM domain to the cluster.
func AddDomainEntry(domain string) *log.Entry {
	return log.New(log.DomainAdd, &configpb.Domain{Name: fsm.Text(domain)})
}

// RemoveDomainEntry returns the log entry that removes an IM domain from the cluster. The entry is rejected if the
// domain still has users.
func RemoveDomainEntry(domain string) *log.Entry {
	return log.New(log.DomainRemove, &configpb.Domain{Name: fsm.Text(domain)})
}

// SetEntry gives a setting a value: for the whole cluster (node 0), or for one node.
func SetEntry(name, value string, node uint32) *log.Entry {
	return log.New(log.SettingSet, &configpb.Setting{Name: fsm.Text(storedName(name)), Value: fsm.Text(value), Node: node})
}

// ResetEntry returns the log entry that deletes a setting's value for one node, which then uses the cluster-wide value.
// A node ID of 0 deletes the cluster-wide value instead, so that the default applies.
func ResetEntry(name string, node uint32) *log.Entry {
	return log.New(log.SettingReset, &configpb.Setting{Name: fsm.Text(storedName(name)), Node: node})
}

// Domains returns the IM domains in alphabetical order.
func Domains(r fsm.Reader) []string { return slices.Collect(DomainTable.Keys(r)) }

// IsDomain reports whether the cluster serves domain, which must be normalised.
func IsDomain(r fsm.Reader, domain string) bool { return domain != "" && DomainTable.Has(r, domain) }

func addDomain(tx *fsm.Tx, body *configpb.Domain) error {
	j, err := jid.Parse(body.Name)
	if err != nil || !j.IsDomain() || j.Domain != body.Name {
		return fault.New(fault.BadRequest, "domain.add", body.Name, "not a domain name in lower case")
	}
	if IsDomain(tx, body.Name) {
		return fault.New(fault.Conflict, "domain.add", body.Name, "the domain is served already")
	}
	if len(Domains(tx)) >= MaxDomains {
		return fault.New(fault.TooLarge, "domain.add", body.Name, "too many domains")
	}
	DomainTable.Add(tx, body.Name)
	return nil
}

func removeDomain(tx *fsm.Tx, body *configpb.Domain, inUse []InUse) error {
	if !IsDomain(tx, body.Name) {
		return fault.New(fault.NotFound, "domain.remove", body.Name, "no such domain")
	}
	for _, fn := range inUse {
		if err := fn(tx, body.Name); err != nil {
			return err
		}
	}
	DomainTable.Delete(tx, body.Name)
	return nil
}

// SettingKey returns the key of a setting's value in SettingTable. Node 0 selects the cluster-wide value.
func SettingKey(name string, node uint32) SettingID {
	return SettingID{storedName(name), strconv.FormatUint(uint64(node), 10)}
}

func setSetting(tx *fsm.Tx, e *log.Entry, body *configpb.Setting) error {
	d, err := declared(tx, body)
	if err != nil {
		return err
	}
	if err := d.check(body.Name, body.Value, tx.Version()); err != nil {
		return err
	}
	if err := d.checkGuard(tx, body.Value); err != nil {
		return err
	}
	record(tx, e, body, &body.Value)
	SettingTable.Put(tx, SettingKey(body.Name, body.Node), body.Value)
	return nil
}

func resetSetting(tx *fsm.Tx, e *log.Entry, body *configpb.Setting) error {
	d, err := declared(tx, body)
	if err != nil {
		return err
	}
	if err := d.checkGuard(tx, d.Default); err != nil {
		return err
	}
	record(tx, e, body, nil)
	SettingTable.Delete(tx, SettingKey(body.Name, body.Node))
	return nil
}

// declared returns the declaration of the setting that a log entry changes. It fails if the setting does not exist at
// the current cluster version. It also fails if the entry names a node but the setting is cluster-wide.
func declared(tx *fsm.Tx, body *configpb.Setting) (*Declaration, error) {
	d := registry[CurrentName(body.Name)]
	if d == nil || storedName(d.Name) != body.Name || d.Since > tx.Version() {
		return nil, unknown(body.Name)
	}
	if body.Node != 0 && d.Scope != Node {
		return nil, fault.New(fault.NotAcceptable, "setting.set", body.Name, "this setting has one value for the whole cluster")
	}
	return d, nil
}

func unknown(name string) error {
	if len(name) > maxName {
		name = name[:maxName]
	}
	return fault.New(fault.NotFound, "setting.set", name, "no such setting; `muster settings` lists them")
}
