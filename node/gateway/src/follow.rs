//! Follows the conversations that pass through the gateway, and places each call in its own.

use std::{sync::Arc, time::Instant};

use super::{
    additions::{self, added_bytes, spots},
    call::{Call, Earlier},
    continuation::Guess,
    conversation::{Conversation, shortened},
    error::NoAnswer,
    events::Channel,
    exchange::Exchange,
    history::{History, Mark, Relation},
    keys::{Keys, ReplyKey},
    labels::Labels,
    report::{self, Report, Unreported},
    request::ModelRequest,
    splice::Spot,
    standby::Agent,
    table::{Anchor, Position, Table},
    tracker::{RECEIPT_WAIT, Tracker},
    traffic::Unread,
};
use folklore_events::{FoundReceipt, MAX_KEYS};
use folklore_formats::turns::{Reply, Turn};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_CONVERSATIONS: usize = 8_192;
/// A request with more turns is not recorded, and gets no new text.
const MAX_TURNS: usize = 8_192;
const MAX_AGENT_PROMPTS: usize = 4_096;

/// What the gateway does with a call.
#[derive(Default)]
pub(crate) struct Treatment {
    pub additions: Vec<(Spot, Arc<str>)>,
    /// `None` if the reply is of no interest.
    pub exchange: Option<Exchange>,
    pub is_task: bool,
    /// Why the call is not recorded, although it gets text.
    pub unread: Option<Unread>,
    /// See [`History::refused_thinking`].
    pub refused_thinking: Option<Mark>,
    /// The call's latest signature, if a refusal of its thinking could be a gateway's fault.
    pub doubtful_thinking: Option<Mark>,
    /// See [`Unfollowed::may_be_refused`].
    pub may_be_refused: bool,
}

impl Treatment {
    /// What becomes of the thinking in a call with this history.
    fn of_thinking(call: &Call<'_>, history: &History) -> Self {
        // The receipts of a message thread or a compacted history may not have all the earlier text.
        let may_lack_text = history.may_lack_text || call.request.is_in_message_thread || call.begins_with_summary;
        // Earlier releases put the text for these turns before their media, or into a program's result.
        let may_have_moved = |at: &usize| call.spot(*at).is_none_or(Spot::is_new_element);
        let may_differ = call.outline.is_signed() && (may_lack_text || history.additions.keys().any(may_have_moved));
        // No gateway adds text to a plain chat.
        let is_doubtful = may_differ && (call.is_followed || call.is_task() || call.has_results());
        Self {
            refused_thinking: history.refused_thinking,
            doubtful_thinking: if is_doubtful { call.outline.signature() } else { None },
            ..Self::default()
        }
    }
}

/// A call that passes as it is.
pub(crate) struct Unfollowed {
    pub reason: Unread,
    /// The call has signed thinking and may lack text that was added to earlier turns, so the provider may refuse it.
    pub may_be_refused: bool,
}

impl From<Unread> for Unfollowed {
    fn from(reason: Unread) -> Self {
        Self { reason, may_be_refused: false }
    }
}

impl Tracker {
    /// Reports a request's new turns, and finds the text for it. One that `only_counts` tokens changes nothing.
    pub async fn follow(
        self: &Arc<Self>,
        request: &ModelRequest<'_>,
        labels: &Labels,
        only_counts: bool,
    ) -> Result<Treatment, Unfollowed> {
        self.recorder.queue.placements.apply(&mut self.table.lock());
        let (earlier, stored) = self.earlier(request, labels).await?;
        let mut call = Call::new(request, labels, earlier);
        if call.outline.marks.is_empty() {
            return Err(Unread::Malformed.into());
        }
        if request.is_too_long || call.outline.marks.len() > MAX_TURNS {
            return self.keep_texts(call, only_counts).await;
        }
        let mut is_read_only = only_counts || labels.is_task == Some(false);
        let mut is_side_call = false;
        if !is_read_only {
            let table = self.table.lock();
            table.find_dropped(&mut call);
            table.find_rebuilt(&mut call);
            is_side_call = table.is_side_call(&call) && !self.is_known_agent(&call);
        }
        // Without a name, it may also be the first step of another agent with the same goal.
        is_read_only |= is_side_call && labels.run.is_some();
        call.is_followed = !is_read_only && !is_side_call && self.is_task(&call);
        let mut guess = None;
        let anchor = match stored {
            Some(found) => Ok(Some(Anchor { found, reply: 0 })),
            None => self.anchor(&call, call.is_followed || is_read_only, &mut guess).await,
        };
        let lacks_texts = anchor.is_err();
        let anchor = anchor.unwrap_or_default();
        if call.may_be_about_a_task() {
            // Unknown calls before a forced one are examples of the answer's form.
            let has_examples = labels.run.is_some() && request.tools.is_forced();
            let is_about_a_task = self.table.lock().has_offered_tools(&call, anchor.as_ref()).unwrap_or(!has_examples);
            call.is_followed &= !is_about_a_task;
        }
        let is_task = call.is_followed;
        let may_be_refused = lacks_texts && call.outline.is_signed();
        let may_be_graded = is_task && (labels.run.is_some() || labels.outcome.is_some());
        if lacks_texts && !may_be_graded {
            let additions = self.standby_spots(&call);
            if additions.is_empty() {
                return Err(Unfollowed { reason: Unread::NoDaemon, may_be_refused });
            }
            return Ok(Treatment { additions, unread: Some(Unread::NoDaemon), ..Treatment::default() });
        }
        // A first call may still turn out to be a task, when its reply has an action.
        let may_become_task = !is_read_only && call.outline.replies.is_empty();
        if !is_task && !may_become_task {
            let position = self.table.lock().locate(&call, anchor.as_ref());
            let additions = spots(&call, &position.history.additions);
            if !only_counts {
                self.receipts.count_sent(added_bytes(&call, &position.history.additions, &additions));
            }
            return Ok(Treatment { additions, ..Treatment::of_thinking(&call, &position.history) });
        }
        let deadline = self.recorder.deadline();
        let is_new = may_be_graded && anchor.is_none() && self.table.lock().closest(&call).is_none();
        let is_joining = is_new && !lacks_texts && labels.run.is_some();
        let channel = if is_joining {
            Some(self.joining_channel(&call))
        } else if is_new && lacks_texts {
            Some(self.provisional_channel(&call, self.placement_of(&call)))
        } else {
            None
        };
        let (mut exchange, unreported, treatment) = self.begin(&call, anchor.as_ref(), channel, lacks_texts);
        if let Some(mut unreported) = unreported {
            let needs_briefing = unreported.is_first || unreported.is_handoff || unreported.is_compacted;
            let mut texts = guess.map(|guess| guess.apply_to(&call, &mut unreported)).unwrap_or_default();
            let Report { batch, awaited, browser } = report::write(self, &call, unreported, deadline);
            texts.extend(awaited);
            self.recorder.deliver(batch);
            exchange.update(|conversation| conversation.browser = Some(browser));
            exchange.await_texts(&call, texts, needs_briefing, deadline).await;
        }
        if is_joining {
            exchange.join_run();
        }
        let mut additions = spots(&call, &exchange.additions);
        if lacks_texts && additions.is_empty() {
            additions = self.standby_spots(&call);
        }
        exchange.added_bytes = added_bytes(&call, &exchange.additions, &additions);
        Ok(Treatment { additions, exchange: Some(exchange), is_task, may_be_refused, ..treatment })
    }

    /// The standby briefing for a task whose own texts are unknown, because the daemon is away.
    fn standby_spots(&self, call: &Call<'_>) -> Vec<(Spot, Arc<str>)> {
        // Signed thinking is valid only after the exact text that it has had.
        if !call.is_followed || call.outline.is_signed() {
            return Vec::new();
        }
        let agent = Agent::of(call, &call.labels.project_or(&self.recorder.settings.project));
        let Some(mut text) = self.recorder.queue.standby.get(&agent) else { return Vec::new() };
        let at = call.task_position();
        additions::place(call, at, &mut text);
        spots(call, &[(at, vec![text])].into())
    }

    /// Gives a call that is too long to follow the texts that its conversation got while it was shorter.
    async fn keep_texts(&self, mut call: Call<'_>, only_counts: bool) -> Result<Treatment, Unfollowed> {
        // The last receipt is that of the reply to the longest request that was followed.
        call.outline.truncate(MAX_TURNS + 1);
        call.compaction.take_if(|(_, at)| *at > MAX_TURNS);
        let no_daemon = Unfollowed { reason: Unread::NoDaemon, may_be_refused: call.outline.is_signed() };
        let anchor = self.anchor(&call, true, &mut None).await.or(Err(no_daemon))?;
        let history = self.table.lock().locate(&call, anchor.as_ref()).history;
        let additions = spots(&call, &history.additions);
        if !only_counts {
            self.recorder.note_unread(call.labels, Unread::TooLong);
            self.receipts.count_sent(added_bytes(&call, &history.additions, &additions));
        }
        // Removing thinking takes memory for every message, also for those beyond the limit.
        let refused_thinking = if call.request.is_too_long { None } else { history.refused_thinking };
        Ok(Treatment { additions, unread: Some(Unread::TooLong), refused_thinking, ..Treatment::default() })
    }

    fn is_known_agent(&self, call: &Call<'_>) -> bool {
        call.agent_prompt().is_some_and(|prompt| self.agent_prompts.lock().contains(&prompt))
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
        let keys = vec![Keys(labels).program(id), Keys(labels).stored(id)];
        match self.receipts.find(keys, self.recorder.deadline()).await {
            Ok(Some(found)) => {
                if let Some(known) = known
                    && let Some(id) = known.conversation
                    && self.table.lock().get(id).is_some_and(|it| it.requests >= found.receipt.number)
                {
                    return Ok((known, None));
                }
                let mut reply = Reply::default();
                reply.calls = found.receipt.calls.clone().unwrap_or_default();
                let earlier = Earlier {
                    reply: Some(reply),
                    has_tools: found.receipt.has_tools,
                    has_program_calls: found.key == 0,
                    ..Earlier::default()
                };
                Ok((earlier, Some(found)))
            }
            Ok(None) => Ok((known.unwrap_or_default(), None)),
            Err(NoAnswer) => Ok((known.ok_or(Unread::NoDaemon)?, None)),
        }
    }

    /// The receipt of the call's latest reply that has one, unless the gateway's memory is enough.
    ///
    /// Sets `guess` if the call's new turns have gone with the search.
    async fn anchor(
        &self,
        call: &Call<'_>,
        may_be_followed: bool,
        guess: &mut Option<Guess>,
    ) -> Result<Option<Anchor>, NoAnswer> {
        let is_signed = call.outline.is_signed();
        let known = self.table.lock().closest(call);
        let lacks_texts = call.conversation.is_none()
            && known.is_some_and(|known| self.table.lock().get(known.id).is_some_and(|it| it.lacks_texts));
        let is_certain = !lacks_texts && known.is_some_and(|known| known.is_certain);
        let is_first = call.outline.replies.is_empty() && call.compaction.is_none();
        if is_first || is_certain || !(may_be_followed || is_signed) {
            return Ok(None);
        }
        let is_extension = known.is_some_and(|known| known.relation == Relation::Extended);
        let mut keys = Keys(call.labels).of_request(&call.outline, !is_extension);
        if let Some((summary, at)) = call.compaction {
            // The summary's turn may also hold the reply that followed it, whose receipt is newer.
            let has_reply =
                matches!(call.turn(at), Some(Turn::Reply(it)) if !it.calls.is_empty() || !it.text.is_empty());
            let newer = keys.partition_point(|key| key.at > at || (key.at == at && has_reply));
            keys.insert(newer, ReplyKey { key: Keys(call.labels).compaction(summary), at });
            keys.truncate(MAX_KEYS);
        }
        let mut deadline = self.recorder.deadline();
        if is_signed {
            deadline = deadline.max(tokio::time::Instant::now() + RECEIPT_WAIT);
        }
        let goes_on = known.is_none_or(|known| matches!(known.relation, Relation::Extended | Relation::Continued));
        let found = if goes_on && self.can_guess(call) {
            let (found, sent) = self.find_and_report(call, &keys, deadline).await;
            *guess = Some(sent);
            found
        } else {
            self.receipts.find(keys.iter().map(|it| it.key).collect(), deadline).await
        };
        match found {
            Ok(Some(found)) => {
                if lacks_texts
                    && call.is_followed
                    && let Some(known) = known
                {
                    self.table.lock().remove(known.id);
                }
                Ok(keys.get(found.key).map(|key| Anchor { reply: key.at, found }))
            }
            Err(NoAnswer) if known.is_none() || lacks_texts => Err(NoAnswer),
            Ok(None) | Err(NoAnswer) => Ok(None),
        }
    }

    /// Makes the call the latest of its conversation. Returns what the daemon must be told, if it is a task.
    ///
    /// A new conversation of a named run comes with its `channel`.
    fn begin(
        self: &Arc<Self>,
        call: &Call<'_>,
        anchor: Option<&Anchor>,
        channel: Option<Channel>,
        lacks_texts: bool,
    ) -> (Exchange, Option<Unreported>, Treatment) {
        let mut table = self.table.lock();
        let request = table.next_id();
        let position = table.locate(call, anchor);
        let continued = match position.known {
            Some(id) if !position.is_branch => table.remove(id).map(|conversation| (id, conversation)),
            _ => None,
        };
        let (id, mut conversation) = match continued {
            Some(continued) => continued,
            None => (request, self.new_conversation(&mut table, request, call, anchor, channel, &position)),
        };
        let Position { history, new_from, earlier_requests, is_branch, is_compacted, .. } = position;
        let has_new_turns = new_from != history.marks.len() || call.dropped.is_some();
        if has_new_turns {
            conversation.is_ended = false;
            conversation.has_outcome = false;
            conversation.is_closed = false;
        }
        let treatment = Treatment::of_thinking(call, &history);
        conversation.history = history;
        conversation.latest_request = request;
        conversation.requests = earlier_requests + 1;
        conversation.touched = Instant::now();
        conversation.has_tools |= call.request.offers_tools() || anchor.is_some_and(|it| it.found.receipt.has_tools);
        conversation.answer = None;
        conversation.open_call = None;
        conversation.model = (call.request.api.provider().into(), call.request.model.clone());
        conversation.lacks_texts = lacks_texts;
        let mut unreported = None;
        if call.is_followed {
            let is_first = !conversation.is_reported && !anchor.is_some_and(|it| it.found.receipt.is_reported);
            conversation.is_reported = true;
            let agent = call.agent_hash();
            // The receipt of an earlier release does not name the agent, and then a change is not known.
            let is_handoff = conversation.agent.replace(agent) != Some(agent) && !is_first;
            let opening = conversation.opening.take();
            let batch = conversation.channel.batch();
            let referenced = referenced_reply(call, &conversation, anchor);
            let browser = conversation.browser.clone();
            unreported = Some(Unreported {
                batch,
                browser,
                new_from,
                is_first,
                is_handoff,
                opening,
                is_branch,
                is_compacted,
                referenced,
                lacks_texts,
            });
        } else if let Some(Turn::Prompt(text, _)) = call.turn(0) {
            conversation.opening = Some(shortened(call.prompt.as_ref().map_or(text, |prompt| &prompt.parts.rest)));
        }
        let exchange = Exchange::new(self.clone(), id, &conversation, call);
        table.insert(id, conversation);
        (exchange, unreported, treatment)
    }

    /// Creates the state of a conversation that the table lacks, and makes room for it.
    fn new_conversation(
        &self,
        table: &mut Table,
        id: u64,
        call: &Call<'_>,
        anchor: Option<&Anchor>,
        channel: Option<Channel>,
        position: &Position,
    ) -> Conversation {
        let parent = position.known.and_then(|known| table.get(known));
        let mut conversation = if let Some(parent) = parent {
            Conversation::new(call.labels, parent.channel.fork(), parent.is_reported)
        } else if let Some(anchor) = anchor {
            Conversation::from_receipt(call.labels, &self.recorder.scope, &anchor.found.receipt)
        } else {
            Conversation::new(call.labels, channel.unwrap_or_else(|| self.recorder.open(call.labels, id)), false)
        };
        let is_same_run =
            call.labels.run.is_some() && parent.is_some_and(|it| it.labels.run == call.labels.run && !it.is_closed);
        if position.is_branch && is_same_run {
            conversation.channel.subagent = Some(self.recorder.unique_name(id));
        } else if position.is_branch {
            conversation.channel.subagent = None;
            conversation.channel.origin.branch = Some(self.recorder.unique_name(id));
        }
        conversation.opening_turns = call.outline.marks.len();
        if table.len() >= MAX_CONVERSATIONS {
            self.evict(table);
        }
        conversation
    }
}

/// The call's latest reply, if the client has only referred to its items. A receipt has its calls, but not its text.
fn referenced_reply(call: &Call<'_>, conversation: &Conversation, anchor: Option<&Anchor>) -> Option<Reply> {
    let Turn::Reply(repeated) = call.turn(call.outline.replies.last()?.at)? else { return None };
    if !repeated.has_references {
        return None;
    }
    let mut seen = conversation.stored.iter().filter_map(|stored| stored.reply.as_ref());
    if let Some(reply) = seen.rfind(|reply| reply.item_id == repeated.item_id) {
        return Some(reply.clone());
    }
    let mut reply = repeated.clone();
    reply.calls = anchor?.found.receipt.calls.clone()?;
    Some(reply)
}
