package media

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/srtp/v3"
)

// suite is an SDES crypto suite (RFC 4568 section 6.2, RFC 7714 section 14.1).
type suite struct {
	name      string
	profile   srtp.ProtectionProfile
	key, salt int // bytes
}

var suites = []suite{
	{"AEAD_AES_256_GCM", srtp.ProtectionProfileAeadAes256Gcm, 32, 12},
	{"AEAD_AES_128_GCM", srtp.ProtectionProfileAeadAes128Gcm, 16, 12},
	{"AES_CM_128_HMAC_SHA1_80", srtp.ProtectionProfileAes128CmHmacSha1_80, 16, 14},
	{"AES_CM_128_HMAC_SHA1_32", srtp.ProtectionProfileAes128CmHmacSha1_32, 16, 14},
}

// sdesKey is an a=crypto attribute.
type sdesKey struct {
	tag      uint64
	suite    suite
	material string // master key and salt
}

// newSDESKeys returns a key for each suite.
func newSDESKeys() (keys []sdesKey) {
	for i, s := range suites {
		material := make([]byte, s.key+s.salt)
		rand.Read(material)
		keys = append(keys, sdesKey{uint64(i + 1), s, string(material)})
	}
	return keys
}

// parseSDES declines master key identifiers and the session parameters that change the protection.
func parseSDES(value string) (sdesKey, bool) {
	fields := strings.Fields(value)
	if len(fields) < 3 || slices.ContainsFunc(fields[3:], func(p string) bool { return !strings.HasPrefix(p, "WSH=") && p[0] != '-' }) {
		return sdesKey{}, false
	}
	tag, tagErr := strconv.ParseUint(fields[0], 10, 32)
	i := slices.IndexFunc(suites, func(s suite) bool { return s.name == fields[1] })
	info, inline := strings.CutPrefix(fields[2], "inline:")
	encoded, lifetime, _ := strings.Cut(info, "|")
	material, keyErr := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if tagErr != nil || keyErr != nil || i < 0 || !inline || strings.Contains(lifetime, ":") || len(material) != suites[i].key+suites[i].salt {
		return sdesKey{}, false
	}
	return sdesKey{tag, suites[i], string(material)}, true
}

func (k sdesKey) format() string {
	return fmt.Sprintf("%d %s inline:%s", k.tag, k.suite.name, base64.StdEncoding.EncodeToString([]byte(k.material)))
}

func (k sdesKey) cipher() (*cipher, error) {
	return newCipher([]byte(k.material[:k.suite.key]), []byte(k.material[k.suite.key:]), k.suite.profile)
}
