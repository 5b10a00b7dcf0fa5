//! The part of a node that a caller can see. Services look up banks and open runs only through a [`View`], so
//! anything outside it gives the same error as something that does not exist.

use folklore_api::MIN_ID_PREFIX;
use folklore_protocol::BankId;
use folklore_scope::Environment;
use folklore_store::storage::{
    bank::{BankInfo, Store},
    runs::log::{RunError, RunInfo},
};

use super::{
    shards::{Shards, is_within},
    stored_names::marked_name,
};

const SHORT_ID_DIGITS: usize = 16;

/// Enough of a bank's id to name the bank, but not to join it.
pub fn short_bank_id(id: &BankId) -> String {
    id.to_string()[..SHORT_ID_DIGITS].to_owned()
}

/// The default view is unrestricted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct View {
    /// The only visible bank, which is also the default bank. Its other shards are visible too.
    pub bank: Option<BankId>,
    /// Whether queries must have no side effects.
    pub read_only: bool,
    /// Whether the caller must learn no more of a bank's id than [`short_bank_id`].
    pub short_ids: bool,
    /// Whether the caller lacks the admin scope, and so must not skip a bank's approval.
    pub below_admin: bool,
    /// The request's environment. The caller sees only the runs that it [reaches](Environment::reaches).
    pub environment: Environment,
}

impl View {
    pub fn shows(&self, store: &Store, bank: &BankId) -> bool {
        is_within(store, self.bank, bank)
    }

    /// Whether a query may have effects on the node as a whole.
    pub fn may_affect_node(&self) -> bool {
        self.bank.is_none() && !self.read_only
    }

    /// Matching longer prefixes would reveal a bank's id digit by digit.
    pub(crate) fn accepts_prefix(&self, prefix: &str) -> bool {
        prefix.len() >= MIN_ID_PREFIX && (!self.short_ids || prefix.len() <= SHORT_ID_DIGITS)
    }

    pub fn banks(&self, store: &Store) -> Vec<BankInfo> {
        let mut banks = store.banks();
        if let Some(only) = self.bank.map(|only| Shards::among(&banks, &only)) {
            banks.retain(|bank| only.contains(&bank.id));
        }
        banks
    }

    pub fn runs(&self, store: &Store) -> Vec<RunInfo> {
        store.runs_here().into_iter().filter(|run| self.shows_run(store, run)).collect()
    }

    /// The run with this stored name, as in a handle. Outside production, the name that it was given works too.
    pub fn run(&self, store: &Store, name: &str) -> Result<RunInfo, RunError> {
        let marked = self.environment.name().and_then(|_| store.run_info(&marked_name(name, self.environment)).ok());
        match marked.map_or_else(|| store.run_info(name), Ok)? {
            run if self.shows_run(store, &run) => Ok(run),
            _ => Err(RunError::Unknown(name.into())),
        }
    }

    /// State logs have no environment.
    fn shows_run(&self, store: &Store, run: &RunInfo) -> bool {
        self.shows(store, &run.bank) && (self.reaches(&run.tags) || run.is_state())
    }

    /// Whether the caller may change the run or the lesson with these tags.
    pub fn reaches(&self, tags: &[String]) -> bool {
        self.environment.reaches(Environment::of(tags))
    }
}
