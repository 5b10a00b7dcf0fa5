//! Recognises the calls with which an agent looks up how its tools and APIs work.

use folklore_store::run::Step;

use crate::{
    learning::{obstacle::tool_of, teaching::links},
    privacy::sanitize::words::{among, pieces},
};

/// Words that name documentation, in a tool's name or a URL.
const MANUALS: &str = "docs documentation openapi swagger manual reference developer developers";
/// Words that name it in a tool's name only.
const DESCRIPTIONS: &str = "describe help schema";
/// A tool with one of each lists what can be called.
const CALLABLES: &str = "api apis endpoint endpoints tool tools";
const SEARCHES: &str = "search list find lookup discover spec";

/// Whether the step at `at` reads documentation. A page counts only if no earlier result has led the agent to its host.
pub(super) fn is_looked_up(steps: &[Step], at: usize) -> bool {
    let has = |text: &str, list: &str| pieces(text).any(|word| among(word, list));
    let tool = tool_of(&steps[at]).unwrap_or_default();
    if has(tool, MANUALS) || has(tool, DESCRIPTIONS) || has(tool, CALLABLES) && has(tool, SEARCHES) {
        return true;
    }
    let was_shown = |link: &str| steps[..at].iter().any(|step| step.observation.contains(links::host_of(link)));
    links::used_by(&steps[at]).first().is_some_and(|link| has(link, MANUALS) && !was_shown(link))
}
