//! Turns the new turns of a call into events for the daemon.

use std::cell::LazyCell;

use folklore_api::Approver;
use folklore_events::{EventKind, PromptParts, rejected_observation};
use folklore_fixes::step::call_action;
use folklore_formats::{
    steps,
    turns::{Reply, ToolResult, Turn},
};
use folklore_privacy::{PromptAndTools, is_local_work};
use tokio::time::Instant;

use super::{
    browsing::Browser,
    call::Call,
    events::{Batch, PendingText},
    reply_form::ReplyForm,
    tracker::Tracker,
};
use crate::system_messages::SystemTask;

/// The earlier turns that are recorded when a conversation is first seen in its middle. Learning reads no more.
const MAX_REPLAYED_TURNS: usize = 512;

/// What the daemon does not know of a conversation.
pub(crate) struct Unreported {
    pub batch: Batch,
    pub browser: Option<Browser>,
    /// The position of the first turn that is new.
    pub new_from: usize,
    /// Whether the daemon has heard nothing of the conversation.
    pub is_first: bool,
    /// Whether another agent may have made the request, or the same one with other tools.
    pub is_handoff: bool,
    /// The first prompt, in case the request does not repeat it.
    pub opening: Option<String>,
    /// Whether the turns before `new_from` are known to the daemon, but under another conversation.
    pub is_branch: bool,
    /// Whether the client has dropped turns with added text.
    pub is_compacted: bool,
    /// What is known of the latest reply, if the request only refers to its items.
    pub referenced: Option<Reply>,
    /// Whether earlier added text is unknown, so that no new text may join it.
    pub lacks_texts: bool,
}

impl Unreported {
    /// The turns from `new_from` on, in a conversation that simply goes on.
    pub fn continued(batch: Batch, new_from: usize) -> Self {
        Self {
            batch,
            browser: None,
            new_from,
            is_first: false,
            is_handoff: false,
            opening: None,
            is_branch: false,
            is_compacted: false,
            referenced: None,
            lacks_texts: false,
        }
    }
}

/// The events of a call, which are yet to be delivered.
pub(crate) struct Report {
    pub batch: Batch,
    /// The replies that may have text, each with the position of the turn that would get it.
    pub awaited: Vec<(usize, PendingText)>,
    /// The page that the agent now has before it.
    pub browser: Browser,
}

pub(crate) fn write(tracker: &Tracker, call: &Call<'_>, unreported: Unreported, deadline: Instant) -> Report {
    let Unreported {
        mut batch,
        browser,
        new_from,
        is_first,
        is_handoff,
        opening,
        is_branch,
        is_compacted,
        referenced,
        lacks_texts,
    } = unreported;
    let fresh_from = call.outline.fresh_from();
    let end = call.outline.marks.len();
    let last = end - 1;
    let mut awaited = Vec::new();
    let tools = LazyCell::new(|| call.request.tools.closed_set());
    // The daemon's text for the event would go to the turn at `target`.
    let mut report = |batch: &mut Batch, id: String, kind: EventKind, target: usize| {
        if !lacks_texts && target >= fresh_from && call.spot(target).is_some() {
            awaited.push((target, batch.push_awaited(id, kind, Vec::clone(&tools), deadline)));
        } else {
            batch.push(id, kind);
        }
    };
    if call.first > 0
        && let Some(text) = opening
    {
        // A browser's first page may be blank.
        let goal = if call.ends_with_page() { folklore_events::goal(&text) } else { None };
        let text = goal.unwrap_or_else(|| steps::user_text(&text));
        report(&mut batch, call.event_id(0), EventKind::Prompt { text }, last);
    }
    let task_at = if is_first { call.task_position() } else { 0 };
    let mut system_task = None;
    if is_first
        && !call.begins_with_summary
        && let Some(Turn::Prompt(prompt, _)) = call.turn(task_at)
    {
        let system = call.request.system_text();
        let prompt = call.prompt.as_ref().map_or(prompt, |only| &only.parts.rest);
        system_task = tracker.system_messages.task_in(&call.labels.caller(), &system, prompt);
    }
    let from = if is_first || is_branch { call.first } else { new_from };
    let mut reader = TurnReader {
        call,
        browser: browser.unwrap_or_else(|| Browser::before(call, from)),
        referenced: referenced.as_ref(),
        task_at,
        system_task: system_task.as_ref(),
    };
    // The daemon takes the first prompt for the task. It comes again in its place, so that the answer follows it.
    if task_at > 0
        && let Some(task) = reader.clone().events(task_at).into_iter().next()
    {
        report(&mut batch, format!("{}-task", call.event_id(task_at)), task, task_at);
    }
    let recent = from.max(end.saturating_sub(MAX_REPLAYED_TURNS));
    // The first turn has the task, so it is kept however long the history is.
    for at in (from..recent).take(1).chain(recent..end) {
        let earlier = reader.browser.clone();
        let events = reader.events(at);
        if !events.is_empty()
            && let Some(reply) = reader.reply_before(at)
        {
            let reply = referenced.as_ref().filter(|_| at == fresh_from).unwrap_or(reply);
            batch.add_said(&reply.text);
        }
        // The screenshot of a page shows nothing that its text lacks.
        if let (Some(Turn::Prompt(_, place)), [EventKind::Prompt { .. }]) = (call.turn(at), &events[..]) {
            batch.attachments = call.request.attachments(*place);
        }
        batch.is_parallel = reader.is_further_result(at);
        batch.rejected_by = reader.rejected_by(at);
        for (kind, suffix) in events.into_iter().zip(["", "-page"]) {
            let id = call.event_id(at) + suffix;
            batch.password_fields = reader.browser.new_password_fields(&earlier);
            if is_branch && !is_first && at < new_from {
                batch.push_inherited(id, kind);
            } else {
                // An earlier turn cannot change, so a briefing that comes late goes to the latest one.
                let is_late = is_first && at == task_at && at < fresh_from && matches!(kind, EventKind::Prompt { .. });
                report(&mut batch, id, kind, if is_late { last } else { at });
            }
        }
    }
    if let Some(failure) = &call.dropped {
        report(&mut batch, format!("{}-dropped", call.event_id(last)), event_of_result(failure), last);
    }
    // Examples are for the step that the model is about to take.
    for (event, reply) in batch.events.iter_mut().rev().skip(1) {
        event.not_latest = reply.is_some();
    }
    if is_compacted {
        report(&mut batch, format!("{}-compacted", call.event_id(last)), EventKind::Compacted, last);
    }
    // A daemon that has restarted since the first call learns of the operator with the next prompt.
    let is_prompt = |kind: &EventKind| matches!(kind, EventKind::Prompt { .. });
    let operator = || {
        // A task is a caller's data, wherever it stands.
        let instructions = reader.system_task.map_or_else(|| call.request.system_text(), |it| it.instructions.clone());
        let operator = PromptAndTools::new(&instructions, call.request.tools.definitions());
        let operator = PromptAndTools::with_agent_name(operator, call.labels.agent.as_deref());
        PromptAndTools::with_answer_schema(operator, call.request.answer_schema())
    };
    if (is_first || batch.events.iter().any(|(event, _)| is_prompt(event.kind())))
        && let Some((event, _)) = batch.events.first_mut()
    {
        event.operator = operator();
    }
    if is_handoff && let Some((event, _)) = batch.events.iter_mut().find(|(_, reply)| reply.is_some()) {
        event.handoff = operator().map(Box::new);
    }
    Report { batch, awaited, browser: reader.browser }
}

/// Reads a call's turns as events, in their order.
#[derive(Clone)]
struct TurnReader<'a> {
    call: &'a Call<'a>,
    browser: Browser,
    referenced: Option<&'a Reply>,
    task_at: usize,
    system_task: Option<&'a SystemTask>,
}

impl TurnReader<'_> {
    fn reply_before(&self, at: usize) -> Option<&Reply> {
        match self.call.turn(at.checked_sub(1)?)? {
            Turn::Reply(reply) => Some(reply),
            Turn::Prompt(..) | Turn::Result(..) => None,
        }
    }

    /// Whether a turn is the result of a call, and so is the turn before it.
    fn is_further_result(&self, at: usize) -> bool {
        let is_result = |at| matches!(self.call.turn(at), Some(Turn::Result(..)));
        is_result(at) && at.checked_sub(1).is_some_and(is_result)
    }

    fn rejected_by(&self, at: usize) -> Option<Approver> {
        let Some(Turn::Result(result, _)) = self.call.turn(at) else { return None };
        self.call.labels.rejections.approver_of(result, at >= self.call.outline.fresh_from())
    }

    /// One event, or none. A prompt that shows a page has a second one for the page.
    fn events(&mut self, at: usize) -> Vec<EventKind> {
        match self.call.turn(at) {
            Some(Turn::Prompt(prompt, _)) => self.of_prompt(at, prompt),
            Some(Turn::Result(result, _)) => vec![self.of_result(result, self.rejected_by(at).is_some())],
            _ => Vec::new(),
        }
    }

    fn of_prompt(&mut self, at: usize, prompt: &str) -> Vec<EventKind> {
        let parts = match &self.call.prompt {
            Some(only) if at == 0 => only.parts.clone(),
            _ => PromptParts::of(prompt),
        };
        if parts.page.is_some()
            && at > self.task_at
            && let Some(form) = self.reply_before(at).map(ReplyForm::of).filter(|form| !form.action.is_empty())
        {
            return vec![self.browser.step(&call_action(&form.action), parts)];
        }
        let mut events = Vec::new();
        let text = match self.system_task {
            Some(SystemTask { task, .. }) if at == self.task_at => {
                format!("{task}\n\n{}", parts.rest).trim().to_owned()
            }
            _ => parts.task(),
        };
        if !text.is_empty() {
            events.push(EventKind::Prompt { text });
        }
        if parts.page.is_some() {
            events.push(self.browser.step("", PromptParts { rest: String::new(), ..parts }));
        }
        events
    }

    fn of_result(&mut self, result: &ToolResult, is_rejected: bool) -> EventKind {
        let call = self.referenced.and_then(|reply| reply.calls.iter().find(|(id, _)| *id == result.call_id));
        let action = match call {
            Some((_, action)) if result.action.is_empty() => action,
            _ => &result.action,
        };
        let parts = match &self.call.prompt {
            _ if is_rejected => PromptParts { page: None, rest: rejected_observation(&result.observation()) },
            Some(next) if !self.call.is_retry => {
                PromptParts { page: next.parts.page.clone(), rest: result.observation() }
            }
            // A test's output or a file may quote a page, and means the same each time.
            _ if !result.call_id.is_empty() && is_local_work(action) => {
                PromptParts { page: None, rest: result.observation() }
            }
            _ => PromptParts::of(&result.observation()),
        };
        self.browser.step(&call_action(action), parts)
    }
}

pub(crate) fn event_of_result(result: &ToolResult) -> EventKind {
    EventKind::Tool { action: call_action(&result.action), observation: result.observation() }
}
