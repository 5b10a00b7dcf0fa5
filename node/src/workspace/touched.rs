//! Finds the files that a tool call reads or edits. A listing or a search result that mentions a file is not work on it.

use std::path::Path;

use folklore_os::dirs::canonicalize;
use serde_json::{Map, Value};

use super::project::{Platform, Project, native};

/// The files of one call that count.
pub(crate) const MAX_FILES: usize = 16;
/// A longer word is not taken for a path.
pub(crate) const MAX_PATH_BYTES: usize = 512;
/// The words of a command that are tried as paths.
const MAX_WORDS: usize = 128;
/// How clients' file tools call the argument that names their file.
const PATH_ARGUMENTS: [&str; 8] =
    ["file_path", "filePath", "path", "paths", "absolute_path", "notebook_path", "target_file", "file"];
const PATCH_HEADERS: [&str; 3] = ["*** Update File: ", "*** Add File: ", "*** Move to: "];
/// The words that precede a working directory.
const ENTERING: [&str; 7] = ["cd", "pushd", "Set-Location", "-C", "--cwd", "--dir", "--prefix"];

/// A path in a tool call, as it is written.
enum Mention {
    /// The argument of a file tool, or a file in a patch.
    File(String),
    /// A working directory.
    Entered(String),
    /// Any other word of a command.
    Word(String),
}

/// The files and working directories of `action`, from the root of `project`. It runs in `folder`, which is among them.
pub(crate) fn in_checkout(project: &Project, folder: &Path, action: &str) -> Vec<String> {
    let mut folder = folder.to_owned();
    let mut paths = vec![folder.clone()];
    for mention in mentions(action) {
        let (Mention::File(name) | Mention::Entered(name) | Mention::Word(name)) = &mention;
        let path = folder.join(native(name));
        let counts = match mention {
            Mention::File(_) => !path.is_dir(),
            Mention::Word(_) => path.is_file(),
            Mention::Entered(_) if path.is_dir() => {
                folder.clone_from(&path);
                true
            }
            Mention::Entered(_) => false,
        };
        if counts && !paths.contains(&path) {
            paths.push(path);
        }
    }
    let relative = paths.iter().filter_map(|path| from_root(project, path));
    relative.filter(|path| !path.is_empty()).take(MAX_FILES).collect()
}

/// What look like the files of `action`, for an agent whose checkout is out of reach. Any folder of an absolute path
/// may be the project's root, so each of its ends is listed.
pub(crate) fn by_spelling(action: &str) -> Vec<String> {
    let named = mentions(action).into_iter().filter_map(|mention| match mention {
        Mention::File(name) | Mention::Entered(name) => Some(name),
        Mention::Word(word) => Some(word).filter(|it| Path::new(it).extension().is_some() && !it.contains("://")),
    });
    let mut paths = Vec::new();
    for name in named.take(MAX_FILES) {
        let name = name.replace('\\', "/");
        if name.starts_with('/') || name.contains(":/") {
            paths.extend(name.rmatch_indices('/').take(MAX_FILES).map(|(at, _)| name[at + 1..].to_owned()));
        } else {
            paths.push(name.trim_start_matches("./").to_owned());
        }
    }
    paths
}

/// A path as the project spells it, or `None` if it is outside. It need not exist.
pub(crate) fn from_root(project: &Project, path: &Path) -> Option<String> {
    let (existing, real) = path.ancestors().find_map(|it| Some((it, canonicalize(it).ok()?)))?;
    let names = real.strip_prefix(&project.root).ok()?.iter().chain(path.strip_prefix(existing).ok()?);
    Some(names.map(|name| name.to_string_lossy()).collect::<Vec<_>>().join("/"))
}

/// A pattern that an author has given in `folder`, from the root of `project`. One that is absolute, or that begins
/// with something that only `folder` has, is converted.
pub(crate) fn pattern_from_root(project: &Project, folder: &Path, pattern: &str) -> String {
    let path = native(pattern);
    let Some(first) = path.iter().next() else { return pattern.to_owned() };
    let is_local = folder.join(first).exists() && !project.root.join(first).exists();
    if (path.is_absolute() || first == "." || first == ".." || is_local)
        && let Some(relative) = from_root(project, &folder.join(&path))
    {
        // Without a slash, it would match at any depth.
        return if relative.contains('/') { relative } else { format!("./{relative}") };
    }
    pattern.to_owned()
}

fn mentions(action: &str) -> Vec<Mention> {
    let arguments = action.split_once(' ').and_then(|(_, rest)| serde_json::from_str::<Map<_, _>>(rest).ok());
    let mut mentions = match &arguments {
        Some(arguments) => in_arguments(arguments),
        None => in_patch(action).chain(in_command(action)).collect(),
    };
    mentions.retain(|(Mention::File(it) | Mention::Entered(it) | Mention::Word(it))| it.len() <= MAX_PATH_BYTES);
    mentions.truncate(MAX_WORDS);
    mentions
}

fn in_arguments(arguments: &Map<String, Value>) -> Vec<Mention> {
    let values = PATH_ARGUMENTS.iter().filter_map(|name| arguments.get(*name));
    let named = values.flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
    let files = named.filter_map(Value::as_str).map(|name| Mention::File(name.to_owned()));
    files.chain(arguments.values().filter_map(Value::as_str).flat_map(in_patch)).collect()
}

fn in_patch(text: &str) -> impl Iterator<Item = Mention> {
    let names = text.lines().filter_map(|line| PATCH_HEADERS.iter().find_map(|header| line.strip_prefix(header)));
    names.map(|name| Mention::File(name.trim().to_owned()))
}

fn in_command(command: &str) -> Vec<Mention> {
    // The lines of a here-document are a file's content.
    let end = command.find("<<").and_then(|at| command[at..].find('\n').map(|length| at + length));
    let mut command = command[..end.unwrap_or(command.len())].to_owned();
    if Platform::CURRENT == Platform::Windows {
        command = command.replace('\\', "/");
    }
    let words = shlex::split(&command).unwrap_or_else(|| command.split_whitespace().map(str::to_owned).collect());
    let words = words.iter().flat_map(|word| word.split([';', '&', '|', '<', '>']));
    let mut mentions = Vec::new();
    let mut is_entered = false;
    for word in words.map(|word| word.trim_matches(['(', ')'])).filter(|word| !word.is_empty()).take(MAX_WORDS) {
        mentions.push(if is_entered { Mention::Entered(word.into()) } else { Mention::Word(word.into()) });
        is_entered = ENTERING.contains(&word);
    }
    mentions
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn checkout() -> (tempfile::TempDir, Project) {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("web/src")).unwrap();
        for file in ["web/src/a.ts", "web/b c.ts", "README.md"] {
            fs::write(folder.path().join(file), "").unwrap();
        }
        let project = Project::of(folder.path());
        (folder, project)
    }

    #[test]
    fn a_call_touches_the_files_that_it_reads_or_edits() {
        let (_folder, project) = checkout();
        for (action, expected) in [
            (r#"Edit {"file_path":"web/src/a.ts","new_string":"README.md"}"#, vec!["web/src/a.ts"]),
            (r#"Grep {"path":"web","pattern":"README.md"}"#, vec![]),
            (r#"apply_patch {"input":"*** Begin Patch\n*** Add File: api/new.py\n+1"}"#, vec!["api/new.py"]),
            ("sed -n 1,9p 'web/b c.ts'|head", vec!["web/b c.ts"]),
            ("(cd web && cat src/a.ts ../README.md)", vec!["web", "web/src/a.ts", "README.md"]),
            ("cat <<E >README.md\nweb/src/a.ts\nE", vec!["README.md"]),
            ("ls web; cd ..", vec![]),
        ] {
            assert_eq!(in_checkout(&project, &project.root, action), expected, "{action}");
        }
        assert_eq!(by_spelling("cat /repo/web/a.ts ./b.md x"), ["a.ts", "web/a.ts", "repo/web/a.ts", "b.md"]);
    }

    #[test]
    fn a_pattern_from_a_subfolder_starts_at_the_root() {
        let (_folder, project) = checkout();
        let absolute = project.root.join("web/*.ts");
        for (given, expected) in [
            ("src/**", "web/src/**"),
            ("web/**", "web/**"),
            ("*.ts", "*.ts"),
            (".", "./web"),
            (absolute.to_str().unwrap(), "web/*.ts"),
        ] {
            assert_eq!(pattern_from_root(&project, &project.root.join("web"), given), expected);
        }
    }
}
