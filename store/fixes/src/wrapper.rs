//! Finds a tool's own message in the text that an agent framework puts around it.
//!
//! Wrappers are recognised by their form, not by one framework's wording, and may be nested.
//!
//! | wrapper | example |
//! | --- | --- |
//! | a label that says only that a tool failed | `Error executing tool 'mist' with arguments {"zone": 3}: MESSAGE` |
//! | an exception's class | `ValueError: MESSAGE`, `ValueError('MESSAGE')`, `ValueError('MESSAGE', 409)` |
//! | a JSON object | `{"error": "MESSAGE"}`, `{"error": {"code": 9, "message": "MESSAGE"}}` |
//! | an MCP text block | `[{"type": "text", "text": "MESSAGE"}]` |
//! | a closing request to try again | `MESSAGE. Please try again.` |

use std::ops::Range;

use regex::Captures;

use crate::text::{among, subwords};

/// The most wrappers that are removed from one text.
const MAX_LAYERS: usize = 8;
const FAILURE_WORDS: &str = "error exception failed failure";
/// The other words of a label. None of them says what went wrong.
const FILLER_WORDS: &str = "a after again an args arguments attempt attempts call called calling during encountered \
    execute executing execution from function i in invocation invoke invoking kwargs mcp occurred of parameters please \
    raised returned run running the this threw to tool try trying unexpected unhandled use was when while with";

/// A message, and the wrappers that were around it.
pub(crate) struct Wrapped {
    /// The outermost one is first.
    wrappers: Vec<Wrapper>,
    message: String,
    /// The innermost exception class or error code, unless it is one that any error of a framework has.
    pub class: Option<String>,
}

/// A [`Layer`] that was removed, with the text that it was found in.
struct Wrapper {
    text: String,
    inside: Range<usize>,
    is_quoted: bool,
}

/// One wrapper.
struct Layer<'a> {
    inside: Range<usize>,
    class: Option<&'a str>,
    /// Whether `inside` is the content of a string literal.
    is_quoted: bool,
}

/// The words before a colon, if they say nothing about the cause.
struct Label<'a> {
    class: Option<&'a str>,
    says_failure: bool,
}

impl Wrapped {
    /// Without a wrapper, all of `text` is the message. A label may name `tool`.
    pub fn parse(text: &str, tool: Option<&str>) -> Self {
        let mut wrapped = Self { wrappers: Vec::new(), message: text.trim().to_owned(), class: None };
        for _ in 0..MAX_LAYERS {
            let rest = wrapped.message.as_str();
            let layer = before_request(rest)
                .or_else(|| after_label(rest, tool))
                .or_else(|| in_exception(rest))
                .or_else(|| in_json(rest))
                .or_else(|| in_text_block(rest));
            let Some(Layer { inside, class, is_quoted }) = layer else { break };
            if let Some(class) = class.filter(|class| !is_generic(class)) {
                wrapped.class = Some(class.to_owned());
            }
            let inner = &rest[inside.clone()];
            let inner = if is_quoted { unescape(inner).trim().to_owned() } else { inner.to_owned() };
            let text = std::mem::replace(&mut wrapped.message, inner);
            wrapped.wrappers.push(Wrapper { text, inside, is_quoted });
        }
        wrapped
    }

    /// The message, without the escapes of a string literal.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The same wrappers around another message.
    pub fn around(&self, message: &str) -> String {
        self.wrappers.iter().rev().fold(message.to_owned(), |inner, wrapper| wrapper.around(&inner, &self.message))
    }
}

impl Wrapper {
    /// `original` is the message that this wrapper was found around.
    fn around(&self, inner: &str, original: &str) -> String {
        let before = &self.text[..self.inside.start];
        let after = &self.text[self.inside.end..];
        if !self.is_quoted {
            return format!("{before}{inner}{after}");
        }
        let quote = if before.ends_with('"') { '"' } else { '\'' };
        // Escaping the quotation marks of an inner wrapper would hide the message's last word from the tag.
        let quote = original.contains(quote).then_some(quote);
        format!("{before}{}{after}", escape_like(inner, &self.text[self.inside.clone()], quote))
    }
}

/// The value of a string literal of JSON or Python. An unknown escape, or half a surrogate pair, stays as it is.
pub(crate) fn unescape(literal: &str) -> String {
    // A run of `\u` escapes is decoded at once, because it may have surrogate pairs.
    let escapes = regex!(r"(?:\\u[[:xdigit:]]{4})+|\\x[[:xdigit:]]{2}|\\.");
    let decode = |found: &Captures<'_>| match &found[0] {
        r"\'" => "'".to_owned(),
        escape => {
            let json = format!("\"{}\"", escape.replace(r"\x", r"\u00"));
            serde_json::from_str::<String>(&json).unwrap_or_else(|_| escape.to_owned())
        }
    };
    escapes.replace_all(literal, decode).into_owned()
}

/// `text` as the content of a string literal, with each word spelled as `literal` spells it.
///
/// A stored tag was made from the escaped text, and leaves out every word with a backslash. Other words get no optional
/// escapes, so that they still tell two messages apart.
fn escape_like(text: &str, literal: &str, quote: Option<char>) -> String {
    let words = regex!(r"[^ .,:;!?()]+");
    let spellings: Vec<(String, &str)> =
        words.find_iter(literal).map(|word| (unescape(word.as_str()), word.as_str())).collect();
    let escapes_slashes = literal.contains(r"\/");
    let spell = |found: &Captures<'_>| {
        let word = &found[0];
        if let Some((_, spelling)) = spellings.iter().find(|(value, _)| value == word) {
            return (*spelling).to_owned();
        }
        let mut word = word.replace('\\', r"\\").replace('\n', r"\n");
        if let Some(quote) = quote {
            word = word.replace(quote, &format!("\\{quote}"));
        }
        if escapes_slashes { word.replace('/', r"\/") } else { word }
    };
    words.replace_all(text, spell).into_owned()
}

/// Whether `output` starts with a label that says that `tool` failed.
pub(crate) fn announces_failure(output: &str, tool: &str) -> bool {
    split_label(output, Some(tool)).is_some_and(|(label, _)| label.says_failure)
}

/// Whether a line says that a tool failed, and not why.
pub(crate) fn hides_message(line: &str) -> bool {
    Label::parse(line, None).is_some_and(|label| label.says_failure && label.class.is_none())
}

/// The message below a label that lists the call's arguments. That label is the same for all errors of a tool.
pub(crate) fn below_call(output: &str) -> Option<String> {
    let output = output.trim_start();
    let (first, _) = output.split_once(":\n").filter(|(first, _)| first.contains('{') && !first.contains('\n'))?;
    let (label, end) = split_label(output, None)?;
    let rest = output[end..].trim_end();
    let message = before_request(rest).map_or(rest, |layer| &rest[layer.inside]);
    (label.says_failure && end > first.len()).then(|| message.to_owned())
}

/// Whether two names are of one tool, in any naming style and with any server's prefix.
pub(crate) fn is_same_tool(one: &str, other: &str) -> bool {
    tool_key(one) == tool_key(other)
}

/// A tool's name without its naming style and its server's prefix. Stored tags contain its hash.
pub(crate) fn tool_key(name: &str) -> String {
    let name = name.rsplit("__").next().unwrap_or(name);
    let name = name.rsplit(['.', ':', '/']).next().unwrap_or(name);
    let mut key: String = subwords(name).collect();
    key.extend(name.chars().filter(|c| !c.is_ascii_alphabetic() && c.is_alphanumeric()));
    key
}

impl<'a> Label<'a> {
    fn parse(text: &'a str, tool: Option<&str>) -> Option<Self> {
        let mut label = Self { class: None, says_failure: false };
        let mut previous = String::new();
        for word in text.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric())) {
            let lower = word.to_lowercase();
            let is_tool = among(&previous, "tool function") || tool.is_some_and(|tool| is_same_tool(tool, word));
            // JSON-RPC's codes say as little as a number of attempts.
            let is_count = previous == "after" && word.parse::<u32>().is_ok() || regex!("^32[0-9]{3}$").is_match(word);
            if among(&lower, FAILURE_WORDS) {
                label.says_failure = true;
            } else if !(is_tool || is_count || among(&lower, FILLER_WORDS)) {
                label.class = Some(class_name(word)?);
            }
            previous = lower;
        }
        Some(label)
    }
}

/// The label at the start of `text`, and the offset of what follows it.
fn split_label<'a>(text: &'a str, tool: Option<&str>) -> Option<(Label<'a>, usize)> {
    let found = regex!(r"^(?:\[(\w+)\]|([^:{}\n]+?)(?:\{.*?\}[\w .]*)?(?::| -))\s+").captures(text)?;
    let label = Label::parse(found.get(1).or(found.get(2))?.as_str(), tool)?;
    (label.says_failure || label.class.is_some()).then_some((label, found[0].len()))
}

fn after_label<'a>(text: &'a str, tool: Option<&str>) -> Option<Layer<'a>> {
    let (label, end) = split_label(text, tool)?;
    Some(Layer { inside: end..text.len(), class: label.class, is_quoted: false })
}

fn before_request(text: &str) -> Option<Layer<'_>> {
    let request = regex!(
        r"(?i)(\.\s+|\s*\n\s*)(please )?",
        r"(try again( or use another tool)?|fix (the|your) (errors?|mistakes)( and try again)?)\.?$",
    );
    Some(Layer { inside: 0..request.find(text)?.start(), class: None, is_quoted: false })
}

/// Python's `repr` of an exception. The message is its first string, which may follow a code.
fn in_exception(text: &str) -> Option<Layer<'_>> {
    let found = regex!(
        r"^(?:[a-z_]\w*\.)*([A-Z]\w*)\((?:(?:\w+=)?-?[0-9]+, )*(?:(?:message|msg|detail)=)?",
        r#"(?:'((?:[^\\\n]|\\.)*?)'|"((?:[^\\\n]|\\.)*?)")(?:,.*)?\)$"#,
    )
    .captures(text)?;
    let inside = found.get(2).or(found.get(3))?.range();
    Some(Layer { inside, class: Some(found.get(1)?.as_str()), is_quoted: true })
}

fn in_json(text: &str) -> Option<Layer<'_>> {
    if !(text.starts_with('{') && text.ends_with('}')) {
        return None;
    }
    let message = regex!(r#"(?i)"(?:(?:error_?)?message|detail)"\s*:\s*"((?:[^"\\]|\\.)+)""#).captures(text);
    let message = message.or_else(|| regex!(r#""error"\s*:\s*"((?:[^"\\]|\\.)+)""#).captures(text))?;
    let inside = message.get(1)?.range();
    let codes = regex!(r#""(?:error|code|type)"\s*:\s*(?:"([\w.-]+)"|([0-9]+))"#).captures_iter(text);
    let code = codes.filter_map(|found| found.get(1).or(found.get(2))).find(|code| code.range() != inside);
    Some(Layer { inside, class: code.map(|code| code.as_str()), is_quoted: true })
}

/// One serialised text block of MCP, which may be in a list or a result. Its `type` is not the class of an error.
fn in_text_block(text: &str) -> Option<Layer<'_>> {
    if !regex!(r#"(?s)^(?:\[\s*)?\{.*"type"\s*:\s*"text".*\}(?:\s*\])?$"#).is_match(text) {
        return None;
    }
    let mut texts = regex!(r#""text"\s*:\s*"((?:[^"\\]|\\.)+)""#).captures_iter(text);
    let inside = texts.next()?.get(1)?.range();
    texts.next().is_none().then_some(Layer { inside, class: None, is_quoted: true })
}

/// The name of an exception's class without its package, if `word` looks like one.
fn class_name(word: &str) -> Option<&str> {
    let found = regex!(r"^(?:[a-z_]\w*\.)*([A-Z]\w*(?:Error|Exception)|(?:[A-Z][a-z]+){2,})$").captures(word)?;
    Some(found.get(1)?.as_str())
}

/// Whether a class is one that a framework has its tools raise, or that it converts their exceptions to.
fn is_generic(class: &str) -> bool {
    subwords(class).all(|word| among(&word, "agent error exception execution function invocation mcp model retry tool"))
        && class.contains(char::is_alphabetic)
}
