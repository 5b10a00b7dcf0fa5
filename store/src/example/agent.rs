//! Compares the tags that describe agents: `work:`, a sketch of the system prompt, `:`, and a sketch of the tools' names.

/// The start of an agent's tag.
pub const WORK_PREFIX: &str = "work:";
/// The hashes of a sketch. Each keeps four bits, and is written as a letter.
pub const SKETCH_HASHES: usize = 28;
/// Two sets with this many equal hashes have a Jaccard similarity of about 0.4.
const MIN_EQUAL_HASHES: usize = 12;

/// Whether a tag describes an agent.
pub fn is_work_tag(tag: &str) -> bool {
    sketches(tag).is_some()
}

/// Whether two lists of tags describe one agent. `None` if either describes none.
pub fn is_same(one: &[String], other: &[String]) -> Option<bool> {
    let mut is_same = None;
    for (prompt, tools) in one.iter().filter_map(|tag| sketches(tag)) {
        for (other_prompt, other_tools) in other.iter().filter_map(|tag| sketches(tag)) {
            if are_alike(prompt, other_prompt) || are_alike(tools, other_tools) {
                return Some(true);
            }
            is_same = Some(false);
        }
    }
    is_same
}

/// Whether the answers of these agents to one situation compete. Two agents may read one message for different ends.
pub fn may_be_same(one: &[String], other: &[String]) -> bool {
    is_same(one, other) != Some(false)
}

/// One of the two may be empty.
fn sketches(tag: &str) -> Option<(&str, &str)> {
    let (prompt, tools) = tag.strip_prefix(WORK_PREFIX)?.split_once(':')?;
    (prompt.len().max(tools.len()) == SKETCH_HASHES).then_some((prompt, tools))
}

fn are_alike(one: &str, other: &str) -> bool {
    one.bytes().zip(other.bytes()).filter(|(a, b)| a == b).count() >= MIN_EQUAL_HASHES
}
