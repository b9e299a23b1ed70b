// SPDX-License-Identifier: Apache-2.0
//
// A replicated counter on openraft, WITHOUT disk and network, as in openraft's own benchmark: the logs are in memory,
// and the three members call each other. Command line and output are those of ../../load/load.go.
//
//   openraft DIRECTORY 1 IN_FLIGHT BYTES SECONDS
mod member;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use openraft::async_runtime::WatchReceiver;

use member::{Command, Member};

/// The commands of one `client_write_many`. With many in flight, this is about twice as fast as a task and a
/// `client_write` for each.
const BATCH: usize = 256;

#[derive(Default)]
struct Tally {
    done: AtomicU64,
    failed: AtomicU64,
    latencies: Mutex<Vec<Duration>>,
}

fn leader(members: &[Member]) -> &Member {
    &members[members[0].metrics().borrow_watched().current_leader.unwrap_or(0) as usize]
}

fn term(members: &[Member]) -> u64 {
    members.iter().map(|member| member.metrics().borrow_watched().current_term).max().unwrap()
}

fn processor_seconds() -> f64 {
    // SAFETY: zeros are a valid rusage, and the call writes only to it.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &mut usage);
        usage
    };
    [usage.ru_utime, usage.ru_stime].iter().map(|time| time.tv_sec as f64 + time.tv_usec as f64 / 1e6).sum()
}

/// Returns how many of `batch` commands the member has applied.
async fn write(member: &Member, command: &Command, batch: usize) -> u64 {
    if batch == 1 {
        return member.client_write(command.clone()).await.is_ok().into();
    }
    let commands = std::iter::repeat_n(command.clone(), batch);
    let Ok(mut results) = member.client_write_many(commands, Default::default()).await else { return 0 };
    let mut applied = 0;
    while let Some(result) = results.next().await {
        applied += u64::from(matches!(result, Ok(Ok(_))));
    }
    applied
}

/// Keeps one batch in flight, and times it as a whole.
async fn drive(members: &[Member], command: Command, batch: usize, tally: &Tally) {
    let mut member = leader(members);
    loop {
        let started = Instant::now();
        let applied = write(member, &command, batch).await;
        tally.done.fetch_add(applied, Relaxed);
        if applied < batch as u64 {
            tally.failed.fetch_add(batch as u64 - applied, Relaxed);
            tokio::time::sleep(Duration::from_millis(1)).await;
            member = leader(members);
        } else {
            tally.latencies.lock().unwrap().push(started.elapsed());
        }
    }
}

fn parse() -> Option<(usize, usize, Duration)> {
    let [_, _, groups, in_flight, bytes, seconds] = &std::env::args().collect::<Vec<_>>()[..] else { return None };
    let duration = Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?;
    let (in_flight, bytes) = (in_flight.parse().ok()?, bytes.parse().ok()?);
    (groups == "1" && in_flight > 0 && !duration.is_zero()).then_some((in_flight, bytes, duration))
}

fn main() {
    let Some((in_flight, bytes, duration)) = parse() else {
        eprintln!("usage: openraft DIRECTORY 1 IN_FLIGHT BYTES SECONDS");
        std::process::exit(1);
    };
    // One batch at a time leaves little to do in parallel, and is faster without waking other threads.
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    if in_flight <= BATCH {
        builder.worker_threads(1);
    }
    let runtime = builder.enable_time().build().unwrap();
    let members = runtime.block_on(member::start());
    let tally: &Tally = Box::leak(Box::default());
    let command = Command(Box::leak(vec![0; bytes].into()));
    for before in (0..in_flight).step_by(BATCH) {
        runtime.spawn(drive(members, command.clone(), BATCH.min(in_flight - before), tally));
    }
    std::thread::sleep(Duration::from_secs(1));

    tally.latencies.lock().unwrap().clear();
    let (first_term, start, processor) = (term(members), Instant::now(), processor_seconds());
    let (done, failed) = (tally.done.load(Relaxed), tally.failed.load(Relaxed));
    std::thread::sleep(duration);
    let (done, failed) = (tally.done.load(Relaxed) - done, tally.failed.load(Relaxed) - failed);
    let (elapsed, processor) = (start.elapsed(), processor_seconds() - processor);
    let elections = term(members) - first_term;
    let mut latencies = std::mem::take(&mut *tally.latencies.lock().unwrap());
    latencies.sort();
    let percentile = |p: usize| latencies.get(latencies.len() * p / 100).map_or(0.0, |time| time.as_secs_f64() * 1e3);
    let (per_second, p50, p99) = (done as f64 / elapsed.as_secs_f64(), percentile(50), percentile(99));
    let cpu = processor * 1e6 / done.max(1) as f64;
    print!(r#"{{"operations":{done},"errors":{failed},"per_second":{per_second:.1},"#);
    println!(r#""p50_ms":{p50:.3},"p99_ms":{p99:.3},"cpu_us":{cpu:.3},"elections":{elections}}}"#);
    std::process::exit(0);
}
