//! Finds the team of a checkout that has no remote, as in some sandboxes.

use std::path::Path;

use crate::{
    api::Answer,
    config::home::Home,
    sharing::mailbox::Settings,
    workspace::project::{Project, TeamFile, remote},
};

/// The project under the name that its team knows, and the URL of the mailbox if that is known.
pub(super) fn locate(project: Project, file: &TeamFile, home: &Path) -> Answer<(Project, Option<String>)> {
    let teams = Settings::load(&Home::at(home))?;
    let joined = teams.into_iter().find(|team| team.bank.starts_with(&file.bank) && team.covers(&project.tags()));
    // The URL that worked before may be that of a proxy, which the file does not know.
    if let Some(team) = joined {
        return Ok((project, file.remote.clone().or(Some(team.location.url))));
    }
    let url = file.remote.clone().or_else(|| file.origin.clone());
    match &file.origin {
        Some(origin) => Ok((Project { name: remote::normalise(origin), aliases: Vec::new(), ..project }, url)),
        None => Ok((project, url)),
    }
}
