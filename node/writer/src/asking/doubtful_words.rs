//! The question about the words for which some lines would wait. It shows only those lines, because sending the runs
//! again would double the cost of a call.

use std::collections::BTreeSet;

use folklore_model_jobs::{WHOLE, answer, quoted};
use folklore_privacy::{WordJudgement, placeholder};
use serde::Deserialize;

use crate::reflection::{MASK, Operation};

pub(super) struct DoubtfulWords {
    words: BTreeSet<String>,
    lines: String,
}

#[derive(Deserialize)]
struct Cleared {
    terms: Vec<String>,
}

impl DoubtfulWords {
    /// The question about some `words` of the `written` lessons. `None` if no answer could help a line.
    pub fn of(written: &[Operation], mut words: BTreeSet<String>, judgement: &WordJudgement) -> Option<Self> {
        // A word that was cleared and is still doubtful is a name, an id or a secret.
        words.retain(|word| word != MASK && !placeholder::occurs_in(word) && !judgement.clears(word));
        let mut lines = String::new();
        for operation in written {
            if let Operation::Write(note) = operation {
                let text = note.words();
                let doubtful = text.lines().filter(|line| words.iter().any(|word| line.contains(word)));
                lines.extend(doubtful.map(|line| quoted(line, WHOLE)));
            }
        }
        if lines.is_empty() { None } else { Some(Self { words, lines }) }
    }

    pub fn render(&self) -> String {
        let words: String = self.words.iter().map(|word| quoted(word, WHOLE)).collect();
        format!("LINES\n{}\nWORDS\n{words}\n", self.lines)
    }

    pub fn cleared_by(&self, text: &str) -> Vec<String> {
        let mut terms = answer::read::<Cleared>(text, "terms").map(|it| it.terms).unwrap_or_default();
        terms.retain(|term| self.words.contains(term));
        terms
    }
}
