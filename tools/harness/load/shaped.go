// SPDX-License-Identifier: Apache-2.0
//
// Clients whose requests have the shape in the variable SHAPE, for test/suites/comparisons/capped.py. They repeat no
// request, and each step reports what was refused. shaped_readers.go has those that do not write.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	shapedPrefix = "s/"
	shapedEnd    = "s0"
	refusalsFull = 3 // of writes, after which the store counts as full
)

type shape struct {
	Seed                 uint64
	KeyBytes, ValueBytes int // at most; at least half of it
	Keys                 int // 0: each write has a new key
	Batch                int // puts in one transaction
	Writers, Connections int
	IsQueue              bool // each write deletes an earlier key
	LeaseSeconds         int  // 0: no leases
	WantsPrevious        bool
	KeepsValue           bool // ignore_value, once a key exists
	UsesJSON             bool
	CompactsEvery        int // milliseconds; 0: never
	Readers              map[string]int
	IdleConnections      int
	IdleWatches          int
	Watchers             int // of the written keys
	SlowWatchers         int
	Deletion             string   // whole, previous or pieces
	Groups               []string // URLs of keys in other groups, at the admin port
	GroupValueBytes      int
	Thinnings            int // steps `thin` that are still to come
}

type refusal struct {
	Count int
	Text  string // of the first
}

// report is what a step returns.
type report struct {
	mutex    sync.Mutex
	Writes   int64
	Keys     int64
	IsFull   bool
	Refusals map[string]refusal // by the kind of request
}

type shapedClients struct {
	shape
	endpoints   []string
	connections []*grpc.ClientConn
	web         *http.Client
	noise       []byte
	written     atomic.Int64 // requests that have begun
	reached     sync.Map     // of each watcher that keeps up: the revision of its last event
	existing    sync.Map     // the keys that KeepsValue may use
	report      atomic.Pointer[report]
	leave       context.CancelFunc // ends the crowd
}

func shaped(endpoints []string) steps {
	c := &shapedClients{endpoints: endpoints, leave: func() {}}
	if err := json.Unmarshal([]byte(os.Getenv("SHAPE")), &c.shape); err != nil {
		fail(fmt.Errorf("SHAPE: %w", err))
	}
	c.web = &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: c.Writers + len(c.Groups)}}
	c.noise = make([]byte, max(c.ValueBytes, c.GroupValueBytes, c.KeyBytes))
	_, _ = rand.NewChaCha8([32]byte{}).Read(c.noise) // it never fails
	c.report.Store(&report{Refusals: map[string]refusal{}})
	reported := func(do func(number int)) func(int) any {
		return func(number int) any {
			do(number)
			done := c.report.Swap(&report{Refusals: map[string]refusal{}})
			done.mutex.Lock()
			defer done.mutex.Unlock()
			text, _ := json.Marshal(done)
			return json.RawMessage(text)
		}
	}
	return steps{
		"gather": reported(func(int) { c.gather() }),
		"leave":  reported(func(int) { c.leave() }),
		"work":   reported(func(ms int) { c.work(time.Duration(ms)*time.Millisecond, 1<<60) }),
		"repeat": reported(func(writes int) { c.work(10*patience, int64(writes)) }),
		"count":  reported(func(int) { c.count() }),
		"empty":  reported(func(int) { c.empty() }),
		"thin":   reported(func(int) { c.thin() }),
		"write":  reported(func(int) { c.writeAgain() }),
	}
}

func dial(endpoint string) *grpc.ClientConn {
	connection, err := grpc.NewClient("passthrough:///"+endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: retryPause, MaxDelay: retryPause},
			MinConnectTimeout: patience}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<31-1)))
	if err != nil {
		fail(err)
	}
	return connection
}

func isFull(err error) bool {
	return strings.Contains(err.Error(), "database space exceeded") || strings.Contains(err.Error(), "no_space")
}

// note returns true if the request has succeeded.
func (c *shapedClients) note(kind string, err error) bool {
	if err == nil {
		return true
	}
	if isFull(err) {
		kind = "full: " + kind
	}
	all := c.report.Load()
	all.mutex.Lock()
	defer all.mutex.Unlock()
	one := all.Refusals[kind]
	if one.Count++; one.Count == 1 {
		one.Text = err.Error()
	}
	all.Refusals[kind] = one
	all.IsFull = all.IsFull || (kind == "full: write" && one.Count >= refusalsFull)
	return false
}

func (c *shapedClients) isFull() bool {
	all := c.report.Load()
	all.mutex.Lock()
	defer all.mutex.Unlock()
	return all.IsFull
}

func (c *shapedClients) kv(number int) pb.KVClient {
	return pb.NewKVClient(c.connections[number%len(c.connections)])
}

func request() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), patience)
}

// key has the same size for the same number.
func (c *shapedClients) key(number int64) []byte {
	if c.Keys > 0 {
		number %= int64(c.Keys)
	}
	mixed := uint64(number+1) * 0x9e3779b97f4a7c15
	key := fmt.Appendf(nil, "%s%x%x", shapedPrefix, mixed>>60, number)
	size := c.scaled(c.KeyBytes - int(mixed>>8%uint64(c.KeyBytes/2+1)))
	return append(append(key, '/'), c.noise[:max(size-len(key)-1, 0)]...)
}

func (c *shapedClients) post(method, url string, body []byte) error {
	wanted, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := c.web.Do(wanted)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d %.300s", answer.StatusCode, text)
	}
	return err
}

func (c *shapedClients) write(writer int, number int64, lease int64, dice *rand.Rand) error {
	txn := &pb.TxnRequest{}
	forJSON := []any{}
	for at := number * int64(c.Batch); at < (number+1)*int64(c.Batch); at++ {
		put := &pb.PutRequest{Key: c.key(at), Lease: lease, PrevKv: c.WantsPrevious}
		if _, exists := c.existing.Load(string(put.Key)); exists {
			put.IgnoreValue = true
		} else {
			put.Value = c.noise[:c.scaled(c.ValueBytes-dice.IntN(c.ValueBytes/2+1))]
		}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		forJSON = append(forJSON, map[string]any{"request_put": put})
		if old := at - int64(2*c.Writers*c.Batch); c.IsQueue && old >= 0 {
			gone := &pb.DeleteRangeRequest{Key: c.key(old), PrevKv: c.WantsPrevious}
			txn.Success = append(txn.Success,
				&pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: gone}})
			forJSON = append(forJSON, map[string]any{"request_delete_range": gone})
		}
	}
	scope, end := request()
	defer end()
	var err error
	switch {
	case c.UsesJSON:
		body, _ := json.Marshal(map[string]any{"success": forJSON})
		err = c.post("POST", "http://"+c.endpoints[writer%len(c.endpoints)]+"/v3/kv/txn", body)
	case len(txn.Success) == 1:
		_, err = c.kv(writer).Put(scope, txn.Success[0].GetRequestPut())
	default:
		_, err = c.kv(writer).Txn(scope, txn)
	}
	if err == nil && c.KeepsValue {
		for _, one := range txn.Success {
			c.existing.Store(string(one.GetRequestPut().GetKey()), true)
		}
	}
	return err
}

func (c *shapedClients) writer(writer int, goesOn func() bool, last int64) {
	dice := rand.New(rand.NewPCG(c.Seed, uint64(writer)))
	lease, renewal := int64(0), time.Time{}
	for goesOn() && c.written.Load() < last {
		if c.LeaseSeconds > 0 && time.Now().After(renewal) {
			scope, end := request()
			granted, err := pb.NewLeaseClient(c.connections[writer%len(c.connections)]).LeaseGrant(scope,
				&pb.LeaseGrantRequest{TTL: int64(c.LeaseSeconds)})
			end()
			if !c.note("write", err) {
				time.Sleep(retryPause)
				continue
			}
			lease, renewal = granted.ID, time.Now().Add(time.Duration(c.LeaseSeconds)*time.Second/4)
		}
		err := c.write(writer, c.written.Add(1)-1, lease, dice)
		if err != nil && strings.Contains(err.Error(), "lease not found") {
			continue // the write has waited longer than its lease lasts
		}
		if !c.note("write", err) {
			time.Sleep(retryPause)
		}
	}
}

func (c *shapedClients) writeToGroup(url string, goesOn func() bool) {
	// Each group is busy for a while, and then quiet.
	time.Sleep(rand.N(time.Second))
	for bytes := 0; goesOn() && bytes < 12<<20; bytes += c.GroupValueBytes + 4096 {
		err := c.post("PUT", strings.Replace(url, "KEY", fmt.Sprint(rand.Uint32()), 1), c.noise[:c.GroupValueBytes])
		if !c.note("group", err) {
			return
		}
	}
}

func (c *shapedClients) compact() {
	scope, end := request()
	defer end()
	now, err := c.kv(0).Range(scope, &pb.RangeRequest{Key: []byte(shapedPrefix)})
	if c.note("read", err) {
		_, err = c.kv(0).Compact(scope, &pb.CompactionRequest{Revision: now.Header.Revision})
		if err != nil && !strings.Contains(err.Error(), "has been compacted") {
			c.note("compaction", err)
		}
	}
}

// work ends after this time, after so many writes, or when the store is full.
func (c *shapedClients) work(duration time.Duration, writes int64) {
	first, began, isOver := c.written.Load(), time.Now(), atomic.Bool{}
	goesOn := func() bool { return !isOver.Load() && time.Since(began) < duration && !c.isFull() }
	others := sync.WaitGroup{}
	for _, url := range c.Groups {
		others.Go(func() { c.writeToGroup(url, goesOn) })
	}
	for kind, count := range c.Readers {
		for number := range count {
			others.Go(func() { c.reader(kind, number, goesOn) })
		}
	}
	others.Go(func() {
		for next := time.Now(); c.CompactsEvery > 0 && goesOn(); time.Sleep(pollPause) {
			if time.Now().After(next) {
				c.compact()
				next = time.Now().Add(time.Duration(c.CompactsEvery) * time.Millisecond)
			}
		}
	})
	inParallel(c.Writers, func(writer int) { c.writer(writer, goesOn, first+writes) })
	isOver.Store(true)
	others.Wait()
	c.report.Load().Writes = c.written.Load() - first
}

func (c *shapedClients) count() {
	scope, end := request()
	defer end()
	found, err := c.kv(0).Range(scope, &pb.RangeRequest{Key: []byte(shapedPrefix), RangeEnd: []byte(shapedEnd),
		CountOnly: true})
	if c.note("read", err) {
		c.report.Load().Keys = found.Count
	}
}

// Each thinning doubles the sizes, so new keys do not fit into the gaps that it leaves in the memory.
func (c *shapedClients) scaled(size int) int { return size >> c.Thinnings }

// thin deletes seven of eight keys, which were written between the others.
func (c *shapedClients) thin() {
	scope, end := context.WithTimeout(context.Background(), 4*patience)
	defer end()
	done, err := c.kv(0).DeleteRange(scope, &pb.DeleteRangeRequest{Key: []byte(shapedPrefix),
		RangeEnd: []byte(shapedPrefix + "e")})
	if c.note("deletion", err) && done.Deleted > 0 {
		c.awaitWatchers(done.Header.Revision)
	}
	c.compact()
	c.Thinnings--
}

// empty does what the manuals of both systems say for a full store.
func (c *shapedClients) empty() {
	ranges := [][2]string{{shapedPrefix, shapedEnd}}
	if c.Deletion == "pieces" {
		ranges = nil
		for _, digit := range "0123456789abcdef" {
			ranges = append(ranges, [2]string{shapedPrefix + string(digit), shapedPrefix + string(digit+1)})
		}
	}
	inParallel(len(ranges), func(at int) {
		scope, end := context.WithTimeout(context.Background(), 4*patience)
		defer end()
		done, err := c.kv(at).DeleteRange(scope, &pb.DeleteRangeRequest{Key: []byte(ranges[at][0]),
			RangeEnd: []byte(ranges[at][1]), PrevKv: c.Deletion == "previous"})
		if c.note("deletion", err) && done.Deleted > 0 {
			c.awaitWatchers(done.Header.Revision)
		}
	})
	c.existing.Clear()
	c.compact()
	c.count()
}

// writeAgain waits until the emptied store takes a write.
func (c *shapedClients) writeAgain() {
	var err error
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(retryPause) {
		scope, cancel := request()
		alarms := pb.NewMaintenanceClient(c.connections[0])
		raised, _ := alarms.Alarm(scope, &pb.AlarmRequest{})
		for _, alarm := range raised.GetAlarms() {
			_, _ = alarms.Alarm(scope, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: alarm.MemberID,
				Alarm: alarm.Alarm}) // if it fails, so does the put
		}
		_, err = c.kv(0).Put(scope, &pb.PutRequest{Key: []byte("again"), Value: c.noise[:c.ValueBytes]})
		cancel()
		if err == nil {
			return
		}
	}
	c.note("write again", err)
}
