//! Orders candidate examples for a situation. Scores depend only on the candidates' texts, so every site agrees.

use std::collections::BTreeMap;

use super::{Example, Situation, SituationKey, Template};
use crate::search::embed::{BuiltinEmbedder, Embedder};

/// The built-in embedder's share of the similarity of two texts. Shared letters have the rest.
const MEANING_WEIGHT: f32 = 0.7;
/// The shares of a step's score. The latest action weighs three times as much as the one before it.
const PROMPT_WEIGHT: f32 = 0.5;
const ACTION_WEIGHTS: [f32; 2] = [0.375, 0.125];
/// The prompt's weight if only one of two situations has actions.
const MIXED_WEIGHT: f32 = 0.75;
/// If the nearest example scores less, the situation is of another kind of work.
const MIN_BEST_SCORE: f32 = 0.28;
const MIN_SCORE: f32 = 0.2;
/// A run gets each example once, so a step does not use up those that are this far behind its nearest.
const MAX_STEP_LAG: f32 = 0.2;
/// The re-ranker's share of the similarity of two prompts.
const MODEL_WEIGHT: f32 = 0.6;
/// Its cosines lie this many times closer together than the built-in similarities.
const MODEL_SCALE: f32 = 2.5;
/// The most that an example gains because its neighbours have the same answer.
const VOTE_WEIGHT: f32 = 0.1;
/// A neighbour's vote falls by a factor of e with each such distance from the nearest. A wider range withstands
/// more wrong grades, and a narrower one tells similar labels apart.
const VOTE_RANGE: f32 = 0.08;

struct Features {
    /// `None` in a language that the embedder does not know.
    vector: Option<Vec<f32>>,
    /// Each sequence of four bytes in the lower-case words, sorted.
    grams: Vec<u32>,
}

impl Features {
    fn of(text: &str) -> Self {
        let lower = text.to_lowercase();
        let words: Vec<&str> = lower.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
        let plain = format!(" {} ", words.join(" "));
        let mut grams: Vec<u32> =
            plain.as_bytes().windows(4).map(|it| u32::from_le_bytes([it[0], it[1], it[2], it[3]])).collect();
        grams.sort_unstable();
        grams.dedup();
        let vector = BuiltinEmbedder::new().embed(&[text]).ok().and_then(|mut vectors| vectors.pop()?);
        Self { vector, grams }
    }

    fn similarity(&self, text: &str) -> f32 {
        let other = Self::of(text);
        let shared = self.grams.iter().filter(|gram| other.grams.binary_search(gram).is_ok()).count();
        let letters = shared as f32 / ((self.grams.len() * other.grams.len()).max(1) as f32).sqrt();
        let Some((own, other)) = self.vector.as_ref().zip(other.vector) else { return letters };
        let meaning: f32 = own.iter().zip(other).map(|(a, b)| a * b).sum();
        MEANING_WEIGHT * meaning + (1.0 - MEANING_WEIGHT) * letters
    }
}

struct Scored {
    /// The position among the candidates.
    at: usize,
    prompt_similarity: f32,
    prompt_weight: f32,
    /// What the actions add to the score.
    actions: f32,
}

impl Scored {
    fn score(&self) -> f32 {
        self.prompt_weight * self.prompt_similarity + self.actions
    }
}

/// The candidates that are near enough to a situation.
pub(crate) struct Ranking<'a> {
    candidates: &'a [&'a Example],
    scored: Vec<Scored>,
}

impl<'a> Ranking<'a> {
    pub fn new(situation: &Situation, template: &Template, candidates: &'a [&'a Example]) -> Self {
        let mut scored = score(situation, template, candidates);
        if scored.is_empty() && template.may_hold_subject(&situation.prompt) {
            scored = score(situation, &Template::default(), candidates);
        }
        Self { candidates, scored }
    }

    pub fn has_choice(&self) -> bool {
        self.scored.len() > 1
    }

    /// Blends in a re-ranker's cosine of each candidate. The mean score stays, so a candidate without one competes too.
    pub fn rescore(&mut self, cosines: &[Option<f32>]) {
        let differences: Vec<Option<f32>> =
            self.scored.iter().map(|it| Some(MODEL_SCALE * cosines[it.at]? - it.prompt_similarity)).collect();
        let known = differences.iter().flatten();
        let mean = known.clone().sum::<f32>() / known.count().max(1) as f32;
        for (scored, difference) in self.scored.iter_mut().zip(differences) {
            scored.prompt_similarity += difference.map_or(0.0, |it| MODEL_WEIGHT * (it - mean));
        }
    }

    /// The candidates' positions and scores. The first has the answer to the situation `key` itself, or else the answer
    /// with the most votes. The others follow by their scores, so that the reader sees the alternatives too.
    pub fn order(&self, key: SituationKey) -> Vec<(usize, f32)> {
        let best = best_score(&self.scored);
        let answer = |at: usize| self.candidates[at].answer_text();
        let mut votes: BTreeMap<&str, f32> = BTreeMap::new();
        for scored in &self.scored {
            *votes.entry(answer(scored.at)).or_default() += ((scored.score() - best) / VOTE_RANGE).exp();
        }
        let total: f32 = votes.values().sum();
        let score = |it: &Scored| {
            let agreement = VOTE_WEIGHT * votes[answer(it.at)] / total;
            if self.candidates[it.at].key == key { f32::INFINITY } else { it.score() + agreement }
        };
        let mut ranked = Vec::from_iter(self.scored.iter().map(|it| (it.at, score(it))));
        ranked.sort_by(|a, b| b.1.total_cmp(&a.1));
        let most = votes.values().copied().fold(0.0, f32::max);
        if let Some(leader) = ranked.iter().position(|(at, score)| score.is_infinite() || votes[answer(*at)] == most) {
            ranked[..=leader].rotate_right(1);
        }
        ranked
    }
}

fn score(situation: &Situation, template: &Template, candidates: &[&Example]) -> Vec<Scored> {
    let prompt = Features::of(&template.strip(&situation.prompt));
    let own_actions = [0, 1].map(|age| situation.action(age).map(Features::of));
    let mut scored = Vec::new();
    for (at, Example { situation: other, .. }) in candidates.iter().copied().enumerate() {
        let compare = |age: usize| Some(own_actions[age].as_ref()?.similarity(other.action(age)?));
        let is_as_long = situation.actions.len() == other.actions.len();
        let (prompt_weight, actions) = match compare(0) {
            Some(latest) => {
                let earlier = compare(1).unwrap_or(if is_as_long { latest } else { 0.0 });
                (PROMPT_WEIGHT, ACTION_WEIGHTS[0] * latest + ACTION_WEIGHTS[1] * earlier)
            }
            None if is_as_long => (1.0, 0.0),
            None => (MIXED_WEIGHT, 0.0),
        };
        let prompt_similarity = prompt.similarity(&template.strip(&other.prompt));
        scored.push(Scored { at, prompt_similarity, prompt_weight, actions });
    }
    let best = best_score(&scored);
    let floor = if situation.actions.is_empty() { MIN_SCORE } else { MIN_SCORE.max(best - MAX_STEP_LAG) };
    scored.retain(|it| best >= MIN_BEST_SCORE && it.score() >= floor);
    scored
}

fn best_score(scored: &[Scored]) -> f32 {
    scored.iter().map(Scored::score).fold(0.0, f32::max)
}
