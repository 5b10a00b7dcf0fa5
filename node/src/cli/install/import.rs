//! Offers to learn from the transcripts that a client has already written.

use std::{fmt, time::Duration};

use serde::Serialize;

use super::{InstallArgs, bank::Sharing};
use crate::{
    api::{Answer, ImportResponse, PrivateImportRequest, Skipped},
    cli::{
        Context, background,
        prompt::confirm,
        words::{count, len},
    },
    client::typed,
    engine::local_bank,
    install::{Transcripts, find_transcripts, transcripts_dir},
};

/// Keeps a request well below the HTTP body limit.
const FILES_PER_REQUEST: usize = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(Default, Serialize)]
pub(super) struct Report {
    found: u64,
    opted_out: u64,
    imported: bool,
    runs: u64,
    lessons: u64,
    skipped: Vec<Skipped>,
}

impl Report {
    pub(super) fn has_skipped(&self) -> bool {
        !self.skipped.is_empty()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Found {}", count(self.found, "existing transcript"))?;
        if self.opted_out > 0 {
            write!(f, ", not counting {} of excluded projects", self.opted_out)?;
        }
        if self.imported {
            write!(f, ": learned {} from {}", count(self.lessons, "lesson"), count(self.runs, "new run"))?;
        } else if self.found > 0 {
            write!(f, ": --import learns from them")?;
        }
        write!(f, ".")?;
        self.skipped.iter().try_for_each(|item| write!(f, "\n  skipped {}: {}", item.path, item.reason))
    }
}

/// Imports the transcripts if the user agrees. Returns `None` if none were looked for.
pub(super) async fn offer(args: &InstallArgs, sharing: &Sharing, context: &mut Context) -> Answer<Option<Report>> {
    let target = &args.target;
    let Some(dir) = transcripts_dir(target.client).filter(|_| !args.no_import && !sharing.is_remote()) else {
        if args.import {
            context.out.note(&format!("folklore: existing {} transcripts cannot be imported", target.client.name()));
        }
        return Ok(None);
    };
    let transcripts =
        Transcripts::sort(target.client, find_transcripts(target.client, &dir), target.project_dir()?.as_deref());
    let found = transcripts.by_project.values().map(|files| len(files)).sum();
    let mut report = Report { found, opted_out: transcripts.opted_out, ..Report::default() };
    let question = format!(
        "Learn from {} of {} in {}? {} will see the lessons.",
        count(found, "transcript"),
        count(transcripts.by_project.len() as u64, "project"),
        dir.display(),
        if sharing.bank_id().is_some() { "Every member of the bank" } else { "Only you" },
    );
    if !target.dry_run && (args.import || (found > 0 && confirm(context, &question)?)) {
        import(transcripts, sharing, &mut report, context).await?;
    }
    Ok(Some(report))
}

async fn import(transcripts: Transcripts, sharing: &Sharing, report: &mut Report, context: &Context) -> Answer<()> {
    for (path, error) in transcripts.unreadable {
        report.skipped.push(Skipped { path: path.display().to_string(), item: None, reason: error.to_string() });
    }
    if transcripts.by_project.is_empty() {
        return Ok(());
    }
    background::ensure_running(&context.data()?, &[]).await?;
    let client = context.client()?;
    for (project, files) in transcripts.by_project {
        // An unknown project may have opted out, so its lessons are never shared.
        let bank = sharing.bank_id().filter(|_| project.is_some()).unwrap_or(local_bank::SELECTOR);
        for paths in files.chunks(FILES_PER_REQUEST) {
            let tags = project.iter().cloned().collect();
            let request = PrivateImportRequest { paths: paths.to_vec(), bank: bank.to_owned(), tags };
            let done: ImportResponse = typed(&client.post_long("import/private", &request, REQUEST_TIMEOUT).await?)?;
            report.runs += done.runs;
            report.lessons += done.lessons;
            report.skipped.extend(done.skipped);
        }
    }
    report.imported = true;
    Ok(())
}
