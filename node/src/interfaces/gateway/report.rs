//! Turns the new turns of a call into events for the daemon.

use folklore_fixes::step::call_action;
use tokio::time::Instant;

use super::{
    call::Call,
    events::{Batch, PendingText},
    task::SystemTask,
    tracker::Tracker,
};
use crate::{
    conversations::Kind,
    formats::{
        steps,
        turns::{Reply, ToolResult, Turn},
    },
    privacy::sanitize::OperatorText,
};

/// The earlier turns that are recorded when a conversation is first seen in its middle. Learning reads no more.
const MAX_REPLAYED_TURNS: usize = 512;

/// What the daemon does not know of a conversation.
pub(super) struct Unreported {
    pub batch: Batch,
    /// The position of the first turn that is new.
    pub new_from: usize,
    /// Whether the daemon has heard nothing of the conversation.
    pub is_first: bool,
    /// The first prompt, in case the request does not repeat it.
    pub opening: Option<String>,
    /// Whether the turns before `new_from` are known to the daemon, but under another conversation.
    pub is_branch: bool,
    /// Whether the client has dropped turns with added text.
    pub is_compacted: bool,
    /// What is known of the latest reply, if the request only refers to its items.
    pub referenced: Option<Reply>,
}

/// Sends the events. Returns the replies that may have text, each with the position of the turn that would get it.
pub(super) fn send(
    tracker: &Tracker,
    call: &Call<'_>,
    unreported: Unreported,
    deadline: Instant,
) -> Vec<(usize, PendingText)> {
    let Unreported { mut batch, new_from, is_first, opening, is_branch, is_compacted, referenced } = unreported;
    let fresh_from = call.outline.fresh_from();
    let end = call.outline.marks.len();
    let last = end - 1;
    let mut awaited = Vec::new();
    // The daemon's text for the event would go to the turn at `target`.
    let mut report = |batch: &mut Batch, id: String, kind: Kind, target: usize| {
        if target >= fresh_from && call.spot(target).is_some() {
            awaited.push((target, batch.push_awaited(id, kind, call.request.tools.closed_set(), deadline)));
        } else {
            batch.push(id, kind);
        }
    };
    if call.first > 0
        && let Some(text) = opening
    {
        report(&mut batch, call.event_id(0), Kind::Prompt { text: steps::user_text(&text) }, last);
    }
    let task_at = if is_first { call.task_position() } else { 0 };
    let mut system_task = None;
    if is_first
        && !call.begins_with_summary
        && let Some(Turn::Prompt(prompt, _)) = call.turn(task_at)
    {
        let system = call.request.system_text();
        system_task = tracker.templates.lock().task_in(&call.labels.caller(), &system, prompt);
    }
    let event_at = |at: usize| match (call.turn(at)?, &system_task) {
        (Turn::Prompt(prompt, _), Some(SystemTask { task, .. })) if at == task_at => {
            Some(Kind::Prompt { text: format!("{task}\n\n{prompt}").trim().to_owned() })
        }
        (turn, _) => event_of_turn(turn, referenced.as_ref()),
    };
    // The daemon takes the first prompt for the task. It comes again in its place, so that the answer follows it.
    if task_at > 0
        && let Some(task) = event_at(task_at)
    {
        report(&mut batch, format!("{}-task", call.event_id(task_at)), task, task_at);
    }
    let from = if is_first || is_branch { call.first } else { new_from };
    let recent = from.max(end.saturating_sub(MAX_REPLAYED_TURNS));
    // The first turn has the task, so it is kept however long the history is.
    for at in (from..recent).take(1).chain(recent..end) {
        let Some(turn) = call.turn(at) else { continue };
        let Some(kind) = event_at(at) else { continue };
        if let Some(Turn::Reply(reply)) = at.checked_sub(1).and_then(|before| call.turn(before)) {
            let reply = referenced.as_ref().filter(|_| at == fresh_from).unwrap_or(reply);
            batch.add_said(&reply.text);
        }
        if is_branch && !is_first && at < new_from {
            batch.push_inherited(call.event_id(at), kind);
        } else {
            // An earlier turn cannot change, so a briefing that comes late goes to the latest one.
            let is_late_briefing = is_first && at == task_at && at < fresh_from && matches!(turn, Turn::Prompt(..));
            report(&mut batch, call.event_id(at), kind, if is_late_briefing { last } else { at });
        }
    }
    if let Some(failure) = &call.dropped {
        report(&mut batch, format!("{}-dropped", call.event_id(last)), event_of_result(failure, None), last);
    }
    // Examples are for the step that the model is about to take.
    for (event, reply) in batch.events.iter_mut().rev().skip(1) {
        event.not_latest = reply.is_some();
    }
    if is_compacted {
        report(&mut batch, format!("{}-compacted", call.event_id(last)), Kind::Compacted, last);
    }
    // A daemon that has restarted since the first call learns of the operator with the next prompt.
    let is_prompt = |kind: &Kind| matches!(kind, Kind::Prompt { .. });
    if (is_first || batch.events.iter().any(|(event, _)| is_prompt(event.kind())))
        && let Some((event, _)) = batch.events.first_mut()
    {
        // A task is a caller's data, wherever it stands.
        let instructions = system_task.map_or_else(|| call.request.system_text(), |found| found.instructions);
        event.operator = OperatorText::new(&instructions, call.request.tools.definitions());
    }
    tracker.recorder.deliver(batch);
    awaited
}

fn event_of_turn(turn: &Turn, referenced: Option<&Reply>) -> Option<Kind> {
    match turn {
        Turn::Prompt(text, _) => {
            let text = steps::user_text(text);
            (!text.is_empty()).then_some(Kind::Prompt { text })
        }
        Turn::Result(result, _) => Some(event_of_result(result, referenced)),
        Turn::Reply(_) => None,
    }
}

pub(super) fn event_of_result(result: &ToolResult, referenced: Option<&Reply>) -> Kind {
    let call = referenced.and_then(|reply| reply.calls.iter().find(|(id, _)| *id == result.call_id));
    let action = match call {
        Some((_, action)) if result.action.is_empty() => action,
        _ => &result.action,
    };
    Kind::Tool { action: call_action(action), observation: result.observation() }
}
