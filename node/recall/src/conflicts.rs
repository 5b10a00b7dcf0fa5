//! Lessons that disagree: an agent gets them together, each marked with its author and date.
//!
//! [Rivals](folklore_protocol::History) correct the same lesson, so their conflict is a fact of the bank. Other lessons
//! only read like opposites. They are marked too, and a model or a person decides.

use folklore_api::{TimeMs, short_id};
use folklore_banks::to_author;
use folklore_protocol::{BankId, History, Lesson, LessonId, Record, Voice};
use folklore_scope::{Scope, environment, exception_tag};
use folklore_scripts::routine;
use folklore_store::{lesson_class::Classified, sameness::Profile};

use super::{
    Candidate, Library, Selector,
    rules::{are_both_restored, were_compared},
};

/// The end of a node id that stands for an author without a name.
const NODE_CHARS: usize = 8;

impl Library {
    /// Who taught a lesson and when, as in `ann, 2026-03-14`. It reads the same on every node.
    pub(crate) fn byline(&self, bank: &BankId, id: &LessonId) -> Option<String> {
        self.byline_of(&self.catalogue.teaching(id, Some(bank))?)
    }

    pub(crate) fn byline_of(&self, record: &Record) -> Option<String> {
        let roster = self.catalogue.roster(&record.bank())?;
        let author = to_author(&roster, &record.author(), &self.me);
        let name = match author.name {
            Some(name) => name,
            None if roster.role(&record.author()).voice == Voice::Owner => "the bank's owner".to_owned(),
            None => format!("node …{}", &author.node[author.node.len().saturating_sub(NODE_CHARS)..]),
        };
        let name = self.writer(record)?.kind().qualify(&name);
        Some(format!("{name}, {:.10}", TimeMs(record.fields().at_ms).to_string()))
    }
}

impl Selector<'_> {
    /// Gives each selected lesson that disagrees with another a note that says so.
    pub(crate) fn mark_conflicts(&mut self) {
        // Of a writer's rival routines an agent gets one, and people's differ in their call names.
        let selected = Vec::from_iter(self.selection.injected.iter().filter(|it| !it.lesson.class().is_routine()));
        let mut notes = Vec::new();
        let exceptions = self.library.site_exceptions();
        let is_exception = |it: &Candidate| exceptions.contains(&it.lesson.id());
        for &candidate in &selected {
            // A site's exception outranks the other lessons, and its remark says so.
            let is_peer = |other: &&Candidate| is_exception(other) == is_exception(candidate);
            let others = || selected.iter().copied().filter(|other| other.lesson != candidate.lesson).filter(is_peer);
            let recorded =
                self.library.catalogue.rivals_among(&candidate.bank, &candidate.lesson, &self.eligibility.remote);
            // No history has the corrections that are in another bank, or that wait for a curator.
            let is_rival = |other: &&Candidate| {
                let (one, two) = (&candidate.lesson, &other.lesson);
                (recorded.contains(&two.id()) || share_predecessor(one, two)) && !has_same_advice(one, two)
            };
            let rivals: Vec<&Candidate> = others().filter(is_rival).collect();
            let note = if !rivals.is_empty() {
                format!(
                    "CONFLICT with {}: check which holds, then teach it so that it supersedes each.",
                    labels(&rivals)
                )
            } else if let Some(wider) =
                others().find(|it| candidate.lesson.tags.contains(&exception_tag(&it.lesson.id())))
            {
                format!("Replaces {} where it applies.", labels(&[wider]))
            } else if let Some(other) = others()
                .find(|other| !are_reconciled(candidate, other) && may_conflict(&candidate.lesson, &other.lesson))
            {
                let is_later = |one, other| self.eligibility.is_later(one, other);
                let order = match (is_later(candidate, other), is_later(other, candidate)) {
                    (true, _) => ", which the same author wrote earlier",
                    (_, true) => ", which the same author wrote later",
                    _ => "",
                };
                format!("May conflict with {}{order}.", labels(&[other]))
            } else {
                continue;
            };
            let byline = self.eligibility.byline(candidate);
            let byline = byline.map(|byline| format!(" This one is by {byline}:")).unwrap_or_default();
            notes.push((candidate.lesson.id(), note + &byline));
        }
        self.selection.conflicts.extend(notes);
    }
}

/// A curator who endorses both lessons has decided that they agree, and so has a writer that keeps both rules,
/// or a person who has split their merge.
pub(crate) fn are_reconciled(one: &Candidate, other: &Candidate) -> bool {
    (one.standing.endorsed_by_curator && other.standing.endorsed_by_curator)
        || were_compared(one, other)
        || are_both_restored(one, other)
}

/// Whether two lessons read like opposites, and neither their scopes nor an author has settled which holds where.
pub(crate) fn may_conflict(one: &Lesson, other: &Lesson) -> bool {
    let are_texts = !one.class().is_routine() && !other.class().is_routine();
    are_texts && Profile::of(one).may_contradict(&Profile::of(other)) && share_scope(one, other)
}

/// Whether two lessons can both be in force for one agent. An environment's lesson outranks production's.
pub(crate) fn share_scope(one: &Lesson, other: &Lesson) -> bool {
    let is_exception = one.tags.contains(&exception_tag(&other.id())) || other.tags.contains(&exception_tag(&one.id()));
    !is_exception && environment::is_same(&one.tags, &other.tags) && Scope::of(one).may_overlap(&Scope::of(other))
}

pub(crate) fn has_same_advice(one: &Lesson, other: &Lesson) -> bool {
    if one.class().is_routine() || other.class().is_routine() {
        return routine::is_copy(one, other);
    }
    Profile::of(one).advice() == Profile::of(other).advice()
}

fn share_predecessor(one: &Lesson, other: &Lesson) -> bool {
    one.tags.iter().any(|tag| History::is_tag(tag) && other.tags.contains(tag))
}

fn labels(lessons: &[&Candidate]) -> String {
    let label = |it: &&Candidate| format!("[{}]", short_id(&it.lesson.id().to_string()));
    lessons.iter().map(label).collect::<Vec<_>>().join(" ")
}
