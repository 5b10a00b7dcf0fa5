//! Actions that a model writes into its reply, and their results, which come back in the user's role.
//!
//! Only the shape of the text counts. An agent stops at its action to wait for the result, so the action ends the
//! reply. Code or markup in the middle of prose is no action.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Map, Value};

use crate::{
    arguments::{keywords, literal},
    chat::ToolCall,
    steps,
};

const FENCE: &str = "```";
/// Words in the names of elements that hold the model's reasoning.
const THINKING: [&str; 8] =
    ["think", "thinking", "thought", "thoughts", "reasoning", "reflection", "scratchpad", "analysis"];
/// Words in the names of elements that hold text for a reader.
const FOR_A_READER: &str = "answer response reply message result output title summary translation explanation \
    verdict score grade rating label category plan note question suggestion suggestions followup source sources \
    citation html body div span p a b i em strong ul ol li table details svg sup";
/// The last words of labels that only announce a result.
const RESULT_LABELS: [&str; 5] = ["observation", "result", "results", "output", "response"];

static OPENING_TAG: LazyLock<Regex> = LazyLock::new(|| pattern(r"^<([A-Za-z][\w:-]*)(?: [^<>]*)?>"));
static LABEL: LazyLock<Regex> = LazyLock::new(|| pattern(r"^([A-Za-z_]+(?: [A-Za-z_]+){0,2}):(?:\s|$)"));

fn pattern(source: &str) -> Regex {
    Regex::new(source).expect("the pattern is valid")
}

/// The action at the end of a reply.
pub(super) struct WrittenAction {
    /// The action, as in a step.
    pub action: String,
    /// The opening of a code fence that may as well be an answer for a person.
    doubtful_fence: Option<String>,
}

impl WrittenAction {
    pub fn of(reply: &str) -> Option<Self> {
        let reply = without_closing_thoughts(reply);
        if let Some((before, calls)) = listed_calls(reply) {
            // A client may restate the code that it ran as a call of its interpreter.
            let code = Self::of_block(before).map(|block| block.action);
            return Self::certain(code.unwrap_or(calls));
        }
        Self::of_block(reply).or_else(|| Self::certain(labelled_action(reply)?))
    }

    fn certain(action: String) -> Option<Self> {
        (!action.is_empty()).then_some(Self { action, doubtful_fence: None })
    }

    fn of_block(reply: &str) -> Option<Self> {
        if let Some((before, opening, code)) = closing_fence(reply) {
            let is_announced = before.lines().any(|line| matches!(label(line).as_deref(), Some("thought" | "action")));
            let mut block = Self::certain(action_of_code(code))?;
            block.doubtful_fence = (!is_announced).then(|| opening.to_owned());
            return Some(block);
        }
        let element = Element::closing(reply).or_else(|| Element::cut_off(reply))?;
        let is_in_sentence = element.name == "code" && element.before.ends_with(' ') && !element.inside.contains('\n');
        if is_in_sentence || element.is_named(THINKING) || element.is_named(FOR_A_READER.split_whitespace()) {
            return None;
        }
        Self::certain(element.action())
    }

    /// Whether `text`, which follows the reply, is this action's result rather than a person's next message.
    ///
    /// Many answers to people end with a code fence. It is an action if the system prompt asks for such a fence, or if
    /// the text begins as programs write: with a label, an element or a JSON object.
    pub fn is_answered_by(&self, text: &str, system_prompt: &str) -> bool {
        let Some(opening) = &self.doubtful_fence else { return true };
        let is_prescribed = opening.len() > FENCE.len() && system_prompt.contains(&format!("{opening}\n"));
        let first_line = text.lines().next().unwrap_or_default();
        let is_heading = first_line.len() == first_line.find(':').map_or(0, |colon| colon + 1);
        let is_labelled = label(first_line).is_some_and(|label| {
            let is_status = label.ends_with("code") || label.ends_with("status") || label.ends_with(" id");
            is_heading && !label.contains(' ') || is_status || announces_result(&label)
        });
        let is_markup = OPENING_TAG.is_match(text) && steps::user_text(text) == text;
        is_prescribed || is_labelled || is_markup || text.starts_with("{\"")
    }
}

/// A result without its label, and whether a label says that the action failed.
pub(super) fn result_of(text: &str) -> (&str, bool) {
    if text.starts_with("<returncode>") || text.starts_with("<exception>") || text.starts_with('{') {
        return (text, false);
    }
    if let Some(element) = Element::closing(text).filter(|element| element.before.is_empty()) {
        return (element.inside.trim(), element.is_named(["error"]));
    }
    let mut end = 0;
    for line in text.split_inclusive('\n') {
        end += line.len();
        if line.trim_end().eq_ignore_ascii_case("error:") && end < text.len() {
            return (text[end..].trim(), true);
        }
    }
    match text.split_once(':') {
        Some((_, output)) if label(text).is_some_and(|label| announces_result(&label)) => (output.trim(), false),
        _ => (text, false),
    }
}

/// The few words before a colon at the start of `text`, in lower case.
fn label(text: &str) -> Option<String> {
    Some(LABEL.captures(text)?[1].to_lowercase())
}

fn announces_result(label: &str) -> bool {
    label.rsplit([' ', '_']).next().is_some_and(|word| RESULT_LABELS.contains(&word))
}

/// An XML-like element at the end of a text.
struct Element<'a> {
    before: &'a str,
    name: &'a str,
    inside: &'a str,
}

impl<'a> Element<'a> {
    fn closing(text: &'a str) -> Option<Self> {
        let (rest, name) = text.strip_suffix('>')?.rsplit_once("</")?;
        let mut openings = rest.rmatch_indices('<').filter_map(|(at, _)| Self::opening_at(rest, at));
        openings.find(|element| element.name == name)
    }

    /// An element whose closing tag was a stop sequence, which the model's server leaves out.
    fn cut_off(text: &'a str) -> Option<Self> {
        let starts_line = |at: &usize| *at == 0 || text[..*at].ends_with('\n');
        let mut starts = text.rmatch_indices('<').map(|(at, _)| at).filter(starts_line);
        let element = starts.find_map(|at| Self::opening_at(text, at))?;
        let is_open = !element.inside.contains("</") && !element.inside.contains(FENCE);
        let is_block = element.inside.starts_with('\n') || !element.inside.trim_end().contains('\n');
        (is_open && is_block).then_some(element)
    }

    fn opening_at(text: &'a str, at: usize) -> Option<Self> {
        let tag = OPENING_TAG.captures(&text[at..])?;
        Some(Self { before: &text[..at], name: tag.get(1)?.as_str(), inside: &text[at + tag[0].len()..] })
    }

    /// Whether the last word of its name is one of `words`.
    fn is_named<'w>(&self, words: impl IntoIterator<Item = &'w str>) -> bool {
        let last = self.name.rsplit(['_', '-', ':']).next().unwrap_or_default();
        words.into_iter().any(|word| last.eq_ignore_ascii_case(word))
    }

    /// An element that consists of other elements is a call, with those as its arguments.
    fn action(&self) -> String {
        let mut arguments = Map::new();
        let mut rest = self.inside.trim();
        while let Some(child) = Element::closing(rest) {
            if arguments.insert(child.name.to_owned(), child.inside.trim().into()).is_some() {
                break;
            }
            rest = child.before.trim_end();
        }
        if rest.is_empty() && !arguments.is_empty() {
            return steps::action(self.name, &arguments.into());
        }
        let inside = self.inside.trim();
        action_of_code(closing_fence(inside).map_or(inside, |(_, _, code)| code))
    }
}

fn without_closing_thoughts(reply: &str) -> &str {
    let mut rest = reply.trim();
    while let Some(thought) = Element::closing(rest).filter(|element| element.is_named(THINKING)) {
        rest = thought.before.trim_end();
    }
    rest
}

/// The text before the code fence that ends `text`, the fence's opening line, and its code.
fn closing_fence(text: &str) -> Option<(&str, &str, &str)> {
    let inside = text.strip_suffix(FENCE)?;
    let starts_line = |at: &usize| inside[..*at].trim_end_matches(' ').ends_with(['\n', ':']) || *at == 0;
    let fences: Vec<usize> = inside.match_indices(FENCE).map(|(at, _)| at).filter(starts_line).collect();
    // The code may hold whole fences of its own, so the opening is the last one that nothing closes.
    let mut open = Vec::new();
    for at in fences {
        let is_bare = inside[at + FENCE.len()..].starts_with(['\n', '\r']);
        if !is_bare || open.pop().is_none() {
            open.push(at);
        }
    }
    let start = open.pop()?;
    let (opening, code) = inside[start..].split_once('\n').unwrap_or((FENCE, &inside[start + FENCE.len()..]));
    Some((&text[..start], opening.trim_end(), code.trim()))
}

/// The text before a list of calls on the last line and its heading, and the calls, one on each line.
fn listed_calls(reply: &str) -> Option<(&str, String)> {
    let (before, line) = reply.rsplit_once('\n').filter(|(_, line)| line.starts_with("[{"))?;
    let list: Value = serde_json::from_str(line).ok().or_else(|| literal(line))?;
    let calls: Vec<String> = list.as_array()?.iter().map(action_of_call).collect::<Option<_>>()?;
    let (text, heading) = before.rsplit_once('\n').unwrap_or(("", before));
    let before = if heading.ends_with(':') { text } else { before };
    Some((before.trim_end(), calls.join("\n")))
}

/// What follows ReAct's `Action:`, unless the reply goes on with another paragraph.
fn labelled_action(reply: &str) -> Option<String> {
    let (before, action) = reply.rsplit_once("Action:")?;
    let action = action.trim();
    let is_last = !action.contains("\n\n") || action.contains("Action Input:") || action.ends_with('}');
    ((before.is_empty() || before.ends_with('\n')) && is_last).then(|| action_after_label(action))
}

pub(super) fn action_after_label(action: &str) -> String {
    match action.split_once("Action Input:") {
        Some((tool, input)) => steps::action(tool.trim(), &input.trim().into()),
        None => action_of_code(action.trim()),
    }
}

/// Code that is one call, in JSON or with keyword arguments, is written as any other call. Other code stays as it is.
fn action_of_code(code: &str) -> String {
    let json = || action_of_call(&serde_json::from_str(code).ok()?);
    json().or_else(|| keyword_call(code)).unwrap_or_else(|| code.to_owned())
}

fn action_of_call(call: &Value) -> Option<String> {
    ToolCall::parse(call).map(|call| steps::action(call.name, call.arguments))
}

/// Reads `name(key=literal, ...)`.
fn keyword_call(code: &str) -> Option<String> {
    let (name, arguments) = code.strip_suffix(')')?.split_once('(')?;
    let is_name = name.starts_with(char::is_alphabetic) && name.chars().all(|c| c.is_alphanumeric() || c == '_');
    if !is_name {
        return None;
    }
    Some(steps::action(name, &keywords(arguments)?))
}
