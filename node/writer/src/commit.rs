//! Commits the writer's operations. Each can be repeated without counting twice.

mod answers;
mod damage;
mod discarded;
mod draft;
mod effects;
mod fleet;
mod lines;
mod routines;
mod source_task;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{ApiResult, ErrorCode, ReportVerdict, SupersedeResponse};
use folklore_banks::archive::run_in_bank;
use folklore_ingest::{
    Ingest, OmissionReason, ProjectLesson, Reflected, Relation, Replaced, SourceId, Teacher, WaitingLesson,
};
use folklore_privacy::RunMemo;
use folklore_protocol::{BankId, LessonId, State as LessonState};
use folklore_recall::RETIRED;
use folklore_run_log::CaseSource;
use folklore_scope::personal;

pub(crate) use self::{
    effects::{Applied, EffectLog},
    routines::RoutineFault,
};
use super::{
    followed::Followed,
    input::JobInput,
    job_context::ShownRun,
    known::KnownLessons,
    ledger::{self, Ledger},
    queue::Queue,
    reflection::{Answered, Note, Operation},
    support,
};

/// The lessons that a new one may turn out to repeat.
const MAX_COMPARED: usize = 24;

/// How a mode's lessons are stored. The defaults suit a lesson that comes from one run and is replaced whole.
pub(crate) trait Commits: Sync {
    /// Those of the `replaced` lessons that a new one is the next version of. It inherits their origin and their task,
    /// and waits for a person rather than lose a word.
    fn earlier_versions<'a>(&self, _replaced: &'a [LessonId]) -> &'a [LessonId] {
        &[]
    }

    /// The texts beside the runs from which the writer may have taken a caller's data.
    fn background<'a>(&self, _input: &'a JobInput) -> Background<'a> {
        Background::default()
    }

    /// Whether the task of the job's own run stands for its lessons.
    fn is_about_own_task(&self, _input: &JobInput) -> bool {
        true
    }

    /// The runs of a waiting lesson whose correction makes it outdated.
    fn runs_behind<'a>(&self, waiting: &'a WaitingLesson) -> &'a [SourceId] {
        &waiting.sources
    }

    /// Whether a lesson that the writer has confirmed may be extended to a further agent.
    fn may_extend(&self, _known: &KnownLessons, _bank: &BankId, _id: &LessonId) -> bool {
        true
    }

    /// Whether the lessons have changed since the prompt, so that the job must run again.
    fn is_outdated(&self, _known: &KnownLessons, _answer: &Answered) -> bool {
        false
    }

    /// Whether a note repeats what a person has removed.
    fn repeats_removed(&self, _known: &KnownLessons, _source: &CaseSource, _note: &Note) -> bool {
        false
    }

    /// Adds the mode's own tags and evidence to a lesson, before it is redacted.
    fn complete(&self, _committer: &Committer, _lesson: &mut ProjectLesson, _answer: &Answered, _note: &Note) {}

    /// Called when a lesson has been left to wait for a person.
    fn note_waiting(&self, _committer: &Committer, _waiting: &WaitingLesson) -> ApiResult<()> {
        Ok(())
    }

    /// Links a new lesson to its runs, so that a correction or an erasure finds it.
    fn link(&self, committer: &Committer, input: &JobInput, _note: &Note, id: &LessonId) -> ApiResult<()> {
        Ok(committer.ingest.sources().link(&input.source.bank, id, &input.ids(), Relation::Wrote)?)
    }

    /// Called when all operations of an answer have taken effect.
    fn conclude(&self, _committer: &Committer, _answer: &Answered) -> ApiResult<()> {
        Ok(())
    }
}

#[derive(Default)]
pub(crate) struct Background<'a> {
    pub system_prompt: Option<&'a str>,
    /// The graders' reasons.
    pub reasons: Vec<&'a str>,
}

#[derive(Clone)]
pub(crate) struct Committer {
    pub(crate) mode: &'static dyn Commits,
    pub(crate) ingest: Ingest,
    pub(crate) teacher: Teacher,
    pub(crate) queue: Arc<Queue>,
    pub(crate) known: Arc<KnownLessons>,
    pub(crate) memo: RunMemo,
    pub(crate) effects: EffectLog,
}

impl Committer {
    /// All changes of rules make one revision.
    pub(crate) fn apply<'a>(&self, answer: &'a Answered, followed: &Followed) -> ApiResult<Applied<'a>> {
        self.teacher.in_one_revision(|teacher| {
            let ingest = teacher.ingest();
            let written = Self { ingest: ingest.clone(), teacher: teacher.clone(), ..self.clone() }.apply_each(answer);
            ingest.revisions().set_followed(|shard, version| followed.by(ingest, shard, version));
            written
        })
    }

    pub(crate) fn followed(&self, input: &JobInput) -> Followed {
        Followed::of(&self.ingest, input.source.bank, self.ids_of_runs(input).into_iter().flat_map(|(_, ids)| ids))
    }

    fn apply_each<'a>(&self, answer: &'a Answered) -> ApiResult<Applied<'a>> {
        let input = &answer.shown.input;
        let source = &input.source;
        if support::may_take_back(source, &input.grade) {
            if !input.job.earlier_lessons.is_empty() || !input.job.shared_lessons.is_empty() {
                // Retract first, or a new lesson could be merged into one that goes.
                support::take_back_support(&self.ingest, input, &self.without_ruined(input, &answer.operations)?)?;
            }
            let ids = input.ids();
            let is_outdated = |it: &WaitingLesson| self.mode.runs_behind(it).iter().any(|id| ids.contains(id));
            // A draft that waits only for its private words goes with the correction that it came from.
            let awaits_answer = |it: &WaitingLesson| it.concern.is_some() && input.job.feedback.holds(&it.id());
            self.ingest.waiting().remove_all(|it| is_outdated(it) && !awaits_answer(it))?;
        }
        let mut applied = Applied::default();
        let mut retirements = Vec::new();
        let mut is_whole = true;
        for operation in &answer.operations {
            match operation {
                Operation::Confirm(id) => match self.note_for_further_agent(input, id)? {
                    Some(note) => applied.written.extend(self.add(answer, &note)?),
                    None => self.confirm(input, id)?,
                },
                Operation::Report(verdicts) => self.report(source, verdicts.clone())?,
                Operation::Retire(id) => retirements.push(*id),
                Operation::Invalid(text) => {
                    is_whole = false;
                    self.leave_out(source, OmissionReason::Invalid, text)?;
                }
                Operation::Write(note) => {
                    self.effects.take();
                    let stored = if note.is_routine() {
                        self.add_routine(answer, note)?
                    } else {
                        self.add_by_lines(answer, note)?
                    };
                    is_whole &= stored.is_some_and(|id| self.teacher.is_usable(&id, &source.bank));
                    applied.written.extend(stored);
                    applied.notes.push((&**note, self.effects.take()));
                    for line in &note.refused_lines {
                        self.leave_out(source, OmissionReason::Invalid, line)?;
                    }
                }
            }
        }
        // A retired lesson's rules may have moved into one that was refused, or that waits for a person.
        if is_whole {
            self.ingest.revisions().retract(&source.bank, &retirements, RETIRED)?;
            self.mode.conclude(self, answer)?;
            applied.retired = retirements;
        }
        Ok(applied)
    }

    pub(crate) fn leave_out(&self, source: &CaseSource, reason: OmissionReason, text: &str) -> ApiResult<()> {
        Ok(self.ingest.left_out().record(&source.bank, source.id(), reason, text)?)
    }

    fn report(&self, source: &CaseSource, mut verdicts: BTreeMap<LessonId, ReportVerdict>) -> ApiResult<()> {
        verdicts.retain(|id, _| self.known.awaits_report(source, id));
        self.teacher.report(&source.bank, &verdicts)?;
        let keys = verdicts.keys().map(|id| ledger::reported(&source.bank, &source.session, id));
        self.record(source, keys.map(|key| (key, 1)).collect())
    }

    fn confirm(&self, input: &JobInput, id: &LessonId) -> ApiResult<()> {
        let source = &input.source;
        if !self.has_counted(input, id) {
            match self.teacher.confirm(&source.bank, id) {
                // It was replaced while the model was answering.
                Err(error) if error.code == ErrorCode::NotFound => return Ok(()),
                confirmed => confirmed?,
            }
            self.record(source, vec![(counted(source, id), 1)])?;
        }
        Ok(self.ingest.sources().link(&source.bank, id, &input.ids(), Relation::Confirmed)?)
    }

    /// Whether the conversation has confirmed a lesson before, or is the one that it was learned from.
    fn has_counted(&self, input: &JobInput, id: &LessonId) -> bool {
        let source = &input.source;
        let ledger = Ledger::new(self.ingest.store());
        if input.is_comparison() {
            // A task counts once, however often it is attempted.
            let attempts = input.job.others.iter().filter(|run| run.is_attempt()).map(|run| run.id);
            let mut linked = attempts.chain([source.id()]).flat_map(|it| self.ingest.sources().lessons_of(&it));
            if linked.any(|it| it.lesson == *id) {
                return true;
            }
        }
        let is_from_run = input.job.earlier_lessons.contains(id) || input.job.shared_lessons.contains(id);
        if is_from_run || ledger.get(&counted(source, id)) != 0 {
            return true;
        }
        // The agent and the rules do not say which conversation they taught in.
        let is_reflected = ledger.get(&ledger::dated(&source.bank, id)) != 0;
        !is_reflected
            && self.known.first_taught(&source.bank, id).is_some_and(|it| it.is_own && it.at_ms >= source.began_ms)
    }

    /// Teaches a note in the conversation's bank, or in the local one if the model has marked it as personal.
    fn add(&self, answer: &Answered, note: &Note) -> ApiResult<Option<LessonId>> {
        let input = &answer.shown.input;
        let source = &input.source;
        if self.mode.repeats_removed(&self.known, source, note) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
            return Ok(None);
        }
        if !note.personal {
            return self.teach(input, answer, note, Vec::new());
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
        let mut input = input.clone();
        input.source.bank = local;
        self.teach(&input, answer, note, tags)
    }

    /// Returns the lesson, unless it only confirmed a known one or waits for a person.
    fn teach(
        &self,
        input: &JobInput,
        answer: &Answered,
        note: &Note,
        tags: Vec<String>,
    ) -> ApiResult<Option<LessonId>> {
        let source = &input.source;
        let mut lesson = self.project_lesson(input, note, &answer.author);
        lesson.fields.tags.extend(tags);
        lesson.fields.tags.extend(lines::unverified_tag(answer, note));
        let old_bank = answer.shown.input.source.bank;
        lesson.supersedes = note.replaces.iter().map(|id| Replaced { id: *id, bank: old_bank }).collect();
        self.mode.complete(self, &mut lesson, answer, note);
        self.tag_for_fleet(input, note, &mut lesson)?;
        // A personal lesson leaves the old one in its bank, so an undo has nothing to restore.
        let replaced = if old_bank == source.bank { &note.replaces[..] } else { &[] };
        if !note.is_routine() {
            lesson.fields.task = self.source_task(input, note, &lesson, replaced)?;
        }
        if self.hold_if_damaged(input, note, &lesson, replaced)? {
            return Ok(None);
        }
        let similar = self.teacher.closest(&source.bank, &source.projects, &note.text, MAX_COMPARED);
        let proves_nothing = |id: &LessonId| note.is_assistants_word || self.has_counted(input, id);
        lesson.counted = similar.iter().map(|known| known.lesson.id()).filter(proves_nothing).collect();
        let SupersedeResponse { taught, confirmed, .. } = self.teacher.teach_project(lesson)?;
        let Ok(id) = taught.merged_into.as_ref().unwrap_or(&taught.id).parse::<LessonId>() else { return Ok(None) };
        if taught.state == Some(LessonState::Withdrawn) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
        } else {
            self.effects.note_stored(id);
        }
        let mut entries = vec![(counted(source, &id), 1)];
        // An earlier attempt at this commit may have stored it.
        let is_new = taught.new
            || self.known.first_taught(&source.bank, &id).is_some_and(|it| it.is_own && it.at_ms >= answer.answered_ms);
        if is_new {
            entries.push((ledger::written(&source.bank, &source.session, &input.transcript.task, &id), 1));
            entries.push((ledger::dated(&source.bank, &id), source.ended_ms));
            let is_own = |id: &LessonId| answer.shown.known.iter().any(|known| known.id == *id && known.is_own);
            let restorable = replaced.iter().copied().find(is_own);
            let stamps = input.job.others.iter().filter_map(|run| run.import_stamp_ms).chain(source.import_stamp_ms);
            for stamp_ms in BTreeSet::from_iter(stamps) {
                self.queue.import_history().note(stamp_ms, &Reflected::Lesson { id, replaced: restorable })?;
            }
            if source.import_stamp_ms.is_none() && !source.is_unattended {
                self.teacher.unannounced().insert(&id)?;
            }
        }
        self.record(source, entries)?;
        if is_new {
            self.mode.link(self, input, note, &id)?;
        } else if confirmed {
            self.ingest.sources().link(&source.bank, &id, &input.ids(), Relation::Confirmed)?;
        }
        Ok(is_new.then_some(id))
    }

    /// Each run with its ids. A conversation has also those of its finished runs, which outlast it.
    pub(crate) fn ids_of_runs(&self, input: &JobInput) -> Vec<(ShownRun, Vec<SourceId>)> {
        let ended = self.ingest.usage().ended.newest_first();
        let stored = BTreeMap::from_iter(ended.iter().rev().filter_map(|it| Some((it.id.as_str(), it.digest?))));
        let with_ids = |run: ShownRun| {
            let mut ids = vec![run.id];
            if matches!(run.id, SourceId::Conversation(_)) {
                ids.extend(stored.get(run.conversation.as_str()).copied().map(SourceId::Run));
                let cited = run.grade.correction.iter().flat_map(|it| it.runs.iter().rev().take(2));
                ids.extend(cited.map(|it| SourceId::Run(run_in_bank(&input.source.bank, it))));
                ids.dedup();
            }
            (run, ids)
        };
        input.runs().into_iter().map(with_ids).collect()
    }

    pub(crate) fn record(&self, source: &CaseSource, entries: Vec<(ledger::Key, u64)>) -> ApiResult<()> {
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        entries.iter().for_each(|(key, value)| ledger.set(key, *value));
        self.queue.write(source.bank, &self.queue.undoable(source.import_stamp_ms, ledger)?)
    }
}

fn counted(source: &CaseSource, lesson: &LessonId) -> ledger::Key {
    ledger::counted(&source.bank, &source.session, lesson)
}
