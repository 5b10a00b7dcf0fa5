//! What a step of a conversation shows about the values in it.

use folklore_fixes::ToolKind;

use super::{
    names::mentions_credential,
    shape::Shape,
    words::{WordList, among},
};

/// Whether a call reads a program's help or a project's documentation.
pub(super) fn reads_manual(action: &str) -> bool {
    let mut words = action.split([' ', '"', '\'']);
    words.any(|word| among(word, "--help help") || word.ends_with(".md") || word.ends_with("README"))
        && ToolKind::of_action(action) != ToolKind::Edit
}

/// The values that a failed step's output tells the reader to use, as in "try --revision 3f9a1c2e".
pub(super) fn proposals(output: &str) -> impl Iterator<Item = &str> {
    const VERBS: WordList =
        WordList::new("use try set pass add run rerun re-run retry export specify mean expected available");
    /// Words between the verb and the value.
    const REACH: usize = 4;
    output.lines().flat_map(|line| {
        let words: Vec<&str> = line.split([' ', '=', '`', '\'', '"', ',']).filter(|word| !word.is_empty()).collect();
        let is_verb = |at: usize| {
            VERBS.contains(words[at].trim_matches([':', '('])) && (at == 0 || !among(words[at - 1], "not cannot to"))
        };
        if !(0..words.len()).any(is_verb) || mentions_credential(line) {
            return Vec::new();
        }
        let offered = (0..words.len()).filter(|at| (at.saturating_sub(REACH)..*at).any(is_verb));
        let offered = offered.map(|at| words[at].trim_end_matches(['.', ')', '?', ';']));
        offered.filter(|word| Shape::of(word) != Shape::Common).collect::<Vec<_>>()
    })
}
