//! Splits shell text into simple commands and subshells. It is lenient: agents write invalid shell too.
//!
//! A hook is a new process for every call, so this compiles no regular expression.

/// Deeper parentheses only separate commands.
const MAX_DEPTH: usize = 8;
const OPERATORS: [char; 9] = [';', '&', '|', '<', '>', '(', ')', '`', '\n'];

pub(crate) enum Part<'a> {
    Command(Command<'a>),
    /// Parentheses or a command substitution. The latter precedes the command that contains it.
    Subshell(Vec<Part<'a>>),
    /// A here-document or a comment.
    Text(&'a str),
}

#[derive(Default)]
pub(crate) struct Command<'a> {
    /// As it is written.
    pub text: &'a str,
    /// Without quotes and redirections. Variables and command substitutions stay as they are written.
    pub words: Vec<String>,
    /// The files of its redirections.
    pub redirected: Vec<String>,
    /// It runs in a pipeline or in the background, and so cannot change the shell's directory.
    pub is_forked: bool,
}

pub(crate) fn parse(script: &str) -> Vec<Part<'_>> {
    Parser { rest: script, depth: 0, delimiters: Vec::new() }.list(None)
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
    /// The delimiters of the here-documents that begin on the next line.
    delimiters: Vec<String>,
}

impl<'a> Parser<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    fn next_char(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    /// The text that was read since `start` was the rest.
    fn since(&self, start: &'a str) -> &'a str {
        &start[..start.len() - self.rest.len()]
    }

    /// The parts up to `closing`, or to the end.
    fn list(&mut self, closing: Option<char>) -> Vec<Part<'a>> {
        let mut parts = Vec::new();
        let mut follows_pipe = false;
        loop {
            let mut command = self.command(closing, &mut parts);
            let is_logical = self.eat("&&") || self.eat("||");
            let separator = if is_logical { Some(';') } else { self.next_char() };
            command.is_forked = follows_pipe || matches!(separator, Some('|' | '&'));
            follows_pipe = separator == Some('|');
            if !command.text.trim().is_empty() {
                parts.push(Part::Command(command));
            }
            match separator {
                None => return parts,
                _ if separator == closing => return parts,
                Some('(') => self.subshell(')', &mut parts),
                Some('\n') => self.here_documents(&mut parts),
                _ => {}
            }
        }
    }

    fn subshell(&mut self, closing: char, parts: &mut Vec<Part<'a>>) {
        if self.depth < MAX_DEPTH {
            self.depth += 1;
            parts.push(Part::Subshell(self.list(Some(closing))));
            self.depth -= 1;
        }
    }

    fn here_documents(&mut self, parts: &mut Vec<Part<'a>>) {
        for delimiter in std::mem::take(&mut self.delimiters) {
            let lines = self.rest.split_inclusive('\n').take_while(|line| line.trim() != delimiter);
            let (body, rest) = self.rest.split_at(lines.map(str::len).sum());
            parts.push(Part::Text(body));
            // Even an empty rest is a slice of the script, because callers work out a part's position.
            self.rest = &rest[rest.find('\n').map_or(rest.len(), |at| at + 1)..];
        }
    }

    fn skip_blanks(&mut self) {
        while self.eat(" ") || self.eat("\t") || self.eat("\r") || self.eat("\\\n") {}
    }

    /// Reads up to the next separator.
    fn command(&mut self, closing: Option<char>, parts: &mut Vec<Part<'a>>) -> Command<'a> {
        let start = self.rest;
        let mut command = Command::default();
        loop {
            self.skip_blanks();
            if self.rest.starts_with('#') {
                let (comment, rest) = self.rest.split_at(self.rest.find('\n').unwrap_or(self.rest.len()));
                parts.push(Part::Text(comment));
                self.rest = rest;
            } else if self.eat("<<<") {
                self.word(closing, parts);
            } else if self.eat("<<-") || self.eat("<<") {
                let delimiter = self.word(closing, parts);
                self.delimiters.extend(delimiter);
            } else if ["&>", ">&", ">|", ">", "<"].iter().any(|arrow| self.eat(arrow)) {
                command.redirected.extend(self.word(closing, parts));
            } else if let Some(word) = self.word(closing, parts) {
                let is_descriptor = self.rest.starts_with(['<', '>']) && word.parse::<u8>().is_ok();
                if !is_descriptor {
                    command.words.push(word);
                }
            } else {
                command.text = self.since(start);
                return command;
            }
        }
    }

    /// `None` at an operator or at the end.
    fn word(&mut self, closing: Option<char>, parts: &mut Vec<Part<'a>>) -> Option<String> {
        self.skip_blanks();
        let start = self.rest;
        let mut word = String::new();
        let mut is_quoted = false;
        while let Some(character) = self.rest.chars().next() {
            let before = self.rest;
            if self.eat("$(") {
                self.subshell(')', parts);
                word.push_str(self.since(before));
                continue;
            }
            if closing != Some('`') && self.rest.strip_prefix('`').is_some_and(|rest| rest.contains('`')) {
                self.next_char();
                self.subshell('`', parts);
                word.push_str(self.since(before));
                continue;
            }
            if !is_quoted && (OPERATORS.contains(&character) || matches!(character, ' ' | '\t' | '\r')) {
                break;
            }
            self.next_char();
            match character {
                // A quote that never ends is dropped.
                '"' => is_quoted = !is_quoted && self.rest.contains('"'),
                '\'' if !is_quoted => {
                    if let Some((quoted, rest)) = self.rest.split_once('\'') {
                        word.push_str(quoted);
                        self.rest = rest;
                    }
                }
                '\\' if !is_quoted || self.rest.starts_with(['"', '\\', '$', '`', '\n']) => {
                    word.extend(self.next_char().filter(|escaped| *escaped != '\n'));
                }
                _ => word.push(character),
            }
        }
        if self.since(start).is_empty() { None } else { Some(word) }
    }
}
