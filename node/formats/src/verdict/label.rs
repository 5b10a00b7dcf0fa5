//! A verdict as a cell or a field states it.

use folklore_store::run::RunStatus;
use serde_json::Value;

use super::{from_reward, read_verdict};
use crate::error::TableError;

const MISSING_WORDS: [&str; 9] = ["", "-", "na", "n/a", "#n/a", "nan", "none", "null", "unknown"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Label {
    pub status: RunStatus,
    pub reward_milli: Option<i32>,
    pub reason: Option<String>,
}

impl Label {
    pub(crate) fn new(status: RunStatus) -> Self {
        Self { status, reward_milli: None, reason: None }
    }

    pub(crate) fn pass_or_fail(is_pass: bool) -> Self {
        Self::new(if is_pass { RunStatus::Success } else { RunStatus::Failure })
    }

    /// Parses a Boolean, a reward or a word. `None` for a missing value.
    pub(crate) fn parse(value: &Value) -> Result<Option<Self>, TableError> {
        let text = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_lowercase());
        if let Some((is_pass, _)) = read_verdict(&text) {
            return Ok(Some(Self::pass_or_fail(is_pass)));
        }
        if text == "partial" {
            return Ok(Some(Self::new(RunStatus::Partial)));
        }
        if MISSING_WORDS.contains(&text.as_str()) {
            return Ok(None);
        }
        let (number, scale) = text.strip_suffix('%').map_or((&*text, 1.0), |number| (number.trim(), 100.0));
        let reward = number.replace(',', ".").parse::<f64>().ok().and_then(|number| from_reward(number / scale));
        let (status, milli) = reward.ok_or(TableError::BadVerdict(text))?;
        Ok(Some(Self { reward_milli: Some(milli), ..Self::new(status) }))
    }
}
