// SPDX-License-Identifier: Apache-2.0
//
// The faults. Each returns when it has ended, and all nodes run again.

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"syscall"
	"time"
)

// What a fault hits.
type target struct {
	victim   *node
	other    *node   // for a fault between two nodes
	all      []*node // that faults may hit
	duration time.Duration
}

type fault struct {
	kind   string // in the counts
	name   string
	inject func(*cluster, target) error
}

// One list for each kind.
var faults = [][]fault{
	{{"kills", "kill", killOne}, {"kills", "kill", killOne}, {"kills", "kill a majority", killAll}},
	{{"freezes", "freeze", freeze}},
	{{"partitions", "isolate", isolate}, {"partitions", "deafen", deafen}, {"partitions", "cut a link", cutLink}},
	{{"replaced members", "replace", replace}},
}

func (c *cluster) inject(f fault) error {
	t, random := target{all: c.nodes}, c.plan.random
	if c.plan.hasShortLogs {
		t.all = c.nodes[1:]
	}
	leader, err := c.leaderAmong(t.all)
	if err != nil {
		return err
	}
	t.victim, t.other = leader, pick(random, without(t.all, leader)...)
	if random.IntN(3) == 0 {
		t.victim, t.other = t.other, t.victim
	}
	// From too short for an election to long enough for several.
	t.duration = time.Duration((0.5 + 4.5*random.Float64()) * float64(c.plan.electionTimeout))
	log.Printf("%s: %s for %v; %s leads", f.name, t.victim.name, t.duration, leader.name)
	if err := f.inject(c, t); err != nil {
		return fmt.Errorf("%s %s: %w", f.name, t.victim.name, err)
	}
	log.Print("the fault has ended")
	return c.awaitHealth()
}

func without(nodes []*node, one *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == one })
}

func (c *cluster) killFor(duration time.Duration, nodes ...*node) error {
	for _, n := range nodes {
		if !n.isRunning() {
			return fmt.Errorf("%s has ended by itself: %v", n.name, n.process.ProcessState)
		}
		n.kill()
	}
	time.Sleep(duration)
	return c.start(nodes...)
}

func killOne(c *cluster, t target) error { return c.killFor(t.duration, t.victim) }
func killAll(c *cluster, t target) error { return c.killFor(t.duration/4, t.all...) }

func freeze(_ *cluster, t target) error {
	if err := t.victim.process.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	time.Sleep(t.duration)
	return t.victim.process.Process.Signal(syscall.SIGCONT)
}

// The packets from one node to another.
type direction struct{ from, to *node }

func drop(duration time.Duration, directions ...direction) error {
	rules := func(verb string) (commands []string) {
		for _, d := range directions {
			commands = append(commands, fmt.Sprintf("ip rule %s from %s to %s blackhole", verb, d.from.ip, d.to.ip))
		}
		return commands
	}
	if err := runAll(rules("add")...); err != nil {
		return err
	}
	time.Sleep(duration)
	return runAll(rules("delete")...)
}

func isolate(c *cluster, t target) error {
	rest, v := without(c.nodes, t.victim), t.victim
	return drop(t.duration, direction{rest[0], v}, direction{rest[1], v}, direction{v, rest[0]}, direction{v, rest[1]})
}

func deafen(c *cluster, t target) error {
	rest := without(c.nodes, t.victim)
	return drop(t.duration, direction{rest[0], t.victim}, direction{rest[1], t.victim})
}

func cutLink(_ *cluster, t target) error {
	return drop(t.duration, direction{t.victim, t.other}, direction{t.other, t.victim})
}

// Removes the member while it runs, and adds a new one with its addresses and an empty directory.
func replace(c *cluster, t target) error {
	rest, helper := without(c.nodes, t.victim), t.other.client
	// A change whose answer was lost may have happened, so only the list of members tells.
	change := func(what string, isWanted bool, ask func(ctx context.Context, id uint64) error) error {
		return await(what, rest, func(ctx context.Context) error {
			list, err := helper.MemberList(ctx)
			if err != nil {
				return err
			}
			var id uint64
			for _, member := range list.Members {
				if slices.Contains(member.PeerURLs, t.victim.peerURL()) {
					id = member.ID
				}
			}
			if isWanted == (id != 0) {
				return nil
			}
			return errors.Join(errors.New("the members have not changed"), ask(ctx, id))
		})
	}
	err := change("the member is removed", false, func(ctx context.Context, id uint64) error {
		_, err := helper.MemberRemove(ctx, id)
		return err
	})
	if err != nil {
		return err
	}
	// The node of a removed member exits, unless it never learns of its removal.
	select {
	case <-t.victim.ended:
	case <-time.After(t.duration):
		t.victim.kill()
	}
	former := fmt.Sprint(c.data(t.victim), ".former", len(c.formerData))
	if err := os.Rename(c.data(t.victim), former); err != nil {
		return err
	}
	c.formerData = append(c.formerData, former)
	err = change("the member is added", true, func(ctx context.Context, _ uint64) error {
		_, err := helper.MemberAdd(ctx, []string{t.victim.peerURL()})
		return err
	})
	if err != nil {
		return err
	}
	// A new etcd exits if the member that it asks does not know of it yet.
	err = await("both other members list the new one", rest, func(ctx context.Context) error {
		for _, n := range rest {
			if list, err := n.client.MemberList(ctx); err != nil || len(list.Members) != len(c.nodes) {
				return errors.Join(fmt.Errorf("%s does not", n.name), err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	t.victim.state = "existing"
	return c.start(t.victim)
}
