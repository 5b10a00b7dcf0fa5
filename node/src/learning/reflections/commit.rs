//! Connects the model worker to the bank: loads a job's digest, and commits the model's operations.
//!
//! The operations are committed before the job is removed. Each can be repeated without counting twice.

mod fleet;

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::{
    Analysis,
    tags::{DECISION, TEMPORARY},
};
use folklore_protocol::{Evidence, LessonId, LessonKind};
use folklore_store::jobs::{JobId, Settings};

use super::{
    Reflections,
    ledger::{self, Ledger},
    support::{main_id, source_ids},
};
use crate::{
    api::{Answer, ErrorCode, LessonState, ReportVerdict, SupersedeResponse},
    config::private_files as files,
    learning::{
        episodes::{Episode, ProjectLesson, Replaced, State},
        induction::{
            Subject,
            reflection::{Digest, Note, NoteKind, Operation, Reflection, Source, Transcript},
            worker::{Completion, ReflectionOutput},
        },
        ingest::{Ingest, OmissionReason, Reflected, Relation},
    },
    privacy::{
        personal,
        readers::PRIVATE_TAG,
        run_policy::RunPolicy,
        sanitize::{Caller, Supplied},
    },
    recall::{
        compact::GUESS_TAG,
        reliance::FROM_VERDICT,
        results::{FROM_CONVERSATION, FROM_CORRECTION, SAFETY_TAG},
        triggers::ONE_SUBJECT_TAG,
    },
};

/// The lessons that a new one may turn out to repeat.
const MAX_COMPARED: usize = 24;
const MAX_ERROR_TAGS: usize = 3;

impl Reflections {
    /// What a job reflects on. `None` for an episode that is gone or was answered meanwhile.
    pub fn load(&self, subject: &Subject) -> Answer<Option<Reflection>> {
        let digest = match subject {
            Subject::Digest(id) => Some(self.with_attempts_lessons(self.with_earlier_lessons(self.read(id)?)?)),
            Subject::Episode(id) => self.open_episode(id)?.map(digest_of_episode),
        };
        let Some(mut digest) = digest else { return Ok(None) };
        digest.source.judges_words = self.removes_only_identifiers(&digest.source);
        Ok(Some(self.prepare_with_holders(self.with_labels(digest))))
    }

    /// Commits nothing if the job was dropped while the model was answering.
    pub fn complete(&self, job: &JobId, output: &ReflectionOutput) -> Answer<Completion> {
        // An undo must find either the job or its lessons.
        let _running = self.ingest.imports.running.read();
        let commit = |mut settings: Settings| -> Answer<()> {
            let written = output.digest.as_ref().map_or(Ok(Vec::new()), |digest| self.apply(digest, output))?;
            if let Subject::Episode(id) = &output.subject
                && let Some(episode) = self.open_episode(id)?
            {
                self.episodes.close(episode, written.first().copied())?;
            }
            settings.push(self.induction.spending());
            self.write(output.bank, &settings)
        };
        match self.induction.jobs.done(job, commit) {
            Err(error) if matches!(error.code, ErrorCode::BadRequest | ErrorCode::Refused) => {
                return Ok(Completion::Fail(error.message));
            }
            committed => committed?,
        };
        if let Subject::Digest(id) = &output.subject {
            files::remove(&self.path(id))?;
        }
        Ok(Completion::Done)
    }

    /// Returns the lessons that were written.
    fn apply(&self, digest: &Digest, output: &ReflectionOutput) -> Answer<Vec<LessonId>> {
        // Retract first, or a new lesson could be merged into one that goes.
        self.take_back_support(&digest.source, &self.without_ruined(digest, &output.operations)?)?;
        if digest.source.correction.is_some() {
            self.ingest.waiting().erase(&source_ids(&digest.source))?;
        }
        let mut written = Vec::new();
        for operation in &output.operations {
            match operation {
                Operation::Confirm(id) => match self.note_for_further_agent(&digest.source, id)? {
                    Some(note) => written.extend(self.add(digest, output, &note, Some(*id))?),
                    None => self.confirm(&digest.source, id)?,
                },
                Operation::Report(verdicts) => self.report(&digest.source, verdicts.clone())?,
                Operation::Invalid(text) => self.leave_out(&digest.source, OmissionReason::Invalid, text)?,
                Operation::Add(note) => written.extend(self.add(digest, output, note, None)?),
                Operation::Replace(old, note) => written.extend(self.add(digest, output, note, Some(*old))?),
            }
        }
        if !written.is_empty()
            && let Some(kinds) = &digest.source.sampled_kinds
        {
            self.sample.note_lesson(kinds);
        }
        Ok(written)
    }

    pub(super) fn leave_out(&self, source: &Source, reason: OmissionReason, text: &str) -> Answer<()> {
        Ok(self.ingest.left_out().record(&source.bank, main_id(source), reason, text)?)
    }

    fn report(&self, source: &Source, mut verdicts: BTreeMap<LessonId, ReportVerdict>) -> Answer<()> {
        verdicts.retain(|id, _| self.awaits_report(source, id));
        self.episodes.report(&source.bank, &verdicts)?;
        let keys = verdicts.keys().map(|id| ledger::reported(&source.bank, &source.session, id));
        self.record(source, keys.map(|key| (key, 1)).collect())
    }

    fn confirm(&self, source: &Source, id: &LessonId) -> Answer<()> {
        if !self.has_counted(source, id) {
            match self.episodes.confirm(&source.bank, id) {
                // It was replaced while the model was answering.
                Err(error) if error.code == ErrorCode::NotFound => return Ok(()),
                confirmed => confirmed?,
            }
            self.record(source, vec![(counted(source, id), 1)])?;
        }
        Ok(self.ingest.sources().link(&source.bank, id, &source_ids(source), Relation::Confirmed)?)
    }

    /// Whether the conversation has confirmed a lesson before, or is the one that it was learned from.
    fn has_counted(&self, source: &Source, id: &LessonId) -> bool {
        let ledger = Ledger::new(self.ingest.store());
        if source.is_comparison() {
            // A task counts once, however often it is attempted.
            let mut linked = source_ids(source).into_iter().flat_map(|it| self.ingest.sources().lessons_of(&it));
            if linked.any(|it| it.lesson == *id) {
                return true;
            }
        }
        let is_from_run = source.earlier_lessons().contains(id) || source.shared_lessons().contains(id);
        if is_from_run || ledger.get(&counted(source, id)) != 0 {
            return true;
        }
        // The agent and the rules do not say which conversation they taught in.
        let is_reflected = ledger.get(&ledger::dated(&source.bank, id)) != 0;
        !is_reflected && self.first_taught(&source.bank, id).is_some_and(|it| it.is_own && it.at_ms >= source.began_ms)
    }

    /// Teaches a note in the conversation's bank, or in the local one if the model has marked it as personal.
    fn add(
        &self,
        digest: &Digest,
        output: &ReflectionOutput,
        note: &Note,
        replaced: Option<LessonId>,
    ) -> Answer<Option<LessonId>> {
        let source = &digest.source;
        let replaced = replaced.map(|id| Replaced { id, bank: source.bank });
        if !note.personal {
            return self.teach(digest, output, note, replaced, Vec::new());
        }
        if source.drops_personal {
            self.leave_out(source, OmissionReason::Personal, &note.text)?;
            return Ok(None);
        }
        let local = self.ingest.ensure_local_bank()?;
        let mut tags = Vec::new();
        personal::mark(&mut tags, &source.bank, &local);
        if let Some(stamp_ms) = source.import_stamp_ms {
            self.import_history().add_bank(stamp_ms, local)?;
        }
        let digest = Digest { source: Source { bank: local, ..source.clone() }, transcript: digest.transcript.clone() };
        self.teach(&digest, output, note, replaced, tags)
    }

    /// Returns the lesson, unless it only confirmed a known one or waits for a person.
    fn teach(
        &self,
        digest: &Digest,
        output: &ReflectionOutput,
        note: &Note,
        replaced: Option<Replaced>,
        tags: Vec<String>,
    ) -> Answer<Option<LessonId>> {
        let source = &digest.source;
        let mut lesson = project_lesson(&self.ingest, digest, note, &output.author);
        lesson.fields.tags.extend(tags);
        lesson.fields.tags.extend(self.episodes.link_tag_after(
            &note.text,
            &digest.transcript.task,
            &digest.transcript.steps,
        ));
        self.tag_for_fleet(digest, &mut lesson.fields);
        lesson.supersedes = Vec::from_iter(replaced);
        // A personal lesson leaves the old one in its bank, so an undo has nothing to restore.
        let replaced = replaced.filter(|old| old.bank == source.bank).map(|old| old.id);
        lesson.fields.task = self.source_task(digest, note, &lesson, replaced)?;
        if self.hold_if_damaged(source, &lesson, replaced)? {
            return Ok(None);
        }
        let similar = self.episodes.closest(&source.bank, &source.projects, &note.text, MAX_COMPARED);
        lesson.counted =
            similar.iter().map(|known| known.lesson.id()).filter(|id| self.has_counted(source, id)).collect();
        let SupersedeResponse { taught, confirmed, .. } = self.episodes.teach_project(lesson)?;
        let Ok(id) = taught.merged_into.as_ref().unwrap_or(&taught.id).parse::<LessonId>() else { return Ok(None) };
        if taught.state == Some(LessonState::Withdrawn) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
        }
        let mut entries = vec![(counted(source, &id), 1)];
        // An earlier attempt at this commit may have stored it.
        let is_new = taught.new
            || self.first_taught(&source.bank, &id).is_some_and(|it| it.is_own && it.at_ms >= output.answered_ms);
        if is_new {
            entries.push((ledger::written(&source.bank, &source.session, &digest.transcript.task, &id), 1));
            entries.push((ledger::dated(&source.bank, &id), source.ended_ms));
            if let Some(stamp_ms) = source.import_stamp_ms {
                self.import_history().note(stamp_ms, &Reflected::Lesson { id, replaced })?;
            } else if !source.is_unattended {
                self.episodes.unannounced().insert(&id)?;
            }
        }
        self.record(source, entries)?;
        if is_new || confirmed {
            let relation = if is_new { Relation::Wrote } else { Relation::Confirmed };
            self.ingest.sources().link(&source.bank, &id, &source_ids(source), relation)?;
        }
        Ok(is_new.then_some(id))
    }

    /// Writes entries to the ledger. For an import, their earlier values are saved first, so that an undo can restore them.
    fn record(&self, source: &Source, entries: Vec<(ledger::Key, u64)>) -> Answer<()> {
        if let Some(stamp_ms) = source.import_stamp_ms {
            let ledger = Ledger::new(self.ingest.store());
            for (key, _) in &entries {
                self.import_history().note(stamp_ms, &Reflected::Ledger { key: *key, before: ledger.get(key) })?;
            }
        }
        self.update(source.bank, entries)
    }

    fn open_episode(&self, id: &str) -> Answer<Option<Episode>> {
        match self.episodes.find(id) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?).filter(|episode| episode.state == State::Open)),
        }
    }
}

fn counted(source: &Source, lesson: &LessonId) -> ledger::Key {
    ledger::counted(&source.bank, &source.session, lesson)
}

/// Whether a system prompt that came with the conversation may have been lost since.
fn may_have_lost_prompt(ingest: &Ingest, source: &Source) -> bool {
    if source.import_stamp_ms.is_some() {
        return false;
    }
    // The source of a run that was graded late has the time of the grade.
    let began_ms = match source.run {
        Some(_) => ingest.store().run_info(&source.conversation).map_or(0, |info| info.began_ms.min(source.began_ms)),
        None => source.began_ms,
    };
    ingest.may_lack_prompt(&source.bank, began_ms)
}

pub(super) fn project_lesson(
    ingest: &Ingest,
    digest @ Digest { source, transcript }: &Digest,
    note: &Note,
    author: &str,
) -> ProjectLesson {
    let judged_by = match note.kind {
        _ if source.correction.is_some() => FROM_CORRECTION,
        NoteKind::Convention | NoteKind::Decision => FROM_CONVERSATION,
        _ if source.inquiry.is_some() => FROM_VERDICT,
        NoteKind::Strategy | NoteKind::Pitfall => "a reflection on the agent's work",
    };
    let is_guess = judged_by == FROM_VERDICT;
    let evidence =
        Evidence { judged_by: judged_by.into(), agent: source.agent.clone(), attempts: 1, ..Evidence::told(author) };
    let mut lesson = ProjectLesson::new(source.bank, source.projects.clone(), &note.text, evidence);
    if note.kind == NoteKind::Pitfall {
        lesson.fields.kind = LessonKind::Pitfall;
    }
    // Strategies and pitfalls compete for the briefing. What a user or a grader said about one subject comes with it.
    let is_about_one_subject = match note.kind {
        _ if source.correction.is_some() => !note.always,
        _ if is_guess => !note.always && !note.when.is_empty(),
        NoteKind::Decision => !note.always,
        NoteKind::Convention => !note.always && !note.when.is_empty(),
        NoteKind::Strategy | NoteKind::Pitfall => false,
    };
    for (tag, applies) in [
        (DECISION, is_about_one_subject),
        (ONE_SUBJECT_TAG, is_about_one_subject && (source.correction.is_some() || is_guess)),
        (GUESS_TAG, is_guess),
        (TEMPORARY, note.temporary),
        ("risky", note.risky),
        (SAFETY_TAG, note.safety),
    ] {
        if applies {
            lesson.fields.tags.push(tag.into());
        }
    }
    if source.is_private {
        lesson.fields.tags.push(PRIVATE_TAG.into());
    }
    let caller = RunPolicy::caller(source.serves_callers, &source.agent, &transcript.steps);
    // An error that is hashed with a caller's data could be guessed, and would not occur again.
    if note.kind == NoteKind::Pitfall && !note.temporary && caller == Caller::Team {
        lesson.fields.tags.extend(error_tags(transcript, &note.when));
    }
    lesson.when = note.when.clone();
    lesson.stated.scope = note.scope.clone();
    lesson.supplied = Supplied::of_work(caller, &transcript.task, &transcript.steps);
    for Transcript { task, steps, .. } in source.other_attempts.iter().map(|other| &other.transcript) {
        lesson.supplied.read(RunPolicy::caller(source.serves_callers, &source.agent, steps), task, steps);
    }
    if may_have_lost_prompt(ingest, source) {
        for read in digest.transcripts() {
            lesson.supplied.assume_prompted(&read.steps);
        }
    }
    // A verdict is a correction without words. The lesson of either is of no use without its subject.
    if source.is_graders_case() {
        let correction = source.correction.as_ref().map(|it| it.texts().join("\n")).unwrap_or_default();
        lesson.supplied.read_correction(caller, &correction);
    }
    lesson.supplied.set_judgement(note.judgement.clone());
    let steps = digest.transcripts().flat_map(|read| &read.steps);
    let steps = steps.flat_map(|step| [&step.think, &step.action, &step.observation]);
    let tasks = digest.transcripts().map(|read| &read.task);
    let texts = steps.chain(tasks).chain([&source.instructions]).map(String::as_str);
    lesson.supplied.set_writers_input(texts.chain(source.correction.iter().flat_map(|it| it.texts())));
    lesson
}

/// The tags of the errors whose lines have one of the phrases. `scan` and `cure` know an error only by its tag.
fn error_tags(transcript: &Transcript, phrases: &[String]) -> Vec<String> {
    let mut tags = BTreeSet::new();
    for step in &transcript.steps {
        let is_named = |line: &&str| phrases.iter().any(|phrase| line.contains(phrase.as_str()));
        let lines: Vec<&str> = step.observation.lines().filter(is_named).collect();
        if lines.is_empty() {
            continue;
        }
        for cause in Analysis::of(&step.action, &step.observation).causes {
            if lines.iter().any(|line| line.contains(&cause.line)) {
                tags.insert(cause.exact_tag);
            }
        }
    }
    tags.into_iter().take(MAX_ERROR_TAGS).collect()
}

/// Earlier releases queued a job for each episode. Such a job reflects on the episode's steps.
fn digest_of_episode(episode: Episode) -> Digest {
    let has_caller = RunPolicy::caller(false, &episode.agent, &episode.steps) != Caller::Team;
    let policy = RunPolicy::of_conversation(episode.projects, false, has_caller);
    let source = Source {
        // An episode does not say who its user was.
        is_unattended: true,
        drops_personal: true,
        ..Source::new(episode.conversation, episode.agent, episode.bank, policy, episode.at_ms)
    };
    Digest { source, transcript: Transcript { steps: episode.steps, ..Transcript::default() } }
}
