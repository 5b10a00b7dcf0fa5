//! Reads the JavaScript through which Codex calls its tools, such as `text(await tools.exec_command({cmd: "make"}))`.
//!
//! Nothing is evaluated. A script is understood only if the argument of each call is written out.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

/// The tool that runs a script.
pub(super) const SCRIPT_TOOL: &str = "exec";
const SHELL_TOOL: &str = "exec_command";
const MAX_CALLS: usize = 32;
const MAX_DEPTH: usize = 8;
const QUOTES: [char; 3] = ['"', '\'', '`'];

/// A call of a tool in a script.
pub(super) struct ScriptCall<'a> {
    pub tool: &'a str,
    pub argument: Value,
}

/// The only call of a script, or its several shell commands in order. `None` for any other script.
pub(super) fn calls(script: &str) -> Option<Vec<ScriptCall<'_>>> {
    let mut scanner = Scanner { rest: script };
    let mut constants = BTreeMap::new();
    let mut calls = Vec::new();
    // Callbacks may print results in the order in which the commands end.
    let mut has_callbacks = false;
    while let Some(next) = scanner.peek() {
        match scanner.word() {
            "" if QUOTES.contains(&next) => {
                let literal = scanner.quoted()?;
                // A template can hide a call.
                if literal.contains("await tools.") {
                    return None;
                }
            }
            "" => scanner.expect(next)?,
            "const" => constants.extend(scanner.constant()),
            "async" | "then" => has_callbacks = true,
            "tools" if calls.len() == MAX_CALLS => return None,
            "tools" => calls.push(scanner.call(&mut constants)?),
            _ => {}
        }
    }
    let is_understood = match calls.len() {
        0 => false,
        1 => true,
        _ => !has_callbacks && calls.iter().all(|call| call.tool == SHELL_TOOL),
    };
    is_understood.then_some(calls)
}

/// The result objects of shell commands in a script's output. `None` if it has printed anything else.
pub(super) fn printed_results(output: &str) -> Option<Vec<Value>> {
    let (_, printed) = output.split_once("\nOutput:")?;
    let mut results = Vec::new();
    for value in serde_json::Deserializer::from_str(printed).into_iter() {
        match value.ok()? {
            Value::Array(several) => results.extend(several),
            one => results.push(one),
        }
    }
    // `Promise.allSettled` wraps each result.
    for result in results.iter_mut().filter(|result| result["status"] == "fulfilled") {
        *result = result["value"].take();
    }
    results.iter().all(|result| result["output"].is_string()).then_some(results)
}

#[derive(Clone, Copy)]
struct Scanner<'a> {
    rest: &'a str,
}

impl<'a> Scanner<'a> {
    /// Skips white space and comments, and returns the next character.
    fn peek(&mut self) -> Option<char> {
        loop {
            self.rest = self.rest.trim_start();
            let end = match self.rest.get(..2) {
                Some("//") => "\n",
                Some("/*") => "*/",
                _ => return self.rest.chars().next(),
            };
            self.rest = self.rest.split_once(end).map_or("", |(_, after)| after);
        }
    }

    fn expect(&mut self, wanted: char) -> Option<()> {
        self.peek();
        self.rest = self.rest.strip_prefix(wanted)?;
        Some(())
    }

    /// A name or a whole number. Empty if something else comes next.
    fn word(&mut self) -> &'a str {
        self.peek();
        let end = self.rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word
    }

    /// The source text between two quotes.
    fn quoted(&mut self) -> Option<&'a str> {
        let quote = self.peek().filter(|next| QUOTES.contains(next))?;
        let inside = &self.rest[1..];
        let mut is_escaped = false;
        for (at, c) in inside.char_indices() {
            if c == quote && !is_escaped {
                self.rest = &inside[at + 1..];
                return Some(&inside[..at]);
            }
            is_escaped = c == '\\' && !is_escaped;
        }
        None
    }

    /// The value of a string. `None` if it has a placeholder or an unusual escape.
    fn string(&mut self) -> Option<String> {
        let is_template = self.peek()? == '`';
        let mut chars = self.quoted()?.chars();
        // An escape is one unit of UTF-16, which may be half of a character.
        let mut units: Vec<u16> = Vec::new();
        while let Some(c) = chars.next() {
            let c = match c {
                '$' if is_template && chars.as_str().starts_with('{') => return None,
                '\\' => match chars.next()? {
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    '\n' => continue,
                    'u' => {
                        let digits: String = chars.by_ref().take(4).collect();
                        units.push(u16::from_str_radix(&digits, 16).ok()?);
                        continue;
                    }
                    other if other.is_ascii_alphanumeric() => return None,
                    other => other,
                },
                other => other,
            };
            units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
        }
        String::from_utf16(&units).ok()
    }

    /// Looks ahead for `NAME = "text";`, which is how models write a patch.
    fn constant(mut self) -> Option<(&'a str, String)> {
        let name = self.word();
        self.expect('=')?;
        let text = self.string()?;
        self.expect(';')?;
        Some((name, text))
    }

    /// Reads `.NAME(ARGUMENT)`. Each constant is used once, so the calls are no larger than the script.
    fn call(&mut self, constants: &mut BTreeMap<&'a str, String>) -> Option<ScriptCall<'a>> {
        self.expect('.')?;
        let tool = self.word();
        self.expect('(')?;
        let argument = self.value(constants, MAX_DEPTH)?;
        self.expect(')')?;
        Some(ScriptCall { tool, argument })
    }

    fn value(&mut self, constants: &mut BTreeMap<&'a str, String>, depth: usize) -> Option<Value> {
        let depth = depth.checked_sub(1)?;
        match self.peek()? {
            '{' => {
                let mut fields = Map::new();
                self.sequence('{', '}', |scanner| {
                    let name = scanner.quoted().unwrap_or_else(|| scanner.word());
                    let value = match scanner.expect(':') {
                        Some(()) => scanner.value(constants, depth)?,
                        None => constants.remove(name)?.into(),
                    };
                    fields.insert(name.to_owned(), value);
                    Some(())
                })?;
                Some(fields.into())
            }
            '[' => {
                let mut elements = Vec::new();
                self.sequence('[', ']', |scanner| {
                    elements.push(scanner.value(constants, depth)?);
                    Some(())
                })?;
                Some(elements.into())
            }
            next if QUOTES.contains(&next) => self.string().map(Value::from),
            _ => {
                let word = self.word();
                constants.remove(word).map(Value::from).or_else(|| serde_json::from_str(word).ok())
            }
        }
    }

    /// Reads elements with commas between them.
    fn sequence(&mut self, open: char, close: char, mut element: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.expect(open)?;
        while self.peek()? != close {
            element(self)?;
            if self.expect(',').is_none() {
                break;
            }
        }
        self.expect(close)
    }
}
