//! Who owns a bank, and which of the owners' control records are decisions.
//!
//! The founder has the first term, and an owner can start further terms by naming members. A term ends when its holder
//! resigns, or when the holder of an earlier term removes it. Removal therefore has no cycles: the earlier owner wins.

use std::collections::{BTreeMap, BTreeSet};

use super::log::{Chains, Control, ControlLog, Link, REINSTATED};
use crate::model::{claim::Claim, identity::AuthorId, record::RecordId, statement::Statement};

/// The position of a decision: its round, its term's seniority, and its place within that term.
type Position = (u64, usize, usize);

/// The terms of a bank's owners. Members are identified by their current key.
#[derive(Debug, Clone, Default)]
pub(super) struct Owners {
    /// The members whose term has not ended, the most senior first.
    pub sitting: Vec<AuthorId>,
    /// The members that hold or held a term.
    pub all: BTreeSet<AuthorId>,
    /// The highest round that an owner has begun.
    pub round: u64,
    decisions: BTreeSet<RecordId>,
    /// The sequence number at which each key's latest term ended: its resignation, or else `u64::MAX`.
    term_ends: BTreeMap<AuthorId, u64>,
}

impl Owners {
    /// Also returns the decisions, in the order in which they apply.
    pub fn new<'a>(log: &'a ControlLog, chains: &Chains, founder: AuthorId) -> (Self, Vec<&'a Control>) {
        let mut owners = Self::default();
        let mut decisions = BTreeMap::new();
        let mut revocations = Revocations::default();
        // Each member with the number of its term, by seniority. The list grows as the terms are read.
        let mut terms = vec![(chains.current_key(founder), 0)];
        let mut named = BTreeSet::from([terms[0]]);
        let mut seniority = 0;
        while let Some(&(member, term)) = terms.get(seniority) {
            let chain = chains.of(member);
            let limits = revocations.limits(&chain);
            let mut controls = of_term(log, &chain, term);
            if let Some(limits) = &limits {
                controls.retain(|it| limits.get(&it.record.author()).is_some_and(|last| it.record.seq() <= *last));
            }
            let mut round = 0;
            for (place, control) in controls.into_iter().enumerate() {
                match &control.statement {
                    Some(Statement::Round(number)) => round = round.max(*number),
                    Some(Statement::OwnerNamed { member, term }) => {
                        let term = (chains.current_key(*member), *term);
                        if named.insert(term) {
                            terms.push(term);
                        }
                    }
                    _ => revocations.note((round, seniority, place), control),
                }
                decisions.insert((round, seniority, place), control);
            }
            owners.round = owners.round.max(round);
            owners.all.insert(member);
            owners.note_term_end(log, &chain, term);
            if limits.is_none() && resignations(log, &chain) == term {
                owners.sitting.push(member);
            }
            seniority += 1;
        }
        owners.decisions = decisions.values().map(|control| control.record.id()).collect();
        (owners, decisions.into_values().collect())
    }

    fn note_term_end(&mut self, log: &ControlLog, chain: &[Link], term: u32) {
        let resignation = log.of(chain).filter(|control| is_resignation(control)).nth(term as usize);
        for link in chain {
            let resigned_at = resignation.filter(|it| it.record.author() == link.key).map(|it| it.record.seq());
            let end = self.term_ends.entry(link.key).or_default();
            *end = (*end).max(resigned_at.unwrap_or(u64::MAX));
            if resigned_at.is_some() {
                return;
            }
        }
    }

    /// The last sequence number that `key` may have used as an owner; 0 if it never was one.
    pub fn term_end(&self, key: &AuthorId) -> u64 {
        self.term_ends.get(key).copied().unwrap_or(0)
    }

    /// Whether an owner made the record during its term.
    pub fn decided(&self, record: &RecordId) -> bool {
        self.decisions.contains(record)
    }
}

/// The latest revocation of each key among the terms that have been read.
#[derive(Default)]
struct Revocations(BTreeMap<AuthorId, (Position, u64)>);

impl Revocations {
    fn note(&mut self, position: Position, control: &Control) {
        if let (None, Claim::Revoked { author, keep_through_seq, .. }) = (&control.statement, control.record.claim()) {
            let latest = self.0.entry(*author).or_default();
            *latest = (*latest).max((position, *keep_through_seq));
        }
    }

    /// The last valid sequence number of each revoked key of a member, or `None` if the member is not removed.
    fn limits(&self, chain: &[Link]) -> Option<BTreeMap<AuthorId, u64>> {
        let latest = chain.iter().filter_map(|link| Some((link.key, self.0.get(&link.key)?.1)));
        let limits: BTreeMap<_, _> = latest.filter(|(_, last)| *last != REINSTATED).collect();
        (!limits.is_empty()).then_some(limits)
    }
}

fn is_resignation(control: &Control) -> bool {
    control.statement == Some(Statement::Resigned)
}

/// How often a member has resigned, which is also the number of its current or next term.
pub(super) fn resignations(log: &ControlLog, chain: &[Link]) -> u32 {
    log.of(chain).filter(|control| is_resignation(control)).count() as u32
}

/// A member's control records after `term` resignations, and before the next.
fn of_term<'a>(log: &'a ControlLog, chain: &[Link], term: u32) -> Vec<&'a Control> {
    let all: Vec<&Control> = log.of(chain).collect();
    all.split(|control| is_resignation(control)).nth(term as usize).unwrap_or_default().to_vec()
}
