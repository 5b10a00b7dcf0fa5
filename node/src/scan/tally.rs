//! Adds up the failures of a project.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap, HashSet},
};

use folklore_store::run::Run;
use serde::Serialize;

use super::failures::{Description, FileFailures, Kind, MAX_ERRORS};
use crate::{
    api::KnownFix,
    induction::config::DEFAULT_PROMPT_BYTES,
    reflections::{is_unattended, transcript_of},
};

#[derive(Default)]
pub(crate) struct Tally {
    conversations: HashSet<u64>,
    pub calls: u64,
    cost: Cost,
    errors: HashMap<u64, Occurrences>,
}

struct Occurrences {
    tag: String,
    description: Description,
    count: u64,
    steps: u64,
    conversations: BTreeSet<u64>,
}

/// An error that occurred more than once.
#[derive(Serialize)]
pub(crate) struct RecurringError {
    /// Without the paths, numbers and names that differ between occurrences.
    pub error: String,
    /// One occurrence, as the tool printed it.
    pub example: String,
    pub tag: String,
    pub kind: Kind,
    pub count: u64,
    pub conversations: u64,
    pub steps: u64,
    /// Whether a conversation shows how to get past it, or `lesson` does.
    pub fix_known: bool,
    /// The lesson that agents are given for it already.
    pub lesson: Option<KnownFix>,
}

/// What reflection is estimated to use.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Cost {
    pub calls: u64,
    /// The tokens of the prompts.
    pub tokens: u64,
}

impl Cost {
    pub(super) fn of(run: &Run) -> Self {
        let transcript = transcript_of(run);
        if transcript.is_trivial(is_unattended(run)) {
            return Self::default();
        }
        let parts = transcript.parts(DEFAULT_PROMPT_BYTES);
        parts.iter().map(|part| Self { calls: 1, tokens: part.estimated_tokens(DEFAULT_PROMPT_BYTES) }).sum()
    }
}

impl std::iter::Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(costs: I) -> Self {
        costs.fold(Self::default(), |sum, it| Self { calls: sum.calls + it.calls, tokens: sum.tokens + it.tokens })
    }
}

impl Tally {
    /// Adds the calls that are not yet among the `counted` ones.
    pub(super) fn add(&mut self, file: FileFailures, counted: &mut HashSet<u64>) {
        for (key, (tag, description)) in file.errors {
            if let Some(Occurrences { description: known, .. }) = self.errors.get_mut(&key) {
                known.kind = known.kind.min(description.kind);
                known.has_episode |= description.has_episode;
                known.is_clear |= description.is_clear;
            } else if self.errors.len() < MAX_ERRORS {
                self.errors
                    .insert(key, Occurrences { tag, description, count: 0, steps: 0, conversations: BTreeSet::new() });
            }
        }
        for run in file.runs {
            let is_new: Vec<bool> = run.calls.iter().map(|call| counted.insert(*call)).collect();
            self.calls += is_new.iter().filter(|is_new| **is_new).count() as u64;
            self.conversations.insert(run.conversation);
            self.cost = [self.cost, run.cost].into_iter().sum();
            for failure in run.failures.iter().filter(|failure| is_new[failure.call]) {
                let Some(error) = self.errors.get_mut(&failure.error) else { continue };
                error.count += 1;
                error.steps += failure.steps;
                error.conversations.insert(run.conversation);
            }
        }
    }

    pub fn conversations(&self) -> u64 {
        self.conversations.len() as u64
    }

    /// The most frequent first.
    pub fn recurring(&self) -> Vec<RecurringError> {
        let mut recurring: Vec<_> = self.errors.values().filter(|error| error.count > 1).collect();
        recurring.sort_by_key(|it| (Reverse((it.count, it.conversations.len(), it.steps)), &it.tag));
        let describe = |Occurrences { tag, description, count, steps, conversations }: &Occurrences| RecurringError {
            error: description.text.clone(),
            example: description.example.clone(),
            tag: tag.clone(),
            // Code that ran without an edit was not at fault.
            kind: if description.kind == Kind::Code && description.is_clear { Kind::Pitfall } else { description.kind },
            count: *count,
            conversations: conversations.len() as u64,
            steps: *steps,
            fix_known: description.has_episode,
            lesson: None,
        };
        recurring.into_iter().map(describe).collect()
    }

    /// One call for each conversation that is not trivial, and more for a long one.
    pub fn author_cost(&self) -> Cost {
        self.cost
    }
}
