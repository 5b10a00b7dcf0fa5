//! Recognises text that a model copied from its instructions, left as a template, or made up.

use std::sync::LazyLock;

use folklore_store::run::Run;
use regex::Regex;

use super::{
    prompt::{EXAMPLE_WORDS, INSTRUCTIONS},
    trace::succeeded,
};

/// This many consecutive words from the instructions are a copy.
const COPIED_WORDS: usize = 7;
/// A shorter field is a copy only as a whole, and with at least this many words.
const MIN_COPIED_WORDS: usize = 3;

/// Whether a field of an answer is a placeholder. Words that `runs` contain are not suspect.
pub(super) fn is_placeholder(text: &str, runs: &[&Run]) -> bool {
    static PROMPTS: LazyLock<String> = LazyLock::new(|| words(&INSTRUCTIONS.join(" ")).join(" "));
    static TEMPLATE: LazyLock<Regex> = LazyLock::new(|| {
        let names = "title|content|string|text|reason|lesson|placeholder|todo|tbd|(applies|not)[ _]when";
        pattern(&format!(r"^(<[^<>]*>|\[[^\[\]]*\]|[.…]+|(lesson |your |the )?({names})( here| [0-9])?\.?)$"))
    });
    static LENGTH_HINT: LazyLock<Regex> = LazyLock::new(|| pattern("at most ([0-9]+) characters"));

    let text = text.trim().to_lowercase();
    let is_foreign = |phrase: &str| !runs.iter().any(|run| mentions(run, phrase));
    let own = words(&text);
    let mut phrases = own.windows(own.len().clamp(MIN_COPIED_WORDS, COPIED_WORDS)).map(|phrase| phrase.join(" "));
    TEMPLATE.is_match(&text)
        || LENGTH_HINT.captures(&text).is_some_and(|hint| is_foreign(&hint[1]))
        || own.iter().any(|word| EXAMPLE_WORDS.contains(&word.as_str()) && is_foreign(word))
        || phrases.any(|phrase| PROMPTS.contains(&phrase) && is_foreign(&phrase))
}

/// A long option such as `--force` that `text` names although a run succeeded and none shows it.
pub(super) fn invented_option<'a>(text: &'a str, runs: &[&Run]) -> Option<&'a str> {
    static OPTION: LazyLock<Regex> = LazyLock::new(|| pattern(r"\B--[a-z][a-z0-9-]+"));
    // After failures alone, any remedy is a suggestion that the runs cannot show.
    if !runs.iter().any(|run| succeeded(run)) {
        return None;
    }
    let is_shown = |option: &str| runs.iter().flat_map(|run| texts(run)).any(|text| text.contains(option));
    OPTION.find_iter(text).map(|found| found.as_str()).find(|option| !is_shown(option))
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

fn words(text: &str) -> Vec<String> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

fn mentions(run: &Run, phrase: &str) -> bool {
    texts(run).any(|text| words(text).join(" ").contains(phrase))
}

fn texts(run: &Run) -> impl Iterator<Item = &String> {
    run.steps.iter().flat_map(|step| [&step.think, &step.action, &step.observation]).chain([&run.task])
}
