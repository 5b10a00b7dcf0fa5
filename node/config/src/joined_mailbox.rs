//! `mailboxes.json`: the mailboxes that a home syncs with, and the projects whose lessons go to their banks.

use std::path::Path;

use folklore_privacy::Readers;
use folklore_workspace::Project;
use serde::{Deserialize, Serialize};

use crate::{
    home::{Home, HomeError, mailboxes::MAILBOXES},
    mailbox_location::MailboxLocation,
};

/// A git mailbox that this home syncs with, as `mailboxes.json` stores it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinedMailbox {
    /// The bank's id in hex.
    pub bank: String,
    #[serde(flatten)]
    pub location: MailboxLocation,
    /// The tags of each of the team's projects. A community has none.
    pub projects: Vec<Vec<String>>,
    /// The name that this node enrols under, in a team.
    pub name: Option<String>,
    /// The node runs in a CI job, and so is short-lived.
    pub ci: bool,
    /// The node may create a branch if the host refuses other refs.
    pub branch: bool,
    /// The id of the team bank that this one replaced for a project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<String>,
    /// The packages for which a public bank is followed. Without any, it advises all projects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
}

impl JoinedMailbox {
    pub fn load(home: &Home) -> Result<Vec<Self>, HomeError> {
        Ok(home.read_json(MAILBOXES, "remove it, and run 'folklore team join' in each checkout")?.unwrap_or_default())
    }

    pub fn save(home: &Home, all: &[Self]) -> Result<(), HomeError> {
        home.write_json(MAILBOXES, &all)
    }

    /// A team's members have names, and a community's do not.
    pub fn is_team(&self) -> bool {
        self.name.is_some()
    }

    /// Who reads the bank.
    pub fn readers(&self) -> Readers {
        if self.is_team() { Readers::Team(self.projects.clone()) } else { Readers::Public }
    }

    /// Whether the bank gets the lessons of a project with these tags. All must agree, because a private fork shares
    /// its main tag with the original.
    pub fn covers(&self, tags: &[String]) -> bool {
        self.projects.iter().any(|project| project == tags)
    }
}

/// The id of the team bank that the home has joined for `project`. For the daemon's clients.
pub fn team_bank(home: &Path, project: &Project) -> Option<String> {
    let tags = project.tags();
    JoinedMailbox::load(&Home::at(home))
        .ok()?
        .into_iter()
        .find(|settings| settings.covers(&tags))
        .map(|settings| settings.bank)
}

/// The teams that a home has joined with `--ci`. For the daemon's clients.
#[derive(Default)]
pub struct SandboxTeams(Vec<JoinedMailbox>);

impl SandboxTeams {
    /// Damaged settings count as none. The daemon reports them.
    pub fn load(home: &Path) -> Self {
        let mut teams = JoinedMailbox::load(&Home::at(home)).unwrap_or_default();
        teams.retain(|team| team.ci);
        Self(teams)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The id of the bank that gets the project's lessons.
    pub fn bank_of(&self, project: &Project) -> Option<String> {
        self.0.iter().find(|team| team.covers(&project.tags())).map(|team| team.bank.clone())
    }
}
