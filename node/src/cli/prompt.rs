//! Questions for a user at a terminal.

use std::io::{self, IsTerminal};

use folklore_api::{ApiError, ApiResult};

use crate::cli::Context;

pub(super) fn is_interactive(context: &Context) -> bool {
    context.shows_progress() && io::stdin().is_terminal()
}

/// Asks a question whose default answer is no.
pub(super) fn confirm(context: &mut Context, question: &str) -> ApiResult<bool> {
    Ok(matches!(ask(context, &format!("{question} [y/N]"))?.as_str(), "y" | "yes"))
}

/// The error for a confirmation that was not given. `consequence` says what did not happen.
pub(super) fn declined(context: &Context, consequence: &str) -> ApiError {
    let remedy = if is_interactive(context) { "" } else { ": to agree without a terminal, add --yes" };
    ApiError::bad_request(format!("{consequence}{remedy}"))
}

/// Asks until the reply is valid. `None` if it is empty.
pub(super) fn ask_for<T>(
    context: &mut Context,
    question: &str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> ApiResult<Option<T>> {
    loop {
        let reply = read_reply(context, question)?;
        if reply.is_empty() {
            return Ok(None);
        }
        match parse(&reply) {
            Ok(value) => return Ok(Some(value)),
            Err(error) => context.out.note(&format!("folklore: {error}")),
        }
    }
}

/// Asks for one of several words, and returns the reply in lower case.
pub(super) fn ask(context: &mut Context, question: &str) -> ApiResult<String> {
    Ok(read_reply(context, question)?.to_lowercase())
}

/// Asks on stderr and reads one line. Without a terminal the reply is empty, which selects the default.
fn read_reply(context: &mut Context, question: &str) -> ApiResult<String> {
    let mut reply = String::new();
    if is_interactive(context) {
        context.out.note(question);
        io::stdin()
            .read_line(&mut reply)
            .map_err(|error| ApiError::failed(format!("cannot read the reply: {error}")))?;
    }
    Ok(reply.trim().to_owned())
}
