//! Term statistics across banks. Summed, they give each hit the score that one index over all the banks would.

use std::collections::HashMap;

use folklore_protocol::TermStatistics;

use crate::search::index::lexical::{LexicalQuery, Statistics};

/// A bank's size, mean length and term rates count up to this multiple of the median bank's.
const MAX_RATIO: f64 = 8.0;
/// A size up to this is always believed.
const PLAUSIBLE_LESSONS: f64 = 10_000.0;

fn term_hashes(query: &LexicalQuery) -> impl Iterator<Item = u32> {
    let hash = |term: &String| blake3::hash(term.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default();
    query.terms().iter().map(hash).map(u32::from_le_bytes)
}

pub(in crate::catalogue) fn report(query: &LexicalQuery, counted: &Statistics) -> TermStatistics {
    let narrow = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let terms = term_hashes(query).zip(counted.frequencies.iter().copied().map(narrow));
    let mut report = TermStatistics::default();
    (report.lessons, report.eligible) = (narrow(counted.documents), narrow(counted.eligible));
    report.length = counted.length_sum;
    report.frequencies = terms.filter(|(_, count)| *count > 0).take(TermStatistics::MAX_TERMS).collect();
    report
}

/// Adds up one report per bank. Outliers are capped, so that a minority of lying holders has a bounded effect on the
/// other banks' hits.
pub(super) fn sum<'a>(query: &LexicalQuery, reports: impl Iterator<Item = &'a TermStatistics>) -> Statistics {
    let reports: Vec<_> = reports.filter(|report| report.lessons > 0).collect();
    let sizes: Vec<f64> = reports.iter().map(|report| f64::from(report.lessons)).collect();
    let max_size = cap(sizes.clone()).max(PLAUSIBLE_LESSONS);
    let total = |counts: Vec<f64>| {
        // Smoothed, so that small banks do not cap a term that they lack by chance.
        let max_rate = cap(counts.iter().zip(&sizes).map(|(count, size)| (count + 1.0) / size).collect());
        let capped = counts.iter().zip(&sizes).map(|(count, size)| (count / size).min(max_rate) * size.min(max_size));
        capped.sum::<f64>().round()
    };
    let by_term: Vec<HashMap<u32, u32>> = reports.iter().map(|it| it.frequencies.iter().copied().collect()).collect();
    let frequency = |hash: u32| {
        let counts = by_term.iter().map(|terms| f64::from(terms.get(&hash).copied().unwrap_or(0)));
        total(counts.zip(&sizes).map(|(count, size)| count.min(*size)).collect()) as usize
    };
    Statistics {
        documents: total(sizes.clone()) as usize,
        eligible: total(reports.iter().map(|it| f64::from(it.eligible.min(it.lessons))).collect()) as usize,
        length_sum: total(reports.iter().map(|it| it.length as f64).collect()) as u64,
        frequencies: term_hashes(query).map(frequency).collect(),
    }
}

fn cap(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    MAX_RATIO * values.get(values.len() / 2).copied().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn honest_reports_add_up_and_a_lying_one_is_capped() {
        let query = LexicalQuery::new("refund");
        let bank = |documents: usize, frequency| {
            let length_sum = 50 * documents as u64;
            report(&query, &Statistics { documents, eligible: documents, length_sum, frequencies: vec![frequency] })
        };
        let honest = sum(&query, [bank(9_000, 7), bank(10_000, 9), bank(11_000, 20)].iter());
        assert_eq!((honest.documents, honest.length_sum, honest.frequencies), (30_000, 1_500_000, vec![36]));

        let skewed = sum(&query, [bank(9_000, 7), bank(10_000, 9), bank(4_000_000_000, 4_000_000_000)].iter());
        assert_eq!(skewed.documents, 99_000);
        assert!(skewed.frequencies[0] < 1_000, "a rare term must stay rare: {:?}", skewed.frequencies);
    }
}
