//! The limits and checks of an answer about a playbook. A faulty line is left out, and its lesson stays.

use std::{
    collections::{BTreeSet, HashSet},
    sync::LazyLock,
};

use folklore_ingest::{Rewrite, lines};
use folklore_recall::{PLAYBOOK_TRACK, line_body};
use folklore_run_log::CaseGrade;
use folklore_scope::Place;
use regex::Regex;
use serde_json::json;

use super::{
    MAX_CHARS, Playbook,
    check_guards::{KEEP_CHECK, fit_checks, is_check, may_cut_checks, refuse_lossy_merge},
    places,
    room::{self, Room},
    routines::{self, Mentions},
};
use crate::{
    input::JobInput,
    modes::rules,
    reflection::{
        Action, AnswerForm, Change, Checked, Checker, Checks, KnownLesson, LessonShape, Limits, NOT_RETIRABLE, Note,
        Operation, Reflection, quotations, writes_routine,
    },
};

const LIMITS: Limits = Limits { operations: 16, words: 400, chars: 3_000 };
const LIMITS_WITH_ROUTINES: Limits = Limits { operations: 24, ..LIMITS };
/// A model counts characters badly, so a playbook is refused only well above the size that it is told.
const REFUSED_CHARS: usize = MAX_CHARS + MAX_CHARS / 4;

impl Checks for Playbook {
    fn form(&self, input: &JobInput) -> AnswerForm {
        let mut fields = rules::MODE.checks.form(input).fields;
        fields.push(("place", json!({"type": "string"})));
        let keeps_routines = input.job.keeps_routines;
        if keeps_routines {
            fields.extend(["code", "example"].map(|name| (name, json!({"type": "string"}))));
        }
        AnswerForm {
            limits: if keeps_routines { LIMITS_WITH_ROUTINES } else { LIMITS },
            actions: &["add", "confirm", "replace", "retire"],
            kinds: match (keeps_routines, input.has_feedback()) {
                (false, false) => &["strategy", "pitfall"],
                (false, true) => &["strategy", "pitfall", "check"],
                (true, false) => &["strategy", "pitfall", "routine"],
                (true, true) => &["strategy", "pitfall", "check", "routine"],
            },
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
            if old.is_check && !may_cut_checks(&checker.reflection.input) {
                return Err(KEEP_CHECK.into());
            }
            return if old.is_own { Ok(Operation::Retire(old.id)) } else { Err(NOT_RETIRABLE.into()) };
        }
        if checker.reflection.input.job.keeps_routines && writes_routine(change.value) {
            return routines::operation(checker, change);
        }
        if change.old.iter().any(|old| old.routine.is_some()) {
            return Err("only an operation of the kind \"routine\" can replace a routine".into());
        }
        let mut operation = rules::MODE.checks.operation(checker, change)?;
        if let Operation::Write(note) = &mut operation {
            note.is_check = is_check(note, change, &checker.reflection.input)?;
            let replaces_other = !change.old.is_empty() && change.old.iter().all(|old| old.track.is_none());
            if note.is_check || !replaces_other {
                note.track = Some(PLAYBOOK_TRACK);
            }
            if note.is_check {
                // A host's parts may come after the call that the check is about.
                note.place = Some(Place::Agent);
            } else if note.track.is_some() {
                let stated = change.value["place"].as_str().unwrap_or_default();
                places::assign(note, stated, &change.old, checker.reflection)?;
            }
            let known = &checker.reflection.known;
            let playbook = known.iter().filter(|it| it.track.is_some() || note.replaces.contains(&it.id));
            let playbook = playbook.filter(|it| it.routine.is_none());
            note.published = playbook.flat_map(|it| it.content.lines()).map(|it| line_body(it).into()).collect();
            refuse_corrected(note, known, &change.old)?;
            refuse_faulty_lines(note, checker.reflection, &change.old)?;
        }
        Ok(operation)
    }

    fn review(&self, reflection: &Reflection, checked: &mut Checked) {
        if reflection.input.job.keeps_routines {
            refuse_mentions(reflection, checked);
        }
        // Each place with its routines apart from its text, which another call may be about.
        let mut rooms = BTreeSet::new();
        for operation in &checked.operations {
            if let Operation::Write(note) = operation
                && !note.is_check
            {
                rooms.extend(note.place.clone().map(|place| (place, note.is_routine())));
            }
        }
        if reflection.input.source.is_merge() {
            let merged = reflection.known.iter().filter(|it| it.routine.is_some() && it.correction.is_none());
            rooms.extend(merged.map(|it| (it.place.clone(), true)));
            refuse_lossy_merge(reflection, checked);
        }
        fit_checks(reflection, checked);
        for (place, is_for_routines) in rooms {
            if is_for_routines {
                routines::review(&place, reflection, checked);
            } else {
                fit_text(&place, reflection, checked);
            }
        }
    }
}

fn fit_text(place: &Place, reflection: &Reflection, checked: &mut Checked) {
    let size_after = |operations: &[Operation]| room::text_size(place, reflection, operations);
    Room { limit: REFUSED_CHARS, size_after: &size_after }.enforce(checked, |size| {
        let whose = room::whose(place, reflection);
        format!("the playbook{whose} would have {size} characters: merge and cut it to {MAX_CHARS}")
    });
}

/// Takes out the lines that mention routines or scripts, because agents without the script tool get the text too.
fn refuse_mentions(reflection: &Reflection, checked: &mut Checked) {
    let mentions = Mentions::of(reflection, &checked.operations);
    for position in (0..checked.operations.len()).rev() {
        let Operation::Write(note) = &mut checked.operations[position] else { continue };
        if note.is_routine() {
            continue;
        }
        let old = Vec::from_iter(reflection.known.iter().filter(|it| note.replaces.contains(&it.id)));
        let is_kept = |line: &str| old.iter().any(|it| it.content.lines().any(|other| other == line));
        refuse_lines(note, &old, |line| mentions.are_in(line) && !is_kept(line));
        if mentions.are_in(&note.title) && old.iter().all(|it| it.title != note.title) {
            note.title.clear();
        }
        if note.text.is_empty() {
            checked.problems.push("a lesson's text never mentions routines or scripts".into());
            checked.refuse(position);
        }
    }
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
    // A reviewer may name the tool that the agent never found.
    let feedback = shown.input.grades_of_new_runs().flat_map(CaseGrade::teams_words);
    let seen: HashSet<String> = runs.chain(context.map(String::as_str)).chain(feedback).flat_map(words).collect();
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
