//! Extends a hook's deadlines while it gets hardly any CPU time.
//!
//! The usual deadlines guard against a daemon or a disk that hangs. On a machine with far more runnable threads than
//! cores, a hook would reach them without having done its few milliseconds of work, and lose its event. Giving up on the
//! reply does not help there either, because spooling takes more CPU time than waiting.
//!
//! Only Linux says how long a thread has waited for a CPU. Elsewhere the usual deadlines always hold.

use std::{
    fs,
    time::{Duration, Instant},
};

/// A process is starved if it has waited for a CPU this many times as long as it has run.
const STARVED_RATIO: u32 = 5;
/// A shorter wait in all may be chance.
const MIN_STARVED_WAIT: Duration = Duration::from_millis(50);

/// A deadline that moves if the process is starved. Nothing is measured before the usual time has passed.
#[derive(Clone, Copy)]
pub struct Deadline {
    pub usual: Instant,
    /// When `main` was ready to read the event, and how long a starved process may have existed by the deadline.
    extension: Option<(Instant, Duration)>,
}

impl Deadline {
    pub fn fixed(usual: Instant) -> Self {
        Self { usual, extension: None }
    }

    /// `max_age` counts from the creation of the process, as a client's timeout does, and not from `start`.
    pub fn extensible(usual: Instant, start: Instant, max_age: Duration) -> Self {
        Self { usual, extension: Some((start, max_age)) }
    }

    /// The later deadline, if the process is starved and has time left.
    pub fn extended(&self) -> Option<Instant> {
        let (start, max_age) = self.extension?;
        let threads = fs::read_dir("/proc/self/task").ok()?.flatten();
        let times = threads.filter_map(|thread| fs::read_to_string(thread.path().join("schedstat")).ok());
        if !is_starved(&times.filter_map(|line| CpuTimes::parse(&line)).collect::<Vec<_>>()) {
            return None;
        }
        // The main thread has only waited for other threads since `start`.
        let startup = CpuTimes::parse(&fs::read_to_string("/proc/self/schedstat").ok()?)?;
        let extended = start + max_age.saturating_sub(startup.running + startup.waiting);
        (extended > Instant::now()).then_some(extended)
    }
}

/// How long a thread has run, and how long it has been runnable without a CPU.
struct CpuTimes {
    running: Duration,
    waiting: Duration,
}

impl CpuTimes {
    fn parse(schedstat: &str) -> Option<Self> {
        let mut fields = schedstat.split(' ').map(|nanos| nanos.parse().ok().map(Duration::from_nanos));
        Some(Self { running: fields.next()??, waiting: fields.next()?? })
    }
}

fn is_starved(threads: &[CpuTimes]) -> bool {
    let running: Duration = threads.iter().map(|thread| thread.running).sum();
    let waiting: Duration = threads.iter().map(|thread| thread.waiting).sum();
    waiting >= MIN_STARVED_WAIT.max(running * STARVED_RATIO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_for_a_cpu_counts_as_starvation() {
        for (case, threads, expected) in [
            ("an idle machine", vec!["9000000 100000 3\n"], false),
            ("a build on every core", vec!["9000000 25000000 5\n", "12000000 35000000 6\n"], false),
            ("one unlucky wait", vec!["2000000 30000000 2\n"], false),
            ("hundreds of runnable threads", vec!["9000000 700000000 5\n", "1000000 300000000 2\n"], true),
            ("a kernel that does not measure", vec!["0 0 0\n"], false),
        ] {
            let threads: Vec<_> = threads.into_iter().map(|line| CpuTimes::parse(line).unwrap()).collect();
            assert_eq!(is_starved(&threads), expected, "{case}");
        }
    }
}
