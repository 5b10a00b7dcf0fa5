//! Follows the conversations that pass through the gateway, and places each call in its own.

use std::{sync::Arc, time::Instant};

use super::{
    call::{Call, Earlier},
    conversations::{Conversations, RECEIPT_WAIT},
    exchange::{self, Exchange},
    history::{Additions, Relation},
    keys::Keys,
    labels::Labels,
    receipts::NoAnswer,
    report::{self, Unreported},
    request::ModelRequest,
    splice::Spot,
    table::{Anchor, Conversation, Position, Table},
    traffic::Unread,
};
use crate::{
    conversations::receipts::FoundReceipt,
    formats::turns::{Reply, Turn},
};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_CONVERSATIONS: usize = 8_192;
/// A request with more turns passes through unread.
const MAX_TURNS: usize = 8_192;
const MAX_AGENT_PROMPTS: usize = 4_096;
/// A prompt that is rebuilt at each step gets the first text that was added, and this many of the latest.
const REPEATED_TEXTS: usize = 3;

/// What the gateway does with a call.
#[derive(Default)]
pub(super) struct Treatment {
    pub additions: Vec<(Spot, Arc<str>)>,
    /// `None` if the reply is of no interest.
    pub exchange: Option<Exchange>,
    pub is_task: bool,
}

/// A call that passes as it is.
pub(super) struct Unfollowed {
    pub reason: Unread,
    /// Whether it has signed thinking, and may lack text that was added before.
    pub may_be_refused: bool,
}

impl From<Unread> for Unfollowed {
    fn from(reason: Unread) -> Self {
        Self { reason, may_be_refused: false }
    }
}

impl Conversations {
    /// Reports a request's new turns, and finds the text for it. One that `only_counts` tokens changes nothing.
    pub async fn follow(
        self: &Arc<Self>,
        request: &ModelRequest<'_>,
        labels: &Labels,
        only_counts: bool,
    ) -> Result<Treatment, Unfollowed> {
        let (earlier, stored) = self.earlier(request, labels).await?;
        let mut call = Call::new(request, labels, earlier);
        if call.outline.marks.is_empty() {
            return Err(Unread::Malformed.into());
        }
        if call.outline.marks.len() > MAX_TURNS {
            return Err(Unread::TooLong.into());
        }
        let is_read_only = only_counts || labels.is_task == Some(false);
        if !is_read_only {
            let table = self.table.lock();
            table.find_dropped(&mut call);
            table.find_rebuilt(&mut call);
        }
        call.is_followed = !is_read_only && self.is_task(&call);
        let anchor = match stored {
            Some(found) => Some(Anchor { found, reply: 0 }),
            None => self.anchor(&call, call.is_followed || is_read_only).await?,
        };
        if call.may_be_about_a_task() && self.table.lock().has_offered_tools(&call, anchor.as_ref()) != Some(false) {
            call.is_followed = false;
        }
        let is_task = call.is_followed;
        // A first call may still turn out to be a task, when its reply has an action.
        let may_become_task = !is_read_only && call.outline.replies.is_empty();
        if !is_task && !may_become_task {
            let position = self.table.lock().locate(&call, anchor.as_ref());
            return Ok(Treatment { additions: spots(&call, &position.history.additions), ..Treatment::default() });
        }
        let (mut exchange, unreported) = self.begin(&call, anchor.as_ref(), is_task);
        if let Some(unreported) = unreported {
            exchange.await_advice(report::send(&self.recorder, &call, unreported)).await;
        }
        let additions = spots(&call, &exchange.additions);
        exchange.prompt = call.prompt;
        Ok(Treatment { additions, exchange: Some(exchange), is_task })
    }

    fn is_task(&self, call: &Call<'_>) -> bool {
        let Some(prompt) = call.agent_prompt() else { return call.is_task() };
        let mut known = self.agent_prompts.lock();
        if call.has_written_actions() {
            if known.len() >= MAX_AGENT_PROMPTS {
                known.clear();
            }
            known.insert(prompt);
        }
        call.is_task() || known.contains(&prompt)
    }

    /// The response that a request continues at the model's server, and its receipt if it came from one.
    async fn earlier(
        &self,
        request: &ModelRequest<'_>,
        labels: &Labels,
    ) -> Result<(Earlier, Option<FoundReceipt>), Unread> {
        let Some(id) = &request.continues else { return Ok(Default::default()) };
        let known = self.table.lock().stored_response(id, labels);
        // A server's conversation keeps its id, so another gateway may have seen a later reply under it.
        if request.thread.is_none()
            && let Some(known) = known
        {
            return Ok((known, None));
        }
        match self.receipts.find(vec![Keys(labels).stored(id)], self.recorder.deadline()).await {
            Ok(Some(found)) => {
                let mut reply = Reply::default();
                reply.calls = found.receipt.calls.clone().unwrap_or_default();
                let number = |it: &Earlier| Some(self.table.lock().open.get(&it.owner?)?.number);
                match known.filter(|it| number(it) >= Some(found.receipt.number)) {
                    Some(known) => Ok((known, None)),
                    None => Ok((Earlier { reply: Some(reply), ..Earlier::default() }, Some(found))),
                }
            }
            Ok(None) => Ok((known.unwrap_or_default(), None)),
            Err(NoAnswer) => Ok((known.ok_or(Unread::NoDaemon)?, None)),
        }
    }

    /// The receipt of the call's latest reply that has one, unless the gateway's memory is enough.
    async fn anchor(&self, call: &Call<'_>, may_be_followed: bool) -> Result<Option<Anchor>, Unfollowed> {
        let is_signed = call.outline.is_signed();
        let known = self.table.lock().relation(call);
        let is_certain = matches!(known, Some((_, true)));
        if call.outline.replies.is_empty() || is_certain || !(may_be_followed || is_signed) {
            return Ok(None);
        }
        let keys = Keys(call.labels).of_request(&call.outline, !matches!(known, Some((Relation::Extended, _))));
        let mut deadline = self.recorder.deadline();
        if is_signed {
            deadline = deadline.max(tokio::time::Instant::now() + RECEIPT_WAIT);
        }
        match self.receipts.find(keys.iter().map(|it| it.key).collect(), deadline).await {
            Ok(found) => Ok(found.and_then(|found| Some(Anchor { reply: keys.get(found.key)?.at, found }))),
            Err(NoAnswer) if known.is_some() => Ok(None),
            Err(NoAnswer) => Err(Unfollowed { reason: Unread::NoDaemon, may_be_refused: is_signed }),
        }
    }

    /// Makes the call the latest of its conversation. Returns what the daemon must be told, if it is a task.
    fn begin(
        self: &Arc<Self>,
        call: &Call<'_>,
        anchor: Option<&Anchor>,
        is_task: bool,
    ) -> (Exchange, Option<Unreported>) {
        let mut table = self.table.lock();
        table.requests += 1;
        let request = table.requests;
        let position = table.locate(call, anchor);
        let (id, mut conversation) = self.take_conversation(&mut table, call, anchor, &position);
        let Position { history, new_from, number, is_branch, is_compacted, .. } = position;
        conversation.is_ended &= new_from == history.marks.len() && call.dropped.is_none();
        conversation.has_outcome &= conversation.is_ended;
        conversation.history = history;
        conversation.latest_request = request;
        conversation.number = number + 1;
        conversation.touched = Instant::now();
        conversation.has_tools |= call.request.offers_tools() || anchor.is_some_and(|it| it.found.receipt.has_tools);
        conversation.answer = None;
        conversation.open_call = None;
        conversation.model = (call.request.api.provider().into(), call.request.model.clone());
        let mut unreported = None;
        if is_task {
            let is_first = !conversation.is_reported && !anchor.is_some_and(|it| it.found.receipt.is_reported);
            conversation.is_reported = true;
            let opening = conversation.opening.take();
            let batch = conversation.channel.batch();
            unreported = Some(Unreported { batch, new_from, is_first, opening, is_branch, is_compacted });
        } else if let Some(Turn::Prompt(text, _)) = call.turn(0) {
            conversation.opening = Some(exchange::shortened(text));
        }
        let exchange = Exchange::new(self.clone(), id, &conversation, call);
        table.open.insert(id, conversation);
        (exchange, unreported)
    }

    /// Takes the call's conversation out of the table, or makes room for a new one.
    fn take_conversation(
        &self,
        table: &mut Table,
        call: &Call<'_>,
        anchor: Option<&Anchor>,
        position: &Position,
    ) -> (u64, Conversation) {
        if !position.is_branch
            && let Some(continued) = position.known.and_then(|id| table.open.remove_entry(&id))
        {
            return continued;
        }
        let origin = match (position.known, anchor) {
            (Some(id), _) => table.open.get(&id).map(|it| {
                let origin = &it.channel.origin;
                (origin.session.clone(), origin.branch.clone(), origin.project.clone(), it.is_reported)
            }),
            (_, Some(Anchor { found: FoundReceipt { receipt: it, .. }, .. })) => {
                Some((it.session.clone(), it.branch.clone(), it.project.clone(), it.is_reported))
            }
            _ => None,
        };
        if table.open.len() >= MAX_CONVERSATIONS {
            self.evict(table);
        }
        let mut conversation = match origin {
            Some((session, branch, project, is_reported)) => {
                let branch = if position.is_branch { Some(self.recorder.unique_name(table.requests)) } else { branch };
                Conversation::new(call.labels, self.recorder.join(session, branch, project), is_reported)
            }
            None => Conversation::new(call.labels, self.recorder.open(call.labels, table.requests), false),
        };
        conversation.opening_turns = call.outline.marks.len();
        (table.requests, conversation)
    }
}

/// The places in the request for the texts of its conversation.
fn spots(call: &Call<'_>, additions: &Additions) -> Vec<(Spot, Arc<str>)> {
    let mut spots = Vec::new();
    for (at, texts) in additions {
        if let Some(spot) = call.spot(*at) {
            spots.extend(texts.iter().map(|added| (spot, added.text.clone())));
        }
    }
    if call.is_rebuilt() && spots.len() > 1 + REPEATED_TEXTS {
        spots.drain(1..spots.len() - REPEATED_TEXTS);
    }
    spots
}
