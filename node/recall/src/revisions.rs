//! What a new [revision](folklore_protocol::rulebook) must say about a bank's present rules, and the bodies with reasons.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_privacy::redacted;
use folklore_protocol::{
    BankId, Claim, Evidence, Lesson, LessonDraft, LessonId, LessonKind, Record,
    rulebook::{Change, RuleId},
};
use folklore_store::{
    example,
    lesson_class::{CaseKind, Classified, LessonClass},
};

use super::{
    Library,
    retraction::is_removal,
    rules::{evidence_in, restored_from},
};

/// The body with a person's reason for ending `version`, and its claim. `None` if the reason is empty.
///
/// Like a pooled case it passes for an example without support, so every release stores it and none gives or lists it.
pub fn reason_body(version: &LessonId, reason: &str) -> Option<(Claim, Lesson)> {
    let mut draft = LessonDraft {
        kind: LessonKind::Strategy,
        title: "The reason for removing a rule".into(),
        applies_when: String::new(),
        // An erased body is never stored again, so each removal needs one of its own.
        not_when: version.to_string(),
        content: reason.into(),
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    };
    CaseKind::RemovalReason.mark(&mut draft);
    let body = Lesson::new(draft).ok()?;
    Some((Claim::Taught { lesson_id: body.id(), evidence: Evidence::told(example::INDUCED_BY) }, body))
}

impl Library {
    /// Whether a lesson is a version of a rule, also one that a person wrote or whose text is gone.
    pub fn is_rule_version(&self, bank: &BankId, id: &LessonId) -> bool {
        self.catalogue.rulebook(bank, |rulebook| rulebook.has_written(id))
            || self.catalogue.lesson(id).ok().flatten().is_some_and(|lesson| lesson.class().is_rule())
    }

    /// The change that makes `version` a new rule, or the next version of its first parent's.
    pub fn writing(&self, bank: &BankId, version: LessonId, parents: Vec<LessonId>) -> Change {
        let rule = parents.first().map_or(RuleId(version), |first| self.catalogue.rule_id(bank, first));
        Change::Write { rule, version, parents, follows: Vec::new() }
    }

    /// The change that accompanies a withdrawal. A lesson that is no rule needs one only if it `is_waiting` to replace
    /// another, which must then stay.
    pub fn ending(&self, bank: &BankId, version: LessonId, is_waiting: bool) -> Option<Change> {
        match (self.is_rule_version(bank, &version), is_waiting) {
            (true, false) => Some(Change::Remove { version }),
            (true, true) => Some(Change::Reject { version }),
            (false, true) if !self.catalogue.predecessors(bank, &version).is_empty() => {
                Some(Change::Reject { version })
            }
            (false, _) => None,
        }
    }

    /// The versions that a person's `changes` would overrule although this site has them in use: those that branch off
    /// an earlier version, and those that were learned again from its runs.
    pub fn branches_beside(&self, bank: &BankId, changes: &[Change]) -> Vec<LessonId> {
        let catalogue = &self.catalogue;
        let mut closed = BTreeSet::new();
        let mut void = BTreeSet::new();
        for change in changes {
            let version = change.version();
            let starts = match change {
                Change::Write { .. } | Change::Restore { .. } => change.parents(),
                Change::Remove { .. } | Change::Undo { .. } => std::slice::from_ref(&version),
                Change::Reject { .. } | Change::Lose { .. } | Change::Erase { .. } => &[],
            };
            for start in starts {
                if closed.insert(*start) {
                    closed.extend(catalogue.earlier_versions(bank, start));
                }
            }
            if catalogue.rule_status(bank, &version).is_some_and(|it| it.is_void()) {
                void.insert(version);
            }
        }
        let roots = closed.iter().filter(|id| catalogue.predecessors(bank, id).is_empty());
        let mut branches = BTreeSet::from_iter(roots.flat_map(|root| catalogue.later_versions(bank, root)));
        branches.retain(|id| !closed.contains(id) && !catalogue.predecessors(bank, id).is_disjoint(&closed));
        // A person who removes a lost or overruled version means what has become of it too.
        branches.extend(catalogue.rulebook(bank, |it| &it.followers(&closed) - &it.followers(&void)));
        branches.retain(|id| changes.iter().all(|change| change.version() != *id) && !closed.contains(id));
        Vec::from_iter(branches)
    }

    /// The version that a lesson is a restored copy of.
    pub fn original_of(&self, bank: &BankId, id: &LessonId) -> ApiResult<Option<LessonId>> {
        Ok(self.catalogue.claims(bank, id)?.iter().filter_map(evidence_in).find_map(restored_from))
    }

    /// The redacted reason of a dispute or a withdrawal. That for a rule's removal is in a body of its own.
    pub fn shown_reason(&self, record: &Record) -> Option<String> {
        let (Claim::Withdrawn { lesson_id, reason } | Claim::Disputed { lesson_id, reason }) = record.claim() else {
            return None;
        };
        if !reason.is_empty() {
            return Some(redacted(reason));
        }
        let decision = self.catalogue.rulebook(&record.bank(), |rulebook| rulebook.decision(lesson_id))?;
        let is_its_notice = decision.record.author() == record.author() && is_removal(record.claim());
        self.reason_for_ending(&record.bank(), lesson_id).filter(|_| is_its_notice).map(|body| redacted(&body.content))
    }

    /// The body with the reason for a version's removal or rejection, unless it is erased.
    pub fn reason_for_ending(&self, bank: &BankId, id: &LessonId) -> Option<Lesson> {
        let body = self.catalogue.rulebook(bank, |rulebook| rulebook.decision(id))?.reason?;
        self.catalogue.standing(&body, Some(bank))?;
        self.catalogue.lesson(&body).ok()?.filter(|it| it.class() == LessonClass::Case(CaseKind::RemovalReason))
    }
}
