//! Compares two groups of runs across members whose tasks differ in difficulty: a Cochran–Mantel–Haenszel test.
//!
//! Plain sums would blame a lesson if a member with easy tasks was denied it more often than one with hard tasks.

use std::ops::{Add, Sub};

use super::counts::PassRate;

/// A member with this many runs in both groups together is a stratum of its own. The others share one stratum: most
/// have runs in only one group, and would count for nothing alone.
const STRATUM_RUNS: u64 = 8;
/// Sums are kept in fixed point, so that they are exact in any order, and a huge term can be taken out again.
/// They wrap, which takes four million members that all claim the largest counts.
const SCALE: f64 = 1_024.0;

/// The sums over members that are needed to compare one group of runs with another.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Contrast {
    /// The first group's passes above those expected if both groups were alike.
    excess: i64,
    variance: i64,
    /// The two groups of the shared stratum.
    shared: [PassRate; 2],
}

impl Contrast {
    /// One member's runs.
    pub fn of(first: PassRate, second: PassRate) -> Self {
        if first.runs + second.runs < STRATUM_RUNS {
            Self { shared: [first, second], ..Self::default() }
        } else {
            Self::of_stratum(first, second)
        }
    }

    fn of_stratum(first: PassRate, second: PassRate) -> Self {
        let (excess, variance) = first.excess_over(second);
        Self { excess: (excess * SCALE) as i64, variance: (variance * SCALE).ceil() as i64, ..Self::default() }
    }

    /// The standard errors by which the first group leads. It is 0 if no stratum has both groups.
    pub fn lead(self) -> f64 {
        let all = self + Self::of_stratum(self.shared[0], self.shared[1]);
        if all.variance <= 0 { 0.0 } else { all.excess as f64 / (all.variance as f64 * SCALE).sqrt() }
    }
}

impl Add for Contrast {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            excess: self.excess.wrapping_add(other.excess),
            variance: self.variance.wrapping_add(other.variance),
            shared: [self.shared[0] + other.shared[0], self.shared[1] + other.shared[1]],
        }
    }
}

impl Sub for Contrast {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            excess: self.excess.wrapping_sub(other.excess),
            variance: self.variance.wrapping_sub(other.variance),
            shared: [self.shared[0] - other.shared[0], self.shared[1] - other.shared[1]],
        }
    }
}
