package ldap

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/fsm/user"
	"muster/internal/model/fact"
	"muster/internal/model/person"
)

var (
	// adState are the attributes that every user of Active Directory has, so an absent one is withheld.
	adState = []string{"userAccountControl", "accountExpires", "pwdLastSet"}
	// optionalState are those of other directories, which an ordinary user lacks.
	optionalState = []string{"pwdAccountLockedTime", "nsAccountLock", "pwdChangedTime"}
	// statusAttributes are the attributes that accountOf reads.
	statusAttributes = slices.Concat(adState, optionalState,
		[]string{"objectGUID", "entryUUID", "objectSid", "primaryGroupID", "gidNumber", ldsDisabled})
)

const (
	accountDisable = 0x2             // flag of userAccountControl
	permanentLock  = "000001010000Z" // pwdAccountLockedTime set by an administrator (slapo-ppolicy)
	ldsDisabled    = "msDS-UserAccountDisabled"
)

func has(e *ldap.Entry, attribute string) bool { return e.GetEqualFoldAttributeValue(attribute) != "" }

func number(e *ldap.Entry, attribute string) (int64, bool) {
	n, err := strconv.ParseInt(e.GetEqualFoldAttributeValue(attribute), 10, 64)
	return n, err == nil
}

// flag reports whether a bit of a numeric attribute is set.
func flag(e *ldap.Entry, attribute string, bit int64) fact.Fact {
	if n, ok := number(e, attribute); ok {
		return fact.Of(n&bit != 0)
	}
	return fact.Unknown
}

// inAD reports whether an entry is from Active Directory. A site with its own filter need not have set ldap.kind.
func (p *plan) inAD(e *ldap.Entry) bool {
	return p.active != "" || has(e, "objectGUID") && has(e, "primaryGroupID")
}

// onlyCatalogs reports whether all servers are global catalogs of Active Directory.
func (p *plan) onlyCatalogs() bool {
	return !slices.ContainsFunc(p.servers, func(s *server) bool { return s.port != "3268" && s.port != "3269" })
}

// accountOf returns the account state of an entry. A lockout after wrong passwords does not count as disabled:
// otherwise anyone could end a user's sessions.
func (p *plan) accountOf(e *ldap.Entry, v visibility) person.Account {
	a := person.Account{Exists: fact.Yes, ID: digest(idOf(e)), DNID: digest(folded(e.DN)), PasswordSet: passwordSet(e),
		Unread: p.unreadState(e, v), UnreadID: p.unreadID(e, v), UnreadPrimary: p.unreadPrimary(e), Catalog: p.onlyCatalogs(),
		Builtin: isBuiltin(e)}
	answer := func(yes bool, attributes ...string) fact.Fact {
		if !yes && slices.ContainsFunc(attributes, func(name string) bool { return slices.Contains(a.Unread, name) }) {
			return fact.Unknown
		}
		return fact.Of(yes)
	}

	value := e.GetEqualFoldAttributeValue
	disabled := flag(e, "userAccountControl", accountDisable) == fact.Yes || strings.EqualFold(value(ldsDisabled), "true") ||
		value("pwdAccountLockedTime") == permanentLock || strings.EqualFold(value("nsAccountLock"), "true")
	a.Disabled = answer(disabled, "userAccountControl", "pwdAccountLockedTime", "nsAccountLock")

	a.Expired = answer(hasExpired(expiryOf(e), time.Now().Unix()), "accountExpires")
	return a
}

// expiryOf returns when an account expires, in Unix seconds; 0: never.
func expiryOf(e *ldap.Entry) int64 { return fileTime(e.GetEqualFoldAttributeValue("accountExpires")) }

func hasExpired(expires, now int64) bool { return expires != 0 && expires <= now }

// isBuiltin reports whether an entry is Guest, krbtgt or DefaultAccount, under any name.
func isBuiltin(e *ldap.Entry) bool {
	const guest, defaultAccount = 501, 503
	rid, _ := ridOf(e.GetEqualFoldRawAttributeValue("objectSid"))
	return rid >= guest && rid <= defaultAccount
}

func ridOf(sid []byte) (rid uint32, ok bool) {
	if len(sid) <= ridSize {
		return 0, false
	}
	return binary.LittleEndian.Uint32(sid[len(sid)-ridSize:]), true
}

func digest(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:16])
}

func passwordSet(e *ldap.Entry) int64 {
	value := e.GetEqualFoldAttributeValue
	if value("pwdLastSet") == "0" {
		return user.MustChangePassword
	}
	if changed := value("pwdChangedTime"); changed != "" {
		if at, err := ber.ParseGeneralizedTime([]byte(changed)); err == nil {
			return at.Unix()
		}
	}
	return fileTime(value("pwdLastSet"))
}

// fileTime converts a Windows FILETIME to Unix seconds. It returns 0 if the value is not set.
func fileTime(text string) int64 {
	const ticksPerSecond, unixEpoch = 10_000_000, 11_644_473_600
	ticks, err := strconv.ParseInt(text, 10, 64)
	if err != nil || ticks <= 0 {
		return 0
	}
	return ticks/ticksPerSecond - unixEpoch
}
