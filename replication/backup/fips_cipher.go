package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"muster/internal/fault"
	"muster/replication/pki"
)

// In FIPS mode, backups and pooled files have their own magic strings and the same layout. PBKDF2-HMAC-SHA-256
// replaces Argon2id: its iteration count is in the field for passes, and the other two parameters are zero.
//
// Go's module approves GCM only with a random nonce, which would enlarge each chunk. Pooled files are recognized by
// their size, which must not depend on the mode of the node that wrote them. Chunks are therefore encrypted with
// AES-256-CTR and authenticated with HMAC-SHA-256, in the manner of RFC 9605 section 4.5.1.

// iterations is the PBKDF2 iteration count of new backups.
var iterations uint32 = 600_000

// maxIterations limits the count that is read from a file to seconds of CPU.
const maxIterations = 10_000_000

// fipsCipherOf derives the cipher of a backup from its header and a passphrase.
func fipsCipherOf(h []byte, passphrase pki.Secret) (cipher.AEAD, error) {
	p := h[len(magic):]
	count := binary.BigEndian.Uint32(p)
	if count == 0 || count > maxIterations {
		return nil, errHeader
	}
	key, err := pbkdf2.Key(sha256.New, string(passphrase), p[9:9+saltSize], int(count), 32)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "backup.open", "")
	}
	return newCTRHMAC(key)
}

// ctrHMAC is an encrypt-then-MAC AEAD for messages of up to 64 GiB.
type ctrHMAC struct {
	block  cipher.Block
	macKey []byte
}

func newCTRHMAC(key []byte) (cipher.AEAD, error) {
	keys, err := hkdf.Expand(sha256.New, key, "muster backup AES-256-CTR HMAC-SHA-256", 64)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "backup.open", "")
	}
	block, err := aes.NewCipher(keys[:32])
	return ctrHMAC{block, keys[32:]}, fault.Wrap(err, fault.Internal, "backup.open", "")
}

// NonceSize implements cipher.AEAD.
func (ctrHMAC) NonceSize() int { return 12 }

// Overhead implements cipher.AEAD.
func (ctrHMAC) Overhead() int { return tagSize }

// Seal implements cipher.AEAD.
func (c ctrHMAC) Seal(dst, nonce, plain, header []byte) []byte {
	out := c.crypt(dst, nonce, plain)
	return append(out, c.tag(nonce, out[len(dst):], header)...)
}

// Open implements cipher.AEAD.
func (c ctrHMAC) Open(dst, nonce, sealed, header []byte) ([]byte, error) {
	n := len(sealed) - tagSize
	if n < 0 || !hmac.Equal(sealed[n:], c.tag(nonce, sealed[:n], header)) {
		return nil, errCorrupt
	}
	return c.crypt(dst, nonce, sealed[:n]), nil
}

// crypt appends src, combined with the nonce's key stream, to dst.
func (c ctrHMAC) crypt(dst, nonce, src []byte) []byte {
	var counter [aes.BlockSize]byte
	copy(counter[:], nonce)
	out := slices.Grow(dst, len(src))[:len(dst)+len(src)]
	cipher.NewCTR(c.block, counter[:]).XORKeyStream(out[len(dst):], src)
	return out
}

func (c ctrHMAC) tag(nonce, encrypted, header []byte) []byte {
	mac := hmac.New(sha256.New, c.macKey)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(header))))
	mac.Write(nonce)
	mac.Write(header)
	mac.Write(encrypted)
	return mac.Sum(nil)[:tagSize]
}
