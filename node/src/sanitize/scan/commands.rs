//! The arguments of options, and the operands of commands that log in or set something.

use std::cell::LazyCell;

use super::{MAX_DEPTH, Reason, Scan, is_variable_name, quotation, trim_punctuation};
use crate::sanitize::{
    names::{Role, is_credential_word},
    scan::Syntax,
    shape::{Shape, is_digits},
    words::{among, is_function_word, pieces},
};

/// Programs whose options and operands name files, packages and tests, unless the option's name says otherwise.
const DEVELOPER_TOOLS: &str = "apk apt apt-get awk bazel brew bun bundle cargo cat cc cd clang cmake conda cp ctest diff \
    dnf dotnet eslint find g++ gcc gem git go gradle gradlew grep head jest ls make mkdir mv mvn mypy ninja npm npx nx \
    pip pip3 pnpm poetry pytest rg rm ruff rustc rustup sed sort tail tar tox tsc turbo uv vitest xargs yarn yum";
/// Parts of the names of programs that take a password after one of [`PASSWORD_OPTIONS`].
const CLIENTS: &str = "sql maria mongo redis valkey ldap zip rar 7z openssl keygen ipmi mosquitto smb bcp influx snmp";
const PASSWORD_OPTIONS: &str = "pPwWaAkNX";
const SETTERS: &str = "set setx setenv config env put";

struct Word<'t> {
    text: &'t str,
    is_quoted: bool,
}

impl<'t> Scan<'t> {
    pub(super) fn commands(&mut self, syntax: Syntax) {
        let is_call = self.text.split_once(' ').is_some_and(|(_, arguments)| arguments.starts_with("{\""));
        let mut is_shell = syntax == Syntax::Command && !is_call;
        for line in self.text.lines() {
            let is_code = is_shell || line.starts_with("+ ") || line.starts_with("$ ");
            // The rest is a here-document.
            is_shell &= !line.replace("<<<", "").contains("<<");
            for (n, span) in line.split('`').enumerate() {
                self.pipeline(span, is_code || n % 2 == 1, 0);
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
                let role = if is_input || self.is_wary { Role::Unknown } else { Role::Setting };
                self.judge(value.trim_end_matches("\\n"), "input", if *reads_secret { Role::Credential } else { role });
            }
            self.command(command, is_code);
        }
        for word in words.iter().filter(|word| word.is_quoted && word.text.contains(' ') && depth < MAX_DEPTH) {
            self.pipeline(word.text, false, depth + 1);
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
        let is_sentence = words.iter().filter(|word| is_function_word(word.text)).count() > 1;
        let installs = words.iter().any(|word| among(word.text, "install add"));
        let mut follows_login = false;
        for (at, word) in words.iter().enumerate() {
            let before = |n: usize| at.checked_sub(n).map_or("", |at| words[at].text);
            let (previous, value) = (before(1), if word.is_quoted { word.text } else { trim_punctuation(word.text) });
            // In a sentence, the program is not the first word.
            let follows_tool = !is_code && [before(2), before(3), before(4)].into_iter().any(is_tool_name);
            if !word.is_quoted && is_option(value) {
                self.attached(value, takes_password && (!follows_tool || is_client_call));
            } else if !word.is_quoted && (is_function_word(value) || value.trim_end_matches('=').contains('=')) {
                continue;
            } else if is_option(previous) && !previous.contains(['=', ' ']) {
                self.argument(previous, value, is_tool || follows_tool, takes_password && !follows_tool, is_code);
            } else if is_code && among(before(2), SETTERS) && !previous.contains('=') {
                let role = Role::of(previous);
                let is_plain =
                    role == Role::Unknown && !is_variable_name(previous) && !self.is_wary && !value.contains(':');
                self.judge(value, previous, if is_plain { Role::Setting } else { role });
            } else if is_code && at > 0 && !is_sentence && !is_tool && !installs && value != program
                || is_code && self.is_wary && value.contains(':')
            {
                self.operand(value, follows_login);
            }
            follows_login |= !word.is_quoted
                && is_about_login(value.strip_prefix("./").map_or(value, |it| it.split('.').next().unwrap_or(it)));
        }
    }

    /// An operand has no name, so only its command or its look can make it suspect.
    fn operand(&mut self, value: &'t str, follows_login: bool) {
        // The second half of `user:password`.
        let value = value.split_once(':').filter(|_| self.is_wary).map_or(value, |(_, password)| password);
        if value.contains(['(', '/', '.'])
            || !matches!(Shape::of(value), Shape::Uncommon | Shape::Opaque | Shape::Number(4..))
        {
            return;
        }
        let has_number = pieces(value).any(|piece| is_digits(piece) && piece.len() > 1) && !is_digits(value);
        if follows_login {
            self.add(value, "credential", Reason::Credential);
        } else if (self.is_wary || has_number) && !value.contains([' ', ':']) {
            self.add(value, "argument", Reason::Unfamiliar);
        }
    }

    /// `-pVALUE`, and a long value that is attached to any other letter.
    fn attached(&mut self, option: &'t str, takes_password: bool) {
        let Some((name, value)) = option.split_at_checked(2).filter(|_| !option.starts_with("--")) else { return };
        let value = quotation(value).map_or(value, |(value, _)| value);
        let is_long_option = Role::of(option) != Role::Unknown && Shape::of(&option[1..]) == Shape::Common;
        let is_port = is_digits(value) && value.len() <= 5;
        if takes_password
            && among(name, "-p")
            && value.len() > 3
            && !is_long_option
            && !is_port
            && !option.contains('=')
        {
            self.judge(value, "password", Role::Credential);
        }
    }

    fn argument(&mut self, option: &str, value: &'t str, is_tool: bool, takes_password: bool, is_code: bool) {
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
        let is_port = value.rsplit(':').next().is_some_and(|port| is_digits(port) && port.len() <= 5);
        let (name, role) = match (letter, Role::of(option)) {
            (Some(letter), _) if PASSWORD_OPTIONS.contains(letter) && !is_tool && !is_port => {
                let is_password = takes_password && (among(letter, "p") || Shape::of(value) != Shape::Common);
                let role = if among(letter, "p") { Role::Unknown } else { Role::Setting };
                if is_password { ("password", Role::Credential) } else { (option, role) }
            }
            (Some(_), _) if self.is_wary && !is_tool && !is_port && !value.contains(' ') => (option, Role::Unknown),
            (Some(_), _) => (option, Role::Setting),
            // Several letters at once, or the next word of a sentence in another script.
            (None, Role::Unknown)
                if is_tool || option.len() <= 4 && !option.starts_with("--") || !is_code && !value.is_ascii() =>
            {
                (option, Role::Setting)
            }
            (None, role) => (option, role),
        };
        match value.split_once('%').filter(|_| letter == Some("U")) {
            Some((_, password)) => self.judge(password, "password", Role::Credential),
            None => self.judge(value, name, role),
        }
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

fn is_option(word: &str) -> bool {
    among(word, "/p")
        || word.starts_with('-') && word.trim_start_matches('-').starts_with(|c: char| c.is_ascii_alphabetic())
}

/// Whether a program, a subcommand or an option is named after logging in or after a credential.
fn is_about_login(word: &str) -> bool {
    let is_cue = |piece: &str| {
        among(piece, "login signin authenticate unseal decrypt activate secure cryptsetup")
            || is_credential_word(&piece.to_lowercase())
    };
    word.len() <= 40 && !word.contains(['.', '/', '(', '=', ' ', ':']) && pieces(word).any(is_cue)
}

/// The words of a line. A quotation is one word, and so is a separator.
fn split(line: &str) -> Vec<Word<'_>> {
    let (mut words, mut rest) = (Vec::new(), line.trim_start());
    while !rest.is_empty() {
        let (text, after, is_quoted) = match quotation(rest) {
            Some((text, after)) => (text, after, true),
            None => {
                let mut end = rest.find(|c: char| c.is_whitespace() || "，。".contains(c)).unwrap_or(rest.len());
                // A quotation that starts inside the word, as in `NAME="a b"` and `-p'a b'`.
                let opens =
                    rest[..end].find(['"', '\'']).filter(|at| rest[..*at].ends_with(['=', ':']) || is_option(rest));
                if let Some((_, after)) = opens.and_then(|at| quotation(&rest[at..])) {
                    end = rest.len() - after.len();
                }
                end -= usize::from(end > 1 && rest[..end].ends_with(';'));
                let (text, after) = rest.split_at(end.max(rest.chars().next().map_or(0, char::len_utf8)));
                (text, after, false)
            }
        };
        words.push(Word { text, is_quoted });
        rest = after.trim_start();
    }
    words
}
