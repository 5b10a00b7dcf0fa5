//! Counts, per project, the conversations in which each error occurred, and the requests for a lesson about it.
//!
//! It also binds an error to a lesson that has helped with it but lacks its tag. The file holds tags, ids and numbers
//! but no text, and later conversations restore what it loses, so it is saved in the background.

use std::{cmp::Reverse, collections::BTreeMap, path::PathBuf};

use folklore_config::private_files::FileError;
use folklore_protocol::LessonId;
use serde::{Deserialize, Serialize};

use crate::counts_file::{CountsFile, short_hash};

const MAX_ERRORS: usize = 8_192;
/// Conversations that are remembered per error, so that interleaved ones count once each.
const RECENT_CONVERSATIONS: usize = 8;
/// Conversations with an error that pass after its first unanswered request. Each further one doubles this.
const BACK_OFF: u32 = 3;
/// The weight of returns at which a lesson is first revised. Each revision doubles it.
const RETURNS_FOR_REVISION: u32 = 6;
/// The weight of one return, in the unit of the stored counts.
const RETURN_WEIGHT: u32 = 2;

/// What is known about one error in one project.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Recurrence {
    pub conversations: u32,
    /// The latest episode about it.
    pub episode: Option<String>,
    /// The lesson that last helped at this error, if that lacks the error's tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bound: Option<LessonId>,
    /// Whether it has turned out to be a slip or a task's own bug.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_dismissed: bool,
    last_ms: u64,
    /// Hashes of the latest conversations that had it.
    recent: Vec<String>,
    /// The requests for a lesson since the last answer.
    unanswered: u32,
    /// No request is made until `conversations` exceeds this.
    quiet_until: u32,
    /// The weight of its returns. A return is a conversation in which something other than the lesson's fix cured it.
    returns: u32,
    /// The value of `conversations` at the latest return.
    returned_in: u32,
    revisions: u32,
}

impl Recurrence {
    /// Counts a conversation and returns the new total, or `None` if the conversation was counted before.
    pub fn occur(&mut self, conversation: &str, now_ms: u64) -> Option<u32> {
        self.last_ms = now_ms;
        if self.recent.contains(&short_hash(conversation)) {
            return None;
        }
        self.recent.insert(0, short_hash(conversation));
        self.recent.truncate(RECENT_CONVERSATIONS);
        self.conversations = self.conversations.saturating_add(1);
        Some(self.conversations)
    }

    /// Whether other conversations had this error, and `conversation` has not yet.
    pub fn is_repeated_by(&self, conversation: &str) -> bool {
        self.conversations > 0 && !self.recent.contains(&short_hash(conversation))
    }

    /// Notes that its lesson's fix cured the error, which outweighs the earlier returns.
    pub fn fix_worked(&mut self) {
        self.returns = 0;
    }

    pub fn may_ask(&self) -> bool {
        self.quiet_until == 0 || self.conversations > self.quiet_until
    }

    pub fn asked(&mut self) {
        self.quiet_until = self.conversations.saturating_add(BACK_OFF << self.unanswered.min(16));
        self.unanswered += 1;
    }

    pub fn answered(&mut self) {
        self.revisions += u32::from(self.returns > 0);
        self.unanswered = 0;
        self.quiet_until = 0;
        self.returns = 0;
        self.returned_in = self.conversations;
    }

    /// Notes that something other than its lesson's fix cured the error. Returns whether that calls for a revision.
    pub fn returned(&mut self) -> bool {
        if self.returned_in != self.conversations {
            self.returned_in = self.conversations;
            self.returns = self.returns.saturating_add(RETURN_WEIGHT);
        }
        self.returns >= RETURNS_FOR_REVISION << self.revisions.min(16)
    }
}

/// By project tag, then by error tag.
type Projects = BTreeMap<String, BTreeMap<String, Recurrence>>;

pub struct ErrorHistory(CountsFile<Projects>);

impl ErrorHistory {
    /// An unreadable file restarts the counts from zero.
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    pub fn get(&self, project: &str, error: &str) -> Recurrence {
        self.0.read(|projects| projects.get(project).and_then(|errors| errors.get(error)).cloned().unwrap_or_default())
    }

    /// The number of conversations in a project that had the error with this tag.
    pub fn conversations(&self, project: &str, error: &str) -> u32 {
        self.get(project, error).conversations
    }

    pub fn update<T>(&self, project: &str, error: &str, change: impl FnOnce(&mut Recurrence) -> T) -> T {
        self.0.update(|projects| {
            if projects.values().map(BTreeMap::len).sum::<usize>() >= MAX_ERRORS {
                evict(projects);
            }
            change(projects.entry(project.to_owned()).or_default().entry(error.to_owned()).or_default())
        })
    }

    /// A project's error tags with their conversations, most frequent first, then most recent.
    pub fn ranking(&self, project: &str) -> Vec<(String, u32)> {
        self.0.read(|projects| {
            let mut errors: Vec<_> = projects.get(project).into_iter().flatten().collect();
            errors.sort_by_key(|(_, seen)| Reverse((seen.conversations, seen.last_ms)));
            errors.into_iter().map(|(tag, seen)| (tag.clone(), seen.conversations)).collect()
        })
    }

    /// The lessons that are bound to the errors `tags` in one of `projects`, or in any project if there is none.
    pub fn bound_to(&self, projects: &[String], tags: &[String]) -> Vec<LessonId> {
        self.0.read(|all| {
            let chosen = all.iter().filter(|(project, _)| projects.is_empty() || projects.contains(project));
            chosen.flat_map(|(_, errors)| tags.iter().filter_map(|tag| errors.get(tag)?.bound)).collect()
        })
    }

    /// A project's bound lessons, each with the conversations of its errors, most frequent first.
    pub fn bound_in(&self, project: &str) -> Vec<(LessonId, u32)> {
        let mut costs: BTreeMap<LessonId, u32> = BTreeMap::new();
        self.0.read(|projects| {
            for seen in projects.get(project).into_iter().flat_map(BTreeMap::values) {
                if let Some(id) = seen.bound {
                    let cost = costs.entry(id).or_default();
                    *cost = cost.saturating_add(seen.conversations);
                }
            }
        });
        let mut costs = Vec::from_iter(costs);
        costs.sort_by_key(|(_, cost)| Reverse(*cost));
        costs
    }

    /// Writes the counts if they have changed.
    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

/// Drops an eighth of the errors: those that never recurred and have no bound lesson first, and the oldest first.
fn evict(projects: &mut Projects) {
    let worth = |seen: &Recurrence| (seen.conversations > 1 || seen.bound.is_some(), seen.last_ms);
    let mut all: Vec<_> = projects.values().flat_map(BTreeMap::values).map(worth).collect();
    let (_, limit, _) = all.select_nth_unstable(MAX_ERRORS / 8);
    for errors in projects.values_mut() {
        errors.retain(|_, seen| worth(seen) > *limit);
    }
    projects.retain(|_, errors| !errors.is_empty());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interleaved_conversations_count_once_each() {
        let mut seen = Recurrence::default();
        assert_eq!(["a", "b", "a", "c", "b"].map(|id| seen.occur(id, 0)), [Some(1), Some(2), None, Some(3), None]);
        assert_eq!(["a", "d"].map(|id| seen.is_repeated_by(id)), [false, true]);
    }

    #[test]
    fn each_unanswered_request_doubles_the_pause_until_an_answer_comes() {
        let mut seen = Recurrence::default();
        let mut asked_in = Vec::new();
        for conversation in 1..=30 {
            seen.occur(&conversation.to_string(), 0);
            if seen.may_ask() {
                seen.asked();
                asked_in.push(conversation);
            }
        }
        assert_eq!(asked_in, [1, 5, 12, 25]);
        seen.answered();
        assert!(seen.may_ask());
    }

    #[test]
    fn each_revision_takes_twice_as_many_returns() {
        let mut seen = Recurrence::default();
        let mut revised_in = Vec::new();
        for conversation in 1..=25 {
            seen.occur(&conversation.to_string(), 0);
            // A second return in the same conversation does not count.
            seen.returned();
            if seen.returned() {
                seen.answered();
                revised_in.push(conversation);
            }
        }
        assert_eq!(revised_in, [3, 9, 21]);
    }
}
