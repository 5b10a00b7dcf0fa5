//! Asks all members of a bank, neighbours or not, over the existing links (the echo algorithm).
//!
//! The question is flooded. Each node replies to the neighbour that asked it first, relays the replies of those that
//! it asked, and then sends `Done`. A reply records its path, along which a later question can go to that member alone.
//!
//! Questions and replies are opaque here. Replies are signed, so a relay can withhold one but not forge it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    config::{MAX_ASKS, MAX_PEERS},
    context::Context,
    event::EffectId,
    model::{
        bank::BankId,
        canonical,
        identity::{self, AuthorId, Keypair, Signature},
        time::Time,
    },
    outbox::Timer,
    query_event::{QueryEffect, SurveyOutcome, SurveyReply},
    wire::{
        capabilities::Capabilities,
        query::{Body, QueryMessage},
        survey::{Ask, MAX_PATH, MAX_QUESTION_BYTES, MAX_REPLY_BYTES, Packet, Reply, SurveyMessage},
    },
};

const SIGNING_DOMAIN: &[u8] = b"folklore survey reply v1\0";
const MAX_DURATION_MS: u64 = 60_000;
/// Surveys that are remembered, so that a late duplicate is not flooded again.
const MAX_SEEN: usize = 4096;
/// Questions that storage works on at once.
const MAX_ANSWERING: usize = 128;
/// The size of all replies to one survey.
const MAX_TOTAL_BYTES: usize = 16 * 1024 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SurveyId {
    bank: BankId,
    origin: AuthorId,
    request: u64,
}

impl SurveyId {
    fn send(self, cx: &mut Context, peer: AuthorId, packet: Packet) {
        let body = Body::Survey(SurveyMessage { origin: self.origin, packet });
        let message = QueryMessage { bank: self.bank, request: self.request, body };
        cx.out.emit_query(QueryEffect::Send { peer, message });
    }
}

/// Where the replies go.
#[derive(Debug)]
enum Asker {
    Driver { ask: u64, replies: BTreeMap<AuthorId, SurveyReply> },
    Neighbour(AuthorId),
}

impl Asker {
    fn neighbour(&self) -> Option<AuthorId> {
        match self {
            Self::Driver { .. } => None,
            Self::Neighbour(peer) => Some(*peer),
        }
    }
}

#[derive(Debug)]
struct Survey {
    id: SurveyId,
    asker: Asker,
    question: Vec<u8>,
    deadline: Time,
    /// The neighbours that are not done, each with the number of replies that it has sent.
    waiting: BTreeMap<AuthorId, u32>,
    awaits_storage: bool,
    replies: u32,
    bytes: usize,
    complete: bool,
}

impl Survey {
    /// Passes the question on: to the next hop of its route, or to all other neighbours.
    fn forward(cx: &mut Context, id: SurveyId, asker: Asker, mut ask: Ask) -> Self {
        let mut peers = cx.peers.sharing(&id.bank);
        peers.retain(|peer| takes_part(cx, &id.bank, peer) && Some(*peer) != asker.neighbour());
        let mut complete = true;
        match &mut ask.route {
            None => {}
            Some(route) if route.is_empty() => peers.clear(),
            Some(route) => {
                let next = route.remove(0);
                peers.retain(|peer| *peer == next);
                complete = !peers.is_empty();
            }
        }
        for peer in &peers {
            id.send(cx, *peer, Packet::Ask(ask.clone()));
        }
        let deadline = cx.now + u64::from(ask.within_ms).min(MAX_DURATION_MS);
        let waiting = peers.into_iter().map(|peer| (peer, 0)).collect();
        let question = ask.question;
        Self { id, asker, question, deadline, waiting, awaits_storage: false, replies: 0, bytes: 0, complete }
    }

    fn signed_bytes(&self, payload: &[u8]) -> Vec<u8> {
        let SurveyId { bank, origin, request } = self.id;
        let context = canonical::encode(&(bank, origin, request, &self.question));
        [SIGNING_DOMAIN, &context, blake3::hash(payload).as_bytes()].concat()
    }

    fn is_authentic(&self, reply: &Reply) -> bool {
        match (reply.path.last(), reply.signature.as_slice().try_into()) {
            (Some(member), Ok(bytes)) => {
                identity::verify(member, &self.signed_bytes(&reply.payload), &Signature(bytes))
            }
            _ => reply.payload.is_empty(),
        }
    }

    /// Relays a reply towards the origin, or keeps it there.
    fn deliver(&mut self, cx: &mut Context, reply: Reply) {
        self.bytes = self.bytes.saturating_add(reply.payload.len());
        let fits = self.bytes <= MAX_TOTAL_BYTES && (self.replies as usize) < MAX_PEERS && reply.path.len() <= MAX_PATH;
        if !fits || (self.asker.neighbour().is_none() && !self.is_authentic(&reply)) {
            self.complete = false;
            return;
        }
        self.replies += 1;
        match &mut self.asker {
            Asker::Neighbour(peer) => self.id.send(cx, *peer, Packet::Reply(reply)),
            Asker::Driver { replies, .. } => {
                let Some(&member) = reply.path.last() else { return };
                // An empty reply is unsigned, so it must not displace a signed one.
                if replies.get(&member).is_none_or(|known| known.payload.is_empty()) {
                    replies.insert(member, SurveyReply { member, route: reply.path, payload: reply.payload });
                }
            }
        }
    }

    fn is_waiting(&self) -> bool {
        self.awaits_storage || !self.waiting.is_empty()
    }

    fn finish(self, cx: &mut Context) {
        let complete = self.complete && !self.is_waiting();
        match self.asker {
            Asker::Neighbour(peer) => self.id.send(cx, peer, Packet::Done { replies: self.replies, complete }),
            Asker::Driver { ask, replies } => {
                let outcome = SurveyOutcome { replies: replies.into_values().collect(), is_complete: complete };
                cx.out.emit_query(QueryEffect::Surveyed { ask, outcome });
            }
        }
    }
}

/// Whether `peer` is a connected reader of the bank that handles surveys.
pub(crate) fn takes_part(cx: &Context, bank: &BankId, peer: &AuthorId) -> bool {
    let Some(entry) = cx.peers.get(peer) else { return false };
    let is_capable = entry.capabilities().is_some_and(|it| it.contains(Capabilities::SURVEYS));
    is_capable && entry.greeted && entry.banks.contains(bank) && cx.is_reader(bank, peer)
}

/// The surveys that this node has started or relays.
#[derive(Debug, Default)]
pub(crate) struct Surveys {
    /// The banks that allow surveys, each with the key that signs this node's replies.
    keys: BTreeMap<BankId, Keypair>,
    active: BTreeMap<SurveyId, Survey>,
    answering: BTreeMap<EffectId, SurveyId>,
    seen: BTreeSet<SurveyId>,
    /// `seen`, oldest first.
    seen_order: VecDeque<SurveyId>,
    /// The earliest timer that is set. One is enough, and timers cannot be cancelled.
    wake_at: Option<Time>,
}

impl Surveys {
    pub(crate) fn enable(&mut self, bank: BankId, key: Keypair) {
        self.keys.insert(bank, key);
    }

    pub(crate) fn start(
        &mut self,
        cx: &mut Context,
        ask: u64,
        bank: BankId,
        route: Option<Vec<AuthorId>>,
        question: Vec<u8>,
        deadline: Time,
    ) {
        let is_valid = question.len() <= MAX_QUESTION_BYTES && route.as_ref().is_none_or(|it| it.len() <= MAX_PATH);
        if !is_valid || !self.accepts(&bank, None) {
            cx.out.emit_query(QueryEffect::Surveyed { ask, outcome: SurveyOutcome::default() });
            return;
        }
        let id = SurveyId { bank, origin: cx.me, request: cx.out.next_number() };
        let within_ms = (deadline - cx.now).min(MAX_DURATION_MS) as u32;
        let asker = Asker::Driver { ask, replies: BTreeMap::new() };
        self.insert(Survey::forward(cx, id, asker, Ask { route, within_ms, question }));
    }

    /// Whether a neighbour, or else the driver, may start another survey.
    fn accepts(&self, bank: &BankId, neighbour: Option<AuthorId>) -> bool {
        let started = self.active.values().filter(|survey| survey.asker.neighbour() == neighbour);
        self.keys.contains_key(bank) && started.count() < MAX_ASKS
    }

    fn insert(&mut self, survey: Survey) {
        if self.seen_order.len() == MAX_SEEN
            && let Some(oldest) = self.seen_order.pop_front()
        {
            self.seen.remove(&oldest);
        }
        self.seen.insert(survey.id);
        self.seen_order.push_back(survey.id);
        self.active.insert(survey.id, survey);
    }

    pub(crate) fn receive(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        message: SurveyMessage,
    ) {
        let id = SurveyId { bank, origin: message.origin, request };
        match message.packet {
            Packet::Ask(ask) => self.receive_ask(cx, peer, id, ask),
            Packet::Reply(mut reply) => {
                let Some(survey) = self.active.get_mut(&id) else { return };
                let Some(received) = survey.waiting.get_mut(&peer) else { return };
                *received = received.saturating_add(1);
                reply.path.insert(0, peer);
                survey.deliver(cx, reply);
            }
            Packet::Done { replies, complete } => {
                let Some(survey) = self.active.get_mut(&id) else { return };
                if let Some(received) = survey.waiting.remove(&peer) {
                    survey.complete &= complete && received == replies;
                }
            }
        }
    }

    fn receive_ask(&mut self, cx: &mut Context, peer: AuthorId, id: SurveyId, ask: Ask) {
        // Two neighbours that ask each other both reply elsewhere, so the question stands in for `Done`.
        if self.active.get_mut(&id).is_some_and(|survey| survey.waiting.remove(&peer).is_some()) {
            return;
        }
        if id.origin == cx.me || self.seen.contains(&id) || self.active.contains_key(&id) {
            return id.send(cx, peer, Packet::Done { replies: 0, complete: true });
        }
        if !cx.is_reader(&id.bank, &peer)
            || !self.accepts(&id.bank, Some(peer))
            || self.answering.len() >= MAX_ANSWERING
        {
            return id.send(cx, peer, Packet::Done { replies: 0, complete: false });
        }
        let is_asked = ask.route.as_ref().is_none_or(Vec::is_empty);
        let mut survey = Survey::forward(cx, id, Asker::Neighbour(peer), ask);
        if is_asked {
            let effect_id = EffectId(cx.out.next_number());
            self.answering.insert(effect_id, id);
            survey.awaits_storage = true;
            let question = survey.question.clone();
            cx.out.emit_query(QueryEffect::AnswerSurvey { effect_id, bank: id.bank, peer, question });
        }
        self.insert(survey);
    }

    /// Signs and sends this node's reply.
    pub(crate) fn answered(&mut self, cx: &mut Context, effect_id: EffectId, payload: Option<Vec<u8>>) {
        let Some(id) = self.answering.remove(&effect_id) else { return };
        let (Some(survey), Some(key)) = (self.active.get_mut(&id), self.keys.get(&id.bank)) else { return };
        survey.awaits_storage = false;
        let Some(payload) = payload.filter(|payload| payload.len() <= MAX_REPLY_BYTES) else {
            survey.complete = false;
            return;
        };
        let signature =
            if payload.is_empty() { Vec::new() } else { key.sign(&survey.signed_bytes(&payload)).0.to_vec() };
        survey.deliver(cx, Reply { path: Vec::new(), payload, signature });
    }

    /// Ends the surveys that have all their replies or have run out of time.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        let mut finished = Vec::new();
        for (id, survey) in &mut self.active {
            let asked = survey.waiting.len();
            survey.waiting.retain(|peer, _| takes_part(cx, &id.bank, peer));
            survey.complete &= survey.waiting.len() == asked;
            if !survey.is_waiting() || cx.now >= survey.deadline {
                finished.push(*id);
            }
        }
        for survey in finished.iter().filter_map(|id| self.active.remove(id)) {
            survey.finish(cx);
        }
        if let Some(deadline) = self.active.values().map(|survey| survey.deadline).min()
            && self.wake_at.is_none_or(|at| at <= cx.now || deadline < at)
        {
            self.wake_at = Some(deadline);
            cx.out.set_timer(deadline, Timer::Poll);
        }
    }
}
