//! Checks the documentation: commands print what the page shows, and links and source paths exist.
//!
//! A page's `console` blocks form one `bash -eu` session. A line starting with `$ ` is a command, and the lines below it
//! are its stdout. `…` matches any text, or any number of lines when alone. A command without lines may print anything.
//!
//! A `console fresh` block begins another session, with an empty home. A session that uses `folklore team` starts in a git
//! checkout, and a `console teammate` block moves to a second user's clone.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use folklore_tests::{
    command::{bare, finish},
    files::{copy, symlink},
    program::{program, simulator, workspace},
};

/// Stands before the output of each command.
const MARK: &str = "--- next command ---";

/// Stops the background jobs of a failed session, and the daemons in its temporary homes.
const STOP_DAEMONS: &str = r#"
trap 'kill $(jobs -p) 2> /dev/null && wait
for home in "$TMPDIR"/../{home,teammate}/.local/share/folklore "$TMPDIR"/*; do
    folklore --data "$home" down > /dev/null 2>&1 || true
done' EXIT
"#;

const CHECKOUT: &str = r#"
git config --global user.name owner && git config --global user.email owner@example.com
git init -q --bare "$TMPDIR/../shop.git" && git clone -q "$TMPDIR/../shop.git" shop && cd shop
"#;

const TEAMMATE: &str = r#"
export HOME=$TMPDIR/../teammate && mkdir "$HOME" && cd "$HOME"
git config --global user.name teammate && git clone -q ../shop.git && cd shop
"#;

#[derive(Debug, Default)]
struct Step {
    command: String,
    printed: Vec<String>,
}

/// The commands of each of a document's sessions.
fn sessions(document: &str) -> Vec<Vec<Step>> {
    let starts = document.match_indices("```console fresh").map(|(start, _)| start);
    let bounds: Vec<usize> = [0].into_iter().chain(starts).chain([document.len()]).collect();
    bounds.windows(2).map(|bound| steps(&document[bound[0]..bound[1]])).filter(|steps| !steps.is_empty()).collect()
}

/// The commands in a part of a document, in order.
fn steps(document: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let (mut is_block, mut is_console) = (false, false);
    for line in document.lines() {
        if let Some(kind) = line.trim_start().strip_prefix("```") {
            is_block = !is_block;
            is_console = is_block && kind.split_whitespace().next() == Some("console");
            if is_console && kind.ends_with(" teammate") {
                steps.push(Step { command: TEAMMATE.to_owned(), ..Step::default() });
            }
        } else if is_console {
            match (line.strip_prefix("$ "), steps.last_mut()) {
                (Some(command), _) => steps.push(Step { command: command.to_owned(), ..Step::default() }),
                (None, Some(step)) => step.printed.push(line.to_owned()),
                (None, None) => panic!("a console block begins without a command: {line}"),
            }
        }
    }
    steps
}

/// Whether a line is as shown.
fn line_fits(shown: &str, line: &str) -> bool {
    let mut parts = shown.split('…');
    let first = parts.next().unwrap_or_default();
    let Some(mut rest) = line.strip_prefix(first) else { return false };
    let mut parts: Vec<&str> = parts.collect();
    let Some(last) = parts.pop() else { return rest.is_empty() };
    for part in parts {
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }
    rest.ends_with(last)
}

/// Whether lines are as shown.
fn fits(shown: &[String], lines: &[&str]) -> bool {
    match (shown.split_first(), lines.split_first()) {
        (None, lines) => lines.is_none(),
        (Some((first, rest)), _) if first.trim() == "…" => (0..=lines.len()).any(|skip| fits(rest, &lines[skip..])),
        (Some((first, rest)), Some((line, others))) => line_fits(first, line.trim_end()) && fits(rest, others),
        (Some(_), None) => false,
    }
}

/// The folders that have notes for contributors beside the code.
const NOTES: &[&str] = &["node", "node/formats", "protocol", "store", "store/benches/recall", "store/fixes"];

/// The path and text of each page of the manual, and of the notes beside the code.
fn pages() -> Vec<(PathBuf, String)> {
    [".", "docs", "docs/guides", "docs/concepts", "docs/reference", "docs/internals", "deploy", "tests"]
        .iter()
        .chain(NOTES)
        .flat_map(|dir| fs::read_dir(workspace().join(dir)).expect("a directory of pages"))
        .map(|entry| entry.expect("a directory entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        .map(|path| (path.clone(), fs::read_to_string(path).expect("a readable page")))
        .collect()
}

/// A page without its fenced code blocks.
fn prose(document: &str) -> String {
    document.split("\n```").step_by(2).collect()
}

/// Whether a page has a heading with this GitHub-style anchor.
fn has_anchor(document: &str, anchor: &str) -> bool {
    prose(document).lines().filter(|line| line.starts_with('#')).any(|heading| {
        let slug = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        slug.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).eq(anchor.chars())
    })
}

/// The relative links, and the source paths in backticks, that lead nowhere.
fn broken_references(page: &Path, document: &str) -> Vec<String> {
    let resolves = |link: &str| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
        target.exists() && (anchor.is_empty() || fs::read_to_string(target).is_ok_and(|text| has_anchor(&text, anchor)))
    };
    let is_source_path = |code: &&str| {
        ["protocol/", "store/", "node/", "sim/", "tests/"].iter().any(|dir| code.starts_with(dir))
            && code.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c))
    };
    let prose = prose(document);
    let links = prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    let links = links.filter(|link| !link.contains("://") && !resolves(link));
    let paths = prose.split('`').filter(is_source_path).filter(|path| !workspace().join(path).exists());
    links.chain(paths).map(str::to_owned).collect()
}

#[test]
fn links_and_source_paths_exist() {
    let mut broken: Vec<_> = pages().into_iter().map(|(page, text)| (broken_references(&page, &text), page)).collect();
    broken.retain(|(references, _)| !references.is_empty());
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_broken_reference_is_noticed() {
    let text = "[a](LICENSE) [b](gone.md) [c](#limits) [d](README.md#gone) `node/src` `node/gone.rs`\n```\n[e](x)\n```";
    assert_eq!(broken_references(&workspace().join("README.md"), text), ["gone.md", "README.md#gone", "node/gone.rs"]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn documented_commands_print_what_the_pages_show() {
    let mut pages: Vec<_> = pages().into_iter().map(|(page, text)| (page, sessions(&text))).collect();
    pages.retain(|(_, sessions)| !sessions.is_empty());
    for required in ["README.md", "tutorial.md"] {
        assert!(pages.iter().any(|(page, _)| page.ends_with(required)), "{required} has no commands");
    }
    for (page, sessions) in pages {
        for steps in sessions {
            println!("{}: {} commands", page.display(), steps.len());
            run_session(&steps);
        }
    }
}

/// An experiment starts Python for each task, and a version manager's shim would more than double that cost.
fn python_interpreter() -> PathBuf {
    let mut python = Command::new("python3");
    python.args(["-c", "import sys; print(sys.executable)"]);
    finish(python, None).ok().stdout.trim().into()
}

/// Runs one session's commands with a temporary `HOME` and compares their output.
fn run_session(steps: &[Step]) {
    let dir = tempfile::Builder::new().prefix("folklore-readme-").tempdir().expect("a temporary directory");
    for made in ["bin", "home", "tmp", "docs", "node/data"] {
        fs::create_dir_all(dir.path().join(made)).expect("a directory");
    }
    symlink(program(), dir.path().join("bin/folklore")).expect("a link");
    if steps.iter().any(|step| step.command.starts_with("folklore-sim")) {
        symlink(simulator(), dir.path().join("bin/folklore-sim")).expect("a link");
        symlink(python_interpreter(), dir.path().join("bin/python3")).expect("a link");
    }
    for samples in ["node/data/demo", "docs/examples"] {
        copy(&workspace().join(samples), &dir.path().join(samples));
    }
    let mut script = STOP_DAEMONS.to_owned();
    if steps.iter().any(|step| step.command.starts_with("folklore team")) {
        script.push_str(CHECKOUT);
    }
    for step in steps {
        script.push_str(&format!("echo '{MARK}'\n{}\n", step.command));
    }
    let script_path = dir.path().join("session.sh");
    fs::write(&script_path, script).expect("a script");

    let mut bash = Command::new("bash");
    bare(&mut bash);
    let path = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin:/bin".into());
    bash.current_dir(dir.path())
        .env("PATH", format!("{}:{path}", dir.path().join("bin").display()))
        .env("HOME", dir.path().join("home"))
        .env("TMPDIR", dir.path().join("tmp"))
        .arg("-eu")
        .arg(&script_path);
    let ran = finish(bash, None);
    let mark = format!("{MARK}\n");
    let mut outputs = ran.stdout.split(&mark).skip(1);
    for step in steps {
        let output =
            outputs.next().unwrap_or_else(|| panic!("the session ended before `{}`: {}", step.command, ran.stderr));
        let lines: Vec<&str> = output.lines().collect();
        let shown = step.printed.join("\n");
        assert!(
            step.printed.is_empty() || fits(&step.printed, &lines),
            "`{}` prints\n{output}\nand the page shows\n{shown}\nstderr: {}",
            step.command,
            ran.stderr
        );
    }
    assert_eq!(ran.code, Some(0), "the last command failed: {}", ran.stderr);
}

#[test]
fn a_document_that_says_something_else_is_noticed() {
    let shown = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>();
    assert!(fits(&shown(&["a … c", "…", "z"]), &["a b c", "1", "2", "z"]));
    assert!(fits(&shown(&["…"]), &[]));
    assert!(!fits(&shown(&["a … c"]), &["a b d"]));
    assert!(!fits(&shown(&["a"]), &["a", "b"]));
    assert!(!fits(&shown(&["a", "b"]), &["a"]));
    assert!(!line_fits("ab", "a"));
    let steps = steps("```sh\n$ no\n```\n```console\n$ yes\nout\n$ and\n```\nprose\n```console\n$ more\n```\n");
    let seen: Vec<_> = steps.iter().map(|step| (step.command.as_str(), step.printed.len())).collect();
    assert_eq!(seen, [("yes", 1), ("and", 0), ("more", 0)]);
}

#[test]
fn a_fresh_block_begins_another_session() {
    let page = "```console fresh\n$ a\n```\n```console\n$ b\n```\nprose\n```console fresh\n$ c\n```\n";
    let commands = |steps: Vec<Step>| steps.into_iter().map(|step| step.command).collect::<Vec<_>>();
    assert_eq!(sessions(page).into_iter().map(commands).collect::<Vec<_>>(), [vec!["a", "b"], vec!["c"]]);
}
