package notify

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/gosnmp/gosnmp"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

// Objects of the ALARM-MIB (RFC 3877), which every manager can know: there is no MIB of our own to load.
const (
	oidTrap        = "1.3.6.1.6.3.1.1.4.1.0"
	oidUptime      = "1.3.6.1.2.1.1.3.0"
	oidActiveState = "1.3.6.1.2.1.118.0.2"
	oidClearState  = "1.3.6.1.2.1.118.0.3"
	oidActive      = "1.3.6.1.2.1.118.1.2.2.1." // columns of alarmActiveTable
	colResource    = "10"
	colDescription = "11"
	colModel       = "13"
)

// trapper sends alarms as SNMP traps.
type trapper struct {
	server        server
	version       string
	secret        string // the community, or the password of the signature
	user          string
	auth, privacy string
	privacySecret string // "": secret
	engine        string // id of the cluster as an SNMP engine
	began         time.Time
}

var (
	authProtocols    = map[string]gosnmp.SnmpV3AuthProtocol{"none": gosnmp.NoAuth, "sha": gosnmp.SHA, "sha-256": gosnmp.SHA256, "sha-512": gosnmp.SHA512}
	privacyProtocols = map[string]gosnmp.SnmpV3PrivProtocol{"none": gosnmp.NoPriv, "aes": gosnmp.AES, "aes-256": gosnmp.AES256C}
)

// minSNMPPassword is what receivers demand of passwords (RFC 3414 section 11.2).
const minSNMPPassword = 8

// engineOf is the id under which a cluster signs its traps. All nodes have it, so a manager knows one user.
func engineOf(clusterID string) string {
	sum := sha256.Sum256([]byte(clusterID))
	return "\x80\x00\x00\x00\x05" + string(sum[:8]) // RFC 3411 SnmpEngineID: octets chosen by the administration
}

func (s trapper) open(ctx context.Context, t *trail) (*gosnmp.GoSNMP, error) {
	port, _ := strconv.ParseUint(s.server.port, 10, 16) // checked
	g := &gosnmp.GoSNMP{Target: s.server.host, Port: uint16(port), Transport: "udp", Context: ctx, Timeout: 5 * time.Second, MaxOids: gosnmp.MaxOids, Version: gosnmp.Version2c, Community: s.secret}
	what, missing := "use the community", s.secret == ""
	if s.version == "3" {
		if err := fips.Refuse("notify.snmp_auth sha", "HMAC-SHA-1", "set it to sha-256 or sha-512"); err != nil && s.auth == "sha" {
			return nil, t.did("sign as "+s.user, errors.New(fault.Public(err)))
		}
		now := time.Now().Unix()
		// All nodes share the engine, so its time is that of the day: receivers refuse an engine whose clock goes back.
		p := &gosnmp.UsmSecurityParameters{UserName: s.user, AuthoritativeEngineID: s.engine, AuthoritativeEngineBoots: uint32(1 + now>>31), AuthoritativeEngineTime: uint32(now & (1<<31 - 1)),
			AuthenticationProtocol: authProtocols[s.auth], PrivacyProtocol: privacyProtocols[s.privacy]}
		g.Version, g.SecurityModel, g.SecurityParameters, g.MsgFlags = gosnmp.Version3, gosnmp.UserSecurityModel, p, gosnmp.NoAuthNoPriv
		if s.auth != "none" {
			g.MsgFlags, p.AuthenticationPassphrase = gosnmp.AuthNoPriv, s.secret
			if s.privacy != "none" {
				g.MsgFlags, p.PrivacyPassphrase = gosnmp.AuthPriv, s.secret
				if s.privacySecret != "" {
					p.PrivacyPassphrase = s.privacySecret
				}
			}
		} else {
			p.PrivacyProtocol = gosnmp.NoPriv
		}
		what, missing = fmt.Sprintf("sign as %s with engine 0x%s", s.user, hex.EncodeToString([]byte(s.engine))), s.auth != "none" && len(s.secret) < minSNMPPassword
		if missing && s.secret != "" {
			return nil, t.did(what, fmt.Errorf("the password must have at least %d characters: set it with muster secret set snmp", minSNMPPassword))
		}
	}
	if missing {
		return nil, t.did(what, errors.New("no community is set; set it with muster secret set snmp"))
	}
	if err := t.did(what, nil); err != nil {
		return nil, err
	}
	err := g.Connect()
	return g, t.did("find "+s.server.host, err)
}

func (s trapper) send(ctx context.Context, t *trail, all []Message) error {
	g, err := s.open(ctx, t)
	if err != nil {
		return err
	}
	defer g.Conn.Close()
	for _, m := range all {
		_, err := fips.Call(fips.SNMPPrivacy, func() (*gosnmp.SnmpPacket, error) { return g.SendTrap(gosnmp.SnmpTrap{Variables: s.variables(m)}) })
		if err := t.did("send the trap (UDP delivery is unconfirmed)", err); err != nil {
			return err
		}
	}
	return nil
}

// variables are a trap's objects: those that the MIB wants, and the text.
func (s trapper) variables(m Message) []gosnmp.SnmpPDU {
	kind := oidClearState
	if m.State == raised {
		kind = oidActiveState
	}
	// The row in alarmActiveTable: no list's name, the date as eight octets, the alarm's number.
	d := m.Since.UTC()
	row := fmt.Sprintf(".0.8.%d.%d.%d.%d.%d.%d.%d.0.%d", d.Year()>>8, d.Year()&255, d.Month(), d.Day(), d.Hour(), d.Minute(), d.Second(), max(m.number, 1))
	none := "0.0"
	return []gosnmp.SnmpPDU{
		{Name: oidUptime, Type: gosnmp.TimeTicks, Value: uint32(time.Since(s.began) / (10 * time.Millisecond))},
		{Name: oidTrap, Type: gosnmp.ObjectIdentifier, Value: kind},
		{Name: oidActive + colModel + row, Type: gosnmp.ObjectIdentifier, Value: none},
		{Name: oidActive + colResource + row, Type: gosnmp.ObjectIdentifier, Value: none},
		{Name: oidActive + colDescription + row, Type: gosnmp.OctetString, Value: printable(m.Text) + " id=" + m.ID},
	}
}
