package backup

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"

	"golang.org/x/crypto/argon2"

	"muster/internal/fault"
	"muster/internal/security/fips"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// Format of an encrypted backup file. The header holds the magic string and version, the Argon2id parameters and salt,
// and a nonce prefix. AES-256-GCM chunks of chunkSize bytes follow; the last may be shorter.
//
// A chunk's nonce consists of the prefix, a counter and a last-chunk flag, so that chunks cannot be dropped, added,
// swapped or truncated (the STREAM construction). The header is authenticated with each chunk.
const (
	magic      = "MUSTERBK\x01"
	fipsMagic  = "MUSTERBK\x03" // see fips_cipher.go
	saltSize   = 16
	prefixSize = 7
	headerSize = len(magic) + 4 + 4 + 1 + saltSize + prefixSize
	chunkSize  = 64 << 10 // bytes of plain text in a chunk
	tagSize    = 16
)

// argonCost holds the Argon2id cost parameters.
type argonCost struct {
	time    uint32 // number of Argon2id passes over the memory
	memory  uint32 // memory that Argon2id uses, in KiB
	threads uint8
}

// cost holds the Argon2id key derivation parameters for new backups.
var cost = argonCost{time: 3, memory: 64 << 10, threads: 4}

// UseTestCost makes the key derivation of new backups cheap and weak. Only tests call it, from init.
func UseTestCost() { cost, iterations = argonCost{time: 1, memory: 64, threads: 1}, 1000 }

// Upper limits for the Argon2id parameters read from a file.
const (
	maxArgonTime    = 16
	maxArgonMemory  = 512 << 10 // maximum Argon2id memory parameter, in KiB
	maxArgonThreads = 16
)

// MinPassphrase is the minimum passphrase length for new backups, in bytes.
const MinPassphrase = backupfile.MinPassphrase

// maxChunks is the limit of the nonce's chunk counter.
const maxChunks = 1 << 32

// A failure to decrypt the first chunk may mean a wrong passphrase (errLocked). Any later failure means corruption
// (errCorrupt).
var (
	errLocked  = fault.New(fault.Unauthorized, "backup.open", "", textBackupLocked.Text())
	errCorrupt = fault.New(fault.Unauthorized, "backup.open", "", textBackupDamaged.Text())
	errHeader  = fault.New(fault.BadRequest, "backup.open", "", "the backup's header is damaged; copy the file again, or use another backup")
	errEmpty   = fault.New(fault.BadRequest, "backup.open", "", "the backup is empty; check the command that wrote it")
)

// sealer encrypts what is written to it. Close writes the last chunk.
type sealer struct {
	w      io.Writer
	aead   cipher.AEAD
	header []byte
	buf    []byte
	count  uint64
}

func checkPassphrase(passphrase pki.Secret) error {
	if len(passphrase) < MinPassphrase {
		return fault.New(fault.NotAcceptable, "backup.write", "", "the passphrase needs at least 8 characters")
	}
	return nil
}

// sealedSize returns the encrypted size for a plaintext size, in bytes.
func sealedSize(plain int64) int64 {
	chunks := max(1, (plain+chunkSize-1)/chunkSize) // the last chunk is never empty, unless it is the only one
	return int64(headerSize) + plain + chunks*tagSize
}

// magicFor returns the magic string of a new backup, which selects its algorithms.
func magicFor(deduplicated bool) string {
	switch {
	case fips.Enabled() && deduplicated:
		return backupstore.DeduplicatedFIPSMagic
	case fips.Enabled():
		return fipsMagic
	case deduplicated:
		return backupstore.DeduplicatedMagic
	}
	return magic
}

func isFIPSMagic(head []byte) bool {
	return string(head) == fipsMagic || string(head) == backupstore.DeduplicatedFIPSMagic
}

func isMagic(head []byte) bool {
	return string(head) == magic || string(head) == fipsMagic || backupstore.IsDeduplicatedMagic(head)
}

func newSealer(w io.Writer, version string, passphrase pki.Secret, cost argonCost) (*sealer, error) {
	if err := checkPassphrase(passphrase); err != nil {
		return nil, err
	}
	h := append(make([]byte, 0, headerSize), version...)
	if isFIPSMagic(h) {
		cost = argonCost{time: iterations}
	}
	h = binary.BigEndian.AppendUint32(h, cost.time)
	h = binary.BigEndian.AppendUint32(h, cost.memory)
	h = append(h, cost.threads)
	h = append(h, pki.NewSecret(saltSize+prefixSize)...)
	aead, err := cipherOf(h, passphrase)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(h)
	return &sealer{w: w, aead: aead, header: h}, err
}

// cipherOf derives the key from a header and a passphrase, and returns the cipher.
func cipherOf(h []byte, passphrase pki.Secret) (cipher.AEAD, error) {
	if isFIPSMagic(h[:len(magic)]) {
		return fipsCipherOf(h, passphrase)
	}
	p := h[len(magic):]
	time, memory, threads := binary.BigEndian.Uint32(p), binary.BigEndian.Uint32(p[4:]), p[8]
	if time == 0 || time > maxArgonTime || memory < 8 || memory > maxArgonMemory || threads == 0 || threads > maxArgonThreads {
		return nil, errHeader
	}
	return newGCM(argon2.IDKey(passphrase, p[9:9+saltSize], time, memory, threads, 32))
}

// newGCM returns the cipher of files that are written outside FIPS mode.
func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "backup.open", "")
	}
	gcm, err := fips.Call(fips.OldBackups, func() (cipher.AEAD, error) { return cipher.NewGCM(block) })
	return gcm, fault.Wrap(err, fault.Internal, "backup.open", "")
}

func nonce(header []byte, count uint64, last bool) []byte {
	n := append(make([]byte, 0, 12), header[headerSize-prefixSize:]...)
	n = binary.BigEndian.AppendUint32(n, uint32(count))
	if last {
		return append(n, 1)
	}
	return append(n, 0)
}

// Write implements io.Writer.
func (s *sealer) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		if len(s.buf) == chunkSize { // more data follows, so this chunk is not the last
			if err := s.flush(false); err != nil {
				return 0, err
			}
		}
		take := min(chunkSize-len(s.buf), len(p))
		s.buf, p = append(s.buf, p[:take]...), p[take:]
	}
	return n, nil
}

// Close writes the last chunk; the underlying writer stays open.
func (s *sealer) Close() error { return s.flush(true) }

func (s *sealer) flush(last bool) error {
	if s.count >= maxChunks {
		return fault.New(fault.TooLarge, "backup.write", "", "the backup is too large for the encrypted backup format")
	}
	s.buf = s.aead.Seal(s.buf[:0], nonce(s.header, s.count, last), s.buf, s.header)
	_, err := s.w.Write(s.buf)
	s.buf, s.count = s.buf[:0], s.count+1
	return err
}

// opener is a reader that decrypts a backup. It returns a chunk's data only after authenticating the chunk, and returns
// io.EOF only after the chunk that is marked as the last.
type opener struct {
	r                *bufio.Reader
	aead             cipher.AEAD
	legacyPassphrase pki.Secret // fallback to try if the passphrase is wrong; see Input.LegacyPassphrase
	header           []byte
	buf, plain       []byte // plain is the unread part of buf
	count            uint64
	last             bool
}

func newOpener(r io.Reader, passphrase pki.Secret) (*opener, error) {
	h := make([]byte, headerSize)
	switch n, err := io.ReadFull(r, h); {
	case n == 0 && errors.Is(err, io.EOF):
		return nil, errEmpty
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return nil, err
	case err != nil || !isMagic(h[:len(magic)]):
		return nil, fault.New(fault.BadRequest, "backup.open", "", textBackupUnreadable.Text())
	}
	aead, err := cipherOf(h, passphrase)
	return &opener{r: bufio.NewReaderSize(r, chunkSize+tagSize+1), aead: aead, header: h}, err
}

// Read implements io.Reader.
func (o *opener) Read(p []byte) (int, error) {
	for len(o.plain) == 0 {
		if o.last {
			return 0, io.EOF
		}
		if err := o.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, o.plain)
	o.plain = o.plain[n:]
	return n, nil
}

func (o *opener) next() error {
	if o.buf == nil {
		o.buf = make([]byte, chunkSize+tagSize)
	}
	sealed := o.buf
	n, err := io.ReadFull(o.r, sealed)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return err
	}
	if err == nil {
		if _, err = o.r.Peek(1); err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
	}
	o.last = err != nil
	if o.count >= maxChunks {
		return errCorrupt
	}
	if o.count == 0 {
		if err := o.choose(sealed[:n]); err != nil {
			return err
		}
	}
	plain, err := o.aead.Open(sealed[:0], nonce(o.header, o.count, o.last), sealed[:n], o.header)
	if err != nil {
		return errCorrupt
	}
	o.plain, o.count = plain, o.count+1
	return nil
}

// choose selects the current or the legacy passphrase, whichever decrypts the first chunk.
func (o *opener) choose(sealed []byte) error {
	opens := func() bool {
		_, err := o.aead.Open(nil, nonce(o.header, 0, o.last), sealed, o.header)
		return err == nil
	}
	if opens() {
		return nil
	}
	if len(o.legacyPassphrase) > 0 {
		aead, err := cipherOf(o.header, o.legacyPassphrase)
		if err != nil {
			return err
		}
		if o.aead = aead; opens() {
			return nil
		}
	}
	return errLocked
}
