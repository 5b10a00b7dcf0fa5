//! Turns the writer's note into a lesson, with all that redaction must know about the runs behind it.

use std::collections::BTreeSet;

use folklore_fixes::{
    Analysis,
    tags::{GUESS_TAG, ONE_SUBJECT_TAG, PAST_CASES_TAG, PRIVATE_TAG, RISKY_TAG, SAFETY_TAG, TEMPORARY},
};
use folklore_ingest::{Ingest, ProjectLesson, title};
use folklore_model_jobs::Transcript;
use folklore_privacy::{Caller, RunPolicy, Supplied};
use folklore_protocol::{Evidence, LessonId, LessonKind};
use folklore_run_log::Inquiry;
use folklore_store::{
    evidence_labels::{FROM_CONVERSATION, FROM_CORRECTION, FROM_PAST_CASES, FROM_VERDICT, FROM_WORK},
    lesson_class::LessonMark,
};

use super::{Background, Committer, answers::answers_for};
use crate::{
    input::JobInput,
    reflection::{Note, NoteKind},
};

const MAX_ERROR_TAGS: usize = 3;

impl Committer {
    pub(super) fn project_lesson(
        &self,
        input @ JobInput { source, transcript, .. }: &JobInput,
        note: &Note,
        author: &str,
    ) -> ProjectLesson {
        let ingest = &self.ingest;
        let earlier_versions = self.mode.earlier_versions(&note.replaces);
        let judged_by = judged_by(ingest, input, note, earlier_versions);
        let is_from_past_cases = judged_by == FROM_PAST_CASES;
        let is_corrected = judged_by == FROM_CORRECTION || is_from_past_cases;
        let is_guess = judged_by == FROM_VERDICT;
        let evidence = Evidence {
            judged_by: judged_by.into(),
            agent: source.agent.clone(),
            attempts: 1,
            ..Evidence::told(author)
        };
        let mut lesson = ProjectLesson::new(source.bank, source.projects.clone(), &note.text, evidence);
        lesson.fields.title = match note.text.split_once('\n') {
            Some((first_line, _)) if note.title.is_empty() => title(first_line),
            _ => note.title.clone(),
        };
        if note.kind == NoteKind::Pitfall {
            lesson.fields.kind = LessonKind::Pitfall;
        }
        if note.is_routine() {
            LessonMark::Routine.mark(&mut lesson.fields);
            lesson.fields.task.clone_from(&note.task);
        }
        // Strategies and pitfalls compete for the briefing. What a user or a grader said about one subject comes with it.
        let is_about_one_subject = match note.kind {
            // A playbook comes before every task, and its checks must carry over to similar ones.
            _ if note.track.is_some() => false,
            _ if is_corrected => !note.always,
            _ if is_guess => !note.always && !note.when.is_empty(),
            NoteKind::Decision => !note.always,
            NoteKind::Convention => !note.always && !note.when.is_empty(),
            NoteKind::Strategy | NoteKind::Pitfall => false,
        };
        for (tag, applies) in [
            (LessonMark::Decision.tag(), is_about_one_subject),
            (ONE_SUBJECT_TAG, is_about_one_subject && (is_corrected || is_guess)),
            (GUESS_TAG, is_guess),
            (PAST_CASES_TAG, is_about_one_subject && is_from_past_cases),
            (TEMPORARY, note.temporary),
            (RISKY_TAG, note.risky),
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
        lesson.supplied = supplied(ingest, input, self.mode.background(input), caller);
        if note.track.is_some() {
            lesson.supplied.set_for_any_task();
        }
        lesson.supplied.keep_lines(&note.published);
        lesson.supplied.set_memo(self.memo.clone());
        lesson.supplied.set_judgement(note.judgement.clone());
        lesson.supplied.set_answers(answers_for(ingest, input, earlier_versions));
        lesson
    }
}

/// A lesson is as well founded as the best of its runs and earlier versions.
fn judged_by(ingest: &Ingest, input: &JobInput, note: &Note, earlier_versions: &[LessonId]) -> &'static str {
    let standings = earlier_versions.iter().filter_map(|id| ingest.catalogue().standing(id, None));
    let earlier: Vec<Evidence> = standings.flat_map(|(.., standing)| standing.evidence).collect();
    let inherits = |origin: &str| earlier.iter().any(|it| it.judged_by == origin);
    let supporters = input.job.others.iter().filter(|run| note.rests_on(&input.source, run));
    let mut grades = Vec::from_iter(supporters.map(|run| (&run.grade, run.import_stamp_ms)));
    grades.retain(|(grade, _)| grade.correction.is_some());
    let rests_on_own_run = note.runs.as_ref().is_none_or(|listed| listed.contains(&input.job.place.number));
    if input.grade.correction.is_some() && (rests_on_own_run || (grades.is_empty() && note.track.is_none())) {
        grades.push((&input.grade, input.source.import_stamp_ms));
    }
    // An imported right answer is stored as a correction, although no agent may ever have had its case.
    let is_reviewed = grades.iter().any(|(grade, import)| import.is_none() || grade.is_corrected_in_words);
    if is_reviewed || inherits(FROM_CORRECTION) {
        FROM_CORRECTION
    } else if !grades.is_empty() || inherits(FROM_PAST_CASES) {
        FROM_PAST_CASES
    } else if matches!(note.kind, NoteKind::Convention | NoteKind::Decision) {
        FROM_CONVERSATION
    } else if matches!(input.source.inquiry, Some(Inquiry::Guess { .. } | Inquiry::Revision { .. }))
        || inherits(FROM_VERDICT)
    {
        FROM_VERDICT
    } else {
        FROM_WORK
    }
}

/// The private values of every run in the prompt. `caller` is that of the job's own run.
fn supplied(ingest: &Ingest, input: &JobInput, background: Background<'_>, mut caller: Caller) -> Supplied {
    let source = &input.source;
    let mut supplied = Supplied::of_work(caller, &input.transcript.task, &input.transcript.steps);
    for run in &input.job.others {
        let agent = if run.agent.is_empty() { &source.agent } else { &run.agent };
        let theirs = RunPolicy::caller(source.serves_callers, agent, &run.transcript.steps);
        supplied.read(theirs, &run.transcript.task, &run.transcript.steps);
        if theirs == Caller::Customer {
            caller = theirs;
        }
    }
    if ingest.library().has_playbooks {
        supplied.allow_shared_words();
    }
    if may_have_lost_prompt(ingest, input) {
        input.transcripts().for_each(|read| supplied.assume_prompted(&read.steps));
        if let Some(system_prompt) = background.system_prompt {
            supplied.read(caller, system_prompt, []);
        }
    }
    background.reasons.iter().for_each(|reason| supplied.read(caller, reason, []));
    let corrections = Vec::from_iter(input.corrections().flat_map(|it| it.texts()));
    // A verdict is a correction without words. The lesson of either is of no use without its subject.
    if input.is_graders_case() {
        supplied.read_correction(caller, &corrections.join("\n"));
    }
    let steps = input.transcripts().flat_map(|read| &read.steps);
    let steps = steps.flat_map(|step| [&step.think, &step.action, &step.observation]);
    let tasks = input.transcripts().map(|read| &read.task);
    let texts = steps.chain(tasks).chain([&source.instructions]).chain(source.tools.values()).map(String::as_str);
    supplied.set_writers_input(texts.chain(corrections).chain(background.reasons));
    supplied
}

/// Whether a system prompt that came with the conversation may have been lost since.
fn may_have_lost_prompt(ingest: &Ingest, input: &JobInput) -> bool {
    let source = &input.source;
    if source.import_stamp_ms.is_some() && input.job.others.iter().all(|run| run.import_stamp_ms.is_some()) {
        return false;
    }
    // The source of a run that was graded late has the time of the grade.
    let began_ms = match source.run {
        Some(_) => ingest.store().run_info(&source.conversation).map_or(0, |info| info.began_ms.min(source.began_ms)),
        None => source.began_ms,
    };
    ingest.redaction().may_lack_prompt(&source.bank, began_ms)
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
