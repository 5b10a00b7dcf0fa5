//! Chooses the system prompt that all arms share.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_api::{ApiError, ApiResult};
use folklore_formats::table::{CaseRow, is_comparable_answer};
use serde_json::{Map, Value};

use super::{
    cases::{Split, TestCase},
    wording::count,
};

/// The commonest labels that the default prompt lists.
const MAX_LABELS: usize = 500;
const MAX_LABEL_BYTES: usize = 200;
const MAX_FIELDS: usize = 50;
const OPENING: &str = "You decide one case of a team's work, as the team would.";

pub(super) struct SystemPrompt {
    /// The prompt of every case that has none of its own.
    pub shared: String,
    source: Source,
}

enum Source {
    File,
    Rows,
    Default { labels: usize },
}

impl SystemPrompt {
    /// Only the training cases shape the shared prompt, because the writer reads it.
    pub fn choose(file: Option<&Path>, split: &Split) -> ApiResult<Self> {
        if let Some(file) = file {
            let refused = |reason: &str| ApiError::bad_request(format!("--system {}: {reason}", file.display()));
            let shared = folklore_os::text::read_to_string(file).map_err(|error| refused(&error.to_string()))?;
            if shared.trim().is_empty() {
                return Err(refused("the file is empty"));
            }
            return Ok(Self { shared, source: Source::File });
        }
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for prompt in split.training.iter().filter_map(|row| row.system_prompt.as_deref()) {
            *counts.entry(prompt).or_default() += 1;
        }
        match counts.into_iter().max_by_key(|(_, count)| *count) {
            Some((commonest, _)) => Ok(Self { shared: commonest.to_owned(), source: Source::Rows }),
            None => Ok(Self::for_answers(&split.training_answers())),
        }
    }

    /// Says what form an answer has. Otherwise the arm without memory would fail for not knowing the labels.
    fn for_answers(answers: &[(&str, usize)]) -> Self {
        let mut labels = Vec::new();
        let instruction = if let Some(fields) = json_fields(answers) {
            format!("Reply with a JSON object alone. Its fields are: {}.", fields.join(", "))
        } else if are_labels(answers) {
            labels.extend(answers.iter().take(MAX_LABELS).map(|(label, _)| on_one_line(label)));
            labels.sort_unstable();
            labels.dedup();
            format!("Reply with one of these labels alone, exactly as it is written:\n\n{}", labels.join("\n"))
        } else {
            "Reply with the answer alone, without an explanation.".to_owned()
        };
        Self { shared: format!("{OPENING} {instruction}\n"), source: Source::Default { labels: labels.len() } }
    }

    pub fn is_from_rows(&self) -> bool {
        matches!(self.source, Source::Rows)
    }

    pub fn of<'a>(&'a self, case: &'a TestCase) -> &'a str {
        match (&self.source, &case.system_prompt) {
            (Source::File, _) | (_, None) => &self.shared,
            (_, Some(own)) => own,
        }
    }

    /// The prompt with which a site imports a training case.
    pub fn of_older<'a>(&'a self, row: &'a CaseRow) -> &'a str {
        if self.is_from_rows() { row.system_prompt.as_deref().unwrap_or_default() } else { &self.shared }
    }

    pub fn describe(&self, copy: &Path) -> String {
        let copy = copy.display();
        let default = |detail: &str| {
            format!("The system prompt is a default{detail}; --system FILE gives your agent's. It is in {copy}")
        };
        match self.source {
            Source::File => "The system prompt is the one from --system.".to_owned(),
            Source::Rows => format!("Each case has the system prompt of its row. The commonest is in {copy}"),
            Source::Default { labels: 0 } => default(""),
            Source::Default { labels } => default(&format!(" with the older cases' {}", count(labels, "label"))),
        }
    }
}

/// Whether the answers are short, and at least half of the cases have one that recurs.
pub(super) fn are_labels(answers: &[(&str, usize)]) -> bool {
    // A cell may have a line break inside its label.
    let is_short = |answer: &str| {
        answer.len() <= MAX_LABEL_BYTES && (!answer.contains('\n') || is_comparable_answer(&on_one_line(answer)))
    };
    let cases: usize = answers.iter().map(|(_, count)| count).sum();
    let recurring: usize = answers.iter().map(|(_, count)| *count).filter(|count| *count > 1).sum();
    answers.iter().all(|(answer, _)| is_short(answer)) && 2 * recurring >= cases
}

fn on_one_line(label: &str) -> String {
    label.lines().map(str::trim).collect::<Vec<_>>().join(" ")
}

/// `None` unless all answers are JSON objects with a few fields between them.
fn json_fields(answers: &[(&str, usize)]) -> Option<Vec<String>> {
    let mut fields = BTreeSet::new();
    for (answer, _) in answers {
        let object: Map<String, Value> = serde_json::from_str(answer).ok()?;
        fields.extend(object.into_iter().map(|(name, _)| name));
    }
    (1..=MAX_FIELDS).contains(&fields.len()).then(|| fields.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::SystemPrompt;

    #[test]
    fn the_default_prompt_gives_the_form_of_the_answers() {
        let prompt = |answers: &[(&str, usize)]| SystemPrompt::for_answers(answers).shared;
        assert!(prompt(&[("Rent", 5), ("Fees", 1)]).ends_with("written:\n\nFees\nRent\n"));
        assert!(prompt(&[(r#"{"desk": 1}"#, 5), (r#"{"due": 2}"#, 1)]).ends_with("fields are: desk, due.\n"));
        assert!(prompt(&[("12", 1), ("40", 1)]).ends_with("without an explanation.\n"));
    }
}
