//! Works out which rules an erasure takes out of use.

use std::collections::BTreeSet;

use folklore_ingest::Ingest;
use folklore_protocol::{BankId, LessonId, rulebook::Rulebook};

type Lessons = BTreeSet<LessonId>;

/// `lessons`, and the versions of rules that descend from them. A person's version ends a line, and `review` asks about it.
pub(super) fn with_derived(ingest: &Ingest, lessons: &Lessons) -> Lessons {
    let in_bank = |bank: BankId| ingest.catalogue().rulebook(&bank, |rulebook| rulebook.with_derived(lessons));
    banks(ingest).flat_map(in_bank).chain(lessons.iter().copied()).collect()
}

/// The rules that go with their runs. One that has a later version which stays is left to a person, like any lesson.
pub(super) fn to_relearn(ingest: &Ingest, learned: &Lessons, erased: &Lessons) -> Lessons {
    let is_rule = |id: &LessonId| banks(ingest).any(|bank| ingest.library().is_rule_version(&bank, id));
    let staying = learned - erased;
    let goes_whole =
        |id: &LessonId| staying.is_empty() || with_derived(ingest, &Lessons::from([*id])).is_disjoint(&staying);
    learned.intersection(erased).copied().filter(|id| is_rule(id) && goes_whole(id)).collect()
}

/// The bodies with people's reasons for removing these lessons, which may quote them.
pub(super) fn reasons_about(ingest: &Ingest, lessons: &Lessons) -> Lessons {
    let in_bank = |bank: BankId| lessons.iter().filter_map(move |id| ingest.library().reason_for_ending(&bank, id));
    banks(ingest).flat_map(in_bank).map(|body| body.id()).collect()
}

/// The versions that this node has taken back but that are not lost, because another site has written the same text
/// from its own runs. What builds on them is included.
pub(super) fn coauthored(ingest: &Ingest) -> Lessons {
    let me = ingest.author();
    let in_rulebook = |rulebook: &Rulebook| {
        let is_sound = |id: &LessonId| rulebook.status(id).is_some_and(|it| it.loss.is_none());
        let is_coauthored = |id: &LessonId| {
            rulebook.has_requested_end(id, &me) && rulebook.writers(id).iter().any(|member| *member != me)
        };
        let roots = rulebook.versions().map(|(id, _)| id).filter(|id| is_coauthored(id) && is_sound(id));
        Lessons::from_iter(rulebook.with_derived(&roots.collect()).into_iter().filter(is_sound))
    };
    banks(ingest).flat_map(|bank| ingest.catalogue().rulebook(&bank, in_rulebook)).collect()
}

/// How many rules that agents get, or that wait for approval, have one of these `versions` as their latest.
pub(super) fn count_in_use(ingest: &Ingest, versions: &Lessons) -> usize {
    let catalogue = ingest.catalogue();
    // A proposal and the version that it would replace are one rule.
    let is_latest = |bank: &BankId, id: &LessonId| {
        catalogue.teaches(bank, id) && catalogue.later_versions(bank, id).iter().all(|it| !catalogue.teaches(bank, it))
    };
    versions.iter().filter(|id| banks(ingest).any(|bank| is_latest(&bank, id))).count()
}

fn banks(ingest: &Ingest) -> impl Iterator<Item = BankId> {
    ingest.store().banks().into_iter().map(|bank| bank.id)
}
