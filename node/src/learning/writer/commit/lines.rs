//! Splits a lesson that is a list, so that a line that must wait for a person holds back only itself.

use folklore_protocol::canonical::{Lines, normalise};
use folklore_store::run::Step;

use super::Committer;
use crate::{
    api::ApiResult,
    learning::{
        teaching::links,
        writer::reflection::{Answered, LessonShape, MASK, Note, Operation},
    },
    recall::Danger,
};

/// Removing a line changes the context of the others, so redaction judges the rest again.
const MAX_REDACTION_ROUNDS: usize = 3;

impl Committer {
    /// The note without its doubtful lines, and a note for each of those. A note that has no other line stays whole.
    pub(super) fn split_off_doubtful(&self, answer: &Answered, note: &Note) -> ApiResult<(Note, Vec<Note>)> {
        let mut kept = note.clone();
        if note.shape == LessonShape::Whole {
            return Ok((kept, Vec::new()));
        }
        let used = used_links(answer, note);
        let is_dangerous = |line: &str| Danger::of(line, &[]).is_some() || links::has_unused(line, used.iter());
        let mut doubtful = take_lines(&mut kept, |line| line.contains(MASK) || is_dangerous(line));
        for _ in 0..MAX_REDACTION_ROUNDS {
            let operation = Operation::Write(Box::new(kept.clone()));
            let damage = if kept.text.is_empty() { None } else { self.damage(&answer.shown.input, &operation)? };
            let Some(damage) = damage.filter(|damage| !damage.words.is_empty()) else { break };
            let is_damaged = |text: &str| !damage.text.contains(normalise(text, Lines::Many).trim());
            if is_damaged(&kept.title) {
                kept.title.clear();
            }
            doubtful.extend(take_lines(&mut kept, is_damaged));
        }
        if kept.text.is_empty() {
            return Ok((note.clone(), Vec::new()));
        }
        let alone = |text: String| Note { text, replaces: Vec::new(), when: Vec::new(), ..kept.clone() };
        let lines = doubtful.into_iter().map(alone).collect();
        Ok((kept, lines))
    }
}

/// The tag that holds a lesson back if it has a link that no call has used.
pub(super) fn unverified_tag(answer: &Answered, note: &Note) -> Option<String> {
    links::has_unused(&note.text, used_links(answer, note).iter()).then(|| links::UNVERIFIED_TAG.into())
}

/// The links of the job's own run. A list may also have those of the other runs, and of the existing lessons.
fn used_links(Answered { shown, .. }: &Answered, note: &Note) -> Vec<String> {
    let is_list = note.shape == LessonShape::List;
    let mut used = Vec::new();
    for run in shown.input.transcripts().take(if is_list { usize::MAX } else { 1 }) {
        used.extend(run.steps.iter().chain([&Step::prompt(&run.task)]).flat_map(links::used_by));
    }
    if is_list {
        // A pattern's link ends where its placeholder begins, as in `/refunds?order=<id>`.
        let starts = used.iter().flat_map(|link| starts_before_values(link)).map(String::from).collect::<Vec<_>>();
        used.extend(starts);
        used.extend(shown.known.iter().flat_map(|known| links::used_by(&Step::prompt(&known.content))));
    }
    used
}

/// The starts of a link that end within its path or its query, where a value may begin.
fn starts_before_values(link: &str) -> impl Iterator<Item = &str> {
    let host_bytes = link.find(['/', '?']).unwrap_or(link.len());
    let ends = link.match_indices(['=', '_', '-']).map(|(at, mark)| at + mark.len());
    ends.filter(move |end| *end > host_bytes).map(|end| &link[..end])
}

/// Takes the lines for which `is_wanted` holds out of a note's text.
pub(in crate::learning::writer) fn take_lines(note: &mut Note, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let (taken, kept): (Vec<&str>, Vec<&str>) = note.text.lines().partition(|line| is_wanted(line));
    let taken = taken.into_iter().map(|line| line.trim().to_owned()).collect();
    note.text = kept.join("\n");
    taken
}
