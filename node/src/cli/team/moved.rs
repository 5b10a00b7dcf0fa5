//! Notices a checkout whose remote has changed since it joined its team.
//!
//! A rename cannot be told from a fork, or from a new project that began as a copy. Such a checkout therefore sends
//! nothing until its user joins again, and the commands that would otherwise look healthy say so.

use super::current_project;
use crate::{
    cli::Context,
    config::home::Home,
    mailbox::Settings,
    project::{Project, ProjectHistory, TeamFile},
};

/// Notes the name of the checkout in the current directory.
pub(in crate::cli) fn observe_checkout(context: &Context) {
    if let (Ok(None), Ok(home), Some(project)) = (context.remote(), context.data(), current_project()) {
        ProjectHistory::new(&home).observe(&project);
    }
}

/// The settings of the team in a checkout's team file, if the local home is a member.
pub(super) fn membership(file: &TeamFile, context: &Context) -> Option<Settings> {
    let home = context.data().ok().filter(|_| matches!(context.remote(), Ok(None)))?;
    Settings::load(&Home::at(&home)).ok()?.into_iter().find(|settings| settings.bank.starts_with(&file.bank))
}

/// Whether this very project joined the team, under its current name or a former one.
pub(super) fn has_joined(settings: &Settings, project: &Project, context: &Context) -> bool {
    let tags = project.tags();
    let former = context.data().map(|home| ProjectHistory::new(&home).former_tags(&tags)).unwrap_or_default();
    settings.covers(&tags) || settings.projects.iter().any(|it| it.first().is_some_and(|tag| former.contains(tag)))
}

/// What to tell the user if the current checkout has the team file of a team that no longer gets its lessons.
pub(in crate::cli) fn changed_remote(context: &Context) -> Option<String> {
    let project = current_project().filter(|project| !project.opted_out)?;
    let settings = membership(&TeamFile::read(&project.root).ok()??, context)?;
    (!settings.covers(&project.tags())).then(|| {
        format!(
            "the team does not get this checkout's lessons, because you joined it under another remote than {}. If \
             the repository was renamed or moved, run 'folklore team join'",
            project.aliases.first().unwrap_or(&project.name)
        )
    })
}

pub(in crate::cli) fn warn_of_changed_remote(context: &mut Context) {
    if let Some(warning) = changed_remote(context) {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
}
