//! Lets a playbook's approved line stay approved while the writer changes the lines around it.

use folklore_fixes::tags::Tags;
use folklore_protocol::{History, Lesson, LessonDraft, LessonId};
use folklore_store::{example::agent::may_be_same, lesson_class::Classified};

use super::{Approvals, danger_by_rules};
use crate::{danger::Danger, rules::line_body};

impl Approvals {
    /// Whether a draft would be held for its danger, as the successor of the `replaced` lessons.
    pub fn would_hold(&self, draft: &LessonDraft, replaced: impl Iterator<Item = LessonId>) -> bool {
        let mut successor = draft.clone();
        successor.tags.extend(replaced.map(|id| History::tag(&id)));
        Lesson::new(draft.clone()).is_ok_and(|it| self.holds_for_danger(&it).is_some())
            && !Lesson::new(successor).is_ok_and(|it| self.has_only_approved_lines(&it))
    }

    /// Whether the rules hold a part of a playbook only for lines that a person has approved in an earlier version.
    pub(super) fn has_only_approved_lines(&self, lesson: &Lesson) -> bool {
        if !lesson.class().is_playbook_part()
            || lesson.class().is_routine()
            || matches!(self.inherent_danger(lesson), Some(Danger::Judged(_) | Danger::Verdict(_)))
        {
            return false;
        }
        self.approved_versions(lesson).iter().any(|approved| {
            self.covered.get_or_compute((lesson.id(), approved.id()), || is_harmless_beside(lesson, approved))
        })
    }

    /// The earlier versions in the same playbook whose approval counts here. A draft or a held version has only a tag to
    /// name its predecessor.
    fn approved_versions(&self, lesson: &Lesson) -> Vec<Lesson> {
        let catalogue = &self.library.catalogue;
        let named = catalogue.named_versions(lesson);
        let is_stored = catalogue.standing(&lesson.id(), None).is_some();
        let mut found = Vec::new();
        for bank in self.library.store.banks() {
            let is_in_bank = |id: &LessonId| catalogue.standing(id, Some(&bank.id)).is_some();
            if is_stored && !is_in_bank(&lesson.id()) {
                continue;
            }
            let decisions = self.library.decisions(&bank).ok().filter(|_| self.accepts_curators);
            let is_approved = |id: &LessonId| {
                let is_by_curator = decisions.as_ref().is_some_and(|it| it.approvals.contains_key(id));
                self.approved.contains(id) || (is_by_curator && !self.refused.contains(id))
            };
            let mut versions = catalogue.earlier_versions(&bank.id, &lesson.id());
            if versions.is_empty() {
                versions.extend(named.iter().flat_map(|id| catalogue.earlier_versions(&bank.id, id)));
                versions.extend(named.iter().copied().filter(is_in_bank));
            }
            found.extend(versions.into_iter().filter(is_approved).filter_map(|id| catalogue.lesson(&id).ok()?));
        }
        found.retain(|old| old.tags.projects().eq(lesson.tags.projects()) && may_be_same(&old.tags, &lesson.tags));
        found
    }
}

/// The harmless lines stay in the text that is judged, because they may form a danger together with a new one.
fn is_harmless_beside(lesson: &Lesson, approved: &Lesson) -> bool {
    let is_approved = |line: &str| {
        approved.content.lines().any(|other| line_body(other) == line_body(line)) && Danger::of(line, &[]).is_some()
    };
    let lines = Vec::from_iter(lesson.content.lines().map(|line| if is_approved(line) { "…" } else { line }));
    let rest = Lesson::new(LessonDraft { content: lines.join("\n"), ..lesson.fields().clone() });
    rest.is_ok_and(|rest| rest.content != lesson.content && danger_by_rules(&rest, true).is_none())
}
