//! `folklore cure`: print a task that removes an error's cause, or its lesson as a line for AGENTS.md.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{ApiError, ApiResult, Cure, CureRequest, Cures, ErrorCode, MAX_RECALL_QUERY_BYTES};
use folklore_api_handlers::write_cure;
use folklore_client::{Client, typed};
use folklore_sharing::cannot;
use folklore_workspace::Project;
use serde::Serialize;

use super::{
    Context,
    files::replacement,
    input::read_text,
    words::{indent, table},
};

/// The start of every lesson id.
const ID_START: &str = "bafk";
const NONE_KNOWN: &str =
    "No repeated error is known here. Name one, or let 'folklore scan' learn from old conversations.";

#[derive(Debug, Args)]
pub(super) struct CureArgs {
    /// An error, words from a known error, or a lesson id; '-' reads the error from standard input [default: the
    /// project's most repeated error]
    #[arg(value_name = "ERROR-OR-LESSON")]
    subject: Option<String>,
    /// Print the lesson as a line for AGENTS.md, instead of the task
    #[arg(long)]
    agents_md: bool,
    /// Append that line to the project's AGENTS.md, or with --write=FILE to another file
    #[arg(long, value_name = "FILE", num_args = 0..=1, require_equals = true, requires = "subject")]
    write: Option<Option<PathBuf>>,
    /// Name or id of a bank [default: all banks]
    #[arg(long)]
    bank: Option<String>,
}

#[derive(Serialize)]
struct Outcome {
    cures: Vec<Cure>,
    /// The file that got the line, unless it had it already.
    written: Option<String>,
}

pub(super) async fn run(args: CureArgs, context: &mut Context) -> ApiResult<u8> {
    let project = Project::of(&std::env::current_dir().map_err(cannot("locate the current directory"))?);
    let mut request = CureRequest { bank: args.bank, project: Some(project.name), ..CureRequest::default() };
    match args.subject {
        Some(id) if id.starts_with(ID_START) && !id.contains(' ') => request.lesson = Some(id),
        Some(dash) if dash == "-" => {
            request.error = Some(read_text(&mut context.input, MAX_RECALL_QUERY_BYTES, "the error")?);
        }
        error => request.error = error,
    }
    let cures = find(request, project.root.join(".git").exists(), context).await?;
    let mut outcome = Outcome { cures, written: None };
    let Some(cure) = outcome.cures.first() else {
        return context.show_own(&outcome, |_| NONE_KNOWN.into());
    };
    let text = match (&args.write, args.agents_md) {
        (None, false) => cure.task.clone(),
        (None, true) => line(cure)?.to_owned(),
        (Some(file), _) => {
            let (file, line) = (file.clone().unwrap_or_else(|| project.root.join("AGENTS.md")), line(cure)?);
            let is_new = append(&file, line).map_err(cannot(format!("write {}", file.display())))?;
            outcome.written = is_new.then(|| file.display().to_string());
            format!("{} {}:\n{line}", if is_new { "Added to" } else { "Already in" }, file.display())
        }
    };
    context.show_own(&outcome, |_| text)?;
    if args.write.is_none() && !args.agents_md && !context.out.is_json() {
        context.out.note(&hints(cure, &outcome.cures[1..]));
    }
    Ok(0)
}

async fn find(mut request: CureRequest, in_checkout: bool, context: &Context) -> ApiResult<Vec<Cure>> {
    let ask = async |client: &Client, request: &CureRequest| {
        ApiResult::Ok(typed::<Cures>(&client.post("cure", request).await?)?.cures)
    };
    let found = async {
        let client = context.client()?;
        let cures = ask(&client, &request).await?;
        // In a checkout, another project's error would send the agent to change the wrong repository.
        if cures.iter().all(is_unknown) && !in_checkout && request.project.take().is_some() {
            ask(&client, &request).await
        } else {
            Ok(cures)
        }
    };
    match (found.await, &request.error) {
        // An error from `scan` needs no daemon and no home.
        (Err(failure), Some(error)) if failure.code == ErrorCode::Unavailable && !error.trim().is_empty() => {
            Ok(vec![write_cure(error, 0, None, None)])
        }
        (found, _) => found,
    }
}

/// The daemon also answers for words that match no error, with a task that only quotes them.
fn is_unknown(cure: &Cure) -> bool {
    cure.count == 0 && cure.lesson.is_none() && cure.held.is_none()
}

fn line(cure: &Cure) -> ApiResult<&str> {
    cure.agents_md.as_deref().ok_or_else(|| match &cure.held {
        Some(id) => ApiError::refused(format!("its lesson {id} is pending review as dangerous: see 'folklore review'")),
        None => ApiError::not_found(
            "no lesson is known for this error: run 'folklore scan', or 'folklore teach' one. In a checkout, \
             words find only that project's errors; for others, give the whole error line or a lesson id",
        ),
    })
}

/// Returns false if the file has the line already.
fn append(path: &Path, line: &str) -> io::Result<bool> {
    let staged = replacement(path)?;
    let old = if path.exists() { fs::read_to_string(path)? } else { String::new() };
    if old.lines().any(|known| known.trim() == line) {
        return Ok(false);
    }
    let newline = if old.contains("\r\n") { "\r\n" } else { "\n" };
    let gap = if old.is_empty() || old.ends_with('\n') { "" } else { newline };
    staged.file().write_all([&old, gap, line, newline].concat().as_bytes())?;
    staged.commit().map(|_| true)
}

fn hints(cure: &Cure, others: &[Cure]) -> String {
    let mut text = "\nGive this task to your agent. Nothing was written.".to_owned();
    if let Some(lesson) = &cure.lesson {
        let id = folklore_api::short_id(&lesson.id);
        text += &format!("\nTo tell agents in AGENTS.md instead: folklore cure {id} --agents-md, or --write");
    }
    if let Some(id) = &cure.held {
        text +=
            &format!("\nLesson {id} was left out, because it is pending review as dangerous: see 'folklore review'.");
    }
    if !others.is_empty() {
        let rows = table(others.iter().map(|other| vec![format!("{}x", other.count), other.error.clone()]));
        text += &format!("\nOther repeated errors, for folklore cure 'WORDS':\n{}", indent(&rows, "  "));
    }
    text
}
