//! The result of a scan, as JSON and as text.

use folklore_api::{CureRequest, Cures, Skipped, short_id};
use folklore_client::Client;
use folklore_store::run::{one_line, shorten};
use folklore_writer::{Cost, RecurringError, Scan, ScannedProject};
use serde::Serialize;

use crate::cli::{
    Context,
    words::{bytes, count, indent, len, table},
};

pub(in crate::cli) const DEFAULT_LIMIT: usize = 15;
const SHOWN_MISTAKES: usize = 5;
const SHOWN_SKIPPED: usize = 5;
const SHOWN_ERROR_BYTES: usize = 110;

#[derive(Serialize)]
pub(in crate::cli) struct Report {
    transcripts: u64,
    bytes: u64,
    opted_out: u64,
    projects: Vec<ProjectReport>,
    author_cost: Cost,
    skipped: Vec<Skipped>,
}

#[derive(Serialize)]
struct ProjectReport {
    /// Null for the transcripts that name no folder.
    name: Option<String>,
    folder: Option<String>,
    /// Whether the folder is not on this machine.
    missing: bool,
    conversations: u64,
    calls: u64,
    /// Pitfalls and lint rules.
    errors: Vec<RecurringError>,
    /// Slips and the task's own bugs, which teach no lesson.
    mistakes: Vec<RecurringError>,
}

impl Report {
    /// Asks the home's daemon for the lessons that it has, if it is running.
    pub async fn new(scan: &Scan, limit: usize, context: &Context) -> Self {
        let mut projects: Vec<_> = scan.projects.iter().map(|project| ProjectReport::new(project, limit)).collect();
        if let Some(client) = context.data().ok().and_then(|dir| Client::find(&dir).ok()) {
            add_lessons(&mut projects, &client).await;
        }
        let author_cost = scan.projects.iter().map(|project| project.totals.author_cost()).sum();
        let Scan { transcripts, bytes, opted_out, .. } = *scan;
        Self { transcripts, bytes, opted_out, projects, author_cost, skipped: scan.skipped.clone() }
    }

    /// Prints the text, unless the output is JSON.
    pub fn print(&self, context: &mut Context) {
        if !context.out.is_json() {
            context.out.text(&self.text());
            note_skipped(&self.skipped, context);
        }
    }

    fn text(&self) -> String {
        let excluded = match self.opted_out {
            0 => String::new(),
            n => format!(", not counting {n} of excluded projects"),
        };
        if self.transcripts == 0 {
            return format!("Found no transcripts{excluded}. To read some elsewhere, run 'folklore scan PATH'.");
        }
        let (transcripts, size) = (count(self.transcripts, "transcript"), bytes(self.bytes));
        let mut sections = vec![format!("Read {transcripts} ({size}){excluded}. Nothing was stored or sent.")];
        let (shown, quiet): (Vec<_>, Vec<_>) =
            self.projects.iter().partition(|it| !it.errors.is_empty() || !it.mistakes.is_empty());
        sections.extend(shown.iter().map(|project| project.text()));
        if !quiet.is_empty() {
            let other = if shown.is_empty() { "project" } else { "other project" };
            sections.push(format!("No error was repeated in {}.", count(len(&quiet), other)));
        }
        if shown.iter().any(|project| !project.errors.is_empty()) {
            sections.push(
                "Steps are the tool calls from a failure to the next attempt. A fix is 'seen' if a conversation got \
                 past the error.\nTo remove an error's cause from the repository: folklore cure 'ERROR'"
                    .to_owned(),
            );
        }
        sections.join("\n\n")
    }
}

/// Stops at the first failure: the report does not depend on a daemon.
async fn add_lessons(projects: &mut [ProjectReport], client: &Client) -> Option<()> {
    for ProjectReport { name, errors, .. } in projects {
        for error in errors {
            let (text, tag) = (Some(error.example.clone()), Some(error.tag.clone()));
            let request = CureRequest { error: text, tag, project: name.clone(), ..CureRequest::default() };
            error.lesson = client.try_post::<Cures>("cure", &request).await.ok()?.cures.pop()?.lesson;
            error.fix_known |= error.lesson.is_some();
        }
    }
    Some(())
}

pub(super) fn note_skipped(skipped: &[Skipped], context: &mut Context) {
    for Skipped { path, item, reason, .. } in skipped.iter().take(SHOWN_SKIPPED) {
        let item = item.as_ref().map(|item| format!(", {item}")).unwrap_or_default();
        context.out.note(&format!("folklore: skipped {}{item}: {}", one_line(path), one_line(reason)));
    }
    if skipped.len() > SHOWN_SKIPPED {
        context.out.note(&format!("folklore: skipped {} more; --json lists them", skipped.len() - SHOWN_SKIPPED));
    }
}

impl ProjectReport {
    fn new(scanned: &ScannedProject, limit: usize) -> Self {
        let (mut errors, mut mistakes): (Vec<_>, Vec<_>) =
            scanned.totals.recurring().into_iter().partition(|it| it.kind.teaches());
        errors.truncate(limit);
        mistakes.truncate(limit);
        Self {
            name: scanned.project.as_ref().map(|project| project.name.clone()),
            folder: scanned.project.as_ref().map(|project| project.root.display().to_string()),
            missing: scanned.is_missing,
            conversations: scanned.totals.conversations(),
            calls: scanned.totals.calls,
            errors,
            mistakes,
        }
    }

    fn text(&self) -> String {
        let title = self.folder.as_deref().map_or("Without a project".into(), one_line);
        let place = if self.missing { " (not on this machine)" } else { "" };
        let mut rows = vec![["times", "conversations", "steps", "fix", "error"].map(String::from).to_vec()];
        rows.extend(self.errors.iter().chain(self.mistakes.iter().take(SHOWN_MISTAKES)).map(row));
        let table = table(rows);
        let mut lines: Vec<_> = table.lines().collect();
        if !self.mistakes.is_empty() {
            lines.insert(1 + self.errors.len(), "slips and the task's own bugs, which teach no lesson:");
        }
        let (conversations, calls) = (count(self.conversations, "conversation"), count(self.calls, "tool call"));
        format!("{title}{place}: {conversations}, {calls}\n{}", indent(&lines.join("\n"), "  "))
    }
}

fn row(error: &RecurringError) -> Vec<String> {
    let fix = error.lesson.as_ref().map_or(if error.fix_known { "seen" } else { "-" }, |lesson| short_id(&lesson.id));
    let counts =
        [(error.count, 5), (error.conversations, 13), (error.steps, 5)].map(|(n, width)| format!("{n:>width$}"));
    counts.into_iter().chain([fix.to_owned(), shorten(&error.error, SHOWN_ERROR_BYTES)]).collect()
}
