// SPDX-License-Identifier: Apache-2.0
//
// Draws the certificates and the settings of one round. Each property is usual most of the time, so that about half of
// the certificates are accepted, and a refusal has mostly one reason.
package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	serverAuth = "1.3.6.1.5.5.7.3.1"
	clientAuth = "1.3.6.1.5.5.7.3.2"
	anyUsage   = "2.5.29.37.0"
	anyPolicy  = "2.5.29.32.0"
)

type generator struct {
	*rand.Rand
	isOwn   bool         // the certificate is for zraftd, or for a root, and so less often odd
	current *certificate // being drawn
	serials []int64
}

func oneOf[T any](g *generator, all ...T) T { return all[g.IntN(len(all))] }

// Returns the usual value, or in `percent` of all cases one of the others.
func vary[T any](g *generator, what string, percent float64, usual T, others ...T) T {
	if g.isOwn {
		percent *= 0.7
	}
	if g.Float64()*100 >= percent {
		return usual
	}
	value := oneOf(g, others...)
	g.current.oddities = append(g.current.oddities, fmt.Sprintf("%s=%v", what, value))
	return value
}

func (g *generator) add(id string, isCritical bool, value []byte) {
	g.current.extensions = append(g.current.extensions, extension(id, isCritical, value))
}

// Encodes names such as "DNS:a" or "IP:10.0.0.0/8", separated by spaces.
func generalNames(list string, wrap func(...[]byte) []byte) (all [][]byte) {
	for _, name := range strings.Fields(list) {
		kind, value, _ := strings.Cut(name, ":")
		one := implicit(map[string]int{"email": 1, "DNS": 2, "URI": 6, "IP": 7, "RID": 8}[kind], value)
		if address, err := netip.ParseAddr(value); kind == "IP" && err == nil {
			one = implicit(7, string(address.AsSlice()))
		} else if network, err := netip.ParsePrefix(value); kind == "IP" && err == nil {
			mask := make([]byte, network.Addr().BitLen()/8)
			for bit := range network.Bits() {
				mask[bit/8] |= 0x80 >> (bit % 8)
			}
			one = implicit(7, string(network.Addr().AsSlice())+string(mask))
		} else if kind == "dirName" {
			one = explicit(4, distinguished(asn1.TagUTF8String, value))
		}
		all = append(all, wrap(one))
	}
	return all
}

func (g *generator) addNames(list string) {
	if list != "" {
		g.add("2.5.29.17", vary(g, "critical names", 8, false, true),
			sequence(generalNames(list, func(one ...[]byte) []byte { return one[0] })...))
	}
}

// `bits`: as in the extension, where 0x80 is digitalSignature, 0x20 keyEncipherment and 0x04 keyCertSign. -1: none.
func (g *generator) addUsages(bits int, extended string) {
	if bits >= 0 {
		g.add("2.5.29.15", g.IntN(2) == 0, encoded(asn1.BitString{Bytes: []byte{byte(bits)}, BitLength: 8}))
	}
	var usages [][]byte
	for _, usage := range strings.Fields(extended) {
		usages = append(usages, oid(usage))
	}
	if extended != "" {
		g.add("2.5.29.37", g.IntN(4) == 0, sequence(usages...))
	}
}

func (g *generator) addBasicConstraints(isCA bool, pathLength int) {
	var fields [][]byte
	if isCA {
		fields = append(fields, encoded(true))
	}
	if pathLength >= 0 {
		fields = append(fields, encoded(pathLength))
	}
	g.add("2.5.29.19", g.IntN(2) == 0, sequence(fields...))
}

func (g *generator) addKeyIdentifiers(parent *certificate) {
	idOf := func(c *certificate) string { return string(must(x509.MarshalPKIXPublicKey(c.key.Public()))[24:44]) }
	if own := vary(g, "key id", 20, "hash", "none", "constant"); own != "none" {
		id := map[string]string{"hash": idOf(g.current), "constant": "id"}[own]
		g.add("2.5.29.14", vary(g, "critical key id", 0.5, false, true), encoded([]byte(id)))
	}
	switch vary(g, "key id of the CA", 30, "hash", "none", "other", "old serial") {
	case "hash":
		g.add("2.5.29.35", false, sequence(implicit(0, idOf(parent))))
	case "other":
		g.add("2.5.29.35", false, sequence(implicit(0, "other")))
	case "old serial": // the CA was renewed with its key
		g.add("2.5.29.35", false,
			sequence(implicit(0, idOf(parent)), explicit(1, explicit(4, parent.issuer)), implicit(2, "\x7f\x01")))
	}
}

func (g *generator) addRareExtensions(hasPolicies bool) {
	switch vary(g, "extension", 12, "", "netscape", "netscape", "netscape", "unknown", "proxy", "ip blocks", "repeated",
		"critical netscape", "critical unknown", "critical distribution points", "bad alternative issuer") {
	case "netscape":
		g.add("2.16.840.1.113730.1.1", false, encoded(asn1.BitString{Bytes: []byte{oneOf[byte](g, 0x80, 0x40, 0x20)}, BitLength: 8}))
	case "critical netscape":
		g.add("2.16.840.1.113730.1.1", true, encoded(asn1.BitString{Bytes: []byte{0xc4}, BitLength: 8}))
	case "unknown":
		g.add("1.2.3.4", false, []byte("anything"))
	case "critical unknown":
		g.add("1.2.3.4", true, asn1.NullBytes)
	case "proxy":
		g.add("1.3.6.1.5.5.7.1.14", false, sequence(sequence(oid("1.3.6.1.5.5.7.21.1"))))
	case "ip blocks":
		g.add("1.3.6.1.5.5.7.1.7", false, []byte("damaged"))
	case "repeated":
		g.add("1.2.3.5", false, asn1.NullBytes)
		g.add("1.2.3.5", false, asn1.NullBytes)
	case "critical distribution points":
		g.add("2.5.29.31", true, sequence(sequence(explicit(0, explicit(0, implicit(6, "http://a.invalid/crl"))))))
	case "bad alternative issuer":
		g.add("2.5.29.18", false, []byte("damaged"))
	}
	if !hasPolicies {
		return
	}
	if policy := vary(g, "policy", 50, "1.2.1", "1.2.2", anyPolicy, anyPolicy, ""); policy != "" {
		g.add("2.5.29.32", g.IntN(4) == 0, sequence(sequence(oid(policy))))
	}
	// 0 requires explicit policies, and 1 inhibits mappings.
	if field := vary(g, "policy constraint", 50, -1, 0, 0, 0, 1); field >= 0 {
		g.add("2.5.29.36", true, sequence(implicit(field, string(rune(g.IntN(3))))))
	}
	if to := vary(g, "mapping", 25, "", "1.2.2", "1.2.2", anyPolicy); to != "" {
		g.add("2.5.29.33", false, sequence(sequence(oid("1.2.1"), oid(to))))
	}
	if skipped := vary(g, "inhibit any", 15, -1, 0, 1); skipped >= 0 {
		g.add("2.5.29.54", true, encoded(skipped))
	}
}

// Begins a certificate with what leaves and CAs have in common.
func (g *generator) begin(name string, keys ...string) *certificate {
	c := &certificate{}
	g.current = c
	c.version = vary(g, "version", 2, 3, 1)
	c.serial = vary(g, "serial", 6, g.Int64N(1<<40)+2, 1, 1, 1, 0, 128, -5)
	c.key = newKey(vary(g, "key", 40, "P-256", keys...), g.IntN(3))
	c.signing.hash = vary(g, "hash", 6, crypto.SHA256, crypto.SHA384, crypto.SHA384, crypto.SHA1, crypto.SHA224)
	// OpenSSL sends no certificate whose signature the other side has ruled out. Go does, and then refuses it.
	if g.isOwn && c.signing.hash == crypto.SHA224 {
		c.signing.hash = crypto.SHA1
	}
	c.signing.salt = vary(g, "salt", 15, 0, 32, 32, 32, 20)
	hours := vary(g, "valid hours", 4, [2]int{-1, 999}, [2]int{-9, -1}, [2]int{1, 9}, [2]int{-1, 1e6})
	now := time.Now().UTC().Truncate(time.Second)
	c.begin, c.end = now.Add(time.Duration(hours[0])*time.Hour), now.Add(time.Duration(hours[1])*time.Hour)
	switch vary(g, "subject", 12, "", "printable", "T61", "BMP", "two", "two", "printable with _", "empty") {
	case "printable":
		c.subject = distinguished(asn1.TagPrintableString, name)
	case "printable with _":
		c.subject = distinguished(asn1.TagPrintableString, name+"_")
	case "T61":
		c.subject = distinguished(asn1.TagT61String, name)
	case "BMP":
		c.subject = distinguished(asn1.TagBMPString, "\x00"+strings.Join(strings.Split(name, ""), "\x00"))
	case "two":
		c.subject = distinguished(asn1.TagUTF8String, oneOf(g, []string{name, "other"}, []string{"other", name})...)
	case "empty":
		c.subject = sequence()
	default:
		c.subject = distinguished(asn1.TagUTF8String, name)
	}
	g.serials = append(g.serials, c.serial)
	return c
}

// `parent`: nil for a certificate that signs itself.
func (g *generator) finish(c, parent *certificate, hasPolicies bool) *certificate {
	if parent == nil {
		c.issuer, parent = c.subject, c
	}
	c.issuer = parent.subject
	if vary(g, "issuer in capitals", 1, false, true) {
		c.issuer = []byte(strings.ReplaceAll(string(c.issuer), "root", "ROOT"))
	}
	g.addKeyIdentifiers(parent)
	g.addRareExtensions(hasPolicies)
	if vary(g, "forged", 1, false, true) {
		c.signWith(newKey("P-256", 0))
	} else {
		c.signWith(parent.key)
	}
	return c
}

// `renews`: a CA whose subject and key the new one takes over, or nil.
func (g *generator) authority(name string, parent, renews *certificate, hasPolicies bool) *certificate {
	c := g.begin(name, "RSA-2048", "RSA-2048", "RSA-2048", "RSA-1024", "RSA-1024", "P-384", "P-521", "P-224", "Ed25519",
		"Ed25519", "P-256", "P-256", "P-256", "RSA-768")
	if renews != nil {
		c.subject, c.key = renews.subject, renews.key
	}
	if kind := vary(g, "basic constraints", 3, "CA", "none", "no CA"); kind != "none" {
		g.addBasicConstraints(kind == "CA", vary(g, "path length", 15, -1, 0, 1, 2))
	}
	g.addUsages(vary(g, "key usage", 15, 0x06, -1, -1, 0x04, 0x86, 0, 0x80),
		vary(g, "extended usage", 10, "", serverAuth+" "+clientAuth, anyUsage, serverAuth, clientAuth))
	g.addNames(vary(g, "names", 8, "", "DNS:ca.etcd", "DNS:ca.other", "IP:10.0.0.1"))
	permitted := vary(g, "permitted", 12, "", "DNS:etcd DNS:localhost", "DNS:.etcd DNS:LOCALHOST", "DNS:", "DNS:other",
		"IP:127.0.0.0/8", "IP:127.0.0.0/8 IP:::/0", "IP:10.0.0.0/8", "email:etcd", "email:a@etcd", "URI:.etcd", "dirName:x")
	excluded := vary(g, "excluded", 8, "", "DNS:b.etcd", "DNS:.a.etcd", "DNS:other", "IP:10.0.0.0/8", "IP:::/0", "URI:a.etcd",
		"email:etcd", "DNS:a..b")
	var trees [][]byte
	for tag, list := range []string{permitted, excluded} {
		if list != "" {
			trees = append(trees, explicit(tag, generalNames(list, sequence)...))
		}
	}
	if trees != nil {
		g.add("2.5.29.30", g.IntN(2) == 0, sequence(trees...))
	}
	return g.finish(c, parent, hasPolicies)
}

func (g *generator) leaf(parent *certificate, hasPolicies bool) *certificate {
	c := g.begin(oneOf(g, "node", "node", "node", "node", "localhost", "a.etcd"),
		"RSA-2048", "RSA-2048", "RSA-1024", "P-384", "P-521", "Ed25519")
	if parent != nil && vary(g, "subject of the CA", 6, false, true) {
		c.subject = parent.subject
	}
	if kind := vary(g, "basic constraints", 30, "no CA", "none", "none", "CA"); kind != "none" {
		g.addBasicConstraints(kind == "CA", vary(g, "path length", 4, -1, 0))
	}
	g.addUsages(vary(g, "key usage", 40, 0xa0, -1, 0x80, 0x30, 0x20, 0x08, 0x04, 0),
		vary(g, "extended usage", 30, serverAuth+" "+clientAuth, "", "", anyUsage, anyUsage, " ", serverAuth, clientAuth,
			"1.3.6.1.4.1.311.10.3.3", clientAuth+" 1.2.3 "+serverAuth))
	// No address is in the form ::ffff:127.0.0.1: whether etcd accepts that depends on the Go that has built it.
	g.addNames(vary(g, "addresses", 20, "IP:127.0.0.1 DNS:localhost", "", "", "IP:127.0.0.1", "DNS:localhost",
		"DNS:LocalHost", "IP:::1", "IP:127.0.0.9", "IP:127.0.0.9 DNS:localhost", "DNS:localhost.", "DNS:*",
		"IP:127.0.0.1 IP:::1", "IP:short") +
		vary(g, "names", 50, " DNS:a.etcd", "", "", " DNS:*.etcd", " DNS:*.etcd", " DNS:A.Etcd", " DNS:a*.etcd", " DNS:*.*",
			" DNS:*.a.etcd", " DNS:a.etcd.", " DNS:.etcd", " DNS:", " DNS:a_b.etcd", " DNS:a.etcd email:a@etcd",
			" email:b@x.etcd", " URI:spiffe://a.etcd/b", " URI:https://u@b.etcd:1", " URI:urn:a", " RID:*", " DNS:ü.etcd"))
	return g.finish(c, parent, hasPolicies)
}

// A leaf with its key, and the certificates that are sent with it.
type party struct{ sent []*certificate }

type world struct {
	trusted      []*certificate
	own          party
	caller       *party // for --peer-client-cert-file
	others       []party
	revoked      []int64
	allowedNames []string
	allowedHosts []string
	isTLS12      bool
	skipsAddress bool
	host         string // in the URLs of the members
	random       *generator
}

// With a trusted certificate that Go cannot read, the round ends at the start. So most of those are left out.
func (g *generator) trust(w *world, c *certificate) {
	if _, err := x509.ParseCertificate(c.der); err == nil || g.IntN(10) == 0 {
		w.trusted = append(w.trusted, c)
	}
}

func (g *generator) party(w *world, roots []*certificate, hasPolicies bool) party {
	parent := oneOf(g, roots...)
	var above []*certificate
	if g.IntN(6) == 0 {
		above = append(above, parent)
	}
	for depth := range oneOf(g, 0, 0, 0, 1, 1, 2) {
		name := oneOf(g, "middle", fmt.Sprint("middle", depth), "root")
		middle := g.authority(name, parent, nil, hasPolicies)
		switch g.IntN(12) {
		case 0: // is missing
		case 1:
			g.trust(w, middle)
		case 2: // has two issuers
			above = append(above, middle, g.authority(name, oneOf(g, roots...), middle, hasPolicies))
		default:
			above = append(above, middle)
		}
		parent = middle
	}
	if g.IntN(15) == 0 {
		above = append(above, g.authority("stranger", nil, nil, false))
	}
	g.Shuffle(len(above), func(a, b int) { above[a], above[b] = above[b], above[a] })
	if g.IntN(25) == 0 {
		parent = nil
	}
	leaf := g.leaf(parent, hasPolicies)
	if g.IntN(30) == 0 || (parent == nil && g.IntN(3) > 0) {
		g.trust(w, leaf)
	}
	return party{append([]*certificate{leaf}, above...)}
}

func newWorld(seed uint64, others int) *world {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), isOwn: true}
	w := &world{random: g, isTLS12: g.IntN(3) == 0, skipsAddress: g.IntN(5) == 0, host: oneOf(g, "127.0.0.1", "localhost")}
	hasPolicies := g.IntN(6) == 0
	roots := []*certificate{g.authority("root", nil, nil, hasPolicies)}
	switch g.IntN(6) {
	case 0:
		roots = append(roots, g.authority("root", nil, nil, hasPolicies))
	case 1:
		roots = append(roots, g.authority("root", nil, roots[0], hasPolicies))
	case 2:
		roots = append(roots, g.authority("second", nil, nil, hasPolicies))
	}
	w.trusted = slices.Clone(roots[:len(roots)-oneOf(g, 0, 0, 0, len(roots)-1)])
	w.own = g.party(w, roots, hasPolicies)
	if g.IntN(5) == 0 {
		caller := g.party(w, roots, hasPolicies)
		w.caller = &caller
	}
	g.isOwn = false
	for range others {
		w.others = append(w.others, g.party(w, roots, hasPolicies))
	}
	if g.IntN(3) == 0 {
		w.revoked = []int64{oneOf(g, 1, roots[0].serial), oneOf(g, g.serials...), oneOf(g, g.serials...)}
	}
	switch g.IntN(6) {
	case 0:
		w.allowedNames = []string{"node", oneOf(g, "root", "other", "Localhost")}
	case 1:
		w.allowedHosts = []string{oneOf(g, "a.etcd", "a.etcd", "A.ETCD.", "b.a.etcd", "a_b.etcd", "*.etcd", "127.0.0.1")}
	}
	return w
}

// Writes blocks in one of the ways in which files come from editors and tools.
func (g *generator) pemFile(blocks ...*pem.Block) []byte {
	text := ""
	for _, block := range blocks {
		text += oneOf(g, "", "", "", "\n", "Bag Attributes\n    localKeyID: 01\n") + string(pem.EncodeToMemory(block))
	}
	switch g.IntN(12) {
	case 0:
		text = strings.ReplaceAll(text, "\n", "\r\n")
	case 1:
		text = strings.ReplaceAll(text, "\n", "\n\n")
	case 2:
		text = strings.TrimSuffix(strings.ReplaceAll(text, "\nM", "\n  M"), "\n")
	}
	return []byte(text)
}

func blocksOf(all []*certificate) (blocks []*pem.Block) {
	for _, c := range all {
		blocks = append(blocks, &pem.Block{Type: "CERTIFICATE", Bytes: c.der})
	}
	return blocks
}

// Returns the contents of the files with the certificates and the key.
func (g *generator) filesOf(p party) ([]byte, []byte) {
	key := p.sent[0].key
	if g.IntN(50) == 0 {
		key = newKey("P-256", 0)
	}
	block := &pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}
	if own, isRSA := key.(*rsa.PrivateKey); isRSA && g.IntN(2) == 0 {
		block = &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(own)}
	} else if own, isEC := key.(*ecdsa.PrivateKey); isEC && g.IntN(2) == 0 {
		block = &pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(own))}
	}
	if g.IntN(6) == 0 {
		block.Type = oneOf(g, "PRIVATE KEY", "RSA PRIVATE KEY", "ECDSA PRIVATE KEY")
	}
	if g.IntN(6) == 0 {
		parameters := &pem.Block{Type: "EC PARAMETERS", Bytes: oid("1.2.840.10045.3.1.7")}
		both := g.pemFile(slices.Insert(blocksOf(p.sent), g.IntN(2), parameters, block)...)
		return both, both
	}
	return g.pemFile(blocksOf(p.sent)...), g.pemFile(block)
}

func describe(all []*certificate) (text string) {
	for _, c := range all {
		text += fmt.Sprintf("\n    serial %d: %s", c.serial, strings.Join(c.oddities, ", "))
	}
	return text
}
