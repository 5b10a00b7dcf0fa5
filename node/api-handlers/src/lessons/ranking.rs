//! Ranks lessons by what they gain and cost. It reads the index of results, and only a few lessons from the bank.

use std::cmp::Reverse;

use folklore_api::{self as api, ApiResult, MAX_RANKED_LESSONS, RankedLesson};
use folklore_privacy::redacted;
use folklore_protocol::{
    LessonId, Outcome,
    results::{Evaluation, Finding, PassRate},
};
use folklore_recall::{Recipients, compact, wording};
use folklore_store::{catalogue::QueryOptions, storage::bank::BankInfo};

use super::Lessons;

/// The lessons that are read for each list: those with the most graded runs.
const MAX_CANDIDATES: usize = 50;
/// An undecided lesson shows no gain once it has this many graded runs with it, and as many without.
const MIN_RUNS_WITHOUT_GAIN: u64 = 8;
const CHARS_PER_TOKEN: usize = 4;

const ONLY_PARTS: &str = "The entries and routines of a playbook are added to every prompt, whatever the task, so \
    they are not ranked. Each counts the runs that got it, and only a control group measures a playbook as a whole.";
const NONE_COUNTED: &str = "Graded runs have had lessons, but none is ranked yet. A run counts for the lessons on its \
    subject, once its result is published, and never for the entries of a playbook.";
const NONE_GIVEN: &str =
    "No graded run has had a lesson yet. Results appear once agents with lessons end runs with an outcome.";

struct Candidate<'a> {
    bank: &'a BankInfo,
    id: LessonId,
    evaluation: Evaluation,
}

impl Lessons {
    /// Ranks the lessons of the named bank, or of all banks that the caller can see. The hint depends on whether
    /// this site `has_grades`.
    pub(crate) fn ranking(&self, bank: Option<&str>, has_grades: bool) -> ApiResult<api::LessonRanking> {
        let library = self.ingest.library();
        let banks = self.banks.preferred(bank)?;
        let mut helping = Vec::new();
        let mut failing = Vec::new();
        let mut has_results = false;
        let mut without_trials = None;
        for bank in &banks {
            let mut evaluations = library.read_results(&bank.id, |mut view| view.evaluations())?;
            evaluations.retain(|(_, evaluation)| evaluation.finding != Finding::Untried);
            // The results of routines' calls are no grades, and their keys name no lesson.
            evaluations.retain(|(id, _)| self.banks.catalogue.standing(id, Some(&bank.id)).is_some());
            has_results |= !evaluations.is_empty();
            if without_trials.is_none()
                && !library.decisions(bank)?.trials.is_on
                && evaluations.iter().any(|(id, _)| self.could_be_in_trial(bank, id))
            {
                without_trials = Some(bank);
            }
            for (id, evaluation) in evaluations {
                if evaluation.finding == Finding::Helps {
                    helping.push(Candidate { bank, id, evaluation });
                } else if shows_no_gain(&evaluation) {
                    failing.push(Candidate { bank, id, evaluation });
                }
            }
        }
        let mut earning = self.describe_candidates(helping)?;
        earning.sort_by(|one, other| gain_per_token(other).total_cmp(&gain_per_token(one)));
        earning.truncate(MAX_RANKED_LESSONS);
        let mut costing = self.describe_candidates(failing)?;
        let is_undecided = |lesson: &RankedLesson| lesson.finding == Finding::Undecided.as_str();
        costing.sort_by_key(|it| (is_undecided(it), Reverse(it.uses.saturating_mul(it.tokens_per_use))));
        costing.truncate(MAX_RANKED_LESSONS);
        let hint = if has_results {
            let how = without_trials.map(wording::how_to_start_trials);
            how.map(|how| format!("A/B tests are off. To see which lessons earn their tokens, {how}."))
        } else {
            Some(self.why_no_results(&banks, has_grades))
        };
        Ok(api::LessonRanking { earning, costing, hint })
    }

    fn could_be_in_trial(&self, bank: &BankInfo, id: &LessonId) -> bool {
        let Ok(Some(listed)) = self.recallable(&bank.id, id) else { return false };
        !self.is_given_whatever_the_task(bank, &listed.lesson)
            && self.ingest.library().may_withhold(&bank.id, id, Recipients::ThisNode)
    }

    fn why_no_results(&self, banks: &[BankInfo], has_grades: bool) -> String {
        if self.has_only_parts(banks) {
            return ONLY_PARTS.into();
        }
        if !has_grades {
            return format!("To see which lessons earn their tokens, {}.", wording::HOW_TO_GRADE);
        }
        let graded_with_lessons = self.ingest.usage().ended.find(|run| {
            run.outcome != Outcome::Unknown && !run.lessons.is_empty() && banks.iter().any(|bank| bank.id == run.bank)
        });
        if graded_with_lessons.is_some() { NONE_COUNTED.into() } else { NONE_GIVEN.into() }
    }

    /// Whether the banks have lessons, and the latest are all parts of playbooks.
    fn has_only_parts(&self, banks: &[BankInfo]) -> bool {
        let mut has_parts = false;
        for bank in banks {
            let options = QueryOptions { bank: Some(bank.id), ..QueryOptions::default() };
            let (latest, _) = self.banks.catalogue.newest(&options, 0, MAX_CANDIDATES);
            if !latest.iter().all(|it| self.is_given_whatever_the_task(bank, &it.lesson)) {
                return false;
            }
            has_parts |= !latest.is_empty();
        }
        has_parts
    }

    /// Leaves out the lessons that can no longer be recalled.
    fn describe_candidates(&self, mut candidates: Vec<Candidate<'_>>) -> ApiResult<Vec<RankedLesson>> {
        candidates.sort_by_key(|it| (it.evaluation.finding == Finding::Undecided, Reverse(it.evaluation.with.runs)));
        let mut ranked = Vec::new();
        for Candidate { bank, id, evaluation } in candidates {
            let Some(listed) = self.recallable(&bank.id, &id)? else { continue };
            let sites = self.sites(&bank.id, &id)?;
            let (with, without) = evaluation.since_decline.unwrap_or((evaluation.with, evaluation.without));
            ranked.push(RankedLesson {
                id: id.to_string(),
                title: redacted(&listed.lesson.title),
                bank: bank.into(),
                uses: sites.iter().filter(|site| site.counts).map(|site| site.results.uses()).sum(),
                tokens_per_use: compact::size(listed.lesson.fields()).div_ceil(CHARS_PER_TOKEN) as u64,
                since_decline: evaluation.since_decline.is_some(),
                with: with.into(),
                without: without.into(),
                finding: evaluation.finding.as_str().into(),
                stopped: self.ingest.library().is_stopped(&bank.id, &id, Recipients::ThisNode),
            });
            if ranked.len() == MAX_CANDIDATES {
                break;
            }
        }
        Ok(ranked)
    }
}

fn shows_no_gain(&Evaluation { finding, with, without, .. }: &Evaluation) -> bool {
    let has_enough_runs = with.runs.min(without.runs) >= MIN_RUNS_WITHOUT_GAIN;
    let rate = |runs: PassRate| pass_rate(runs.into());
    finding.is_bad() || finding == Finding::Contested || (has_enough_runs && rate(with) <= rate(without))
}

fn gain_per_token(lesson: &RankedLesson) -> f64 {
    (pass_rate(lesson.with) - pass_rate(lesson.without)) / lesson.tokens_per_use.max(1) as f64
}

fn pass_rate(graded: api::GradedRuns) -> f64 {
    graded.passed as f64 / graded.runs.max(1) as f64
}
