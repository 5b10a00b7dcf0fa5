//! Notices a checkout that no longer matches the team that it joined.
//!
//! A changed remote may be a fork, and a changed team file is untrusted. Neither therefore takes effect until the user
//! joins again, and the commands that would otherwise look healthy say so.

use std::{fmt, path::Path};

use folklore_workspace::{Project, ProjectHistory, TeamFile, remote};

use crate::{home::Home, joined_mailbox::JoinedMailbox};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drift {
    /// The checkout that joined has another remote now.
    Renamed,
    /// Another checkout joined, under another remote. This one may well be a fork.
    OtherRemote,
    /// The team file names another team than the one that gets the project's lessons.
    OtherTeam,
    /// The team file names another repository for the mailbox.
    MailboxMoved,
}

impl Drift {
    /// `None` if all is well, and for a team that the home has never joined.
    pub fn of(home: &Path, project: &Project) -> Option<Self> {
        let file = TeamFile::read(&project.root).ok()??;
        let teams = JoinedMailbox::load(&Home::at(home)).ok()?;
        let tags = project.tags();
        let is_named_in_file = |team: &JoinedMailbox| team.bank.starts_with(&file.bank);
        if let Some(team) = teams.iter().find(|team| team.covers(&tags)) {
            if !is_named_in_file(team) {
                return Some(Self::OtherTeam);
            }
            let has_moved = remote::address(&file.remote?) != remote::address(&team.location.url);
            return has_moved.then_some(Self::MailboxMoved);
        }
        let former = ProjectHistory::new(home).former_tags(&tags);
        let joined_as = |tags: &Vec<String>| tags.first().is_some_and(|tag| former.contains(tag));
        let team = teams.iter().find(|team| is_named_in_file(team))?;
        Some(if team.projects.iter().any(joined_as) { Self::Renamed } else { Self::OtherRemote })
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Renamed | Self::OtherRemote => {
                "this checkout exchanges no lessons with its team, which you joined under another remote. If the \
                 repository was renamed or moved, run 'folklore team join'"
            }
            Self::OtherTeam => {
                "the team file names a new team, but your lessons still go to the old one: run 'folklore team join'"
            }
            Self::MailboxMoved => {
                "the team file names a new place for the lessons, but yours still go to the old one: run 'folklore \
                 team join'"
            }
        })
    }
}
