//! The relevance gate: the threshold that decides whether a candidate is returned at all.
//!
//! A lesson passes if, for the whole query or one of its sentences, the evidence exceeds what chance would give:
//!
//! - **Cosine** recognises paraphrases. It counts less for a vague passage such as "fix bug".
//! - **Overlap** is the weight of the words that the lesson shares with the passage. One shared word is often a
//!   coincidence, so the strongest counts little. Overlap is only partly normalised by the passage's length, so many
//!   matches in a long text count although they cover little of it.
//! - **Chance** grows with the logarithms of the number of lessons, the number of passages and the lesson's length.
//!
//! Outside English, words are weighted by their surprisal, and a lesson passes if the shared weight exceeds chance by
//! enough standard deviations. The rule above then applies only with a multilingual embedder, as a second way to pass.
//!
//! `store/benches/recall/README.md` says how the constants were fitted. [`Gate::of`] calibrates the rule for other
//! embedders.

/// Coverage is measured against at least this many topic words, so that one word is never a full match.
const MIN_COVERED_WEIGHT: f32 = 2.0;
/// Overlap is divided by the passage's total word weight, at least this, to the following power.
const MIN_OVERLAP_WEIGHT: f32 = 3.62;
const OVERLAP_EXPONENT: f32 = 0.794;
/// The share of the strongest shared word that is put down to coincidence.
const COINCIDENCE: f32 = 0.827;
/// The weight of a topic word that few lessons contain.
const RARE_WORD: f32 = 0.8;
/// The threshold's increase with the logarithm of the number of passages, and its growth with that of lessons.
const PASSAGE_RISE: f32 = 0.0156;
const PASSAGE_RISE_PER_SIZE: f32 = 0.0124;
/// A bank beyond this size has a lesson near most short texts, so the threshold for a single passage rises faster.
const LARGE_BANK: f32 = 1000.0;
const LARGE_BANK_RISE: f32 = 0.015;
/// The threshold's increase with the logarithm of a lesson's length, between these numbers of terms.
const LENGTH_RISE: f32 = 0.263;
const SHORT_LESSON: u32 = 98;
const LONG_LESSON: u32 = 200;
/// The cosine's weight between two foreign texts, which even a multilingual embedder finds more alike than they are.
const FOREIGN_COSINE_WEIGHT: f32 = 0.8;
/// For words alone: the threshold's increase with the logarithm of the number of passages.
const WORD_PASSAGE_RISE: f32 = 0.02;
/// Its increase per standard deviation that the best chance match gains over that in a bank of [`BASE_BANK`] lessons.
const WORD_BANK_RISE: f32 = 0.086;
const BASE_BANK: f32 = 11.0;
/// It does not fall further in a bank below this size.
const SMALLEST_BANK: f32 = 5.0;
/// Its increase for an English lesson, whose chance matches are not estimated, and its share of the rise with length.
const CROSS_RISE: f32 = 0.0575;
const CROSS_LENGTH_SHARE: f32 = 0.2;
/// The share of the expected chance matches that is deducted. The weights already discount frequent words.
const EXPECTED_SHARE: f32 = 0.9;

/// The languages of a passage and a lesson.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Languages {
    /// The passage is English.
    English,
    /// Only the lesson is English.
    Cross,
    /// Neither is English.
    Foreign,
}

/// What one passage of a query has in common with a lesson.
#[derive(Clone, Copy, Debug)]
pub(super) struct Evidence {
    pub likeness: Likeness,
    /// The weight of the passage's words in this bank.
    pub total: f32,
    /// The weight of those that the lesson contains.
    pub matched: f32,
    /// The largest weight among those.
    pub strongest: f32,
    /// The weight that their repetition in the lesson adds. Zero for [`Languages::English`].
    pub repeated: f32,
    /// The weight that an unrelated lesson would contain. Only estimated for [`Languages::Foreign`].
    pub expected: f32,
    /// The passage's information content, in topic words.
    pub mass: f32,
    pub languages: Languages,
    /// The number of passages in the query.
    pub passages: usize,
    pub lesson_length: u32,
}

impl Evidence {
    pub const NONE: Self = Self {
        likeness: Likeness::Unknown,
        matched: 0.0,
        strongest: 0.0,
        total: 0.0,
        mass: 0.0,
        repeated: 0.0,
        expected: 0.0,
        languages: Languages::English,
        passages: 1,
        lesson_length: 0,
    };

    pub fn coverage(&self) -> f32 {
        self.matched / self.total.max(MIN_COVERED_WEIGHT)
    }

    /// Proportional to a z-score of the shared weight, whose variance by chance grows with the total weight.
    fn significance(&self) -> f32 {
        (self.matched + self.repeated - EXPECTED_SHARE * self.expected) / (1.0 + 4.0 * self.total).sqrt()
    }

    fn length_rise(&self) -> f32 {
        LENGTH_RISE * (self.lesson_length.clamp(SHORT_LESSON, LONG_LESSON) as f32 / SHORT_LESSON as f32).ln()
    }

    fn overlap(&self) -> f32 {
        // A search for a rare keyword, such as an error code, that matches in full is no coincidence.
        let is_exact = self.passages == 1 && self.matched >= self.total && self.strongest > RARE_WORD;
        let coincidence = if is_exact { 0.0 } else { COINCIDENCE * self.strongest };
        (self.matched - coincidence) / self.total.max(MIN_OVERLAP_WEIGHT).powf(OVERLAP_EXPONENT)
    }
}

/// The semantic similarity of a query and a lesson, if known.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Likeness {
    /// The cosine of their vectors, −1 to 1.
    Cosine(f32),
    /// The embedder has no vocabulary for the query.
    Unreadable,
    /// The query or the lesson has no vector because the embedder failed.
    Unknown,
}

/// The typical range of an embedder's cosines.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Spread {
    /// The mean cosine of unrelated texts.
    pub unrelated: f32,
    /// The mean cosine of paraphrases.
    pub related: f32,
}

impl Spread {
    /// The built-in embedder's spread on the calibration pairs.
    pub const BUILTIN: Spread = Spread { unrelated: 0.0426, related: 0.3232 };

    /// Maps `cosine` linearly to the built-in embedder's scale.
    #[must_use]
    pub fn to_builtin(self, cosine: f32) -> f32 {
        if self == Self::BUILTIN {
            return cosine;
        }
        let stretch = (Self::BUILTIN.related - Self::BUILTIN.unrelated) / (self.related - self.unrelated);
        (Self::BUILTIN.unrelated + (cosine - self.unrelated) * stretch).clamp(-1.0, 1.0)
    }
}

/// A candidate's gate value and threshold. It passes if `reached >= bar`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reading {
    /// The weighted sum of cosine and word overlap, or the words' part alone if there is no usable cosine.
    pub reached: f32,
    /// The threshold.
    pub bar: f32,
}

impl Reading {
    /// Whether the candidate may be shown.
    #[must_use]
    pub fn passes(self) -> bool {
        self.reached >= self.bar
    }

    pub(super) fn margin(self) -> f32 {
        self.reached - self.bar
    }
}

/// The parameters of the relevance rule described in the [module overview](self).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gate {
    /// The embedder's cosine range.
    pub spread: Spread,
    /// The weight of word overlap.
    pub coverage_slope: f32,
    /// The base threshold for cosine plus weighted overlap.
    pub bar: f32,
    /// The threshold's increase with the logarithm of the number of lessons.
    pub bar_rise: f32,
    /// The cosine's weight, per logarithm of a passage's information content in topic words: its mass.
    pub mass_gain: f32,
    /// The mass at which a passage is no longer vague, and the cosine has its full weight.
    pub mass_enough: f32,
    /// The base threshold for words alone, in a language other than English. For a multilingual embedder it is raised
    /// to `unknown_bar`, which also marks the embedder as multilingual.
    pub unreadable_bar: f32,
    /// The base coverage threshold if the embedder failed, 0 to 1.
    pub unknown_bar: f32,
    /// The increase of that threshold per standard deviation that the best chance match gains in a larger bank.
    pub coverage_rise: f32,
}

impl Gate {
    /// The gate for the built-in embedder.
    pub const BUILTIN: Gate = Gate {
        spread: Spread::BUILTIN,
        coverage_slope: 0.879,
        bar: 0.312,
        bar_rise: 0.0217,
        mass_gain: 0.9475,
        mass_enough: 1.873,
        unreadable_bar: 0.185,
        unknown_bar: 0.33,
        coverage_rise: 0.03,
    };

    /// Evaluates a short lesson with this likeness and coverage (0 to 1), for an English sentence of this mass among
    /// `lessons` eligible lessons.
    #[must_use]
    pub fn read(&self, likeness: Likeness, coverage: f32, mass: f32, lessons: usize) -> Reading {
        let matched = coverage * mass.max(MIN_COVERED_WEIGHT);
        let evidence = Evidence { likeness, mass, matched, strongest: matched.min(1.0), total: mass, ..Evidence::NONE };
        self.assess(&evidence, lessons)
    }

    pub(super) fn assess(&self, evidence: &Evidence, lessons: usize) -> Reading {
        let log_lessons = (1.0 + lessons as f32).ln();
        match (evidence.likeness, evidence.languages) {
            (Likeness::Cosine(cosine), Languages::English) => self.by_meaning(evidence, cosine, log_lessons),
            (Likeness::Unknown, Languages::English) => Reading {
                reached: evidence.coverage(),
                bar: self.unknown_bar + self.coverage_rise * best_of(log_lessons) + passage_rise(evidence, log_lessons),
            },
            (Likeness::Cosine(cosine), _) if self.is_multilingual() => {
                let meaning = self.by_meaning(evidence, cosine, log_lessons);
                let words = self.by_words(evidence, log_lessons);
                if meaning.margin() > words.margin() { meaning } else { words }
            }
            _ => self.by_words(evidence, log_lessons),
        }
    }

    fn by_meaning(&self, evidence: &Evidence, cosine: f32, log_lessons: f32) -> Reading {
        let trust = if evidence.languages == Languages::Foreign { FOREIGN_COSINE_WEIGHT } else { 1.0 };
        let weight = trust * self.mass_gain * (1.0 + evidence.mass.clamp(0.0, self.mass_enough)).ln();
        let crowding = passage_rise(evidence, log_lessons).max(LARGE_BANK_RISE * (log_lessons - LARGE_BANK.ln()));
        Reading {
            reached: weight * self.spread.to_builtin(cosine) + self.coverage_slope * evidence.overlap(),
            bar: self.bar + (self.bar_rise * log_lessons + crowding + evidence.length_rise()),
        }
    }

    fn by_words(&self, evidence: &Evidence, log_lessons: f32) -> Reading {
        // Within a language, `expected` allows for the lesson's length.
        let cross = if evidence.languages == Languages::Foreign {
            0.0
        } else {
            CROSS_RISE + CROSS_LENGTH_SHARE * evidence.length_rise()
        };
        let bank = best_of(log_lessons.max(SMALLEST_BANK.ln_1p())) - best_of(BASE_BANK.ln_1p());
        let chance = WORD_BANK_RISE * bank + WORD_PASSAGE_RISE * (evidence.passages as f32).ln() + cross;
        Reading { reached: evidence.significance(), bar: self.unreadable_bar + chance }
    }

    pub(super) fn is_multilingual(&self) -> bool {
        self.unreadable_bar.total_cmp(&self.unknown_bar).is_eq()
    }
}

/// The maximum of n normal draws is about √(2 ln n) standard deviations above the mean.
fn best_of(log_draws: f32) -> f32 {
    (2.0 * log_draws).sqrt()
}

fn passage_rise(evidence: &Evidence, log_lessons: f32) -> f32 {
    (PASSAGE_RISE + PASSAGE_RISE_PER_SIZE * log_lessons) * (evidence.passages as f32).ln()
}

#[cfg(test)]
mod tests {
    use super::Likeness::{Cosine, Unknown, Unreadable};
    use super::*;

    /// The mass of an ordinary question.
    const ENOUGH: f32 = 6.0;

    fn passes(likeness: Likeness, coverage: f32, lessons: usize) -> bool {
        Gate::BUILTIN.read(likeness, coverage, ENOUGH, lessons).passes()
    }

    #[test]
    fn neither_a_faint_likeness_nor_a_stray_word_is_enough() {
        assert!(!passes(Cosine(0.3), 0.2, 100));
        assert!(!passes(Cosine(0.0), 0.35, 100));
        assert!(passes(Cosine(0.4), 0.3, 100));
        assert!(passes(Cosine(0.75), 0.0, 100));
        assert!(!passes(Cosine(f32::NAN), 1.0, 100));
    }

    #[test]
    fn a_larger_bank_asks_for_more_but_a_good_answer_passes_in_the_largest() {
        for (likeness, coverage) in [(Cosine(0.2), 0.4), (Unreadable, 0.25), (Unknown, 0.4)] {
            assert!(passes(likeness, coverage, 1));
            assert!(!passes(likeness, coverage, 10_000));
        }
        for (likeness, coverage) in [(Cosine(0.5), 0.6), (Unreadable, 0.5), (Unknown, 0.7)] {
            assert!(passes(likeness, coverage, 100_000_000));
        }
    }

    #[test]
    fn a_query_that_says_little_needs_a_better_match() {
        let gate = Gate::BUILTIN;
        assert!(gate.read(Cosine(0.4), 0.35, ENOUGH, 100).passes());
        assert!(!gate.read(Cosine(0.4), 0.35, 0.8, 100).passes());
    }

    #[test]
    fn without_a_cosine_the_words_decide() {
        assert!(passes(Unreadable, 0.3, 100) && !passes(Unreadable, 0.1, 100));
        assert!(passes(Unknown, 0.5, 100) && !passes(Unknown, 0.3, 100));
    }
}
