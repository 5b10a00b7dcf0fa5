//! Where a conversation takes place, and the id that follows from that.

use folklore_privacy::{CODING, RunKind};
use folklore_scope::{Os, environment};
use folklore_workspace::project;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The length of each of the two keys in the id of a visit.
const KEY_CHARS: usize = 8;

/// The conversation that an event belongs to.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookOrigin")]
pub struct Origin {
    pub agent: String,
    pub session: String,
    /// Names a branch of the session. It is a conversation of its own, but shares the session's control group, and a
    /// lesson counts the whole session once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// Outside production, the name ends with the environment, as in `shop [env:staging]`.
    pub project: String,
    /// Other names of the project, such as a fork's. Lessons under these apply too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The name or id of the bank that the user chose.
    pub bank: Option<String>,
    /// Whether no other bank is read or written. Always true with a token for one bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confined: bool,
    /// The agent cannot teach, and no user reads notices. The rules learn as soon as an error is overcome.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unattended: bool,
    /// Present if the conversation began in another project than this one. Such events form a conversation of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visit: Option<Visit>,
    /// The system on which the agent's commands run. Without it, the agent gets the lessons for every system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub os: Option<Os>,
}

/// How a conversation came to work in another project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookVisit")]
pub struct Visit {
    /// The name of the project in which it began, and then that project's aliases.
    pub from: Vec<String>,
    /// The client has changed its working directory. Otherwise a step may have parts of both projects, and its lessons
    /// go to no team.
    pub moved: bool,
}

impl Visit {
    /// The tags of the project in which the conversation began.
    pub(crate) fn first_project(&self) -> Vec<String> {
        self.from.split_first().map(|(name, aliases)| project::tags(name, aliases)).unwrap_or_default()
    }
}

impl Origin {
    pub fn kind(&self) -> RunKind {
        RunKind::new(&self.agent, self.unattended, CODING)
    }

    /// Includes the bank, so that steps recorded for one bank never teach another.
    pub fn run_id(&self) -> String {
        let id = digest(&[&self.agent, &self.session, self.bank.as_deref().unwrap_or_default()]);
        // A confined caller must not continue a conversation that can reach other banks.
        let id = if self.confined { digest(&[&id, "confined"]) } else { id };
        // A gateway gives each environment its own sessions, but a hook has its client's.
        let id = match self.environment() {
            Some(name) if !self.unattended => digest(&[&id, "environment", name]),
            _ => id,
        };
        let id = match &self.branch {
            Some(branch) => digest(&[&id, "branch", branch]),
            None => id,
        };
        let Some(visit) = &self.visit else { return id };
        // The start of the id lets a listing of the files find the visits from a project, or of a session.
        let rest = digest(&[&id, &self.projects().join(" "), if visit.moved { "moved" } else { "" }]);
        format!("{}{}{}", project_key(&visit.first_project()), self.session_key(), &rest[2 * KEY_CHARS..])
    }

    /// The second part of the ids of this session's visits.
    pub fn session_key(&self) -> String {
        digest(&[&self.agent, &self.session])[..KEY_CHARS].to_owned()
    }

    /// `None` for production.
    pub fn environment(&self) -> Option<&str> {
        environment::split(&self.project).1
    }

    /// The names by which a grade may select it: its project, its environment, or both.
    pub fn project_selectors(&self) -> Vec<String> {
        match environment::split(&self.project) {
            (project, None) => vec![project.to_owned()],
            (project, name) => vec![project.to_owned(), environment::join("", name), self.project.clone()],
        }
    }

    /// Whether its steps were made from one project in another.
    pub fn is_mixed(&self) -> bool {
        self.visit.as_ref().is_some_and(|visit| !visit.moved)
    }

    /// The project's tags, the main one first. Mixed steps have the tags of both their projects.
    pub fn projects(&self) -> Vec<String> {
        let mut tags = project::tags(&self.project, &self.aliases);
        if self.is_mixed()
            && let Some(visit) = &self.visit
        {
            let first: Vec<_> = visit.first_project().into_iter().filter(|tag| !tags.contains(tag)).collect();
            tags.splice(1..1, first);
        }
        tags
    }
}

/// The first part of the ids of the visits from a project with these tags.
pub fn project_key(tags: &[String]) -> String {
    digest(&[tags.first().map_or("", String::as_str)])[..KEY_CHARS].to_owned()
}

/// 128 bits of the hash of `parts`, in hex.
pub fn digest(parts: &[&str]) -> String {
    blake3::hash(parts.join("\0").as_bytes()).to_hex()[..32].to_owned()
}
