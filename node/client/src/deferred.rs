//! Completes a `folklore teach` or `folklore rate` that an agent ran in a shell that cannot reach the daemon.
//!
//! Such a command fails, and prints a mark. The hook runs outside the agent's sandbox, and repeats the command there.
//! It takes the words only from the `script` that the agent typed, because any file or program can print a mark. The
//! mark just shows that the shell ran these very words, in which folder, and for which daemon.

pub(crate) mod call;
mod process;
mod script;

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use folklore_api::ErrorCode;
use folklore_events::EventReply;
use folklore_fixes::step::exited_observation;
use folklore_pacing::timing;
use folklore_scope::Environment;
use folklore_workspace::{Project, native};

pub(crate) use self::call::{Daemon, DeferredCommand};
use self::{call::MARK_START, process::Outcome};
use crate::client_error::HookClientError;

/// How long a hook waits for the commands. With its wait for the daemon, this is within the hook's deadline.
const WAIT: Duration = Duration::from_millis(700);
/// The same in a home that joined with `--ci`, where `teach` pushes and a hook has more time.
const CI_WAIT: Duration = Duration::from_secs(3);
const NOT_REPEATED: &str = "Folklore could not repeat a command outside the sandbox, and has not stored it. Run it \
    alone in the project's folder, with its text in single quotes, or use the folklore MCP tool.";

/// The deferred commands of one hook call.
pub struct DeferredCommands<'a> {
    daemon: Daemon<'a>,
    environment: Environment,
    wait: Duration,
    /// The time that they took.
    pub spent: Duration,
    /// What the agent is told about them.
    replies: Vec<String>,
}

impl<'a> DeferredCommands<'a> {
    pub fn new(daemon: Daemon<'a>, environment: Environment, is_ci: bool) -> Self {
        let wait = timing::wait(if is_ci { CI_WAIT } else { WAIT });
        Self { daemon, environment, wait, spent: Duration::ZERO, replies: Vec::new() }
    }

    /// Repeats the deferred commands of a step that began in `folder`. Their errors leave its `observation`, so that
    /// nothing is learned from them.
    pub fn complete(&mut self, action: &str, observation: &mut String, folder: &Path, project: &Project) {
        if !observation.contains(MARK_START) || !action.contains("folklore") {
            return;
        }
        let began = Instant::now();
        let deadline = began + self.wait.saturating_sub(self.spent);
        let mut calls = self.find(action, observation, folder);
        // As with the MCP tools, an agent teaches only the project that it works in.
        calls.retain(|(_, folder)| Project::of(folder).root == project.root);
        for (call, folder) in calls {
            let name = format!("`folklore {}`", call.subcommand());
            self.replies.push(match process::run(&call, self.daemon, self.environment, &folder, deadline) {
                Ok(Outcome::Succeeded(output)) => format!("Folklore completed {name} outside the sandbox:\n{output}"),
                Ok(Outcome::Failed(output)) => format!("{name} failed outside the sandbox too:\n{output}"),
                Ok(Outcome::Running) => {
                    format!("Folklore is running {name} outside the sandbox; it has no result yet.")
                }
                Err(error) => format!("Folklore cannot run {name} outside the sandbox: {error}"),
            });
            *observation = without_error(observation, &call.mark(self.daemon, &folder));
        }
        if observation.contains(MARK_START) {
            self.replies.push(NOT_REPEATED.to_owned());
        }
        self.spent += began.elapsed();
    }

    /// Puts the commands' results before the daemon's text. The agent gets them even if the daemon is late.
    pub fn add_results(mut self, reply: Result<EventReply, HookClientError>) -> Result<EventReply, HookClientError> {
        if self.replies.is_empty() {
            return reply;
        }
        let reply = match reply {
            Err(HookClientError::Queued(_)) => EventReply::default(),
            reply => reply?,
        };
        self.replies.extend(reply.context);
        Ok(EventReply { context: Some(self.replies.join("\n\n")), ..reply })
    }

    /// The calls in a script that printed their mark, and those that `&&` kept from running after such a one.
    fn find(&self, action: &str, observation: &str, start: &Path) -> Vec<(DeferredCommand, PathBuf)> {
        let mut found = Vec::new();
        // Some clients report the folder in which a script began, and others the one in which it ended.
        let mut folders = vec![start.to_owned()];
        let mut previous_folder = None;
        for command in script::commands(action) {
            let after_deferred: Option<PathBuf> = previous_folder.take();
            if let [program, target] = &command.words[..]
                && program == "cd"
            {
                folders.push(folders.last().map_or(start, PathBuf::as_path).join(native(target)));
            }
            let Some(call) = DeferredCommand::typed(&command.words) else { continue };
            let marked = folders.iter().find(|folder| observation.contains(&call.mark(self.daemon, folder)));
            // Without a mark, nothing shows how the shell would have expanded it, or which daemon it is for.
            let is_plain = command.is_literal && command.words[1..] == *call.words();
            let folder = match (marked, after_deferred) {
                (Some(folder), _) => folder.clone(),
                (None, Some(folder)) if command.needs_success && is_plain => folder,
                _ => continue,
            };
            previous_folder = Some(folder.clone());
            found.push((call, folder));
        }
        found
    }
}

/// An observation without the error that has `mark`, and without that error's exit code if it ended the script.
fn without_error(observation: &str, mark: &str) -> String {
    let mut text = observation;
    if observation.trim_end().ends_with(mark) {
        let status = exited_observation(ErrorCode::Unavailable.exit_code().into(), "");
        text = text.strip_prefix(&status).unwrap_or(text);
    }
    text.split_inclusive('\n').filter(|line| !line.contains(mark)).collect()
}
