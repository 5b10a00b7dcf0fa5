//! Commits the writer's operations. Each can be repeated without counting twice.

mod answers;
mod damage;
mod draft;
mod fleet;
mod rules;
mod source_task;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{Claim, LessonId};

use self::draft::project_lesson;
use super::{
    digest::Digest,
    known::KnownLessons,
    ledger::{self, Ledger},
    queue::Queue,
    source::Source,
    support,
    writer::{Answered, Note, Operation},
};
use crate::{
    api::{Answer, ErrorCode, LessonState, ReportVerdict, SupersedeResponse},
    learning::{
        ingest::{Ingest, OmissionReason, RETIRED, Reflected, Relation},
        teaching::{Replaced, Teacher, links},
    },
    privacy::personal,
};

/// The lessons that a new one may turn out to repeat.
const MAX_COMPARED: usize = 24;

pub(crate) struct Committer {
    pub(super) ingest: Ingest,
    pub(super) teacher: Teacher,
    pub(super) queue: Arc<Queue>,
    pub(super) known: Arc<KnownLessons>,
}

impl Committer {
    /// Returns the lessons that were written.
    pub(super) fn apply(&self, answer: &Answered) -> Answer<Vec<LessonId>> {
        let digest = &answer.shown.digest;
        let source = &digest.source;
        if digest.grade.correction.is_some() {
            if !digest.job.earlier_lessons.is_empty() || !digest.job.shared_lessons.is_empty() {
                // Retract first, or a new lesson could be merged into one that goes.
                support::take_back_support(&self.ingest, digest, &self.without_ruined(digest, &answer.operations)?)?;
            }
            // A waiting rule lists every run of its prompt, and begins with the one that it was written for.
            let ids = digest.ids();
            let own_sources = if digest.job.writes_rules { 1 } else { usize::MAX };
            self.ingest.waiting().remove_all(|it| it.sources.iter().take(own_sources).any(|id| ids.contains(id)))?;
        }
        let mut written = Vec::new();
        let mut retirements = Vec::new();
        let mut is_whole = true;
        for operation in &answer.operations {
            match operation {
                Operation::Confirm(id) => match self.note_for_further_agent(digest, id)? {
                    Some(note) => written.extend(self.add(answer, &note)?),
                    None => self.confirm(digest, id)?,
                },
                Operation::Report(verdicts) => self.report(source, verdicts.clone())?,
                Operation::Retire(id) => retirements.push(Claim::Withdrawn { lesson_id: *id, reason: RETIRED.into() }),
                Operation::Invalid(text) => {
                    is_whole = false;
                    self.leave_out(source, OmissionReason::Invalid, text)?;
                }
                Operation::Write(note) => {
                    let stored = self.add(answer, note)?;
                    is_whole &= stored.is_some_and(|id| self.teacher.is_usable(&id, &source.bank));
                    written.extend(stored);
                }
            }
        }
        // A retired lesson's rules may have moved into one that was refused, or that waits for a person.
        if is_whole {
            self.ingest.claim(&source.bank, retirements)?;
            if source.is_merge() {
                self.note_kept_apart(answer)?;
            }
        }
        Ok(written)
    }

    pub(super) fn leave_out(&self, source: &Source, reason: OmissionReason, text: &str) -> Answer<()> {
        Ok(self.ingest.left_out().record(&source.bank, source.id(), reason, text)?)
    }

    fn report(&self, source: &Source, mut verdicts: BTreeMap<LessonId, ReportVerdict>) -> Answer<()> {
        verdicts.retain(|id, _| self.known.awaits_report(source, id));
        self.teacher.report(&source.bank, &verdicts)?;
        let keys = verdicts.keys().map(|id| ledger::reported(&source.bank, &source.session, id));
        self.record(source, keys.map(|key| (key, 1)).collect())
    }

    fn confirm(&self, digest: &Digest, id: &LessonId) -> Answer<()> {
        let source = &digest.source;
        if !self.has_counted(digest, id) {
            match self.teacher.confirm(&source.bank, id) {
                // It was replaced while the model was answering.
                Err(error) if error.code == ErrorCode::NotFound => return Ok(()),
                confirmed => confirmed?,
            }
            self.record(source, vec![(counted(source, id), 1), (ledger::supports(&source.id()), 1)])?;
        }
        Ok(self.ingest.sources().link(&source.bank, id, &digest.ids(), Relation::Confirmed)?)
    }

    /// Whether the conversation has confirmed a lesson before, or is the one that it was learned from.
    fn has_counted(&self, digest: &Digest, id: &LessonId) -> bool {
        let source = &digest.source;
        let ledger = Ledger::new(self.ingest.store());
        if digest.is_comparison() {
            // A task counts once, however often it is attempted.
            let attempts = digest.job.others.iter().filter(|run| digest.is_attempt(run)).map(|run| run.id);
            let mut linked = attempts.chain([source.id()]).flat_map(|it| self.ingest.sources().lessons_of(&it));
            if linked.any(|it| it.lesson == *id) {
                return true;
            }
        }
        let is_from_run = digest.job.earlier_lessons.contains(id) || digest.job.shared_lessons.contains(id);
        if is_from_run || ledger.get(&counted(source, id)) != 0 {
            return true;
        }
        // The agent and the rules do not say which conversation they taught in.
        let is_reflected = ledger.get(&ledger::dated(&source.bank, id)) != 0;
        !is_reflected
            && self.known.first_taught(&source.bank, id).is_some_and(|it| it.is_own && it.at_ms >= source.began_ms)
    }

    /// Teaches a note in the conversation's bank, or in the local one if the model has marked it as personal.
    fn add(&self, answer: &Answered, note: &Note) -> Answer<Option<LessonId>> {
        let digest = &answer.shown.digest;
        let source = &digest.source;
        if digest.job.writes_rules && self.known.repeats_removed(source, &note.text) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
            return Ok(None);
        }
        if !note.personal {
            return self.teach(digest, answer, note, Vec::new());
        }
        if source.drops_personal {
            self.leave_out(source, OmissionReason::Personal, &note.text)?;
            return Ok(None);
        }
        let local = self.ingest.ensure_local_bank()?;
        let mut tags = Vec::new();
        personal::mark(&mut tags, &source.bank, &local);
        if let Some(stamp_ms) = source.import_stamp_ms {
            self.queue.import_history().add_bank(stamp_ms, local)?;
        }
        let mut digest = digest.clone();
        digest.source.bank = local;
        self.teach(&digest, answer, note, tags)
    }

    /// Returns the lesson, unless it only confirmed a known one or waits for a person.
    fn teach(&self, digest: &Digest, answer: &Answered, note: &Note, tags: Vec<String>) -> Answer<Option<LessonId>> {
        let source = &digest.source;
        let mut lesson = project_lesson(&self.ingest, digest, note, &answer.author);
        lesson.fields.tags.extend(tags);
        lesson.fields.tags.extend(links::tag_after(&note.text, &digest.transcript.task, &digest.transcript.steps));
        let old_bank = answer.shown.digest.source.bank;
        lesson.supersedes = note.replaces.iter().map(|id| Replaced { id: *id, bank: old_bank }).collect();
        if digest.job.writes_rules && !note.personal {
            self.make_rule(&mut lesson, answer, note);
        }
        self.tag_for_fleet(digest, &mut lesson.fields);
        // A personal lesson leaves the old one in its bank, so an undo has nothing to restore.
        let replaced = if old_bank == source.bank { &note.replaces[..] } else { &[] };
        lesson.fields.task = self.source_task(digest, note, &lesson, replaced)?;
        if self.hold_if_damaged(digest, &lesson, replaced)? {
            return Ok(None);
        }
        let similar = self.teacher.closest(&source.bank, &source.projects, &note.text, MAX_COMPARED);
        lesson.counted =
            similar.iter().map(|known| known.lesson.id()).filter(|id| self.has_counted(digest, id)).collect();
        let SupersedeResponse { taught, confirmed, .. } = self.teacher.teach_project(lesson)?;
        let Ok(id) = taught.merged_into.as_ref().unwrap_or(&taught.id).parse::<LessonId>() else { return Ok(None) };
        if taught.state == Some(LessonState::Withdrawn) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
        }
        let mut entries = vec![(counted(source, &id), 1)];
        // An earlier attempt at this commit may have stored it.
        let is_new = taught.new
            || self.known.first_taught(&source.bank, &id).is_some_and(|it| it.is_own && it.at_ms >= answer.answered_ms);
        if is_new {
            entries.push((ledger::written(&source.bank, &source.session, &digest.transcript.task, &id), 1));
            entries.push((ledger::dated(&source.bank, &id), source.ended_ms));
            let is_own = |id: &LessonId| answer.shown.known.iter().any(|known| known.id == *id && known.is_own);
            let restorable = replaced.iter().copied().find(is_own);
            let stamps = digest.job.others.iter().filter_map(|run| run.import_stamp_ms).chain(source.import_stamp_ms);
            for stamp_ms in BTreeSet::from_iter(stamps) {
                self.queue.import_history().note(stamp_ms, &Reflected::Lesson { id, replaced: restorable })?;
            }
            if source.import_stamp_ms.is_none() && !source.is_unattended {
                self.teacher.unannounced().insert(&id)?;
            }
        }
        self.record(source, entries)?;
        if is_new && digest.job.writes_rules {
            self.link_rule(digest, note, &id)?;
            self.drop_earlier_drafts(digest, note, &id)?;
        } else if is_new || confirmed {
            let relation = if is_new { Relation::Wrote } else { Relation::Confirmed };
            self.ingest.sources().link(&source.bank, &id, &digest.ids(), relation)?;
        }
        Ok(is_new.then_some(id))
    }

    fn record(&self, source: &Source, entries: Vec<(ledger::Key, u64)>) -> Answer<()> {
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        entries.iter().for_each(|(key, value)| ledger.set(key, *value));
        self.queue.write(source.bank, &self.queue.undoable(source.import_stamp_ms, ledger)?)
    }
}

fn counted(source: &Source, lesson: &LessonId) -> ledger::Key {
    ledger::counted(&source.bank, &source.session, lesson)
}
