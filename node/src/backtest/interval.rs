//! The 95 % confidence interval for the difference of two pass rates on the same cases.
//!
//! It is Tango's score interval (Statistics in Medicine 17, 1998), with a continuity correction. Unlike the usual Wald
//! interval, it keeps its coverage for few cases, and has a width when the arms never disagree. It excludes zero just
//! when McNemar's corrected test rejects.

use serde::Serialize;

const Z_95: f64 = 1.959_964;
const BISECTIONS: usize = 50;

/// The outcomes of two arms on the same cases.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pairs {
    /// At least one.
    pub total: usize,
    /// The cases that only the tested arm passed.
    pub fixed: usize,
    /// The cases that only the baseline passed.
    pub broken: usize,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Interval {
    pub low: f64,
    pub high: f64,
}

impl Pairs {
    pub fn difference(self) -> f64 {
        (self.fixed as f64 - self.broken as f64) / self.total as f64
    }

    pub fn interval(self) -> Interval {
        Interval { low: self.limit_towards(-1.0), high: self.limit_towards(1.0) }
    }

    /// The plausible difference that is nearest to `end`.
    fn limit_towards(self, end: f64) -> f64 {
        let mut inside = self.difference();
        let mut outside = end;
        for _ in 0..BISECTIONS {
            let middle = inside.midpoint(outside);
            if self.is_plausible(middle) {
                inside = middle;
            } else {
                outside = middle;
            }
        }
        inside
    }

    /// Whether the score test accepts `delta` as the true difference.
    fn is_plausible(self, delta: f64) -> bool {
        let [total, fixed, broken] = [self.total, self.fixed, self.broken].map(|count| count as f64);
        // The likeliest share of broken cases, given `delta`, is the larger root of a quadratic.
        let a = 2.0 * total;
        let b = (2.0 * total - fixed + broken) * delta - fixed - broken;
        let c = -broken * delta * (1.0 - delta);
        let broken_share = ((b * b - 4.0 * a * c).max(0.0).sqrt() - b) / (2.0 * a);
        let variance = total * (2.0 * broken_share + delta * (1.0 - delta));
        (fixed - broken - total * delta).abs() - 1.0 <= Z_95 * variance.max(0.0).sqrt()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arms_that_never_disagree_leave_doubt() {
        let Interval { low, high } = Pairs { total: 100, fixed: 0, broken: 0 }.interval();
        assert!((0.03..0.06).contains(&high) && (low + high).abs() < 1e-9, "{low} to {high}");
    }

    #[test]
    fn a_gain_takes_six_fixed_cases_as_in_the_sign_test() {
        for total in [6, 20, 300] {
            assert!(Pairs { total, fixed: 5, broken: 0 }.interval().low < 0.0);
            assert!(Pairs { total, fixed: 6, broken: 0 }.interval().low > 0.0);
        }
    }

    #[test]
    fn the_interval_covers_the_true_difference_in_95_percent_of_small_samples() {
        let factorial = |n: usize| (1..=n).map(|factor| factor as f64).product::<f64>();
        for total in [1, 5, 20, 60] {
            for (fixes, breaks) in [(0.0, 0.0), (0.05, 0.0), (0.1, 0.1), (0.3, 0.05), (0.5, 0.5), (0.02, 0.9_f64)] {
                let mut coverage = 0.0;
                for fixed in 0..=total {
                    for broken in 0..=total - fixed {
                        let Interval { low, high } = Pairs { total, fixed, broken }.interval();
                        if (low..=high).contains(&(fixes - breaks)) {
                            let same = total - fixed - broken;
                            let term = |share: f64, count: usize| share.powi(count as i32) / factorial(count);
                            let terms = term(fixes, fixed) * term(breaks, broken) * term(1.0 - fixes - breaks, same);
                            coverage += factorial(total) * terms;
                        }
                    }
                }
                assert!(coverage >= 0.95, "{coverage} for {total} cases, {fixes} and {breaks}");
            }
        }
    }
}
