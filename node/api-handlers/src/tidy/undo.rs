//! Takes back the latest pass, with one commit for each change. An interrupted undo is simply run again.

use folklore_api::{ApiError, ApiResult, UndonePass, short_id};
use folklore_protocol::{
    BankId, Claim, Evidence, Lesson, LessonId, Record,
    rulebook::{Change, Maker, Revision},
};

use super::{apply::REMOVED, journal::Intent, pass::Pass, successor::Successor};

const UNDONE: &str = "Its tidy pass was undone.";
const HANDED_BACK: &str = "It was taught only to undo its replacement.";

pub(super) fn undo(pass: &mut Pass<'_>) -> ApiResult<UndonePass> {
    let log = pass.journal.latest().ok_or_else(|| ApiError::not_found("this project has no pass to undo"))?;
    let mut done = UndonePass::default();
    for intent in log.changes.iter().rev() {
        revert(pass, intent, &mut done)?;
    }
    pass.journal.drop_latest();
    pass.journal.save()?;
    Ok(done)
}

fn revert(pass: &Pass<'_>, intent: &Intent, done: &mut UndonePass) -> ApiResult<()> {
    let Intent { bank, old, .. } = intent;
    let catalogue = &pass.banks.catalogue;
    let retired = || old.iter().filter(|id| !catalogue.teaches(bank, id));
    let retired_before = retired().count();
    let new = Successor::stored(pass, intent);
    let mut claims = Vec::new();
    for id in old {
        claims.extend(restoration(pass, bank, id, new)?);
    }
    if let Some((new, first)) = new.zip(old.first()) {
        // A curator's plain withdrawal would also quarantine the old lessons, which resemble the new one.
        // A member's replacement would leave neither version, if another member wrote the same lesson.
        let withdrawal = if pass.ingest.library().curates(bank) {
            Claim::replacement(new, *first)
        } else {
            Claim::Withdrawn { lesson_id: new, reason: UNDONE.into() }
        };
        claims.push((withdrawal, None));
        done.withdrawn += 1;
    }
    let version = new.filter(|id| catalogue.rulebook(bank, |rulebook| rulebook.has_written(id)));
    let rejection = Vec::from_iter(version.map(|version| Change::Reject { version }));
    pass.ingest.revisions().revise(bank, Revision::new(Maker::Writer, rejection), claims)?;
    done.restored += retired_before.saturating_sub(retired().count()) as u64;
    for id in retired() {
        let id = id.to_string();
        done.warnings.push(format!("lesson {} is not restored: it or its successor has changed since", short_id(&id)));
    }
    Ok(())
}

/// The claims that lift the pass's withdrawal of a lesson. Empty unless that is this node's last word on it.
///
/// Only teaching a lesson lifts a withdrawal, even that of another member's lesson.
fn restoration(
    pass: &Pass<'_>,
    bank: &BankId,
    id: &LessonId,
    new: Option<LessonId>,
) -> ApiResult<Vec<(Claim, Option<Lesson>)>> {
    let catalogue = &pass.banks.catalogue;
    let records = catalogue.claims(bank, id)?;
    let own = records.iter().filter(|record| record.author() == pass.banks.me).map(Record::claim);
    let mut own = own.filter(|claim| matches!(claim, Claim::Taught { .. } | Claim::Withdrawn { .. })).rev();
    let is_by_pass = match (own.next(), new) {
        (Some(last), Some(new)) => last.successor() == Some(new),
        (Some(Claim::Withdrawn { reason, .. }), None) => reason.starts_with(REMOVED.trim_end()),
        _ => false,
    };
    let lesson = catalogue.lesson(id)?;
    if !is_by_pass || lesson.is_none() {
        return Ok(Vec::new());
    }
    if let Some(teaching @ Claim::Taught { .. }) = own.next() {
        return Ok(vec![(teaching.clone(), lesson)]);
    }
    let Some(evidence) = authors_evidence(pass, bank, &records) else { return Ok(Vec::new()) };
    let mut claims = vec![(Claim::Taught { lesson_id: *id, evidence }, lesson)];
    // Its author must stay free to withdraw it. A curator's withdrawal would remove it for all.
    let has_author = catalogue.standing(id, Some(bank)).is_some_and(|(.., it)| !it.authors.is_empty());
    if has_author && !pass.ingest.library().curates(bank) {
        claims.push((Claim::Withdrawn { lesson_id: *id, reason: HANDED_BACK.into() }, None));
    }
    Ok(claims)
}

/// The evidence of a member who still teaches the lesson. Crediting a named member makes a teaching count for nothing.
fn authors_evidence(pass: &Pass<'_>, bank: &BankId, records: &[Record]) -> Option<Evidence> {
    let roster = pass.banks.catalogue.roster(bank)?;
    records.chunk_by(|one, other| one.author() == other.author()).find_map(|own| {
        let last = own.iter().rfind(|it| matches!(it.claim(), Claim::Taught { .. } | Claim::Withdrawn { .. }))?;
        let Claim::Taught { evidence, .. } = last.claim() else { return None };
        let author = last.author();
        Some(evidence.clone().crediting(roster.name(&author).unwrap_or(&author.to_string())))
    })
}
