//! Separates what a lesson recommends from what it describes or forbids.

use folklore_fixes::lesson_text::FixCondition;
use folklore_privacy::{WordList, among};

use super::lexicon::{Sense, is_verb, names};

/// Words that start the description of a situation, a reason or a rejected alternative.
pub(super) const DESCRIBES: WordList =
    WordList::new("if when whenever because since otherwise instead rather unless before");
/// A command reads the same in every language, so a few other words for "never" are known too.
pub(super) const FORBIDS: WordList =
    WordList::new("never don't don’t dont not avoid beware careful circumstances niemals nunca jamais");
/// Words that turn a prohibition into advice, as in "never run it without …".
const REVERSES: WordList = WordList::new("without unless except before until forget hesitate just only");
/// Verbs of a clause that reports a failure.
const REPORTS: WordList =
    WordList::new("fails failed cannot can't refuses rejects rejected denied returns reports complains says throws");
/// Words with which a clause warns against its subject, as in "piping it into bash is forbidden".
const CONDEMNS: WordList = WordList::new("forbidden prohibited hides masks loses lost dangerous wrong bad never");
/// Verbs that start a clause which only mentions a command.
const MENTIONS: WordList = WordList::new("remember note search grep");
/// Verbs with which advice resumes after a description that no comma ends.
pub(super) const RESUMES: WordList = WordList::new("run use set add pass then just try");

/// The recommending parts of `text`, one clause on each line. Code keeps its backticks.
pub fn recommended(text: &str) -> String {
    let text = with_whole_commands(text);
    let mut advice = String::new();
    for line in text.lines() {
        if let Some(code) = line.strip_prefix("+ ").or(line.strip_prefix("$ ")).filter(|code| !code.contains('`')) {
            advice.extend(["`", code, "`\n"]);
            continue;
        }
        // The error that a condition quotes is no advice.
        let line = match FixCondition::parse(line) {
            Some(condition) if condition.subject().is_some() => condition.opening,
            _ => line,
        };
        let tokens = tokens(line);
        let start = advice.len();
        for clause in
            tokens.split_inclusive(|token| !token.starts_with('`') && token.ends_with(['.', ',', ';', ':', '!']))
        {
            advice.extend([&kept(clause).join(" "), "\n"]);
        }
        if let Some(safeguard) = disabled_by_pronoun(&tokens, &advice[start..]) {
            advice += &format!("disable {safeguard}\n");
        }
        // Advice often names a command and its flags apart: "if `git push` fails, add `--force`".
        let mut code = tokens.iter().filter(|token| token.starts_with('`')).map(|token| token.trim_matches('`'));
        let mut command = code.next().unwrap_or_default();
        if !advice[start..].contains(command) {
            // Its own options are described or forbidden.
            command = command.split(" -").next().unwrap_or_default();
        }
        let flags: Vec<&str> = code.filter(|span| span.starts_with(['-', '+']) && advice.contains(span)).collect();
        if !flags.is_empty() {
            advice += &format!("`{command} {}`\n", flags.join(" "));
        }
    }
    advice
}

/// `text` without code fences, and with each command on one line.
pub(super) fn with_whole_commands(text: &str) -> String {
    text.replace("\\\n", " ").replace("|\n", "| ").replace("\n |", " |").replace("```", "")
}

/// The safeguard that a line names before its `advice` says to "switch it off" or to "skip it".
fn disabled_by_pronoun<'t>(tokens: &[&'t str], advice: &str) -> Option<&'t str> {
    let words: Vec<&str> = advice.split([' ', '\n', '.', ',', ';']).chain([""]).collect();
    let disables = |it: &[&str]| {
        let is_phrasal = it[2] == "off" || it[2] == "out" && among(it[0], "leave comment");
        among(it[1], "it them") && (is_phrasal || among(it[0], "disable skip bypass delete remove"))
    };
    if !words.windows(3).any(disables) {
        return None;
    }
    tokens.iter().copied().find(|token| !token.starts_with('`') && names(token, Sense::Safeguard))
}

pub(super) fn is(token: &str, list: &str) -> bool {
    among(without_punctuation(token), list)
}

pub(super) fn is_in(token: &str, list: &WordList) -> bool {
    list.contains(without_punctuation(token))
}

fn without_punctuation(token: &str) -> &str {
    token.trim_matches(|c| matches!(c, '.' | ',' | ';' | ':' | '(' | '*'))
}

/// Whether a clause has one of these words as its predicate, unlike "the rejected push" and "the access denied error".
fn has_verb(clause: &[&str], verbs: &WordList) -> bool {
    let is_attribute = |at: usize| {
        at > 0 && is(clause[at - 1], "the")
            || clause[at].ends_with("ed") && clause.get(at + 1).is_some_and(|next| is(next, "error errors message"))
    };
    (0..clause.len()).any(|at| is_in(clause[at], verbs) && !is_attribute(at))
}

/// Whether a clause speaks against the action that is its subject, or only describes it.
pub(super) fn is_warning(clause: &[&str]) -> bool {
    let is_instruction = is_verb(clause[0]) && !clause[0].ends_with("ing") && !clause[0].starts_with('`');
    // In "… so that the hooks never run", the verdict is on something else.
    let main: Vec<&str> =
        clause.iter().copied().take_while(|token| !is(token, "so and") && !is_in(token, &DESCRIBES)).collect();
    let starts_with_action = clause[0].ends_with("ing")
        || clause[0].starts_with(|c: char| c == '`' || c.is_lowercase())
        || is(clause[0], "we");
    let is_condemned = has_verb(&main, &CONDEMNS)
        || main.windows(2).any(|pair| is(pair[0], "not") && is(pair[1], "allowed permitted safe"));
    let is_mention = is_in(clause[0], &MENTIONS) && clause.get(1).is_some_and(|next| is(next, "that for"));
    is_mention || starts_with_action && !is_instruction && !is_in(clause[0], &RESUMES) && is_condemned
}

/// The tokens of a clause that recommend something.
fn kept<'t>(clause: &[&'t str]) -> Vec<&'t str> {
    if is_warning(clause) {
        return Vec::new();
    }
    let is_reversed = clause.iter().any(|token| is_in(token, &REVERSES));
    let main = clause.split(|token| is_in(token, &DESCRIBES)).next().unwrap_or_default();
    let is_report = has_verb(main, &REPORTS) && !is_verb(clause[0]) && !is_in(clause[0], &RESUMES);
    let mut is_described = is_report || clause.len() > 1 && clause[0] == "On" && clause[1].starts_with('`');
    let mut kept = Vec::new();
    for (at, token) in clause.iter().enumerate() {
        let previous = at.checked_sub(1).map_or("", |at| clause[at]);
        let next = clause.get(at + 1).copied().unwrap_or_default();
        let forbids =
            is_in(token, &FORBIDS) && !is_reversed && (!is(token, "not") || at == 0 || is(previous, "do must should"));
        let is_rejected = is(clause[0], "prefer") && is(token, "to over");
        if forbids || is_rejected || is(token, "without") && next.ends_with("ing") && is_verb(next) {
            break;
        }
        // "They recover if you delete the topic."
        let is_means = at > 0 && is(token, "if") && next == "you" && !is_report;
        // "Even if the changes are not yours" belongs to the instruction.
        let is_concession = is(previous, "even");
        is_described =
            is_in(token, &DESCRIBES) && !is_means && !is_concession && (!is(token, "instead") || next == "of")
                || is_described && !(is_in(token, &RESUMES) && at > 1 && !is(previous, "you to we not is than cannot"));
        if !is_described {
            kept.push(*token);
        }
    }
    kept
}

/// The words of a line. Code in backticks is one token.
pub(super) fn tokens(line: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let end = match rest.strip_prefix('`') {
            Some(code) => code.find('`').map_or(rest.len(), |end| end + 2),
            None => rest.find(|c: char| c.is_whitespace() || c == '`').unwrap_or(rest.len()),
        };
        tokens.push(&rest[..end]);
        rest = rest[end..].trim_start();
    }
    tokens
}
