//! Finds the commands that prose names without backticks, so that they are judged as commands and not as English.

use std::ops::Range;

use folklore_privacy::{among, is_function_word, pieces};

use super::advice::with_whole_commands;

/// The words of a program and its subcommands that may precede the first option.
const MAX_LEADING_WORDS: usize = 6;
/// Verbs that introduce a command and are no part of it.
const INTRODUCTIONS: &str = "run ran running use using try pass add call prefer";
/// Words of grammar that start the object of a verb.
const OBJECTS: &str = "the a an it every only";
const RUNS: &str = "run ran running execute";
/// The values of a setting that is written as `name: value`.
const SWITCHES: &str = "true false yes no off";
const PUNCTUATION: [char; 5] = ['.', ',', ';', ':', '!'];

/// `text` with backticks around each command that has none.
pub(super) fn quoted(text: &str) -> String {
    let mut lines = Vec::new();
    for line in with_whole_commands(text).lines() {
        let is_code = line.starts_with("+ ") || line.starts_with("$ ");
        let mut parts = Vec::new();
        for (index, part) in line.split('`').enumerate() {
            parts.push(if is_code || index % 2 == 1 { part.to_owned() } else { quoted_prose(part) });
        }
        lines.push(parts.join("`"));
    }
    lines.join("\n")
}

fn quoted_prose(prose: &str) -> String {
    let words: Vec<&str> = prose.split(' ').collect();
    let mut parts = Vec::new();
    let mut done = 0;
    while let Some(command) = first_command(&words[done..]) {
        let before = &words[done..done + command.start];
        let text = words[done..][command.clone()].join(" ");
        // A dot by itself is a path.
        let code = if text.ends_with(" .") { &text } else { text.strip_suffix(PUNCTUATION).unwrap_or(&text) };
        parts.extend(before.iter().map(|word| (*word).to_owned()));
        parts.push(format!("`{code}`{}", &text[code.len()..]));
        done += command.end;
    }
    parts.extend(words[done..].iter().map(|word| (*word).to_owned()));
    parts.join(" ")
}

/// The first command or setting among `words`.
fn first_command(words: &[&str]) -> Option<Range<usize>> {
    (0..words.len()).find_map(|at| command_around(words, at))
}

/// A command shows itself by an option, an assignment, two keywords of SQL, or by following "run".
fn command_around(words: &[&str], at: usize) -> Option<Range<usize>> {
    let word = words[at];
    let next = words.get(at + 1).copied().unwrap_or_default();
    let follows_run = at > 0 && among(words[at - 1], RUNS) && may_lead(word) && word.is_ascii();
    if is_option(word) {
        let leading = words[..at].iter().rev().take(MAX_LEADING_WORDS).take_while(|word| may_lead(word)).count();
        Some(at - leading..end_of_command(words, at))
    } else if follows_run || is_keyword(word) && is_keyword(next) {
        Some(at..end_of_command(words, at))
    } else if word.ends_with(':') && among(next.trim_end_matches(PUNCTUATION), SWITCHES) {
        let is_name = pieces(word).count() > 1;
        is_name.then_some(at..at + 2)
    } else if is_assignment(word) && is_assignment(next) && !ends_clause(word) {
        // The operands of a program, as in `dd if=A of=B`.
        let leading = usize::from(at > 0 && may_lead(words[at - 1]));
        Some(at - leading..end_of_command(words, at))
    } else {
        is_assignment(word).then_some(at..at + 1)
    }
}

fn end_of_command(words: &[&str], start: usize) -> usize {
    let is_outside = |at: &usize| ends_clause(words[at - 1]) || !continues(words[*at], words.get(at + 1).copied());
    (start + 1..words.len()).find(is_outside).unwrap_or(words.len())
}

fn is_option(word: &str) -> bool {
    word.starts_with('-') && word.trim_start_matches('-').starts_with(|c: char| c.is_ascii_alphabetic())
}

fn is_assignment(word: &str) -> bool {
    word.contains('=') && !word.starts_with('=')
}

fn is_keyword(word: &str) -> bool {
    word.len() > 3 && word.bytes().all(|b| b.is_ascii_uppercase())
}

fn ends_clause(word: &str) -> bool {
    word.len() > 1 && word.ends_with(PUNCTUATION)
}

/// Whether a word can be a program, a subcommand or an operand. A sentence's first word has a capital and cannot.
fn may_lead(word: &str) -> bool {
    let is_capitalised = word.starts_with(char::is_uppercase) && word.chars().all(char::is_alphabetic);
    !word.is_empty() && !is_capitalised && !ends_clause(word) && !is_function_word(word) && !among(word, INTRODUCTIONS)
}

/// Whether `word` still belongs to the command before it.
fn continues(word: &str, next: Option<&str>) -> bool {
    let is_plain = |word: &str| word.trim_end_matches(PUNCTUATION).bytes().all(|b| b.is_ascii_lowercase());
    let is_object = |word: &str| is_plain(word) && !is_function_word(word) || among(word, OBJECTS);
    // The command may be the subject of the sentence, as in "… fixes the build".
    let is_verb = is_plain(word) && word.ends_with('s') && next.is_some_and(is_object);
    let is_english = is_verb || is_plain(word) && is_function_word(word.trim_end_matches(PUNCTUATION));
    !word.is_empty() && word.is_ascii() && !is_english
}
