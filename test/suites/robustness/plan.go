// SPDX-License-Identifier: Apache-2.0
//
// What a seed chooses. Any four seeds in a row have each kind of traffic, and any seven each kind of fault.

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/traffic"
)

var traffics = []struct {
	name    string
	traffic traffic.Traffic
}{
	{"puts", traffic.EtcdPut},
	{"Kubernetes updates", traffic.Kubernetes},
	{"puts, deletions and leases", traffic.EtcdPutDeleteLease},
	{"Kubernetes creations and deletions", traffic.KubernetesCreateDelete},
}

// A write that has failed may take effect at any later time, so each further fault makes the search for a linear order
// longer.
const faultsOfRound = 3

type plan struct {
	random           *rand.Rand
	trafficName      string
	traffic          traffic.Traffic
	clients          traffic.KeyValue
	compactionPeriod time.Duration
	// The longer one lasts through an election, so that a node repeats the writes of its clients.
	requestTimeout  time.Duration
	electionTimeout time.Duration
	snapshotCount   int
	// All nodes but the first drop their logs early, so that a member that lags needs a snapshot. The first node keeps
	// the whole log for the validators, and no fault hits it.
	hasShortLogs bool
	faults       []fault
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func planOf(seed uint64, isZraft bool) plan {
	random := rand.New(rand.NewPCG(seed, 0))
	kind := traffics[seed%uint64(len(traffics))]
	p := plan{
		random:           random,
		trafficName:      kind.name,
		traffic:          kind.traffic,
		clients:          pick(random, traffic.KeyValueMedium, traffic.KeyValueMedium, traffic.KeyValueHigh),
		compactionPeriod: pick(random, traffic.CompactionDefault.Period, 3*time.Second),
		requestTimeout:   pick(random, traffic.RequestTimeout, 3*time.Second),
		electionTimeout:  pick(random, 300*time.Millisecond, 500*time.Millisecond),
		snapshotCount:    pick(random, 50, 100, 1000),
		hasShortLogs:     random.IntN(3) == 0 && isZraft,
	}
	// etcd sends its leases at the lower rate only: their histories are the hardest to check.
	if kind.name == traffics[2].name {
		p.clients = traffic.KeyValueMedium
	}
	if p.hasShortLogs {
		p.snapshotCount = 50
	}
	// The first fault moves on after four seeds, so that it meets each kind of traffic.
	p.faults = []fault{pick(random, faults[(seed+seed/4)%uint64(len(faults))]...)}
	for len(p.faults) < faultsOfRound {
		p.faults = append(p.faults, pick(random, pick(random, faults...)...))
	}
	return p
}

func (p plan) String() string {
	var names []string
	for _, fault := range p.faults {
		names = append(names, fault.name)
	}
	logs := ""
	if p.hasShortLogs {
		logs = ", short logs"
	}
	return fmt.Sprintf("%s at %.0f/s, timeout %v%s: %s", p.trafficName, p.clients.MaximalQPS, p.requestTimeout, logs,
		strings.Join(names, ", "))
}
