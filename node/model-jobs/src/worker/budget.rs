//! Limits on model calls and tokens, per hour and per import.
//!
//! Each call reserves tokens for its prompt and the longest possible reply, then settles against the usage that the
//! service reports. Usage is persisted with each job's result, so a restart does not reset it.
//!
//! Routine calls stop before the hour's limit, so that the rest is left for corrections. Calls about other
//! environments than production are routine calls, and have only a share of the hour.

use std::{collections::BTreeMap, fmt};

use folklore_models::{chat::MAX_ANSWER_TOKENS, hour::Hour};
use folklore_protocol::canonical;
use serde::{Deserialize, Serialize};

/// The store setting that holds the usage.
pub(crate) const SETTING: &str = "induction-spent";
/// The most imports that can have their own limit at once. All are saved with each job's result.
pub(crate) const MAX_IMPORTS: usize = 16;
/// The saved usage has five numbers for the hour and five for each import, of at most nine bytes each.
const MAX_SAVED_BYTES: usize = 64 * (MAX_IMPORTS + 1);
/// One part in this many of the hourly limit is kept for corrections.
const CORRECTION_SHARE: u64 = 5;
/// All other environments than production together get one part in this many of the hourly limit.
const OUTSIDE_SHARE: u64 = 4;

/// Calls and tokens, used or allowed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    /// Calls, including failed ones.
    pub calls: u64,
    /// Tokens of prompts and answers.
    pub tokens: u64,
}

/// The limit and the usage of the hour, or of one import.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Account {
    limit: Amount,
    used: Amount,
    /// The tokens that calls in progress have reserved.
    reserved: u64,
    /// A call was refused because the usage leaves no room for it.
    is_spent: bool,
    /// A call was refused because of the reservations, so it may fit once another call ends.
    is_blocked: bool,
    /// The import is still being read, so it may queue more jobs.
    is_open: bool,
    /// The import's calls do not count towards the hour.
    is_exempt: bool,
}

impl Account {
    fn of(limit: Amount, used: Amount) -> Self {
        Self { limit, used, ..Self::default() }
    }

    /// The tokens that a call reserves. A call that is larger than the limit reserves only that, or it would never run.
    fn reservation(&self, tokens: u64) -> u64 {
        tokens.min(self.limit.tokens)
    }

    fn lacks_room(&self, tokens: u64) -> bool {
        self.used.calls >= self.limit.calls || self.exceeds(self.reservation(tokens))
    }

    /// Whether a retry does not fit, after an attempt that `used` tokens.
    fn lacks_room_again(&self, tokens: u64, used: u64) -> bool {
        self.lacks_room(tokens) || self.exceeds(used.saturating_add(self.reservation(tokens)))
    }

    fn exceeds(&self, tokens: u64) -> bool {
        self.used.tokens.saturating_add(tokens) > self.limit.tokens
    }
}

/// What a call is for, which decides how much of the hour's limit it may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Correction,
    Routine,
    OutsideProduction,
}

/// The budget of an hour, and those of imports.
#[derive(Debug)]
pub(crate) struct Budget {
    hour: Account,
    /// The part of `hour` that other environments than production have.
    outside: Account,
    began: Hour,
    /// A routine call was refused because the rest of the hour's limit is kept for corrections.
    is_routine_spent: bool,
    /// A routine call was refused because of the reservations.
    is_routine_blocked: bool,
    /// By id, and so oldest first.
    imports: BTreeMap<u64, Account>,
}

/// The value of [`SETTING`].
#[derive(Debug, Serialize, Deserialize)]
struct Saved {
    began_ms: u64,
    hour: Amount,
    /// The id, the limit and the usage of each import.
    imports: Vec<(u64, Amount, Amount)>,
}

impl Saved {
    /// The usage outside production follows it, if there is any.
    fn decode(bytes: &[u8]) -> Option<(Self, Amount)> {
        let alone = canonical::decode::<Self, MAX_SAVED_BYTES>(bytes).map(|saved| (saved, Amount::default()));
        alone.or_else(|_| canonical::decode::<(Self, Amount), MAX_SAVED_BYTES>(bytes)).ok()
    }
}

impl Budget {
    /// A budget with an hourly `limit`. `saved` is the value of [`SETTING`], and is ignored if it is damaged.
    #[must_use]
    pub fn new(limit: Amount, saved: Option<&[u8]>, now_ms: u64) -> Self {
        let share = Amount { calls: limit.calls.div_ceil(OUTSIDE_SHARE), tokens: limit.tokens.div_ceil(OUTSIDE_SHARE) };
        let mut budget = Self {
            hour: Account::of(limit, Amount::default()),
            outside: Account::of(share, Amount::default()),
            began: Hour::begin(),
            is_routine_spent: false,
            is_routine_blocked: false,
            imports: BTreeMap::new(),
        };
        let Some((Saved { began_ms, hour, imports }, outside)) = saved.and_then(Saved::decode) else { return budget };
        budget.imports = imports.into_iter().map(|(id, limit, used)| (id, Account::of(limit, used))).collect();
        if let Some(began) = Hour::resume(began_ms, now_ms) {
            budget.hour.used = hour;
            budget.outside.used = outside;
            budget.began = began;
        }
        budget
    }

    /// Encodes the value of [`SETTING`].
    #[must_use]
    pub fn to_bytes(&self, now_ms: u64) -> Vec<u8> {
        let saved = Saved {
            began_ms: self.began.began_ms(now_ms),
            hour: self.hour.used,
            imports: self.imports.iter().map(|(id, account)| (*id, account.limit, account.used)).collect(),
        };
        match self.outside.used {
            Amount { calls: 0, .. } => canonical::encode(&saved),
            outside => canonical::encode(&(saved, outside)),
        }
    }

    fn accounts(&mut self, import: Option<u64>) -> impl Iterator<Item = &mut Account> {
        let hour = if self.is_exempt(import) { None } else { Some(&mut self.hour) };
        let import = import.and_then(|id| self.imports.get_mut(&id));
        hour.into_iter().chain(import)
    }

    fn is_exempt(&self, import: Option<u64>) -> bool {
        import.and_then(|id| self.imports.get(&id)).is_some_and(|account| account.is_exempt)
    }

    /// Leaves an import to its own limit, until a restart. Call this before its first call.
    pub(crate) fn exempt_from_hour(&mut self, import: Option<u64>) {
        if let Some(account) = import.and_then(|id| self.imports.get_mut(&id)) {
            account.is_exempt = true;
        }
    }

    /// The imports with a limit on calls that is at least `calls`.
    pub(crate) fn imports_allowing(&self, calls: u64) -> Vec<u64> {
        let large = self.imports.iter().filter(|(_, account)| (calls..u64::MAX).contains(&account.limit.calls));
        large.map(|(id, _)| *id).collect()
    }

    /// The hour's account, without the share of corrections.
    fn routine(&self) -> Account {
        let Amount { calls, tokens } = self.hour.limit;
        let share = tokens / CORRECTION_SHARE;
        // Tokens that are too few for one call would be of no use to a correction.
        let kept_tokens = if share > u64::from(MAX_ANSWER_TOKENS) { share } else { 0 };
        Account { limit: Amount { calls: calls - calls / CORRECTION_SHARE, tokens: tokens - kept_tokens }, ..self.hour }
    }

    /// Like [`Self::take`], within the part of the hour that a call for `purpose` may use.
    pub(crate) fn take_for(&mut self, purpose: Purpose, import: Option<u64>, tokens: u64) -> bool {
        if purpose == Purpose::Correction {
            return self.take(import, tokens);
        }
        if !self.is_outside(purpose, import) {
            return self.take_routine(import, tokens);
        }
        let reservation = self.outside.reservation(tokens);
        if self.outside.lacks_room(tokens) {
            self.outside.is_spent = true;
            return false;
        }
        if self.outside.exceeds(self.outside.reserved.saturating_add(reservation)) {
            self.outside.is_blocked = true;
            return false;
        }
        let fits = self.take_routine(import, tokens);
        if fits {
            self.outside.used.calls += 1;
            self.outside.reserved += reservation;
        }
        fits
    }

    /// Likewise, for [`Self::take_again`].
    pub(crate) fn take_again_for(&mut self, purpose: Purpose, import: Option<u64>, tokens: u64, used: u64) -> bool {
        if purpose == Purpose::Correction {
            return self.take_again(import, tokens, used);
        }
        if !self.is_outside(purpose, import) {
            return self.take_routine_again(import, tokens, used);
        }
        if self.outside.lacks_room_again(tokens, used) {
            self.outside.is_spent = true;
            return false;
        }
        let fits = self.take_routine_again(import, tokens, used);
        if fits {
            self.outside.used.calls += 1;
            self.outside.used.tokens = self.outside.used.tokens.saturating_add(used);
        }
        fits
    }

    /// Likewise, for [`Self::settle`].
    pub(crate) fn settle_for(&mut self, purpose: Purpose, import: Option<u64>, tokens: u64, used: u64) {
        if self.is_outside(purpose, import) {
            self.outside.reserved = self.outside.reserved.saturating_sub(self.outside.reservation(tokens));
            self.outside.used.tokens = self.outside.used.tokens.saturating_add(used);
        }
        self.outside.is_blocked = false;
        self.settle(import, tokens, used);
    }

    fn is_outside(&self, purpose: Purpose, import: Option<u64>) -> bool {
        purpose == Purpose::OutsideProduction && !self.is_exempt(import)
    }

    /// Whether only production's runs may be read for now. Call [`Self::is_closed`] first, which begins a new hour.
    pub(crate) fn is_closed_outside_production(&self) -> bool {
        self.outside.is_spent || self.outside.is_blocked || self.is_closed_to_routine()
    }

    /// Like [`Self::take`], for a call that must leave the share of corrections.
    fn take_routine(&mut self, import: Option<u64>, tokens: u64) -> bool {
        if self.is_exempt(import) {
            return self.take(import, tokens);
        }
        let routine = self.routine();
        if routine.lacks_room(tokens) {
            self.is_routine_spent = true;
            return false;
        }
        if routine.exceeds(routine.reserved.saturating_add(routine.reservation(tokens))) {
            self.is_routine_blocked = true;
            return false;
        }
        self.take(import, tokens)
    }

    /// Like [`Self::take_again`], for a call that must leave the share of corrections.
    fn take_routine_again(&mut self, import: Option<u64>, tokens: u64, used: u64) -> bool {
        if !self.is_exempt(import) && self.routine().lacks_room_again(tokens, used) {
            self.is_routine_spent = true;
            return false;
        }
        self.take_again(import, tokens, used)
    }

    /// Whether only corrections may be read for now. Call [`Self::is_closed`] first, which begins a new hour.
    pub(crate) fn is_closed_to_routine(&self) -> bool {
        self.is_routine_spent || self.is_routine_blocked
    }

    /// Counts a call and reserves `tokens` for it. Returns false if the hour or the import has no room.
    pub fn take(&mut self, import: Option<u64>, tokens: u64) -> bool {
        let mut fits = true;
        for account in self.accounts(import) {
            let lacks_room = account.lacks_room(tokens);
            account.is_spent |= lacks_room;
            fits &= !lacks_room;
        }
        if !fits {
            return false;
        }
        for account in self.accounts(import) {
            let is_blocked = account.exceeds(account.reserved.saturating_add(account.reservation(tokens)));
            account.is_blocked |= is_blocked;
            fits &= !is_blocked;
        }
        if !fits {
            return false;
        }
        for account in self.accounts(import) {
            account.used.calls += 1;
            account.reserved += account.reservation(tokens);
        }
        true
    }

    /// Counts a retry of a call that has its reservation, and the tokens that the failed attempt `used`. Returns false
    /// if there is no room for the retry.
    pub fn take_again(&mut self, import: Option<u64>, tokens: u64, used: u64) -> bool {
        let mut fits = true;
        for account in self.accounts(import) {
            let lacks_room = account.lacks_room_again(tokens, used);
            account.is_spent |= lacks_room;
            fits &= !lacks_room;
        }
        if fits {
            for account in self.accounts(import) {
                account.used.calls += 1;
                account.used.tokens = account.used.tokens.saturating_add(used);
            }
        }
        fits
    }

    /// Releases the `tokens` that a finished call reserved, and counts those that it `used`.
    pub fn settle(&mut self, import: Option<u64>, tokens: u64, used: u64) {
        for account in self.accounts(import) {
            account.reserved = account.reserved.saturating_sub(account.reservation(tokens));
            account.used.tokens = account.used.tokens.saturating_add(used);
            account.is_blocked = false;
        }
        self.is_routine_blocked = false;
    }

    /// Refunds an import for a call that reached no model, because an import's limit bounds its cost. The hourly limit
    /// also bounds the rate of attempts, so the call still counts there.
    pub fn reached_nobody(&mut self, import: Option<u64>) {
        if let Some(account) = import.and_then(|id| self.imports.get_mut(&id)) {
            account.used.calls = account.used.calls.saturating_sub(1);
            account.is_spent = false;
        }
    }

    /// Whether all calls must wait, for another call or for the hour to end.
    pub fn is_closed(&mut self) -> bool {
        if self.began.is_over() {
            self.began = Hour::begin();
            self.hour.used = Amount::default();
            self.hour.is_spent = false;
            self.outside.used = Amount::default();
            self.outside.is_spent = false;
            self.is_routine_spent = false;
        }
        self.hour.is_blocked || self.hour.is_spent
    }

    /// The usage in this hour, and the hourly limit.
    #[must_use]
    pub fn of_hour(&self) -> (Amount, Amount) {
        // The usage is reset only by the next call of `is_closed`.
        let over = self.began.is_over();
        (if over { Amount::default() } else { self.hour.used }, self.hour.limit)
    }

    /// The imports that have reached their limit.
    #[must_use]
    pub fn spent_imports(&self) -> Vec<u64> {
        self.imports.iter().filter(|(_, account)| account.is_spent).map(|(id, _)| *id).collect()
    }

    /// The imports that have reached their limit, or whose remainder is reserved.
    #[must_use]
    pub fn full_imports(&self) -> Vec<u64> {
        self.imports.iter().filter(|(_, account)| account.is_spent || account.is_blocked).map(|(id, _)| *id).collect()
    }

    /// Sets a limit for a new import, and returns its id. `wanted` are the imports with queued jobs.
    ///
    /// Returns `None` if [`MAX_IMPORTS`] others are wanted or not yet [closed](Self::close_import).
    pub fn open_import(&mut self, limit: Amount, now_ms: u64, wanted: &[u64]) -> Option<u64> {
        while self.imports.len() >= MAX_IMPORTS {
            let is_over = |(id, account): &(&u64, &Account)| !account.is_open && !wanted.contains(id);
            let over = *self.imports.iter().find(is_over)?.0;
            self.imports.remove(&over);
        }
        let last = self.imports.keys().next_back().copied().unwrap_or_default();
        let id = now_ms.max(last.saturating_add(1));
        self.imports.insert(id, Account { is_open: true, ..Account::of(limit, Amount::default()) });
        Some(id)
    }

    /// Notes that an import has queued all its jobs. Its limit is kept for as long as they are.
    pub fn close_import(&mut self, import: u64) {
        if let Some(account) = self.imports.get_mut(&import) {
            account.is_open = false;
        }
    }

    /// Removes an import's limit. The hourly one still applies.
    pub fn lift(&mut self, import: u64) {
        self.imports.remove(&import);
    }

    /// A message for the user, if the hourly limit is reached.
    #[must_use]
    pub fn hour_shortage(&self) -> Option<String> {
        let Account { limit, used, .. } = self.hour;
        let has_reserve = !self.hour.is_spent && self.routine().limit != limit;
        let reserve = if has_reserve { ", and the rest is kept for corrections" } else { "" };
        (self.hour.is_spent || self.is_routine_spent).then(|| {
            format!(
                "{} calls and about {} tokens were used within an hour, of {} and {} allowed{reserve}; jobs will \
                 resume automatically",
                used.calls, used.tokens, limit.calls, limit.tokens
            )
        })
    }

    /// A message for the user, if the other environments than production have used their share.
    pub(crate) fn shortage_outside_production(&self) -> Option<String> {
        let Account { limit, used, is_spent, .. } = self.outside;
        is_spent.then(|| {
            format!(
                "{} calls and about {} tokens were used outside production within an hour, of {} and {} allowed, and \
                 the rest is kept for production; jobs will resume automatically",
                used.calls, used.tokens, limit.calls, limit.tokens
            )
        })
    }

    /// A message for the user, if an import has reached its limit.
    #[must_use]
    pub fn import_shortage(&self, import: u64) -> Option<String> {
        let Account { limit, used, .. } = self.imports.get(&import).filter(|account| account.is_spent)?;
        Some(format!(
            "{} calls and about {} tokens were used for an import that may cost {limit}: 'folklore jobs retry all' does the \
             rest without that bound, 'folklore jobs drop all' leaves it",
            used.calls, used.tokens
        ))
    }
}

impl fmt::Display for Amount {
    /// Leaves out an unlimited part. For example: `100 calls and 50000 tokens`.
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
    fn routine_calls_leave_a_fifth_of_the_calls_and_of_the_tokens() {
        for (limit, routine_calls) in
            [(Amount { calls: 10, tokens: u64::MAX }, 8), (Amount { calls: 100, tokens: 50_000 }, 4)]
        {
            let mut budget = Budget::new(limit, None, 0);
            while budget.take_routine(None, 10_000) {
                budget.settle(None, 10_000, 10_000);
            }
            assert_eq!(budget.of_hour().0.calls, routine_calls);
            assert!(!budget.take_routine_again(None, 10_000, 0));
            assert!(!budget.is_closed() && budget.is_closed_to_routine());
            assert!(budget.hour_shortage().unwrap().contains("kept for corrections"));
            assert!(budget.take(None, 10_000));
        }
    }

    #[test]
    fn other_environments_get_a_quarter_of_the_hour_also_after_a_restart() {
        for limit in [Amount { calls: 8, tokens: u64::MAX }, Amount { calls: 100, tokens: 80_000 }] {
            let mut budget = Budget::new(limit, None, 0);
            while budget.take_for(Purpose::OutsideProduction, None, 10_000) {
                budget.settle_for(Purpose::OutsideProduction, None, 10_000, 10_000);
            }
            let mut budget = Budget::new(limit, Some(&budget.to_bytes(0)), 0);
            assert_eq!(budget.of_hour().0.calls, 2);
            assert!(!budget.take_again_for(Purpose::OutsideProduction, None, 10_000, 0));
            assert!(budget.is_closed_outside_production() && budget.shortage_outside_production().is_some());
            assert!(budget.take_for(Purpose::Routine, None, 10_000));
        }
    }

    #[test]
    fn tries_that_fail_count_as_calls() {
        let mut budget = Budget::new(MOST, None, 0);
        assert!(budget.take(None, 10) && budget.take_again(None, 10, 5) && budget.take_again(None, 10, 5));
        assert!(!budget.take_again(None, 10, 5));
        assert_eq!(budget.of_hour().0, Amount { calls: 3, tokens: 10 });
    }

    #[test]
    fn an_import_that_is_used_up_delays_no_other_job() {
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
    fn an_import_whose_remainder_is_reserved_delays_no_other_job() {
        let mut budget = Budget::new(Amount { calls: 100, tokens: 100_000 }, None, 0);
        let id = budget.open_import(MOST, 7, &[]);
        assert!(budget.take(id, 600) && !budget.take(id, 600));
        assert_eq!((budget.full_imports(), budget.spent_imports()), (vec![7], vec![]), "only for now");
        assert!(!budget.is_closed() && budget.take(None, 600));
        budget.settle(None, 600, 100);
        assert_eq!(budget.full_imports(), [7], "that call was not the import's");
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
        let saved = budget.to_bytes(hour_ms);
        for (now_ms, tokens) in [(hour_ms, 900), (hour_ms + 1_800_000, 900), (0, 900), (2 * hour_ms, 0)] {
            let mut again = Budget::new(MOST, Some(&saved), now_ms);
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
        let limit = u64::MAX;
        budget.imports.values_mut().for_each(|one| one.limit = Amount { calls: limit, tokens: limit });
        assert!(Budget::new(MOST, Some(&budget.to_bytes(0)), 0).imports.len() == MAX_IMPORTS, "all of it reads");
    }
}
