//! Splits a shell script into commands. Unlike the parser that learning uses, it stops where it might take data for a
//! command: at a here-document, a command substitution or an open quote.

use regex::Regex;

const MAX_COMMANDS: usize = 64;
const TOKEN: &str = r#"(?xs) ^ (?: [\ \t] | \\\n )* (?:
      (?<separator> && | \|\| | [;|&()\n] | $ )
    | \# [^\n]*
    | [0-9]? (?: >& | >>? | < ) \ * [\w./-]+
    | (?<word> (?:
          \\. | '[^']*' | \$+ [\w{]
        | " (?: \\. | [^"\\`$] | \$+ [^"\\`$(] )* \$* "
        | [^\s<>|;&()'"\\`$]
      )+ )
)"#;

pub(super) struct Command {
    /// Unquoted, and without redirections. Never empty.
    pub words: Vec<String>,
    /// It follows `&&`.
    pub needs_success: bool,
    /// It has no variable.
    pub is_literal: bool,
}

impl Command {
    fn after(separator: &str) -> Self {
        Self { words: Vec::new(), needs_success: separator == "&&", is_literal: true }
    }
}

pub(super) fn commands(script: &str) -> Vec<Command> {
    let token = Regex::new(TOKEN).expect("a valid pattern");
    let mut commands = Vec::new();
    let mut current = Command::after("");
    let mut rest = script;
    while commands.len() < MAX_COMMANDS
        && let Some(found) = token.captures(rest)
    {
        rest = &rest[found[0].len()..];
        if let Some(word) = found.name("word") {
            let Some(unquoted) = shlex::split(word.as_str()) else { break };
            current.words.extend(unquoted);
            current.is_literal &= !has_variable(word.as_str());
        } else if let Some(separator) = found.name("separator") {
            if !current.words.is_empty() {
                commands.push(std::mem::replace(&mut current, Command::after(separator.as_str())));
            }
            if separator.is_empty() {
                break;
            }
        }
    }
    commands
}

/// Errs towards true.
fn has_variable(word: &str) -> bool {
    let is_single_quoted = word.starts_with('\'') && word.ends_with('\'') && word.matches('\'').count() == 2;
    word.contains('$') && !is_single_quoted
}
