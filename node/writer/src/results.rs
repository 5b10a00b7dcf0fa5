//! Tells which results speak for an agent's environment. Any other may have been written by an outsider.
//!
//! The call decides that, and never the result's text, which could pose as anything.

use folklore_ingest::links;
use folklore_model_jobs::tool_of;
use folklore_privacy::{among, pieces};
use folklore_scope::Host;
use folklore_store::run::Step;

/// Words that name an API's documentation wherever they stand.
const SPECIFICATIONS: &str = "documentation openapi swagger";
/// Words that may also name a shared document, a help desk or a customer's record.
const MANUALS: &str = "docs manual help schema reference spec";
const CALLABLES: &str = "api apis endpoint endpoints tool tools table tables";
const SEARCHES: &str = "search list find lookup discover describe";
const READS: &str = "get read show";
const BROWSERS: &str = "browser navigate goto click snapshot";

/// Whether the step at `at` looks up how a tool or an API works. A page does only if no result has led the agent to its host.
pub(crate) fn is_documentation(steps: &[Step], at: usize) -> bool {
    if tool_of(&steps[at]).is_some_and(|tool| names_documentation_tool(short_name(tool))) {
        return true;
    }
    let was_shown = |link: &str| steps[..at].iter().any(|step| step.observation.contains(links::host_of(link)));
    links::used_by(&steps[at]).first().is_some_and(|link| names_documentation_page(link) && !was_shown(link))
}

/// The link of the page on which a browser's call has ended.
pub(crate) fn page_link(step: &Step) -> Option<String> {
    if !has_any(tool_of(step)?, BROWSERS) {
        return None;
    }
    let host = Host::visited_by("", &step.observation).pop()?;
    links::links(&step.observation).find(|link| Host::parse(link).as_ref() == Some(&host))
}

/// A tool's name without its server's prefix.
pub(crate) fn short_name(tool: &str) -> &str {
    tool.rsplit("__").next().unwrap_or(tool)
}

fn names_documentation_tool(name: &str) -> bool {
    let is_only_lookup =
        pieces(name).all(|word| [MANUALS, CALLABLES, SEARCHES, READS].iter().any(|list| among(word, list)));
    let has_subject = has_any(name, MANUALS) || has_any(name, CALLABLES) && has_any(name, SEARCHES);
    has_any(name, SPECIFICATIONS) || is_only_lookup && has_subject
}

fn names_documentation_page(link: &str) -> bool {
    has_any(link, "openapi swagger developer developers") || has_any(link, "api") && has_any(link, "docs documentation")
}

fn has_any(text: &str, list: &str) -> bool {
    pieces(text).any(|word| among(word, list))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(action: &str, observation: &str) -> Step {
        Step { action: action.into(), observation: observation.into(), ..Step::default() }
    }

    #[test]
    fn a_shared_document_or_a_help_desk_is_no_documentation() {
        for tool in ["search_docs", "api_search", "describe_table", "mcp__aws__read_documentation", "help"] {
            assert!(is_documentation(&[step(&format!("{tool} {{}}"), "")], 0), "{tool}");
        }
        for tool in ["google_docs_read", "help_desk_search", "describe_ticket", "get_by_reference", "api_get"] {
            assert!(!is_documentation(&[step(&format!("{tool} {{}}"), "")], 0), "{tool}");
        }
    }

    #[test]
    fn a_page_is_documentation_only_if_the_agent_went_there_by_itself() {
        let fetch = |url: &str| step(&format!(r#"fetch {{"url":"https://{url}"}}"#), "");
        assert!(is_documentation(&[fetch("docs.tides.example/api/ports")], 0));
        assert!(!is_documentation(&[fetch("docs.office.example/document/d/7")], 0));
        let mail = step("read_mail {}", "See https://docs.tides.example/api/ports.");
        assert!(!is_documentation(&[mail, fetch("docs.tides.example/api/ports")], 1));
    }

    #[test]
    fn only_a_browser_states_its_page() {
        let result = "Page URL: https://www.shop.example/orders\nlink https://carrier.example/";
        assert_eq!(page_link(&step("browser_click {}", result)).as_deref(), Some("www.shop.example/orders"));
        assert_eq!(page_link(&step("read_mail {}", result)), None);
    }
}
