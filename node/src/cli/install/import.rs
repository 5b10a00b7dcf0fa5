//! Ends an installation with a scan of the transcripts that the client has already written.

use folklore_api::{ApiResult, Skipped};
use folklore_workspace::transcripts_dir;
use folklore_writer::ScanOptions;
use serde::Serialize;

use super::{InstallArgs, bank::Sharing};
use crate::cli::{
    Context,
    scan::{
        self,
        learn::{Offer, RULES},
        report::{self, DEFAULT_LIMIT},
    },
};

/// Both parts are null if no transcripts were looked for.
#[derive(Default, Serialize)]
pub(super) struct Report {
    transcripts: Option<Totals>,
    scan: Option<report::Report>,
}

#[derive(Default, Serialize)]
struct Totals {
    found: u64,
    opted_out: u64,
    imported: bool,
    runs: u64,
    lessons: u64,
    skipped: Vec<Skipped>,
}

impl Report {
    pub(super) fn has_skipped(&self) -> bool {
        self.transcripts.as_ref().is_some_and(|totals| !totals.skipped.is_empty())
    }
}

/// Shows the repeated errors, and learns from the transcripts if the user agrees.
pub(super) async fn offer(args: &InstallArgs, sharing: &Sharing, context: &mut Context) -> ApiResult<Report> {
    let target = &args.target;
    if transcripts_dir(target.client).is_none() || args.no_import || sharing.is_remote() {
        if args.import {
            context.out.note(&format!("folklore: existing {} transcripts cannot be imported", target.client.name()));
        }
        return Ok(Report::default());
    }
    let options = ScanOptions { within: target.project_dir()?, as_project: None };
    let scan = scan::read(scan::client_files(target.client), &options, context);
    let report = report::Report::new(&scan, DEFAULT_LIMIT, context).await;
    if !context.out.is_json() && (scan.transcripts > 0 || args.import) {
        context.out.text("");
        report.print(context);
    }
    let offer = Offer { scan: &scan, bank: sharing.bank_id(), client: Some(target.client) };
    let author = if target.dry_run {
        None
    } else if args.import {
        Some(RULES.to_owned())
    } else {
        let project = if target.project { " --project" } else { "" };
        let bank = offer.bank.map(|bank| format!(" --bank {bank}")).unwrap_or_default();
        offer.ask(context, &format!("run 'folklore scan{project}{bank} --learn AUTHOR'"))?
    };
    let mut totals = Totals { found: scan.transcripts, opted_out: scan.opted_out, ..Totals::default() };
    if let Some(author) = author {
        let learned = offer.accept(&author, context).await?;
        let skipped = scan.skipped.iter().cloned().chain(learned.skipped).collect();
        totals =
            Totals { imported: scan.transcripts > 0, runs: learned.runs, lessons: learned.lessons, skipped, ..totals };
    }
    Ok(Report { transcripts: Some(totals), scan: Some(report) })
}
