// SPDX-License-Identifier: Apache-2.0
//
// raft-rs without disk and network, like ../../etcd_raft/main.go. Prints one line of JSON.
//
//   raft-rs-load encoded|objects IN_FLIGHT BYTES SECONDS
use std::time::Instant;

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;

const ENTRIES_KEPT: u64 = 10_000;

struct Group {
    nodes: Vec<RawNode<MemStorage>>,
    encodes: bool,
    buffer: Vec<u8>,
}

impl Group {
    fn send(&mut self, messages: Vec<Message>) {
        for mut message in messages {
            if self.encodes {
                self.buffer.clear();
                message.write_to_vec(&mut self.buffer).unwrap();
                message = Message::parse_from_bytes(&self.buffer).unwrap();
            }
            self.nodes[message.to as usize - 1].step(message).unwrap();
        }
    }

    fn perform(&mut self, at: usize) {
        let mut ready = self.nodes[at].ready();
        if self.encodes {
            self.buffer.clear();
            let mut out = protobuf::CodedOutputStream::vec(&mut self.buffer);
            for entry in ready.entries() {
                entry.write_length_delimited_to(&mut out).unwrap();
            }
            out.flush().unwrap();
        }
        self.nodes[at].store().wl().append(ready.entries()).unwrap();
        self.send(ready.take_messages());
        self.send(ready.take_persisted_messages());
        let mut light = self.nodes[at].advance(ready);
        self.send(light.take_messages());
        let node = &mut self.nodes[at];
        node.advance_apply();
        let applied = node.raft.raft_log.applied;
        if applied >= node.store().first_index().unwrap() + ENTRIES_KEPT {
            node.store().wl().compact(applied - 1).unwrap();
        }
    }

    fn settle(&mut self) {
        while self.nodes.iter().any(RawNode::has_ready) {
            for at in 0..self.nodes.len() {
                if self.nodes[at].has_ready() {
                    self.perform(at);
                }
            }
        }
    }
}

fn processor_seconds() -> f64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    unsafe { libc::clock_gettime(libc::CLOCK_PROCESS_CPUTIME_ID, &mut time) };
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

fn main() {
    let words: Vec<String> = std::env::args().collect();
    assert!(words.len() == 5, "usage: raft-rs-load encoded|objects IN_FLIGHT BYTES SECONDS");
    let (in_flight, seconds): (usize, f64) = (words[2].parse().unwrap(), words[4].parse().unwrap());
    let command: &'static [u8] = vec![0; words[3].parse().unwrap()].leak(); // so that a clone counts no references
    let entry = Entry { data: command.into(), ..Default::default() };
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let nodes = (1..=3).map(|id| {
        let config = Config { id, max_size_per_msg: 512 << 10, max_inflight_msgs: 128, ..Default::default() };
        RawNode::new(&config, MemStorage::new_with_conf_state((vec![1, 2, 3], vec![])), &logger).unwrap()
    });
    let mut group = Group { nodes: nodes.collect(), encodes: words[1] == "encoded", buffer: Vec::new() };
    group.nodes[0].campaign().unwrap();
    group.settle();
    let (begun, processor, before) = (Instant::now(), processor_seconds(), group.nodes[0].raft.raft_log.applied);
    while begun.elapsed().as_secs_f64() < seconds {
        let entries = vec![entry.clone(); in_flight].into();
        let proposal = Message { msg_type: MessageType::MsgPropose, from: 1, entries, ..Default::default() };
        group.nodes[0].step(proposal).unwrap();
        group.settle();
    }
    let done = (group.nodes[0].raft.raft_log.applied - before) as f64;
    println!(
        r#"{{"operations":{done},"errors":0,"per_second":{:.1},"cpu_us":{:.3}}}"#,
        done / begun.elapsed().as_secs_f64(),
        (processor_seconds() - processor) * 1e6 / done
    );
}
