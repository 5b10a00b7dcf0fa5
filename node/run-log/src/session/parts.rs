//! Relates the parts of a run that several gateways or nodes have seen.
//!
//! A gateway's event id is `[SUBAGENT-]CHAIN[-SUFFIX]`, where the chain is the hash of all turns so far.

use folklore_events::NameHash;
use folklore_scripts::is_inner;

use super::Session;

/// What was recorded after a request, before its reply arrived.
#[derive(PartialEq, Eq)]
pub enum Overtaken {
    No,
    /// By later turns of its conversation, which have repeated the reply.
    ByOwnTurns,
    /// By the answer of a later conversation of its run.
    ByOtherAnswer,
}

/// An id's subagent, and the rest.
fn split(id: &str) -> (Option<&str>, &str) {
    match id.split_once('-') {
        Some((subagent, rest)) if subagent.contains('.') => (Some(subagent), rest),
        _ => (None, id),
    }
}

fn end_mark(id: &str, message: &str) -> NameHash {
    NameHash::of(&format!("\0continues {} {message}", split(id).1))
}

impl Session {
    /// `chain` is that of the request's last turn.
    pub fn overtaken(&self, subagent: Option<&str>, chain: u64) -> Overtaken {
        let chain = format!("{chain:016x}");
        let mut overtaken = Overtaken::No;
        for (owner, rest) in self.recorded.iter().rev().map(|id| split(id)) {
            if owner == subagent && rest.starts_with(&chain) {
                return overtaken;
            } else if owner == subagent {
                overtaken = Overtaken::ByOwnTurns;
            } else if overtaken == Overtaken::No && self.answer.is_some() {
                overtaken = Overtaken::ByOtherAnswer;
            }
        }
        Overtaken::No
    }

    /// The latest reply, unless it has calls.
    pub fn final_message(&self) -> Option<&str> {
        self.answer.as_deref().filter(|answer| self.said.iter().rev().any(|(_, said)| said == answer))
    }

    /// Another node's part of the run has this mark if it has the same task.
    pub fn opening_mark(&self) -> NameHash {
        NameHash::of(&format!("\0opens {}", self.recorded.front().map_or("", |id| split(id).1)))
    }

    /// Another node's part has this mark if it repeats all turns of this one, and goes on.
    pub fn continuation_mark(&self) -> NameHash {
        end_mark(self.recorded.back().map_or("", String::as_str), self.final_message().unwrap_or_default())
    }

    pub fn has_mark(&self, mark: NameHash) -> bool {
        // A script's calls have no events, so the event of its own step stands for the steps up to the last of them.
        let inner = Vec::from_iter(self.numbered_steps().filter(|(.., step)| is_inner(step)).map(|(n, ..)| n));
        let steps_after_events = (0..=self.steps).rev().filter(|steps| !inner.contains(&steps.saturating_add(1)));
        let mut continued = self.recorded.iter().rev().zip(steps_after_events).skip(1);
        mark == self.opening_mark()
            || continued.any(|(id, steps)| {
                let messages = self.said.iter().filter(|(before, _)| *before == steps).map(|(_, text)| text.as_str());
                messages.chain([""]).any(|message| end_mark(id, message) == mark)
            })
    }
}
