//! Splits a prompt into the program's fixed text, the task, and the observation that changes from step to step.
//!
//! | the prompt | what splits it | when |
//! | --- | --- | --- |
//! | shows a page | [`PromptParts`], by the prompt's own structure | before it is recorded, from the first request |
//! | has its task in the system message | `SystemMessages` in `gateway` | before it is recorded |
//! | wraps its task in fixed text | `Templates` in `recall`, by comparing prompts | when it is searched or listed |
//!
//! Fixed text around a task stays in the recorded run. It may define the answer's form, which the lesson writer must
//! see, and an example's key must not change when a template becomes known.

pub(crate) mod sections;

use std::sync::Arc;

use folklore_formats::{page::Page, steps};

pub(crate) use self::sections::goal;

/// A prompt or a tool's result, with its page set apart.
#[derive(Clone)]
pub struct PromptParts {
    pub page: Option<Arc<Page>>,
    /// The text around the page.
    pub rest: String,
}

impl PromptParts {
    pub fn of(text: &str) -> Self {
        let Some((page, place)) = Page::find(text) else { return Self { page: None, rest: text.to_owned() } };
        let mut before = text[..place.start].trim_end();
        let mut after = &text[place.end..];
        let opening = before.lines().next_back().unwrap_or_default();
        if opening.starts_with("```") && after.starts_with("```") {
            before = before[..before.len() - opening.len()].trim_end();
            after = after.trim_start_matches('`');
        }
        Self { page: Some(Arc::new(page)), rest: format!("{before}\n{after}").trim().to_owned() }
    }

    /// What a run that begins with this prompt is recorded as doing.
    pub fn task(&self) -> String {
        let goal = if self.page.is_some() { goal(&self.rest) } else { None };
        goal.unwrap_or_else(|| steps::user_text(&self.rest))
    }
}
