//! The front matter of a note. It is often not valid YAML, as in Cursor's `globs: *.ts`, so it is read line by line.

use std::collections::BTreeMap;

use crate::error::Parsed;

/// The types of Claude Code's memories.
const MEMORY_TYPES: [&str; 4] = ["user", "feedback", "project", "reference"];
/// The keys with which clients limit a rule to some files.
const PATH_KEYS: [&str; 4] = ["globs", "applyto", "paths", "filematchpattern"];
const OCCASION_KEYS: [&str; 5] = ["applies_when", "applies-when", "when_to_use", "use_when", "read_when"];
const SYMPTOM_KEYS: [&str; 5] = ["symptoms", "symptom", "error_messages", "error_message", "errors"];
const TRIGGER_KEYS: [&str; 5] = ["triggers", "trigger", "triggerphrases", "triggerkeywords", "triggerwords"];
/// The keys below a key for triggers that have phrases. Others have regular expressions or prose.
const PHRASE_KEYS: [&str; 6] = ["", "keywords", "phrases", "words", "commands", "errors"];
/// The same for globs.
const GLOB_KEYS: [&str; 5] = ["files", "paths", "globs", "filepatterns", "pathpatterns"];
/// The values of Windsurf's `trigger`, which say how a rule is loaded.
const LOADING_MODES: [&str; 4] = ["always_on", "glob", "manual", "model_decision"];

/// Values by lower-case key. Nesting is ignored, and a list is joined with commas.
#[derive(Debug, Default)]
pub(super) struct FrontMatter {
    values: BTreeMap<String, String>,
    /// The items of each list that has one on a line, still in their quotes.
    items: BTreeMap<String, Vec<String>>,
    /// The lines of the values that declare triggers, where nesting matters. An empty line precedes each value.
    trigger_lines: Vec<String>,
}

impl FrontMatter {
    /// The front matter, which may be empty, and the rest of `text`.
    pub fn split(text: &str) -> Parsed<(Self, &str)> {
        let start = text.trim_start();
        let is_delimiter = |line: &str| line.starts_with("---") && line.trim_end().chars().all(|c| c == '-');
        let (first, mut rest) = start.split_once('\n').unwrap_or_default();
        let separator = if first.trim_end() == "+++" { '=' } else { ':' };
        let is_content = |line: &&str| !line.trim().is_empty() && !line.starts_with('#');
        let has_keys = rest.lines().find(is_content).is_some_and(|line| entry(line, separator).is_some());
        if !(is_delimiter(first) || separator == '=') || !has_keys {
            return Ok((Self::default(), text));
        }
        let mut values = BTreeMap::<String, String>::new();
        let mut items = BTreeMap::<String, Vec<String>>::new();
        let mut trigger_lines = Vec::new();
        // The key whose value may continue on the next line, and its indentation.
        let mut open: Option<(String, usize)> = None;
        while !rest.is_empty() {
            let line;
            (line, rest) = rest.split_once('\n').unwrap_or((rest, ""));
            if is_delimiter(line) || ["...", "+++"].contains(&line.trim_end()) {
                let values = values.into_iter().map(|(key, value)| (key, unquote(&value))).collect();
                return Ok((Self { values, items, trigger_lines }, rest));
            }
            let indent = line.len() - line.trim_start().len();
            let continues = |(key, depth): &(String, usize)| indent > *depth && key != "metadata";
            if !open.as_ref().is_some_and(continues)
                && let Some((key, value)) = entry(line, separator)
            {
                let is_block = value.len() <= 2 && value.starts_with(['>', '|']);
                values.insert(key.clone(), if is_block { String::new() } else { value.to_owned() });
                if is_trigger_key(&key) {
                    trigger_lines.extend([String::new(), values[&key].clone()]);
                }
                open = Some((key, indent));
            } else if is_content(&line)
                && let Some((key, _)) = &open
                && let Some(value) = values.get_mut(key)
            {
                if is_trigger_key(key) {
                    trigger_lines.push(line.trim().to_owned());
                }
                let item = line.trim().strip_prefix("- ");
                if let Some(item) = item {
                    items.entry(key.clone()).or_default().push(item.to_owned());
                } else if let Some(last) = items.get_mut(key).and_then(|items| items.last_mut()) {
                    last.extend([" ", line.trim()]);
                }
                value.push_str(if item.is_some() && !value.is_empty() { ", " } else { " " });
                value.push_str(&item.map_or_else(|| line.trim().to_owned(), unquote));
            }
        }
        Err("its front matter never ends: add a line '---' below the last field".into())
    }

    /// Empty if the key is absent.
    pub fn get(&self, key: &str) -> &str {
        self.values.get(key).map_or("", String::as_str)
    }

    /// The value of the first of `keys` that has one.
    pub fn first_of(&self, keys: &[&str]) -> Option<&str> {
        keys.iter().map(|key| self.get(key)).find(|value| !is_null(value))
    }

    /// The items of the lists under `keys`. Any other value is one item.
    fn lists(&self, keys: &[&str]) -> Vec<String> {
        let list = |key: &&str| -> Vec<String> {
            if let Some(items) = self.items.get(*key) {
                return items.iter().map(|item| unquote(item)).collect();
            }
            let value = self.get(key);
            match value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                Some(inner) => split_at_commas(inner).into_iter().map(unquote).collect(),
                None => vec![value.to_owned()],
            }
        };
        keys.iter().flat_map(list).filter(|item| !is_null(item)).collect()
    }

    /// The globs that the note is limited to. Empty if it holds for all files.
    pub fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        for item in [self.lists(&PATH_KEYS), self.triggers_under(&GLOB_KEYS)].concat() {
            let globs = item.split(" #").next().unwrap_or_default().trim().replace(['"', '\''], "");
            let globs = globs.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(&globs);
            paths.extend(split_at_commas(globs).into_iter().filter(|glob| !glob.is_empty()).map(str::to_owned));
        }
        let is_unlimited = paths.iter().any(|glob| ["*", "**", "**/*"].contains(&glob.as_str()));
        if is_unlimited || self.has("alwaysapply", "true") { Vec::new() } else { paths }
    }

    /// The web sites that the note says it is about.
    pub fn hosts(&self) -> Vec<String> {
        self.names_under(&["host", "hosts"])
    }

    /// The values of the keys that often have a web site, but may also have a subject or a title.
    pub fn possible_hosts(&self) -> Vec<String> {
        self.names_under(&["domain", "domains", "site", "sites", "website", "hostname", "url", "urls"])
    }

    fn names_under(&self, keys: &[&str]) -> Vec<String> {
        let items = self.lists(keys);
        let names = items.iter().flat_map(|item| without_comment(item).split([',', ' ']));
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    /// The phrases that the note lists as its triggers.
    pub fn triggers(&self) -> Vec<String> {
        let mut phrases = self.triggers_under(&PHRASE_KEYS);
        phrases.retain(|phrase| !LOADING_MODES.contains(&phrase.as_str()));
        phrases
    }

    /// The triggers whose innermost key is among `keys`. That of a plain list is empty.
    fn triggers_under(&self, keys: &[&str]) -> Vec<String> {
        let mut found = Vec::new();
        let mut key = String::new();
        for line in &self.trigger_lines {
            let line = without_comment(line).trim();
            let items = if line.is_empty() {
                key.clear();
                Vec::new()
            } else if let Some(item) = line.strip_prefix("- ") {
                vec![item]
            } else {
                let nested = entry(line, ':').filter(|_| line.ends_with(':') || line.contains(": "));
                if let Some((inner, _)) = &nested {
                    key = inner.replace(['_', '-'], "");
                }
                let list = nested.map_or(line, |(_, value)| value);
                split_at_commas(list.trim_start_matches('[').trim_end_matches(']'))
            };
            if keys.contains(&key.as_str()) {
                found.extend(items.into_iter().map(unquote).filter(|item| !is_null(item)));
            }
        }
        found
    }

    pub fn symptoms(&self) -> Vec<String> {
        self.lists(&SYMPTOM_KEYS)
    }

    /// The situations and symptoms for which the note says it is meant.
    pub fn occasion(&self) -> Option<String> {
        let items = [self.lists(&OCCASION_KEYS), self.symptoms()].concat();
        if items.is_empty() { None } else { Some(items.join("; ")) }
    }

    /// Whether it has the fields of a solution's write-up.
    pub fn describes_problem(&self) -> bool {
        !self.symptoms().is_empty() || self.first_of(&["problem_type", "root_cause"]).is_some()
    }

    /// Ignores letter case and a comment.
    pub fn has(&self, key: &str, value: &str) -> bool {
        unquote(without_comment(self.get(key))).eq_ignore_ascii_case(value)
    }

    pub fn is_memory(&self) -> bool {
        let has_type = MEMORY_TYPES.iter().any(|name| self.has("type", name));
        self.values.contains_key("name") && (has_type || self.has("node_type", "memory"))
    }

    /// The name of a skill or a memory, in words.
    pub fn subject(&self) -> Option<String> {
        let name = self.get("name");
        let words = if name.contains(' ') { name.to_owned() } else { name.replace(['-', '_'], " ") };
        (!words.is_empty()).then_some(words)
    }

    /// The files that a rule is limited to.
    fn patterns(&self) -> Option<String> {
        let patterns = ["globs", "applyto", "paths"].map(|key| self.get(key)).concat().replace(['"', '\''], "");
        let patterns = patterns.trim_start_matches('[').trim_end_matches(']').trim();
        let is_limited = !["", "*", "**", "**/*"].contains(&patterns) && !self.has("alwaysapply", "true");
        is_limited.then(|| patterns.to_owned())
    }

    /// When a rule applies. Empty if it is not limited to some files.
    pub fn condition(&self) -> String {
        self.patterns().map(|patterns| format!("Working on {patterns}")).unwrap_or_default()
    }

    /// Whether its client loads the note whatever the task is.
    pub fn always_applies(&self) -> bool {
        self.patterns().is_none() && !self.has("alwaysapply", "false") && !self.values.contains_key("name")
    }
}

fn is_trigger_key(key: &str) -> bool {
    TRIGGER_KEYS.contains(&key.replace(['_', '-'], "").as_str())
}

fn is_null(value: &str) -> bool {
    ["", "~", "[]", "-", "null", "none", "n/a"].iter().any(|null| value.eq_ignore_ascii_case(null))
}

/// The line up to a ` #` outside quotes. Only a quotation mark at the start of a value or an item opens a quotation.
fn without_comment(line: &str) -> &str {
    let mut quote = None;
    let mut is_escaped = false;
    let mut previous = ',';
    for (at, character) in line.char_indices() {
        match (quote, character) {
            _ if is_escaped => is_escaped = false,
            (Some('"'), '\\') => is_escaped = true,
            (Some(end), _) if character == end => quote = None,
            // In single quotes, an apostrophe is written twice.
            (None, '"' | '\'') if ",:[-".contains(previous) || previous == character => quote = Some(character),
            (None, '#') if line[..at].ends_with(' ') => return &line[..at],
            _ => {}
        }
        if character != ' ' {
            previous = character;
        }
    }
    line
}

/// Splits at the commas outside quoted items and outside braces, as in `*.{ts,tsx}`.
fn split_at_commas(text: &str) -> Vec<&str> {
    let mut items = Vec::new();
    let mut start = 0;
    let mut closing = None;
    let mut previous = ',';
    for (at, character) in text.char_indices().filter(|(_, character)| *character != ' ') {
        match (closing, character) {
            (Some(end), _) if character == end && previous != '\\' => closing = None,
            (None, '"' | '\'') if previous == ',' => closing = Some(character),
            (None, '{') => closing = Some('}'),
            (None, ',') => {
                items.push(text[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
        previous = character;
    }
    items.push(text[start..].trim());
    items
}

fn entry(line: &str, separator: char) -> Option<(String, &str)> {
    let (key, value) = line.split_once(separator)?;
    let key = key.trim().trim_matches(['"', '\'']);
    let is_key = key.starts_with(char::is_alphabetic) && key.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
    is_key.then(|| (key.to_lowercase(), value.trim()))
}

fn unquote(value: &str) -> String {
    let value = value.trim();
    let between = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let double = between('"').map(|inner| serde_json::from_str(value).unwrap_or_else(|_| inner.to_owned()));
    double.or_else(|| Some(between('\'')?.replace("''", "'"))).unwrap_or_else(|| value.to_owned())
}
