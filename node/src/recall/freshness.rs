//! Tells a reader what bears on whether a lesson still holds: its age, and the names that the checkout has lost.
//!
//! Neither decides which lessons are given. The daemon may be on another machine, so it only lists the
//! [anchors](crate::workspace::project::anchors), and the hook or the MCP server adds the warnings.

use std::{collections::BTreeMap, time::Duration};

use super::{Selector, compact};
use crate::{
    api::{ApiError, ApiResult, ContextResponse, short_id},
    timing,
    workspace::project::{Checkout, Lack, Project, anchors, lack_notice},
};

/// How long an MCP tool may search the checkout.
const TOOL_SEARCH_LIMIT: Duration = Duration::from_secs(1);

impl Selector<'_> {
    /// Notes the age of each selected lesson, and the project whose checkout the lessons can be compared with.
    pub(super) fn note_freshness(&mut self) {
        let now_ms = self.library.engine.clock.now().0;
        for candidate in &self.selection.injected {
            if let Some(record) = self.eligibility.teaching(candidate) {
                let age = Duration::from_millis(now_ms.saturating_sub(record.fields().at_ms));
                self.selection.ages.insert(candidate.lesson.id(), age);
            }
        }
        self.selection.projects.clone_from(&self.eligibility.projects);
    }
}

/// How an agent corrects a lesson.
#[derive(Clone, Copy)]
pub(crate) enum CorrectWith {
    Command,
    McpTool,
}

/// Adds a warning to each lesson in `text` of whose anchors `checkout` lacks one. `listed` has them by lesson id.
pub(crate) fn warn_of_lost_anchors(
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
        compact::add_remark(text, id, &warning);
    }
}

/// The response for an MCP tool, with the warnings for `project`'s checkout.
pub(crate) async fn with_warnings(mut found: ContextResponse, project: &Project) -> ApiResult<ContextResponse> {
    let checkout = Checkout::new(&project.root, timing::wait(TOOL_SEARCH_LIMIT));
    let search = tokio::task::spawn_blocking(move || {
        warn_of_lost_anchors(&mut found.text, &found.anchors, &checkout, CorrectWith::McpTool);
        found
    });
    search.await.map_err(|_| ApiError::failed("internal error while searching the checkout"))
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Lesson, LessonDraft, LessonKind, Standing};

    use super::*;
    use crate::recall::{Candidate, Selection};

    fn block(days: u64, budget: usize) -> String {
        let lesson = Lesson::new(LessonDraft {
            kind: LessonKind::Strategy,
            title: "Seed".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Seed first.\nThen test.".into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        })
        .unwrap();
        let standing = Standing {
            authors: Vec::new(),
            taught_by: 1,
            helped: 0,
            hurt: 0,
            disputed: 0,
            endorsed: 0,
            endorsed_by_curator: false,
            withdrawn: false,
            evidence: Vec::new(),
        };
        let mut selection = Selection::default();
        selection.ages.insert(lesson.id(), Duration::from_secs(days * 24 * 3600));
        selection.injected.push(Candidate { lesson, bank: BankId([0; 32]), standing });
        selection.render(budget).unwrap()
    }

    #[test]
    fn the_age_follows_the_quoted_text() {
        for (days, line) in
            [(0, ""), (1, "(1 day old)\n"), (60, "(60 days old)\n"), (61, "(2 months old)\n"), (800, "(2 years old)\n")]
        {
            let block = block(days, 500);
            assert!(block.ends_with(&format!("]\n| Seed first.\n| Then test.\n{line}END FOLKLORE")), "{block}");
        }
    }

    #[test]
    fn an_authors_clock_takes_no_room_from_lessons() {
        let fresh = block(0, 500);
        assert_eq!(block(90, fresh.len()), fresh);
    }
}
