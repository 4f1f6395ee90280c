package user

import (
	"errors"
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
)

// SIPTransport is the value in RemoteTable that routes a user's stanzas to an external SIP server.
const SIPTransport = "sip"

// The routing modes of a partitioned domain: an IM domain whose users are split between this cluster and a SIP server.
const (
	RoutingBasic    = "basic"    // every JID without an account or a RemoteTable entry is routed to the SIP server
	RoutingAdvanced = "advanced" // only JIDs listed in RemoteTable are routed to the SIP server
)

// Intradomain is the setting that lists the IM domains whose users are split between this cluster and an external SIP
// server.
var Intradomain = config.String("sipfederation.intradomain", "", checkIntradomain, config.Cluster,
	"IM domains shared with a Microsoft server (partitioned intradomain federation). DOMAIN=basic routes every JID that has no Muster account to the Microsoft server. DOMAIN=advanced routes only JIDs added with muster sipfederation add-users. Empty: none.").
	List(config.Spaces).Consistent(onlyIMDomains)

// ArrivalTable lists the users who still need a roster after migrating here from a SIP server that shares their IM
// domain. The module feature/federation/sipfederation/state owns the table. It builds each missing roster from the
// rosters of the user's contacts.
var ArrivalTable = fsm.NewTable[string, fsm.None]("sipfederation.arrivals", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceEpochs)

var errRoutesDeleted = fault.Declare("user.deleted-in-partitioned-domain", fault.NotAcceptable, "basic routing would take the JID of the deleted user %s; restore or purge the domain's deleted users first")

func checkIntradomain(text string) error {
	var seen []string
	for entry := range strings.FieldsSeq(text) {
		domain, mode, _ := strings.Cut(entry, "=")
		if j, err := jid.New("", domain, ""); err != nil || j.Domain != domain || mode != RoutingBasic && mode != RoutingAdvanced || slices.Contains(seen, domain) {
			return errors.New("must list each domain once, in lower case, as DOMAIN=basic or DOMAIN=advanced")
		}
		seen = append(seen, domain)
	}
	return nil
}

func onlyIMDomains(r fsm.Reader, value string) error {
	for entry := range strings.FieldsSeq(value) {
		if domain, _, _ := strings.Cut(entry, "="); !config.IsDomain(r, domain) {
			return fault.New(fault.NotAcceptable, "setting.set", domain, domain+" is not an IM domain of this cluster; list a partner's domain in sipfederation.domains")
		}
	}
	var err error
	ScanDeleted(r, func(d Deleted) bool { // its offline messages would be sent to the SIP server
		if _, domain, _ := strings.Cut(d.Name, "@"); slices.Contains(strings.Fields(value), domain+"="+RoutingBasic) && VacatedBy(r, d.Name) == d.ID() {
			err = errRoutesDeleted.New(domain, d.Name)
		}
		return err == nil
	})
	return err
}

// BasicDomains returns the IM domains in which unknown users are assumed to be on an external SIP server (see
// RoutingBasic).
func BasicDomains(r fsm.Reader) (all []string) {
	for entry := range strings.FieldsSeq(Intradomain.Get(r, 0)) {
		if domain, ok := strings.CutSuffix(entry, "="+RoutingBasic); ok {
			all = append(all, domain)
		}
	}
	return all
}

// RoutedByDefault reports whether j is assumed to be a user of a SIP server that shares its IM domain with this
// cluster. This is the case if the domain uses RoutingBasic and j is a user JID without a local account. An explicit
// route in RemoteTable takes precedence over this default.
func RoutedByDefault(r fsm.Reader, j jid.JID) bool {
	return j.Local != "" && slices.Contains(BasicDomains(r), j.Domain) && !Exists(r, j.Bare().String()) && (!IsAlias(j.Local) || Tick(r) == 0)
}

// recordArrival checks whether a new account's JID was routed to an external SIP server until now. If so, it adds the
// user to ArrivalTable, so that a roster is built for the user. It must run before the JID's route is removed from
// RemoteTable.
func recordArrival(tx *fsm.Tx, j jid.JID) {
	if transport := RemoteTransport(tx, j); transport == SIPTransport || transport == "" && slices.Contains(BasicDomains(tx), j.Domain) {
		ArrivalTable.Add(tx, j.String())
	}
}
