//! Deals the older cases out to several sites, and compares their first precedents with those of the pool.
//!
//! The history grows into the past. Each length of it ends just before the test cases, so only its size differs.

use folklore_api::{ApiError, ApiResult};
use rayon::prelude::*;
use serde::Serialize;

use super::{
    history::{Forecast, History, Holding, Prediction},
    wording::{count, percent, points},
};

const MAX_POINTS: usize = 8;
/// A shorter history than this for each site is not plotted, unless it is the whole.
const MIN_CASES_PER_SITE: usize = 4;

#[derive(Clone, Serialize)]
pub(crate) struct Pooling {
    pub sites: usize,
    pub summary: String,
    /// Each has twice the cases of the one before it, and the last has all.
    pub points: Vec<Point>,
}

/// How often the first precedent is right, with the latest `cases` of the older ones.
#[derive(Clone, Serialize)]
pub(crate) struct Point {
    pub cases: usize,
    /// The mean of the sites, each of which answers every test case.
    pub isolated: f64,
    pub worst_site: f64,
    pub best_site: f64,
    pub pooled: f64,
    /// The pass rate of the pool's commonest answer.
    pub commonest: f64,
}

impl Pooling {
    pub(super) fn check(sites: usize, older_cases: usize) -> ApiResult<()> {
        if sites > older_cases {
            let cases = count(older_cases, "older case");
            return Err(ApiError::bad_request(format!("cannot deal {cases} out to {sites} sites: lower --sites")));
        }
        Ok(())
    }

    pub(super) fn measure(history: &History, sites: usize) -> Self {
        let total = history.older.len();
        let lengths = (0..MAX_POINTS).rev().map(|halvings| total >> halvings);
        let mut isolated = Vec::from_iter((0..sites).map(|_| Holding::default()));
        let mut pool = Holding::default();
        let mut dealt = 0;
        let mut curve = Vec::new();
        for cases in lengths.filter(|cases| *cases == total || *cases >= MIN_CASES_PER_SITE * sites) {
            for age in dealt..cases {
                let case = &history.older[total - 1 - age];
                isolated[site_of(age, sites)].add(case);
                pool.add(case);
            }
            dealt = cases;
            let rates: Vec<f64> = isolated.par_iter_mut().map(|site| pass_rate(&history.forecast_from(site))).collect();
            let pooled = history.forecast_from(&mut pool);
            curve.push(Point {
                cases,
                isolated: rates.iter().sum::<f64>() / sites as f64,
                worst_site: rates.iter().copied().fold(1.0, f64::min),
                best_site: rates.iter().copied().fold(0.0, f64::max),
                pooled: pass_rate(&pooled),
                commonest: pooled.share(|case| case.commonest.passed),
            });
        }
        let summary = curve.last().map(|point| point.describe(sites)).unwrap_or_default();
        Self { sites, summary, points: curve }
    }
}

impl Point {
    fn describe(&self, sites: usize) -> String {
        let mut text = format!(
            "With {} dealt out to {sites} sites, the first precedent is right for {} at an isolated site, and for {} \
             with pooled cases: {} points.",
            count(self.cases, "case"),
            percent(self.isolated),
            percent(self.pooled),
            points(self.pooled - self.isolated),
        );
        if self.pooled <= self.commonest {
            text += " That is no better than always giving the commonest answer.";
        }
        text
    }
}

fn pass_rate(forecast: &Forecast) -> f64 {
    forecast.share(|case: &Prediction| case.first_precedent.passed)
}

/// Each round gives every site one case. It starts at a site that a hash chooses, since a table may have a period.
fn site_of(position: usize, sites: usize) -> usize {
    let round = (position / sites) as u64;
    let [a, b, c, ..] = *blake3::hash(&round.to_le_bytes()).as_bytes();
    (position + u32::from_le_bytes([a, b, c, 0]) as usize) % sites
}
