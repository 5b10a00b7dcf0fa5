//! `folklore bundle`: carry a bank's records between sites in a file.

mod contribution;
mod playbook;

use std::{
    fs::File,
    io::{self, Read, Seek},
    path::{Path, PathBuf},
};

use clap::Subcommand;
use folklore_api::{ApiError, ApiResult, BundleReport, BundleRequest};
use folklore_client::typed;
use folklore_sharing::{
    AnyContribution, Container, ContainerKind,
    armor::{self, MAX_TEXT_BYTES},
    bundle, cannot,
};
use serde_json::json;

use super::{
    Context, EXIT_SKIPPED,
    files::{is_stdio, open_seekable, replacement},
    incomplete::{self, Taken},
    words::{bytes, count, short_hash},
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
    /// Check and store the records of a bundle, as if a peer had sent them, or take in a contribution
    Read {
        /// A bundle, a text that holds a contribution from 'folklore share' or 'folklore dispute', or - for stdin
        file: PathBuf,
        /// Endorse the contribution without asking, so that the bank's followers get it
        #[arg(long)]
        endorse: bool,
    },
}

pub(super) async fn run(command: BundleCommand, context: &mut Context) -> ApiResult<u8> {
    match command {
        BundleCommand::Write { file, bank } => write(&file, bank, context).await,
        BundleCommand::Read { file, endorse } => match open(&file, &mut context.input)? {
            Input::Contribution(AnyContribution::Single(signed)) => {
                contribution::take_in(&signed, endorse, context).await
            }
            Input::Contribution(AnyContribution::Playbook(signed)) => {
                playbook::take_in(&signed, endorse, context).await
            }
            Input::Bundle(_) if endorse => {
                Err(ApiError::bad_request("--endorse is for a contribution from 'folklore share', not for a bundle"))
            }
            Input::Bundle(opened) => read(&file, opened, context).await,
        },
    }
}

enum Input {
    Bundle(File),
    Contribution(AnyContribution),
}

/// Reads no more of an input that is no bundle than a contribution can have.
fn open(path: &Path, stdin: &mut dyn Read) -> ApiResult<Input> {
    let failed = cannot(format!("read {}", path.display()));
    let mut file;
    let input: &mut dyn Read = if is_stdio(path) {
        stdin
    } else {
        file = File::open(path).map_err(&failed)?;
        &mut file
    };
    let mut head = Vec::new();
    (&mut *input).take(MAX_TEXT_BYTES as u64 + 1).read_to_end(&mut head).map_err(&failed)?;
    // An issue may well begin with this command, whose first words are also those of a bundle.
    if !ContainerKind::Bundle.starts(&head) || head.starts_with(b"folklore bundle read") {
        return Ok(Input::Contribution(armor::read(&head).map_err(&failed)?));
    }
    // A pipe cannot be opened again.
    let source = if !is_stdio(path) && path.is_file() { path } else { Path::new("-") };
    open_seekable(source, &mut head.as_slice().chain(input)).map(Input::Bundle)
}

async fn write(path: &Path, bank: Option<String>, context: &mut Context) -> ApiResult<u8> {
    let request = BundleRequest { bank };
    let download = context.client()?.download("bundle/write", Some(json!(request))).await?;
    incomplete::warn(Taken::One(request.bank.clone()), "the bundle", context).await?;
    if !context.out.is_json() {
        super::list::preview_bank(request.bank, "the bundle", context).await;
    }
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

async fn read(path: &Path, mut file: File, context: &mut Context) -> ApiResult<u8> {
    let failed = cannot(format!("read {}", path.display()));
    // The daemon checks again. This keeps a mistaken file, such as a backup, from leaving the machine.
    Container::verify(ContainerKind::Bundle, &file).map_err(&failed)?;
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
