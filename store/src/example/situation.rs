//! What an agent has before it when it acts: the latest prompt, its last two actions, and hashes of the rest.

use folklore_fixes::{
    failure,
    step::{StepKind, message_action},
};
use folklore_protocol::{LessonDraft, canonical::single_spaced};
use serde::de::IgnoredAny;

use super::{
    action_text,
    hidden::{Hidden, hash},
};
use crate::{
    run::{Step, elide, one_line},
    search::index::tokens::tokenize,
};

/// A longer prompt loses its middle.
const MAX_PROMPT_BYTES: usize = 8_000;
const ACTIONS: usize = 2;
const KEY_PREFIX: &str = "example:";
const GROUP_PREFIX: &str = "examples-";
/// Letters that no stemmer changes.
const TERM_ALPHABET: &[u8; 16] = b"bcfghjkmnpqrtvwx";
const TERM_LETTERS: usize = 10;
const THINKING_TAGS: [(&str, &str); 5] = [
    ("<think>", "</think>"),
    ("<thinking>", "</thinking>"),
    ("<thought>", "</thought>"),
    ("<reasoning>", "</reasoning>"),
    ("[THINK]", "[/THINK]"),
];

/// A hash of a situation that ignores case and spacing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SituationKey(pub(crate) u64);

impl SituationKey {
    /// The key as a lesson's tag.
    pub fn tag(self) -> String {
        format!("{KEY_PREFIX}{:016x}", self.0)
    }

    /// Reads a [tag](Self::tag).
    pub fn in_tags(tags: &[String]) -> Option<Self> {
        tags.iter().find_map(|tag| u64::from_str_radix(tag.strip_prefix(KEY_PREFIX)?, 16).ok()).map(Self)
    }

    /// The index of the shard, among `count`, that has all answers to the situation.
    pub fn shard(self, count: usize) -> usize {
        (self.0 % count.max(1) as u64) as usize
    }
}

/// A point in a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Situation {
    /// The task, or a later prompt.
    pub prompt: String,
    /// The start of each action, on one line. The latest is last.
    pub actions: Vec<String>,
    /// What the texts do not show.
    pub hidden: Hidden,
}

impl Situation {
    /// The start of a run.
    pub fn new(task: &str) -> Self {
        let mut situation = Self::default();
        situation.set_prompt(task);
        situation
    }

    fn set_prompt(&mut self, prompt: &str) {
        self.prompt = elide(self.hidden.take_attachments(prompt.trim()), MAX_PROMPT_BYTES);
    }

    /// A situation from its parts.
    pub fn after<'a>(actions: impl IntoIterator<Item = &'a str>, prompt: &str) -> Self {
        let mut situation = Self::new(prompt);
        for action in actions {
            situation.push(action);
        }
        situation
    }

    /// A stored example's situation without its template.
    pub(crate) fn indexed(lesson: &LessonDraft) -> Self {
        Self::after(lesson.applies_when.lines(), &lesson.task)
    }

    /// The situation after all of `steps`. Only the last few are analysed.
    pub fn at_end(task: &str, steps: &[Step]) -> Self {
        let actions: Vec<usize> =
            (0..steps.len()).rev().filter(|at| is_action(&steps[*at])).take(ACTIONS + 1).collect();
        let start = actions.get(ACTIONS).copied().unwrap_or(0);
        let last_call = actions.iter().find(|at| steps[**at].words().is_none());
        let mut situation = Self::new(task);
        steps[..start].iter().filter_map(prompt_of).for_each(|prompt| situation.set_prompt(prompt));
        for (at, step) in steps.iter().enumerate().skip(start) {
            situation.pass(step, actions.contains(&at), last_call.is_none_or(|last| at >= *last));
        }
        situation
    }

    /// Moves past a step. Returns whether its action counts, which a failed call does not.
    pub fn advance(&mut self, step: &Step) -> bool {
        let counts = is_action(step);
        self.pass(step, counts, true);
        counts
    }

    /// The hash of a call's result is left out unless it `may_last`, because a later call replaces it.
    fn pass(&mut self, step: &Step, counts: bool, may_last: bool) {
        match step.words().map(without_thinking) {
            Some(words) if counts => {
                match prompt_of(step).filter(|_| !is_sentence(words)) {
                    // A program that replies to a first answer may be asking again about the task.
                    Some(_) if self.actions.is_empty() => self.hidden.note_result(&self.prompt),
                    Some(repeated) if repeated == self.prompt && self.actions.len() < ACTIONS => {}
                    _ => self.hidden.result = 0,
                }
                self.push(&message_action(words));
            }
            None if counts => {
                self.push(&step.action);
                if may_last {
                    self.hidden.note_result(&step.observation);
                }
            }
            // What the agent sees before it has acted, such as its first page.
            None if step.action.is_empty() && !step.observation.is_empty() && self.actions.is_empty() => {
                self.hidden.note_result(&step.observation);
            }
            _ => {}
        }
        if let Some(prompt) = prompt_of(step) {
            self.set_prompt(prompt);
        }
    }

    fn push(&mut self, action: &str) {
        if self.actions.len() == ACTIONS {
            self.actions.remove(0);
        }
        self.actions.push(one_line(action));
    }

    /// The same situation with each of its texts rewritten.
    pub fn map(&self, mut rewrite: impl FnMut(&str) -> String) -> Self {
        let actions: Vec<String> = self.actions.iter().map(|action| rewrite(action)).collect();
        Self { hidden: self.hidden, ..Self::after(actions.iter().map(String::as_str), &rewrite(&self.prompt)) }
    }

    /// Identifies the situation. Keys are stored, so this must never change.
    pub fn key(&self) -> SituationKey {
        let fold = |text: &String| single_spaced(text).to_lowercase();
        let lines: Vec<String> = self.actions.iter().chain([&self.prompt]).map(fold).chain(self.hidden.tag()).collect();
        SituationKey(hash(&lines.join("\n")))
    }

    /// Names the situations that can be compared: those after a call of one tool, or those after no call. Otherwise an
    /// agent that has just called a tool would be shown that call again.
    pub fn group(&self) -> String {
        let call = self.actions.last().filter(|action| StepKind::of(action) == StepKind::Call);
        let tool = call.and_then(|call| call.split([' ', '(', '[']).next()).unwrap_or_default();
        format!("{GROUP_PREFIX}{:016x}", hash(tool))
    }

    /// Whether a lesson's domain is the name of a [group](Self::group).
    pub fn is_group(domain: &str) -> bool {
        domain.starts_with(GROUP_PREFIX)
    }

    /// The action `age` steps before the latest.
    pub(super) fn action(&self, age: usize) -> Option<&str> {
        self.actions.iter().rev().nth(age).map(|action| action_text(action))
    }

    /// What the vector index embeds.
    pub(crate) fn search_text(&self) -> String {
        format!("{}\n{}", self.action(0).unwrap_or_default(), self.prompt)
    }

    /// What BM25 indexes. Each term is hashed with its field and group, so that examples share no term with lessons.
    pub(crate) fn search_terms(&self) -> String {
        let words = |text: &str| tokenize(text).into_iter().map(|token| token.term);
        let mut terms: Vec<String> = words(&self.prompt).collect();
        if let Some(latest) = self.action(0) {
            terms.extend(words(latest).map(|word| format!("latest {word}")));
            terms.push(format!("actions {}", self.actions.join("\n")));
        }
        let group = self.group();
        let mut text = String::new();
        for term in terms {
            let bits = hash(&format!("{group} {term}"));
            text.extend((0..TERM_LETTERS).map(|at| char::from(TERM_ALPHABET[(bits >> (4 * at)) as usize % 16])));
            text.push(' ');
        }
        text
    }
}

/// The tool's name, if `text` begins with a structured call: `name {"argument":"value"}`.
pub fn called_tool(text: &str) -> Option<&str> {
    let (name, arguments) = text.split_once(' ')?;
    let is_name = !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "_-.".contains(it));
    let is_json =
        || matches!(serde_json::Deserializer::from_str(arguments).into_iter::<IgnoredAny>().next(), Some(Ok(_)));
    (is_name && arguments.starts_with('{') && is_json()).then_some(name)
}

/// A message without the reasoning that a model has written before it.
pub fn without_thinking(message: &str) -> &str {
    for (opening, closing) in THINKING_TAGS {
        match message.split_once(closing) {
            Some((thinking, answer)) if thinking.trim_start().starts_with(opening) => return answer.trim(),
            // A chat template has written the opening tag. A tag after a space or a quote is only mentioned.
            Some((thinking, answer)) if !thinking.contains(opening) && !thinking.ends_with([' ', '`', '"', '\'']) => {
                return answer.trim();
            }
            None if message.trim_start().starts_with(opening) => return "",
            _ => {}
        }
    }
    message
}

/// Whether a message has the punctuation of speech, unlike a label, a record or code.
pub fn is_sentence(message: &str) -> bool {
    let is_record = message.starts_with(['{', '[', '<']) || message.contains("```");
    let ends_sentence = |word: &str| word.ends_with(['.', '!', '?', '。', '！', '？', '؟', '।']);
    !is_record && message.split_whitespace().any(ends_sentence)
}

/// Whether a step is a call that did not fail.
fn is_right_call(step: &Step) -> bool {
    step.is_call() && !step.status().is_failure() && failure(&step.action, &step.observation).is_none()
}

fn is_action(step: &Step) -> bool {
    step.words().map_or_else(|| is_right_call(step), |words| !words.is_empty())
}

fn prompt_of(step: &Step) -> Option<&str> {
    (step.is_message() && !step.observation.trim().is_empty()).then_some(step.observation.as_str())
}
