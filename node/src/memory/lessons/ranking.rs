//! Ranks lessons by what they gain and cost. It reads the index of results, and only a few lessons from the bank.

use std::cmp::Reverse;

use folklore_protocol::{
    LessonId,
    results::{Evaluation, Finding, PassRate},
};
use folklore_store::storage::bank::BankInfo;

use super::Lessons;
use crate::{
    api::{self, ApiResult, MAX_RANKED_LESSONS, RankedLesson},
    privacy::sanitize::redacted,
    recall::{Recipients, compact, results::wording},
};

/// The lessons that are read for each list: those with the most graded runs.
const MAX_CANDIDATES: usize = 50;
/// An undecided lesson shows no gain once it has this many graded runs with it, and as many without.
const MIN_RUNS_WITHOUT_GAIN: u64 = 8;
const CHARS_PER_TOKEN: usize = 4;

struct Candidate<'a> {
    bank: &'a BankInfo,
    id: LessonId,
    evaluation: Evaluation,
}

impl Lessons {
    /// Ranks the lessons of the named bank, or of all banks that the caller can see. The hint depends on whether
    /// this site `has_grades`.
    pub fn ranking(&self, bank: Option<&str>, has_grades: bool) -> ApiResult<api::LessonRanking> {
        let library = self.ingest.library();
        let banks = self.banks.preferred(bank)?;
        let mut helping = Vec::new();
        let mut failing = Vec::new();
        let mut graded_banks = Vec::new();
        for bank in &banks {
            let mut evaluations = library.read_results(&bank.id, |mut view| view.evaluations())?;
            evaluations.retain(|(_, evaluation)| evaluation.finding != Finding::Untried);
            // The results of routines' calls are no grades, and their keys name no lesson.
            evaluations.retain(|(id, _)| self.banks.catalogue.standing(id, Some(&bank.id)).is_some());
            if !evaluations.is_empty() {
                graded_banks.push(bank);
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
        Ok(api::LessonRanking { earning, costing, hint: self.hint(&graded_banks, has_grades)? })
    }

    fn hint(&self, graded_banks: &[&BankInfo], has_grades: bool) -> ApiResult<Option<String>> {
        if graded_banks.is_empty() && has_grades {
            let hint =
                "No graded run has had a lesson yet. Results appear once agents with lessons end runs with an outcome.";
            return Ok(Some(hint.into()));
        }
        if graded_banks.is_empty() {
            return Ok(Some(format!("To see which lessons earn their tokens, {}.", wording::HOW_TO_GRADE)));
        }
        for bank in graded_banks {
            if !self.ingest.library().decisions(bank)?.trials.is_on {
                let how = wording::how_to_start_trials(bank);
                return Ok(Some(format!("Trials are off. To see which lessons earn their tokens, {how}.")));
            }
        }
        Ok(None)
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
