//! `folklore completions` and `folklore man`, both generated from the CLI definition.

use std::{fs, io, path::PathBuf};

use clap::{Args, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;
use folklore_api::{ApiError, ApiResult};
use serde_json::json;

use super::{Cli, Context, help::with_examples};

#[derive(Debug, Args)]
pub(super) struct CompletionsArgs {
    /// The shell that will load the script
    shell: Shell,
}

#[derive(Debug, Args)]
pub(super) struct ManArgs {
    /// Write folklore.1 and a page for each subcommand to this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

pub(super) fn completions(args: &CompletionsArgs, context: &mut Context) -> ApiResult<u8> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "folklore", &mut script);
    print(&script, context)
}

pub(super) fn man(args: &ManArgs, context: &mut Context) -> ApiResult<u8> {
    let Some(dir) = &args.out else {
        let mut page = Vec::new();
        let rendered = Man::new(Cli::command().disable_help_subcommand(true)).render(&mut page);
        rendered.map_err(|error| ApiError::failed(format!("cannot render the man page: {error}")))?;
        return print(&page, context);
    };
    let shown = dir.display().to_string();
    let failed = |error: io::Error| ApiError::failed(format!("cannot write man pages to {shown}: {error}"));
    let program = with_examples(Cli::command());
    fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(program, dir)).map_err(failed)?;
    context.show_own(&json!({"out": shown}), |_| format!("wrote the man pages to {shown}"))?;
    Ok(0)
}

fn print(bytes: &[u8], context: &mut Context) -> ApiResult<u8> {
    let text = String::from_utf8_lossy(bytes);
    context.show_own(&json!({"text": text}), |_| text.to_string())?;
    Ok(0)
}
