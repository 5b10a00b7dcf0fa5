//! Decides which jobs are about routines. No other prompt has any.

use folklore_privacy::redacted;
use folklore_protocol::LessonDraft;
use folklore_recall::Candidate;
use folklore_run_log::{CaseSource, Inquiry};
use folklore_scripts::routine::call_name;
use folklore_store::{
    example::agent::may_be_same,
    lesson_class::{Classified, LessonMark},
};

use super::KnownLessons;
use crate::{input::JobInput, reflection::KnownRoutine};

impl KnownLessons {
    pub fn note_routines(&self, input: &mut JobInput) {
        let source = &input.source;
        input.job.keeps_routines = self.keeps_routines(source);
        input.job.has_routines = input.job.keeps_routines || (source.is_merge() && self.has_routines(source));
    }

    fn has_routines(&self, source: &CaseSource) -> bool {
        let tags =
            Vec::from_iter(source.projects.first().map(String::as_str).into_iter().chain([LessonMark::Routine.tag()]));
        self.rules(&source.bank, &tags).iter().any(|it| may_be_same(&source.work, &it.lesson.tags))
    }

    /// Whether a job's runs were offered the script tool, or the job was queued for a routine.
    fn keeps_routines(&self, source: &CaseSource) -> bool {
        let asked = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons);
        let mut asked = asked.iter().filter_map(|id| self.ingest.catalogue().lesson(id).ok()?);
        source.tool_fingerprints.has_script_tool()
            || (source.track.is_some() && asked.any(|lesson| lesson.class().is_routine()))
    }

    /// Whether a rule is another site's code that has not been cleared for this one. A writer that kept the code would make it
    /// this site's own.
    pub fn is_unscreened(&self, rule: &Candidate) -> bool {
        self.teacher.approvals().holds_as_foreign_code(&rule.lesson).is_some()
    }

    /// `None` for a lesson of text.
    pub(super) fn describe_routine(&self, Candidate { lesson, bank, .. }: &Candidate) -> Option<KnownRoutine> {
        let record = self.ingest.library().routine_record_for_writer(bank, lesson)?;
        Some(KnownRoutine { call_name: call_name(lesson), description: redacted(&lesson.task), record })
    }
}

/// What a prompt says of a lesson that a person has refused. A routine's code would take the room of all others.
pub(super) fn refused_text(lesson: LessonDraft) -> String {
    if lesson.class().is_routine() {
        format!("The routine {}: {}", lesson.title, redacted(&lesson.task))
    } else {
        lesson.content
    }
}
