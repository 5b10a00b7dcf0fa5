//! `folklore install` and `uninstall`: connect a coding agent through its hooks.

mod bank;
mod import;
mod prompt;

use std::{io, path::PathBuf};

use clap::Args;
use serde::Serialize;

use super::{Context, EXIT_SKIPPED};
use crate::{
    api::{Answer, ApiError},
    hooks::Agent,
    install::{HookCommand, SettingsFile, hooks_file, remove_hooks},
};

/// The settings file to edit.
#[derive(Debug, Args)]
pub(super) struct Target {
    /// The coding agent
    client: Agent,
    /// Edit the settings of the project in the current directory instead of the user's
    #[arg(long)]
    project: bool,
    /// Show what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub(super) struct InstallArgs {
    #[command(flatten)]
    target: Target,
    /// Share lessons with the members of this private bank, by name or id [default: keep them on this node]
    #[arg(long)]
    bank: Option<String>,
    /// Learn from the client's existing transcripts without asking; peers cannot fetch them
    #[arg(long)]
    import: bool,
    /// Do not offer to import existing transcripts
    #[arg(long, conflicts_with = "import")]
    no_import: bool,
}

#[derive(Serialize)]
struct Edit {
    client: &'static str,
    settings: String,
    changed: bool,
    dry_run: bool,
}

#[derive(Serialize)]
struct Installed {
    #[serde(flatten)]
    edit: Edit,
    command: String,
    #[serde(flatten)]
    sharing: bank::Sharing,
    transcripts: Option<import::Report>,
}

impl Target {
    fn project_dir(&self) -> Answer<Option<PathBuf>> {
        self.project.then(|| locate("the current directory", std::env::current_dir())).transpose()
    }

    fn edit(&self, change: impl FnOnce(&SettingsFile) -> Answer<()>) -> Answer<Edit> {
        let path = hooks_file(self.client, self.project_dir()?.as_deref())?;
        let settings = SettingsFile::open(&path)?;
        change(&settings)?;
        if !self.dry_run {
            settings.save()?;
        }
        Ok(Edit {
            client: self.client.name(),
            settings: path.display().to_string(),
            changed: settings.is_changed(),
            dry_run: self.dry_run,
        })
    }
}

pub(super) async fn install(args: InstallArgs, context: &mut Context) -> Answer<u8> {
    let target = &args.target;
    let data = locate("the home", std::path::absolute(context.data()?))?;
    let program = locate("this program", program_path())?;
    let sharing = bank::choose(&args, context).await?;
    let command = HookCommand::new(target.client, &program, &data, sharing.bank_id())?;
    let edit = target.edit(|settings| Ok(command.add_to(settings)?))?;
    let transcripts = import::offer(&args, &sharing, context).await.map_err(|error| {
        ApiError::new(error.code, format!("the hooks are installed, but importing transcripts failed: {error}"))
    })?;
    let code = if transcripts.as_ref().is_some_and(import::Report::has_skipped) { EXIT_SKIPPED } else { 0 };
    let installed = Installed { edit, command: command.to_string(), sharing, transcripts };
    context.show_own(&installed, |installed| text(installed, target))?;
    Ok(code)
}

pub(super) fn uninstall(target: &Target, context: &mut Context) -> Answer<u8> {
    let edit = target.edit(|settings| {
        remove_hooks(settings, target.client);
        Ok(())
    })?;
    context.show_own(&edit, |Edit { settings, changed, dry_run, .. }| match (changed, dry_run) {
        (false, _) => format!("{settings} has no Folklore hooks."),
        (true, true) => format!("Would remove the Folklore hooks from {settings}."),
        (true, false) => {
            format!("Removed the Folklore hooks from {settings}.\nLessons are kept. 'folklore down' stops the daemon.")
        }
    })?;
    Ok(0)
}

/// Prefers a link on `PATH` to the file behind it, which a package manager moves with each version.
fn program_path() -> io::Result<PathBuf> {
    let program = std::env::current_exe()?;
    let search = std::env::var_os("PATH").unwrap_or_default();
    let mut links = std::env::split_paths(&search).filter(|dir| dir.is_absolute()).map(|dir| dir.join("folklore"));
    Ok(links.find(|link| link.canonicalize().is_ok_and(|file| file == program)).unwrap_or(program))
}

fn locate(what: &str, path: io::Result<PathBuf>) -> Answer<PathBuf> {
    path.map_err(|error| ApiError::failed(format!("cannot locate {what}: {error}")))
}

fn text(Installed { edit, command, sharing, transcripts }: &Installed, target: &Target) -> String {
    let action = match (edit.changed, edit.dry_run) {
        (false, _) => "Hooks are already installed",
        (true, true) => "Would install hooks",
        (true, false) => "Installed hooks",
    };
    let mut lines = vec![
        format!("{action} in {}", edit.settings),
        format!("  events:  {}", target.client.events().join(", ")),
        format!("  command: {command}"),
        sharing.to_string(),
        "To exclude a project, create a file named .folklore-ignore in it.".to_owned(),
    ];
    lines.extend(transcripts.as_ref().map(ToString::to_string));
    if target.project {
        lines.push("The command holds paths of this machine, so keep it out of version control.".to_owned());
    }
    if edit.changed && !edit.dry_run {
        lines.push(match target.client {
            Agent::Codex => "Next: start Codex and trust the hooks in /hooks. It skips them until then.".to_owned(),
            _ => "Next: restart the client. The daemon starts on first use.".to_owned(),
        });
    }
    lines.join("\n")
}
