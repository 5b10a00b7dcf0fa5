//! What speaks for an example and against it, and which of two answers to a situation is given.
//!
//! Each site keeps the totals of its own grades in its latest `Taught` claim. All else is a function of those totals,
//! so sites with equal records give the same answer.

use folklore_protocol::{Evidence, Outcome, Standing};
use serde::{Deserialize, Serialize};

/// A reviewer's answer or a table's row withstands as many failures as this many passes do.
const STATED_WEIGHT: u32 = 2;

/// Why an answer is held to be right, from the weakest reason to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Authority {
    Passes,
    Table,
    Expected,
}

/// Of the answers to a situation, that with the greatest precedence is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Precedence {
    pub(crate) authority: Authority,
    /// Passes are compared by their number, and stated answers by their round, so that a correction works at once.
    pub(crate) decisive: u32,
    tie_break: u32,
}

/// The grades of one example, at one site or at all. The order of the fields is part of a stored format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Grades {
    /// The grades that named it as the expected answer.
    pub expected: u32,
    /// The sites that have imported it in a table.
    pub tables: u32,
    /// The runs that passed with it.
    pub passes: u32,
    /// Support that release 0.1.3 stored without its source. It may be a reviewer's answer, and ranks like one.
    pub unspecified: u32,
    /// The runs that failed with it.
    pub failures: u32,
    /// The failures of all sites that were known when it was last named as expected. They no longer count.
    pub overruled: u32,
    /// A logical clock: an answer that takes the lead gets a higher round than its rivals.
    pub round: u32,
    /// In the totals of several sites, their highest [`Self::unspecified_round`].
    #[serde(skip)]
    joint_unspecified_round: Option<u32>,
}

impl Grades {
    fn counts(&mut self) -> [(&'static str, &mut u32); 6] {
        let Self { expected, tables, passes, unspecified, failures, overruled, .. } = self;
        [
            ("expected", expected),
            ("tables", tables),
            ("passes", passes),
            ("unspecified", unspecified),
            ("failures", failures),
            ("overruled", overruled),
        ]
    }

    /// One site's totals.
    pub fn in_evidence(evidence: &Evidence) -> Self {
        let mut grades = Self { round: evidence.attempts, ..Self::default() };
        for (name, count) in grades.counts() {
            let mut listed = evidence.judged_by.split(", ").filter_map(|item| item.strip_prefix(name));
            *count = listed.find_map(|number| number.trim().parse().ok()).unwrap_or(0);
        }
        if evidence.outcome == Outcome::Success && grades.support() == 0 {
            grades.unspecified = 1;
        }
        grades
    }

    /// The evidence of a site with these totals. Its `judged_by` reads like `passes 4, failures 1`.
    pub fn to_evidence(mut self) -> Evidence {
        let counts = self.counts().into_iter().filter(|(_, count)| **count > 0);
        let judged_by = Vec::from_iter(counts.map(|(name, count)| format!("{name} {count}"))).join(", ");
        Evidence { judged_by, ..super::evidence(self.round, self.support() > 0) }
    }

    /// The totals of all sites.
    pub fn of(standing: &Standing) -> Self {
        standing.evidence.iter().map(Self::in_evidence).fold(Self::default(), Self::plus)
    }

    /// These totals and those of one more `site`.
    #[must_use]
    pub fn plus(self, site: Self) -> Self {
        Self {
            expected: self.expected.saturating_add(site.expected),
            tables: self.tables.saturating_add(site.tables),
            passes: self.passes.saturating_add(site.passes),
            unspecified: self.unspecified.saturating_add(site.unspecified),
            failures: self.failures.saturating_add(site.failures),
            overruled: self.overruled.max(site.overruled),
            round: if site.support() > 0 { self.round.max(site.round) } else { self.round },
            joint_unspecified_round: self.unspecified_round().max(site.unspecified_round()),
        }
    }

    /// The round of the support that may be a reviewer's. Another site's passes do not renew it.
    pub(crate) fn unspecified_round(&self) -> Option<u32> {
        self.joint_unspecified_round.or((self.unspecified > 0 && self.tables == 0).then_some(self.round))
    }

    /// The same totals, with any unspecified support taken for a table's row.
    pub(crate) fn unspecified_as_table(self) -> Self {
        Self { tables: self.tables.max(self.unspecified.min(1)), joint_unspecified_round: None, ..self }
    }

    /// The number of failures that the example withstands.
    pub fn support(&self) -> u32 {
        // Sites that import the same table are one witness.
        let stated = self.expected.saturating_add(self.tables.min(1)).saturating_mul(STATED_WEIGHT);
        stated.saturating_add(self.passes).saturating_add(self.unspecified)
    }

    /// `None` if nothing supports the example, or if its failures outweigh what does.
    pub fn precedence(&self) -> Option<Precedence> {
        self.precedence_among(&[])
    }

    /// The precedence among all `answers` to a situation. Unspecified support may also be a table's row, so it yields
    /// to a later table.
    pub fn precedence_among(&self, answers: &[Self]) -> Option<Precedence> {
        let failures = self.failures.saturating_sub(self.overruled);
        if self.support() < failures.max(1) {
            return None;
        }
        let stated = |authority, round| Precedence { authority, decisive: round, tie_break: self.support() - failures };
        let specified = if self.expected > 0 {
            stated(Authority::Expected, self.round)
        } else if self.tables > 0 {
            stated(Authority::Table, self.round)
        } else {
            Precedence {
                authority: Authority::Passes,
                decisive: self.passes.saturating_sub(failures),
                tie_break: self.round,
            }
        };
        let Some(round) = self.unspecified_round() else { return Some(specified) };
        let has_later_table = answers.iter().any(|it| it.tables > 0 && it.round > round && it.precedence().is_some());
        let authority = if has_later_table { Authority::Table } else { Authority::Expected };
        Some(specified.max(stated(authority, round)))
    }

    /// Whether a count differs from that of `other` by so much that other sites must hear of it. It takes a doubling,
    /// so a thousand equal grades make ten records.
    pub fn is_far_from(mut self, mut other: Self) -> bool {
        let mut pairs = self.counts().into_iter().zip(other.counts());
        pairs.any(|((_, new), (_, old))| *new < *old || new.checked_ilog2() != old.checked_ilog2())
    }
}
