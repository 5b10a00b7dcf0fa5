//! Carries out a checked plan, and records what it judged.

use std::collections::BTreeMap;

use folklore_api::{ApiError, ApiResult, AppliedPlan};
use folklore_ingest::Replaced;
use folklore_protocol::{Claim, LessonId};

use super::{
    journal::{Intent, Judgement},
    pass::Pass,
    plan::{Action, Change, CheckedPlan},
    survey::{Concern, Survey},
};

/// Begins the reason of a removal. It is stored in signed records, so never edit it.
pub(super) const REMOVED: &str = "Removed by tidy: ";
const WAITS: &str = "the old text stays until a person approves or endorses the new one: see 'folklore review'";

pub(super) fn apply(pass: &mut Pass<'_>, before: &Survey, plan: &CheckedPlan) -> ApiResult<AppliedPlan> {
    let mut applied = AppliedPlan { applied: true, ..plan.describe(before) };
    if plan.changes.is_empty() && plan.kept.is_empty() {
        return Ok(applied);
    }
    let intents = plan.changes.iter().map(|change| change.intent.clone()).collect();
    let number = pass.journal.begin_plan(intents, pass.ingest.now_ms());
    pass.journal.save()?;

    // Each lesson that the plan leaves, with those that it stands for.
    let mut results: BTreeMap<LessonId, Vec<LessonId>> = plan.kept.iter().map(|id| (*id, vec![*id])).collect();
    for (change, described) in plan.changes.iter().zip(&mut applied.changes) {
        let Intent { bank, old, .. } = &change.intent;
        let new = carry_out(pass, change).map_err(|error| {
            ApiError::new(
                error.code,
                format!("{error}; apply the plan again to finish it, or run 'folklore tidy --undo'"),
            )
        })?;
        described.id = new.map(|id| id.to_string());
        results.extend(new.map(|id| (id, old.clone())));
        let waiting: Vec<_> = old.iter().filter(|id| pass.banks.catalogue.teaches(bank, id)).collect();
        if !waiting.is_empty() {
            described.notes.push(WAITS.into());
            results.extend(waiting.into_iter().map(|id| (*id, vec![*id])));
        }
    }
    judge(pass, before, plan, &results, number)?;
    applied.backlog = Survey::of(pass)?.backlog();
    if applied.backlog.total == 0 {
        pass.journal.finish_pass();
    }
    pass.journal.save()?;
    Ok(applied)
}

/// Returns the successor, if there is one.
fn carry_out(pass: &Pass<'_>, change: &Change) -> ApiResult<Option<LessonId>> {
    let bank = change.intent.bank;
    let old: Vec<_> = change.intent.old.iter().map(|id| Replaced { id: *id, bank }).collect();
    match &change.action {
        Action::Remove => {
            let reason = format!("{REMOVED}{}", change.why);
            let withdrawal = |old: &Replaced| Claim::Withdrawn { lesson_id: old.id, reason: reason.clone() };
            pass.ingest.claim(&bank, old.iter().map(withdrawal).collect())?;
            Ok(None)
        }
        Action::Replace(successor) => {
            let commit = |fields, version| {
                Ok(pass.ingest.for_version(version).teach(&bank, fields, successor.evidence.clone())?)
            };
            pass.teacher.replace_exactly(&bank, successor.lesson.fields().clone(), &old, commit).map(Some)
        }
        Action::Complete(None) => Ok(None),
        Action::Complete(Some(new)) => {
            for replaced in old {
                let records = pass.banks.catalogue.claims(&bank, &replaced.id)?;
                let last = records.iter().rfind(|record| record.author() == pass.banks.me);
                if last.is_none_or(|record| record.claim().successor().is_none()) {
                    pass.teacher.retire_all(&bank, &[replaced], *new)?;
                }
            }
            Ok(Some(*new))
        }
    }
}

fn judge(
    pass: &mut Pass<'_>,
    before: &Survey,
    plan: &CheckedPlan,
    results: &BTreeMap<LessonId, Vec<LessonId>>,
    number: u64,
) -> ApiResult<()> {
    let after = Survey::of(pass)?;
    for (id, sources) in results {
        let Some(entry) = after.entry(id) else { continue };
        let earlier: Vec<_> = sources.iter().filter_map(|source| pass.journal.judgement(source)).collect();
        let shown: Vec<_> = sources.iter().filter_map(|source| before.entry(source)).collect();
        let is_compared = match shown[..] {
            [only] if sources.len() == 1 => only.neighbours.is_empty() || only.concerns.contains(&Concern::Similar),
            // A fact with more wordings than a group holds is merged in stages.
            _ => entry.neighbours.iter().all(|other| plan.kept.contains(&after.entries[*other].lesson.id())),
        };
        let judgement = Judgement {
            pass: number,
            at_ms: Some(pass.ingest.now_ms()),
            commit: pass.commit.clone(),
            is_compared,
            was_often_needed: earlier.iter().any(|it| it.was_often_needed)
                || shown.iter().any(|it| it.is_often_needed()),
            is_proposed: earlier.iter().any(|it| it.is_proposed) || sources.iter().any(|it| plan.proposed.contains(it)),
            ..Judgement::default()
        };
        pass.journal.judge(id, entry.weighed(judgement));
    }
    let catalogue = &pass.banks.catalogue;
    let banks = catalogue.banks();
    pass.journal.retain_judgements(|id| banks.iter().any(|bank| catalogue.teaches(&bank.id, id)));
    Ok(())
}
