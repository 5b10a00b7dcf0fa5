//! Recognises the tools that read the operator's documentation, whose results are no caller's data.

use folklore_store::run::Step;

use super::words::{among, pieces};

/// A "document" or a "policy" may be a caller's.
const DOCUMENTATION: &str = "kb knowledgebase faq faqs handbook documentation";
/// Words for a caller's records.
const RECORDS: &str = "account case client customer member my patient personal ticket user";

/// `is_described_as_search` says whether the definition of the named tool [`describes_search`].
pub(super) fn reads_documentation(step: &Step, is_described_as_search: impl Fn(&str) -> bool) -> bool {
    let tool = step.action.split([' ', '(']).next().unwrap_or_default();
    let is_one_call = step.is_call() && !step.action.contains('\n');
    is_one_call && !names_records(tool) && (names_documentation(tool) || is_described_as_search(tool))
}

/// Whether a tool's description begins by saying that it searches the documentation, and nothing else.
pub(super) fn describes_search(description: &str) -> bool {
    let sentence = description.trim_start().split(['.', '\n']).next().unwrap_or_default();
    pieces(sentence).next().is_some_and(|verb| among(verb, "search searches query queries"))
        && names_documentation(sentence)
        && !names_records(sentence)
        && !has_word(sentence, "and or plus not")
}

fn names_documentation(text: &str) -> bool {
    has_word(text, DOCUMENTATION) || has_word(text, "knowledge") && has_word(text, "base")
}

fn names_records(text: &str) -> bool {
    pieces(text).any(|word| among(word.trim_end_matches('s'), RECORDS))
}

fn has_word(text: &str, list: &str) -> bool {
    pieces(text).any(|word| among(word, list))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_search_of_nothing_but_the_documentation_counts() {
        assert!(describes_search("Searches the FAQ. Use it before you ask the customer."));
        for description in [
            "Search the knowledge base and past orders.",
            "Search the patients' documentation.",
            "Run a tool that the knowledge base names.",
            "Search orders. See the handbook.",
            "",
        ] {
            assert!(!describes_search(description), "{description}");
        }
    }
}
