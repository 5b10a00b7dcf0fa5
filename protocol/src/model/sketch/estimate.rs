//! Estimates the size of a set difference from 640 bytes per set.
//!
//! This is an odd sketch (Mitzenmacher, Pagh, Pham, WWW 2014). Each id flips one bit, so the number of ones in the XOR
//! of two sketches indicates the difference. The 4,096 fine bits cover every id, with 4% error up to 3,000 differences,
//! and saturate beyond 6,000. The 1,024 coarse bits sample one id in 128, with 12% error up to 180,000.

use super::cells::mix;

const FINE_WORDS: usize = 64;
const COARSE_WORDS: usize = 16;
/// Inverse sampling rate of the coarse bits.
const SAMPLED: u64 = 128;
/// Bytes of an estimate on the wire.
pub const ESTIMATE_BYTES: usize = 8 * (FINE_WORDS + COARSE_WORDS);
/// Domain separator for the estimator's hash.
const ESTIMATE_KEY: u64 = 0xa409_3822_299f_31d0;

/// The bits of one set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Estimate {
    fine: [u64; FINE_WORDS],
    coarse: [u64; COARSE_WORDS],
}

impl Default for Estimate {
    fn default() -> Self {
        Self { fine: [0; FINE_WORDS], coarse: [0; COARSE_WORDS] }
    }
}

/// The estimated size of a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DifferenceSize {
    pub(crate) ids: usize,
    /// Upper error margin. Slightly under two standard deviations, because batch sizing adds its own headroom.
    pub(crate) margin_percent: usize,
}

impl Estimate {
    /// Adds an absent id or removes a present one.
    pub(crate) fn toggle(&mut self, short: u64) {
        let hash = mix(short ^ ESTIMATE_KEY);
        flip(&mut self.fine, hash);
        if (hash >> 32).is_multiple_of(SAMPLED) {
            flip(&mut self.coarse, hash >> 40);
        }
    }

    /// Encodes the wire form.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        self.fine.iter().chain(&self.coarse).flat_map(|word| word.to_le_bytes()).collect()
    }

    /// Decodes the wire form; `None` if the length is wrong.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        if bytes.len() != ESTIMATE_BYTES {
            return None;
        }
        let mut words = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let fine = std::array::from_fn(|_| words.next().unwrap_or_default());
        let coarse = std::array::from_fn(|_| words.next().unwrap_or_default());
        Some(Self { fine, coarse })
    }

    /// Estimates the size of the symmetric difference.
    pub(crate) fn difference(&self, other: &Self) -> DifferenceSize {
        let fine = flips(&self.fine, &other.fine);
        // Beyond this the fine bits are saturated.
        if fine < 6_000 {
            let margin_percent = match fine {
                0..1_200 => 7,
                1_200..3_000 => 9,
                _ => 14,
            };
            return DifferenceSize { ids: fine, margin_percent };
        }
        let coarse = flips(&self.coarse, &other.coarse);
        DifferenceSize { ids: coarse * SAMPLED as usize, margin_percent: 20 }
    }
}

fn flip(bits: &mut [u64], hash: u64) {
    let at = hash as usize % (64 * bits.len());
    bits[at / 64] ^= 1 << (at % 64);
}

/// Solves `ones = m / 2 × (1 - (1 - 2 / m)^d)` for the number of flips `d` over `m` bits. Uses repeated multiplication,
/// because logarithms round differently across platforms.
fn flips(ours: &[u64], theirs: &[u64]) -> usize {
    let ones: u32 = ours.iter().zip(theirs).map(|(a, b)| (a ^ b).count_ones()).sum();
    let m = (64 * ours.len()) as f64;
    let left = 1.0 - 2.0 * f64::from(ones) / m;
    let (mut share, mut d) = (1.0, 0);
    // A saturated sketch has no finite solution, so cap the result at twice the bit count.
    while share > left && d < 2 * ours.len() * 64 {
        share *= 1.0 - 2.0 / m;
        d += 1;
    }
    d
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_machine_flips_these_bits() {
        let mut bits = Estimate::default();
        (0..200u64).for_each(|n| bits.toggle(mix(n)));
        let hash = blake3::hash(&bits.to_bytes()).to_string();
        assert_eq!(hash, "94b5abb3583c1491bb56db166ed66404f2887cfe88a7867b74c9d7e507d4ab8c");
        assert_eq!(bits.difference(&Estimate::default()), DifferenceSize { ids: 206, margin_percent: 7 });
    }

    #[test]
    fn it_is_as_near_as_it_says() {
        for d in [0u64, 1, 10, 100, 500, 1_000, 2_000, 3_500, 5_000, 20_000, 100_000] {
            let mut off = 0;
            for trial in 0..60u64 {
                let (mut ours, mut theirs) = (Estimate::default(), Estimate::default());
                for n in 0..d {
                    let short = mix(trial << 40 | n);
                    if n % 3 == 0 { theirs.toggle(short) } else { ours.toggle(short) }
                }
                for n in 0..500 {
                    ours.toggle(mix(trial << 40 | 1 << 39 | n));
                    theirs.toggle(mix(trial << 40 | 1 << 39 | n));
                }
                let theirs = Estimate::from_bytes(&theirs.to_bytes()).unwrap();
                let told = ours.difference(&theirs);
                off += u32::from(told.ids + told.ids * told.margin_percent / 100 + 3 < d as usize);
                assert!(told.ids as u64 <= 2 * d + 3, "{told:?} of {d}");
            }
            assert!(off <= 12, "{off} of 60 estimates of {d} were too small");
        }
    }

    #[test]
    fn sets_that_have_little_in_common_are_said_to_be_far_apart() {
        let (mut ours, theirs) = (Estimate::default(), Estimate::default());
        (0..2_000_000).for_each(|n| ours.toggle(mix(n)));
        assert!(ours.difference(&theirs).ids > 100_000);
        assert_eq!(Estimate::from_bytes(&[0; 7]), None);
    }
}
