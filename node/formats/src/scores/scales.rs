//! Reads a score's value as a verdict. A number can be read only beside the other values of its name: a 1 is a pass
//! among zeros and ones, and the worst mark among twos and fives.

use std::collections::BTreeMap;

use folklore_store::run::RunStatus;
use serde_json::Value;

use super::{Meaning, Score};
use crate::{
    json::same_name,
    verdict::{Clarity, Label, from_reward, read_verdict},
};

const MAX_NAMES: usize = 1_024;
const PARTIAL: [&str; 3] = ["partial", "partially correct", "partly correct"];

/// What the numbers under one name have been, from the narrowest range to the widest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Scale {
    #[default]
    ZeroToOne,
    /// Thumbs, as -1 and 1.
    Signed,
    Unknown,
}

/// Why a value is no verdict.
#[derive(Debug, Clone, Copy)]
pub(super) enum Unclear {
    /// The name has numbers above 1, so a 1 that was read without knowing that may be no pass.
    WideScale,
    Scale,
    Word,
}

/// The scales of a file's scores, by name.
#[derive(Debug, Default)]
pub(crate) struct Scales(BTreeMap<String, Scale>);

impl Scales {
    pub(crate) fn observe(&mut self, scores: &[Score]) {
        for score in scores.iter().filter(|score| score.meaning.is_grade()) {
            let scale = Scale::of(score);
            if scale > self.of(score) && self.0.len() < MAX_NAMES {
                self.0.insert(score.name.clone(), scale);
            }
        }
    }

    fn of(&self, score: &Score) -> Scale {
        self.0.get(&score.name).copied().unwrap_or_default()
    }

    pub(super) fn read(&self, score: &Score) -> Result<Label, Unclear> {
        let Some(number) = number(&score.value) else { return read_word(score) };
        let is_one = number == 1.0;
        match (score.meaning, self.of(score).max(Scale::of(score))) {
            (Meaning::Verdict, Scale::ZeroToOne) => {
                let (status, milli) = from_reward(number).ok_or(Unclear::Scale)?;
                Ok(Label { reward_milli: Some(milli), ..Label::new(status) })
            }
            (Meaning::Objection, Scale::ZeroToOne) if is_one || number == 0.0 => Ok(Label::pass_or_fail(!is_one)),
            (Meaning::Opinion, Scale::ZeroToOne) if is_one || number == 0.0 => Ok(Label::pass_or_fail(is_one)),
            (Meaning::Opinion | Meaning::Rating, Scale::Signed) if is_one || number == -1.0 => {
                Ok(Label::pass_or_fail(is_one))
            }
            (Meaning::Verdict | Meaning::Opinion, Scale::Unknown) => Err(Unclear::WideScale),
            _ => Err(Unclear::Scale),
        }
    }
}

impl Scale {
    fn of(score: &Score) -> Self {
        match number(&score.value) {
            Some(-1.0) => Self::Signed,
            Some(number) if from_reward(number).is_none() => Self::Unknown,
            _ => Self::ZeroToOne,
        }
    }
}

fn read_word(score: &Score) -> Result<Label, Unclear> {
    let text = score.text();
    if score.meaning != Meaning::Objection && PARTIAL.iter().any(|word| same_name(&text, word)) {
        return Ok(Label::new(RunStatus::Partial));
    }
    let (is_pass, clarity) = read_verdict(&text).ok_or(Unclear::Word)?;
    let is_reply = clarity == Clarity::Reply || same_name(&text, "true") || same_name(&text, "false");
    match score.meaning {
        Meaning::Objection if is_reply => Ok(Label::pass_or_fail(!is_pass)),
        Meaning::Objection => Err(Unclear::Word),
        _ => Ok(Label::pass_or_fail(is_pass)),
    }
}

fn number(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())
}
