//! Turns the new turns of a call into events for the daemon.

use std::sync::Arc;

use super::{
    call::Call,
    recorder::{Advice, Batch, Recorder, Report},
};
use crate::{
    conversations::Kind,
    formats::{steps, turns::Turn},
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
    pub is_compacted: bool,
}

/// Sends the events. Returns the replies that may have text, each with the position of the turn that would get it.
pub(super) fn send(recorder: &Arc<Recorder>, call: &Call<'_>, unreported: Unreported) -> Vec<(usize, Advice)> {
    let Unreported { mut batch, new_from, is_first, opening, is_branch, is_compacted } = unreported;
    let (fresh_from, end) = (call.outline.fresh_from(), call.outline.marks.len());
    let takes_text = |at: usize| at >= fresh_from && call.spot(at).is_some();
    let mut awaited = Vec::new();
    let mut report = |batch: &mut Batch, id: String, report: Report, target: usize| {
        if takes_text(target) {
            awaited.push((target, batch.ask(id, report, || call.request.closed_toolset())));
        } else {
            batch.tell(id, report);
        }
    };
    if let Some(text) = opening.filter(|_| call.first > 0) {
        report(&mut batch, call.event_id(0), Report(Kind::Prompt { text: steps::user_text(&text) }), end - 1);
    }
    let from = if is_first || is_branch { call.first } else { new_from };
    let recent = from.max(end.saturating_sub(MAX_REPLAYED_TURNS));
    // The task is kept, however long the history is.
    for at in (from..recent).take(1).chain(recent..end) {
        let Some(turn) = call.turn(at) else { continue };
        let Some(event) = Report::of(turn) else { continue };
        if let Some(Turn::Reply(reply)) = at.checked_sub(1).and_then(|before| call.turn(before)) {
            batch.hear(&reply.text);
        }
        if is_branch && !is_first && at < new_from {
            batch.inherit(call.event_id(at), event);
        } else {
            // An earlier turn cannot change, so a briefing that comes late goes to the latest one.
            let is_late_briefing = is_first && at == 0 && at < fresh_from && matches!(turn, Turn::Prompt(..));
            report(&mut batch, call.event_id(at), event, if is_late_briefing { end - 1 } else { at });
        }
    }
    if let Some(failure) = &call.dropped {
        report(&mut batch, format!("{}-dropped", call.event_id(end - 1)), Report::of_result(failure), end - 1);
    }
    if is_compacted {
        report(&mut batch, format!("{}-compacted", call.event_id(end - 1)), Report(Kind::Compacted), end - 1);
    }
    recorder.deliver(batch);
    awaited
}
