//! Counts the passes in a row whose answer differs from a situation's current example. A restart forgets them.

use std::collections::HashMap;

use folklore_store::example::{Example, SituationKey};

const MAX_STREAKS: usize = 16_384;

/// For each situation, the answer that has lately differed from the current one, and in how many passes in a row.
#[derive(Default)]
pub(crate) struct Streaks(HashMap<SituationKey, (blake3::Hash, u32)>);

impl Streaks {
    pub fn end(&mut self, key: SituationKey) {
        self.0.remove(&key);
    }

    /// Returns the length of the streak.
    pub fn add(&mut self, example: &Example) -> u32 {
        if self.0.len() >= MAX_STREAKS {
            self.0.clear();
        }
        let answer = blake3::hash(example.answer_text().as_bytes());
        let before = self.0.get(&example.key).filter(|(other, _)| *other == answer).map_or(0, |(_, passes)| *passes);
        self.0.insert(example.key, (answer, before + 1));
        before + 1
    }
}
