//! The instructions that any mode may need, from the files in `prompts/`.

use folklore_privacy::is_local_work;

use super::Reflection;
use crate::job_context::TaskWording;

pub(crate) const PASSED: &str = prompt!("passed");
pub(crate) const RECOVERED: &str = prompt!("recovered");
pub(crate) const REVISION: &str = prompt!("revision");

impl Reflection {
    pub(super) fn system_prompt(&self, role: &str) -> String {
        let input = &self.input;
        let mut text = role.to_owned();
        if self.has_places() {
            text += prompt!("place_fields");
        }
        if input.job.task_wording == TaskWording::General {
            text += prompt!("task_field");
        }
        text.trim_end().to_owned()
    }

    /// Whether its lessons could hold only for some files, systems or repositories.
    pub(super) fn has_places(&self) -> bool {
        let mut calls = self.input.transcript.steps.iter().filter(|step| step.is_call());
        !self.input.source.serves_callers || calls.any(|step| is_local_work(&step.action))
    }

    /// The request for the lists `names` and `terms`, if redaction reads them.
    pub(super) fn word_lists(&self) -> Option<&'static str> {
        let input = &self.input;
        if input.job.judges_words {
            return Some(prompt!("lesson_word_lists"));
        }
        input.corrections().next().map(|_| prompt!("word_lists"))
    }

    pub(super) fn asks_for_report(&self) -> bool {
        self.known.iter().any(|known| known.awaits_report)
    }

    /// The instructions that follow the runs. A mode gives those about its runs and those about the lessons.
    pub(crate) fn question(&self, about_runs: Vec<&str>, about_lessons: Vec<&str>) -> String {
        let input = &self.input;
        let mut parts = about_runs;
        let correction = input.grade.correction.as_ref();
        let may_hide_failure = input.source.is_unattended
            && correction.is_none()
            && input.source.inquiry.is_none()
            && input.transcript.may_have_unmarked_failure();
        for (part, applies) in [
            (prompt!("unmarked_failure"), may_hide_failure),
            (prompt!("several_corrections"), correction.is_some_and(|it| !it.earlier.is_empty())),
            (prompt!("lost_corrections"), correction.is_some_and(|it| it.is_incomplete)),
            (prompt!("before_correction"), !input.job.earlier_lessons.is_empty()),
        ] {
            if applies {
                parts.push(part);
            }
        }
        parts.extend(about_lessons);
        if self.asks_for_report() {
            parts.push(prompt!("report"));
        }
        parts.extend(self.word_lists());
        parts.concat() + &self.request_for_findings() + "What should be kept? Reply with the JSON object only."
    }
}
