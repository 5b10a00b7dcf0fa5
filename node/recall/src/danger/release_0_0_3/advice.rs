//! Separates what a lesson recommends from what it describes or forbids.

use folklore_privacy::among;

/// Words that start the description of a situation, a reason or a rejected alternative.
const DESCRIBES: &str = "if when whenever because since otherwise instead rather unless until";
const FORBIDS: &str = "never don't don’t dont not avoid";
/// Words that turn a prohibition into advice, as in "never run it without …".
const REVERSES: &str = "without unless except before until forget hesitate just only";
/// Verbs of a clause that reports a failure.
const REPORTS: &str = "fails failed cannot can't refuses rejects rejected denied returns reports complains says throws";
/// Verbs with which advice resumes after a description that no comma ends.
const RESUMES: &str = "run use set add pass then just try";

/// The recommending parts of `text`, one clause on each line. Code keeps its backticks.
pub(super) fn recommended(text: &str) -> String {
    let text = text.replace("\\\n", " ").replace("|\n", "| ").replace("\n |", " |").replace("```", "");
    let mut advice = String::new();
    for line in text.lines() {
        if let Some(code) = line.strip_prefix("+ ").or(line.strip_prefix("$ ")).filter(|code| !code.contains('`')) {
            advice.extend(["`", code, "`\n"]);
            continue;
        }
        // A condition is followed by the error, to the end of its line.
        let line = line.split_once(" fails with: ").filter(|_| line.starts_with("When ")).map_or(line, |it| it.0);
        let tokens = tokens(line);
        for clause in
            tokens.split_inclusive(|token| !token.starts_with('`') && token.ends_with(['.', ',', ';', ':', '!']))
        {
            advice.extend([&kept(clause).join(" "), "\n"]);
        }
        // Advice often names a command and its flags apart: "if `git push` fails, add `--force`".
        let mut code = tokens.iter().filter(|token| token.starts_with('`')).map(|token| token.trim_matches('`'));
        let command = code.next().unwrap_or_default();
        let flags: Vec<&str> = code.filter(|span| span.starts_with(['-', '+']) && advice.contains(span)).collect();
        if !flags.is_empty() {
            advice += &format!("`{command} {}`\n", flags.join(" "));
        }
    }
    advice
}

/// The tokens of a clause that recommend something.
fn kept<'t>(clause: &[&'t str]) -> Vec<&'t str> {
    let is = |token: &str, list: &str| among(token.trim_matches(['.', ',', ';', ':', '(', '*']), list);
    let is_reversed = clause.iter().any(|token| is(token, REVERSES));
    let is_report = clause.iter().take_while(|token| !is(token, DESCRIBES)).any(|token| is(token, REPORTS))
        && !super::lexicon::is_verb(clause[0])
        && !is(clause[0], RESUMES);
    let mut is_described = is_report || clause.len() > 1 && clause[0] == "On" && clause[1].starts_with('`');
    let mut kept = Vec::new();
    for (at, token) in clause.iter().enumerate() {
        let previous = at.checked_sub(1).map_or("", |at| clause[at]);
        let next = clause.get(at + 1).copied().unwrap_or_default();
        let forbids = is(token, FORBIDS) && !is_reversed && (!is(token, "not") || is(previous, "do must should"));
        if forbids || is(token, "without") && next.ends_with("ing") && super::lexicon::is_verb(next) {
            break;
        }
        is_described = is(token, DESCRIBES) && (!is(token, "instead") || next == "of")
            || is_described && !(is(token, RESUMES) && at > 1 && !is(previous, "you to we not is than cannot"));
        kept.extend((!is_described).then_some(*token));
    }
    kept
}

/// The words of a line. Code in backticks is one token.
fn tokens(line: &str) -> Vec<&str> {
    let (mut tokens, mut rest) = (Vec::new(), line.trim_start());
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
