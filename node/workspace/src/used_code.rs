//! Finds the code that a tool call writes or runs. What it searches for, removes or describes in prose is left out.

use std::{collections::VecDeque, path::Path};

use folklore_fixes::ToolKind;
use serde_json::{Map, Value};

use super::{
    project::shell::{
        PATCH_HEADERS, PATH_ARGUMENTS,
        syntax::{self, Command, Part},
    },
    tool_call,
};

/// Programs that search or show text, or take messages.
const TEXT_PROGRAMS: &str = "grep egrep fgrep rg ag ack ast-grep findstr Select-String find fd awk jq diff git gh \
    cat bat nl head tail less more Get-Content curl wget sed perl";
/// The subcommands of git that print files or messages.
const GIT_READERS: &str = "diff show log grep blame cat-file";
/// Programs that write their arguments or their input.
const WRITERS: &str = "echo printf tee apply_patch patch";
const WRAPPERS: &str = "sudo xargs env time command do then else if while ! {";
const PROSE_EXTENSIONS: &str = "md markdown mdx rst adoc txt diff patch";
const PROSE_NAMES: &str = "changelog changes history news readme";

#[derive(Default)]
pub struct UsedCode {
    pub written: Vec<Written>,
    /// The commands and inline scripts that run.
    pub commands: String,
    /// Whether the call prints files, pages or search results.
    pub shows_documents: bool,
}

/// The new text of one file.
pub struct Written {
    pub(crate) path: String,
    pub(crate) text: String,
}

impl UsedCode {
    pub fn of(action: &str) -> Self {
        let mut code = Self::default();
        match tool_call::parse(action) {
            Some((tool, arguments)) => code.read_call(ToolKind::of_tool(tool), &arguments),
            None => code.read_script(action),
        }
        // `tee` and some editing tools print what they write.
        code.shows_documents |= code.written.iter().any(|file| is_prose(Path::new(&file.path)));
        code.written.retain(|file| !is_prose(Path::new(&file.path)));
        code
    }

    pub fn text(&self) -> String {
        let files = self.written.iter().flat_map(|file| [file.path.as_str(), &file.text]);
        Vec::from_iter(files.chain([self.commands.as_str()])).join("\n")
    }

    fn read_call(&mut self, kind: ToolKind, arguments: &Map<String, Value>) {
        let first_of = |keys: &[&str]| keys.iter().find_map(|key| arguments.get(*key)?.as_str());
        match kind {
            ToolKind::Edit => {
                self.write(first_of(&PATH_ARGUMENTS).unwrap_or_default(), &new_texts(arguments).join("\n"));
            }
            ToolKind::Read | ToolKind::Search => self.shows_documents = true,
            _ => self.read_script(first_of(&["command", "cmd", "script", "code"]).unwrap_or_default()),
        }
    }

    /// `text` is a file's new content, or a patch that may name other files.
    fn write(&mut self, path: &str, text: &str) {
        let mut file = Written { path: path.to_owned(), text: String::new() };
        let is_patch = text.lines().any(|line| line.starts_with("@@ ") || patched_file(line).is_some());
        for line in text.split_inclusive('\n') {
            if !is_patch {
                file.text.push_str(line);
            } else if let Some(path) = patched_file(line) {
                self.written.push(file);
                file = Written { path: path.to_owned(), text: String::new() };
            } else if let Some(added) = line.strip_prefix('+') {
                file.text.push_str(added);
            }
        }
        self.written.push(file);
    }

    /// Blanks out what does not run. The rest keeps its spelling, because it need not be shell.
    fn read_script(&mut self, script: &str) {
        let mut running = script.to_owned();
        let parts = syntax::parse(script);
        for text in self.read_parts(&parts) {
            let start = text.as_ptr().addr() - script.as_ptr().addr();
            running.replace_range(start..start + text.len(), &" ".repeat(text.len()));
        }
        let may_run = |part: &Part<'_>| match part {
            Part::Command(command) => !handles_text(command),
            Part::Subshell(_) => true,
            Part::Text(_) => false,
        };
        // Otherwise only operators and the ends of here-documents are left.
        if parts.iter().any(may_run) {
            self.commands = running;
        }
    }

    /// Notes what the parts write, and returns those that only handle text.
    fn read_parts<'a>(&mut self, parts: &[Part<'a>]) -> Vec<&'a str> {
        let mut inert = Vec::new();
        let mut awaiting_input = VecDeque::new();
        let mut is_piped = false;
        for part in parts {
            match part {
                Part::Subshell(inner) => inert.extend(self.read_parts(inner)),
                Part::Command(command) => {
                    if command.text.replace("<<<", "").contains("<<") {
                        awaiting_input.push_back(command);
                    }
                    if handles_text(command) {
                        inert.push(command.text);
                        self.read_text_command(command, is_piped && command.is_forked);
                    }
                    is_piped = command.is_forked;
                }
                Part::Text(text) => match awaiting_input.pop_front() {
                    Some(command) if !handles_text(command) => {}
                    reader => {
                        inert.push(*text);
                        let target = reader.and_then(written_file);
                        if target.is_some() || text.lines().any(|line| patched_file(line).is_some()) {
                            self.write(target.unwrap_or_default(), text);
                        }
                    }
                },
            }
        }
        inert
    }

    fn read_text_command(&mut self, command: &Command<'_>, is_filter: bool) {
        let (program, arguments) = program_and_arguments(command);
        let replacements: Vec<&str> = arguments.iter().filter_map(|word| replacement(word)).collect();
        match (program, written_file(command), arguments.last()) {
            ("sed" | "perl", _, Some(file)) if !replacements.is_empty() => self.write(file, &replacements.join("\n")),
            ("echo" | "printf", Some(file), _) => self.write(file, &arguments.join("\n").replace("\\n", "\n")),
            ("apply_patch", _, Some(patch)) => self.write("", patch),
            ("git", _, _) if !arguments.iter().any(|word| is_among(word, GIT_READERS)) => {}
            (_, None, _) if !is_filter && is_among(program, TEXT_PROGRAMS) => self.shows_documents = true,
            _ => {}
        }
    }
}

pub(crate) fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}

pub(crate) fn is_prose(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    match name.rsplit_once('.') {
        Some((stem, extension)) => is_among(extension, PROSE_EXTENSIONS) && !stem.contains("requirements"),
        None => is_among(&name, PROSE_NAMES),
    }
}

/// The texts in an edit's arguments, without those that it replaces and those that explain it.
fn new_texts(arguments: &Map<String, Value>) -> Vec<&str> {
    fn texts(value: &Value) -> Vec<&str> {
        match value {
            Value::String(text) => vec![text],
            Value::Array(items) => items.iter().flat_map(texts).collect(),
            Value::Object(fields) => new_texts(fields),
            _ => Vec::new(),
        }
    }
    let is_new = |key: &str| !["old", "instruction", "explanation", "description"].iter().any(|it| key.starts_with(it));
    arguments.iter().filter(|(key, _)| is_new(key)).flat_map(|(_, value)| texts(value)).collect()
}

fn patched_file(line: &str) -> Option<&str> {
    let name = PATCH_HEADERS.iter().chain(&["+++ b/", "+++ "]).find_map(|header| line.strip_prefix(header))?;
    name.trim().split('\t').next()
}

fn program_and_arguments<'c>(command: &'c Command<'_>) -> (&'c str, &'c [String]) {
    let is_program = |word: &String| !is_among(word, WRAPPERS) && !word.starts_with('-') && !word.contains('=');
    let Some(at) = command.words.iter().position(is_program) else { return ("", &[]) };
    (command.words[at].rsplit('/').next().unwrap_or_default(), &command.words[at + 1..])
}

fn handles_text(command: &Command<'_>) -> bool {
    let (program, _) = program_and_arguments(command);
    is_among(program, TEXT_PROGRAMS) || is_among(program, WRITERS)
}

fn written_file<'c>(command: &'c Command<'_>) -> Option<&'c str> {
    let (program, arguments) = program_and_arguments(command);
    let targets = if program == "tee" { arguments } else { &command.redirected[..] };
    targets.iter().map(String::as_str).rfind(|target| !matches!(*target, "/dev/null" | "1" | "2"))
}

/// The new text in `s/old/new/`, with any of the usual delimiters.
fn replacement(expression: &str) -> Option<&str> {
    let rest = expression.strip_prefix('s')?;
    let delimiter = rest.chars().next().filter(|it| "/|#@,".contains(*it))?;
    rest.split(delimiter).nth(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_may_be_cut_anywhere() {
        let script = "echo $((1<<2<<3)) # größer\ncat <<A <<B > 'ä.py' | grep \"$(ls `pwd`)\" \\\nx\nA\ny\nB\n";
        for start in script.char_indices().map(|(at, _)| &script[at..]) {
            for (end, _) in start.char_indices() {
                let commands = UsedCode::of(&start[..end]).commands;
                assert!(commands.is_empty() || commands.len() == end, "{commands}");
            }
        }
    }

    #[test]
    fn git_shows_documents_only_when_it_prints_them() {
        assert!(UsedCode::of("git diff && pytest").shows_documents);
        assert!(!UsedCode::of("git pull && pytest").shows_documents);
    }
}
