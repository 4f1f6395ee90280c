package pki

import (
	"crypto/aes"
	"crypto/cipher"

	"muster/internal/fault"
)

// nonceSize is the length of the nonce that begins a sealed value, in bytes.
const nonceSize = 12

// Seal encrypts data with AES-256-GCM under a 32-byte key and prepends the random nonce. The label is authenticated as
// associated data, so Open must be given the same label.
func Seal(key Secret, plain []byte, label string) ([]byte, error) {
	gcm, err := sealer(key)
	if err != nil {
		return nil, err
	}
	return gcm.Seal(nil, nil, plain, []byte(label)), nil
}

// Open decrypts the output of Seal. It returns an Unauthorized fault if the key or label is wrong or the data was
// modified.
func Open(key Secret, sealed []byte, label string) ([]byte, error) {
	gcm, err := sealer(key)
	if err != nil {
		return nil, err
	}
	if len(sealed) < nonceSize {
		return nil, fault.New(fault.BadRequest, "pki.open", label, "a stored secret cannot be decrypted: the encrypted value is truncated")
	}
	plain, err := gcm.Open(nil, nil, sealed, []byte(label))
	if err != nil {
		return nil, &fault.Error{Code: fault.Unauthorized, Op: "pki.open", Subject: label, Text: "a stored secret cannot be decrypted: the key is wrong or the encrypted value was modified", Err: err}
	}
	return plain, nil
}

func sealer(key Secret) (cipher.AEAD, error) {
	if len(key) != KeySize {
		return nil, fault.New(fault.Internal, "pki.seal", "", "an encryption key must be 32 bytes long")
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.seal", "")
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	return gcm, fault.Wrap(err, fault.Internal, "pki.seal", "")
}
