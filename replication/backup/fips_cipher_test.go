package backup

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"testing"

	"muster/internal/security/fips"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// TestFIPSFormat pins the format with a file that was computed with Python and OpenSSL.
func TestFIPSFormat(t *testing.T) {
	file, _ := hex.DecodeString("4d5553544552424b03000003e80000000000000102030405060708090a0b0c0d0e0f10111213141516" +
		"c4120ea8a364b0c53b512cf9abfe35efdfc50845df0a9dc860a492360dee58c98d393ba2")
	key := pki.Secret("open sesame")
	if got, err := open(file, key); err != nil || string(got) != "written in FIPS mode" {
		t.Fatalf("%q, %v", got, err)
	}
	if _, err := open(file, pki.Secret("another passphrase")); !errors.Is(err, errLocked) {
		t.Errorf("wrong passphrase: %v", err)
	}
	for i := range file {
		changed := bytes.Clone(file)
		changed[i] ^= 1
		if _, err := open(changed, key); err == nil {
			t.Errorf("opens with byte %d changed", i)
		}
		if _, err := open(file[:i], key); err == nil {
			t.Errorf("opens when cut to %d bytes", i)
		}
	}
}

func TestFIPSChunks(t *testing.T) {
	plain := bytes.Repeat([]byte("x"), 2*chunkSize+17)
	for _, version := range []string{fipsMagic, backupstore.DeduplicatedFIPSMagic} {
		var b bytes.Buffer
		s, err := newSealer(&b, version, pass, cost)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Write(plain); errors.Join(err, s.Close()) != nil || int64(b.Len()) != sealedSize(int64(len(plain))) {
			t.Fatalf("%d bytes, %v", b.Len(), err)
		}
		good := b.Bytes()
		if got, err := open(good, pass); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%d bytes came back, %v", len(got), err)
		}
		const size = chunkSize + tagSize
		header, first, second, last := good[:headerSize], good[headerSize:][:size], good[headerSize+size:][:size], good[headerSize+2*size:]
		if bytes.Equal(first[:chunkSize], second[:chunkSize]) {
			t.Error("two chunks share a key stream")
		}
		for name, parts := range map[string][][]byte{"swapped": {header, second, first, last}, "dropped": {header, first, last}, "truncated": {header, first, second}} {
			if _, err := open(bytes.Join(parts, nil), pass); err == nil {
				t.Errorf("%s chunks open", name)
			}
		}
	}
}

// TestFIPSModeSelectsFormat runs in both modes.
func TestFIPSModeSelectsFormat(t *testing.T) {
	for _, deduplicated := range []bool{false, true} {
		if m := []byte(magicFor(deduplicated)); isFIPSMagic(m) != fips.Enabled() || backupstore.IsDeduplicatedMagic(m) != deduplicated {
			t.Errorf("deduplicated %t: %q", deduplicated, m)
		}
	}
	var b bytes.Buffer
	err := sealObject(&b, pki.NewSecret(32), "id", func(w io.Writer) error { _, err := w.Write([]byte("file")); return err })
	if err != nil || bytes.HasPrefix(b.Bytes(), []byte(fipsPoolMagic)) != fips.Enabled() || int64(b.Len()) != sealedSize(4) {
		t.Errorf("pooled file %q, %v", b.Bytes(), err)
	}
}
