//! What the results of a rule's versions say together. [`rule_record`](crate::rule_record) reads them from a bank.

mod ancestry;
mod judgement;
#[cfg(test)]
mod simulations;

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::short_id;
use folklore_protocol::{BankId, LessonId, results::PassRate};
use folklore_store::memo::Memo;

pub(crate) use self::judgement::EarlierRuns;
pub(crate) use self::{
    ancestry::{Ancestry, Version},
    judgement::{OPENING_RUNS, SiteRates, VersionResults, compared_versions, find_regression},
};

const MAX_CACHED_RULES: usize = 4_096;
const MAX_CACHED_BANKS: usize = 64;

/// A bank with the number of its records, which determines what they say.
pub(crate) type BankState = (BankId, usize);

pub(crate) struct RecordCache {
    /// A rule's ancestry changes only if it gains an earlier version, so their number is part of the key.
    pub ancestries: Memo<(BankId, LessonId, usize), Arc<Ancestry>>,
    pub earlier_runs: Memo<(BankState, LessonId), Arc<EarlierRuns>>,
    pub regressions: Memo<BankState, BTreeMap<LessonId, Regression>>,
}

impl Default for RecordCache {
    fn default() -> Self {
        Self {
            ancestries: Memo::new(MAX_CACHED_RULES),
            earlier_runs: Memo::new(MAX_CACHED_RULES),
            regressions: Memo::new(MAX_CACHED_BANKS),
        }
    }
}

/// A rule whose runs have passed clearly less often since an earlier version was replaced.
#[derive(Debug, Clone, Copy)]
pub struct Regression {
    /// That earlier version.
    pub better: LessonId,
    /// The runs with it, at the sites that have had both.
    pub(crate) before: PassRate,
    /// The runs with the later versions at those sites.
    pub(crate) since: PassRate,
}

impl Regression {
    /// Its name among the findings of `review`.
    pub(crate) const FINDING: &str = "worse";

    pub fn rates(&self) -> String {
        let Self { before, since, .. } = self;
        format!(
            "{} of {} graded runs passed with that version, and {} of {} since it was replaced",
            before.passed, before.runs, since.passed, since.runs
        )
    }

    /// A clause, like the other reasons of `review`.
    pub(crate) fn reason(&self) -> String {
        format!("it does worse than its earlier version {}: {}", short_id(&self.better.to_string()), self.rates())
    }

    /// The finding and its remedy as sentences.
    pub fn warning(&self, rule: &LessonId) -> String {
        let better = self.better.to_string();
        format!("It does worse than its earlier version {}: {}. {}", short_id(&better), self.rates(), self.remedy(rule))
    }

    pub(crate) fn remedy(&self, rule: &LessonId) -> String {
        format!(
            "Go back with `folklore edit {} --restore`. If the policy has changed since, correct it with \
             `folklore edit {}`.",
            short_id(&self.better.to_string()),
            short_id(&rule.to_string())
        )
    }
}
