//! Scatter-gather queries to the connected members of a bank, with a deadline.
//!
//! A query asks for lessons similar to a text, or for the finished runs of some tasks. Vectors are never sent: each
//! peer searches with its own embedder, and the querying node verifies and scores the returned records.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    config::MAX_ASKS,
    context::Context,
    event::{Effect, EffectId, PeerAnswer, TaskAnswer},
    model::{bank::BankId, identity::AuthorId, time::Time},
    outbox::{StorageRequest, Timer},
    wire::{
        attempts::{TaskName, ToldTask, check_names},
        message::{Item, MAX_ASKED_HITS, MAX_QUERY_BYTES, Message},
    },
};

/// The responses collected so far, by query type.
#[derive(Debug)]
enum Answers {
    /// Lessons similar to a text.
    Lessons(Vec<PeerAnswer>),
    /// Runs of a task.
    Tasks(Vec<TaskAnswer>),
}

#[derive(Debug)]
struct Query {
    ask: u64,
    bank: BankId,
    waiting: BTreeSet<AuthorId>,
    silent: BTreeSet<AuthorId>,
    answers: Answers,
}

/// This node's queries in flight, by request number.
#[derive(Debug, Default)]
pub(crate) struct Queries {
    by_number: BTreeMap<u64, Query>,
}

impl Queries {
    /// Queries the members of `bank` for runs of the named tasks. Offline members are reported as silent.
    pub(crate) fn ask_attempts(
        &mut self,
        cx: &mut Context,
        ask: u64,
        bank: BankId,
        names: Vec<TaskName>,
        deadline: Time,
    ) {
        let away = cx.peers.away(&bank);
        let question = |request| Message::Attempts { bank, request, names: names.clone() };
        let valid = check_names(&names).is_ok();
        self.scatter(cx, (ask, bank), Answers::Tasks(Vec::new()), away, valid.then_some(&question), deadline);
    }

    pub(crate) fn receive_attempted(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        tasks: Vec<ToldTask>,
    ) {
        self.gather(cx, peer, bank, request, |answers| match answers {
            Answers::Tasks(answers) => answers.push(TaskAnswer { peer, tasks }),
            Answers::Lessons(_) => {}
        });
    }

    pub(crate) fn ask_lessons(
        &mut self,
        cx: &mut Context,
        ask: u64,
        bank: BankId,
        query: String,
        hits: u32,
        deadline: Time,
    ) {
        let hits = hits.clamp(1, MAX_ASKED_HITS);
        let valid = query.len() <= MAX_QUERY_BYTES;
        let question = |request| Message::Ask { bank, request, query: query.clone(), hits };
        self.scatter(cx, (ask, bank), Answers::Lessons(Vec::new()), Vec::new(), valid.then_some(&question), deadline);
    }

    /// Sends a request to the connected members of `bank`. `answers` is empty and selects the query type. Peers in
    /// `away` are reported as silent. If `question` is `None`, the query ends at once with every peer silent.
    fn scatter(
        &mut self,
        cx: &mut Context,
        (ask, bank): (u64, BankId),
        answers: Answers,
        away: Vec<AuthorId>,
        question: Option<&dyn Fn(u64) -> Message>,
        deadline: Time,
    ) {
        let peers = cx.peers.sharing(&bank);
        let question = question.filter(|_| self.by_number.len() < MAX_ASKS);
        let (Some(question), false) = (question, peers.is_empty()) else {
            cx.out.emit(result_effect(ask, answers, peers.into_iter().chain(away).collect()));
            return;
        };
        let number = cx.out.next_number();
        for peer in &peers {
            cx.out.send(*peer, question(number));
        }
        let waiting = peers.into_iter().collect();
        let query = Query { ask, bank, waiting, silent: away.into_iter().collect(), answers };
        self.by_number.insert(number, query);
        cx.out.set_timer(deadline, Timer::Ask { number });
    }

    pub(crate) fn receive_answer(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        items: Vec<Item>,
        records: u64,
    ) {
        self.gather(cx, peer, bank, request, |answers| match answers {
            Answers::Lessons(answers) => answers.push(PeerAnswer { peer, items, records }),
            Answers::Tasks(_) => {}
        });
    }

    /// Records the first response from a queried peer, and ends the query if it was the last one outstanding.
    fn gather(&mut self, cx: &mut Context, peer: AuthorId, bank: BankId, request: u64, add: impl FnOnce(&mut Answers)) {
        let Some(query) = self.by_number.get_mut(&request).filter(|a| a.bank == bank) else { return };
        if query.waiting.remove(&peer) {
            add(&mut query.answers);
        }
        if query.waiting.is_empty() {
            self.finish(cx, request);
        }
    }

    /// Counts a peer that replied `Busy` as silent.
    pub(crate) fn receive_busy(&mut self, cx: &mut Context, request: u64, peer: AuthorId) {
        let Some(query) = self.by_number.get_mut(&request) else { return };
        if query.waiting.remove(&peer) {
            query.silent.insert(peer);
        }
        if query.waiting.is_empty() {
            self.finish(cx, request);
        }
    }

    pub(crate) fn disconnected(&mut self, cx: &mut Context, peer: AuthorId) {
        let mut done = Vec::new();
        for (number, query) in &mut self.by_number {
            if query.waiting.remove(&peer) {
                query.silent.insert(peer);
                if query.waiting.is_empty() {
                    done.push(*number);
                }
            }
        }
        done.into_iter().for_each(|number| self.finish(cx, number));
    }

    pub(crate) fn finish(&mut self, cx: &mut Context, number: u64) {
        let Some(query) = self.by_number.remove(&number) else { return };
        let silent = query.silent.into_iter().chain(query.waiting).collect();
        cx.out.emit(result_effect(query.ask, query.answers, silent));
    }
}

fn result_effect(ask: u64, answers: Answers, silent: Vec<AuthorId>) -> Effect {
    match answers {
        Answers::Lessons(answers) => Effect::Answered { ask, answers, silent },
        Answers::Tasks(answers) => Effect::AttemptsAnswered { ask, answers, silent },
    }
}

pub(crate) fn receive_ask(cx: &mut Context, peer: AuthorId, bank: BankId, request: u64, query: String, hits: u32) {
    if cx.charge_query(peer, bank, request) && cx.acquire_read_slot(peer, bank, request) {
        let effect_id = cx.out.issue(StorageRequest::Search { peer, bank, request });
        cx.out.emit(Effect::Search { effect_id, bank, query, hits });
    }
}

pub(crate) fn found(cx: &mut Context, effect_id: EffectId, items: Vec<Item>, held_len: impl FnOnce(&BankId) -> usize) {
    let Some(StorageRequest::Search { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    let records = held_len(&bank) as u64;
    cx.out.send(peer, Message::Answer { bank, request, items, records });
}

pub(crate) fn receive_attempts(cx: &mut Context, peer: AuthorId, bank: BankId, request: u64, names: Vec<TaskName>) {
    if !cx.is_reader(&bank, &peer) {
        cx.out.send(peer, Message::Attempted { bank, request, tasks: Vec::new() });
    } else if cx.acquire_read_slot(peer, bank, request) {
        let effect_id = cx.out.issue(StorageRequest::Attempts { peer, bank, request });
        cx.out.emit(Effect::FindAttempts { effect_id, peer, bank, names });
    }
}

pub(crate) fn attempts_found(cx: &mut Context, effect_id: EffectId, tasks: Vec<ToldTask>) {
    let Some(StorageRequest::Attempts { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    cx.out.send(peer, Message::Attempted { bank, request, tasks });
}
