//! The gateways of this daemon, and the runs of which they have unsent messages.
//!
//! Each gateway keeps a report open as a long poll. A grade begins a new round, which ends those polls, and waits until
//! every gateway has reported again without its run. The list of gateways outlasts a restart, because their queues are
//! longest then.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    fs,
    path::PathBuf,
    time::Duration,
};

use folklore_api::{ApiError, ApiResult, TimeMs};
use folklore_config::private_files as files;
use folklore_events::{GapCause, RunTag, gateways::POLL};
use folklore_pacing::timing;
use folklore_protocol::BankId;
use folklore_store::integrity;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, sleep_until, timeout, timeout_at},
};
use tokio_util::sync::CancellationToken;

const MAX_GATEWAYS: usize = 1024;
const MAX_GAPS: usize = 4096;
/// After a start, the time for gateways that began during the outage to report.
const RECONNECT_WAIT: Duration = Duration::from_secs(1);
/// How long a grade waits for its run's messages.
const SETTLE_WAIT: Duration = Duration::from_secs(4);
/// How long a probed gateway has to report. A request waits for this, within a default of 500 ms.
const PROBE_WAIT: Duration = Duration::from_millis(250);
const ASK_INTERVAL: Duration = Duration::from_millis(50);
/// A report of unsent runs is soon outdated. If its gateway were killed, it would hold back their grades.
const UNSENT_POLL: Duration = Duration::from_millis(250);
/// A gateway that owes a report for this long is missing.
const MISSING_AFTER_MS: u64 = 3_000;
/// A missing gateway may come back within this time. After it, its balancer is taken to have dropped it.
const RESTART_MS: u64 = 30_000;
const FORGET_AFTER_MS: u64 = 3_600_000;

/// A gateway's process, and the only bank that it can reach. A token for one bank holds back no other bank's grades.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayId {
    pub bank: Option<BankId>,
    pub number: u64,
}

#[derive(Serialize, Deserialize)]
struct Gateway {
    id: GatewayId,
    /// When its next report is due.
    due_ms: u64,
    /// Whether it was already given up when the list was saved.
    is_lost: bool,
    /// The latest round that it has answered.
    #[serde(skip)]
    round: u64,
    #[serde(skip)]
    unsent: HashSet<RunTag>,
}

/// A gateway has lost steps of a run.
#[derive(Serialize, Deserialize)]
struct Gap {
    bank: Option<BankId>,
    run: RunTag,
    at_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cause: Option<GapCause>,
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    gateways: Vec<Gateway>,
    gaps: VecDeque<Gap>,
    /// The latest gateways that have left. Their last report may still be on its way.
    #[serde(skip)]
    left: VecDeque<GatewayId>,
}

/// What is known about a run's messages.
#[derive(Default)]
pub struct Arrival {
    /// A gateway has not answered this round yet.
    is_unknown: bool,
    /// A gateway has said that it has some.
    pub is_queued: bool,
    /// A missing gateway may soon come back with some.
    pub may_follow: bool,
    /// A run that began before this time may have lost some.
    pub doubtful_before_ms: u64,
    /// Why a call passed unread, and the time before which its run began.
    pub unread: Option<(GapCause, u64)>,
}

pub struct Gateways {
    path: PathBuf,
    state: Mutex<State>,
    /// Held while the list is written.
    saving: Mutex<()>,
    round: watch::Sender<u64>,
    reported: Notify,
    reconnected: Instant,
    /// Ends the open reports when the daemon stops.
    pub closed: CancellationToken,
}

impl Gateways {
    pub(crate) fn open(path: PathBuf) -> Self {
        let saved = fs::read(&path).ok().and_then(|bytes| integrity::decode::<State>(&path, &bytes).ok());
        let wait = if saved.is_some() { RECONNECT_WAIT } else { Duration::ZERO };
        let mut state = saved.unwrap_or_default();
        let now_ms = TimeMs::now().0;
        for gateway in state.gateways.iter_mut().filter(|gateway| !gateway.is_lost) {
            gateway.due_ms = now_ms;
        }
        Self {
            path,
            state: Mutex::new(state),
            saving: Mutex::default(),
            // Rounds go on rising after a restart.
            round: watch::Sender::new(now_ms * 1_000),
            reported: Notify::new(),
            reconnected: Instant::now() + wait,
            closed: CancellationToken::new(),
        }
    }

    /// Notes a gateway's answer to `round`. Blocks if the gateway is new.
    pub fn report(&self, id: GatewayId, round: u64, unsent: Vec<RunTag>) {
        let now_ms = TimeMs::now().0;
        let current = *self.round.borrow();
        let due_ms = if round == current { now_ms + POLL.as_millis() as u64 } else { now_ms };
        let round = if round > current { 0 } else { round };
        let gateway = Gateway { id, due_ms, is_lost: false, round, unsent: unsent.into_iter().collect() };
        let mut state = self.state.lock();
        let is_changed = match state.gateways.iter().position(|known| known.id == id) {
            Some(at) => std::mem::replace(&mut state.gateways[at], gateway).is_lost,
            None if state.left.contains(&id) || state.gateways.len() >= MAX_GATEWAYS => false,
            None => {
                state.gateways.push(gateway);
                true
            }
        };
        drop(state);
        self.reported.notify_waiters();
        if self.expire() || is_changed {
            self.save();
        }
    }

    /// Gives up and later forgets the missing gateways. Returns whether the list has changed.
    pub(crate) fn expire(&self) -> bool {
        let now_ms = TimeMs::now().0;
        let mut state = self.state.lock();
        let mut is_changed = false;
        for gateway in state.gateways.iter_mut().filter(|it| !it.is_lost && now_ms > it.due_ms + RESTART_MS) {
            gateway.is_lost = true;
            is_changed = true;
        }
        state.gateways.retain(|gateway| now_ms < gateway.due_ms + FORGET_AFTER_MS);
        is_changed
    }

    /// Forgets gateways whose messages are all delivered or adopted. Blocks.
    pub fn remove(&self, bank: Option<BankId>, numbers: &[u64]) {
        if numbers.is_empty() {
            return;
        }
        let mut state = self.state.lock();
        for id in numbers.iter().take(MAX_GATEWAYS).map(|&number| GatewayId { bank, number }) {
            state.gateways.retain(|gateway| gateway.id != id);
            state.left.push_front(id);
        }
        state.left.truncate(MAX_GATEWAYS);
        drop(state);
        self.reported.notify_waiters();
        self.save();
    }

    /// Blocks.
    pub fn note_gap(&self, bank: Option<BankId>, run: RunTag, cause: Option<GapCause>) {
        let mut state = self.state.lock();
        let known = state.gaps.iter().position(|gap| gap.bank == bank && gap.run == run);
        let is_new = known.and_then(|at| state.gaps.remove(at)).is_none();
        state.gaps.push_front(Gap { bank, run, at_ms: TimeMs::now().0, cause });
        state.gaps.truncate(MAX_GAPS);
        drop(state);
        if is_new {
            self.save();
        }
    }

    pub(crate) fn save(&self) {
        let _saving = self.saving.lock();
        let state = serde_json::json!(*self.state.lock());
        if let Err(error) = files::replace_json(&self.path, &state) {
            tracing::warn!(%error, "after a restart, grades may not wait for all gateways");
        }
    }

    /// Waits until a round other than `answered` begins, or until the gateway's report needs renewing.
    pub async fn next_round(&self, answered: u64, has_unsent: bool) -> ApiResult<u64> {
        let poll = if has_unsent { UNSENT_POLL } else { POLL };
        let mut rounds = self.round.subscribe();
        if *rounds.borrow_and_update() == answered {
            self.closed.run_until_cancelled(timeout(poll, rounds.changed())).await;
        }
        self.check_open()?;
        Ok(*self.round.borrow())
    }

    fn check_open(&self) -> ApiResult<()> {
        if self.closed.is_cancelled() {
            return Err(ApiError::unavailable("the daemon is stopping: try again"));
        }
        Ok(())
    }

    /// Waits briefly until no gateway of `banks` has messages of the run. The `asking` one has sent its own.
    pub async fn await_run(&self, run: RunTag, banks: &[BankId], asking: Option<GatewayId>) -> ApiResult<Arrival> {
        let deadline = Instant::now() + timing::wait(SETTLE_WAIT);
        if Instant::now() < self.reconnected {
            sleep_until(self.reconnected).await;
        }
        if let Some(gateway) = self.state.lock().gateways.iter_mut().find(|gateway| Some(gateway.id) == asking) {
            gateway.unsent.remove(&run);
        }
        let mut round = self.begin_round(asking);
        loop {
            let reported = self.reported.notified();
            let mut arrival = self.arrival(run, banks, asking, round);
            if !(arrival.is_unknown || arrival.is_queued) || Instant::now() >= deadline {
                arrival.is_queued |= arrival.is_unknown;
                return Ok(arrival);
            }
            self.check_open()?;
            if arrival.is_queued {
                sleep(ASK_INTERVAL).await;
                round = self.begin_round(asking);
            }
            if timeout(ASK_INTERVAL, reported).await.is_err() {
                // Another gateway may adopt the messages of the one that does not answer, and says so when asked.
                self.begin_round(asking);
            }
        }
    }

    /// Blocks briefly until all gateways but the `skipped` ones have delivered the messages that they have now. Returns
    /// the numbers of those that may still have some.
    pub fn await_queues(&self, skipped: &[u64]) -> Vec<u64> {
        std::thread::sleep(self.reconnected.saturating_duration_since(Instant::now()));
        let deadline = Instant::now() + timing::wait(SETTLE_WAIT);
        let round = self.begin_round(None);
        // By gateway, the runs that were unsent in each of its reports since then.
        let mut owed = HashMap::<u64, HashSet<RunTag>>::new();
        loop {
            let mut behind = Vec::new();
            let mut may_catch_up = false;
            for gateway in self.state.lock().gateways.iter().filter(|it| !skipped.contains(&it.id.number)) {
                let number = gateway.id.number;
                if gateway.round >= round {
                    owed.entry(number)
                        .or_insert_with(|| gateway.unsent.clone())
                        .retain(|it| gateway.unsent.contains(it));
                }
                if owed.get(&number).is_none_or(|runs| !runs.is_empty()) {
                    behind.push(number);
                    may_catch_up |= TimeMs::now().0.saturating_sub(gateway.due_ms) < MISSING_AFTER_MS;
                }
            }
            if !may_catch_up || Instant::now() >= deadline || self.closed.is_cancelled() {
                return behind;
            }
            std::thread::sleep(ASK_INTERVAL);
        }
    }

    /// Whether a gateway has left, or fails to answer a new round.
    pub async fn is_gone(&self, id: GatewayId) -> bool {
        let round = self.begin_round(None);
        let answered = async {
            loop {
                let reported = self.reported.notified();
                let latest = self.state.lock().gateways.iter().find(|it| it.id == id).map(|it| it.round);
                match latest {
                    Some(latest) if latest < round => reported.await,
                    _ => return latest.is_some(),
                }
            }
        };
        let deadline = self.reconnected.max(Instant::now() + timing::wait(PROBE_WAIT));
        !timeout_at(deadline, answered).await.unwrap_or(false)
    }

    /// Whether a gateway may bring a run that is not recorded yet. It asks none of them.
    pub fn may_bring(&self, run: RunTag, bank: BankId) -> bool {
        let arrival = self.arrival(run, &[bank], None, 1);
        arrival.is_unknown || arrival.is_queued
    }

    fn begin_round(&self, asking: Option<GatewayId>) -> u64 {
        let mut state = self.state.lock();
        if state.gateways.iter().any(|gateway| Some(gateway.id) != asking) {
            let now_ms = TimeMs::now().0;
            for gateway in &mut state.gateways {
                gateway.due_ms = gateway.due_ms.min(now_ms);
            }
            self.round.send_modify(|round| *round += 1);
        }
        *self.round.borrow()
    }

    fn arrival(&self, run: RunTag, banks: &[BankId], asking: Option<GatewayId>, round: u64) -> Arrival {
        let now_ms = TimeMs::now().0;
        let reaches = |bank: Option<BankId>| bank.is_none_or(|bank| banks.contains(&bank));
        let state = self.state.lock();
        let mut arrival = Arrival::default();
        if let Some(gap) = state.gaps.iter().find(|gap| gap.run == run && reaches(gap.bank)) {
            arrival.doubtful_before_ms = gap.at_ms + RESTART_MS;
            arrival.unread = gap.cause.map(|cause| (cause, arrival.doubtful_before_ms));
        }
        for gateway in state.gateways.iter().filter(|it| Some(it.id) != asking && reaches(it.id.bank)) {
            let late_ms = now_ms.saturating_sub(gateway.due_ms);
            if late_ms < RESTART_MS {
                arrival.is_queued |= gateway.unsent.contains(&run);
            }
            if late_ms < MISSING_AFTER_MS {
                arrival.is_unknown |= gateway.round < round;
            } else if late_ms < FORGET_AFTER_MS {
                arrival.may_follow |= late_ms < RESTART_MS;
                arrival.doubtful_before_ms = arrival.doubtful_before_ms.max(gateway.due_ms + RESTART_MS);
            }
        }
        arrival
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_run_that_its_gateway_has_sent_no_longer_counts_as_queued() {
        let folder = tempfile::tempdir().unwrap();
        let gateways = Gateways::open(folder.path().join("gateways.json"));
        let id = GatewayId { bank: None, number: 1 };
        let [sent, unsent] = ["sent", "unsent"].map(RunTag::of_name);
        gateways.report(id, 0, vec![sent, unsent]);
        gateways.await_run(sent, &[], Some(id)).await.unwrap();
        assert!(!gateways.arrival(sent, &[], None, 0).is_queued);
        assert!(gateways.arrival(unsent, &[], None, 0).is_queued);
    }
}
