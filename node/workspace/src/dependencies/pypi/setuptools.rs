//! Reads the requirements in `setup.cfg`, and those that `setup.py` has as literals. The script is never run.

use std::{collections::BTreeSet, path::Path};

use self::Token::{Name, Symbol, Text};
use crate::dependencies::files;

const KEYS: [&str; 3] = ["install_requires", "extras_require", "tests_require"];

pub(super) fn requirements(folder: &Path) -> Vec<String> {
    let config = files::text(&folder.join("setup.cfg")).unwrap_or_default();
    let script = files::text(&folder.join("setup.py")).unwrap_or_default();
    in_config(&config).into_iter().chain(in_script(&script)).map(str::to_owned).collect()
}

fn in_config(config: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let mut section = "";
    let mut key = "";
    for line in config.split(['\r', '\n']).filter(|line| !line.is_empty() && !line.starts_with(['#', ';'])) {
        let mut value = line;
        if line.starts_with('[') {
            section = line.trim();
        } else if !line.starts_with([' ', '\t']) {
            (key, value) = line.split_once(['=', ':']).unwrap_or_default();
        }
        if section == "[options.extras_require]" || (section == "[options]" && KEYS.contains(&key.trim())) {
            found.push(value);
        }
    }
    found
}

#[derive(Clone, Copy)]
enum Token<'a> {
    Name(&'a str),
    Text(&'a str),
    Symbol(char),
}

/// The items of the lists that are given to one of the keys, directly or through a variable.
fn in_script(script: &str) -> Vec<&str> {
    let tokens = tokenize(script);
    let mut names = BTreeSet::from(KEYS);
    for window in tokens.windows(3) {
        if let [Name(key) | Text(key), Symbol('=' | ':'), Name(variable)] = *window
            && KEYS.contains(&key)
        {
            names.insert(variable);
        }
    }
    let mut found = Vec::new();
    // For each open bracket, whether it lists requirements. The bracket of a call or an index does not.
    let mut brackets = Vec::new();
    for window in tokens.windows(3) {
        let is_in_list = brackets.last() == Some(&true);
        if is_in_list && let [Symbol('[' | '(' | ','), Text(item), Symbol(',' | ']' | ')')] = *window {
            found.push(item);
        }
        match *window {
            [Name(key) | Text(key), Symbol('=' | ':'), Symbol('[' | '(' | '{')] => {
                brackets.push(is_in_list || names.contains(key));
            }
            [_, _, Symbol('[' | '(' | '{')] => brackets.push(false),
            [_, _, Symbol(']' | ')' | '}')] => {
                brackets.pop();
            }
            _ => {}
        }
    }
    found
}

fn tokenize(script: &str) -> Vec<Token<'_>> {
    let is_in_name = |c: char| c.is_alphanumeric() || c == '_';
    let mut tokens = Vec::new();
    let mut rest = script.trim_start();
    while let Some(first) = rest.chars().next() {
        if let Some(quote) = ["\"\"\"", "'''", "\"", "'"].into_iter().find(|quote| rest.starts_with(quote)) {
            let body = &rest[quote.len()..];
            let is_end = |at: &usize| body[..*at].bytes().rev().take_while(|byte| *byte == b'\\').count() & 1 == 0;
            let Some(end) = body.match_indices(quote).map(|(at, _)| at).find(is_end) else { break };
            tokens.push(Text(&body[..end]));
            rest = &body[end + quote.len()..];
        } else if first == '#' {
            rest = rest.trim_start_matches(|c| c != '\n' && c != '\r');
        } else if is_in_name(first) {
            let (name, after) = rest.split_at(rest.find(|c| !is_in_name(c)).unwrap_or(rest.len()));
            tokens.push(Name(name));
            rest = after;
        } else {
            tokens.push(Symbol(first));
            rest = &rest[first.len_utf8()..];
        }
        rest = rest.trim_start();
    }
    tokens
}
