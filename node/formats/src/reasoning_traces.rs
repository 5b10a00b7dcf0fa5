//! Corpora of reasoning traces: rows that each hold a question, a model's reasoning and its answer.
//!
//! A row has these as fields, or as a conversation. Conversations are detected as chat logs, so they need `--format`.

mod correctness;

use folklore_fixes::tags::REASONING_TRACE;
use folklore_store::run::MAX_STEP_TEXT_BYTES;

use super::{chat::Role, prelude::*};

pub(super) const FORMAT: Format = Format {
    name: "reasoning-traces",
    shape: "{question | problem, reasoning | generations, answer?}, or with --format {messages}; a run each",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.any(QUESTION) && item.any(REASONING)),
    read: Read::Several(parse),
};

const QUESTION: &[&str] = &["question", "problem", "prompt", "input"];
const REASONING: &[&str] = &[
    "reasoning",
    "reasoning_content",
    "thinking",
    "thinking_trajectories",
    "deepseek_reasoning",
    "deepseek_thinking_trajectory",
    "generations",
];
const ANSWER: &[&str] = &["deepseek_solution", "deepseek_attempt", "response", "output", "solution", "answer"];
const THINK_TAGS: [(&str, &str); 2] = [("<think>", "</think>"), ("<|begin_of_thought|>", "<|end_of_thought|>")];
/// Reasoning is split into steps of about this size, because a longer text would lose its middle.
const STEP_BYTES: usize = 4 * 1024;
/// A sentence or an answer is split at this size, so that it fits into any step.
const MAX_PIECE_BYTES: usize = MAX_STEP_TEXT_BYTES - STEP_BYTES;

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let row: Value = decode(bytes)?;
    let messages = unwrapped(field(&row, &["messages", "conversations", "input"]));
    let message = |role| list(&messages).iter().find(|message| Role::of(message) == Some(role));
    let user = message(Role::User).unwrap_or(&Value::Null);
    let samples = REASONING.iter().map(|name| list(&row[name]).len()).max().unwrap_or_default();
    let sample = correctness::best_sample(&row, samples);
    // A conversation beside the samples may repeat the first, which is then a wrong one.
    let assistant = if sample == 0 { message(Role::Assistant) } else { None };
    let content = |message: &Value| text_of(field(message, &["content", "value"]));
    let question = Some(content(user)).filter(|text| !text.is_empty()).unwrap_or_else(|| first_text(&row, QUESTION, 0));
    let mut reply = match assistant {
        Some(message) => [first_text(message, REASONING, 0), content(message)],
        None => [first_text(&row, REASONING, sample), first_text(&row, ANSWER, sample)],
    };
    // Some corpora state the reasoning mode in this field, as `on` or `high`.
    if reply[0].chars().all(|c| c.is_ascii_alphabetic()) {
        reply[0].clear();
    }
    if question.trim().is_empty() {
        return Err("it has no question".into());
    }
    let (reasoning, answer) = separate(&reply);
    let mut steps = thoughts(reasoning);
    if steps.is_empty() {
        return Err("it has no reasoning".into());
    }
    steps.extend(pieces(answer).map(Step::message));
    let agent = string(&row, &["model", "generator"]).to_owned();
    let mut run = Run { agent, tags: vec![REASONING_TRACE.to_owned()], ..new_run(question, steps) };
    match correctness::outcome(&row, sample) {
        Ok(outcome) => run.outcome = outcome,
        Err(error) => parts.skip("label", ItemError::BadLabel(error)),
    }
    parts.run(id(field(&row, &["id", "uuid"])).map(|id| format!("session {id}")).unwrap_or_default(), run);
    Ok(())
}

/// The first of these fields that has a text. Of several samples, the one at index `sample` counts.
fn first_text(row: &Value, names: &[&str], sample: usize) -> String {
    let values = names.iter().map(|name| list(&row[name])).filter_map(|all| all.get(sample).or(all.first()));
    values.map(text_of).find(|text| !text.trim().is_empty()).unwrap_or_default()
}

/// The reasoning and the answer. Either text may hold both, divided by a tag. A lone answer is a worked solution.
fn separate([reasoning, answer]: &[String; 2]) -> (&str, &str) {
    let (text, answer) = if reasoning.is_empty() { (answer.trim(), "") } else { (reasoning.trim(), answer.trim()) };
    let tagged = THINK_TAGS.iter().find_map(|(open, close)| {
        let (thought, rest) = text.split_once(close)?;
        Some((thought.trim_start_matches(open), rest.trim()))
    });
    match tagged {
        Some((thought, rest)) if thought.trim().is_empty() => (rest, answer),
        Some((thought, rest)) => (thought, if rest.is_empty() { answer } else { rest }),
        None => (text, answer),
    }
}

fn thoughts(reasoning: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for sentence in reasoning.trim().split_inclusive(['\n', '.', '。']).flat_map(pieces) {
        match steps.last_mut() {
            Some(step) if continues(&step.think, sentence) => {
                step.think.push_str(sentence);
            }
            _ => steps.push(Step { think: sentence.to_owned(), ..Step::default() }),
        }
    }
    steps
}

/// Whether a sentence goes into the step that has this thought so far.
fn continues(thought: &str, sentence: &str) -> bool {
    // A full stop without a space after it is part of a number or a name.
    let is_inside_word = thought.ends_with('.') && !sentence.starts_with(char::is_whitespace);
    thought.len() < STEP_BYTES || (is_inside_word && thought.len() + sentence.len() <= MAX_STEP_TEXT_BYTES)
}

/// Splits a text into pieces of at most [`MAX_PIECE_BYTES`], between lines or words if it has any.
fn pieces(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let mut end = text.len();
        if end > MAX_PIECE_BYTES {
            let head = (0..=MAX_PIECE_BYTES).rev().find_map(|at| text.get(..at))?;
            end = head.rfind('\n').or_else(|| head.rfind(' ')).map_or(head.len(), |at| at + 1);
        }
        let (piece, rest) = text.split_at(end);
        text = rest;
        (!piece.is_empty()).then_some(piece)
    })
}
