//! Follows an agent that keeps no history, and writes one new prompt for each step, as browser agents do.
//!
//! Such a prompt quotes the action of the step before. What else is new in it is that action's result.

use std::collections::HashSet;

use super::history::{Mark, hash};
use crate::formats::turns::Reply;

/// A shorter action, or a single word, occurs in another prompt by chance.
const MIN_ACTION_BYTES: usize = 6;
const MAX_ACTION_BYTES: usize = 8 * 1024;

/// The only prompt of a request.
pub(super) struct Prompt {
    /// The hash of the system prompt and the first line, which stay the same from step to step.
    frame: Mark,
    lines: HashSet<Mark>,
    /// With each run of white space as one space.
    text: String,
}

/// A prompt, and the action that answered it.
pub(super) struct Step {
    frame: Mark,
    lines: HashSet<Mark>,
    action: String,
    /// How often the prompt had the action already, such as in an example.
    quotations: usize,
    /// The reply, with the action as its call.
    pub reply: Reply,
    /// The number of turns before the reply.
    pub turns: usize,
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty())
}

fn single_spaced(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

impl Prompt {
    pub fn new(system_prompt: &str, text: &str) -> Self {
        // Digits may be the step's number or the time.
        let first: String = lines(text).next().unwrap_or_default().chars().filter(|it| !it.is_ascii_digit()).collect();
        Self {
            frame: hash("frame", [system_prompt, &first]),
            lines: lines(text).map(|line| hash("line", [line])).collect(),
            text: single_spaced(text),
        }
    }

    /// `None` unless `action`, the first of `reply`, is one that the next prompt can quote.
    pub fn answered(self, reply: &Reply, action: &str, turns: usize) -> Option<Step> {
        if action.is_empty() || action.len() > MAX_ACTION_BYTES {
            return None;
        }
        let mut reply = reply.clone();
        reply.calls = vec![(String::new(), action.to_owned())];
        let action = single_spaced(action);
        let quotations = self.text.matches(&action).count();
        Some(Step { frame: self.frame, lines: self.lines, action, quotations, reply, turns })
    }
}

impl Step {
    /// If `next` can be the following step, the share of this step's lines that it keeps, in millionths.
    ///
    /// Within a named run, it need not quote the action.
    pub fn likeness(&self, next: &Prompt, is_named: bool) -> Option<usize> {
        if self.frame != next.frame || self.lines == next.lines {
            return None;
        }
        let is_distinct = self.action.len() >= MIN_ACTION_BYTES && self.action.contains([' ', '(', '[', '{']);
        let is_quoted = is_distinct && next.text.matches(&self.action).count() > self.quotations;
        if !is_named && !is_quoted {
            return None;
        }
        Some(self.lines.intersection(&next.lines).count() * 1_000_000 / self.lines.len().max(1))
    }

    /// The lines of the next prompt that are new, without the quotation of the action.
    pub fn result(&self, next: &str) -> String {
        let is_new = |line: &&str| !self.lines.contains(&hash("line", [*line]));
        let is_quotation = |line: &&str| single_spaced(line).ends_with(&self.action);
        lines(next).filter(is_new).filter(|line| !is_quotation(line)).collect::<Vec<_>>().join("\n")
    }

    pub fn size_bytes(&self) -> usize {
        self.lines.len() * size_of::<Mark>() + 2 * self.action.len() + self.reply.text.len()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn step(prompt: &str, reply: &str) -> Step {
        let reply = Reply::of(&[json!({"role": "assistant", "content": reply})]);
        Prompt::new("", prompt).answered(&reply, &reply.written_action(), 1).unwrap()
    }

    #[test]
    fn the_next_step_quotes_the_action_and_keeps_the_goal() {
        let next = "# Goal\nRenew the card\nThe click was intercepted\nstep 0: click('31')";
        let likeness = |step: &Step, text: &str| step.likeness(&Prompt::new("", text), false);
        let own = step("# Goal\nRenew the card", "<action>click('31')</action>");
        let other = step("# Goal\nPay the fine", "<action>click('31')</action>");
        assert!(likeness(&own, next) > likeness(&other, next));
        assert_eq!(own.result(next), "The click was intercepted");
        assert_eq!(likeness(&own, "# Goal\nPay the fine"), None);
        assert_eq!(likeness(&own, "Grade this run.\nRenew the card\nstep 0: click('31')"), None);
        let label = step("Review:\nA fine book", "<sentiment>positive</sentiment>");
        assert_eq!(likeness(&label, "Review:\nI am positive that it is dull"), None);
    }
}
