//! Writes a browser agent's steps: each action with its element's name, and what changed on the page as its result.

use std::sync::Arc;

use super::call::Call;
use folklore_events::{EventKind, PromptParts};
use folklore_formats::{
    page::{Page, typed_passwords},
    turns::Turn,
};
use folklore_privacy::mark_passwords;

/// The earlier turns that are searched for a page, when a gateway takes over a conversation.
const MAX_SEARCHED_TURNS: usize = 8;

/// The latest page that a conversation has shown.
#[derive(Clone, Default)]
pub(crate) struct Browser(Option<Arc<Page>>);

impl Browser {
    /// The state before the turn at `end`.
    pub fn before(call: &Call<'_>, end: usize) -> Self {
        Self((0..end).rev().take(MAX_SEARCHED_TURNS).find_map(|at| match call.turn(at)? {
            Turn::Result(result, _) => Some(Page::find(&result.output)?.0.into()),
            Turn::Prompt(..) | Turn::Reply(_) => None,
        }))
    }

    /// The step in which `action` led to `result`. The action is empty for a run's first page.
    pub fn step(&mut self, action: &str, result: PromptParts) -> EventKind {
        let action = self.0.as_ref().map_or_else(|| action.to_owned(), |page| page.named(action));
        let Some(page) = result.page else { return EventKind::Tool { action, observation: result.rest } };
        let change = page.change_from(self.0.as_deref());
        self.0 = Some(page);
        EventKind::Tool { action, observation: format!("{}\n{change}", result.rest).trim_start().to_owned() }
    }

    /// Masks what `action` types into a password's field, which only this page shows to be one.
    pub fn mask_passwords(&self, action: &mut String) {
        if let Some(page) = &self.0 {
            mark_passwords(&typed_passwords(&page.named(action)), action, &mut String::new());
        }
    }

    /// The password fields of its page, unless an `earlier` state had that page. The daemon gets no page with its ids.
    pub fn new_password_fields(&self, earlier: &Self) -> Vec<String> {
        match (&self.0, &earlier.0) {
            (Some(page), Some(before)) if Arc::ptr_eq(page, before) => Vec::new(),
            (page, _) => page.as_ref().map(|page| page.password_fields()).unwrap_or_default(),
        }
    }

    pub fn size_bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |page| page.size_bytes())
    }
}
