//! The relevance gate: the threshold that decides whether a candidate is returned at all.
//!
//! It combines three signals that fail in different ways:
//!
//! - **Cosine** recognises paraphrases, but finds many unrelated texts somewhat similar.
//! - **Coverage**, the idf-weighted share of query terms in the lesson, rejects unknown topics but misses synonyms.
//! - **Mass**, the query's information content, rejects vague queries such as "fix bug".
//!
//! The rule is the decision boundary of a logistic regression:
//! `cosine + slope × coverage ≥ bar − gain × ln(1 + mass)`.
//! Without a cosine, coverage has its own threshold: low for a script that the embedder does not know, where unrelated
//! texts share no terms, and high if the embedder failed.
//!
//! All thresholds rise with the bank's size, because the maximum of `n` normal draws is about `√(2 ln n)` standard
//! deviations above the mean.
//!
//! The constants were fitted on half of the model-labelled queries in `store/tests/data`, with banks of 1 to 530
//! lessons; larger banks are extrapolated. The `recall_gate` tests of this crate and of the node check the other half.
//! The two mass parameters were chosen on both halves, so their rates for short queries are optimistic.
//! [`Gate::of`] calibrates the rule for other embedders.

use crate::search::embed::{BUILTIN_NAME, BUILTIN_REVISION, EmbedError, Embedder};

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
    /// The minimum distance between the two means for calibration.
    const WIDTH_MIN: f32 = 0.02;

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
    /// The rescaled cosine plus the weighted coverage, or the coverage alone if there is no cosine.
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
}

/// The parameters of the relevance rule described in the [module overview](self).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gate {
    /// The embedder's cosine range.
    pub spread: Spread,
    /// How much full coverage adds to the cosine.
    pub coverage_slope: f32,
    /// The base threshold for cosine plus weighted coverage.
    pub bar: f32,
    /// The threshold's increase per standard deviation that the best chance match gains in a larger bank.
    pub bar_rise: f32,
    /// The threshold's decrease with the logarithm of the query's [mass](crate::index::lexical::Weighed::mass).
    pub mass_gain: f32,
    /// Caps the mass at that of an ordinary question, because longer texts also resemble more lessons by chance.
    pub mass_enough: f32,
    /// The base coverage threshold for a query outside the embedder's vocabulary, 0 to 1.
    pub unreadable_bar: f32,
    /// The base coverage threshold if the embedder failed, 0 to 1.
    pub unknown_bar: f32,
    /// Like `bar_rise`, for the two coverage thresholds.
    pub coverage_rise: f32,
}

/// Model-written paraphrase pairs for calibration. Texts of different pairs are unrelated.
const PAIRS: [(&str, &str); 12] = [
    ("the service answers that there were too many requests", "wait before calling a throttled API again"),
    ("a table is locked while its schema is changed", "the database migration blocks every other query"),
    ("cancel a hotel booking and give the money back", "the guest wants a refund for the room she reserved"),
    ("the picture is upside down after the upload", "photos taken with a phone are rotated wrongly on the site"),
    ("find the cheapest train from Lyon to Turin", "book the least expensive rail ticket between two cities"),
    ("the parser rejects numbers with a leading plus sign", "reading \"+5\" as an integer raises a ValueError"),
    ("reset a forgotten password by e-mail", "a user cannot log in and asks for a new passphrase"),
    ("the nightly backup fills the disk", "no space is left because old dumps are never deleted"),
    ("sort the reviews of a product by date", "show the newest customer opinions first"),
    ("a thread waits for a lock that it holds itself", "the program hangs in a deadlock"),
    ("translate the menu into three languages", "the navigation should also be available in French and Polish"),
    ("count how many commits an author made in March", "number of changes that one person pushed last month"),
];

impl Gate {
    /// The gate for the built-in embedder.
    pub const BUILTIN: Gate = Gate {
        spread: Spread::BUILTIN,
        coverage_slope: 1.35,
        bar: 0.7277,
        bar_rise: 0.115,
        mass_gain: 0.235,
        mass_enough: 4.0,
        unreadable_bar: 0.15,
        unknown_bar: 0.33,
        coverage_rise: 0.03,
    };

    /// The gate for an embedder. Any but the built-in one is calibrated by embedding two dozen short texts.
    ///
    /// # Errors
    /// If the embedder fails, or its cosines do not separate related from unrelated texts.
    pub fn of(embedder: &dyn Embedder) -> Result<Gate, EmbedError> {
        let identity = embedder.identity();
        if identity.name == BUILTIN_NAME && identity.revision == BUILTIN_REVISION {
            return Ok(Gate::BUILTIN);
        }
        let texts = Self::texts();
        Self::measured(&embedder.embed(&texts)?, &embedder.embed_documents(&texts)?)
    }

    /// The calibration texts.
    #[must_use]
    pub fn texts() -> Vec<&'static str> {
        PAIRS.iter().flat_map(|(a, b)| [*a, *b]).collect()
    }

    /// Calibrates a gate from precomputed vectors of [`Gate::texts`]. Some embedders treat queries and documents
    /// differently, so each text is needed in both forms.
    ///
    /// # Errors
    /// If there is not one vector per text, or the cosines do not separate related from unrelated texts.
    pub fn measured(queries: &[Option<Vec<f32>>], documents: &[Option<Vec<f32>>]) -> Result<Gate, EmbedError> {
        let spread = spread_of(queries, documents)?;
        if spread.related - spread.unrelated >= Spread::WIDTH_MIN {
            Ok(Gate { spread, ..Gate::BUILTIN })
        } else {
            Err(EmbedError::BadAnswer("its vectors of related texts are no nearer than those of unrelated ones".into()))
        }
    }

    /// Evaluates a candidate with this likeness and coverage (0 to 1), for a query of this mass among `lessons`
    /// eligible lessons.
    #[must_use]
    pub fn read(&self, likeness: Likeness, coverage: f32, mass: f32, lessons: usize) -> Reading {
        let reach = (2.0 * (1.0 + lessons as f32).ln()).sqrt();
        let coverage_rise = self.coverage_rise * reach;
        match likeness {
            Likeness::Cosine(cosine) => Reading {
                reached: self.spread.to_builtin(cosine) + self.coverage_slope * coverage,
                bar: self.bar + self.bar_rise * reach - self.mass_gain * (1.0 + mass.clamp(0.0, self.mass_enough)).ln(),
            },
            Likeness::Unreadable => Reading { reached: coverage, bar: self.unreadable_bar + coverage_rise },
            Likeness::Unknown => Reading { reached: coverage, bar: self.unknown_bar + coverage_rise },
        }
    }
}

/// The mean cosines over [`PAIRS`], by the vectors of their texts.
fn spread_of(queries: &[Option<Vec<f32>>], documents: &[Option<Vec<f32>>]) -> Result<Spread, EmbedError> {
    if [queries.len(), documents.len()] != [2 * PAIRS.len(); 2] {
        return Err(EmbedError::BadAnswer("not one vector a text".into()));
    }
    let (mut related, mut unrelated) = (Mean::default(), Mean::default());
    for (i, a) in queries.iter().enumerate() {
        for (j, b) in documents.iter().enumerate().filter(|(j, _)| *j != i) {
            if let (Some(a), Some(b)) = (a, b) {
                let cosine = a.iter().zip(b).map(|(a, b)| a * b).sum();
                if i / 2 == j / 2 { related.add(cosine) } else { unrelated.add(cosine) }
            }
        }
    }
    Ok(Spread { unrelated: unrelated.value(), related: related.value() })
}

#[derive(Default)]
struct Mean {
    sum: f32,
    count: f32,
}

impl Mean {
    fn add(&mut self, value: f32) {
        self.sum += value;
        self.count += 1.0;
    }

    fn value(&self) -> f32 {
        self.sum / self.count.max(1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::Likeness::{Cosine, Unknown, Unreadable};
    use super::*;
    use crate::search::embed::{BuiltinEmbedder, EmbedderIdentity};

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
        for (likeness, coverage) in [(Cosine(0.2), 0.4), (Unreadable, 0.2), (Unknown, 0.4)] {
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

    #[test]
    fn the_scale_of_the_builtin_embedder_is_the_measured_one() {
        let vectors = BuiltinEmbedder::new().embed(&Gate::texts()).unwrap();
        let measured = spread_of(&vectors, &vectors).unwrap();
        assert!((measured.unrelated - Spread::BUILTIN.unrelated).abs() < 1e-3, "{measured:?}");
        assert!((measured.related - Spread::BUILTIN.related).abs() < 1e-3, "{measured:?}");
    }

    /// The built-in embedder with one component more, the same for every text: all its cosines are high and near.
    struct Crowded(EmbedderIdentity, f32);

    impl Embedder for Crowded {
        fn identity(&self) -> &EmbedderIdentity {
            &self.0
        }
        fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
            let widen = |vector: Vec<f32>| -> Vec<f32> {
                let norm = (1.0 + self.1 * self.1).sqrt();
                vector.into_iter().chain([self.1]).map(|x| x / norm).collect()
            };
            Ok(BuiltinEmbedder::new().embed(texts)?.into_iter().map(|vector| vector.map(widen)).collect())
        }
    }

    #[test]
    fn queries_are_measured_against_documents_and_not_against_one_another() {
        // As a model does that is told what a text is for: all its queries share a direction that its documents lack.
        let documents = BuiltinEmbedder::new().embed(&Gate::texts()).unwrap();
        let apart = |vector: &Vec<f32>, shared: f32| -> Vec<f32> {
            vector.iter().map(|x| x * (1.0 - shared * shared).sqrt()).chain([shared]).collect()
        };
        let each = |shared: f32| -> Vec<_> { documents.iter().map(|v| v.as_ref().map(|v| apart(v, shared))).collect() };
        let (queries, documents) = (each(0.8), each(0.0));
        let spread = Gate::measured(&queries, &documents).unwrap().spread;
        // Among queries alone it would be 0.64 and more.
        assert!((spread.related - 0.6 * Spread::BUILTIN.related).abs() < 0.01, "{spread:?}");
        assert!((spread.unrelated - 0.6 * Spread::BUILTIN.unrelated).abs() < 0.01, "{spread:?}");
    }

    #[test]
    fn an_embedder_whose_cosines_are_crowded_gets_a_gate_of_its_own_scale() {
        let identity = EmbedderIdentity { name: "crowded".into(), revision: "1".into(), dim: 257 };
        let gate = Gate::of(&Crowded(identity.clone(), 2.0)).unwrap();
        assert!(gate.spread.unrelated > 0.8, "{:?}", gate.spread);
        // (0.4 + 4) / 5: what the built-in would have called 0.4.
        assert!((gate.spread.to_builtin(0.88) - 0.4).abs() < 0.01);
        assert!(gate.read(Cosine(0.88), 0.5, ENOUGH, 100).passes());
        assert!(!gate.read(Cosine(0.82), 0.2, ENOUGH, 100).passes());
        assert!(matches!(Gate::of(&Crowded(identity, 100.0)), Err(EmbedError::BadAnswer(_))));
    }
}
