//! The periods whose grades do not count, because their project has gone back to an earlier time.

use std::collections::BTreeMap;

use folklore_protocol::BankId;

use super::index::IndexedCase;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// The project's tag, or `None` for the grades without a project.
    pub project: Option<String>,
    pub after_ms: u64,
    pub until_ms: u64,
}

/// Has only the banks with a period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SetAside(BTreeMap<BankId, Vec<Period>>);

impl SetAside {
    pub fn set(&mut self, bank: BankId, periods: Vec<Period>) {
        if periods.is_empty() {
            self.0.remove(&bank);
        } else {
            self.0.insert(bank, periods);
        }
    }

    pub fn has_grade(&self, bank: &BankId, project: Option<&String>, graded_ms: u64) -> bool {
        let mut periods = self.0.get(bank).into_iter().flatten();
        periods.any(|it| it.project.as_ref() == project && it.after_ms < graded_ms && graded_ms <= it.until_ms)
    }

    pub(crate) fn has(&self, case: &IndexedCase) -> bool {
        self.has_grade(&case.agent.bank, case.agent.project.as_ref(), case.graded_ms)
    }
}
