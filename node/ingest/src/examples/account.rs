//! Compares this node's grades of one example with the other sites', and decides whether to publish them.

use folklore_protocol::{AuthorId, BankId, Lesson, Standing};
use folklore_store::example::Grades;
use serde::{Deserialize, Serialize};

/// A correction in words is published as this many failures. So passes do not bring the answer back, a later
/// `expected` does, and sites of release 0.1.4 agree.
const CORRECTION_FAILURES: u32 = 100_000;

/// The kind of grade that supports or contradicts an example's answer. The order of the variants is part of the stored
/// format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum AnswerEvidence {
    Pass,
    Expected,
    Table,
    Failure,
    /// A reviewer has corrected the answer in words.
    Correction,
}

impl AnswerEvidence {
    pub fn is_against(self) -> bool {
        matches!(self, Self::Failure | Self::Correction)
    }

    fn weight(self) -> u32 {
        if self == Self::Correction { CORRECTION_FAILURES } else { 1 }
    }
}

#[derive(Clone)]
pub(super) struct Account {
    pub shard: BankId,
    pub lesson: Lesson,
    pub own: Grades,
    /// What this node's latest claim says.
    pub published: Grades,
    others: Grades,
    /// Whether the difference between `own` and `published` changes what agents are given.
    pub is_decisive: bool,
}

impl Account {
    pub fn new(shard: BankId, lesson: Lesson, standing: Option<&Standing>, me: &AuthorId) -> Self {
        let mut published = Grades::default();
        let mut others = Grades::default();
        for (author, evidence) in standing.iter().flat_map(|it| it.authors.iter().zip(&it.evidence)) {
            if author == me {
                published = Grades::in_evidence(evidence);
            } else {
                others = others.plus(Grades::in_evidence(evidence));
            }
        }
        Self { shard, lesson, own: published, published, others, is_decisive: false }
    }

    pub fn total(&self) -> Grades {
        self.others.plus(self.own)
    }

    pub fn leads(&self, rivals: &[Grades]) -> bool {
        leads(self.total(), rivals)
    }

    pub fn has_news(&self) -> bool {
        self.is_decisive || self.own.is_far_from(self.published)
    }

    pub fn count(&mut self, source: AnswerEvidence, rivals: &[Grades]) {
        let before = self.total();
        // Weaker evidence does not renew an answer's place among stronger rivals, and neither does a repeated import.
        let may_take_lead = match source {
            AnswerEvidence::Pass => {
                self.own.passes = self.own.passes.saturating_add(1);
                before.expected == 0 && before.tables == 0 && before.unspecified == 0
            }
            AnswerEvidence::Expected => {
                self.own.expected = self.own.expected.saturating_add(1);
                self.own.overruled = before.failures;
                true
            }
            AnswerEvidence::Table if self.may_be_old_row(rivals) => return,
            AnswerEvidence::Table => {
                self.own.tables = 1;
                before.expected == 0 && before.tables == 0
            }
            AnswerEvidence::Failure | AnswerEvidence::Correction => {
                // Failures that were overruled and then taken back must not cancel this one.
                let known = before.failures.max(self.others.plus(self.published).failures);
                let taken_back = before.overruled.saturating_sub(known);
                self.own.failures = self.own.failures.saturating_add(taken_back).saturating_add(source.weight());
                false
            }
        };
        if may_take_lead || self.own.unspecified == 0 {
            self.own.round = self.own.round.max(before.round);
        }
        let mut renewed = self.own;
        renewed.round = rivals.iter().map(|it| it.round.saturating_add(1)).fold(self.own.round.max(1), u32::max);
        if may_take_lead && leads(self.others.plus(renewed), rivals) {
            self.own = renewed;
        }
        self.judge(rivals);
    }

    /// Whether release 0.1.3 may have imported this very row, and perhaps stored a reviewer's correction of it.
    fn may_be_old_row(&self, rivals: &[Grades]) -> bool {
        if self.leads(rivals) {
            self.own.unspecified > 0
        } else {
            self.total().unspecified > 0 && rivals.iter().any(|rival| rival.unspecified > 0)
        }
    }

    pub fn take_back(&mut self, source: AnswerEvidence) {
        let own = &mut self.own;
        let count = match source {
            AnswerEvidence::Failure | AnswerEvidence::Correction => &mut own.failures,
            AnswerEvidence::Pass if own.passes > 0 => &mut own.passes,
            AnswerEvidence::Expected if own.expected > 0 => &mut own.expected,
            AnswerEvidence::Table if own.tables > 0 => &mut own.tables,
            _ => &mut own.unspecified,
        };
        *count = count.saturating_sub(source.weight());
        if own.expected == 0 {
            own.overruled = 0;
        }
        self.judge(&[]);
    }

    fn judge(&mut self, rivals: &[Grades]) {
        let effect = |total: Grades| (total.precedence().is_some(), leads(total, rivals));
        self.is_decisive = effect(self.total()) != effect(self.others.plus(self.published));
    }
}

fn leads(total: Grades, rivals: &[Grades]) -> bool {
    let answers = [rivals, &[total]].concat();
    total.precedence_among(&answers) > rivals.iter().filter_map(|rival| rival.precedence_among(&answers)).max()
}
