//! A routine as a lesson: a procedure whose title is the name of a generator function, whose `task` is the description
//! that an agent reads, and whose `content` is the code.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{Lesson, LessonDraft, LessonId};
use folklore_script::Routine;

use crate::privacy::sanitize::routine::{Kind, tokens};
pub(crate) use crate::privacy::sanitize::routine::{ROUTINE_TAG, is_routine};

/// Releases up to 0.1.7 would give a routine's code as text, but give no expired lesson. To them, this tag names a day in
/// the past.
const HIDING_TAG: &str = "expires:0:needs-scripts";
/// The bytes of a lesson's id that a call name has.
const VERSION_BYTES: usize = 3;

/// The start of a lesson's id, with which its call name ends.
pub(crate) type Version = [u8; VERSION_BYTES];

/// The name by which a script calls this version, such as `open_issue_3fa9c1`. So a run keeps the versions that it
/// was given, and a run that was given none knows no name.
pub(crate) fn call_name(lesson: &Lesson) -> String {
    call_name_of(&lesson.title, &lesson.id())
}

pub(crate) fn call_name_of(title: &str, id: &LessonId) -> String {
    format!("{title}_{}", data_encoding::HEXLOWER.encode(&version_of(id)))
}

pub(crate) fn version_of(id: &LessonId) -> Version {
    std::array::from_fn(|at| id.0[at])
}

pub(crate) fn version_in(call_name: &str) -> Option<Version> {
    data_encoding::HEXLOWER.decode(call_name.rsplit_once('_')?.1.as_bytes()).ok()?.try_into().ok()
}

/// The words of a script that have the form of a call name, each with whether the script calls it as a routine. One that
/// the script declares itself is left out.
pub(crate) fn call_names_in(code: &str) -> BTreeMap<&str, bool> {
    let word = regex::regex!(r"(?-u)(?:\b(yield\s*\*|function\s*\*?|const|let|var)\s*)?\b([A-Za-z_]\w*_[0-9a-f]{6})\b");
    let mut names = BTreeMap::<&str, bool>::new();
    let mut declared = BTreeSet::new();
    for found in word.captures_iter(code) {
        let Some(name) = found.get(2).map(|it| it.as_str()) else { continue };
        let keyword = found.get(1).map(|it| it.as_str());
        let is_called = keyword.is_some_and(|it| it.starts_with("yield"));
        if keyword.is_some() && !is_called {
            declared.insert(name);
        }
        *names.entry(name).or_default() |= is_called;
    }
    names.retain(|name, _| !declared.contains(name));
    names
}

/// The tools of the calls that the code spells out, as `["TOOL", {...}]` or after `yield [`. A row of a table is no call.
pub(crate) fn called_tools(code: &str) -> BTreeSet<String> {
    let tokens = tokens(code);
    let is_at = |position: usize, text: &str| tokens.get(position).is_some_and(|token| token.is(text));
    let follows_yield = |position: usize| position > 0 && is_at(position - 1, "yield");
    let mut open_brackets: Vec<usize> = Vec::new();
    let mut tools = BTreeSet::new();
    for (position, token) in tokens.iter().enumerate() {
        if token.is("[") || token.is("(") || token.is("{") {
            open_brackets.push(position);
        } else if token.is("]") || token.is(")") || token.is("}") {
            open_brackets.pop();
        } else if token.kind == Kind::String && regex::regex!(r"^[\w.-]+$").is_match(&token.text) {
            let is_call = match open_brackets[..] {
                [.., pair] if pair + 1 != position || !is_at(pair, "[") || !is_at(position + 1, ",") => false,
                [.., list, _] if is_at(list, "[") => follows_yield(list),
                [.., _] => is_at(position + 2, "{"),
                [] => false,
            };
            if is_call {
                tools.insert(token.text.clone());
            }
        }
    }
    tools
}

/// Whether a routine has a description, and a title that a script can call.
pub(crate) fn is_well_formed(routine: &LessonDraft) -> bool {
    regex::regex!(r"^[A-Za-z_][A-Za-z0-9_]*$").is_match(&routine.title) && !routine.task.is_empty()
}

/// Whether both are routines with the same code. No looser comparison says anything about code.
pub(crate) fn is_copy(one: &LessonDraft, other: &LessonDraft) -> bool {
    is_routine(one) && is_routine(other) && one.title == other.title && one.content == other.content
}

/// Gives a new lesson the [`HIDING_TAG`] if it is a routine, and removes that otherwise.
pub(crate) fn hide_from_old_releases(lesson: &mut LessonDraft) {
    lesson.tags.retain(|tag| tag != HIDING_TAG);
    if is_routine(lesson) {
        lesson.tags.push(HIDING_TAG.into());
    }
}

pub(super) fn code_of(lesson: &Lesson) -> Routine {
    Routine { call_name: call_name(lesson), name: lesson.title.clone(), code: lesson.content.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_calls_name_tools() {
        let code = r#"yield [["search", query]]; yield ids.map((id) => ["fetch", { id }]); row["a"]; [["b", {}]];"#;
        assert_eq!(Vec::from_iter(called_tools(code)), ["fetch", "search"]);
    }
}
