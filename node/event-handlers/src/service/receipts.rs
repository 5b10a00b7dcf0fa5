//! Saves and finds the receipts of gateways, and keeps the texts that they refer to.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult};
use folklore_events::{
    Event, EventKind, EventReply, MAX_CALL_BYTES, MAX_CALLS, MAX_KEYS, ModelReply, Origin, Receipt, ReceiptSearch,
    ReportedTurn, redacted_action, text_id,
};
use folklore_ingest::Ingest;
use folklore_privacy::{GATEWAY_AGENT, RunKind};
use folklore_run_log::{LogEntry, Overtaken, RunLog};
use folklore_store::{
    redact::{Classes, redact},
    run::{MAX_LINE_BYTES, elide},
};
use folklore_writer::LessonWriter;

use super::{Counters, Recorder, Routing, logged, read_lesson, record::append};
use crate::receipt_log::{Quotation, ReceiptLog};

/// After this pause, a run that has ended without an outcome takes no further conversation of its name. A gateway that
/// restarts ends its runs sooner, and they go on.
const MAX_PAUSE_MS: u64 = 30 * 60 * 1_000;

pub struct Receipts {
    pub(super) log: ReceiptLog,
    pub(super) ingest: Ingest,
    pub(super) lesson_writer: LessonWriter,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
    pub(super) recorder: Arc<Recorder>,
    pub(super) counters: Arc<Counters>,
}

impl Receipts {
    /// `scope` is an event of the caller, confined as its token demands.
    pub fn save_receipt(&self, scope: &Event, keys: &[u64], mut receipt: Receipt) -> ApiResult<()> {
        let sent = receipt.sent_bytes.take().map(|bytes| (event_of(scope, &receipt).origin, bytes));
        if let Some(reply) = receipt.reply.take() {
            let is_missing = reply == ModelReply::Missing;
            logged("record a model's reply", self.record_reply(scope, &mut receipt, reply));
            if is_missing {
                logged("record an unanswered call", self.record_calls(scope, &receipt, vec![LogEntry::Unanswered]));
            }
        }
        let turns = std::mem::take(&mut receipt.turns);
        if !turns.is_empty() {
            let entries =
                turns.into_iter().take(MAX_CALLS).map(|ReportedTurn { id, turn }| LogEntry::Turn { id, turn });
            logged("record a model's usage", self.record_calls(scope, &receipt, entries.collect()));
        }
        receipt.after = None;
        let Receipt { session, branch, subagent, project, model: (provider, model), calls, .. } = &mut receipt;
        for name in [session, project, provider, model].into_iter().chain(branch).chain(subagent) {
            *name = elide(&redact(name, Classes::CREDENTIAL).text, MAX_LINE_BYTES);
        }
        if let Some(calls) = calls {
            calls.truncate(MAX_CALLS);
            for (id, action) in calls {
                *id = elide(id, MAX_LINE_BYTES);
                *action = elide(&redacted_action(action), MAX_CALL_BYTES);
            }
        }
        let keys = self.scoped(scope, keys)?;
        // Nothing could find a receipt without keys.
        if !keys.is_empty() {
            self.log.save(keys, receipt)?;
        }
        // Only now, because a gateway repeats a request that has failed.
        if let Some((mut origin, bytes)) = sent {
            self.routing.route_to_team(&mut origin);
            self.ingest.usage().sent_to_model(self.routing.bank_of(&origin), bytes);
        }
        Ok(())
    }

    pub fn find_receipt(&self, scope: &Event, keys: &[u64]) -> ApiResult<ReceiptSearch> {
        let found = self.log.find(&self.scoped(scope, keys)?)?;
        Ok(ReceiptSearch { found, has_author: Some(self.lesson_writer.plan().is_some()) })
    }

    /// Finds the open run of the first key, or else begins one with `first`. Atomic, because the conversations of one
    /// run may reach several gateways at once.
    pub fn join_run(&self, scope: &Event, keys: &[u64], first: Receipt) -> ApiResult<ReceiptSearch> {
        let _joining = self.log.joining.lock();
        let search = self.find_receipt(scope, keys.get(..1).unwrap_or_default())?;
        if let Some(found) = &search.found
            && self.is_open(scope, &found.receipt)?
        {
            return Ok(search);
        }
        self.save_receipt(scope, keys, first)?;
        Ok(ReceiptSearch { found: None, ..search })
    }

    /// The model's latest reply in a named run, unless a step has followed it.
    pub(crate) fn last_answer(&self, origin: &Origin) -> ApiResult<Option<String>> {
        let id = self.as_recorded(Event::new(String::new(), origin.clone(), EventKind::TurnEnd)).origin.run_id();
        self.run_log.with(&id, |file| Ok(file.session().answer.clone()))
    }

    fn is_open(&self, scope: &Event, receipt: &Receipt) -> ApiResult<bool> {
        if receipt.is_closed {
            return Ok(false);
        }
        self.run_log.with(&self.as_recorded(event_of(scope, receipt)).origin.run_id(), |file| {
            let session = file.session();
            let is_over = file.is_ended() && self.ingest.now_ms().saturating_sub(session.touched_ms) >= MAX_PAUSE_MS;
            // The grade may have come through another route.
            Ok(session.outcome.is_none() && !is_over)
        })
    }

    /// No later request may repeat the reply, and its run may be graded where no gateway hears of it.
    fn record_reply(&self, scope: &Event, receipt: &mut Receipt, reply: ModelReply) -> ApiResult<()> {
        let mut event = event_of(scope, receipt);
        match &reply {
            // Only reflection and examples need the words of a run that has no name to be graded by.
            _ if receipt.run == 0
                && !receipt.is_closed
                && self.lesson_writer.plan().is_none()
                && !self.routing.keeps_examples(&event.origin) => {}
            ModelReply::Message { text } => event.said.push(text.clone()),
            ModelReply::Calls { text, notes } => event.said.extend([notes.clone(), text.clone()]),
            ModelReply::Missing => {}
        }
        self.routing.prepare_for_examples(&mut event);
        if let (ModelReply::Calls { .. }, Some(calls)) = (&reply, event.said.last_mut()) {
            *calls = redacted_action(calls);
        }
        let mut event = self.as_recorded(event);
        // The reply's request may wait in the spool.
        logged("replay queued events", self.recorder.replay(Some(&event)));
        self.run_log.with(&event.origin.run_id(), |file| {
            // A gateway that has polled for the reply, or whose script has read the page, could not mask it.
            let calls = receipt.calls.iter_mut().flatten().map(|(_, action)| action);
            for text in event.said.iter_mut().chain(calls) {
                file.session().mask_reply(event.subagent.as_deref(), text);
            }
            let overtaken = receipt.after.map(|chain| file.session().overtaken(event.subagent.as_deref(), chain));
            if !file.exists() || overtaken == Some(Overtaken::ByOwnTurns) {
                return Ok(());
            }
            let run = self.routing.run_key(file.session());
            self.ingest.library().ledger.set_unanswered(&run, reply == ModelReply::Missing)?;
            let is_graded = file.is_ended() && file.session().outcome.is_some();
            let Some(text) = event.said.pop().filter(|_| !is_graded) else { return Ok(()) };
            let is_call = matches!(reply, ModelReply::Calls { .. });
            if !is_call {
                let audience = self.routing.audience(file.session());
                self.ingest.library().note_message(&audience, &text);
            }
            let mut entries = Vec::from_iter(event.said.pop().map(|text| LogEntry::Said { text }));
            if overtaken != Some(Overtaken::ByOtherAnswer) {
                entries.push(LogEntry::Answer { text, is_call });
            } else if !is_call && !file.session().has_just_said(&text) {
                entries.push(LogEntry::Said { text });
            }
            append(file, &event, entries)
        })
    }

    /// A stream may report its tokens after the reply that has ended the run, which stays ended.
    fn record_calls(&self, scope: &Event, receipt: &Receipt, entries: Vec<LogEntry>) -> ApiResult<()> {
        let id = self.as_recorded(event_of(scope, receipt)).origin.run_id();
        let has_ended = self.run_log.with(&id, |file| {
            if !file.exists() {
                return Ok(false);
            }
            let overtaken = receipt.after.map(|chain| file.session().overtaken(receipt.subagent.as_deref(), chain));
            // Another gateway has meanwhile answered the request again.
            if matches!(entries[..], [LogEntry::Unanswered]) && overtaken == Some(Overtaken::ByOwnTurns) {
                return Ok(false);
            }
            file.append_without_reopening(entries)?;
            if file.is_ended() {
                self.counters.index_ended(&id, file.session());
            }
            Ok(file.is_ended())
        })?;
        if has_ended { self.counters.save_final_counts(&id) } else { Ok(()) }
    }

    /// An event with the bank and the texts that the run log would have.
    pub(super) fn as_recorded(&self, mut event: Event) -> Event {
        self.routing.route_to_team(&mut event.origin);
        event.redact();
        event
    }

    /// Removes forgotten lessons from the texts that gateways can add again, and applies retention.
    pub(crate) fn sweep_receipts(&self) -> ApiResult<()> {
        // An erasure leaves no tombstone in a cache, and a node hears of none for a lesson that it has evicted.
        let is_gone = |Quotation { lesson, was_cached }: &Quotation| {
            self.ingest.store().is_forgotten(lesson)
                || *was_cached && self.ingest.catalogue().lesson(lesson).is_ok_and(|it| it.is_none())
        };
        Ok(self.log.sweep(is_gone)?)
    }

    /// Erases the receipts of `sessions`, each with its branch, and the texts that only they were given.
    pub fn erase_sessions(&self, sessions: &[(&str, Option<&str>)], tasks: &[&str]) -> ApiResult<()> {
        Ok(self.log.erase_sessions(sessions, tasks)?)
    }

    /// Erases the texts that match, and the receipts whose session or calls do.
    pub fn erase_matching(&self, matches: impl Fn(&str) -> bool) -> ApiResult<()> {
        Ok(self.log.erase_matching(matches)?)
    }

    /// Stores the text of a reply to a gateway, and gives the reply its id. `entries` are those of the reply.
    pub(super) fn keep_context(&self, event: &Event, reply: &mut EventReply, entries: &[LogEntry]) {
        if event.origin.kind() != RunKind::Gateway {
            return;
        }
        let Some(text) = &reply.context else { return };
        let offered = |entry: &LogEntry| match entry {
            LogEntry::Offer { offer, .. } if offer.was_injected() && offer.event == event.id => vec![offer.lesson],
            LogEntry::Examples { given } => given.ids.clone(),
            _ => Vec::new(),
        };
        let quotation = |lesson| {
            let was_cached = !self.ingest.store().has_lesson(&lesson) && read_lesson(&self.ingest, &lesson).is_some();
            Quotation { lesson, was_cached }
        };
        let quotations = Vec::from_iter(entries.iter().flat_map(offered).map(quotation));
        // Other gateways treat a text that could not be stored like an erased one.
        let keep = |text: &str| {
            let id = text_id(text);
            logged("store the text for a gateway", self.log.keep_text(id, text, &quotations).map_err(Into::into));
            id
        };
        let id = keep(text);
        if reply.standby.is_some()
            && let Some(leading) = reply.leading_text()
        {
            keep(leading);
        }
        reply.context_id = Some(id);
    }

    /// Makes keys differ between banks, so that a token for one bank reaches no other bank's texts.
    fn scoped(&self, scope: &Event, keys: &[u64]) -> ApiResult<Vec<u64>> {
        if keys.len() > MAX_KEYS {
            return Err(ApiError::bad_request(format!("a call may have at most {MAX_KEYS} keys")));
        }
        let bank = self.routing.chosen_bank(&scope.origin)?.map(|bank| bank.id.to_string()).unwrap_or_default();
        let is_confined = scope.origin.confined;
        Ok(keys.iter().map(|key| text_id(&format!("{bank} {is_confined} {key}"))).collect())
    }
}

/// An empty event of the receipt's conversation.
pub(super) fn event_of(scope: &Event, receipt: &Receipt) -> Event {
    let origin = Origin {
        agent: GATEWAY_AGENT.into(),
        session: receipt.session.clone(),
        branch: receipt.branch.clone(),
        project: receipt.project.clone(),
        ..scope.origin.clone()
    };
    Event { subagent: receipt.subagent.clone(), ..Event::new(String::new(), origin, EventKind::TurnEnd) }
}
