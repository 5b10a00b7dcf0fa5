//! `folklore edit`: reword a lesson, on the command line or in an editor.

use std::{env, fs, io, process::Command};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, EditLessonRequest, EditedLesson, RemovalEffect, RemovedLesson, RestoreRequest, ShowRequest,
    ShowResponse,
};
use folklore_api_server::MAX_TEACH_BYTES;
use folklore_client::typed;
use folklore_os::private;
use serde_json::json;

use super::{
    Context,
    input::read_text,
    prompt,
    restore::{self, Confirmation},
    teach,
    words::{author, short_id, with_lines},
};

const DEFAULT_EDITOR: &str = if cfg!(windows) { "notepad" } else { "vi" };

/// The lesson gets a new id and keeps its project and the errors that bring it up. Its copies change with it.
#[derive(Debug, Args)]
pub(super) struct EditArgs {
    /// Lesson id, as 'folklore list' prints it
    id: String,
    /// The new wording or a routine's new code, or '-' to read it from stdin [default: open $VISUAL or $EDITOR]
    #[arg(conflicts_with = "dry_run")]
    text: Vec<String>,
    /// The new title [default: the first sentence]
    #[arg(long, value_name = "TEXT", conflicts_with = "dry_run")]
    title: Option<String>,
    /// Name or id of the bank, if several hold the lesson
    #[arg(long)]
    bank: Option<String>,
    /// Go back to this version, which 'folklore show' lists in the lesson's history
    #[arg(long, conflicts_with_all = ["text", "title"])]
    restore: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(args: EditArgs, context: &mut Context) -> ApiResult<u8> {
    let EditArgs { id, text, title, bank, restore, confirmation } = args;
    if restore {
        let request = RestoreRequest { id: Some(id), bank, ..RestoreRequest::default() };
        return restore::run(request, confirmation, context).await;
    }
    let client = context.client()?;
    let content = match text.join(" ").as_str() {
        "-" => read_text(&mut context.input, MAX_TEACH_BYTES, "the lesson")?,
        _ if text.is_empty() => {
            let request = ShowRequest { bank: bank.clone(), ..ShowRequest::new(&id) };
            let old = typed::<ShowResponse>(&client.post("show", &request).await?)?.lesson.fields.content;
            let new = if title.is_some() { old.clone() } else { in_editor(&old, context)? };
            if title.is_none() && new.trim() == old {
                return context.show_own(&json!({"id": id, "removed": []}), |_| format!("unchanged: {id}"));
            }
            new
        }
        given => given.to_owned(),
    };
    if content.trim().is_empty() {
        return Err(ApiError::bad_request(format!(
            "the new wording is empty; to remove the lesson, run 'folklore remove {id}'"
        )));
    }
    context.post("lessons/edit", &EditLessonRequest { id, content, title, bank }, shown).await
}

/// Lets the user change `text` in a private temporary file.
fn in_editor(text: &str, context: &Context) -> ApiResult<String> {
    let chosen =
        ["VISUAL", "EDITOR"].into_iter().find_map(|name| env::var(name).ok().filter(|it| !it.trim().is_empty()));
    let editor = chosen.or_else(|| prompt::is_interactive(context).then(|| DEFAULT_EDITOR.to_owned()));
    let editor = editor.ok_or_else(|| ApiError::bad_request("give the new wording after the id, or set EDITOR"))?;
    // The variable may hold arguments, as in `code --wait`, or a path with spaces or backslashes.
    let words = shlex::split(&editor).filter(|words| !words.is_empty() && !fs::exists(&editor).unwrap_or(false));
    let words = words.unwrap_or_else(|| vec![editor.clone()]);
    let edit = || {
        let dir = private::temporary_dir("folklore-edit-", &env::temp_dir())?;
        let file = dir.path().join("lesson.md");
        fs::write(&file, format!("{text}\n"))?;
        let status = Command::new(&words[0]).args(&words[1..]).arg(&file).status()?;
        if status.success() {
            folklore_os::text::read_to_string(&file)
        } else {
            Err(io::Error::other(status.to_string()))
        }
    };
    let edited = edit()
        .map_err(|error| ApiError::failed(format!("the editor '{editor}' failed, so nothing changed: {error}")))?;
    Ok(edited.replace("\r\n", "\n"))
}

fn shown(EditedLesson { taught, removed, left }: &EditedLesson) -> String {
    let replaced = |old: &RemovedLesson| {
        let authors = old.authors.iter().map(author).collect::<Vec<_>>().join(" and ");
        let by = if authors.is_empty() { String::new() } else { format!(" by {authors}") };
        let effect = match old.effect {
            RemovalEffect::Withdrawn => "is withdrawn",
            _ => "stays in the bank, but agents get the new wording instead",
        };
        format!("  the old lesson {}{by} {effect}", short_id(&old.id))
    };
    let new = short_id(taught.taught.merged_into.as_ref().unwrap_or(&taught.taught.id));
    let first = if !removed.is_empty() {
        format!("edited: it is now {new}")
    } else if taught.held.is_some() {
        format!("pending review: the new wording is {new}")
    } else if taught.taught.new {
        format!("stored: the new wording is {new}")
    } else {
        format!("unchanged: {new}")
    };
    let warnings = left.iter().map(|left| format!("but {left}"));
    with_lines(first + &teach::consequences(taught), removed.iter().map(replaced).chain(warnings))
}
