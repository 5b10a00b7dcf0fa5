//! `folklore scan`: show the errors that recur in existing transcripts, and offer to learn from them.

pub(super) mod learn;
pub(super) mod report;

use std::path::PathBuf;

use clap::{Args, ValueEnum, builder::PossibleValuesParser};
use folklore_api::{ApiError, ApiResult};
use folklore_config::induction::PROVIDERS;
use folklore_formats::Found;
use folklore_workspace::{Agent, Project, find_transcripts, project::OPT_OUT_FILE, transcripts_dir};
use folklore_writer::{Scan, ScanOptions, scan};
use serde::Serialize;

use self::{
    learn::{Learned, Offer, RULES},
    report::{DEFAULT_LIMIT, Report},
};
use super::{Context, EXIT_SKIPPED};

#[derive(Debug, Args)]
pub(super) struct ScanArgs {
    /// Transcripts, or folders of them [default: those of the installed coding agents]
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Read only the conversations that started in or below the current directory
    #[arg(long)]
    project: bool,
    /// Count all of PATH for the project in DIR, for example a teammate's transcripts
    #[arg(long, value_name = "DIR", requires = "paths", conflicts_with = "project")]
    as_project: Option<PathBuf>,
    /// The number of errors to show for each project
    #[arg(long, value_name = "N", default_value_t = DEFAULT_LIMIT)]
    limit: usize,
    /// Learn without asking: with the extractor alone ('rules'), or also with a learning model
    #[arg(long, value_name = "AUTHOR", value_parser = PossibleValuesParser::new([RULES].into_iter().chain(PROVIDERS)))]
    learn: Option<String>,
    /// Do not offer to learn
    #[arg(long, conflicts_with_all = ["learn", "bank"])]
    no_learn: bool,
    /// Share the lessons with the members of this private bank. A team gets only those of its own project
    /// [default: keep them on this node]
    #[arg(long)]
    bank: Option<String>,
}

#[derive(Serialize)]
struct Scanned {
    #[serde(flatten)]
    report: Report,
    learned: Option<Learned>,
}

pub(super) async fn run(args: ScanArgs, context: &mut Context) -> ApiResult<u8> {
    let is_remote = context.remote()?.is_some();
    if is_remote && args.learn.is_some() {
        return Err(ApiError::bad_request("--learn needs a local daemon, which keeps transcripts from peers"));
    }
    let options = ScanOptions {
        within: args.project.then(|| folder(&".".into())).transpose()?,
        as_project: args.as_project.as_ref().map(folder).transpose()?,
    };
    if options.as_project.as_deref().is_some_and(|dir| Project::of(dir).opted_out) {
        return Err(ApiError::refused(format!("that project is excluded by a {OPT_OUT_FILE} file")));
    }
    let files = match args.paths.as_slice() {
        [] => Agent::value_variants().iter().flat_map(|client| client_files(*client)).collect(),
        paths => given_files(paths)?,
    };
    let scan = read(files, &options, context);
    let report = Report::new(&scan, args.limit, context).await;
    report.print(context);
    let offer = Offer { scan: &scan, bank: args.bank.as_deref(), client: None };
    let author = match args.learn {
        None if !args.no_learn && !is_remote => offer.ask(context, "add --learn AUTHOR to this command")?,
        chosen => chosen,
    };
    let learned = match author {
        Some(author) => Some(offer.accept(&author, context).await?),
        None => None,
    };
    // The user did not choose the files in a client's folder, and its last line may be half written.
    let has_skipped = !scan.skipped.is_empty() || learned.as_ref().is_some_and(|it| !it.skipped.is_empty());
    if context.out.is_json() {
        context.out.json(&Scanned { report, learned })?;
    }
    Ok(if has_skipped && !args.paths.is_empty() { EXIT_SKIPPED } else { 0 })
}

fn folder(path: &PathBuf) -> ApiResult<PathBuf> {
    folklore_os::dirs::canonicalize(path)
        .map_err(|error| ApiError::not_found(format!("cannot find {}: {error}", path.display())))
}

pub(super) fn client_files(client: Agent) -> Vec<Found> {
    let paths = transcripts_dir(client).map(|dir| find_transcripts(client, &dir)).unwrap_or_default();
    paths.into_iter().map(|path| Found { path, walked: true, aside: false, problem: None }).collect()
}

fn given_files(paths: &[PathBuf]) -> ApiResult<Vec<Found>> {
    let mut files = folklore_formats::expand(&paths.iter().map(folder).collect::<ApiResult<Vec<_>>>()?);
    files.retain(|file| !file.is_companion());
    Ok(files)
}

/// Scans with a progress bar.
pub(super) fn read(files: Vec<Found>, options: &ScanOptions, context: &Context) -> Scan {
    let bar = context.progress_bar("Reading transcripts {bar:30} {percent}%");
    bar.iter().for_each(|bar| bar.set_length(2 * files.iter().map(scan::size).sum::<u64>()));
    scan::scan(files, options, &|bytes| bar.iter().for_each(|bar| bar.inc(bytes)))
}
