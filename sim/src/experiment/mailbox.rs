//! The mailbox: a git remote that stores append-only batches of records and runs no Folklore code.
//!
//! In an exchange, a node fetches the batches that it has not seen, admits their records, and pushes those that the
//! mailbox lacks. The host is a node of the scenario that never starts, so links and faults apply to it as to any other.

use std::sync::Arc;

use folklore_protocol::{Admission, Roster};

use super::{Call, Experiment};
use crate::{
    library::{Number, Numbers},
    link::Lane,
    observe::{Class, LossCause, Observed},
    plant::MailboxBug,
    scenario::MailboxSetup,
};

/// Round trips of one fetch or push over HTTPS: TCP, TLS, the list of refs, and the pack.
const ROUND_TRIPS: usize = 4;
/// A transfer fails once it has lost this many packets.
const MAX_LOSSES: usize = 8;

/// The remote, and each node's progress with it.
pub(super) struct Mailbox {
    setup: MailboxSetup,
    batches: Vec<Batch>,
    /// The records of all batches.
    records: Numbers,
    clients: Vec<Client>,
}

struct Batch {
    at_ms: u64,
    pusher: usize,
    records: Vec<Number>,
}

#[derive(Default)]
struct Client {
    stage: Stage,
    /// The only scheduled call that may advance `stage`, and its time.
    turn: u64,
    due_ms: u64,
    /// Whether the node stored a record during the current exchange.
    has_news: bool,
    /// The number of batches that it has admitted.
    seen: usize,
    /// Fetched records that `roster` refused. They are tried again when it changes.
    declined: Numbers,
    roster: Option<Arc<Roster>>,
    lane: Lane,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    /// With the number of batches on the remote when the fetch began.
    Fetching(usize, Snapshot),
    Pushing(Vec<Number>, Snapshot),
}

/// What each side held when an exchange began. The check uses this instead of the bookkeeping that it tests.
pub(super) struct Snapshot {
    pub mailbox: Numbers,
    pub node: Numbers,
}

impl Mailbox {
    pub fn new(setup: MailboxSetup, nodes: usize) -> Self {
        let clients = (0..nodes).map(|_| Client::default()).collect();
        Self { setup, batches: Vec::new(), records: Numbers::default(), clients }
    }

    /// The records of the first `batches` batches that `node` has yet to fetch. It does not download its own pushes.
    fn unseen(&self, node: usize, batches: usize, held: &Numbers) -> Vec<Number> {
        let skipped = usize::from(self.setup.plant == Some(MailboxBug::SkipBatch));
        let batches = self.batches[self.clients[node].seen..batches].iter().skip(skipped);
        let wanted = batches.filter(|batch| batch.pusher != node || batch.records.iter().any(|it| !held.contains(*it)));
        wanted.flat_map(|batch| &batch.records).copied().collect()
    }
}

impl Experiment<'_> {
    /// Runs `action` if this run has a mailbox.
    fn with_mailbox(&mut self, action: impl FnOnce(&mut Self, &mut Mailbox)) {
        if let Some(mut mailbox) = self.mailbox.take() {
            action(self, &mut mailbox);
            self.mailbox = Some(mailbox);
        }
    }

    /// Abandons the exchange of a node's previous life, and begins a new one.
    pub(super) fn exchange_at_start(&mut self, node: usize) {
        self.with_mailbox(|this, mailbox| this.schedule_stage(mailbox, node, Stage::Idle, 0));
    }

    /// Brings the next exchange forward, because the node stored a record.
    pub(super) fn exchange_soon(&mut self, node: usize) {
        self.with_mailbox(|this, mailbox| {
            let (client, delay_ms) = (&mut mailbox.clients[node], mailbox.setup.delay_ms);
            if !matches!(client.stage, Stage::Idle) {
                client.has_news = true;
            } else if this.world.now_ms() + delay_ms < client.due_ms {
                this.schedule_stage(mailbox, node, Stage::Idle, delay_ms);
            }
        });
    }

    /// Applies a restored backup. A node forgets what it has fetched, and the host loses its newer batches.
    pub(super) fn roll_back_mailbox(&mut self, node: usize, to_ms: u64) {
        self.with_mailbox(|this, mailbox| {
            if node != mailbox.setup.host {
                mailbox.clients[node].seen = 0;
                return;
            }
            mailbox.batches.retain(|batch| batch.at_ms < to_ms);
            mailbox.records = mailbox.batches.iter().flat_map(|batch| &batch.records).copied().collect();
            for node in 0..mailbox.clients.len() {
                let client = &mut mailbox.clients[node];
                client.seen = client.seen.min(mailbox.batches.len());
                this.schedule_stage(mailbox, node, Stage::Idle, mailbox.setup.every_ms);
            }
        });
    }

    /// Advances a node's exchange by one stage. A failed exchange is repeated at the usual interval.
    pub(super) fn exchange(&mut self, node: usize, turn: u64) {
        self.with_mailbox(|this, mailbox| {
            if mailbox.clients[node].turn != turn || !this.at_work(node, Call::Exchange { node, turn }) {
                return;
            }
            let next = match std::mem::take(&mut mailbox.clients[node].stage) {
                _ if !this.reaches_mailbox(node, mailbox.setup.host) => None,
                Stage::Idle => this.begin_fetch(mailbox, node),
                Stage::Fetching(batches, before) => this.end_fetch(mailbox, node, batches, before),
                Stage::Pushing(records, before) => {
                    this.end_push(mailbox, node, records, &before);
                    None
                }
            };
            let (stage, in_ms) = next.unwrap_or_else(|| {
                let MailboxSetup { every_ms, delay_ms, .. } = mailbox.setup;
                let has_news = std::mem::take(&mut mailbox.clients[node].has_news);
                (Stage::Idle, if has_news { delay_ms.min(every_ms) } else { every_ms })
            });
            this.schedule_stage(mailbox, node, stage, in_ms);
        });
    }

    fn schedule_stage(&mut self, mailbox: &mut Mailbox, node: usize, stage: Stage, in_ms: u64) {
        let client = &mut mailbox.clients[node];
        (client.stage, client.turn, client.due_ms) = (stage, client.turn + 1, self.world.now_ms() + in_ms);
        self.call(client.due_ms, Call::Exchange { node, turn: client.turn });
    }

    fn reaches_mailbox(&mut self, node: usize, host: usize) -> bool {
        if self.world.is_cut(node, host) {
            self.world.timeline.recorder.counters.stopped += 1;
            self.observe(Observed::Lost { from: self.face(node), to: host, cause: LossCause::Cut });
            return false;
        }
        // The host always has one reason to be down, which is that it runs no node.
        self.down[host] == 1 && !self.asleep[host] && self.world.paused_until(host).is_none()
    }

    fn begin_fetch(&mut self, mailbox: &mut Mailbox, node: usize) -> Option<(Stage, u64)> {
        let before = Snapshot { mailbox: mailbox.records.clone(), node: self.held(node).clone() };
        let (batches, host) = (mailbox.batches.len(), mailbox.setup.host);
        let records = mailbox.unseen(node, batches, &before.node);
        let in_ms = self.transfer(&mut mailbox.clients[node].lane, (host, node), "mailbox-fetch", &records)?;
        Some((Stage::Fetching(batches, before), in_ms))
    }

    fn end_fetch(
        &mut self,
        mailbox: &mut Mailbox,
        node: usize,
        batches: usize,
        before: Snapshot,
    ) -> Option<(Stage, u64)> {
        let mut records = mailbox.unseen(node, batches, &before.node);
        let (client, host) = (&mut mailbox.clients[node], mailbox.setup.host);
        let roster = self.world.disk(node).roster(&self.bank).cloned();
        if roster.as_ref().map(Arc::as_ptr) != client.roster.as_ref().map(Arc::as_ptr) {
            records.extend(client.declined.iter().filter(|record| !self.held(node).contains(*record)));
        }
        let results = self.world.import(node, host, self.bank, &records);
        if results.contains(&Admission::Failed) {
            return None;
        }
        (client.seen, client.roster) = (batches, roster);
        for (record, _) in records.iter().zip(results).filter(|(_, result)| *result == Admission::Declined) {
            client.declined.insert(*record);
        }
        let missing: Vec<Number> = self.held(node).iter().filter(|it| !mailbox.records.contains(*it)).collect();
        if missing.is_empty() {
            self.check_exchanged(node, &before, &mailbox.records, &client.declined);
            return None;
        }
        let in_ms = self.transfer(&mut client.lane, (node, host), "mailbox-push", &missing)?;
        Some((Stage::Pushing(missing, before), in_ms))
    }

    fn end_push(&mut self, mailbox: &mut Mailbox, node: usize, records: Vec<Number>, before: &Snapshot) {
        let (at_ms, host) = (self.world.now_ms(), mailbox.setup.host);
        if self.world.disk(host).faults.full {
            return;
        }
        if mailbox.setup.plant != Some(MailboxBug::LosePush) {
            for &record in records.iter().filter(|record| mailbox.records.insert(**record)) {
                let id = self.world.library().record(record).id();
                self.stored(at_ms, host, node, &id, None);
            }
            mailbox.batches.push(Batch { at_ms, pusher: node, records });
        }
        self.check_exchanged(node, before, &mailbox.records, &mailbox.clients[node].declined);
    }

    /// The duration of a fetch or push in milliseconds, or `None` if the link loses too many packets.
    fn transfer(
        &mut self,
        lane: &mut Lane,
        (from, to): (usize, usize),
        kind: &'static str,
        records: &[Number],
    ) -> Option<u64> {
        let library = self.world.library();
        let size =
            |record: &Number| library.record(*record).bytes().len() + library.body(*record).map_or(0, |it| it.len());
        let bytes: usize = records.iter().map(size).sum();
        let sent = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.observe(Observed::Sent {
            from: self.face(from),
            to: self.face(to),
            kind,
            class: Class::Data,
            bytes: sent,
        });
        let world = &mut self.world;
        let (mut at_ms, mut trips, mut losses) = (world.now_ms(), 2 * ROUND_TRIPS, 0);
        while trips > 0 && losses < MAX_LOSSES {
            let payload = if trips == 1 { bytes } else { 0 };
            match world.network.packet_arrival(lane, (from, to), at_ms, payload) {
                Ok(arrival_ms) => (at_ms, trips) = (arrival_ms, trips - 1),
                Err(_) => (at_ms, losses) = (at_ms + world.network.links.get(from, to).rto_ms(), losses + 1),
            }
        }
        (trips == 0).then(|| at_ms - world.now_ms())
    }
}
