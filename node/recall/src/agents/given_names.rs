//! Remembers the names that runs have sent to this site, and those that its operator has given.

use std::{path::PathBuf, slice};

use folklore_config::private_files::FileError;
use folklore_stats::CountsFile;
use folklore_store::example::agent::{are_same_name, may_be_same};
use serde::{Deserialize, Serialize};

use super::name::{AgentName, tag_of};
use crate::kind_of_work::MAX_WORK_TAGS;

/// Beyond this many agents, the least recently used one is forgotten, unless the operator has named it.
const MAX_AGENTS: usize = 256;
/// An agent's use is noted this seldom, so that most requests leave the file as it is.
const USE_INTERVAL_MS: u64 = 3_600_000;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct NamedAgent {
    name: String,
    /// The names that it had before the operator renamed it, the latest first. Runs may still send them.
    former_names: Vec<String>,
    /// The descriptions of the inferred agents that the operator has given this name.
    assigned: Vec<String>,
    /// The description in its first run that had one. Its lessons from before it had a name have that.
    first: Option<String>,
    /// The description in its latest run that had one.
    latest: Option<String>,
    used_ms: u64,
}

impl NamedAgent {
    fn new(name: &AgentName) -> Self {
        Self { name: name.to_string(), ..Self::default() }
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        [&self.name].into_iter().chain(&self.former_names)
    }

    fn answers_to(&self, name: &str) -> bool {
        self.names().any(|own| are_same_name(own, name))
    }

    fn is_assigned(&self, descriptions: &[String]) -> bool {
        !self.assigned.is_empty() && !descriptions.is_empty() && may_be_same(&self.assigned, descriptions)
    }

    fn had_description(&self, descriptions: &[String]) -> bool {
        self.first.iter().chain(&self.latest).any(|own| may_be_same(slice::from_ref(own), descriptions))
    }

    /// Its former names and other descriptions bring the lessons that were written under those.
    fn tags(&self, mut descriptions: Vec<String>) -> Vec<String> {
        if descriptions.is_empty() {
            descriptions.extend(self.latest.clone());
        }
        add_unlike(&mut descriptions, self.assigned.iter().chain(&self.first).cloned());
        descriptions.truncate(MAX_WORK_TAGS);
        self.names().take(MAX_WORK_TAGS).map(|name| tag_of(name)).chain(descriptions).collect()
    }
}

fn add_unlike(descriptions: &mut Vec<String>, further: impl IntoIterator<Item = String>) {
    for tag in further {
        if descriptions.is_empty() || !may_be_same(descriptions, slice::from_ref(&tag)) {
            descriptions.push(tag);
        }
    }
}

pub(super) struct GivenNames(CountsFile<Vec<NamedAgent>>);

impl GivenNames {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    pub fn copy_in_memory(&self) -> Self {
        Self(CountsFile::in_memory(self.0.read(Vec::clone)))
    }

    /// Notes a run that has sent `name`. Returns whether it is the agent's first for a while.
    pub fn note(&self, name: &AgentName, description: Option<&String>, now_ms: u64) -> bool {
        let known = self.find(|it| it.answers_to(name.as_str()));
        let is_news = known.as_ref().is_none_or(|it| now_ms.saturating_sub(it.used_ms) >= USE_INTERVAL_MS);
        let latest = known.and_then(|it| it.latest);
        if !is_news && description.is_none_or(|tag| latest.as_ref() == Some(tag)) {
            return false;
        }
        self.0.update(|agents| {
            let agent = entry(agents, name);
            agent.latest = description.cloned().or(latest);
            agent.first = agent.first.take().or(agent.latest.clone());
            if is_news {
                agent.used_ms = now_ms;
            }
            if agents.len() > MAX_AGENTS {
                let sent = agents.iter().enumerate().filter(|(_, it)| it.former_names.len() + it.assigned.len() == 0);
                if let Some((unused, _)) = sent.min_by_key(|(_, it)| it.used_ms) {
                    agents.remove(unused);
                }
            }
        });
        is_news
    }

    /// The work tags of a run that has sent `name`, and has these `descriptions`.
    pub fn tags_of_named(&self, name: &AgentName, descriptions: Vec<String>) -> Vec<String> {
        self.find(|it| it.answers_to(name.as_str())).unwrap_or_else(|| NamedAgent::new(name)).tags(descriptions)
    }

    /// The work tags of a run that has sent no name.
    pub fn tags_of_unnamed(&self, descriptions: Vec<String>) -> Vec<String> {
        match self.find(|it| it.is_assigned(&descriptions)) {
            Some(agent) => agent.tags(descriptions),
            None => descriptions,
        }
    }

    /// What the agent that has or had this name is called now.
    pub fn current(&self, name: &str) -> String {
        self.find(|it| it.answers_to(name)).map_or_else(|| name.to_owned(), |it| it.name)
    }

    /// The name that the operator has given to a description, or else that of the only named agent which has it.
    pub fn of_description(&self, tag: &String) -> Option<String> {
        let tags = slice::from_ref(tag);
        self.0.read(|agents| {
            if let Some(agent) = agents.iter().find(|it| it.is_assigned(tags)) {
                return Some(agent.name.clone());
            }
            let mut alike = agents.iter().filter(|it| it.had_description(tags));
            match (alike.next(), alike.next()) {
                (Some(only), None) => Some(only.name.clone()),
                _ => None,
            }
        })
    }

    pub fn has(&self, name: &str) -> bool {
        self.find(|it| it.answers_to(name)).is_some()
    }

    /// Gives the name `new` to the agent `old`, and to the runs with these `descriptions`. Returns its current name.
    pub fn rename(&self, old: &str, new: &AgentName, descriptions: Vec<String>) -> String {
        self.0.update(|agents| {
            let position = agents.iter().position(|it| it.answers_to(old));
            let former = position.map(|at| agents.remove(at));
            let agent = entry(agents, new);
            add_unlike(&mut agent.assigned, descriptions);
            if let Some(former) = former {
                let names = Vec::from_iter(former.names().filter(|name| !agent.answers_to(name)).cloned());
                agent.former_names.splice(..0, names);
                add_unlike(&mut agent.assigned, former.assigned);
                agent.first = agent.first.take().or(former.first);
                agent.latest = agent.latest.take().or(former.latest);
            }
            agent.name.clone()
        })
    }

    fn find(&self, is_wanted: impl Fn(&NamedAgent) -> bool) -> Option<NamedAgent> {
        self.0.read(|agents| agents.iter().find(|it| is_wanted(it)).cloned())
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

/// The agent that has or had this name, or a new one.
fn entry<'a>(agents: &'a mut Vec<NamedAgent>, name: &AgentName) -> &'a mut NamedAgent {
    let position = agents.iter().position(|it| it.answers_to(name.as_str())).unwrap_or_else(|| {
        agents.push(NamedAgent::new(name));
        agents.len() - 1
    });
    &mut agents[position]
}
