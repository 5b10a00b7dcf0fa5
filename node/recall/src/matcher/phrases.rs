//! Selects the lessons whose phrases occur in a prompt, a command or an output.

use std::cmp::Reverse;

use folklore_fixes::tags::Tags;
use folklore_protocol::LessonId;
use folklore_scope::PACKAGE_TAG;
use folklore_store::{lesson_class::Classified, sameness::identity};

use crate::{Candidate, Seen, Selector, folding::Wordings};

/// The lessons that phrases may bring with one event of a run.
const MAX_FIRED: usize = 3;

/// Where a text comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TextOrigin {
    Prompt,
    Command,
    /// What the agent writes into a file. That can go against the user's word, but is no error or command.
    Edit,
    /// Only the new text of an edit, which can misuse a package.
    NewCode,
    /// The output of a call that failed.
    Failure,
    /// Any other output.
    Output,
}

/// A lesson with the phrase that brought it up.
pub(crate) struct Fired {
    pub candidate: Candidate,
    pub phrase: String,
}

impl Selector<'_> {
    /// The lessons with a phrase in `text` that are left out as further wordings, each with the latest wording.
    pub fn folded_in(&self, text: &str, place: TextOrigin) -> Vec<(Candidate, LessonId)> {
        let hits = self.triggered(text, place);
        let mut folded = Vec::new();
        for group in self.wordings_of(&hits) {
            let latest = hits[group.latest()].candidate.lesson.id();
            folded.extend(group.folded().iter().map(|at| (hits[*at].candidate.clone(), latest)));
        }
        folded
    }

    /// A longer phrase is the better evidence. For phrases of one length, the more relevant lesson comes first, and
    /// then the later one.
    fn wordings_of(&self, hits: &[Fired]) -> Vec<Wordings> {
        let mut groups = self.eligibility.wordings(&Vec::from_iter(hits.iter().map(|hit| &hit.candidate)));
        let strength = |hit: &Fired| (hit.phrase.len(), self.library.relevance(&hit.candidate));
        groups.sort_by_cached_key(|group| Reverse(group.all().iter().map(|at| strength(&hits[*at])).max()));
        groups
    }

    /// Selects the lessons that have a phrase in `text`, each once in a conversation. Returns whether any lesson has
    /// one, even if it was given before, so that no weaker match takes its place.
    pub(crate) fn take_triggered(&mut self, text: &str, place: TextOrigin) -> bool {
        let limit = if self.eligibility.audience.is_limited { self.eligibility.audience.matches } else { MAX_FIRED };
        self.take_fired(&self.triggered_for_agent(text, place), limit)
    }

    /// Like [`Self::triggered`], without the lessons of a fleet's other agents. Any agent gets the lesson for a failure.
    pub(super) fn triggered_for_agent(&self, text: &str, place: TextOrigin) -> Vec<Fired> {
        let mut hits = self.triggered(text, place);
        if self.eligibility.audience.is_fleet && place != TextOrigin::Failure {
            hits.retain(|hit| self.eligibility.is_for_agent(&hit.candidate.lesson));
        }
        if place == TextOrigin::Command {
            hits.retain(|hit| self.may_follow_call(&hit.candidate));
        }
        hits
    }

    /// Like [`Self::take_triggered`], for the task of a briefing. A project's briefing is the same with or without
    /// hooks: a task may name several subjects, and the longest phrase need not be its main one.
    pub(crate) fn take_triggered_by_task(&mut self, task: &str) -> bool {
        if self.eligibility.projects.is_empty() {
            return self.take_triggered(task, TextOrigin::Prompt);
        }
        self.take_fired(&self.triggered(task, TextOrigin::Prompt), MAX_FIRED.max(self.eligibility.audience.matches))
    }

    pub(super) fn take_fired(&mut self, hits: &[Fired], limit: usize) -> bool {
        let groups = self.wordings_of(hits);
        let further = groups.iter().flat_map(Wordings::further).copied();
        for Fired { candidate, phrase } in groups.iter().map(Wordings::latest).chain(further).map(|at| &hits[at]) {
            if self.selection.phrases.len() >= limit {
                break;
            }
            let was_given = self.eligibility.audience.seen.get(&identity(&candidate.lesson)) == Some(&Seen::LongAgo);
            let id = candidate.lesson.id();
            if !was_given && self.take(vec![candidate.clone()], 1) == 1 {
                self.selection.phrases.insert(id, phrase.clone());
            }
        }
        !hits.is_empty()
    }

    /// The lessons that have a phrase in `text`, whether or not the conversation has seen them.
    pub(crate) fn triggered(&self, text: &str, place: TextOrigin) -> Vec<Fired> {
        let mut hits = self.phrase_hits(text, |phrase| belongs(phrase, place));
        match place {
            TextOrigin::Prompt | TextOrigin::Command => {
                hits.retain(|(candidate, _)| !self.eligibility.waits_for_error(candidate))
            }
            TextOrigin::Edit => hits.retain(|(candidate, _)| candidate.lesson.class().is_users_word()),
            TextOrigin::NewCode => hits.retain(|(candidate, _)| candidate.lesson.tags.has(PACKAGE_TAG)),
            TextOrigin::Failure | TextOrigin::Output => {}
        }
        hits.into_iter().map(|(candidate, phrase)| Fired { candidate, phrase }).collect()
    }
}

/// Listings, searches and source files are full of file names and plain words. Such a phrase therefore counts in an
/// output only if the call failed.
fn belongs(phrase: &str, place: TextOrigin) -> bool {
    place != TextOrigin::Output || !(is_plain_word(phrase) || is_file_name(phrase))
}

/// One word of ordinary spelling: "changelog", but neither "ENOSPC" nor "ImportError".
fn is_plain_word(phrase: &str) -> bool {
    phrase.starts_with(char::is_alphabetic) && phrase.chars().skip(1).all(char::is_lowercase)
}

/// A name with a short extension, such as "schema.prisma", or the path of a folder, such as "src/generated/".
fn is_file_name(phrase: &str) -> bool {
    let is_extension = |text: &str| (1..=6).contains(&text.len()) && text.chars().all(|c| c.is_ascii_lowercase());
    let has_extension = phrase.rsplit_once('.').is_some_and(|(_, extension)| is_extension(extension));
    !phrase.contains([' ', '\'', '"']) && (has_extension || phrase.ends_with('/'))
}
