//! A routine as a lesson: a procedure whose title is the name of a generator function, whose `task` is the description
//! that an agent reads, and whose `content` is the code.

use std::collections::{BTreeMap, BTreeSet};

use folklore_formats::{UnstorableCode, storable_code};
use folklore_privacy::{JsToken, JsTokenKind, SUBSTITUTION, tokens};
use folklore_protocol::{Lesson, LessonDraft, LessonId};
use folklore_scope::Host;
use folklore_script_engine::Routine;
use folklore_store::lesson_class::Classified;

use super::source::without_fence;

/// Release 0.1.8 gives every routine this tag, to hide it from earlier releases. It now affects only the routine's id.
const OBSOLETE_TAG: &str = "expires:0:needs-scripts";
/// The bytes of a lesson's id that a call name has.
const VERSION_BYTES: usize = 3;

/// The first bytes of a routine's lesson id. In hex, they end its call name, as in `open_issue_3fa9c1`.
pub type RoutineVersion = [u8; VERSION_BYTES];

/// The name by which a script calls this version, such as `open_issue_3fa9c1`. So a run keeps the versions that it
/// was given, and a run that was given none knows no name.
pub fn call_name(lesson: &Lesson) -> String {
    call_name_of(&lesson.title, &lesson.id())
}

pub fn call_name_of(title: &str, id: &LessonId) -> String {
    format!("{title}_{}", data_encoding::HEXLOWER.encode(&version_of(id)))
}

pub fn version_of(id: &LessonId) -> RoutineVersion {
    std::array::from_fn(|at| id.0[at])
}

pub fn version_in(call_name: &str) -> Option<RoutineVersion> {
    data_encoding::HEXLOWER.decode(call_name.rsplit_once('_')?.1.as_bytes()).ok()?.try_into().ok()
}

/// The names in a script that have the form of a call name, each with whether the script calls it as a routine. One that
/// the script declares itself is left out.
pub fn call_names_in(code: &str) -> BTreeMap<&str, bool> {
    // The lexer would take a fence for a template string.
    let code = without_fence(code);
    let tokens = without_comments(code);
    let mut names = BTreeMap::<&str, bool>::new();
    let mut declared = BTreeSet::new();
    for (position, token) in tokens.iter().enumerate() {
        if token.kind != JsTokenKind::Name || !regex::regex!(r"^(?-u)[A-Za-z_]\w*_[0-9a-f]{6}$").is_match(&token.text) {
            continue;
        }
        let name = &code[token.at..token.at + token.text.len()];
        let keyword = match &tokens[..position] {
            [.., keyword, star] if star.is("*") => Some(keyword),
            before => before.last(),
        };
        let follows = |words: &[&str]| keyword.is_some_and(|keyword| words.iter().any(|word| keyword.is(word)));
        if follows(&["function", "const", "let", "var"]) {
            declared.insert(name);
        }
        let has_arguments = tokens.get(position + 1).is_some_and(|next| next.is("("));
        *names.entry(name).or_default() |= follows(&["yield", "await"]) && has_arguments;
    }
    names.retain(|name, _| !declared.contains(name));
    names
}

/// A call that some code spells out.
pub struct SpelledCall {
    pub tool: String,
    /// The names of the arguments that it spells out.
    pub arguments: BTreeSet<String>,
    /// False if it may pass further ones, as with `...rest`.
    pub has_all_arguments: bool,
}

/// The calls that the code spells out, as `["TOOL", {...}]` or after `yield [`. A row of a table is no call.
pub fn spelled_calls(code: &str) -> Vec<SpelledCall> {
    let tokens = without_comments(code);
    let is_at = |position: usize, text: &str| tokens.get(position).is_some_and(|token| token.is(text));
    let follows_yield = |position: usize| position > 0 && is_at(position - 1, "yield");
    let mut open_brackets: Vec<usize> = Vec::new();
    let mut calls = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        if opens(token) {
            open_brackets.push(position);
        } else if closes(token) {
            open_brackets.pop();
        } else if token.kind == JsTokenKind::String && regex::regex!(r"^[\w.-]+$").is_match(&token.text) {
            let is_call = match open_brackets[..] {
                [.., pair] if pair + 1 != position || !is_at(pair, "[") || !is_at(position + 1, ",") => false,
                [.., list, _] if is_at(list, "[") => follows_yield(list),
                [.., _] => is_at(position + 2, "{"),
                [] => false,
            };
            if is_call {
                calls.push(SpelledCall::of(&token.text, &tokens[position + 2..]));
            }
        }
    }
    calls
}

pub fn called_tools(code: &str) -> BTreeSet<String> {
    spelled_calls(code).into_iter().map(|call| call.tool).collect()
}

impl SpelledCall {
    /// `tokens` begin with its arguments.
    fn of(tool: &str, tokens: &[JsToken]) -> Self {
        let is_object = tokens.first().is_some_and(|first| first.is("{"));
        let mut call = Self { tool: tool.to_owned(), arguments: BTreeSet::new(), has_all_arguments: is_object };
        if !is_object {
            return call;
        }
        let mut depth = 0;
        for (token, next) in tokens.iter().zip(&tokens[1..]) {
            depth = depth + i32::from(opens(token)) - i32::from(closes(token));
            if depth == 0 {
                break;
            }
            if depth > 1 || !(token.is("{") || token.is(",")) || next.is("}") {
                continue;
            }
            if matches!(next.kind, JsTokenKind::Name | JsTokenKind::String) {
                call.arguments.insert(next.text.clone());
            } else {
                call.has_all_arguments = false;
            }
        }
        call
    }
}

fn opens(token: &JsToken) -> bool {
    token.is("[") || token.is("(") || token.is("{")
}

fn closes(token: &JsToken) -> bool {
    token.is("]") || token.is(")") || token.is("}")
}

fn without_comments(code: &str) -> Vec<JsToken> {
    let mut tokens = tokens(code);
    tokens.retain(|token| token.kind != JsTokenKind::Comment);
    tokens
}

/// The texts of the code's strings and templates.
pub fn strings(code: &str) -> impl Iterator<Item = String> {
    tokens(code).into_iter().filter(|token| token.kind == JsTokenKind::String).map(|token| token.text)
}

/// The hosts that the code may call: those of its URLs, and strings that have the form of a host. Code can join a host
/// to its scheme, so a dotted name such as `user.email` counts too. Of `${tenant}.shop.example`, the domain counts.
pub fn named_hosts(code: &str) -> BTreeSet<Host> {
    let in_url = regex::regex!(r"(?:^|[:\s])//(?:[^\s/@]*@)?\.?([\w-]+(?:\.[\w-]+)*(?::[0-9]+)?)");
    let bare = regex::regex!(
        r"(?:^|\s)\.?((?:(?:[\w-]+\.)+\p{L}{2,}|[0-9]+(?:\.[0-9]+){3}|localhost)(?::[0-9]+)?|[a-z][\w-]*:[0-9]{2,5})(/|$)"
    );
    let tools = called_tools(code);
    let mut hosts = BTreeSet::new();
    for text in strings(code).filter(|text| !tools.contains(text)) {
        let text = text.replace(SUBSTITUTION, "");
        let is_one_word = !text.contains(char::is_whitespace);
        // In a longer text, such as SQL, only a path shows that a dotted name is a host.
        let without_scheme = bare.captures_iter(&text).filter(|found| is_one_word || &found[2] == "/");
        hosts.extend(in_url.captures_iter(&text).chain(without_scheme).filter_map(|found| Host::parse(&found[1])));
    }
    hosts
}

/// What a lesson holds of the code that a person or a model has written, with or without a Markdown fence.
pub fn stored_code(written: &str) -> Result<String, UnstorableCode> {
    storable_code(unfenced(written).unwrap_or(written))
}

/// The code in a text that is one fenced block of Markdown, whichever language the fence names.
pub fn unfenced(text: &str) -> Option<&str> {
    let (first_line, rest) = text.trim().split_once('\n')?;
    let (code, last_line) = rest.rsplit_once('\n')?;
    let fence = fence_of(first_line)?;
    let last_line = last_line.trim_start();
    let is_closed = last_line.starts_with(fence) && fence_of(last_line) == Some(last_line);
    if is_closed { Some(code) } else { None }
}

/// The backticks or tildes with which a line begins a fence of Markdown, or ends one.
pub fn fence_of(line: &str) -> Option<&str> {
    regex::regex!(r"^(?:`{3,}|~{3,})").find(line.trim_start()).map(|fence| fence.as_str())
}

/// Whether a routine has a description, and a title that a script can call.
pub fn is_well_formed(routine: &LessonDraft) -> bool {
    regex::regex!(r"^[A-Za-z_][A-Za-z0-9_]*$").is_match(&routine.title) && !routine.task.is_empty()
}

/// Whether both are routines with the same code. No looser comparison says anything about code.
pub fn is_copy(one: &LessonDraft, other: &LessonDraft) -> bool {
    one.class().is_routine() && other.class().is_routine() && one.title == other.title && one.content == other.content
}

/// Keeps the [`OBSOLETE_TAG`] out of a new lesson whose author has copied an old one's tags.
pub fn drop_obsolete_tag(lesson: &mut LessonDraft) {
    lesson.tags.retain(|tag| tag != OBSOLETE_TAG);
}

/// The same routine as release 0.1.8 stores it. `None` for any other lesson, or if it has no room for the tag.
pub fn with_obsolete_tag(lesson: &Lesson) -> Option<Lesson> {
    if !lesson.class().is_routine() {
        return None;
    }
    let mut draft = lesson.fields().clone();
    draft.tags.push(OBSOLETE_TAG.into());
    Lesson::new(draft).ok()
}

pub(crate) fn code_of(lesson: &Lesson) -> Routine {
    Routine { call_name: call_name(lesson), name: lesson.title.clone(), code: lesson.content.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_calls_name_tools() {
        let code = r#"yield [["search", query]]; yield ids.map((id) => ["fetch", { id }]); row["a"]; [["b", {}]];"#;
        assert_eq!(Vec::from_iter(called_tools(code)), ["fetch", "search"]);
    }

    #[test]
    fn a_call_has_the_arguments_that_it_spells_out() {
        let code =
            r#"yield [["a", { id, "b": f(1, c), d: { e: [g, h] }, i: `${j}`, }], ["k", { l, ...m }], ["n", o]];"#;
        let describe = |call: SpelledCall| (Vec::from_iter(call.arguments).join(" "), call.has_all_arguments);
        let calls = Vec::from_iter(spelled_calls(code).into_iter().map(describe));
        assert_eq!(calls, [("b d i id".to_owned(), true), ("l".to_owned(), false), (String::new(), false)]);
    }

    #[test]
    fn code_names_a_host_with_or_without_a_scheme() {
        for (code, expected) in [
            ("f(`https://API.shop.example:443/orders/${id}/data.json`)", "api.shop.example"),
            (r#"const host = "api.shop.example"; f("https://" + host)"#, "api.shop.example"),
            ("f(`https://${tenant}.shop.example/`)", "shop.example"),
            ("f('postgres://app@db:5432/shop', '10.1.2.3', 'orders:8080/v1')", "10.1.2.3 db:5432 orders:8080"),
            ("f('curl -s shop.example/orders')", "shop.example"),
            ("yield [['mail.search', { sql: 'select id from shop.orders', url: `${base}/a.json` }]]", ""),
        ] {
            assert_eq!(Vec::from_iter(named_hosts(code).iter().map(Host::to_string)).join(" "), expected, "{code}");
        }
    }

    #[test]
    fn comments_and_strings_name_no_routine() {
        let code = "// yield* old_0123ab({})\n\
            const text = 'const pay_4567cd; yield* ask_89abef()';\n\
            const step = list_00ff00;\n\
            function* open_facade() {}\n\
            return `${yield* /* now */ pay_4567cd({})}` + (yield* open_facade());";
        let expected = BTreeMap::from([("list_00ff00", false), ("pay_4567cd", true)]);
        assert_eq!(call_names_in(code), expected);
        assert_eq!(call_names_in(&format!("```js\n{code}\n```")), expected);
    }
}
