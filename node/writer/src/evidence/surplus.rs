//! Chooses the imported cases that go when a site has too many.

use std::collections::BTreeSet;

/// See [`EvidenceEntry::order`](super::EvidenceEntry::order). No two imported cases have the same.
type Order = (u64, u64);

pub(super) struct CaseSize {
    pub is_production: bool,
    pub order: Order,
    pub bytes: u64,
}

/// The cases beyond the limits: those of other environments before production's, and then the oldest.
pub(super) fn surplus(mut cases: Vec<CaseSize>, max_cases: usize, max_bytes: u64) -> BTreeSet<Order> {
    cases.sort_unstable_by_key(|case| (case.is_production, case.order));
    let mut count = cases.len();
    let mut bytes: u64 = cases.iter().map(|case| case.bytes).sum();
    let mut surplus = BTreeSet::new();
    for case in cases {
        if count <= max_cases && bytes <= max_bytes {
            break;
        }
        count -= 1;
        bytes -= case.bytes;
        surplus.insert(case.order);
    }
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_cases_of_staging_go_before_the_oldest_of_production() {
        let gone = |max_cases, max_bytes| {
            let cases = (1..=4).map(|time| CaseSize { is_production: time <= 2, order: (time, time), bytes: 10 });
            Vec::from_iter(surplus(cases.collect(), max_cases, max_bytes).into_iter().map(|(time, _)| time))
        };
        assert!(gone(4, 40).is_empty());
        assert_eq!(gone(3, 40), [3]);
        assert_eq!(gone(4, 19), [1, 3, 4]);
    }
}
