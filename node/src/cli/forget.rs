//! `folklore forget`: erase the text of a lesson from this node.

use clap::Args;

use super::Context;
use crate::api::{Answer, ForgetRequest, ForgetResponse};

#[derive(Debug, Args)]
pub(super) struct ForgetArgs {
    /// Lesson id or prefix
    id: String,
}

pub(super) async fn run(args: ForgetArgs, context: &mut Context) -> Answer<u8> {
    let answer = context.client()?.post("forget", &ForgetRequest { id: args.id }).await?;
    context.show(&answer, text)?;
    Ok(0)
}

fn text(response: &ForgetResponse) -> String {
    let what = match (response.erased, response.again) {
        (true, _) => "its text was erased from this node",
        (false, true) if response.left.is_empty() => "it was already forgotten and no text remains",
        (false, true) => "it was already forgotten",
        (false, false) => "its text was not stored on this node",
    };
    let mut out = format!("{} is forgotten: {what}; it will not be fetched from peers again", response.id);
    for left in &response.left {
        out.push_str("\nbut ");
        out.push_str(left);
    }
    out
}
