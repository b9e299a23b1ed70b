// SPDX-License-Identifier: Apache-2.0
//
// Compares which certificates zraftd accepts with which ones etcd's package `transport` accepts.
//
//	certificates [--seed N] [--rounds N] ZRAFTD        (test/suites/comparisons/certificates.py)
//
// Each round draws CAs, a member's own certificates and flags, and several other parties. Both sides must agree on
// whether the member starts, whether two such members accept each other (--check-config), and on each party as a
// client, as a peer that calls, and as a peer that is called. A difference prints its seed, and keeps the files.
package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

const (
	parties  = 8
	patience = 30 * time.Second
	// The round has a network of its own, and these are no ephemeral ports.
	clientAddress = "127.0.0.1:2379"
	peerAddress   = "127.0.0.1:2380"
)

// The hello of a client of zraft, which a node answers (docs/wire_format.md).
func helloFrame() []byte {
	table := crc32.MakeTable(crc32.Castagnoli)
	body := append([]byte{4, 0, 4, 0, 2}, make([]byte, 8+4+4+8+4)...)
	header := binary.LittleEndian.AppendUint32([]byte{'Z', 'F', 1, 1}, uint32(len(body)))
	header = binary.LittleEndian.AppendUint32(header, crc32.Checksum(body, table))
	return append(binary.LittleEndian.AppendUint32(header, crc32.Checksum(header, table)), body...)
}

// Returns why no byte arrives. Silence is neither an acceptance nor a refusal, so it ends the program.
func firstByte(connection net.Conn) error {
	_, err := connection.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		panic("no answer from " + connection.RemoteAddr().String())
	}
	return err
}

// Returns nil if the server answers the question.
func ask(address string, config *tls.Config, question []byte) error {
	plain := must(net.Dial("tcp", address))
	defer plain.Close()
	plain.SetDeadline(time.Now().Add(patience))
	connection := tls.Client(plain, config)
	connection.Write(question)
	return firstByte(connection)
}

// Answers each connection that the listener lets through.
func serve(listener net.Listener) net.Listener {
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer connection.Close()
				if _, err := connection.Read(make([]byte, 4096)); err == nil {
					connection.Write([]byte("yes"))
				}
			}()
		}
	}()
	return listener
}

func listenAsEtcd(info transport.TLSInfo, skipsAddress bool) net.Listener {
	info.SkipClientSANVerify = skipsAddress
	return serve(must(transport.NewListenerWithOpts("127.0.0.1:0", "https", transport.WithTLSInfo(&info))))
}

// The party sends its certificates in any case, and takes those of the other side if they are exactly `expected`.
func (p party) config(expected party) *tls.Config {
	own := &tls.Certificate{PrivateKey: p.sent[0].key}
	for _, c := range p.sent {
		own.Certificate = append(own.Certificate, c.der)
	}
	return &tls.Config{
		InsecureSkipVerify:   true,
		ClientAuth:           tls.RequireAnyClientCert,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
		VerifyPeerCertificate: func(sent [][]byte, _ [][]*x509.Certificate) error {
			if !slices.EqualFunc(sent, expected.sent, func(der []byte, c *certificate) bool { return bytes.Equal(der, c.der) }) {
				return errors.New("the member sent other certificates than its file has")
			}
			return nil
		},
	}
}

type round struct {
	*world
	seed        uint64
	place       string
	info        transport.TLSInfo // of the peers
	flags       []string
	differences int
}

func (r *round) write(name string, content []byte) string {
	path := filepath.Join(r.place, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		panic(err)
	}
	return path
}

func (r *round) writeParty(name string, p party) (string, string) {
	certificates, key := r.random.filesOf(p)
	return r.write(name+".crt", certificates), r.write(name+".key", key)
}

// Gives both sides the same settings. Clients have those of the peers, as far as etcd has flags for them.
func (r *round) configure() {
	info := &r.info
	info.CertFile, info.KeyFile = r.writeParty("own", r.own)
	info.TrustedCAFile = r.write("ca.crt", r.random.pemFile(blocksOf(r.trusted)...))
	info.AllowedCNs, info.AllowedHostnames = r.allowedNames, r.allowedHosts
	if r.caller != nil {
		info.ClientCertFile, info.ClientKeyFile = r.writeParty("caller", *r.caller)
	}
	lists := ""
	if r.revoked != nil {
		info.CRLFile = r.write("revoked.crl", revocationList(r.trusted[0].subject, r.revoked))
		lists = r.write("of_each_issuer.crl", r.listsOfAllIssuers())
	}
	newest := "TLS1.3"
	if r.isTLS12 {
		info.MaxVersion, newest = tls.VersionTLS12, "TLS1.2"
	}
	hosts := strings.Join(r.allowedHosts, ",")
	r.flags = []string{"etcd", "--name", "own", "--data-dir", filepath.Join(r.place, "data"), "--unsafe-no-fsync",
		"--listen-client-urls", "https://" + clientAddress, "--advertise-client-urls", "https://" + clientAddress,
		"--listen-peer-urls", "https://" + peerAddress, "--initial-advertise-peer-urls", r.url(peerAddress),
		"--cert-file", info.CertFile, "--key-file", info.KeyFile, "--trusted-ca-file", info.TrustedCAFile,
		"--client-crl-file", lists, "--client-cert-allowed-hostname", hosts,
		"--peer-cert-file", info.CertFile, "--peer-key-file", info.KeyFile, "--peer-trusted-ca-file", info.TrustedCAFile,
		"--peer-client-cert-file", info.ClientCertFile, "--peer-client-key-file", info.ClientKeyFile,
		"--peer-crl-file", lists, "--peer-cert-allowed-hostname", hosts,
		"--peer-cert-allowed-cn", strings.Join(r.allowedNames, ","),
		fmt.Sprint("--peer-skip-client-san-verification=", r.skipsAddress), "--tls-max-version", newest}
}

// etcd applies a list to the certificates of every issuer, and zraft only to those of the list's own.
func (r *round) listsOfAllIssuers() (lists []byte) {
	parties := append([]party{r.own, {r.trusted}}, r.others...)
	if r.caller != nil {
		parties = append(parties, *r.caller)
	}
	for _, one := range parties {
		for _, sent := range one.sent {
			lists = append(lists, revocationList(sent.issuer, r.revoked)...)
		}
	}
	return lists
}

func (r *round) url(address string) string {
	return "https://" + r.host + address[strings.LastIndex(address, ":"):]
}

var tally = map[string]map[bool]int{} // by the question, and by whether etcd accepted

func (r *round) compare(question string, p party, ofEtcd, ofZraft error) {
	if tally[question] == nil {
		tally[question] = map[bool]int{}
	}
	tally[question][ofEtcd == nil]++
	if (ofEtcd == nil) == (ofZraft == nil) {
		return
	}
	r.differences++
	fmt.Printf("seed %d, %s: etcd: %v; zraft: %v\n  sent:%s\n  trusted:%s\n  own:%s\n  files and log: %s\n", r.seed,
		question, ofEtcd, ofZraft, describe(p.sent), describe(r.trusted), describe(r.own.sent), r.place)
}

// Returns nil once the node listens, or why it has ended.
func awaitStart(ended chan error) error {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if connection, err := net.Dial("tcp", clientAddress); err == nil {
			return connection.Close()
		}
		select {
		case err := <-ended:
			ended <- err
			return fmt.Errorf("ended: %v", err)
		case <-time.After(2 * time.Millisecond):
		}
	}
	panic("zraftd neither starts nor ends")
}

// Returns nil if the caller accepts the party, and sends something. A call that ends without an alert has no verdict:
// zraftd gives up when a loaded machine is too slow, and calls again.
func awaitCall(listener net.Listener, config *tls.Config) error {
	deadline := time.Now().Add(patience)
	listener.(*net.TCPListener).SetDeadline(deadline)
	for {
		plain := must(listener.Accept())
		plain.SetDeadline(deadline)
		err := firstByte(tls.Server(plain, config))
		plain.Close()
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
			return err
		}
	}
}

func (r *round) compareParties(program string, listeners []net.Listener) {
	forClients := r.info
	forClients.AllowedCNs = nil
	clientPort, peerPort, anyAddress := listenAsEtcd(forClients, true), listenAsEtcd(r.info, r.skipsAddress), listenAsEtcd(r.info, true)
	defer clientPort.Close()
	defer peerPort.Close()
	defer anyAddress.Close()
	calling := must(r.info.ClientConfig())
	calling.ServerName = r.host
	caller := r.own
	if r.caller != nil {
		caller = *r.caller
	}
	for number, p := range r.others {
		ofZraft := awaitCall(listeners[number], p.config(caller))
		called := serve(must(tls.Listen("tcp", "127.0.0.1:0", p.config(caller))))
		r.compare("peer that is called", p, ask(called.Addr().String(), calling, []byte("?")), ofZraft)
		called.Close()
	}
	for _, p := range r.others {
		config, request := p.config(r.own), []byte("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
		r.compare("client", p, ask(clientPort.Addr().String(), config, request), ask(clientAddress, config, request))
		r.compare("peer that calls", p, ask(peerPort.Addr().String(), config, request), ask(peerAddress, config, helloFrame()))
	}
	var verdict error
	if output, err := exec.Command(program, append(r.flags, "--check-config")...).CombinedOutput(); err != nil {
		verdict = errors.New(string(output))
	}
	r.compare("two members with these flags", caller, ask(anyAddress.Addr().String(), calling, []byte("?")), verdict)
}

// Returns the number of differences.
func play(program string, seed uint64) int {
	r := &round{world: newWorld(seed, parties), seed: seed, place: must(os.MkdirTemp("", "certificates-"))}
	r.configure()
	members := "own=" + r.url(peerAddress)
	var listeners []net.Listener
	for number := range r.others {
		listeners = append(listeners, must(net.Listen("tcp", "127.0.0.1:0")))
		defer listeners[number].Close()
		members += fmt.Sprintf(",m%d=%s", number, r.url(listeners[number].Addr().String()))
	}
	log := must(os.Create(filepath.Join(r.place, "log")))
	defer log.Close()
	node := exec.Command(program, append(r.flags, "--initial-cluster", members)...)
	node.Stderr = log
	if err := node.Start(); err != nil {
		panic(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- node.Wait() }()
	_, ofEtcd := r.info.ServerConfig()
	ofZraft := awaitStart(ended)
	r.compare("start", r.own, ofEtcd, ofZraft)
	if ofEtcd == nil && ofZraft == nil {
		r.compareParties(program, listeners)
	}
	node.Process.Kill()
	<-ended
	if r.differences == 0 {
		os.RemoveAll(r.place)
	}
	return r.differences
}

func main() {
	first := flag.Uint64("seed", 1, "the seed of the first round")
	rounds := flag.Uint64("rounds", 100, "the number of rounds")
	flag.Parse()
	differences := 0
	for seed := *first; seed < *first+*rounds; seed++ {
		differences += play(flag.Arg(0), seed)
	}
	for _, question := range slices.Sorted(maps.Keys(tally)) {
		fmt.Printf("%-30s etcd accepted %6d, refused %6d\n", question, tally[question][true], tally[question][false])
	}
	fmt.Printf("certificates: seeds %d to %d, %d differences\n", *first, *first+*rounds-1, differences)
	if differences > 0 {
		os.Exit(1)
	}
}
