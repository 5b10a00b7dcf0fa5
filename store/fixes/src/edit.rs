//! Reads file changes out of shell commands and edit tools.

use serde_json::Value;

use crate::action::{Action, Call, ToolKind};
use crate::shell::Command;
use crate::text::{among, basename};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Edit {
    /// Empty if the action does not name the file.
    pub path: String,
    pub change: Change,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    /// The whole new content.
    Write(String),
    /// `old` is empty for an insertion.
    Replace { old: String, new: String },
    /// The action does not show what changed.
    Opaque,
}

impl Edit {
    fn new(path: &str, change: Change) -> Self {
        Self { path: portable(path), change }
    }

    fn replace(path: &str, old: &str, new: &str) -> Self {
        Self::new(path, Change::Replace { old: old.to_owned(), new: new.to_owned() })
    }

    /// Whether `path`, absolute or relative, names this edit's file.
    pub fn is_of(&self, path: &str) -> bool {
        let path = portable(path);
        let (ours, theirs) = (std::path::Path::new(&self.path), std::path::Path::new(&path));
        !self.path.is_empty() && theirs.file_name().is_some() && (ours.ends_with(theirs) || theirs.ends_with(ours))
    }
}

fn portable(path: &str) -> String {
    path.replace('\\', "/").trim_start_matches("./").to_owned()
}

/// Whether a file configures a build, a tool or the environment.
pub(crate) fn is_config(path: &str) -> bool {
    regex!(
        r"(?i)\.(toml|ya?ml|ini|cfg|conf|env|properties|gradle|kts|csproj|mod|mk|cmake)$|^\.|\.config\.",
        r"|(package|composer|deno|biome|turbo|conf\w*|settings)(\.\w+)?\.jsonc?$",
        r"|^(makefile|dockerfile|gemfile|cmakelists|requirements|pom\.xml|setup\.py|conftest\.py)",
    )
    .is_match(basename(path))
        && !regex!(r"(^|/)(docs?|data|fixtures|testdata|locales)/").is_match(path)
}

/// The file changes that an action makes, in order.
pub(crate) fn edits(action: &Action) -> Vec<Edit> {
    match action {
        Action::Call(call) if action.kind() == ToolKind::Edit => of_call(call),
        _ => action.commands().iter().flat_map(of_command).collect(),
    }
}

fn of_call(call: &Call) -> Vec<Edit> {
    let path = call.text("file_path path filePath target_file file notebook_path").unwrap_or_default();
    let replacement = |call: &Call| {
        let old = call.text("old_string old_str oldString oldText old_text old").unwrap_or_default();
        Some(Edit::replace(path, old, call.text("new_string new_str newString newText new_text new")?))
    };
    if let Some(Value::Array(list)) = call.arguments.get("edits") {
        let one = |edit: &Value| replacement(&Call { name: String::new(), arguments: edit.as_object()?.clone() });
        return list.iter().filter_map(one).collect();
    }
    let write = call.text("content contents file_text").map(|text| Edit::new(path, Change::Write(text.to_owned())));
    match (replacement(call).or(write), call.text("input patch diff command")) {
        (Some(edit), _) => vec![edit],
        (None, Some(patch)) => of_patch(patch),
        (None, None) if path.is_empty() => Vec::new(),
        (None, None) => vec![Edit::new(path, Change::Opaque)],
    }
}

fn of_command(command: &Command) -> Vec<Edit> {
    let program = command.program();
    let last = command.operands().last().unwrap_or_default();
    if ToolKind::of_command(command) != ToolKind::Edit {
        return Vec::new();
    }
    if let Some(path) = command.output.as_deref().or((program == "tee").then_some(last)) {
        let echoed = || command.operands().collect::<Vec<_>>().join(" ").replace("\\n", "\n");
        return vec![match command.heredoc.clone().or_else(|| among(program, "echo printf").then(echoed)) {
            Some(text) if command.appends => Edit::replace(path, "", &text),
            Some(text) => Edit::new(path, Change::Write(text)),
            None => Edit::new(path, Change::Opaque),
        }];
    }
    if program == "str_replace_editor" {
        let argv: Vec<&str> = command.argv().collect();
        let options = argv.windows(2).filter_map(|pair| Some((pair[0].strip_prefix("--")?, pair[1])));
        let options = options.chain(argv.get(2).map(|path| ("path", *path)));
        let arguments = options.map(|(key, value)| (key.to_owned(), value.into())).collect();
        return of_call(&Call { name: String::new(), arguments });
    }
    if among(program, "sed perl") {
        let scripts = command.operands().filter(|word| *word != last).filter_map(of_sed);
        let found: Vec<Edit> = scripts.map(|(old, new)| Edit::replace(last, &old, &new)).collect();
        return if found.is_empty() { vec![Edit::new(last, Change::Opaque)] } else { found };
    }
    of_patch(command.heredoc.as_deref().unwrap_or(last))
}

/// The old and new text of a substitution, insertion or deletion.
fn of_sed(script: &str) -> Option<(String, String)> {
    let literal = |text: &str| {
        let text = text.trim_start_matches('^').trim_end_matches('$').replace("\\n", "\n").replace("\\t", "\t");
        text.replace('\\', "")
    };
    let parts = regex!(r"(?s)^(?:[0-9,$]*|/((?:[^/\\]|\\.)*)/)\s*([saicd])(.*)$").captures(script)?;
    let address = parts.get(1).map_or("", |address| address.as_str());
    let rest = &parts[3];
    match &parts[2] {
        "s" => {
            let separator = rest.chars().next().filter(char::is_ascii_punctuation)?;
            let protected = rest.replace(&format!("\\{separator}"), "\0");
            let mut fields = protected.split(separator).skip(1).map(|f| literal(f).replace('\0', &rest[..1]));
            Some((fields.next()?, fields.next()?))
        }
        "a" | "i" => Some((String::new(), literal(rest.trim_start()))),
        // A pattern shows only a part of the line that it deletes or changes.
        _ => (address.is_empty() || address.ends_with(['$', ',', ';', ')'])).then(|| (literal(address), literal(rest))),
    }
}

/// One edit for each hunk of a unified diff or of an `apply_patch` envelope.
fn of_patch(patch: &str) -> Vec<Edit> {
    let mut edits: Vec<Edit> = Vec::new();
    for line in patch.lines().filter(|line| !line.starts_with("--- ")) {
        if let Some(path) = line.strip_prefix("*** Add File: ") {
            edits.push(Edit::new(path, Change::Write(String::new())));
        } else if let Some(header) = regex!(r"^(?:\*\*\* Update File: |\+\+\+ (?:b/)?)(\S+)").captures(line) {
            edits.push(Edit::replace(&header[1], "", ""));
        } else if line.starts_with("@@") {
            edits.extend(edits.last().map(|last| Edit::replace(&last.path, "", "")));
        } else if let (Some(edit), Some((mark, text))) = (edits.last_mut(), line.split_at_checked(1)) {
            let sides = match (&mut edit.change, mark) {
                (Change::Write(new) | Change::Replace { new, .. }, "+") => vec![new],
                (Change::Replace { old, .. }, "-") => vec![old],
                (Change::Replace { old, new }, " ") => vec![old, new],
                _ => Vec::new(),
            };
            for side in sides {
                side.extend([text, "\n"]);
            }
        }
    }
    if edits.is_empty() { vec![Edit::new("", Change::Opaque)] } else { edits }
}
