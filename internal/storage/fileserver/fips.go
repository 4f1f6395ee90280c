package fileserver

import (
	"crypto/rsa"
	"slices"

	"golang.org/x/crypto/ssh"

	"muster/internal/security/fips"
)

const minRSABits = 2048 // NIST SP 800-131A

// restrictToFIPS limits a connection to the algorithms that Go's module approves. It replaces config.Auth.
// In FIPS mode, package ssh still offers GCM with its own nonces, X25519, and RSA signatures with SHA-1.
func restrictToFIPS(config *ssh.ClientConfig, signers []ssh.Signer) error {
	config.KeyExchanges = []string{ssh.KeyExchangeECDHP256, ssh.KeyExchangeECDHP384, ssh.KeyExchangeECDHP521}
	config.Ciphers = []string{ssh.CipherAES256CTR, ssh.CipherAES192CTR, ssh.CipherAES128CTR}
	config.MACs = []string{ssh.HMACSHA256ETM, ssh.HMACSHA512ETM, ssh.HMACSHA256, ssh.HMACSHA512}
	if slices.Contains(config.HostKeyAlgorithms, dsaKey) {
		return fips.Refuse("this SSH host key", "DSA", "configure the server's ECDSA, Ed25519 or RSA host key")
	}
	restricted := make([]ssh.Signer, len(signers))
	for i, signer := range signers {
		var err error
		if restricted[i], err = fipsSigner(signer); err != nil {
			return err
		}
	}
	config.Auth = []ssh.AuthMethod{ssh.PublicKeys(restricted...)}
	return nil
}

const dsaKey = "ssh-dss"

func fipsSigner(signer ssh.Signer) (ssh.Signer, error) {
	const remedy = "use an ECDSA or Ed25519 key, or an RSA key of at least 2048 bits"
	switch key := signer.PublicKey(); key.Type() {
	case dsaKey:
		return nil, fips.Refuse("this SSH private key", "DSA", remedy)
	case ssh.KeyAlgoRSA:
		if key.(ssh.CryptoPublicKey).CryptoPublicKey().(*rsa.PublicKey).N.BitLen() < minRSABits {
			return nil, fips.Refuse("this SSH private key", "a short RSA modulus", remedy)
		}
		return ssh.NewSignerWithAlgorithms(signer.(ssh.AlgorithmSigner), []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256})
	}
	return signer, nil
}
