//! Searches the text of finished runs. There is no index of that text, so erasing a run leaves nothing behind.
//!
//! A request reads runs for a short time, and the next one goes on from there.

use std::{collections::HashMap, sync::Arc};

use folklore_api::{ApiError, ApiResult};
use folklore_store::{memo::Memo, run::Run};
use parking_lot::Mutex;

const MAX_TEXT_BYTES: usize = 256;
/// The searches whose progress is kept.
const MAX_SEARCHES: usize = 8;
/// The progress of a search starts afresh at this size, which is more than the index has rows.
const MAX_SEARCHED_RUNS: usize = 100_000;

/// In lower case. A text matches if it contains all of them.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Words(Vec<String>);

impl Words {
    /// `None` for a blank text.
    pub fn parse(text: &str) -> ApiResult<Option<Self>> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(ApiError::bad_request(format!("search for at most {MAX_TEXT_BYTES} bytes of text")));
        }
        let words: Vec<String> = text.split_whitespace().map(str::to_lowercase).collect();
        Ok(if words.is_empty() { None } else { Some(Self(words)) })
    }

    pub fn are_in(&self, texts: &[&str]) -> bool {
        let text = texts.join("\n").to_lowercase();
        self.0.iter().all(|word| text.contains(word.as_str()))
    }

    /// Those that `text` lacks.
    pub fn missing_in(&self, text: &str) -> Self {
        let text = text.to_lowercase();
        Self(self.0.iter().filter(|word| !text.contains(word.as_str())).cloned().collect())
    }

    /// `more` are further texts of the run.
    pub fn are_in_run(&self, run: &Run, more: &[&str]) -> bool {
        let mut texts = vec![run.task.as_str()];
        texts.extend_from_slice(more);
        for step in &run.steps {
            texts.extend([step.think.as_str(), step.action.as_str(), step.observation.as_str()]);
        }
        self.are_in(&texts)
    }

    /// False only if the strings in `json` cannot match. This is much cheaper than parsing it.
    pub fn may_be_in_json(&self, json: &str) -> bool {
        let json = json.to_lowercase();
        self.0.iter().flat_map(|word| word.split(['"', '\\'])).all(|part| json.contains(part))
    }
}

/// What a caller may read beyond the list of runs. A search must not reveal more.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Readable {
    pub recorded_runs: bool,
    pub conversations: bool,
}

/// What a search looks for.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Sought {
    /// In a run's text and its feedback.
    Anywhere(Words),
    /// In the feedback of a run that has some.
    InFeedback(Words),
}

#[derive(Default)]
pub(super) struct Progress {
    /// Whether each run that was read has matched, by a hash of its id, time and outcome.
    pub matched: HashMap<u64, bool>,
    pub is_complete: bool,
    /// The count of changes to feedback when the search began.
    feedback_changes: u64,
}

impl Progress {
    /// Forgets the results if feedback has changed since. An unfinished search goes on, or it might never end.
    pub fn restart_if_outdated(&mut self, feedback_changes: u64) {
        let is_outdated = self.is_complete && self.feedback_changes != feedback_changes;
        if is_outdated || self.matched.is_empty() || self.matched.len() > MAX_SEARCHED_RUNS {
            *self = Self { feedback_changes, ..Self::default() };
        }
    }
}

pub(crate) struct RunSearches(Memo<(Sought, Readable), Arc<Mutex<Progress>>>);

impl Default for RunSearches {
    fn default() -> Self {
        Self(Memo::new(MAX_SEARCHES))
    }
}

impl RunSearches {
    pub(super) fn progress(&self, sought: &Sought, readable: Readable) -> Arc<Mutex<Progress>> {
        self.0.get_or_compute((sought.clone(), readable), Arc::default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_words_must_occur_in_any_case_and_json_escapes_hide_none() {
        let text = "Größe: {\"order\":7} in C:\\Temp";
        let json = serde_json::json!(text).to_string();
        for (query, expected) in [("temp GRÖßE", true), ("\"order\":7", true), ("c:\\temp", true), ("order 8", false)]
        {
            let words = Words::parse(query).unwrap().unwrap();
            assert_eq!([words.are_in(&[text]), words.may_be_in_json(&json)], [expected; 2], "{query}");
        }
        assert!(Words::parse(" ").unwrap().is_none());
        assert!(Words::parse(&"a".repeat(MAX_TEXT_BYTES + 1)).is_err());
    }
}
