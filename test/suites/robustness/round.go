// SPDX-License-Identifier: Apache-2.0
//
// The course of a round. The traffic, the recording clients and all validators are those of etcd. Its function for a
// whole round cannot be used, because it starts the nodes itself and reads etcd's WAL.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	// The traffic between two faults. etcd's clients connect again a second after they have lost their node.
	calmTime     = 1200 * time.Millisecond
	searchTime   = time.Minute // for a linear order
	revisionsMin = 50          // of a round that shows something
)

func runRound(c *cluster, counts map[string]int) error {
	logger, err := zap.NewDevelopment(zap.AddStacktrace(zap.PanicLevel))
	if err != nil {
		return err
	}
	defer c.kill()
	if err := c.form(); err != nil {
		return err
	}
	reports, err := record(c, logger, counts)
	if err != nil {
		return err
	}
	// The validators say more about different states than a hash does, so they run in any case.
	hashErr := compareHashes(c)
	c.kill()
	count(c, reports, counts)
	persisted, err := persistedRequests(c, logger, counts)
	if err == nil {
		err = judge(c.plan, logger, reports, persisted)
	}
	if hashErr != nil && !errors.Is(err, errRefuted) {
		err = hashErr
	}
	if err != nil {
		return errors.Join(err, save(c, logger, reports, persisted))
	}
	return nil
}

// Sends the traffic during the faults. Returns what each client saw.
func record(c *cluster, logger *zap.Logger, counts map[string]int) ([]report.ClientReport, error) {
	ctx, ids, begin := context.Background(), identity.NewIDProvider(), time.Now()
	clients, watchers := client.NewSet(ids, begin), client.NewSet(ids, begin)
	// The model must see the empty store.
	own, err := clients.NewClient(c.endpoints())
	if err != nil {
		return nil, err
	}
	err = await("a read succeeds", c.nodes, func(ctx context.Context) error {
		_, err := own.Get(ctx, "key")
		return err
	})
	if err != nil {
		return nil, err
	}

	// One watch at each node follows all keys from the start to the last write.
	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	go func() {
		watched <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: logger, Endpoints: c.endpoints(), MaxRevisionChan: lastRevision, ClientSet: watchers})
	}()
	finish, err := startTraffic(ctx, c, logger, clients)
	if err != nil {
		return nil, err
	}
	for _, fault := range c.plan.faults {
		time.Sleep(calmTime)
		if err := c.inject(fault); err != nil {
			return nil, err
		}
		counts[fault.kind]++
	}
	time.Sleep(calmTime)
	if err := inTime("the last requests end", finish()); err != nil {
		return nil, err
	}

	// The validators need a last write that has succeeded. Each attempt has its own value, to tell them apart.
	attempts := 0
	err = await("the last write succeeds", c.nodes, func(ctx context.Context) error {
		attempts++
		answer, err := own.Put(ctx, "last", fmt.Sprint(attempts))
		if err == nil {
			counts["revisions"] = int(answer.Header.Revision)
			lastRevision <- answer.Header.Revision
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := inTime("the watches of all nodes report the last write", watched); err != nil {
		return nil, err
	}
	return slices.Concat(clients.Reports(), watchers.Reports()), nil
}

func inTime(what string, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-time.After(patience):
		return fmt.Errorf("waited for %v until %s", patience, what)
	}
}

// Starts etcd's clients that read and write, those that watch, and the one that compacts. `finish` tells them to end.
func startTraffic(ctx context.Context, c *cluster, logger *zap.Logger,
	clients *client.ClientSet) (finish func() <-chan error, err error) {
	p, endpoints := c.plan, c.endpoints()
	traffic.RequestTimeout = p.requestTimeout
	var running sync.WaitGroup
	end := make(chan struct{})
	limiter := rate.NewLimiter(rate.Limit(p.clients.MaximalQPS), p.clients.BurstableQPS)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	err = errors.Join(
		traffic.SimulateKeyValueTraffic(ctx, &running, &p.clients, endpoints, clients, p.traffic,
			traffic.RunTrafficLoopParam{QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: end,
				IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
				NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(
					p.clients.MaxNonUniqueRequestConcurrency)}),
		traffic.SimulateWatchTraffic(ctx, &running, &traffic.WatchDefault, endpoints, clients, p.traffic,
			traffic.RunWatchLoopParam{QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: end,
				Config: traffic.WatchDefault, Logger: logger}),
		traffic.SimulateCompactionTraffic(ctx, &running, &traffic.CompactionDefault, endpoints, clients, p.traffic,
			traffic.RunCompactLoopParam{Period: p.compactionPeriod, Finish: end}))
	return func() <-chan error {
		close(end)
		ended := make(chan error)
		go func() {
			running.Wait()
			close(ended)
		}()
		return ended
	}, err
}

// A node, as far as etcd's comparison of hashes needs one.
type hashedNode struct {
	e2e.EtcdProcess
	endpoint string
}

func (n hashedNode) EndpointsGRPC() []string { return []string{n.endpoint} }

// A write whose client has given up may still arrive, so the nodes need not agree at once.
func compareHashes(c *cluster) error {
	var hashed e2e.EtcdProcessCluster
	for _, n := range c.nodes {
		hashed.Procs = append(hashed.Procs, hashedNode{endpoint: n.endpoint()})
	}
	return await("all nodes have the same hash", c.nodes, func(ctx context.Context) error {
		return client.CheckEndOfTestHashKV(ctx, &hashed)
	})
}

func count(c *cluster, reports []report.ClientReport, counts map[string]int) {
	for _, one := range reports {
		counts["watches"] += len(one.Watch)
		counts["watch events"] += one.WatchEventCount()
		for _, operation := range one.KeyValue {
			request, response := operation.Input.(model.EtcdRequest), operation.Output.(model.MaybeEtcdResponse)
			switch {
			case response.Error == "":
				counts["answered operations"]++
			case request.IsRead():
				counts["failed reads"]++
			default:
				counts["writes with an unknown outcome"]++
			}
			if response.Compact != nil {
				counts["compactions"]++
			}
		}
	}
	for _, n := range c.nodes {
		if lines, err := os.ReadFile(c.logFile(n)); err == nil && c.zraft != "" {
			counts["installed snapshots"] += bytes.Count(lines, []byte("has installed the snapshot"))
		}
	}
}

// Returns nil only if each validator has run, and has succeeded. etcd's own summary counts a skipped one as a success.
func judge(p plan, logger *zap.Logger, reports []report.ClientReport, persisted []model.EtcdRequest) error {
	config := validate.Config{ExpectRevisionUnique: p.traffic.ExpectUniqueRevision()}
	checks := validate.ValidateAndReturnVisualize(logger, config, reports, persisted, searchTime)
	if err := verdictOf(checks); err != nil {
		return err
	}
	if last := report.OperationsMaxRevision(reports); last < revisionsMin {
		return fmt.Errorf("%w: the clients have made only %d revisions", errUndecided, last)
	}
	return nil
}

func verdictOf(all validate.RobustnessResult) error {
	for _, check := range []struct {
		name string
		validate.Result
	}{
		{"assumptions", all.Assumptions},
		{"linearizability", all.Linearization.Result},
		{"watches", all.Watch},
		{"reads of old revisions", all.Serializable},
	} {
		switch check.Status {
		case validate.Success:
		case validate.Failure:
			return fmt.Errorf("%w: %s: %s", errRefuted, check.name, check.Message)
		case validate.Unknown:
			return fmt.Errorf("%w: %s: skipped", errUndecided, check.name)
		default:
			return fmt.Errorf("%w: %s: no result within %v", errUndecided, check.name, searchTime)
		}
	}
	return nil
}

// Writes the histories of the clients in the format of etcd's reports, and the persisted requests.
func save(c *cluster, logger *zap.Logger, reports []report.ClientReport, persisted []model.EtcdRequest) error {
	log.Print("saving the histories")
	saved, err := report.NewTestReport(logger, filepath.Join(c.dir, "clients"), nil, nil)
	if err != nil {
		return err
	}
	saved.SetClientReports(reports)
	text, err := json.MarshalIndent(persisted, "", " ")
	return errors.Join(err, saved.SaveEtcdData(), os.WriteFile(filepath.Join(c.dir, "persisted.json"), text, 0o644))
}
