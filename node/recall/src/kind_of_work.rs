//! Tells the agents of a fleet apart, although they share a gateway, a bank and a project.
//!
//! Similar words cannot do that: a bank's customers and a shop's both ask for refunds. So a run gets work tags from
//! [`Agents`](super::agents::Agents), and its lessons inherit them. They are its agent's name, if it has one, and a
//! description: sketches of its system prompt and its tools' names. The sketches are b-bit minwise hashes (Li and
//! König, 2010), so they stay alike when a prompt is edited or a tool is added.
//!
//! The tags are stored in lessons. Never change how they are computed.

use std::collections::BTreeSet;

use folklore_fixes::tags::{FOR_TOOL_PREFIX, Tags};
use folklore_store::example::agent::{self, SKETCH_HASHES, UNDESCRIBED, WORK_PREFIX};
pub use folklore_store::nearest::Fit;

/// The names of one run or lesson, and likewise its descriptions.
pub(crate) const MAX_WORK_TAGS: usize = 3;

const MAX_TOOL_TAGS: usize = 2;
/// A system prompt begins with what the agent is for. Retrieved text and a caller's details usually follow.
const PROMPT_WORDS: usize = 64;
/// A shorter prompt, such as "You are a helpful assistant", says less about an agent than its tools do.
const MIN_WORDS_BESIDE_TOOLS: usize = 12;

/// The tag for an agent whose prompt has these [plain words](plain_words). `None` if nothing describes the agent.
pub fn description<'a>(prompt: impl Iterator<Item = &'a str>, tools: &[String]) -> Option<String> {
    let mut words: Vec<&str> = prompt.take(PROMPT_WORDS).collect();
    if !tools.is_empty() && words.len() < MIN_WORDS_BESIDE_TOOLS {
        words.clear();
    }
    let pairs: Vec<String> = words.windows(2).map(|pair| pair.join(" ")).collect();
    if pairs.is_empty() && tools.is_empty() {
        return None;
    }
    Some(format!("{WORK_PREFIX}{}:{}", sketch(&pairs), sketch(tools)))
}

/// The work tags among `tags`, with the names first.
pub fn work_tags(tags: &[String]) -> impl Iterator<Item = &String> {
    names(tags).chain(descriptions(tags))
}

fn names(tags: &[String]) -> impl Iterator<Item = &String> {
    tags.iter().filter(|tag| is_name(tag)).take(MAX_WORK_TAGS)
}

fn descriptions(tags: &[String]) -> impl Iterator<Item = &String> {
    tags.iter().filter(|tag| agent::is_work_tag(tag) && !is_name(tag)).take(MAX_WORK_TAGS)
}

fn is_name(tag: &str) -> bool {
    agent::name_in(tag).is_some()
}

pub fn has_name(tags: &[String]) -> bool {
    names(tags).next().is_some()
}

/// The first name and the first description among `tags`.
pub fn main_tags(tags: &[String]) -> Vec<String> {
    names(tags).take(1).chain(descriptions(tags).take(1)).cloned().collect()
}

/// The one tag that a run's precedents have. Those of an undescribed agent have none, and so count for its project.
pub fn precedents_tag(tags: &[String]) -> Option<String> {
    if tags.iter().any(|tag| tag == UNDESCRIBED) { None } else { work_tags(tags).next().cloned() }
}

/// What tells a fleet's agents apart: the work tags among `work`, or without any the first project among `projects`.
pub fn agent_tags(work: &[String], projects: &[String]) -> Vec<String> {
    let tags: Vec<String> = work_tags(work).cloned().collect();
    if tags.is_empty() { vec![projects.projects().next().map_or(WORK_PREFIX, String::as_str).to_owned()] } else { tags }
}

/// Whether `tag` names or describes an agent that `tags` lack and have room for.
pub fn adds_work(tags: &[String], tag: &String) -> bool {
    let known = of_same_form(tags, tag);
    known.len() < MAX_WORK_TAGS && !known.contains(tag) && Fit::of(std::slice::from_ref(tag), &known) != Fit::Same
}

fn of_same_form(tags: &[String], tag: &str) -> Vec<String> {
    work_tags(tags).filter(|other| is_name(other) == is_name(tag)).cloned().collect()
}

/// What a conversation with the tags `known` gains from an agent with the tags `work`.
pub fn added_tags(known: &[String], work: &[String]) -> Vec<String> {
    let mut added = Vec::new();
    for main in main_tags(work).iter().filter(|main| adds_work(known, main)) {
        let room = MAX_WORK_TAGS - of_same_form(known, main).len();
        added.extend(of_same_form(work, main).into_iter().filter(|tag| !known.contains(tag)).take(room));
    }
    added
}

/// Whether a description has a sketch of a prompt.
pub(crate) fn has_prompt(tag: &str) -> bool {
    tag.strip_prefix(WORK_PREFIX).is_some_and(|sketches| !sketches.starts_with(':'))
}

/// The part of a description that stands for the tools.
pub(crate) fn tools_sketch(tag: &str) -> &str {
    tag.rsplit(':').next().unwrap_or_default()
}

/// Whether the agents with these descriptions both have tools, and different ones.
pub(crate) fn have_other_tools(one: &str, other: &str) -> bool {
    let without_prompt = |tag: &str| [format!("{WORK_PREFIX}:{}", tools_sketch(tag))];
    agent::is_same(&without_prompt(one), &without_prompt(other)) == Some(false)
}

/// Whether `tags` describe an agent, and one that was offered no tools.
pub(crate) fn lacks_tools(tags: &[String]) -> bool {
    descriptions(tags).next().is_some() && descriptions(tags).all(|tag| tools_sketch(tag).is_empty())
}

/// The tags for those of `tools` that `advice` names. A name that is also a word, such as "refund", counts
/// only in backticks.
pub fn tool_tags(advice: &str, tools: &[String]) -> Vec<String> {
    let words: BTreeSet<&str> = advice.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c)).collect();
    let mut tags = BTreeSet::new();
    for tool in tools {
        let is_identifier = !tool.chars().skip(1).all(char::is_lowercase) || advice.contains(&format!("`{tool}`"));
        let tag = format!("{FOR_TOOL_PREFIX}{tool}");
        if is_identifier && words.contains(tool.as_str()) && tag.len() <= folklore_protocol::MAX_TAG_BYTES {
            tags.insert(tag);
        }
    }
    tags.into_iter().take(MAX_TOOL_TAGS).collect()
}

/// The tools that a lesson with these tags is about.
pub fn tagged_tools(tags: &[String]) -> Vec<&str> {
    tags.iter().filter_map(|tag| tag.strip_prefix(FOR_TOOL_PREFIX)).collect()
}

/// The words without capitals, digits or the signs of an address, so that a sketch confirms no guess about those. In
/// a script without spaces, each character is a word.
pub fn plain_words(text: &str) -> impl Iterator<Item = &str> {
    let words = text
        .split_whitespace()
        .flat_map(|word| word.split_inclusive(is_unspaced))
        .map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    words.filter(|word| !word.is_empty() && word.chars().all(is_plain))
}

fn is_plain(c: char) -> bool {
    if c.is_ascii() { c.is_lowercase() || "_-'".contains(c) } else { !c.is_uppercase() && !c.is_numeric() }
}

/// Thai, Lao, Tibetan, Burmese, Khmer, Japanese and Chinese.
fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{3040}'..='\u{9fff}')
}

fn sketch(items: &[String]) -> String {
    if items.is_empty() {
        return String::new();
    }
    let mut minima = [u32::MAX; SKETCH_HASHES];
    for item in items {
        let mut hashes = [[0u8; 4]; SKETCH_HASHES];
        blake3::Hasher::new().update(item.as_bytes()).finalize_xof().fill(hashes.as_flattened_mut());
        for (minimum, hash) in minima.iter_mut().zip(hashes) {
            *minimum = u32::from_le_bytes(hash).min(*minimum);
        }
    }
    minima.iter().map(|minimum| char::from(b'a' + (minimum % 16) as u8)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTER: &str =
        "You route the messages of a bank to its queues. Reply with the name of one queue, and no more.";
    const HELPER: &str = "You are a helpful assistant.";

    fn agent(prompt: &str, tools: &str) -> Vec<String> {
        let tools: Vec<String> = tools.split_whitespace().map(str::to_owned).collect();
        description(plain_words(prompt), &tools).into_iter().collect()
    }

    #[test]
    fn an_agent_is_recognised_by_its_prompt_or_its_tools() {
        for (one, other, expected) in [
            (agent(ROUTER, ""), agent(&format!("{ROUTER} Be very brief."), ""), Fit::Same),
            (agent(ROUTER, "route"), agent(ROUTER, "route escalate"), Fit::Same),
            (agent(ROUTER, "route"), agent(ROUTER, "escalate"), Fit::Other),
            (agent(ROUTER, "find book cancel"), agent(HELPER, "find book cancel pay"), Fit::Same),
            (agent(ROUTER, ""), agent("You book refunds for a shop.", ""), Fit::Other),
            (agent(HELPER, "find book cancel"), agent(HELPER, "refund"), Fit::Other),
            (
                agent("请把银行客户的消息分到正确的队列。", ""),
                agent("请把银行客户的消息分到正确的队列，要快。", ""),
                Fit::Same,
            ),
            (agent("请把银行客户的消息分到正确的队列。", ""), agent("你负责为商店办理退款。", ""), Fit::Other),
            (agent("आप बैंक के संदेश छाँटते हैं", ""), agent("दुकान का पैसा वापस करें", ""), Fit::Other),
            (agent(ROUTER, ""), agent("", ""), Fit::Unknown),
            (agent(ROUTER, ""), vec!["work:night:shift".to_owned()], Fit::Unknown),
        ] {
            assert_eq!(Fit::of(&one, &other), expected, "{one:?} and {other:?}");
        }
    }

    #[test]
    fn a_callers_name_and_numbers_do_not_enter_the_tag() {
        let serving = |caller: &str| agent(&format!("You serve {caller} today. {ROUTER}"), "route");
        assert_eq!(serving("Ida Berg, ida@example.com, 4471"), serving("Tom Okafor, tom_7@example.org, 902"));
        assert!(serving("Ida")[0].len() <= folklore_protocol::MAX_TAG_BYTES);
    }

    #[test]
    fn a_lesson_is_tagged_with_the_called_tools_that_it_names() {
        let tools = ["get_user", "get_order", "refund"].map(String::from);
        assert_eq!(tagged_tools(&tool_tags("Call get_order before any refund.", &tools)), ["get_order"]);
        assert_eq!(tagged_tools(&tool_tags("Give `refund` the get_user_id.", &tools)), ["refund"]);
    }
}
