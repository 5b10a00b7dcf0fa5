//! What this node knows about one neighbour's threads, and the work in flight between the two.

use std::collections::{BTreeMap, VecDeque};

use super::{
    pull::{Awaited, Pull},
    round::Rounds,
    route::{Route, Want},
    table::Table,
};
use crate::{
    context::Context,
    event::EffectId,
    model::{
        thread::{ItemId, Summary, ThreadKey},
        time::Time,
    },
    thread_event::{StoreOutcome, ThreadEffect},
    wire::threads::{Cause, LogReply, MAX_SUMMARIES, ShortDigest, ThreadMessage},
};

/// Threads that are pulled from one neighbour at once.
const MAX_PULLS: usize = 8;
/// Requests of one neighbour that storage works on at once.
const MAX_SERVED: usize = 2 * MAX_PULLS;
/// Threads that wait for a pull. A later round finds any overflow.
const MAX_QUEUED: usize = 8192;

#[derive(Debug)]
pub(super) struct Link {
    pub route: Route,
    pub connection: u64,
    pub rounds: Rounds,
    /// The local threads whose present state the neighbour is not known to have, and since when.
    pub unconfirmed: BTreeMap<ThreadKey, Time>,
    wanted: BTreeMap<ThreadKey, Want>,
    /// The order of `wanted`. It may have further keys.
    queue: VecDeque<ThreadKey>,
    pulls: BTreeMap<ThreadKey, Pull>,
    /// The neighbour's requests that storage works on.
    serving: BTreeMap<EffectId, u64>,
    /// When a thread was last left to a later round, unless one has begun since.
    missed: Option<Time>,
}

impl Link {
    pub fn new(route: Route, connection: u64, table: &Table, now: Time) -> Self {
        Self {
            route,
            connection,
            rounds: Rounds::new(now),
            unconfirmed: table.keys().map(|key| (key.clone(), now)).collect(),
            wanted: BTreeMap::new(),
            queue: VecDeque::new(),
            pulls: BTreeMap::new(),
            serving: BTreeMap::new(),
            missed: None,
        }
    }

    /// Notes a change of a local thread.
    pub fn changed(&mut self, now: Time, key: &ThreadKey, own: &Summary) {
        self.rounds.note_change(key);
        let announced = self.wanted.get(key).or(self.pulls.get(key).map(|pull| &pull.want));
        if own.entries == 0 || announced.is_some_and(|want| want.theirs.digest == own.digest) {
            self.unconfirmed.remove(key);
        } else {
            self.unconfirmed.entry(key.clone()).or_insert(now);
        }
    }

    pub fn receive(&mut self, cx: &mut Context, table: &Table, request: u64, message: ThreadMessage) {
        match message {
            ThreadMessage::Have { cause, threads } => self.learn(cx, table, cause, cx.now, threads),
            ThreadMessage::Ask { key } => self.route.announce(cx, Cause::Asked, &[(key.clone(), table.get(&key))]),
            ThreadMessage::Compare { cells } => {
                self.rounds.peer_is_ready(cx.now);
                let difference = table.difference(&cells);
                self.route.announce(cx, Cause::Reconciled, &table.among(difference.as_deref().unwrap_or_default()));
                self.route.send(cx, request, ThreadMessage::Compared { difference });
            }
            ThreadMessage::Compared { difference: None } => self.rounds.undecodable(request),
            ThreadMessage::Compared { difference: Some(digests) } => self.compared(table, request, &digests),
            ThreadMessage::List { after } => self.route.send(cx, request, table.page(after)),
            ThreadMessage::Listed { threads, more } => {
                let last = threads.last().filter(|_| more).map(|(key, _)| key);
                if let Some(began) = self.rounds.listed(request, last) {
                    self.missed.take_if(|missed| *missed < began);
                    self.learn(cx, table, Cause::Reconciled, began, threads);
                }
            }
            ThreadMessage::Pull { .. } if self.serving.len() >= MAX_SERVED => {
                self.route.send(cx, request, ThreadMessage::Busy);
            }
            ThreadMessage::Pull { key, request: wanted } => {
                let effect_id = self.route.emit(cx, key, ThreadEffect::Serve { request: wanted });
                self.serving.insert(effect_id, request);
            }
            ThreadMessage::Pulled(reply) => {
                if let Some(pull) = self.pulls.values_mut().find(|pull| awaits_reply(pull, request)) {
                    pull.receive(cx, reply);
                }
            }
            ThreadMessage::Busy => {
                self.rounds.abandon(cx, request);
                self.abandon_pulls(cx, |pull| awaits_reply(pull, request));
            }
        }
    }

    /// Takes in the neighbour's state of some threads.
    fn learn(&mut self, cx: &Context, table: &Table, cause: Cause, since: Time, threads: Vec<(ThreadKey, Summary)>) {
        for (key, theirs) in threads {
            let own = table.get(&key);
            let earlier = self.wanted.remove(&key);
            if theirs.digest == own.digest {
                self.unconfirmed.remove(&key);
                continue;
            }
            if own.entries > 0 {
                self.unconfirmed.entry(key.clone()).or_insert(since);
            }
            let want = match earlier {
                Some(earlier) if cause == Cause::Changed => Want { theirs, ..earlier },
                _ => Want { theirs, cause, since: earlier.map_or(since, |earlier| earlier.since) },
            };
            if !want.is_worth_a_pull(&own) {
                continue;
            }
            if self.queue.len() >= MAX_QUEUED {
                if earlier.is_none() {
                    self.miss(cx);
                    continue;
                }
            } else if cause == Cause::Asked {
                self.queue.push_front(key.clone());
            } else if earlier.is_none() {
                self.queue.push_back(key.clone());
            }
            self.wanted.insert(key, want);
        }
    }

    /// The neighbour has every local thread whose digest was in the cells and is not in the difference.
    fn compared(&mut self, table: &Table, request: u64, difference: &[ShortDigest]) {
        let Some((began, changed)) = self.rounds.decoded(request, self.missed.is_none()) else { return };
        self.missed.take_if(|missed| *missed < began);
        let mut before = std::mem::take(&mut self.unconfirmed);
        for (key, _) in table.among(difference) {
            if !changed.contains(&key) {
                let since = before.get(&key).copied().unwrap_or(began);
                self.unconfirmed.insert(key, since);
            }
        }
        self.unconfirmed.extend(changed.iter().filter_map(|key| before.remove_entry(key)));
    }

    pub fn served(&mut self, cx: &mut Context, effect_id: EffectId, reply: &mut Option<LogReply>) {
        if let Some(request) = self.serving.remove(&effect_id) {
            self.route.send(cx, request, reply.take().map_or(ThreadMessage::Busy, ThreadMessage::Pulled));
        }
    }

    pub fn selected(&mut self, cx: &mut Context, effect_id: EffectId, missing: &mut Option<Vec<ItemId>>) {
        let Some(pull) = self.pulls.values_mut().find(|pull| pull.awaited == Awaited::Storage(effect_id)) else {
            return;
        };
        let outcome = if missing.is_some() { StoreOutcome::Stored } else { StoreOutcome::Failed };
        pull.set_missing(missing.take().unwrap_or_default());
        self.stored(cx, effect_id, outcome);
    }

    pub fn stored(&mut self, cx: &mut Context, effect_id: EffectId, outcome: StoreOutcome) {
        let found = self.pulls.iter_mut().find(|(_, pull)| pull.awaited == Awaited::Storage(effect_id));
        let Some((key, pull)) = found else { return };
        pull.lacks_chunks |= outcome == StoreOutcome::Incomplete;
        let has_failed = matches!(outcome, StoreOutcome::Failed | StoreOutcome::Forged);
        if !has_failed && pull.advance(cx) {
            return;
        }
        let key = key.clone();
        if self.pulls.remove(&key).is_some_and(|pull| has_failed || pull.lacks_chunks) {
            self.miss(cx);
        }
        if outcome == StoreOutcome::Forged {
            cx.strike(self.route.peer);
        }
    }

    fn abandon_pulls(&mut self, cx: &Context, is_lost: impl Fn(&Pull) -> bool) {
        if self.pulls.values().any(&is_lost) {
            self.pulls.retain(|_, pull| !is_lost(pull));
            self.miss(cx);
        }
    }

    fn miss(&mut self, cx: &Context) {
        self.missed = Some(cx.now);
        self.rounds.retry(cx);
    }

    pub fn pull_began(&self, key: &ThreadKey) -> Option<Time> {
        self.pulls.get(key).map(|pull| pull.began)
    }

    /// `taken_until` tells how long a thread is left to another link. Returns the next deadline.
    pub fn poll(
        &mut self,
        cx: &mut Context,
        table: &Table,
        taken_until: impl Fn(&ThreadKey) -> Option<Time>,
    ) -> Option<Time> {
        let now = cx.now;
        self.abandon_pulls(cx, |pull| reply_deadline(pull).is_some_and(|deadline| deadline <= now));
        let mut deadlines = Vec::new();
        let mut deferred = Vec::new();
        while self.pulls.len() < MAX_PULLS
            && let Some(key) = self.queue.pop_front()
        {
            let Some(&want) = self.wanted.get(&key) else { continue };
            let own = table.get(&key);
            let until = taken_until(&key);
            if !want.is_worth_a_pull(&own) {
                self.wanted.remove(&key);
            } else if until.is_some() || self.pulls.contains_key(&key) {
                deadlines.extend(until);
                deferred.push(key);
            } else {
                self.wanted.remove(&key);
                self.pulls.insert(key.clone(), Pull::start(cx, self.route, key, want, own.digest));
            }
        }
        deferred.into_iter().rev().for_each(|key| self.queue.push_front(key));
        deadlines.extend(self.pulls.values().filter_map(reply_deadline));
        deadlines.extend(self.rounds.poll(cx, self.route, table, self.queue.len() < MAX_SUMMARIES));
        deadlines.into_iter().min()
    }

    /// Both sides have every entry that either had before this time. `None` while that time is not known.
    pub fn complete_as_of(&self) -> Option<Time> {
        let wants = || self.wanted.values().chain(self.pulls.values().map(|pull| &pull.want));
        // What was not announced as a change may be of any age.
        if self.missed.is_some() || wants().any(|want| want.cause != Cause::Changed) {
            return None;
        }
        let open = wants().map(|want| want.since).chain(self.unconfirmed.values().copied());
        Some(open.map(|since| Time(since.0.saturating_sub(1))).fold(self.rounds.completed?, Time::min))
    }
}

fn awaits_reply(pull: &Pull, number: u64) -> bool {
    matches!(pull.awaited, Awaited::Reply { request, .. } if request == number)
}

fn reply_deadline(pull: &Pull) -> Option<Time> {
    match pull.awaited {
        Awaited::Reply { deadline, .. } => Some(deadline),
        Awaited::Storage(_) => None,
    }
}
