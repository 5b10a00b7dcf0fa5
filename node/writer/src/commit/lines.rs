//! Stores a lesson that is a list, so that a line that must wait for a person holds back only itself.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_fixes::tags::UNVERIFIED_LINK_TAG;
use folklore_ingest::{Doubts, LinePosition, OmissionReason, Rewrite, lines, links};
use folklore_protocol::{
    LessonId,
    canonical::{Lines, normalise},
};
use folklore_recall::{Danger, line_body};
use folklore_store::run::Step;

use super::{Committer, discarded::Discarded};
use crate::{
    input::JobInput,
    reflection::{
        Answered, LessonShape, MASK, Note, Operation, Reflection,
        findings::{Hold, HoldReason},
    },
    results,
    rewrites::is_same_rule,
};

/// Removing a line changes the context of the others, so redaction judges the rest again.
const MAX_REDACTION_ROUNDS: usize = 3;
const MAY_CONTRADICT: &str = "may repeat or contradict what a person has corrected";
pub(super) const MAY_BE_ORDERED: &str =
    "has a step that only the text of a page, a mail or another result may have asked for";

/// Why a line is not stored.
enum Withheld {
    Discarded,
    Doubtful(Doubts),
}

/// A list as it is stored now, and the lines that are not.
struct Split<'a> {
    rest: Note,
    lines: Vec<(&'a str, Withheld, LinePosition)>,
}

impl Committer {
    /// Like [`Self::add`], without what a person has discarded or must read first.
    pub(super) fn add_by_lines(&self, answer: &Answered, note: &Note) -> ApiResult<Option<LessonId>> {
        let source = &answer.shown.input.source;
        let discarded = Discarded::for_note(&self.ingest, &answer.shown, note)?;
        if note.shape == LessonShape::Whole {
            if discarded.has_rule(note) {
                self.leave_out(source, OmissionReason::Removed, &note.text)?;
                return Ok(None);
            }
            return if note.holds.is_empty() {
                self.add(answer, note)
            } else {
                self.hold_whole(answer, note, &discarded)
            };
        }
        let Split { rest, mut lines } = self.split(answer, note, &discarded)?;
        // Holding the new lines is not enough if the note also takes one away, or only its title is new.
        let keeps = |old: &&str| rest.text.lines().any(|line| lines::is_same(line, old));
        if note.holds.iter().any(|hold| hold.line.is_none())
            && (lines.is_empty() || note.replaces.is_empty() || !rewrite_of(answer, note).old.iter().all(keeps))
        {
            return self.hold_whole(answer, note, &discarded);
        }
        let is_rest = |text: &str| is_same_rule(text, &rest.text);
        let mut replaced = answer.shown.known.iter().filter(|it| rest.replaces == [it.id]);
        let is_unchanged = !lines.is_empty() && replaced.any(|it| is_rest(&it.content));
        for (line, ..) in lines.extract_if(.., |(_, why, _)| matches!(why, Withheld::Discarded)) {
            self.leave_out(source, OmissionReason::Removed, line)?;
        }
        if rest.text.is_empty() {
            let text = Vec::from_iter(lines.iter().map(|(line, ..)| *line)).join("\n");
            return self.add_doubtful(answer, &Note { text, ..rest });
        }
        let stored = if is_unchanged { None } else { self.add(answer, &rest)? };
        if stored.is_some() {
            let stored_lines = Vec::from_iter(rest.text.lines().map(line_body));
            self.drop_waiting_lines(source, |it| stored_lines.contains(&line_body(&it.fields.content)))?;
        }
        if lines.is_empty() {
            return Ok(stored);
        }
        let repeated =
            || self.known.rules_of_agent(&answer.shown.input).into_iter().find(|it| is_rest(&it.lesson.content));
        let lesson = match stored {
            _ if is_unchanged => rest.replaces.first().copied(),
            Some(id) => Some(id),
            None => repeated().map(|it| it.lesson.id()),
        };
        for (line, why, place) in lines {
            match (lesson, why) {
                (Some(lesson), Withheld::Doubtful(doubts)) => {
                    let alone = Note { text: line.into(), replaces: vec![lesson], when: Vec::new(), ..rest.clone() };
                    self.hold_note(answer, &alone, doubts, Some(place))?;
                }
                // The rest was left out or waits itself, and a line must not become a lesson.
                _ => self.leave_out(source, OmissionReason::Invalid, line)?,
            }
        }
        Ok(stored)
    }

    /// Has all of a note wait for the operator, unless a person has refused it before.
    fn hold_whole(&self, answer: &Answered, note: &Note, discarded: &Discarded) -> ApiResult<Option<LessonId>> {
        let is_refused =
            |line: &str| !note.published.iter().any(|it| it == line_body(line)) && discarded.has_line(line, true);
        if discarded.has_rule(note) || (note.shape == LessonShape::List && note.text.lines().any(is_refused)) {
            self.leave_out(&answer.shown.input.source, OmissionReason::Removed, &note.text)?;
            return Ok(None);
        }
        let concern = if note.ordered_lines.is_empty() {
            note.holds.first().map(Hold::concern)
        } else {
            Some(MAY_BE_ORDERED.into())
        };
        self.hold_note(answer, note, Doubts { words: Vec::new(), concern }, None)?;
        Ok(None)
    }

    /// Adds a list that has only doubtful lines. It waits, or is held, as a whole.
    fn add_doubtful(&self, answer: &Answered, note: &Note) -> ApiResult<Option<LessonId>> {
        if note.text.is_empty() {
            return Ok(None);
        }
        let concern = note.text.lines().find_map(|line| concern_about(answer, note, line));
        if concern.is_none() {
            return self.add(answer, note);
        }
        let doubts = Doubts { words: Vec::new(), concern };
        self.hold_note(answer, note, doubts, None)?;
        Ok(None)
    }

    fn split<'a>(&self, answer: &'a Answered, note: &'a Note, discarded: &Discarded) -> ApiResult<Split<'a>> {
        let used = used_links(&answer.shown, note);
        let mut rewrite = rewrite_of(answer, note);
        let mut withheld = BTreeMap::new();
        for (at, line) in rewrite.new.iter().enumerate() {
            if note.published.iter().any(|other| other == line_body(line)) {
                continue;
            }
            let unused_link = || links::has_unused(line, used.iter()).then_some(Danger::UnverifiedLink);
            let danger = Danger::of(line, &[]).or_else(unused_link);
            let holds = Vec::from_iter(note.holds.iter().filter(|hold| hold.covers(line)));
            let is_asked = holds.iter().any(|hold| hold.reason == HoldReason::AlreadyAsked);
            if is_asked || discarded.has_line(line, danger.is_some() || is_ordered(note, line) || !holds.is_empty()) {
                withheld.insert(at, Withheld::Discarded);
                continue;
            }
            let concern = danger.map(|it| it.to_string()).or_else(|| concern_about(answer, note, line));
            let words = if line.contains(MASK) { vec![MASK.to_owned()] } else { Vec::new() };
            if concern.is_some() || !words.is_empty() {
                withheld.insert(at, Withheld::Doubtful(Doubts { words, concern }));
            }
        }
        let without = |rewrite: &Rewrite<'_>, withheld: &BTreeMap<usize, Withheld>| {
            rewrite.without(&Vec::from_iter(withheld.keys().copied()))
        };
        let mut rest = discarded.without_words(note);
        for _ in 0..MAX_REDACTION_ROUNDS {
            rest.text = without(&rewrite, &withheld).0;
            let operation = Operation::Write(Box::new(rest.clone()));
            let damage = if rest.text.is_empty() { None } else { self.damage(&answer.shown.input, &operation)? };
            let Some(damage) = damage.filter(|damage| !damage.words.is_empty()) else { break };
            let is_damaged = |text: &str| !damage.text.contains(normalise(text, Lines::Many).trim());
            if is_damaged(&rest.title) {
                rest.title.clear();
            }
            for (at, line) in rewrite.new.iter().enumerate().filter(|(_, line)| is_damaged(line)) {
                let mut words = Vec::from_iter(damage.words.iter().filter(|word| line.contains(*word)).cloned());
                if words.is_empty() {
                    words.clone_from(&damage.words);
                }
                withheld.entry(at).or_insert(Withheld::Doubtful(Doubts { words, concern: None }));
            }
            // A new run may show that a stored line has a credential.
            let is_sound = |old: &&str| !rest.text.contains(line_body(old)) || !is_damaged(line_body(old));
            rewrite.old.retain(is_sound);
            rewrite.moved.retain(is_sound);
        }
        let (text, places) = without(&rewrite, &withheld);
        if text.is_empty() {
            rest = discarded.without_words(note);
        }
        if is_ordered(note, &note.title) {
            rest.title.clear();
        }
        rest.text = text;
        let lines = withheld.into_iter().zip(places).map(|((at, why), place)| (rewrite.new[at], why, place));
        Ok(Split { rest, lines: lines.collect() })
    }
}

fn rewrite_of<'a>(Answered { shown, operations, .. }: &'a Answered, note: &'a Note) -> Rewrite<'a> {
    let mut ending = Vec::new();
    let mut written = Vec::new();
    for operation in operations {
        match operation {
            Operation::Write(other) => {
                ending.extend(&other.replaces);
                written.extend(other.text.lines());
            }
            Operation::Retire(id) => ending.push(id),
            _ => {}
        }
    }
    ending.retain(|id| !note.replaces.contains(id));
    let lines_of =
        |id: &LessonId| shown.known.iter().find(|it| it.id == *id && it.routine.is_none()).map(|it| it.content.lines());
    let mut moved = Vec::from_iter(ending.into_iter().filter_map(lines_of).flatten());
    moved.retain(|old| !written.iter().any(|line| lines::is_same(line, old)));
    let old = note.replaces.iter().filter_map(lines_of).flatten().collect();
    Rewrite { new: note.text.lines().collect(), old, moved }
}

/// Why a person must read a line whose own words are harmless.
fn concern_about(answer: &Answered, note: &Note, line: &str) -> Option<String> {
    let mut corrections = answer.shown.known.iter().filter_map(|it| it.correction.as_ref());
    if is_ordered(note, line) {
        Some(MAY_BE_ORDERED.into())
    } else if corrections.any(|it| it.may_concern(line)) {
        Some(MAY_CONTRADICT.into())
    } else {
        note.holds.iter().find(|hold| hold.covers(line)).map(Hold::concern)
    }
}

fn is_ordered(note: &Note, line: &str) -> bool {
    note.ordered_lines.iter().any(|ordered| ordered == line)
}

/// The tag that holds a lesson back if it has a link that no call has used.
pub(super) fn unverified_tag(answer: &Answered, note: &Note) -> Option<String> {
    links::has_unused(&note.words(), used_links(&answer.shown, note).iter()).then(|| UNVERIFIED_LINK_TAG.into())
}

/// The links of the job's own run. A list or a routine may also have those of the other runs, of the environment and of the existing
/// lessons.
pub(super) fn used_links(shown: &Reflection, note: &Note) -> Vec<String> {
    let is_list = note.shape != LessonShape::Whole;
    let mut used = Vec::new();
    for run in shown.input.transcripts().take(if is_list { usize::MAX } else { 1 }) {
        used.extend(run.steps.iter().chain([&Step::prompt(&run.task)]).flat_map(links::used_by));
    }
    if is_list {
        used.extend(environments_links(&shown.input, &used));
        // A pattern's link ends where its placeholder begins, as in `/refunds?order=<id>`.
        let starts = used.iter().flat_map(|link| starts_before_values(link)).map(String::from).collect::<Vec<_>>();
        used.extend(starts);
        let descriptions = shown.known.iter().filter_map(|known| known.routine.as_ref()).map(|it| &it.description);
        let known = shown.known.iter().map(|known| &known.content).chain(descriptions);
        used.extend(known.flat_map(|text| links::used_by(&Step::prompt(text))));
    }
    used
}

/// The links of the system prompt and of the tools' definitions, the pages that runs were on, and what documentation
/// lists on the hosts of the `used` links.
fn environments_links(input: &JobInput, used: &[String]) -> Vec<String> {
    let source = &input.source;
    let mut found = Vec::from_iter(source.tools.values().chain([&source.instructions]).flat_map(|it| links::links(it)));
    let hosts = BTreeSet::from_iter(used.iter().map(|link| links::host_of(link)));
    for run in input.transcripts() {
        for (at, step) in run.steps.iter().enumerate() {
            found.extend(results::page_link(step));
            if results::is_documentation(&run.steps, at) {
                found.extend(links::links(&step.observation).filter(|link| hosts.contains(links::host_of(link))));
            }
        }
    }
    found
}

/// The starts of a link that end within its path or its query, where a value may begin.
fn starts_before_values(link: &str) -> impl Iterator<Item = &str> {
    let host_bytes = link.find(['/', '?']).unwrap_or(link.len());
    let ends = link.match_indices(['=', '_', '-']).map(|(at, mark)| at + mark.len());
    ends.filter(move |end| *end > host_bytes).map(|end| &link[..end])
}
