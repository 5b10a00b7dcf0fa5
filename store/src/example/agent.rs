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
    any_pair(one, other, |(prompt, tools), (other_prompt, other_tools)| {
        are_alike(prompt, other_prompt) || are_alike(tools, other_tools)
    })
}

/// Whether the answers of these agents to one situation compete. Agents with the same tools may still read a message
/// for different ends, so their tools count only if either has no system prompt.
pub fn may_be_same(one: &[String], other: &[String]) -> bool {
    let has_same_end = any_pair(one, other, |(prompt, tools), (other_prompt, other_tools)| {
        if prompt.is_empty() || other_prompt.is_empty() {
            are_alike(tools, other_tools)
        } else {
            are_alike(prompt, other_prompt)
        }
    });
    has_same_end != Some(false)
}

fn any_pair(one: &[String], other: &[String], test: impl Fn((&str, &str), (&str, &str)) -> bool) -> Option<bool> {
    let pairs = one.iter().flat_map(|tag| other.iter().filter_map(move |other| sketches(tag).zip(sketches(other))));
    pairs.map(|(one, other)| test(one, other)).max()
}

/// One of the two may be empty.
fn sketches(tag: &str) -> Option<(&str, &str)> {
    let (prompt, tools) = tag.strip_prefix(WORK_PREFIX)?.split_once(':')?;
    (prompt.len().max(tools.len()) == SKETCH_HASHES).then_some((prompt, tools))
}

fn are_alike(one: &str, other: &str) -> bool {
    one.bytes().zip(other.bytes()).filter(|(a, b)| a == b).count() >= MIN_EQUAL_HASHES
}
