//! Decides which lessons one conversation is enough to replace.

use folklore_api::ApiResult;
use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, LessonId, results::Finding};
use folklore_recall::{Candidate, Recipients};
use folklore_run_log::{CaseSource, Inquiry};
use folklore_store::{catalogue::RemoteHits, evidence_labels::FROM_VERDICT, lesson_class::Classified};

use super::{Conversation, check::LIMITS};
use crate::{
    input::JobInput,
    known::{KnownLessons, LessonSelection},
    ledger::{self, Ledger},
    reflection::{KnownLesson, RemovedRule, Replaceable},
};

impl LessonSelection for Conversation {
    fn choose(&self, known: &KnownLessons, input: &JobInput, remote: &RemoteHits) -> Vec<KnownLesson> {
        let candidates = known.candidates(input, remote, Vec::new());
        candidates.iter().map(|it| known.describe(input, it, replaceable(known, input, it))).collect()
    }

    fn removed(&self, known: &KnownLessons, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        known.removed_advice(input)
    }
}

fn replaceable(known: &KnownLessons, input: &JobInput, candidate: &Candidate) -> Replaceable {
    let source = &input.source;
    let Candidate { lesson, standing, bank } = candidate;
    if input.job.earlier_lessons.contains(&lesson.id()) {
        return Replaceable::Yes;
    }
    let is_too_long = lesson.class().is_rule() && lesson.content.chars().count() > LIMITS.chars;
    // An undo could not take back what an import did to another member's lesson.
    let is_irreversible = source.import_stamp_ms.is_some() && standing.authors != [known.ingest.author()];
    if !source.shares_project(&lesson.tags) || is_irreversible || is_too_long {
        return Replaceable::No;
    }
    if let Some(inquiry) = &source.inquiry {
        return if is_refuted(known, inquiry, candidate) { Replaceable::Yes } else { Replaceable::No };
    }
    if is_newer(known, bank, &lesson.id(), source) {
        return Replaceable::Newer;
    }
    let is_by_person = !standing.evidence.iter().all(is_automatic);
    // A correction outranks what a model wrote, but not a person's lesson or standing rule.
    // Further attempts likewise outrank what it wrote from the first ones.
    let knows_more = input.grade.correction.is_some() || input.job.attempts_lessons.contains(&lesson.id());
    if knows_more && !is_by_person && !lesson.class().is_instruction() {
        return Replaceable::Yes;
    }
    let is_users = lesson.class().is_users_word() || is_by_person;
    // A control conversation was given no lesson, so it cannot show that one is wrong.
    match (is_users || source.is_control, source.is_unattended) {
        (false, _) => Replaceable::Yes,
        (true, false) => Replaceable::ByUser,
        (true, true) => Replaceable::No,
    }
}

/// Whether verdicts alone justify replacing a lesson. One failure does so only for a guess that has mostly failed.
fn is_refuted(known: &KnownLessons, inquiry: &Inquiry, Candidate { lesson, standing, bank }: &Candidate) -> bool {
    let (library, id) = (known.ingest.library(), lesson.id());
    if !inquiry.lessons().contains(&id) || !library.may_withhold(bank, &id, Recipients::OtherNodes) {
        return false;
    }
    if matches!(inquiry, Inquiry::Revision { .. }) {
        return true;
    }
    let evaluation = library.evaluation(bank, &id);
    let own = library.ledger.totals(&(*bank, id)).unwrap_or_default().all.total();
    standing.evidence.iter().all(|evidence| evidence.judged_by == FROM_VERDICT)
        && evaluation.finding != Finding::Helps
        && [evaluation.with, own].iter().all(|rate| 2 * rate.passed < rate.runs.max(1))
}

/// Jobs do not run in the order of their conversations, and an old transcript must not undo a later decision.
fn is_newer(known: &KnownLessons, bank: &BankId, lesson: &LessonId, source: &CaseSource) -> bool {
    let dated_ms = match Ledger::new(known.ingest.store()).get(&ledger::dated(bank, lesson)) {
        0 => known.first_taught(bank, lesson).map_or(0, |first| first.at_ms),
        dated_ms => dated_ms,
    };
    // A date in the future comes from a wrong clock, and must not protect a lesson.
    dated_ms > source.ended_ms && dated_ms <= known.ingest.now_ms()
}
