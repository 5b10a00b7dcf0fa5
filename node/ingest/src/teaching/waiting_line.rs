//! Finds the lesson that a waiting line belongs in by now, and stores its next version with that line.

use std::cmp::Reverse;

use folklore_api::ApiResult;
use folklore_fixes::tags::{COPY_PREFIX, CORRECTED_TAG, MERGED_TAG, Tags};
use folklore_privacy::{Supplied, is_automatic};
use folklore_protocol::{Evidence, Lesson};
use folklore_recall::{Candidate, may_be_persons_word};
use folklore_store::lesson_class::Classified;

use super::{ProjectLesson, Replaced, Teacher, successor::is_history_tag};
use crate::{
    WaitingLesson,
    lines::{self, Inserted, LinePosition},
};

/// Where an approval would put what waits.
pub enum Destination {
    /// It is a whole lesson.
    Itself,
    /// It is a line of the current lesson `into`.
    Line { into: Box<Candidate>, inserted: Inserted },
    /// It is a line of a lesson that has no current version.
    Removed,
}

impl Teacher {
    pub fn destination(&self, waiting: &WaitingLesson) -> ApiResult<Destination> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        let line = &waiting.fields.content;
        let noted = waiting.line.as_ref().zip(waiting.placement.as_ref().and_then(|it| it.replaces));
        let (id, base, place) = match noted {
            Some((place, (id, _))) => {
                let base = catalogue.lesson(&id)?.map(|it| it.content.clone());
                (id, base.unwrap_or_default(), place.clone())
            }
            None => match self.lesson_written_with(waiting)? {
                Some(lesson) => (lesson.id(), lesson.content.clone(), LinePosition::guess(line, &lesson.content)),
                None => return Ok(Destination::Itself),
            },
        };
        let bank = ingest.shard_of(&waiting.bank, &id);
        let mut current = Vec::new();
        for id in catalogue.later_versions(&bank, &id).into_iter().chain([id]) {
            if let Some(assessment) = catalogue.assess_as_recorded(&bank, &id).filter(|it| !it.standing.withdrawn)
                && let Some(lesson) = catalogue.lesson(&id)?
            {
                current.push(Candidate { lesson, bank, standing: assessment.standing });
            }
        }
        // There are several after a partition, or when a merge has been split.
        let likeness = |it: &Candidate| {
            let is_kept = |old: &&str| it.lesson.content.lines().any(|new| lines::are_wordings(old, new));
            (may_be_persons_word(&it.lesson, &it.standing), base.lines().filter(is_kept).count())
        };
        let Some(into) = current.into_iter().max_by_key(likeness) else { return Ok(Destination::Removed) };
        let inserted = place.insert(line, &base, &into.lesson.content);
        Ok(Destination::Line { into: Box::new(into), inserted })
    }

    /// Release 0.1.7 noted no place. A line's lesson has the same title, and comes from the same runs. So do
    /// its other doubtful lines, which that release stored after it, each by itself.
    fn lesson_written_with(&self, waiting: &WaitingLesson) -> ApiResult<Option<Lesson>> {
        let fields = &waiting.fields;
        let is_rewrite = waiting.placement.as_ref().is_some_and(|it| it.replaces.is_some());
        if is_rewrite
            || waiting.concern.is_some()
            || !fields.class().is_playbook_part()
            || fields.content.contains('\n')
        {
            return Ok(None);
        }
        let ingest = &self.0.ingest;
        let mut found = Vec::new();
        for linked in waiting.sources.iter().flat_map(|run| ingest.sources().lessons_of(run)) {
            if let Some(lesson) = ingest.catalogue().lesson(&linked.lesson)?
                && linked.bank == waiting.bank
                && lesson.title == fields.title
                && lesson.class().is_playbook_part()
                && self.0.approvals.inherent_danger(&lesson).is_none()
            {
                found.push(lesson);
            }
        }
        Ok(found.into_iter().min_by_key(|it| Reverse(it.content.lines().count())))
    }

    /// Whether a lesson waits for a person itself, so that the approval of one line must not release it.
    pub fn awaits_person(&self, it: &Candidate) -> bool {
        self.0.approvals.holds(&it.lesson).is_some() || self.0.ingest.library().is_proposed(&it.bank, &it.lesson.id())
    }
}

/// The version of `old` with this `text`. It stays a person's if it was, and otherwise the writer may go on changing it.
pub(super) fn next_version(old: &Candidate, text: String, waiting: &WaitingLesson) -> ProjectLesson {
    let Candidate { lesson, bank, standing } = old;
    let own = standing.evidence.iter().min_by_key(|it| is_automatic(it));
    let evidence = match own.filter(|_| may_be_persons_word(lesson, standing)) {
        Some(persons) => Evidence { injected: Vec::new(), ..persons.clone() },
        None => waiting.evidence.clone(),
    };
    let mut next = ProjectLesson::new(waiting.bank, lesson.tags.projects().cloned().collect(), "", evidence);
    next.fields = lesson.fields().clone();
    next.fields.content = text;
    let is_about_old_version =
        |tag: &str| is_history_tag(tag) || tag.starts_with(COPY_PREFIX) || [MERGED_TAG, CORRECTED_TAG].contains(&tag);
    next.fields.tags.retain(|tag| !is_about_old_version(tag));
    next.supersedes = vec![Replaced { id: lesson.id(), bank: *bank }];
    next.supplied = Supplied::approved();
    next
}
