//! Splits shell text into commands. It is lenient: agents write invalid shell too, and nothing here is executed.

mod status;

use crate::text::{among, program_name};

/// The most commands that are read from one action.
const MAX_COMMANDS: usize = 64;

/// A pipeline, described by its first stage.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Command {
    /// The whole pipeline as written, without a here-document's body.
    pub text: String,
    /// The words of the first stage as written, without redirections.
    pub words: Vec<String>,
    /// The file that standard output goes to.
    pub output: Option<String>,
    /// Whether the output is appended to that file.
    pub appends: bool,
    pub heredoc: Option<String>,
    /// The words that decide which part of its output is displayed: redirections, and the pipeline's later stages.
    pub view: Vec<String>,
    /// Whether its script can exit with 0 although it failed or never ran.
    pub hides_status: bool,
}

impl Command {
    /// Whether it has the same words and the same here-document as `other`.
    pub fn is_repetition_of(&self, other: &Self) -> bool {
        self.words == other.words && self.heredoc == other.heredoc
    }

    /// The program and its arguments, unquoted, after variable assignments and wrappers such as `sudo`.
    pub fn argv(&self) -> impl Iterator<Item = &str> {
        let is_prefix = |word: &&String| {
            is_assignment(word)
                || among(word, "sudo env time timeout nohup exec if then else do !")
                || regex!(r"^[0-9]+[smh]?$|^-").is_match(word)
        };
        self.words.iter().skip_while(is_prefix).map(|word| unquote(word))
    }

    pub fn program(&self) -> &str {
        self.argv().next().map_or("", program_name)
    }

    /// The programs of the pipeline's later stages.
    pub fn filters(&self) -> impl Iterator<Item = &str> {
        self.text.split('|').skip(1).filter_map(|stage| stage.split_whitespace().next())
    }

    /// The arguments that are not options.
    pub fn operands(&self) -> impl Iterator<Item = &str> {
        self.argv().skip(1).filter(|word| !word.starts_with('-'))
    }

    /// Source code that is given to an interpreter on the command line or on standard input.
    pub fn inline_script(&self) -> Option<&str> {
        let argument = self.argv().skip_while(|word| !among(word, "-c -e --eval")).nth(1);
        match self.heredoc.as_deref() {
            Some(body) => Some(body),
            None if argument.is_some() && is_interpreter(self.program()) => argument,
            None => None,
        }
    }

    /// The text without the redirections and filters that only shorten the output.
    pub fn display(&self) -> String {
        regex!(r#"\s*(2>&1|[12&]?>\s*(/dev/null|\$null|(?i:nul)\b)|(\|\s*(head|tail|grep|Select-Object)\b("[^"]*"|'[^']*'|[^|])*)+$)|\\\n"#)
            .replace_all(&self.text, "")
            .into()
    }
}

pub(crate) fn is_interpreter(program: &str) -> bool {
    regex!(r"^(python[0-9.]*|py|node|ruby|perl|php|Rscript|lua|bash|sh)$").is_match(program)
}

pub(crate) fn is_assignment(word: &str) -> bool {
    regex!(r"^[A-Za-z_]\w*=").is_match(word)
}

pub(crate) fn unquote(word: &str) -> &str {
    ['\'', '"'].iter().find_map(|quote| word.strip_prefix(*quote)?.strip_suffix(*quote)).unwrap_or(word)
}

/// The commands of a script, in order.
pub(crate) fn parse(script: &str) -> Vec<Command> {
    let token = regex!(
        r"(?s)^(?:[ \t]|\\\n)*(#[^\n]*|&&|\|\||[0-9]?>&[0-9-]|[0-9&]?>>?|<<<|<<-?|[<|;&()\n]",
        r#"|(?:\$\([^)]*\)|\\.|'[^']*'|"(?:[^"\\]|\\.)*"|[^\s<>|;&()])+|.)"#,
    );
    // PowerShell continues a line with a backtick.
    let script = &*script.replace("\r\n", "\n").replace(" `\n", " ");
    let mut commands: Vec<Command> = Vec::new();
    let mut current = Command::default();
    // Here-documents whose bodies begin on the next line: the command's index and the delimiter.
    let mut heredocs: Vec<(usize, &str)> = Vec::new();
    let mut rest = script;
    let mut piped = false;
    let mut redirection = None;
    let mut separators = Vec::new();
    while commands.len() < MAX_COMMANDS
        && let Some(found) = token.find(rest)
    {
        let word = found.as_str().trim_start_matches([' ', '\t']);
        let word = word.strip_prefix("\\\n").map_or(word, str::trim_start);
        rest = &rest[found.end()..];
        if matches!(word, "&&" | "||" | ";" | "&" | "(" | ")" | "\n") {
            if word == "&" {
                current.text.push_str(" &");
            }
            finish(&mut current, &mut commands);
            if !matches!(word, "(" | ")") {
                separators.resize(commands.len(), word);
            }
            piped = false;
            redirection = None;
            if word == "\n" {
                for (index, delimiter) in heredocs.drain(..) {
                    let body = take_heredoc(&mut rest, delimiter);
                    if let Some(command) = commands.get_mut(index) {
                        command.heredoc = Some(body.to_owned());
                    }
                }
            }
            continue;
        }
        if word.starts_with('#') {
            continue;
        }
        current.text.push_str(found.as_str());
        if word == "|" && current.words.is_empty() {
            // The pipe follows a subshell.
            separators.resize(commands.len(), word);
        }
        let redirects_output = regex!(r"^[0-9&]?>").is_match(redirection.unwrap_or(word));
        if piped || word == "|" || redirects_output {
            current.view.push(word.to_owned());
        }
        match redirection.take() {
            Some("<<" | "<<-") => heredocs.push((commands.len(), unquote(word).trim_start_matches('\\'))),
            Some(arrow @ (">" | ">>")) if !regex!(r"^/dev/|^(?i:\$null|nul)$").is_match(word) => {
                current.output = Some(unquote(word).to_owned());
                current.appends = arrow == ">>";
            }
            Some(_) => {}
            None if word == "|" => piped = true,
            None if regex!(r"^([0-9&]?>>?|<+-?)$").is_match(word) => redirection = Some(word),
            None if piped || regex!(r"^[0-9]?>&").is_match(word) || word.trim().is_empty() => {}
            // tar takes its options without a dash too.
            None if current.words == ["tar"] && !word.starts_with('-') => current.words.push(format!("-{word}")),
            None => current.words.push(word.to_owned()),
        }
    }
    finish(&mut current, &mut commands);
    status::mark_hidden(&mut commands, &separators);
    if !rest.trim().is_empty() {
        // The commands that were not read decide the status.
        commands.iter_mut().for_each(|command| command.hides_status = true);
    }
    commands
}

fn finish(current: &mut Command, commands: &mut Vec<Command>) {
    let Command { text, words, .. } = current;
    *text = text.trim().to_owned();
    // The words of PowerShell and cmd become those of a POSIX shell. The text stays as it was written.
    let assignment = regex!(r#"(?is)^(?:\$env:(\w+) *= *(.*)|set (\w+)=(.*)|set "(\w+)=(.*)")$"#).captures(text);
    if let Some((_, [name, value])) = assignment.map(|parts| parts.extract()) {
        *words = vec!["export".to_owned(), format!("{name}={value}")];
    } else if let Some(program) = words.first_mut().filter(|word| among(word, "Set-Location Push-Location")) {
        "cd".clone_into(program);
    }
    let command = std::mem::take(current);
    if !command.words.is_empty() {
        commands.push(command);
    }
}

fn take_heredoc<'a>(rest: &mut &'a str, delimiter: &str) -> &'a str {
    let length = rest.split_inclusive('\n').take_while(|line| line.trim() != delimiter).map(str::len).sum();
    let (body, tail) = rest.split_at(length);
    *rest = tail.split_once('\n').map_or("", |(_, tail)| tail);
    body
}
