package vmrecord

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// Cipher encrypts payloads for the members of the cluster.
type Cipher interface {
	PublicKey() []byte
	Seal(payload []byte, publicKeys [][]byte) ([]byte, error)
	Open(sealed []byte) ([]byte, error)
}

// KeyPair is the Cipher of one cmand process. The private key never leaves memory, so the corosync key is not
// enough to decrypt VM records from captured network traffic.
//
// A sealed message has a 16-bit recipient count, one random message key wrapped with HPKE
// (RFC 9180) for each recipient, and the payload encrypted with the message key.
type KeyPair struct{ private hpke.PrivateKey }

const (
	sealInfo = "fangnetz VM record 1"
	// wrappedSize is the length of an X25519 encapsulation followed by an encrypted message key.
	wrappedSize = 32 + chacha20poly1305.KeySize + chacha20poly1305.Overhead
)

var errNotRecipient = errors.New("the VM record was not encrypted for this node")

// NewKeyPair generates a random key pair.
func NewKeyPair() *KeyPair {
	private, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	if err != nil {
		panic(err) // crypto/rand does not fail
	}
	return &KeyPair{private}
}

// PublicKey returns the key that other nodes pass to Seal.
func (k *KeyPair) PublicKey() []byte { return k.private.PublicKey().Bytes() }

// Seal encrypts a payload for the owners of publicKeys.
func (k *KeyPair) Seal(payload []byte, publicKeys [][]byte) ([]byte, error) {
	key := make([]byte, chacha20poly1305.KeySize)
	rand.Read(key)
	sealed := binary.BigEndian.AppendUint16(nil, uint16(len(publicKeys)))
	for _, raw := range publicKeys {
		public, err := k.private.KEM().NewPublicKey(raw)
		if err != nil {
			return nil, err
		}
		wrapped, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(sealInfo), key)
		if err != nil {
			return nil, err
		}
		sealed = append(sealed, wrapped...)
	}
	aead, err := chacha20poly1305.New(key)
	if err != nil {
		return nil, err
	}
	// A zero nonce is safe, because the key is used only once.
	return aead.Seal(sealed, make([]byte, aead.NonceSize()), payload, nil), nil
}

// Open decrypts a payload that was sealed for this key pair.
func (k *KeyPair) Open(sealed []byte) ([]byte, error) {
	if len(sealed) < 2 {
		return nil, errNotRecipient
	}
	body := 2 + int(binary.BigEndian.Uint16(sealed))*wrappedSize
	if len(sealed) < body {
		return nil, errNotRecipient
	}
	for wrapped := range slices.Chunk(sealed[2:body], wrappedSize) {
		key, err := hpke.Open(k.private, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(sealInfo), wrapped)
		if err != nil {
			continue
		}
		aead, err := chacha20poly1305.New(key)
		if err != nil {
			return nil, err
		}
		return aead.Open(nil, make([]byte, aead.NonceSize()), sealed[body:], nil)
	}
	return nil, errNotRecipient
}
