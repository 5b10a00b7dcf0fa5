//! Chooses the writer's instructions from the files in `prompts/`, by the grades that its runs have.

use folklore_protocol::Outcome;

use super::Reflection;
use crate::{
    learning::{
        induction::obstacle::has_obstacle,
        reflections::{job_context::TaskWording, source::Inquiry},
    },
    privacy::sanitize::is_local_work,
};

macro_rules! prompt {
    ($name:literal) => {
        include_str!(concat!("prompts/", $name, ".txt"))
    };
}

/// So many of the latest runs are also counted by themselves, because a long record would hide a recent fall.
const RECENT_RUNS: usize = 20;

pub(super) const CONVERSATION: &str = prompt!("conversation");

impl Reflection {
    pub(super) fn system_prompt(&self) -> String {
        let digest = &self.digest;
        let mut text = String::from(if digest.job.writes_rules { prompt!("rules") } else { CONVERSATION });
        if self.has_places() {
            text += prompt!("place_fields");
        }
        if digest.job.task_wording == TaskWording::General {
            text += prompt!("task_field");
        }
        text.trim_end().to_owned()
    }

    /// Whether its lessons could hold only for some files, systems or repositories.
    pub(super) fn has_places(&self) -> bool {
        let mut calls = self.digest.transcript.steps.iter().filter(|step| step.is_call());
        !self.digest.source.serves_callers || calls.any(|step| is_local_work(&step.action))
    }

    /// The request for the lists `names` and `terms`, if redaction reads them.
    pub(super) fn word_lists(&self) -> Option<&'static str> {
        let digest = &self.digest;
        if digest.job.judges_words {
            return Some(prompt!("lesson_word_lists"));
        }
        digest.corrections().next().map(|_| prompt!("word_lists"))
    }

    pub(super) fn asks_for_report(&self) -> bool {
        self.known.iter().any(|known| known.awaits_report)
    }

    /// The instructions that follow the runs.
    pub(super) fn question(&self) -> String {
        let digest = &self.digest;
        let mut parts = if digest.job.writes_rules { self.about_many_tasks() } else { self.about_one_task() };
        let correction = digest.grade.correction.as_ref();
        let may_hide_failure = digest.source.is_unattended
            && correction.is_none()
            && digest.source.inquiry.is_none()
            && digest.transcript.may_have_unmarked_failure();
        for (part, applies) in [
            (prompt!("unmarked_failure"), may_hide_failure),
            (prompt!("several_corrections"), correction.is_some_and(|it| !it.earlier.is_empty())),
            (prompt!("lost_corrections"), correction.is_some_and(|it| it.is_incomplete)),
            (prompt!("before_correction"), !digest.job.earlier_lessons.is_empty()),
            (prompt!("disagreement"), digest.has_run() && self.known.iter().any(|known| known.former.is_some())),
            (prompt!("worse"), self.known.iter().any(|known| known.is_shown && known.better.is_some())),
            (prompt!("removed"), !self.removed.is_empty()),
            (prompt!("rare"), digest.job.is_rare),
            (prompt!("disputed"), digest.source.is_merge() && self.known.iter().any(|known| known.is_disputed)),
            (prompt!("report"), self.asks_for_report()),
        ] {
            if applies {
                parts.push(part);
            }
        }
        parts.extend(self.word_lists());
        self.totals() + &parts.concat() + "What should be kept? Reply with the JSON object only."
    }

    /// How the agent's latest runs were graded. Empty unless the job writes rules from live runs.
    fn totals(&self) -> String {
        let job = &self.digest.job;
        let latest = &job.latest_passes;
        if latest.len() < 2 {
            return String::new();
        }
        let count = |runs: &[bool]| {
            let passed = runs.iter().filter(|has_passed| **has_passed).count();
            format!("latest {} graded runs, {passed} passed and {} failed", runs.len(), runs.len() - passed)
        };
        let mut text = format!("Of the agent's {}.", count(latest));
        if latest.len() > RECENT_RUNS {
            text += &format!(" Of its {}.", count(&latest[..RECENT_RUNS]));
        }
        text += "\n";
        if latest.len() > job.others.len() + usize::from(self.digest.has_run()) {
            text += prompt!("totals");
        }
        text
    }

    fn about_many_tasks(&self) -> Vec<&'static str> {
        let digest = &self.digest;
        let mut parts = Vec::from_iter(match digest.source.inquiry {
            Some(Inquiry::Guess { .. }) => Some(prompt!("trials")),
            Some(Inquiry::Revision { .. }) => Some(prompt!("revision")),
            Some(Inquiry::Merge { .. }) => Some(prompt!("merge")),
            Some(Inquiry::Verification { .. }) => Some(prompt!("verification")),
            Some(Inquiry::Relearning(_)) => Some(prompt!("relearning")),
            Some(Inquiry::History { .. }) => Some(prompt!("history")),
            None if digest.grade.correction.is_some() => None,
            None if digest.grade.outcome != Outcome::Success => Some(prompt!("verdicts")),
            None if has_obstacle(&digest.transcript.steps) => Some(prompt!("recovered")),
            None if digest.is_sample() => Some(prompt!("passed")),
            None => None,
        });
        if digest.job.has_precedents {
            parts.push(prompt!("precedents"));
        }
        if matches!(digest.source.inquiry, Some(Inquiry::History { is_dated: false, .. })) {
            parts.push(prompt!("undated"));
        }
        if digest.job.others.iter().any(|other| other.grade.score.is_some()) {
            parts.push(prompt!("scores"));
        }
        parts
    }

    fn about_one_task(&self) -> Vec<&'static str> {
        let digest = &self.digest;
        let source = &digest.source;
        let mut parts = match source.inquiry {
            _ if digest.grade.correction.is_some() => vec![prompt!("corrected")],
            Some(Inquiry::Guess { .. }) => {
                let verdict =
                    if digest.shown_reason().is_some() { prompt!("explained") } else { prompt!("unexplained") };
                vec![verdict, prompt!("guess"), prompt!("from_verdicts")]
            }
            Some(_) => vec![prompt!("revision"), prompt!("from_verdicts")],
            None if !digest.learns_from_grade() || !source.is_unattended => Vec::new(),
            None if digest.is_comparison() => vec![prompt!("compared")],
            None if digest.grade.outcome != Outcome::Success => vec![prompt!("failed")],
            None if has_obstacle(&digest.transcript.steps) => vec![prompt!("recovered")],
            None => vec![prompt!("passed")],
        };
        if digest.learns_from_grade() {
            parts.push(prompt!("answers"));
        }
        if source.is_unattended {
            parts.push(if digest.is_graders_case() { prompt!("customer") } else { prompt!("unattended") });
        }
        parts
    }
}
