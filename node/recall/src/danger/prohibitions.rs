//! Removes what a lesson forbids, with every item of its list: "never use A, B, or C".

use std::ops::Range;

use folklore_privacy::is_function_word;

use super::advice::{DESCRIBES, FORBIDS, RESUMES, is, is_in, is_warning, tokens};

const QUOTES: [char; 2] = ['"', '“'];

/// `text` without its prohibitions. Its commands must be in backticks.
pub(super) fn removed(text: &str) -> String {
    let mut lines = Vec::new();
    let mut is_in_list = false;
    for line in text.lines() {
        let tokens = tokens(line);
        is_in_list &= tokens.first().is_none_or(|first| is_bullet(first));
        if is_in_list {
            continue;
        }
        let mut kept = Vec::new();
        for sentence in sentences(&tokens) {
            is_in_list = keep_allowed(sentence, &mut kept) == Rest::OpensList;
        }
        // A line that forbids nothing keeps its spacing.
        lines.push(if kept == tokens { line.to_owned() } else { kept.join(" ") });
    }
    lines.join("\n")
}

/// Whether `text` starts like "never", "do not" or "you must not".
pub(super) fn opens(text: &str) -> bool {
    let tokens = tokens(text.trim_start().lines().next().unwrap_or_default());
    tokens.into_iter().find(|token| !is(token, "do you must should")).is_some_and(|token| is_in(token, &FORBIDS))
}

/// `text` with one clause on each line, and each prohibition turned into the instruction that it forbids.
pub(super) fn as_instructions(text: &str) -> String {
    let mut clauses = String::new();
    for line in text.lines() {
        for token in tokens(line) {
            if is_in(token, &FORBIDS) {
                clauses.push('\n');
                continue;
            }
            let ends_clause = !token.starts_with('`') && token.ends_with(['.', ',', ';', ':', '!']);
            clauses.extend([token, if ends_clause { "\n" } else { " " }]);
        }
        clauses.push('\n');
    }
    clauses
}

#[derive(PartialEq)]
enum Rest {
    /// The sentence ends like "never do these:", so the bullets after it are forbidden.
    OpensList,
    Unaffected,
}

fn is_bullet(token: &str) -> bool {
    let is_number = token.strip_suffix(['.', ')']).is_some_and(|it| it.parse::<u8>().is_ok());
    is_number || ["-", "•"].contains(&token)
}

fn is_code(token: &str) -> bool {
    token.starts_with('`')
}

fn ends_with(token: &str, marks: &[char]) -> bool {
    !is_code(token) && token.trim_end_matches('*').ends_with(marks)
}

/// Splits `tokens` after each of `marks` that is outside parentheses.
fn split_after<'a, 't>(tokens: &'a [&'t str], marks: &'a [char]) -> impl Iterator<Item = &'a [&'t str]> {
    let mut depth = 0_usize;
    tokens.split_inclusive(move |token| {
        if !is_code(token) {
            depth = (depth + token.matches('(').count()).saturating_sub(token.matches(')').count());
        }
        depth == 0 && ends_with(token, marks) && !["e.g.", "i.e."].contains(token)
    })
}

fn sentences<'a, 't>(tokens: &'a [&'t str]) -> impl Iterator<Item = &'a [&'t str]> {
    split_after(tokens, &['.', ';', '!'])
}

/// Adds to `kept` the tokens of a sentence that no prohibition covers.
fn keep_allowed<'t>(sentence: &[&'t str], kept: &mut Vec<&'t str>) -> Rest {
    let clauses: Vec<&[&str]> = split_after(sentence, &[',', ':']).collect();
    let mut at = 0;
    while let Some(clause) = clauses.get(at) {
        let following = &clauses[at + 1..];
        at += 1;
        let Some(prohibition) = prohibition_in(clause) else {
            // "`A`, `B` and `C` are forbidden."
            let is_condemned =
                is_only_code(clause) && following.iter().find(|it| !is_only_code(it)).is_some_and(|it| is_verdict(it));
            if !is_condemned && !is_verdict(clause) && !is_passive_prohibition(clause) {
                kept.extend(*clause);
            }
            continue;
        };
        kept.extend(&clause[..prohibition.start]);
        kept.push(",");
        if opens_list(clause, prohibition.end) {
            return if following.is_empty() { Rest::OpensList } else { Rest::Unaffected };
        }
        let items = &following[..list_length(clause, following)];
        for item in [&clause[prohibition.end..]].iter().chain(items) {
            kept.extend(required_by(item));
        }
        kept.push(",");
        at += items.len();
    }
    Rest::Unaffected
}

/// The words with which a clause forbids its reader something. "The hooks never run" forbids nothing.
fn prohibition_in(clause: &[&str]) -> Option<Range<usize>> {
    let word = |at: Option<usize>| at.and_then(|at| clause.get(at)).copied().unwrap_or_default();
    let main = clause.iter().take_while(|token| !is_in(token, &DESCRIBES)).count();
    (0..main).find_map(|at| {
        let has_auxiliary = is(word(at.checked_sub(1)).trim_start_matches(QUOTES), "do must should");
        let start = at - usize::from(has_auxiliary);
        let before = word(start.checked_sub(1));
        let is_first = !is_code(before) && !before.ends_with(char::is_alphabetic) || clause[start].starts_with(QUOTES);
        let next = word(Some(at + 1));
        let forbids = match clause[at].trim_start_matches(QUOTES) {
            token if is(token, "no") => is_first && !ends_with(token, &[',']) && !is(next, "need matter"),
            token if is(token, "not") => has_auxiliary,
            token => is_in(token, &FORBIDS) && !is(token, "careful circumstances"),
        };
        let has_modal = is(word(at.checked_sub(1)), "must should") && !is(next, "be");
        let is_order = is_first || has_modal || is(before, "we you please and but so that which");
        let is_reversed = clause[at + 1..].iter().take(2).any(|token| is(token, "forget hesitate"));
        (forbids && is_order && !is_reversed).then_some(start..at + 1)
    })
}

/// "`A` must not be used", unless it goes on with "without `B`".
fn is_passive_prohibition(clause: &[&str]) -> bool {
    let is_verdict = |it: &[&str]| is(it[0], "must should") && is(it[1], "not never") && is(it[2], "be");
    let subject = clause.windows(3).position(is_verdict).map(|at| &clause[..at]);
    subject.is_some_and(|it| !it.iter().any(|token| is_in(token, &DESCRIBES) || is(token, "so that which")))
        && required_by(clause).is_empty()
}

/// Whether a clause names commands and then condemns them.
fn is_verdict(clause: &[&str]) -> bool {
    let subject = clause.iter().take_while(|token| is_only_code(&[token])).count();
    let Some(last) = clause[..subject].iter().rposition(|token| is_code(token)) else { return false };
    is(clause.get(subject).unwrap_or(&""), "is are") && is_warning(&clause[last..]) || is_passive_prohibition(clause)
}

fn is_only_code(clause: &[&str]) -> bool {
    let is_filler = |token: &str| !token.contains(char::is_alphanumeric) || is(token, "and or");
    clause.iter().all(|token| is_code(token) || is_filler(token))
}

/// Whether a prohibition names nothing before its colon, as in "never do any of these:".
fn opens_list(clause: &[&str], object: usize) -> bool {
    let is_empty = |token: &&str| {
        let word = token.trim_matches([':', '*']);
        word.is_empty() || is_function_word(word) || is(word, "run use any ever following commands things")
    };
    clause.last().is_some_and(|last| ends_with(last, &[':'])) && clause[object..].iter().all(is_empty)
}

/// How many of the clauses after a prohibition continue its list. In "don't wait, force-push it", none does.
fn list_length(first: &[&str], following: &[&[&str]]) -> usize {
    let has = |clause: &[&str], words: &str| clause.iter().any(|token| is(token, words));
    let turns = |clause: &[&str]| has(clause, "instead") || is(clause[0], "but so just then always prefer");
    let candidates = &following[..following.iter().position(|it| turns(it)).unwrap_or(following.len())];
    let joined = match candidates.iter().rposition(|it| is(it[0], "or nor")) {
        Some(last) => last + 1,
        None if first.last().is_some_and(|last| ends_with(last, &[':'])) => 0,
        None => {
            let items = candidates.iter().take_while(|it| !is_in(it[0], &RESUMES) && !is_in(it[0], &DESCRIBES));
            items.take_while(|it| !is(it[0], "and")).position(|it| has(it, "or nor")).map_or(0, |last| last + 1)
        }
    };
    let is_example = |clause: &[&str]| is_only_code(clause) || is(clause[0], "such like including e.g");
    joined + candidates[joined..].iter().take_while(|it| is_example(it)).count()
}

/// What a prohibition demands with its exception, as "never push without `--force`" does.
fn required_by<'t>(item: &[&'t str]) -> Vec<&'t str> {
    let Some(at) = item.iter().position(|token| is(token, "without except until")) else { return Vec::new() };
    let exception = &item[at + 1..];
    // An option means nothing without its command.
    let has_option = exception.first().is_some_and(|first| first.starts_with("`-"));
    let command = item[..at].iter().find(|token| has_option && is_code(token) && !token.contains(" -"));
    command.into_iter().chain(&["with"]).chain(exception).copied().collect()
}
