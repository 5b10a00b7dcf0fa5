//! Words a group of decisions as one precedent: the task's own words, and how often each label was right for them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    case::SituationHashes,
    disclosure::Disclosure,
    labels::TOOL_FIELD,
    shelf::View,
    tally::{Count, Tally},
};

const MAX_FIELDS: usize = 4;
const MAX_ANSWERS: usize = 3;
const MAX_EARLIER_ANSWERS: usize = 2;
/// The cases of a count that a run remembers.
const MAX_NAMED_CASES: usize = 5;

/// Some words of a task, and how often each answer was right in the earlier cases that share just those.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Precedent {
    /// The line that the agent was given.
    pub text: String,
    /// The answers that the line names, the likeliest of each field first.
    pub answers: Vec<CountedAnswer>,
}

/// One answer of a precedent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CountedAnswer {
    /// Its field in a record or a call. Empty for a whole answer.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub field: String,
    pub answer: String,
    /// The cases in which it was right.
    pub count: usize,
    /// The short ids of the latest five of those.
    pub cases: Vec<String>,
}

/// Builds the precedents of one reader.
pub(crate) struct Wording<'a> {
    pub view: &'a View<'a>,
    pub disclosure: Disclosure<'a>,
    pub reader: SituationHashes,
}

impl Wording<'_> {
    /// `None` if none of the answers may be shown.
    pub fn precedent(&mut self, words: &str, tallies: &[Tally<'_>]) -> Option<Precedent> {
        let mut answers = Vec::new();
        let mut parts = Vec::new();
        for tally in tallies {
            let is_only_tool = tally.field == TOOL_FIELD && self.view.field(TOOL_FIELD).distinct < 2;
            if parts.len() < MAX_FIELDS && !is_only_tool && !self.view.is_weak(tally.field) {
                parts.extend(self.field(tally, &mut answers));
            }
        }
        if parts.is_empty() {
            None
        } else {
            Some(Precedent { text: format!("{words}: {}", parts.join(" / ")), answers })
        }
    }

    fn field(&mut self, tally: &Tally<'_>, answers: &mut Vec<CountedAnswer>) -> Option<String> {
        let mut text = self.counts(&tally.recent, MAX_ANSWERS, tally.others, answers)?;
        if !tally.earlier.is_empty()
            && let Some(earlier) = self.counts(&tally.earlier, MAX_EARLIER_ANSWERS, 0, answers)
        {
            text = format!("changed to {text} (before that: {earlier})");
        }
        Some(if tally.field.is_empty() { text } else { format!("{} = {text}", tally.field) })
    }

    /// The first `limit` labels with their counts, and then the sum of all other answers. `None` if the likeliest
    /// answer is no label and outnumbers each of them, because the line would then point to a wrong one.
    fn counts(
        &mut self,
        counts: &[Count<'_>],
        limit: usize,
        mut others: usize,
        answers: &mut Vec<CountedAnswer>,
    ) -> Option<String> {
        if let Some((first, rest)) = counts.split_first()
            && rest.iter().all(|count| count.rows.len() < first.rows.len())
            && first.holds_for(self.reader)
            && !self.disclosure.allows(first)
        {
            return None;
        }
        let mut parts = Vec::new();
        for (rank, count) in counts.iter().enumerate() {
            // Deciding on each of many free answers would take long, and a rare label says little.
            if rank >= limit || !count.holds_for(self.reader) || !self.disclosure.allows(count) {
                others += count.rows.len();
                continue;
            }
            let label = count.label;
            let is_ambiguous = label.value.ends_with(char::is_numeric) || label.value.contains([';', ':']);
            let quote = if is_ambiguous { "\"" } else { "" };
            parts.push(format!("{quote}{}{quote} {}", label.value, count.rows.len()));
            answers.push(CountedAnswer {
                field: label.field.clone(),
                answer: label.value.clone(),
                count: count.rows.len(),
                cases: count.rows.iter().take(MAX_NAMED_CASES).map(|row| row.case().short()).collect(),
            });
        }
        if parts.is_empty() {
            return None;
        }
        if others > 0 {
            parts.push(format!("others {others}"));
        }
        Some(parts.join("; "))
    }
}
