//! The limits and checks of an answer about a playbook. A faulty line is left out, and its lesson stays.

use std::{
    collections::{BTreeSet, HashSet},
    sync::LazyLock,
};

use regex::Regex;
use serde_json::json;

use super::{MAX_CHARS, Playbook, lessons::has_grades, places};
use crate::{
    learning::lines::{self, Rewrite},
    learning::writer::{
        input::JobInput,
        modes::rules,
        reflection::{
            Action, AnswerForm, Change, Checked, Checker, Checks, KnownLesson, LessonShape, Limits, NOT_RETIRABLE,
            Note, Operation, Reflection, quotations,
        },
        visits::Visits,
    },
    recall::rules::PLAYBOOK_TAG,
    scope::Place,
};

const LIMITS: Limits = Limits { operations: 16, words: 400, chars: 3_000 };
/// A model counts characters badly, so a playbook is refused only well above the size that it is told.
const REFUSED_CHARS: usize = MAX_CHARS + MAX_CHARS / 4;

impl Checks for Playbook {
    fn form(&self, input: &JobInput) -> AnswerForm {
        let mut fields = rules::MODE.checks.form(input).fields;
        fields.push(("place", json!({"type": "string"})));
        if has_grades(input) {
            fields.push(("from_grades", json!({"type": "boolean"})));
        }
        AnswerForm {
            limits: LIMITS,
            actions: &["add", "confirm", "replace", "retire"],
            kinds: &["strategy", "pitfall"],
            fields,
            objects_to_every_refusal: true,
            lesson_shape: LessonShape::List,
            asks_about_words: false,
        }
    }

    fn operation(&self, checker: &Checker<'_>, change: &Change<'_>) -> Result<Operation, String> {
        // Making room takes no runs that contradict a lesson.
        if let (Action::Retire, [old]) = (&change.action, &change.old[..])
            && old.track.is_some()
        {
            return if old.is_own { Ok(Operation::Retire(old.id)) } else { Err(NOT_RETIRABLE.into()) };
        }
        let mut operation = rules::MODE.checks.operation(checker, change)?;
        if let Operation::Write(note) = &mut operation {
            let is_from_grades = change.value["from_grades"] == true && has_grades(&checker.reflection.input);
            let replaces_other = !change.old.is_empty() && change.old.iter().all(|old| old.track.is_none());
            if !is_from_grades && !replaces_other {
                note.track = Some(PLAYBOOK_TAG);
            }
            if note.track.is_some() || change.old.iter().any(|old| old.track.is_some()) {
                let stated = change.value["place"].as_str().unwrap_or_default();
                places::assign(note, stated, &change.old, checker.reflection)?;
            }
            let known = &checker.reflection.known;
            let playbook = known.iter().filter(|it| it.track.is_some() || note.replaces.contains(&it.id));
            note.published = playbook.flat_map(|it| it.content.lines()).map(|it| lines::body(it).into()).collect();
            refuse_corrected(note, known, &change.old)?;
            refuse_faulty_lines(note, checker.reflection, &change.old)?;
        }
        Ok(operation)
    }

    fn review(&self, reflection: &Reflection, checked: &mut Checked) {
        let written = checked.operations.iter().filter_map(|operation| match operation {
            Operation::Write(note) => note.place.clone(),
            _ => None,
        });
        for place in BTreeSet::from_iter(written) {
            fit_room(&place, reflection, checked);
        }
    }
}

/// Refuses the last additions to a place until its lessons fit, or are at least no larger than before.
fn fit_room(place: &Place, reflection: &Reflection, checked: &mut Checked) {
    let size_after = |operations: &[Operation]| size_of(place, &reflection.known, operations);
    let size = size_after(&checked.operations);
    if size <= REFUSED_CHARS {
        return;
    }
    let whose = match place {
        Place::Agent => String::new(),
        _ => format!(" for {}", places::label(place, &Visits::of(&reflection.input))),
    };
    checked.problems.push(format!("the playbook{whose} would have {size} characters: merge and cut it to {MAX_CHARS}"));
    checked.loses_statement = true;
    let before = size_after(&[]);
    while size_after(&checked.operations) > REFUSED_CHARS.max(before) {
        let grows = |operation: &Operation| size_after(std::slice::from_ref(operation)) > before;
        let Some(position) = checked.operations.iter().rposition(grows) else { break };
        checked.refuse(position);
    }
}

/// The characters of a place's lessons among `known`, after some operations. A person's notes on a tool or a host take none of
/// the writer's room, because an imported file may be of any length.
pub(super) fn size_of(place: &Place, known: &[KnownLesson], operations: &[Operation]) -> usize {
    let takes_room = |it: &&KnownLesson| it.track.is_some() && (it.place == Place::Agent || it.correction.is_none());
    let mut parts = Vec::from_iter(known.iter().filter(takes_room).filter(|it| it.place.is_like(place)));
    let mut size = 0;
    for operation in operations.iter().filter(|it| matches!(it, Operation::Write(_) | Operation::Retire(_))) {
        parts.retain(|it| !operation.subjects().contains(&it.id));
        if let Operation::Write(note) = operation
            && note.place.as_ref().is_some_and(|own| own.is_like(place))
        {
            size += note.text.chars().count();
        }
    }
    size + parts.iter().map(|it| it.content.chars().count()).sum::<usize>()
}

/// Keeps a note from standing beside a person's correction with its title, or with a line that the person has decided.
fn refuse_corrected(note: &mut Note, known: &[KnownLesson], old: &[&KnownLesson]) -> Result<(), String> {
    // A person may have removed a line from one lesson because another has it too.
    let is_kept = |line: &str| old.iter().flat_map(|it| it.content.lines()).any(|other| lines::is_same(other, line));
    for (lesson, number) in known.iter().zip(1..) {
        let Some(correction) = &lesson.correction else { continue };
        // Two hosts may each have a lesson with one title.
        if lesson.place != Place::Agent
            && note.place.as_ref().is_some_and(|own| *own != Place::Agent && !own.is_like(&lesson.place))
        {
            continue;
        }
        let takes_title = correction.has_title(&note.title) && old.iter().all(|it| it.title != note.title);
        refuse_lines(note, old, |line| correction.has_decided(line) && !is_kept(line));
        if takes_title || note.text.is_empty() {
            return Err(format!("a person has corrected this subject in L{number}: leave it as it is"));
        }
    }
    Ok(())
}

/// Takes the faulty lines out of a note, and puts back those that they would replace.
fn refuse_lines(note: &mut Note, old: &[&KnownLesson], is_faulty: impl Fn(&str) -> bool) {
    let new = Vec::from_iter(note.text.lines());
    let faulty = Vec::from_iter((0..new.len()).filter(|at| is_faulty(new[*at])));
    if faulty.is_empty() {
        return;
    }
    note.refused_lines.extend(faulty.iter().map(|at| new[*at].trim().to_owned()));
    let old = old.iter().flat_map(|it| it.content.lines()).filter(|line| !is_faulty(line)).collect();
    (note.text, _) = Rewrite { new, old, moved: Vec::new() }.without(&faulty);
}

fn refuse_faulty_lines(note: &mut Note, shown: &Reflection, old: &[&KnownLesson]) -> Result<(), String> {
    let source = &shown.input.source;
    let runs = shown.input.transcripts().flat_map(|run| run.texts()).map(|(_, text)| text);
    let context = shown.known.iter().map(|it| &it.content).chain(source.tools.values()).chain([&source.instructions]);
    let seen: HashSet<String> = runs.chain(context.map(String::as_str)).flat_map(words).collect();
    refuse_lines(note, old, |line| names_element_by_number(line) || has_invented_code(line, &seen));
    if note.text.is_empty() {
        return Err("name a page's elements by their labels, and put only words of the runs in backticks".into());
    }
    Ok(())
}

/// A page's element numbers change each time that a browser loads it.
fn names_element_by_number(line: &str) -> bool {
    static NUMBERED: LazyLock<Regex> = LazyLock::new(|| {
        let argument = r#"\b(?:ref|bid|uid|element(?:[_ ]?(?:id|index|number))?)\b["'` ]*[:=#]?["'` \[]*[a-z]?[0-9]"#;
        let operand =
            r#"\b(?:click|fill|hover|select_option|type|button|link|field)s?(?: on)?[ (]["'`]?\[[a-z]?[0-9]+\]"#;
        let call = r#"\b(?:click|fill|hover|select_option)\(["']?[a-z]?[0-9]+["']?[,)]"#;
        Regex::new(&format!("(?i){argument}|{operand}|{call}")).expect("the pattern is valid")
    });
    NUMBERED.is_match(line)
}

/// Whether text in backticks has a word that the writer was not shown. A call is written as a pattern, with
/// placeholders and without its escapes, so the order of its words proves nothing.
fn has_invented_code(line: &str, seen: &HashSet<String>) -> bool {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"<[^<>]*>|\{[\w ]*\}").expect("the pattern is valid"));
    quotations(line)
        .into_iter()
        .any(|code| words(&PLACEHOLDER.replace_all(code, " ")).any(|word| !seen.contains(&word)))
}

/// The words of a text in lower case. Short ones and formats such as `YYYY` stand for any value.
fn words(text: &str) -> impl Iterator<Item = String> {
    let is_format = |word: &str| word.chars().all(|c| word.starts_with(c));
    let words = text.split("\\n").flat_map(|line| line.split(|c: char| !c.is_alphabetic()));
    words.filter(move |word| word.chars().count() > 3 && !is_format(word)).map(str::to_lowercase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_not_named_by_its_number() {
        for line in [
            "Click ref 12.",
            r#"`browser_click {"ref": "e7"}`"#,
            "Press the button [31].",
            "`click('a51')`",
            "Use element #4.",
        ] {
            assert!(names_element_by_number(line), "{line}");
        }
        for line in
            ["Read `rows[0]`.", "Each page has 20 rows.", "Click the link Issues.", "Prefer 2 calls.", "`ref` changes."]
        {
            assert!(!names_element_by_number(line), "{line}");
        }
    }

    #[test]
    fn code_may_be_a_pattern_but_has_no_invented_word() {
        let seen =
            words(r#"fetch {"url":"https://tides.test/ports/17","body":"{\"after\":\"2026-01-02\"}"}"#).collect();
        assert!(!has_invented_code(r#"Call `fetch` with `/ports/<port id>` and `{"after": "YYYY-MM-DD"}`."#, &seen));
        assert!(has_invented_code("Call `https://tides.test/harbours`.", &seen));
    }
}
