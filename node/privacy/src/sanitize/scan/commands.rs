//! The arguments of options, and the operands of commands that log in or set something.
//!
//! Commands are also read inside sentences and quotations, and each word must be a slice of the text. The shell parser of
//! `folklore_fixes` does neither, and skips the later stages of a pipeline.

use std::cell::LazyCell;

use super::judge::{MAX_DEPTH, Scan};
use crate::sanitize::{
    names::{Role, is_about_login},
    shape::Shape,
    span::PrivacyReason,
    terms::is_term,
    text::{is_variable_name, quotation, trim_punctuation},
    words::{among, is_digits, is_function_word, pieces},
};

/// Programs whose options and operands name files, packages and tests, unless the option's name says otherwise.
const DEVELOPER_TOOLS: &str = "apk apt apt-get awk bazel brew bun bundle cargo cat cc cd clang cmake conda cp ctest diff \
    dnf dotnet eslint find g++ gcc gem git go gradle gradlew grep head jest ls make mkdir mv mvn mypy ninja npm npx nx \
    pip pip3 pnpm poetry pytest rg rm ruff rustc rustup sed sort tail tar tox tsc turbo uv vitest xargs yarn yum";
/// Parts of the names of programs that take a password after one of [`PASSWORD_OPTIONS`].
const CLIENTS: &str = "sql maria mongo redis valkey ldap zip rar 7z openssl keygen ipmi mosquitto smb bcp influx snmp";
/// The letters of the short options that may take a password.
const PASSWORD_OPTIONS: &str = "pPwWaAkNX";
/// Commands that are followed by a name and its value.
const SETTERS: &str = "set setx setenv config env put";
/// Words and signs that a quoted phrase has, and a command has not.
const PHRASE_MARKS: &str = "the a an and or of is are not -> => →";

struct Word<'t> {
    text: &'t str,
    is_quoted: bool,
}

/// What is known about the command that an option belongs to.
#[derive(Clone, Copy)]
struct Call {
    /// It is written as code, and not as part of a sentence.
    is_code: bool,
    /// Its program is one of the [`DEVELOPER_TOOLS`].
    is_tool: bool,
    takes_password: bool,
}

impl<'t> Scan<'t> {
    /// `is_action` says that the text is a shell command or a tool call, and not prose.
    pub(super) fn commands(&mut self, is_action: bool) {
        let is_call = self.text.split_once(' ').is_some_and(|(_, arguments)| arguments.starts_with("{\""));
        let mut is_shell = is_action && !is_call;
        for line in self.text.lines() {
            let is_code = is_shell || line.starts_with("+ ") || line.starts_with("$ ");
            // The lines after this one are a here-document.
            if is_shell && line.replace("<<<", "").contains("<<") {
                is_shell = false;
            }
            for (n, part) in line.split('`').enumerate() {
                let is_in_backticks = n % 2 == 1;
                self.pipeline(part, is_code || is_in_backticks, 0);
            }
        }
    }

    fn pipeline(&mut self, line: &'t str, is_code: bool, depth: usize) {
        if !is_code && !line.contains(['-', '|', '<']) {
            return;
        }
        let words = split(line);
        let is_store = |word: &Word<'_>| word.text.rsplit(['/', '.']).take(2).any(is_about_login);
        let reads_secret =
            LazyCell::new(|| words.iter().any(|word| word.text == "-S" || !word.is_quoted && is_store(word)));
        for command in words.split_inclusive(|word| !word.is_quoted && among(word.text, "| || && ;")) {
            // `echo VALUE | program` and `echo VALUE > file` supply a value, as `program <<< VALUE` does.
            let echoes = command.first().is_some_and(|program| among(program.text, "echo printf"));
            let supplied = command.windows(2).find_map(|pair| match [pair[0].text, pair[1].text] {
                ["<<<", value] => Some((value, true)),
                [value, sign @ ("|" | ">" | ">>")] if echoes => Some((value, sign == "|")),
                _ => None,
            });
            if let Some((value, is_input)) = supplied.filter(|(value, _)| !value.contains(['{', '='])) {
                let role = if *reads_secret {
                    Role::Credential
                } else if is_input || self.is_wary {
                    Role::Unknown
                } else {
                    Role::Setting
                };
                self.judge(value.trim_end_matches("\\n"), "input", role);
            }
            self.command(command, is_code);
        }
        if depth < MAX_DEPTH {
            for word in words.iter().filter(|word| word.is_quoted && word.text.contains(' ')) {
                self.pipeline(word.text, false, depth + 1);
            }
        }
    }

    fn command(&mut self, words: &[Word<'t>], is_code: bool) {
        if !is_code && !words.iter().any(|word| is_option(word.text)) {
            return;
        }
        let is_prefix =
            |word: &&Word<'_>| word.text.contains('=') || among(word.text, "sudo env time + $ python python3 -m");
        let program = words.iter().find(|word| !is_prefix(word)).map_or("", |word| word.text);
        let program = program.rsplit('/').next().unwrap_or_default();
        let is_tool = among(program, DEVELOPER_TOOLS);
        let is_client =
            |word: &Word<'_>| !word.text.contains('.') && CLIENTS.split(' ').any(|it| word.text.contains(it));
        let is_cue = |word: &Word<'_>| is_about_login(word.text) && (is_code || !among(word.text, "pass"));
        let logs_in = |word: &Word<'_>| is_client(word) || is_cue(word) || among(word.text, "-u --user --username");
        let takes_password = !is_tool && (self.is_wary || words.iter().any(logs_in));
        let is_client_call = words.iter().any(is_client);
        // Operands are not separated by commas, as the words of a sentence or of source code are.
        let has_comma = words.iter().any(|word| !word.is_quoted && word.text.ends_with(','));
        let is_sentence = has_comma || words.iter().filter(|word| is_function_word(word.text)).count() > 1;
        let is_phrase = words.iter().any(|word| !word.is_quoted && among(word.text, PHRASE_MARKS));
        let installs = words.iter().any(|word| among(word.text, "install add"));
        let mut follows_login = false;
        for (at, word) in words.iter().enumerate() {
            let before = |n: usize| at.checked_sub(n).map_or("", |at| words[at].text);
            let previous = before(1);
            let value = if word.is_quoted { word.text } else { trim_punctuation(word.text) };
            // In a sentence, the program is not the first word.
            let follows_tool = !is_code && [before(2), before(3), before(4)].into_iter().any(is_tool_name);
            if !word.is_quoted && is_option(value) {
                if takes_password && (!follows_tool || is_client_call) {
                    self.attached_password(value);
                }
            } else if !word.is_quoted && (is_function_word(value) || value.trim_end_matches('=').contains('=')) {
                continue;
            } else if is_option(previous) && !previous.contains(['=', ' ']) {
                let call =
                    Call { is_code, is_tool: is_tool || follows_tool, takes_password: takes_password && !follows_tool };
                self.argument(previous, value, call);
            } else if is_code && among(before(2), SETTERS) && !previous.contains('=') {
                let role = Role::of(previous);
                let is_plain =
                    role == Role::Unknown && !is_variable_name(previous) && !self.is_wary && !value.contains(':');
                self.judge(value, previous, if is_plain { Role::Setting } else { role });
            } else if is_code && at > 0 && !is_sentence && !is_tool && !installs && value != program
                || is_code && self.is_wary && value.contains(':')
            {
                self.operand(value, follows_login, is_phrase);
            }
            // A script such as `./login.sh` counts by its name.
            let name = value.strip_prefix("./").map_or(value, |script| script.split('.').next().unwrap_or(script));
            follows_login |= !word.is_quoted && !word.text.ends_with(':') && is_about_login(name);
        }
    }

    /// An operand has no name, so only its command or its shape can make it suspect.
    fn operand(&mut self, value: &'t str, follows_login: bool, is_phrase: bool) {
        // The second half of `user:password`.
        let value = match value.split_once(':') {
            Some((_, password)) if self.is_wary => password,
            _ => value,
        };
        if value.contains(['(', '/', '.'])
            || !matches!(Shape::of(value), Shape::Uncommon | Shape::Opaque | Shape::Number(4..))
        {
            return;
        }
        let has_number = pieces(value).any(|piece| is_digits(piece) && piece.len() > 1) && !is_digits(value);
        let is_ordinary_word =
            is_phrase && Shape::of(value) == Shape::Uncommon && value.chars().all(char::is_alphabetic);
        if follows_login {
            self.add(value, "credential", PrivacyReason::Credential);
        } else if (self.is_wary || has_number) && !is_ordinary_word && !value.contains([' ', ':']) && !is_term(value) {
            self.add(value, "argument", PrivacyReason::Unfamiliar);
        }
    }

    /// `-pVALUE`, in a command that takes a password.
    fn attached_password(&mut self, option: &'t str) {
        let Some(value) = option.strip_prefix("-p").or_else(|| option.strip_prefix("-P")) else { return };
        let value = quotation(value).map_or(value, |(value, _)| value);
        let is_long_option = Role::of(option) != Role::Unknown && Shape::of(&option[1..]) == Shape::Common;
        if value.len() > 3 && !is_long_option && !is_port(value) && !option.contains('=') {
            self.judge(value, "password", Role::Credential);
        }
    }

    /// The word after an option.
    fn argument(&mut self, option: &str, value: &'t str, call: Call) {
        let letter = Some(&option[1..]).filter(|letter| letter.len() == 1);
        if let Some((user, password)) = value.split_once([':', ','])
            && !user.ends_with("[REDACTED")
            && !(option == "-a" && is_digits(password))
            && (letter.is_some_and(|it| "uUa".contains(it)) || option.ends_with("user"))
        {
            if user != password && !(is_digits(user) && is_digits(password)) {
                self.judge(password, "password", Role::Credential);
            }
            return;
        }
        if letter == Some("U")
            && let Some((_, password)) = value.split_once('%')
        {
            return self.judge(password, "password", Role::Credential);
        }
        match letter {
            Some(letter) => self.short_argument(option, letter, value, call),
            None => self.long_argument(option, value, call),
        }
    }

    fn short_argument(&mut self, option: &str, letter: &str, value: &'t str, call: Call) {
        if call.is_tool || value.rsplit(':').next().is_some_and(is_port) {
            self.judge(value, option, Role::Setting);
        } else if PASSWORD_OPTIONS.contains(letter) {
            let is_p = among(letter, "p");
            if call.takes_password && (is_p || Shape::of(value) != Shape::Common) {
                self.judge(value, "password", Role::Credential);
            } else {
                self.judge(value, option, if is_p { Role::Unknown } else { Role::Setting });
            }
        } else {
            let is_suspect = self.is_wary && !value.contains(' ');
            self.judge(value, option, if is_suspect { Role::Unknown } else { Role::Setting });
        }
    }

    fn long_argument(&mut self, option: &str, value: &'t str, call: Call) {
        let is_group_of_letters = option.len() <= 4 && !option.starts_with("--");
        // In a sentence in another script, the next word is not the option's argument.
        let is_next_word = !call.is_code && !value.is_ascii();
        let role = match Role::of(option) {
            Role::Unknown if call.is_tool || is_group_of_letters || is_next_word => Role::Setting,
            role => role,
        };
        self.judge(value, option, role);
    }
}

/// The words of a call of a developer tool that name packages, targets and tests.
pub(in crate::sanitize) fn tool_operands(command: &str) -> impl Iterator<Item = &str> {
    let mut words = command.split_whitespace();
    let is_tool = words.next().is_some_and(|program| among(program, DEVELOPER_TOOLS));
    let own = words.take_while(move |word| is_tool && !word.contains(['|', '&', ';', '<']));
    own.filter(|word| !word.contains([':', '=', '"', '\'']))
}

/// Whether a word of a sentence names a developer tool. Some of those names are also English.
fn is_tool_name(word: &str) -> bool {
    let word = trim_punctuation(word);
    among(word, DEVELOPER_TOOLS) && !among(word, "make go find head tail sort")
}

fn is_port(word: &str) -> bool {
    is_digits(word) && word.len() <= 5
}

fn is_option(word: &str) -> bool {
    among(word, "/p")
        || word.starts_with('-') && word.trim_start_matches('-').starts_with(|c: char| c.is_ascii_alphabetic())
}

/// The words of a line. A quotation is one word, and so is a separator.
fn split(line: &str) -> Vec<Word<'_>> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let quoted = quotation(rest);
        let (text, after) = quoted.unwrap_or_else(|| rest.split_at(bare_word_length(rest)));
        words.push(Word { text, is_quoted: quoted.is_some() });
        rest = after.trim_start();
    }
    words
}

/// The length of the unquoted word that `text` starts with, which is at least one character.
fn bare_word_length(text: &str) -> usize {
    let mut end = text.find(|c: char| c.is_whitespace() || "，。".contains(c)).unwrap_or(text.len());
    // A quotation that starts inside the word, as in `NAME="a b"` and `-p'a b'`.
    if let Some(at) = text[..end].find(['"', '\''])
        && (text[..at].ends_with(['=', ':']) || is_option(text))
        && let Some((_, after)) = quotation(&text[at..])
    {
        end = text.len() - after.len();
    }
    if end > 1 && text[..end].ends_with(';') {
        end -= 1;
    }
    end.max(text.chars().next().map_or(0, char::len_utf8))
}
