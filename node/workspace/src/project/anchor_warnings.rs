//! Warns a reader of the names in a lesson that the checkout has lost.
//!
//! The daemon may be on another machine, so it only lists the [`anchors`], and the hook or the MCP server adds the
//! warnings.

use std::{collections::BTreeMap, time::Duration};

use folklore_api::{ApiError, ApiResult, ContextResponse, add_remark, short_id};
use folklore_pacing::timing;

use super::{Checkout, Lack, Project, anchors, lack_notice};

/// How long an MCP tool may search the checkout.
const TOOL_SEARCH_LIMIT: Duration = Duration::from_secs(1);

/// How an agent corrects a lesson.
#[derive(Clone, Copy)]
pub enum CorrectWith {
    Command,
    McpTool,
}

/// Adds a warning to each lesson in `text` of whose anchors `checkout` lacks one. `listed` has them by lesson id.
pub fn warn_of_lost_anchors(
    text: &mut String,
    listed: &BTreeMap<String, Vec<String>>,
    checkout: &Checkout,
    correct_with: CorrectWith,
) {
    let decoded = listed.iter().map(|(id, names)| (short_id(id), anchors::decode(names))).collect();
    for (id, gone) in checkout.lacking::<&str>(decoded) {
        let how = match correct_with {
            CorrectWith::Command => format!("`folklore teach --supersedes {id} NOTE`"),
            CorrectWith::McpTool => format!("call teach with supersedes={id}"),
        };
        let mut warning = lack_notice(&gone);
        if gone.iter().any(Lack::questions_text) {
            warning += &format!(" If the note is outdated, correct it: {how}.");
        }
        add_remark(text, id, &warning);
    }
}

/// The response for an MCP tool, with the warnings for `project`'s checkout.
pub async fn with_warnings(mut found: ContextResponse, project: &Project) -> ApiResult<ContextResponse> {
    let checkout = Checkout::new(&project.root, timing::wait(TOOL_SEARCH_LIMIT));
    let search = tokio::task::spawn_blocking(move || {
        warn_of_lost_anchors(&mut found.text, &found.anchors, &checkout, CorrectWith::McpTool);
        found
    });
    search.await.map_err(|_| ApiError::failed("internal error while searching the checkout"))
}
