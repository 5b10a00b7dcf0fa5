//! `folklore project`: show and correct the names under which a project's lessons are found, or restore its lessons.

use clap::Args;
use folklore_api::{ApiError, ApiResult, RestoreRequest, TimeMs};
use folklore_config::Home;
use folklore_workspace::{ProjectHistory, project};
use serde::Serialize;

use super::{
    Context, input,
    restore::{self, Confirmation},
    team::current_project,
    words::fields,
};

const RESTORE_OPTIONS: [&str; 4] = ["restore", "name", "bank", "dry_run"];

#[derive(Debug, Args)]
pub(super) struct ProjectArgs {
    /// The project used to have this name or git remote, so give its agents the lessons from then
    #[arg(long, value_name = "NAME", conflicts_with_all = RESTORE_OPTIONS)]
    was: Option<String>,
    /// This former name belongs to another project, such as the template that this one was made from
    #[arg(long, value_name = "NAME", conflicts_with = "was", conflicts_with_all = RESTORE_OPTIONS)]
    was_not: Option<String>,
    /// Go back to its lessons as they were then, in UTC: 2026-11-30, 2026-11-30T16:05 or 12h
    #[arg(long, value_name = "WHEN", value_parser = input::time)]
    restore: Option<TimeMs>,
    /// The project to restore [default: the current one]
    #[arg(long, requires = "restore")]
    name: Option<String>,
    /// Name or id of the bank, if several hold its lessons
    #[arg(long, requires = "restore")]
    bank: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Serialize)]
struct Report {
    name: String,
    former_names: Vec<String>,
    /// The further names that its team's members use.
    team_names: Vec<String>,
}

pub(super) async fn run(args: ProjectArgs, context: &mut Context) -> ApiResult<u8> {
    let ProjectArgs { was, was_not, restore, name, bank, confirmation } = args;
    if restore.is_some() {
        let project = name.or_else(|| current_project().map(|project| project.name));
        let request = RestoreRequest { project, at: restore, bank, ..RestoreRequest::default() };
        return restore::run(request, confirmation, context).await;
    }
    if context.remote()?.is_some() {
        return Err(ApiError::bad_request("former names are kept on the daemon's machine: run this without --url"));
    }
    let project = current_project().ok_or_else(|| ApiError::failed("cannot find the current directory"))?;
    let (history, tags) = (ProjectHistory::new(Home::open(&context.data()?)?.dir()), project.tags());
    let tag_of = |name: &str| project::tags(name.trim(), &[]).swap_remove(0);
    let mut former = history.former_tags(&tags);
    if let Some(name) = &was {
        if name.trim().is_empty() || tags.contains(&tag_of(name)) {
            return Err(ApiError::bad_request("give the project's former name, as 'folklore list --json' shows it"));
        }
        former.insert(0, tag_of(name));
    }
    if let Some(name) = &was_not {
        let unknown = || ApiError::not_found("that is no former name of this project: see 'folklore project'");
        former.remove(former.iter().position(|tag| *tag == tag_of(name)).ok_or_else(unknown)?);
    }
    if was.is_some() || was_not.is_some() {
        let saved = history.set_former_tags(&tags, former);
        saved.map_err(|error| ApiError::failed(format!("cannot save the project's names: {error}")))?;
    }
    let names = |tags: Vec<String>| tags.iter().map(|tag| project::name_in(tag).to_owned()).collect();
    let report = Report {
        name: project.name,
        former_names: names(history.former_tags(&tags)),
        team_names: names(history.team_names(&tags).unwrap_or_default()),
    };
    context.show_own(&report, |report| {
        fields(&[
            ("project", &report.name),
            ("formerly", &report.former_names.join("\n")),
            ("in its team also", &report.team_names.join("\n")),
        ])
    })?;
    Ok(0)
}
