//! Limits on model calls and tokens, per hour and per import.
//!
//! Each call reserves tokens for its prompt and the longest possible reply, then settles against the usage that the
//! service reports. Usage is persisted with each job's result, so a restart does not reset it.

use std::{collections::BTreeMap, fmt};

use folklore_protocol::canonical;
use serde::{Deserialize, Serialize};

use crate::service::hour::Hour;

/// The bank's setting that keeps what was used.
pub const SETTING: &str = "induction-spent";
/// Imports with a bound of their own whose jobs wait at one time; what is kept of them is written with each job's end.
pub const MAX_IMPORTS: usize = 16;
/// Room for what is kept: three numbers for the hour and five for each import, of at most nine bytes.
const MAX_KEPT_BYTES: usize = 64 * (MAX_IMPORTS + 1);

/// Calls and tokens, used or allowed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    /// Calls, those that failed too.
    pub calls: u64,
    /// Tokens of prompts and answers.
    pub tokens: u64,
}

/// What may be used of something, and what was.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Account {
    most: Amount,
    used: Amount,
    /// Tokens that calls under way may use.
    held: u64,
    /// There was no room for a call.
    spent: bool,
    /// Calls under way hold the room that another one needs.
    crowded: bool,
    /// Of an import that is still being read: its jobs are yet to come.
    open: bool,
}

impl Account {
    fn of(most: Amount, used: Amount) -> Self {
        Self { most, used, ..Self::default() }
    }

    /// Room for so many tokens. A call that is larger than the whole budget would otherwise wait for ever.
    fn room(&self, tokens: u64) -> u64 {
        tokens.min(self.most.tokens)
    }

    fn lacks(&self, tokens: u64) -> bool {
        self.used.calls >= self.most.calls || self.exceeds(self.room(tokens))
    }

    fn exceeds(&self, tokens: u64) -> bool {
        self.used.tokens.saturating_add(tokens) > self.most.tokens
    }
}

/// The budget of an hour, and those of imports.
#[derive(Debug)]
pub struct Budget {
    hour: Account,
    began: Hour,
    /// By their ids, the oldest first.
    imports: BTreeMap<u64, Account>,
}

/// What is kept over a restart.
#[derive(Debug, Serialize, Deserialize)]
struct Kept {
    began_ms: u64,
    hour: Amount,
    /// Id, allowed and used.
    imports: Vec<(u64, Amount, Amount)>,
}

impl Budget {
    /// The budget of an hour that may have `most`, with what was `kept` of it.
    #[must_use]
    pub fn new(most: Amount, kept: Option<&[u8]>, now_ms: u64) -> Self {
        let mut out =
            Self { hour: Account::of(most, Amount::default()), began: Hour::begin(), imports: BTreeMap::new() };
        let kept = kept.and_then(|bytes| canonical::decode::<Kept, MAX_KEPT_BYTES>(bytes).ok());
        let Some(Kept { began_ms, hour, imports }) = kept else { return out };
        out.imports = imports.into_iter().map(|(id, most, used)| (id, Account::of(most, used))).collect();
        if let Some(began) = Hour::resume(began_ms, now_ms) {
            (out.hour.used, out.began) = (hour, began);
        }
        out
    }

    /// What is to be kept.
    #[must_use]
    pub fn to_bytes(&self, now_ms: u64) -> Vec<u8> {
        canonical::encode(&Kept {
            began_ms: self.began.began_ms(now_ms),
            hour: self.hour.used,
            imports: self.imports.iter().map(|(id, account)| (*id, account.most, account.used)).collect(),
        })
    }

    fn accounts(&mut self, import: Option<u64>) -> impl Iterator<Item = &mut Account> {
        let import = import.and_then(|id| self.imports.get_mut(&id));
        std::iter::once(&mut self.hour).chain(import)
    }

    /// Takes room for a call of at most so many tokens; false when there is none, now or at all.
    pub fn take(&mut self, import: Option<u64>, tokens: u64) -> bool {
        let mut free = true;
        for account in self.accounts(import) {
            let lacks = account.lacks(tokens);
            account.spent |= lacks;
            free &= !lacks;
        }
        if !free {
            return false;
        }
        for account in self.accounts(import) {
            let crowded = account.exceeds(account.held.saturating_add(account.room(tokens)));
            account.crowded |= crowded;
            free &= !crowded;
        }
        if !free {
            return false;
        }
        for account in self.accounts(import) {
            account.used.calls += 1;
            account.held += account.room(tokens);
        }
        true
    }

    /// Counts another try of a call that has its room, and what the last one `used`; false when there is no room for it.
    pub fn take_again(&mut self, import: Option<u64>, tokens: u64, used: u64) -> bool {
        let mut free = true;
        for account in self.accounts(import) {
            let lacks = account.lacks(tokens) || account.exceeds(used.saturating_add(account.room(tokens)));
            account.spent |= lacks;
            free &= !lacks;
        }
        if free {
            for account in self.accounts(import) {
                account.used.calls += 1;
                account.used.tokens = account.used.tokens.saturating_add(used);
            }
        }
        free
    }

    /// A call for which room was taken is over and used so many tokens.
    pub fn settle(&mut self, import: Option<u64>, tokens: u64, used: u64) {
        for account in self.accounts(import) {
            account.held = account.held.saturating_sub(account.room(tokens));
            account.used.tokens = account.used.tokens.saturating_add(used);
            account.crowded = false;
        }
    }

    /// The last try of a call reached nobody: an import's bound is for what it costs. The hour's is for how often
    /// anybody is asked, too.
    pub fn reached_nobody(&mut self, import: Option<u64>) {
        if let Some(account) = import.and_then(|id| self.imports.get_mut(&id)) {
            account.used.calls = account.used.calls.saturating_sub(1);
            account.spent = false;
        }
    }

    /// Whether no call can be made before another ends, or the hour does.
    pub fn is_closed(&mut self) -> bool {
        if self.began.is_over() {
            (self.began, self.hour.used, self.hour.spent) = (Hour::begin(), Amount::default(), false);
        }
        self.hour.crowded || self.hour.spent
    }

    /// What was used within the hour, and what may be.
    #[must_use]
    pub fn of_hour(&self) -> (Amount, Amount) {
        // A new hour begins with the next job that is looked at.
        let over = self.began.is_over();
        (if over { Amount::default() } else { self.hour.used }, self.hour.most)
    }

    /// Imports whose jobs are held back because what they may cost is used up.
    #[must_use]
    pub fn spent_imports(&self) -> Vec<u64> {
        self.imports.iter().filter(|(_, account)| account.spent).map(|(id, _)| *id).collect()
    }

    /// Imports that no call can be made for now: what they may cost is used up, or calls under way may use the rest.
    #[must_use]
    pub fn full_imports(&self) -> Vec<u64> {
        self.imports.iter().filter(|(_, account)| account.spent || account.crowded).map(|(id, _)| *id).collect()
    }

    /// A bound for one import; its id, or none when [`MAX_IMPORTS`] others have one that are not
    /// [closed](Self::close_import) or whose jobs are still `wanted`.
    pub fn open_import(&mut self, most: Amount, now_ms: u64, wanted: &[u64]) -> Option<u64> {
        while self.imports.len() >= MAX_IMPORTS {
            let is_over = |(id, account): &(&u64, &Account)| !account.open && !wanted.contains(id);
            let over = *self.imports.iter().find(is_over)?.0;
            self.imports.remove(&over);
        }
        let last = self.imports.keys().next_back().copied().unwrap_or_default();
        let id = now_ms.max(last.saturating_add(1));
        self.imports.insert(id, Account { open: true, ..Account::of(most, Amount::default()) });
        Some(id)
    }

    /// An import has been read: its bound is kept as long as its jobs are.
    pub fn close_import(&mut self, import: u64) {
        if let Some(account) = self.imports.get_mut(&import) {
            account.open = false;
        }
    }

    /// An import may cost what it wants, within the hour's budget.
    pub fn lift(&mut self, import: u64) {
        self.imports.remove(&import);
    }

    /// That the hour's budget is used up, in words.
    #[must_use]
    pub fn hour_shortage(&self) -> Option<String> {
        let Account { most, used, .. } = self.hour;
        self.hour.spent.then(|| {
            format!(
                "{} calls and about {} tokens were used within an hour, of {} and {} allowed; jobs will \
                 resume automatically",
                used.calls, used.tokens, most.calls, most.tokens
            )
        })
    }

    /// That an import has used up what it may cost, in words.
    #[must_use]
    pub fn import_shortage(&self, import: u64) -> Option<String> {
        let Account { most, used, .. } = self.imports.get(&import).filter(|account| account.spent)?;
        Some(format!(
            "{} calls and about {} tokens were used for an import that may cost {most}: 'folklore jobs retry all' does the \
             rest without that bound, 'folklore jobs drop all' leaves it",
            used.calls, used.tokens
        ))
    }
}

impl fmt::Display for Amount {
    /// What is bounded, as `100 calls and 50000 tokens`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.calls, self.tokens) {
            (calls, u64::MAX) => write!(f, "{calls} calls"),
            (u64::MAX, tokens) => write!(f, "{tokens} tokens"),
            (calls, tokens) => write!(f, "{calls} calls and {tokens} tokens"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOST: Amount = Amount { calls: 3, tokens: 1_000 };

    #[test]
    fn what_calls_used_is_counted_and_not_what_they_might_have() {
        let mut budget = Budget::new(MOST, None, 0);
        assert!(budget.take(None, 600));
        assert!(!budget.take(None, 600) && budget.is_closed(), "the first may use it up");
        budget.settle(None, 600, 100);
        assert!(!budget.is_closed() && budget.take(None, 600));
        budget.settle(None, 600, 500);
        assert!(!budget.take(None, 600) && budget.hour_shortage().unwrap().starts_with("2 calls and about 600 tokens"));
        assert_eq!(budget.of_hour(), (Amount { calls: 2, tokens: 600 }, MOST));
    }

    #[test]
    fn a_call_larger_than_the_whole_budget_is_made_alone_and_once() {
        let mut budget = Budget::new(MOST, None, 0);
        assert!(budget.take(None, 5_000) && !budget.take(None, 1));
        budget.settle(None, 5_000, 5_000);
        assert!(!budget.take(None, 1) && budget.is_closed());
    }

    #[test]
    fn tries_that_fail_count_as_calls() {
        let mut budget = Budget::new(MOST, None, 0);
        assert!(budget.take(None, 10) && budget.take_again(None, 10, 5) && budget.take_again(None, 10, 5));
        assert!(!budget.take_again(None, 10, 5));
        assert_eq!(budget.of_hour().0, Amount { calls: 3, tokens: 10 });
    }

    #[test]
    fn an_import_that_is_used_up_holds_nobody_else_back() {
        let mut budget = Budget::new(Amount { calls: 100, tokens: 100_000 }, None, 0);
        let id = budget.open_import(MOST, 7, &[]);
        assert_eq!(id, Some(7));
        for _ in 0..3 {
            assert!(budget.take(id, 10));
            budget.settle(id, 10, 10);
        }
        assert!(!budget.take(id, 10) && !budget.is_closed() && budget.take(None, 10));
        assert_eq!(budget.spent_imports(), [7]);
        assert!(budget.import_shortage(7).unwrap().contains("may cost 3 calls and 1000 tokens"));
        budget.lift(7);
        assert!(budget.take(id, 10) && budget.spent_imports().is_empty());
    }

    #[test]
    fn an_import_whose_calls_may_use_up_its_bound_holds_nobody_else_back() {
        let mut budget = Budget::new(Amount { calls: 100, tokens: 100_000 }, None, 0);
        let id = budget.open_import(MOST, 7, &[]);
        assert!(budget.take(id, 600) && !budget.take(id, 600));
        assert_eq!((budget.full_imports(), budget.spent_imports()), (vec![7], vec![]), "only for now");
        assert!(!budget.is_closed() && budget.take(None, 600));
        budget.settle(None, 600, 100);
        assert_eq!(budget.full_imports(), [7], "that was somebody else's call");
        budget.settle(id, 600, 100);
        assert!(budget.full_imports().is_empty() && budget.take(id, 600));
    }

    #[test]
    fn a_restart_gives_nothing_back_before_the_hour_is_over() {
        let hour_ms = 3_600_000;
        let mut budget = Budget::new(MOST, None, hour_ms);
        let id = budget.open_import(MOST, hour_ms, &[]);
        assert!(budget.take(id, 10));
        budget.settle(id, 10, 900);
        let kept = budget.to_bytes(hour_ms);
        for (now_ms, tokens) in [(hour_ms, 900), (hour_ms + 1_800_000, 900), (0, 900), (2 * hour_ms, 0)] {
            let mut again = Budget::new(MOST, Some(&kept), now_ms);
            assert_eq!(again.of_hour().0.tokens, tokens, "{now_ms}");
            assert!(!again.take(id, 200) && again.spent_imports() == [hour_ms], "an import's bound is for good");
        }
        assert_eq!(Budget::new(MOST, Some(b"damaged"), 0).of_hour().0, Amount::default());
    }

    #[test]
    fn bounds_of_imports_are_kept_while_their_jobs_wait() {
        let mut budget = Budget::new(MOST, None, 0);
        let ids: Vec<u64> = (0..MAX_IMPORTS).filter_map(|_| budget.open_import(MOST, 5, &[])).collect();
        assert_eq!(ids.len(), MAX_IMPORTS);
        assert_eq!(budget.open_import(MOST, 5, &[]), None, "all are still being read");
        ids.iter().for_each(|id| budget.close_import(*id));
        assert_eq!(budget.open_import(MOST, 5, &ids), None);
        assert!(budget.open_import(MOST, 5, &ids[1..]).is_some() && !budget.imports.contains_key(&ids[0]));
        let most = u64::MAX;
        budget.imports.values_mut().for_each(|one| one.most = Amount { calls: most, tokens: most });
        assert!(Budget::new(MOST, Some(&budget.to_bytes(0)), 0).imports.len() == MAX_IMPORTS, "all of it reads");
    }
}
