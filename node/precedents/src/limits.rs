//! How many cases a site keeps, and which go first when it is full.

use std::{cmp::Reverse, collections::HashMap, time::Duration};

use super::{
    case::{CaseAgent, CaseId},
    index::IndexedCase,
};

pub const MAX_AGE: Duration = Duration::from_secs(365 * 24 * 3600);
pub const MAX_CASES_OF_AGENT: usize = 200_000;
const AGENT: Limit = Limit { cases: MAX_CASES_OF_AGENT, bytes: 256 * 1024 * 1024 };
const SITE: Limit = Limit { cases: 1_000_000, bytes: 1024 * 1024 * 1024 };

#[derive(Clone, Copy)]
struct Limit {
    cases: usize,
    bytes: u64,
}

/// A case with its size on disk.
pub(crate) type SizedCase<'a> = (&'a IndexedCase, u64);

/// The cases that exceed the limits.
pub(crate) fn surplus(cases: Vec<SizedCase<'_>>) -> Vec<CaseId> {
    surplus_beyond(cases, AGENT, SITE)
}

fn surplus_beyond(cases: Vec<SizedCase<'_>>, of_agent: Limit, of_site: Limit) -> Vec<CaseId> {
    if cases.len() <= of_agent.cases && cases.iter().map(|(_, bytes)| bytes).sum::<u64>() <= of_agent.bytes {
        return Vec::new();
    }
    let mut agents: Vec<(&CaseAgent, Vec<SizedCase<'_>>)> = Vec::new();
    for case in cases {
        match agents.iter_mut().find(|(agent, _)| agent.is_same(&case.0.agent)) {
            Some((_, own)) => own.push(case),
            None => agents.push((&case.0.agent, vec![case])),
        }
    }
    let mut surplus = Vec::new();
    let mut kept = Vec::new();
    for (_, own) in agents {
        let mut own = by_worth(own);
        surplus.extend(cut(&mut own, of_agent));
        kept.extend(own.into_iter().enumerate());
    }
    // A busy agent's cases go before a quiet one's.
    kept.sort_by_key(|(rank, _)| *rank);
    surplus.extend(cut(&mut kept.into_iter().map(|(_, case)| case).collect(), of_site));
    surplus
}

/// The latest case of each answer, then the one before it, and so on. An answer that only one case has may be free
/// text, so those count as one answer.
fn by_worth(mut cases: Vec<SizedCase<'_>>) -> Vec<SizedCase<'_>> {
    let answer = |case: &IndexedCase| case.rows.last().map_or(0, |row| row.answer_key);
    let mut totals = HashMap::<u64, usize>::new();
    for (case, _) in &cases {
        *totals.entry(answer(case)).or_default() += 1;
    }
    cases.sort_by_key(|(case, _)| Reverse(case.rows.last().map(|row| row.order)));
    let mut seen = HashMap::<Option<u64>, usize>::new();
    let mut ranked = Vec::new();
    for case in cases {
        let rank = seen.entry(Some(answer(case.0)).filter(|key| totals[key] > 1)).or_default();
        *rank += 1;
        ranked.push((*rank, case));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, case)| case).collect()
}

/// Keeps the first cases that fit, and returns the others.
fn cut(cases: &mut Vec<SizedCase<'_>>, limit: Limit) -> Vec<CaseId> {
    let mut bytes = 0;
    let fitting = cases.iter().take(limit.cases).take_while(|(_, size)| {
        bytes += size;
        bytes <= limit.bytes
    });
    let kept = fitting.count();
    cases.drain(kept..).map(|(case, _)| case.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::case;

    #[test]
    fn the_oldest_cases_of_the_commonest_answer_go_first() {
        let answers = ["Rare", "Rare", "Usual", "Usual", "Usual", "Usual", "Usual", "Usual"];
        let cases = Vec::from_iter((0..).zip(answers).map(|(at, answer)| IndexedCase::of(&case(at, "task", answer))));
        let sized = || cases.iter().map(|case| (&**case, 10)).collect();
        let roomy = Limit { cases: 100, bytes: 1_000 };
        assert_eq!(surplus_beyond(sized(), roomy, roomy), []);
        for limit in [Limit { cases: 5, ..roomy }, Limit { bytes: 55, ..roomy }] {
            assert_eq!(surplus_beyond(sized(), limit, roomy), [cases[4].id, cases[3].id, cases[2].id]);
        }
    }
}
