// SPDX-License-Identifier: Apache-2.0
//
// Writes certificates field by field, because Go's own function refuses to make most of the odd ones.
package main

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1"
	"crypto/x509"
	"encoding/asn1"
	"math/big"
	"os"
	"strconv"
	"strings"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func element(class, tag int, isCompound bool, parts ...[]byte) []byte {
	return must(asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: isCompound, Bytes: bytes.Join(parts, nil)}))
}

func universal(tag int, content string) []byte { return element(0, tag, false, []byte(content)) }
func sequence(parts ...[]byte) []byte          { return element(0, asn1.TagSequence, true, parts...) }
func implicit(tag int, content string) []byte  { return element(2, tag, false, []byte(content)) }
func explicit(tag int, parts ...[]byte) []byte { return element(2, tag, true, parts...) }
func encoded(value any) []byte                 { return must(asn1.Marshal(value)) }

func oid(dotted string) []byte {
	var numbers asn1.ObjectIdentifier
	for _, part := range strings.Split(dotted, ".") {
		numbers = append(numbers, must(strconv.Atoi(part)))
	}
	return encoded(numbers)
}

// A distinguished name of common names, whose strings have this tag.
func distinguished(tag int, commonNames ...string) []byte {
	var parts [][]byte
	for _, name := range commonNames {
		parts = append(parts, element(0, asn1.TagSet, true, sequence(oid("2.5.4.3"), universal(tag, name))))
	}
	return sequence(parts...)
}

func extension(id string, isCritical bool, value []byte) []byte {
	var critical []byte
	if isCritical {
		critical = encoded(true)
	}
	return sequence(oid(id), critical, encoded(value))
}

// Go makes and uses an RSA key below 1024 bits only on request. Requires: no handshake is running.
func withWeakKeys[T any](do func() T) T {
	defer os.Setenv("GODEBUG", os.Getenv("GODEBUG"))
	os.Setenv("GODEBUG", "rsa1024min=0")
	return do()
}

var keysOfRSA = map[string]crypto.Signer{} // they take long to make

// Returns a key such as "P-256" or "RSA-2048". Keys of RSA with the same kind and number are the same.
func newKey(kind string, number int) crypto.Signer {
	curves := map[string]elliptic.Curve{
		"P-224": elliptic.P224(), "P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}
	if curve, found := curves[kind]; found {
		return must(ecdsa.GenerateKey(curve, rand.Reader))
	}
	if kind == "Ed25519" {
		_, key, _ := ed25519.GenerateKey(rand.Reader)
		return key
	}
	name := kind + "/" + strconv.Itoa(number)
	if keysOfRSA[name] == nil {
		bits := must(strconv.Atoi(strings.TrimPrefix(kind, "RSA-")))
		keysOfRSA[name] = withWeakKeys(func() crypto.Signer { return must(rsa.GenerateKey(rand.Reader, bits)) })
	}
	return keysOfRSA[name]
}

// How a certificate is signed. `salt` applies to RSA: 0 means PKCS #1 v1.5, and otherwise PSS with SHA-256.
type signing struct {
	hash crypto.Hash
	salt int
}

func (how signing) algorithm(key crypto.Signer) ([]byte, crypto.SignerOpts) {
	switch key.(type) {
	case ed25519.PrivateKey:
		return sequence(oid("1.3.101.112")), crypto.Hash(0)
	case *ecdsa.PrivateKey:
		ends := map[crypto.Hash]string{crypto.SHA1: "1", crypto.SHA224: "3.1", crypto.SHA256: "3.2", crypto.SHA384: "3.3"}
		return sequence(oid("1.2.840.10045.4." + ends[how.hash])), how.hash
	}
	const pkcs1 = "1.2.840.113549.1.1."
	if how.salt == 0 {
		ends := map[crypto.Hash]string{crypto.SHA1: "5", crypto.SHA224: "14", crypto.SHA256: "11", crypto.SHA384: "12"}
		return sequence(oid(pkcs1+ends[how.hash]), asn1.NullBytes), how.hash
	}
	hash := sequence(oid("2.16.840.1.101.3.4.2.1"), asn1.NullBytes)
	parameters := sequence(explicit(0, hash), explicit(1, sequence(oid(pkcs1+"8"), hash)), explicit(2, encoded(how.salt)))
	return sequence(oid(pkcs1+"10"), parameters), &rsa.PSSOptions{SaltLength: how.salt, Hash: crypto.SHA256}
}

// Signs the fields, among which `nil` stands for the algorithm.
func (how signing) sign(key crypto.Signer, fields ...[]byte) []byte {
	algorithm, options := how.algorithm(key)
	for at := range fields {
		if fields[at] == nil {
			fields[at] = algorithm
		}
	}
	body := sequence(fields...)
	signature := withWeakKeys(func() []byte { return must(crypto.SignMessage(key, rand.Reader, body, options)) })
	return sequence(body, algorithm, encoded(asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}))
}

type certificate struct {
	version    int
	serial     int64
	subject    []byte
	issuer     []byte
	begin, end time.Time
	key        crypto.Signer
	extensions [][]byte
	signing    signing
	der        []byte
	oddities   []string // for the report
}

func (c *certificate) signWith(key crypto.Signer) {
	version, extensions := []byte{}, []byte{}
	if c.version > 1 {
		version = explicit(0, encoded(c.version-1))
	}
	if c.version > 1 && len(c.extensions) > 0 {
		extensions = explicit(3, sequence(c.extensions...))
	}
	c.der = c.signing.sign(key, version, encoded(big.NewInt(c.serial)), nil, c.issuer,
		sequence(encoded(c.begin), encoded(c.end)), c.subject, must(x509.MarshalPKIXPublicKey(c.key.Public())), extensions)
}

// Neither etcd nor zraft checks the signature of a list, or its dates.
func revocationList(issuer []byte, serials []int64) []byte {
	longAgo := encoded(time.Unix(1e9, 0).UTC())
	var entries [][]byte
	for _, serial := range serials {
		entries = append(entries, sequence(encoded(serial), longAgo))
	}
	return signing{hash: crypto.SHA256}.sign(newKey("P-256", 0),
		encoded(1), nil, issuer, longAgo, longAgo, sequence(entries...))
}
