//! `folklore bundle`: carry a bank's records between sites in a file.

use std::{
    io::{self, Seek},
    path::{Path, PathBuf},
};

use clap::Subcommand;
use serde_json::json;

use super::{
    Context, EXIT_SKIPPED,
    files::{is_stdio, open_seekable, replacement},
    words::{bytes, count, short_hash},
};
use crate::{
    api::{Answer, BundleReport, BundleRequest},
    client::typed,
    transfer::{
        bundle, cannot,
        container::{Container, Kind},
    },
};

#[derive(Debug, Subcommand)]
pub(super) enum BundleCommand {
    /// Write a bank's signed records to a file
    Write {
        /// The file to write, or - for stdout. Protect it like a ticket
        file: PathBuf,
        /// The bank's name or id [default: the default bank]
        #[arg(long)]
        bank: Option<String>,
    },
    /// Check and store the records of a bundle, as if a peer had sent them
    Read {
        /// The bundle, or - for stdin
        file: PathBuf,
    },
}

pub(super) async fn run(command: BundleCommand, context: &mut Context) -> Answer<u8> {
    match command {
        BundleCommand::Write { file, bank } => write(&file, bank, context).await,
        BundleCommand::Read { file } => read(&file, context).await,
    }
}

async fn write(path: &Path, bank: Option<String>, context: &mut Context) -> Answer<u8> {
    if !context.out.is_json() {
        super::list::preview_bank(bank.clone(), "the bundle", context).await;
    }
    let download = context.client()?.download("bundle/write", Some(json!(BundleRequest { bank }))).await?;
    if is_stdio(path) {
        return download.copy_to(&mut io::stdout()).await.map(|()| 0);
    }
    let failed = cannot(format!("write {}", path.display()));
    let out = replacement(path).map_err(&failed)?;
    download.copy_to(&mut out.file()).await?;
    let (_, bank, records) = bundle::inspect(out.file()).map_err(&failed)?;
    let size = out.commit().and_then(|file| file.metadata()).map_err(&failed)?.len();
    let (bank, path) = (bank.to_string(), path.to_string_lossy());
    context.show_own(&json!({"file": path, "bank": bank, "records": records, "bytes": size}), |_| {
        format!("wrote {} of bank {} to {path} ({})", count(records, "record"), short_hash(&bank), bytes(size))
    })
}

async fn read(path: &Path, context: &mut Context) -> Answer<u8> {
    let (mut file, failed) = (open_seekable(path, &mut context.input)?, cannot(format!("read {}", path.display())));
    // The daemon checks again. This keeps a mistaken file, such as a backup, from leaving the machine.
    Container::verify(Kind::Bundle, &file).map_err(&failed)?;
    file.rewind().map_err(&failed)?;
    let answer = context.client()?.post_file("bundle/read", file).await?;
    context.show(&answer, |report: &BundleReport| {
        format!("bank '{}': {}, {} already known", report.bank_name, count(report.stored, "new record"), report.known)
    })?;
    let BundleReport { declined, invalid, .. } = typed(&answer)?;
    let problems = [
        (declined, "not allowed by the bank's membership, policy or quotas"),
        (invalid, "invalid signature or lesson; the bundle was altered"),
    ];
    for (records, reason) in problems.into_iter().filter(|(records, _)| *records > 0) {
        context.out.note(&format!("skipped {}: {reason}", count(records, "record")));
    }
    Ok(if declined + invalid > 0 { EXIT_SKIPPED } else { 0 })
}
