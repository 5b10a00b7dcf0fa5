//! Notices the agents that write prose. Their users could make them repeat a count, which tells something about a name.

use std::path::PathBuf;

use folklore_config::private_files::FileError;
use folklore_stats::CountsFile;
use serde::{Deserialize, Serialize};

use super::{case::CaseAgent, index::Reader, labels::is_prose};

const LATEST_MESSAGES: usize = 24;
/// An agent writes prose if more than one in so many of its messages is. A rare refusal does not count.
const PROSE_PARTS: usize = 6;
const MAX_AGENTS: usize = 1_024;

#[derive(Clone, Serialize, Deserialize)]
struct Messages {
    #[serde(flatten)]
    agent: CaseAgent,
    /// Whether each of its latest messages was prose.
    were_prose: Vec<bool>,
}

impl Messages {
    fn are_prose(&self) -> bool {
        PROSE_PARTS * self.were_prose.iter().filter(|is_prose| **is_prose).count() > self.were_prose.len()
    }
}

/// The agent that has written last comes last.
pub(crate) struct Replies(CountsFile<Vec<Messages>>);

impl Replies {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    pub fn note(&self, agent: &CaseAgent, message: &str) {
        let is_prose = is_prose(message);
        self.0.update(|agents| {
            let known = agents.iter().rposition(|it| it.agent.is_same(agent)).map(|at| agents.remove(at));
            let mut messages = known.unwrap_or_else(|| Messages { agent: agent.clone(), were_prose: Vec::new() });
            if messages.were_prose.len() == LATEST_MESSAGES {
                messages.were_prose.remove(0);
            }
            messages.were_prose.push(is_prose);
            if agents.len() == MAX_AGENTS {
                agents.remove(0);
            }
            agents.push(messages);
        });
    }

    /// A reader that does not say which agent it is may be any of its project's.
    pub fn writes_prose(&self, reader: Reader<'_>) -> bool {
        self.0.read(|agents| {
            let is_own = |it: &&Messages| it.agent.work.is_some() != reader.work.is_empty();
            let alike = Vec::from_iter(agents.iter().filter(|it| reader.gets_cases_of(&it.agent)));
            let own = Vec::from_iter(alike.iter().copied().filter(is_own));
            if own.is_empty() { alike } else { own }.into_iter().any(Messages::are_prose)
        })
    }

    pub fn prose_writers(&self) -> Vec<CaseAgent> {
        self.0.read(|agents| agents.iter().filter(|it| it.are_prose()).map(|it| it.agent.clone()).collect())
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}
