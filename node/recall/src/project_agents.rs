//! Remembers which agents have worked in each project at this site, to tell whose an unassigned rule is.
//!
//! A table that was imported without a system prompt names no agent, and neither do its rules.

use std::{collections::BTreeMap, path::PathBuf, slice};

use folklore_config::private_files::FileError;
use folklore_stats::{CountsFile, short_hash};
use folklore_store::example::agent::may_be_same;
use serde::{Deserialize, Serialize};

const MAX_PROJECTS: usize = 256;
const MAX_AGENTS_PER_PROJECT: usize = 16;
/// An agent's work is noted this seldom, so that most tasks leave the file as it is.
const USE_INTERVAL_MS: u64 = 3_600_000;
/// An agent that has had no task for a week has left its project, as after a rewrite of its whole system prompt.
const MAX_IDLE_MS: u64 = 7 * 24 * 3_600_000;

#[derive(Clone, Serialize, Deserialize)]
struct Agent {
    /// Its [work tag](crate::kind_of_work).
    tag: String,
    first_ms: u64,
    used_ms: u64,
}

impl Agent {
    fn has_any(&self, work: &[String]) -> bool {
        may_be_same(slice::from_ref(&self.tag), work)
    }
}

/// The agents of each project in the order of their first tasks, by a hash of the project's tag.
pub struct ProjectAgents(CountsFile<BTreeMap<String, Vec<Agent>>>);

impl ProjectAgents {
    pub(crate) fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// Notes a task of the agent with the tags `work`.
    pub(crate) fn note(&self, project: &str, work: &[String], now_ms: u64) {
        let Some(tag) = work.first() else { return };
        let key = short_hash(project);
        let is_current = |it: &Agent| it.has_any(work) && now_ms.saturating_sub(it.used_ms) < USE_INTERVAL_MS;
        if self.0.read(|projects| projects.get(&key).is_some_and(|agents| agents.iter().any(is_current))) {
            return;
        }
        self.0.update(|projects| {
            let agents = projects.entry(key).or_default();
            match agents.iter().position(|it| it.has_any(work)) {
                Some(at) => agents[at].used_ms = now_ms,
                None => agents.push(Agent { tag: tag.clone(), first_ms: now_ms, used_ms: now_ms }),
            }
            if agents.len() > MAX_AGENTS_PER_PROJECT {
                // Prompts that differ with every task must not displace the project's earliest agents.
                let idle = agents.iter().position(|it| now_ms.saturating_sub(it.used_ms) > MAX_IDLE_MS);
                agents.remove(idle.unwrap_or(MAX_AGENTS_PER_PROJECT - 1));
            }
            if projects.len() > MAX_PROJECTS {
                let unused = projects.iter().min_by_key(|(_, agents)| agents.iter().map(|it| it.used_ms).max());
                if let Some(key) = unused.map(|(key, _)| key.clone()) {
                    projects.remove(&key);
                }
            }
        });
    }

    /// Until when the agent was the project's only one: `u64::MAX` if it still is, and `None` if another came before it.
    /// Its task need not have been noted.
    pub(crate) fn alone_until(&self, project: &str, work: &[String], now_ms: u64) -> Option<u64> {
        self.0.read(|projects| {
            let agents = projects.get(&short_hash(project)).into_iter().flatten();
            let mut active = agents.filter(|it| it.has_any(work) || now_ms.saturating_sub(it.used_ms) <= MAX_IDLE_MS);
            if active.next().is_some_and(|first| !first.has_any(work)) {
                return None;
            }
            Some(active.find(|it| !it.has_any(work)).map_or(u64::MAX, |it| it.first_ms))
        })
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::example::agent::{SKETCH_HASHES, WORK_PREFIX};

    use super::*;

    fn agent(letter: &str) -> [String; 1] {
        [format!("{WORK_PREFIX}{}:", letter.repeat(SKETCH_HASHES))]
    }

    #[test]
    fn a_second_agent_is_alone_only_in_another_project_or_once_the_first_has_left() {
        let home = tempfile::tempdir().unwrap();
        let agents = ProjectAgents::open(home.path().join("agents.json"));
        let task = |project: &str, letter: &str, now_ms: u64| {
            agents.note(project, &agent(letter), now_ms);
            agents.alone_until(project, &agent(letter), now_ms)
        };
        assert_eq!(task("desk", "a", 1), Some(u64::MAX));
        assert_eq!(task("desk", "b", 2), None);
        assert_eq!(task("desk", "a", 3), Some(2));
        assert_eq!(task("shop", "b", 4), Some(u64::MAX));
        assert_eq!(task("desk", "b", 2 * MAX_IDLE_MS), Some(u64::MAX));
    }
}
