//! Follows an agent that keeps no history, and writes one new prompt for each step, as browser agents do.
//!
//! Such a prompt quotes the reply of the step before. What else is new in it is the result of that reply's action.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use super::{
    history::Mark,
    reply_form::{ReplyForm, first_action},
};
use folklore_events::{PromptParts, errors, hash};
use folklore_formats::turns::Reply;
use folklore_protocol::canonical::single_spaced;

/// A shorter text, or a single word, occurs in another prompt by chance.
const MIN_QUOTE_BYTES: usize = 6;
const MAX_QUOTES: usize = 8;
const MAX_ACTION_BYTES: usize = 8 * 1024;

/// The only prompt of a request.
pub(crate) struct Prompt {
    /// The mark of its turn.
    pub mark: Mark,
    /// The hashes of the system prompt and of the first line, which stay the same from step to step.
    frame: Frame,
    pub parts: PromptParts,
    /// The first line of its goal. The rest of that section may be a history that grows.
    goal: Option<String>,
    /// The lines around the page.
    lines: HashSet<Mark>,
    /// The text around the page, with each run of white space as one space.
    text: String,
}

#[derive(PartialEq, Eq)]
struct Frame {
    system_prompt: Mark,
    first_line: Mark,
}

/// A part of a reply that later prompts may repeat.
#[derive(Clone)]
struct Quote {
    text: String,
    /// How often the reply's own prompt had it already, such as in an example.
    count: usize,
}

/// A prompt, and the reply to it.
pub(crate) struct Step {
    pub prompt: Arc<Prompt>,
    /// The reply, with the action as its only call.
    pub reply: Reply,
    /// The number of turns before the reply.
    pub turns: usize,
    /// Whether it has followed another step, so that the agent is known to keep no history.
    pub is_later: bool,
    quotes: Vec<Quote>,
    /// The quotes of the latest reply that this step's prompt has repeated.
    accepted: Vec<Quote>,
    repeats_action: bool,
}

/// How surely a prompt follows a step, from the weakest evidence to the strongest.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Link {
    SameRunName,
    /// It has the goal and the earlier history, so the program has rejected the step's reply.
    SameHistory,
    QuotesReply,
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty())
}

fn without_digits(text: &str) -> String {
    text.replace(|it: char| it.is_ascii_digit(), "")
}

impl Prompt {
    pub fn new(system_prompt: &str, text: &str, mark: Mark) -> Self {
        let parts = PromptParts::of(text);
        // Digits may be the step's number or the time.
        let first = without_digits(lines(&parts.rest).next().unwrap_or_default());
        Self {
            mark,
            frame: Frame { system_prompt: hash("system", [system_prompt]), first_line: hash("line", [first.as_str()]) },
            goal: folklore_events::goal(&parts.rest).and_then(|goal| lines(&goal).next().map(single_spaced)),
            lines: lines(&parts.rest).map(|line| hash("line", [line])).collect(),
            text: single_spaced(&parts.rest),
            parts,
        }
    }

    pub fn has_page(&self) -> bool {
        self.parts.page.is_some()
    }

    /// `None` unless the reply is a browser agent's, whose first page may be blank.
    pub fn form_of(&self, reply: &Reply) -> Option<ReplyForm> {
        if self.has_page() {
            return Some(ReplyForm::of(reply));
        }
        self.goal.as_ref().and_then(|_| ReplyForm::with_listed_actions(reply))
    }

    fn quotes_any(&self, quotes: &[Quote]) -> bool {
        quotes.iter().any(|quote| self.text.matches(&quote.text).count() > quote.count)
    }
}

impl Step {
    /// `None` if no further step can follow. `before` is the step that led to `prompt`.
    pub fn new(prompt: Arc<Prompt>, reply: &Reply, turns: usize, before: Option<&Self>) -> Option<Self> {
        let mut reply = reply.clone();
        let (action, notes) = match prompt.form_of(&reply) {
            Some(ReplyForm { notes, action }) => {
                reply.text.clone_from(&notes);
                (action, notes)
            }
            None => (first_action(&reply), String::new()),
        };
        let may_be_malformed = prompt.has_page() || before.is_some();
        if action.len() > MAX_ACTION_BYTES || (action.is_empty() && !may_be_malformed) {
            return None;
        }
        let is_distinct =
            |text: &String| text.len() >= MIN_QUOTE_BYTES && (text.contains([' ', '(', '[', '{']) || !text.is_ascii());
        let texts = [action.as_str()].into_iter().chain(lines(&notes)).map(single_spaced).filter(is_distinct);
        let quote = |text: String| Quote { count: prompt.text.matches(&text).count(), text };
        let quotes = texts.take(MAX_QUOTES).map(quote).collect();
        let accepted = before.map(|it| if prompt.quotes_any(&it.quotes) { &it.quotes } else { &it.accepted });
        Some(Self {
            repeats_action: before.is_some_and(|before| before.action() == action),
            accepted: accepted.cloned().unwrap_or_default(),
            is_later: before.is_some(),
            reply: with_action(reply, action),
            prompt,
            turns,
            quotes,
        })
    }

    pub fn action(&self) -> &str {
        self.reply.calls.first().map_or("", |(_, action)| action)
    }

    /// If `next` can be the following step: why, and the share of this step's lines that it keeps, in millionths.
    pub fn likeness(&self, next: &Prompt, is_named: bool) -> Option<(Link, usize)> {
        let own = &self.prompt;
        let is_on_page = own.has_page() || next.has_page();
        if own.frame != next.frame || (is_on_page && !is_named && own.goal != next.goal) {
            return None;
        }
        let is_malformed_start = self.action().is_empty() && self.accepted.is_empty();
        let link = if next.quotes_any(&self.quotes) {
            Link::QuotesReply
        } else if is_on_page && own.goal.is_some() && (is_malformed_start || next.quotes_any(&self.accepted)) {
            Link::SameHistory
        } else if is_named && (is_on_page || (own.lines != next.lines && !self.action().is_empty())) {
            Link::SameRunName
        } else {
            return None;
        };
        Some((link, own.lines.intersection(&next.lines).count() * 1_000_000 / own.lines.len().max(1)))
    }

    /// Whether `other` is a call that a browser agent's program makes beside its steps, such as to judge the run.
    pub fn is_accompanied_by(&self, other: &Prompt) -> bool {
        let own = &self.prompt;
        if !own.has_page() || own.frame == other.frame || (self.action().is_empty() && !self.is_later) {
            return false;
        }
        let has_goal = own.goal.as_ref().is_some_and(|goal| other.text.contains(goal));
        let is_other_prompt = own.frame.first_line != other.frame.first_line
            || self.quotes.iter().any(|it| other.text.contains(&it.text));
        has_goal && is_other_prompt
    }

    /// The lines around the next prompt's page that are new, without the quotation of the reply.
    pub fn result(&self, next: &Prompt) -> String {
        let mut new = new_lines(&self.prompt.parts.rest, &next.parts.rest);
        let new_set: HashSet<&str> = new.iter().copied().collect();
        // Two errors in a row have most of their lines in common.
        let is_current = |error: &&str| self.repeats_action || lines(error).any(|line| new_set.contains(line));
        let error = if next.has_page() { errors(&next.parts.rest).find(is_current) } else { None };
        let action = single_spaced(self.action());
        let known: HashSet<&str> = lines(&self.reply.text).chain(error.into_iter().flat_map(lines)).collect();
        new.retain(|line| !known.contains(line) && (action.is_empty() || !single_spaced(line).ends_with(&action)));
        if next.has_page() {
            let earlier_tags = lines(&self.prompt.parts.rest).filter_map(leading_tag).collect();
            new.retain(|line| !is_bookkeeping(line, &earlier_tags));
        }
        error.into_iter().chain(new).collect::<Vec<_>>().join("\n")
    }

    /// Without the page, which its conversation counts.
    pub fn size_bytes(&self) -> usize {
        let prompt = &self.prompt;
        prompt.lines.len() * size_of::<Mark>() + 2 * (prompt.text.len() + self.action().len() + self.reply.text.len())
    }
}

fn leading_tag(line: &str) -> Option<&str> {
    line.split_inclusive('>').next().filter(|tag| tag.starts_with('<'))
}

/// Whether a line is a heading, a bare tag, or an element that each prompt has, such as the step's number.
fn is_bookkeeping(line: &str, earlier_tags: &HashSet<&str>) -> bool {
    match leading_tag(line) {
        Some(tag) => tag == line || (line != without_digits(line) && earlier_tags.contains(tag)),
        None => line.starts_with('#'),
    }
}

/// The reply with `action` as its only call.
pub(crate) fn with_action(mut reply: Reply, action: String) -> Reply {
    reply.calls = vec![(String::new(), action)];
    reply
}

/// The lines that `after` has more often than `before`. A history may report the same result twice.
fn new_lines<'a>(before: &'a str, after: &'a str) -> Vec<&'a str> {
    let mut unmatched: HashMap<&str, usize> = HashMap::new();
    for line in lines(before) {
        *unmatched.entry(line).or_default() += 1;
    }
    let mut new = Vec::new();
    for line in lines(after) {
        match unmatched.get_mut(line) {
            Some(count) if *count > 0 => *count -= 1,
            _ => new.push(line),
        }
    }
    new
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn prompt(text: &str) -> Prompt {
        Prompt::new("", text, 0)
    }

    fn step(text: &str, reply: &str) -> Step {
        let reply = Reply::of(&[json!({"role": "assistant", "content": reply})]);
        Step::new(prompt(text).into(), &reply, 1, None).unwrap()
    }

    #[test]
    fn the_next_step_quotes_the_action_and_keeps_the_goal() {
        let next = "# Goal\nRenew the card\nThe click was intercepted\nstep 0: click('31')";
        let likeness = |step: &Step, text: &str| step.likeness(&prompt(text), false);
        let own = step("# Goal\nRenew the card", "<action>click('31')</action>");
        let other = step("# Goal\nPay the fine", "<action>click('31')</action>");
        assert!(likeness(&own, next) > likeness(&other, next));
        assert_eq!(own.result(&prompt(next)), "The click was intercepted");
        assert_eq!(likeness(&own, "# Goal\nPay the fine"), None);
        assert_eq!(likeness(&own, "Grade this run.\nRenew the card\nstep 0: click('31')"), None);
        let label = step("Review:\nA fine book", "<sentiment>positive</sentiment>");
        assert_eq!(likeness(&label, "Review:\nI am positive that it is dull"), None);
    }
}
