//! Finds the team of a checkout that has no remote, as in some sandboxes.

use std::path::Path;

use folklore_api::{ApiError, ApiResult};
use folklore_config::{Home, JoinedMailbox};
use folklore_workspace::{Project, TeamFile, remote};

/// The project under the name that its team knows, and the URL of the mailbox if that is known.
pub(super) fn locate(project: Project, file: &TeamFile, home: &Path, ci: bool) -> ApiResult<(Project, Option<String>)> {
    let teams = JoinedMailbox::load(&Home::at(home))?;
    let joined = teams.iter().find(|team| team.bank.starts_with(&file.bank) && team.covers(&project.tags()));
    // The URL that worked before may be that of a proxy, which the file does not know.
    if let Some(team) = joined {
        return Ok((project, file.remote.clone().or_else(|| Some(team.location.url.clone()))));
    }
    let url = file.remote.clone().or_else(|| file.origin.clone());
    let Some(origin) = &file.origin else { return Ok((project, url)) };
    let project = Project { name: remote::normalise(origin), aliases: Vec::new(), ..project };
    // A stranger's file could name one of the user's projects, and so draw its lessons to the stranger's mailbox.
    let is_elsewhere = file.remote.as_ref().is_some_and(|mailbox| mailbox != origin);
    let has_other_team = teams.iter().any(|team| !team.bank.starts_with(&file.bank) && team.covers(&project.tags()));
    if is_elsewhere && (!ci || has_other_team) {
        return Err(ApiError::refused(
            "this checkout has no remote that shows which project it is: add one with 'git remote add origin URL'",
        ));
    }
    Ok((project, url))
}
