//! Compares the work tags, which say which agent a run or a lesson belongs to.
//!
//! A name is `for-agent:` and the name. A description is `work:`, a sketch of the system prompt, `:`, and a sketch of
//! the tools' names. Names decide if both sides have one, and descriptions otherwise. A named agent keeps its
//! description, so it gets the lessons from before it had a name, and a release without names still tells it apart.

/// The start of the tag that describes an agent.
pub const WORK_PREFIX: &str = "work:";
/// The start of the tag that names an agent.
pub const NAME_PREFIX: &str = "for-agent:";
/// The description of a named agent whose log has no prompt and no tools. Any agent without a name may be that one.
pub const UNDESCRIBED: &str = "work::";
/// The hashes of a sketch. Each keeps four bits, and is written as a letter.
pub const SKETCH_HASHES: usize = 28;
/// Two sets with this many equal hashes have a Jaccard similarity of about 0.4.
const MIN_EQUAL_HASHES: usize = 12;
/// Disjoint sets have fewer equal hashes than this, in more than 99 of 100 cases.
const MIN_HASHES_OF_OVERLAP: usize = 6;

/// The sketches of an agent. One of the two may be empty.
#[derive(Clone, Copy)]
struct Description<'a> {
    prompt: &'a str,
    tools: &'a str,
}

impl<'a> Description<'a> {
    fn in_tag(tag: &'a str) -> Option<Self> {
        let (prompt, tools) = tag.strip_prefix(WORK_PREFIX)?.split_once(':')?;
        (prompt.len().max(tools.len()) == SKETCH_HASHES).then_some(Self { prompt, tools })
    }

    fn has_like_tools(self, other: Self) -> bool {
        equal_hashes(self.tools, other.tools) >= MIN_EQUAL_HASHES
    }

    /// A sketch covers only a prompt's start, which may be a preamble. Agents without a common tool differ after that.
    fn has_like_job(self, other: Self) -> bool {
        let both_have_tools = !self.tools.is_empty() && !other.tools.is_empty();
        let have_disjoint_tools = both_have_tools && equal_hashes(self.tools, other.tools) < MIN_HASHES_OF_OVERLAP;
        equal_hashes(self.prompt, other.prompt) >= MIN_EQUAL_HASHES && !have_disjoint_tools
    }
}

/// Whether a tag names or describes an agent.
pub fn is_work_tag(tag: &str) -> bool {
    name_in(tag).is_some() || is_description(tag) || tag == UNDESCRIBED
}

/// Whether a tag has a sketch of an agent's prompt or tools.
pub fn is_description(tag: &str) -> bool {
    Description::in_tag(tag).is_some()
}

/// The name in a tag that names an agent.
pub fn name_in(tag: &str) -> Option<&str> {
    tag.strip_prefix(NAME_PREFIX).filter(|name| !name.is_empty())
}

/// Whether two names are one agent's. Their case does not count.
pub fn are_same_name(one: &str, other: &str) -> bool {
    one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
}

/// Whether two lists of tags are of one agent. `None` if either does not say which agent it is of.
pub fn is_same(one: &[String], other: &[String]) -> Option<bool> {
    compare(one, other, |one, other| one.has_like_job(other) || one.has_like_tools(other))
}

/// Whether the answers of these agents to one situation compete. Agents with the same tools may still read a message
/// for different ends, so like tools suffice only if either has no system prompt.
pub fn may_be_same(one: &[String], other: &[String]) -> bool {
    let has_same_end = compare(one, other, |one, other| {
        if one.prompt.is_empty() || other.prompt.is_empty() {
            one.has_like_tools(other)
        } else {
            one.has_like_job(other)
        }
    });
    has_same_end != Some(false)
}

fn compare(one: &[String], other: &[String], test: impl Fn(Description<'_>, Description<'_>) -> bool) -> Option<bool> {
    any_pair(one, other, name_in, are_same_name)
        .or_else(|| any_pair(one, other, Description::in_tag, test))
        // One side has only names, and the other only descriptions.
        .or_else(|| (is_identified(one) && is_identified(other)).then_some(false))
}

/// Whether `test` holds for any pair of what `read` finds in the two lists. `None` if there is no pair.
fn any_pair<'a, T: Copy>(
    one: &'a [String],
    other: &'a [String],
    read: impl Fn(&'a str) -> Option<T>,
    test: impl Fn(T, T) -> bool,
) -> Option<bool> {
    let mut result = None;
    for first in one.iter().filter_map(|tag| read(tag)) {
        for second in other.iter().filter_map(|tag| read(tag)) {
            result = result.max(Some(test(first, second)));
        }
    }
    result
}

fn is_identified(tags: &[String]) -> bool {
    let is_undescribed = tags.iter().any(|tag| tag == UNDESCRIBED);
    tags.iter().any(|tag| is_description(tag) || (name_in(tag).is_some() && !is_undescribed))
}

fn equal_hashes(one: &str, other: &str) -> usize {
    one.bytes().zip(other.bytes()).filter(|(a, b)| a == b).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name is written as `@name`, a description as the letters of its two sketches, and `?` is [`UNDESCRIBED`].
    fn tags(text: &str) -> Vec<String> {
        let tag = |word: &str| match word.strip_prefix('@') {
            Some(name) => format!("{NAME_PREFIX}{name}"),
            None if word == "?" => UNDESCRIBED.to_owned(),
            None => format!("{WORK_PREFIX}{}:{}", word[..1].repeat(SKETCH_HASHES), word[1..].repeat(SKETCH_HASHES)),
        };
        text.split_whitespace().map(tag).collect()
    }

    #[test]
    fn names_decide_if_both_sides_have_one_and_descriptions_otherwise() {
        for (one, other, expected) in [
            ("@billing aa", "@Billing bb", Some(true)),
            ("@billing aa", "@crane aa", Some(false)),
            ("@billing aa", "aa", Some(true)),
            ("@billing aa", "bb", Some(false)),
            ("@billing", "aa", Some(false)),
            ("@billing", "", None),
            ("@billing ?", "aa", None),
            ("@billing ?", "@crane aa", Some(false)),
            ("aa", "ab", Some(false)),
            ("aa", "a", Some(true)),
        ] {
            for (one, other) in [(tags(one), tags(other)), (tags(other), tags(one))] {
                assert_eq!(is_same(&one, &other), expected, "{one:?} and {other:?}");
                assert_eq!(may_be_same(&one, &other), expected != Some(false), "{one:?} and {other:?}");
            }
        }
    }
}
