//! The checks of an answer's routines that need neither the engine nor redaction.

use std::{collections::BTreeSet, sync::LazyLock};

use folklore_api::SCRIPT_TOOL;
use folklore_formats::brief;
use folklore_model_jobs::tool_of;
use folklore_privacy::{
    placeholder,
    routine::{all_words, wordings},
};
use folklore_protocol::{
    MAX_CONTENT_BYTES, MAX_TASK_BYTES,
    canonical::{Lines, normalise},
};
use folklore_recall::{MAX_ROUTINES, PLAYBOOK_TRACK};
use folklore_scope::{Host, Place};
use folklore_scripts::routine::{self, strings};
use regex::Regex;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{
    MAX_CODE_CHARS, places,
    room::{self, Room},
};
use crate::{
    reflection::{Change, Checked, Checker, Example, KnownLesson, LessonShape, MASK, Note, Operation, Reflection},
    visits::Visits,
};

/// The hard limit on the code of one place's routines, 50 % above the size that the model is asked for. Text may
/// overrun by only 25 %, because it enters agents' prompts and code does not.
const REFUSED_CODE_CHARS: usize = MAX_CODE_CHARS + MAX_CODE_CHARS / 2;

#[derive(Deserialize)]
struct Written {
    title: Option<String>,
    /// The description.
    text: Option<String>,
    code: Option<String>,
    #[serde(default)]
    example: Value,
    runs: Option<Vec<usize>>,
    risky: Option<bool>,
}

/// Decides what a new or a rewritten routine amounts to. A field that is left empty stays as the first old one has it.
pub(super) fn operation(checker: &Checker<'_>, change: &Change<'_>) -> Result<Operation, String> {
    let shown = checker.reflection;
    let written = Written::deserialize(change.value).map_err(|error| error.to_string())?;
    if change.old.iter().any(|old| old.routine.is_none()) {
        return Err("a routine can replace only routines".into());
    }
    let first = change.old.first();
    let or_kept = |text: Option<String>, kept: Option<&String>| {
        let text = normalise(&text.unwrap_or_default(), Lines::Many);
        if text.is_empty() { kept.cloned().unwrap_or_default() } else { text }
    };
    let code = routine::stored_code(&written.code.unwrap_or_default()).map_err(|error| error.to_string())?;
    let keeps_code = code.is_empty();
    let has_runs = shown.input.has_run() || !shown.input.job.others.is_empty();
    let mut note = Note {
        replaces: change.old.iter().map(|old| old.id).collect(),
        title: or_kept(written.title.filter(|_| !keeps_code), first.map(|old| &old.title)),
        text: or_kept(Some(code), first.map(|old| &old.content)),
        task: or_kept(written.text, first.and_then(|old| old.routine.as_ref()).map(|it| &it.description)),
        shape: LessonShape::Routine,
        runs: written.runs.filter(|runs| !runs.is_empty() || change.old.len() > 1),
        track: Some(PLAYBOOK_TRACK),
        risky: written.risky.unwrap_or_default(),
        judgement: checker.judgement.clone(),
        published: shown.known.iter().filter(|it| it.track.is_some()).flat_map(KnownLesson::published_lines).collect(),
        ..Note::default()
    };
    check_fields(&note, &shown.known)?;
    check_hosts(&note.text, shown)?;
    let tools = usable_tools(shown);
    let named = named_tools(&note.text, shown);
    if let Some(unused) = named.iter().find(|tool| !tools.contains(*tool)) {
        return Err(format!("no run has called the tool {:?}, so a routine cannot", brief(unused)));
    }
    places::assign(&mut note, change.value["place"].as_str().unwrap_or_default(), &change.old, shown)?;
    // Other agents with the place's tools may lack the further ones.
    if has_runs && matches!(&note.place, Some(Place::Tools(set)) if named.iter().any(|it| !set.names().contains(it))) {
        note.place = Some(Place::Agent);
    }
    if let Some(run) = note.runs.iter().flatten().next().copied().filter(|_| has_runs) {
        note.example = example_options(&written.example)?.map(|options| Example { options, run, tools });
    }
    match &change.old[..] {
        [old] if is_unchanged(old, &note) => Ok(Operation::Confirm(old.id)),
        _ => Ok(Operation::Write(Box::new(note))),
    }
}

/// Whether a routine still passes these checks after some edits. Its place follows from its tools, so it may gain none.
pub(crate) fn is_valid_edit(routine: &Note, edited: &Note, shown: &Reflection) -> bool {
    check_fields(edited, &shown.known).is_ok()
        && check_hosts(&edited.text, shown).is_ok()
        && named_tools(&edited.text, shown).is_subset(&named_tools(&routine.text, shown))
}

fn is_unchanged(old: &KnownLesson, note: &Note) -> bool {
    old.content == note.text
        && old.routine.as_ref().is_some_and(|it| it.description == note.task)
        && note.place.as_ref() == Some(&old.place)
        && !note.risky
}

fn check_fields(note: &Note, known: &[KnownLesson]) -> Result<(), String> {
    static IDENTIFIER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"^[A-Za-z][A-Za-z0-9_]{0,39}$").expect("the pattern is valid"));
    if !IDENTIFIER.is_match(&note.title) {
        return Err("a routine's title is its function's name: up to 40 letters, digits and underscores".into());
    }
    for (field, text, limit) in [("code", &note.text, MAX_CONTENT_BYTES), ("description", &note.task, MAX_TASK_BYTES)] {
        if text.is_empty() || text.len() > limit {
            return Err(format!("a routine's {field} must have 1 to {limit} bytes, and this has {}", text.len()));
        }
        if text.contains(MASK) || placeholder::occurs_in(text) {
            return Err(format!("the routine's {field} has the mask of a private value: take that as an option"));
        }
        let mut call_names = known.iter().filter_map(|it| it.routine.as_ref()).map(|it| &it.call_name);
        if let Some(name) = call_names.find(|name| text.contains(name.as_str())) {
            return Err(format!("the routine's {field} has {name}, which names only one version of a routine"));
        }
    }
    Ok(())
}

/// Refuses a URL on a host that no call, no page and no existing lesson was on.
fn check_hosts(code: &str, shown: &Reflection) -> Result<(), String> {
    let mut used = BTreeSet::from_iter(Visits::of(&shown.input).hosts.into_iter().map(|visit| visit.host));
    let calls = shown.input.transcripts().flat_map(|run| &run.steps).filter(|step| step.is_call());
    used.extend(calls.flat_map(|step| Host::visited_by(&step.action, "")));
    // Production's hosts are no evidence for another environment's code.
    let lines = shown.known.iter().filter(|it| !it.is_inherited).flat_map(KnownLesson::published_lines);
    used.extend(lines.flat_map(|line| Host::linked_in(&line)));
    let mut named = wordings(code).into_iter().flat_map(|it| Host::linked_in(&it.text));
    match named.find(|host| host.is_domain() && !used.contains(host)) {
        Some(host) => Err(format!("no run has called the host {host}, so a routine cannot")),
        None => Ok(()),
    }
}

/// The tools that the runs have called, other than the script tool.
pub(super) fn called_tools(shown: &Reflection) -> BTreeSet<String> {
    let called = shown.input.transcripts().flat_map(|run| &run.steps).filter_map(tool_of);
    called.filter(|tool| *tool != SCRIPT_TOOL).map(String::from).collect()
}

/// The called tools, and any name that an existing routine may call. In a merge, the text's words are evidence too.
fn usable_tools(shown: &Reflection) -> BTreeSet<String> {
    let mut tools = called_tools(shown);
    for known in shown.known.iter().filter(|it| it.track.is_some()) {
        if known.routine.is_some() {
            tools.extend(strings(&known.content));
        } else if shown.input.source.is_merge() {
            tools.extend(known.content.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c)).map(String::from));
        }
    }
    tools.retain(|tool| tool != SCRIPT_TOOL && !tool.is_empty());
    tools
}

/// The tools of the calls that the code spells out, and its other strings that name one of the agent's tools.
fn named_tools(code: &str, shown: &Reflection) -> BTreeSet<String> {
    let called = called_tools(shown);
    let offered = &shown.input.source.tool_fingerprints;
    let is_tool = |name: &String| name != SCRIPT_TOOL && (called.contains(name) || offered.has_name(name));
    let mut named = routine::called_tools(code);
    named.extend(strings(code).filter(is_tool));
    named
}

/// The example's options as JSON. `None` without an example, and for one with a value that the prompt has masked.
fn example_options(example: &Value) -> Result<Option<String>, String> {
    let text = match example {
        Value::Null => return Ok(None),
        Value::String(text) => text.trim().to_owned(),
        other => other.to_string(),
    };
    if text.is_empty() || text.contains(MASK) || placeholder::occurs_in(&text) {
        return Ok(None);
    }
    match serde_json::from_str::<Map<String, Value>>(&text) {
        Ok(_) => Ok(Some(text)),
        Err(error) => Err(format!("the example must be a JSON object with the routine's options: {error}")),
    }
}

/// The name and the size of each routine that a place has after some operations.
fn routines_at<'a>(place: &Place, shown: &'a Reflection, operations: &'a [Operation]) -> Vec<(&'a str, usize)> {
    let (kept, written) = room::lessons_at(place, shown, operations);
    let kept = kept.into_iter().filter(|it| it.routine.is_some()).map(|it| (&it.title, &it.content));
    let written = written.into_iter().filter(|it| it.is_routine()).map(|it| (&it.title, &it.text));
    kept.chain(written).map(|(name, code)| (name.as_str(), code.chars().count())).collect()
}

/// Checks that a place's routines differ in their names, and fit their room.
pub(super) fn review(place: &Place, shown: &Reflection, checked: &mut Checked) {
    let namesakes = |operations: &[Operation]| {
        let names = Vec::from_iter(routines_at(place, shown, operations).into_iter().map(|(name, _)| name));
        names.len() - BTreeSet::from_iter(&names).len()
    };
    let count = |operations: &[Operation]| routines_at(place, shown, operations).len();
    let size = |operations: &[Operation]| routines_at(place, shown, operations).iter().map(|it| it.1).sum::<usize>();
    let whose = room::whose(place, shown);
    Room { limit: 0, size_after: &namesakes }.enforce(checked, |_| {
        format!("two routines{whose} would have one name: replace the existing ones, or choose another name")
    });
    Room { limit: MAX_ROUTINES, size_after: &count }
        .enforce(checked, |count| format!("there would be {count} routines{whose}: merge them into {MAX_ROUTINES}"));
    Room { limit: REFUSED_CODE_CHARS, size_after: &size }.enforce(checked, |size| {
        format!("the routines{whose} would have {size} characters of code: merge and cut them to {MAX_CODE_CHARS}")
    });
}

/// Tells whether a line of text speaks of what only an agent with the script tool has.
pub(super) struct Mentions {
    names: Vec<String>,
    /// "script" or "routine", if the agent's work is about something of that name.
    everyday_words: Vec<&'static str>,
}

impl Mentions {
    const WORDS: [&'static str; 2] = ["script", "routine"];

    pub fn of(shown: &Reflection, operations: &[Operation]) -> Self {
        let mut names = Vec::new();
        for known in &shown.known {
            names.extend(known.routine.iter().flat_map(|it| [it.call_name.clone(), known.title.clone()]));
        }
        for operation in operations {
            if let Operation::Write(note) = operation
                && note.is_routine()
            {
                names.push(note.title.clone());
            }
        }
        let tools = called_tools(shown);
        names.retain(|name| !tools.contains(name));
        let tasks = Vec::from_iter(shown.input.transcripts().map(|run| run.task.as_str())).join("\n");
        let everyday_words = Self::WORDS.into_iter().filter(|word| has_noun(&tasks, word)).collect();
        Self { names, everyday_words }
    }

    pub fn are_in(&self, line: &str) -> bool {
        let has_name = |name: &String| {
            let is_plain_word = name.chars().all(|c| c.is_ascii_lowercase());
            if is_plain_word {
                line.contains(&format!("{name}({{")) || line.contains(&format!("`{name}`"))
            } else {
                words(line).any(|word| word == name.as_str())
            }
        };
        ["`script`", "script tool", "yield*", "yield [["].iter().any(|phrase| line.contains(phrase))
            || Self::WORDS.iter().any(|word| !self.everyday_words.contains(word) && has_noun(line, word))
            || self.names.iter().any(has_name)
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

fn has_noun(text: &str, noun: &str) -> bool {
    words(text).any(|word| word.trim_end_matches('s').eq_ignore_ascii_case(noun))
}

impl KnownLesson {
    /// The lines that the guards have passed already.
    fn published_lines(&self) -> Vec<String> {
        match &self.routine {
            Some(routine) => all_words(&routine.description, &self.content).lines().map(String::from).collect(),
            None => self.content.lines().map(String::from).collect(),
        }
    }
}
