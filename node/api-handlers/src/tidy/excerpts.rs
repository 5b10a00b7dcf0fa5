//! Evidence for a model that has no shell: what the committed files say about the names in a batch's lessons.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::{Duration, Instant},
};

use folklore_api::short_id;
use folklore_privacy::redacted;
use folklore_protocol::canonical::shorten;
use folklore_recall::compact::quote;
use folklore_workspace::{Project, anchors, instructions, named_in, read_git};

use super::{batch::Batch, survey::SurveyedLesson};

const MAX_NAMES: usize = 8;
const MIN_NAME_BYTES: usize = 4;
const MATCHES_PER_NAME: usize = 4;
const MAX_LINE_BYTES: usize = 200;
const MAX_FOLDER_DEPTH: usize = 4;
/// The folders, the scripts and the project's instructions each get one part in this many of the room.
const PARTS: usize = 8;
const TIME_LIMIT: Duration = Duration::from_secs(45);
/// They show what became of a script or a target.
const MANIFESTS: [&str; 3] = ["package.json", "Makefile", "justfile"];

/// The commit that is checked out.
pub(super) fn head(root: &Path) -> Option<String> {
    let commit = read_git(root, &["rev-parse", "--verify", "--quiet", "HEAD"])?;
    commit.lines().next().map(str::to_owned)
}

/// About `room` bytes, quoted and redacted. `None` if git cannot list the files.
pub(super) fn excerpts(project: &Project, batch: &Batch<'_>, room: usize) -> Option<String> {
    let listing = read_git(&project.root, &["ls-tree", "-rz", "--name-only", "HEAD"])?;
    let tree =
        Tree { root: &project.root, files: listing.split('\0').collect(), deadline: Instant::now() + TIME_LIMIT };
    let mut text = section("Folders, with their numbers of files", &tree.folders(), room / PARTS);
    if batch.entries().any(SurveyedLesson::is_often_needed) {
        text += &section("AGENTS.md and its like", &instructions(project), room / PARTS);
    }
    let doubtful: Vec<_> = batch.entries().filter(|entry| entry.concerns.iter().any(|it| it.is_doubt())).collect();
    let manifests: Vec<_> =
        MANIFESTS.into_iter().filter(|it| !doubtful.is_empty() && tree.files.contains(it)).collect();
    for name in &manifests {
        text += &section(name, &tree.read(name), room / PARTS / manifests.len());
    }
    for (done, entry) in doubtful.iter().enumerate() {
        let heading = format!("About [{}]", short_id(&entry.lesson.id().to_string()));
        text += &section(&heading, &tree.about(entry), room.saturating_sub(text.len()) / (doubtful.len() - done));
    }
    Some(text)
}

fn section(heading: &str, text: &str, room: usize) -> String {
    format!("{heading}:\n{}\n", shorten(&quote(&redacted(text)), room.max(MAX_LINE_BYTES)))
}

struct Tree<'a> {
    root: &'a Path,
    files: Vec<&'a str>,
    deadline: Instant,
}

impl Tree<'_> {
    /// The shallowest come first.
    fn folders(&self) -> String {
        let mut counts: BTreeMap<(usize, &str), usize> = BTreeMap::new();
        for file in &self.files {
            for (depth, (end, _)) in file.match_indices('/').take(MAX_FOLDER_DEPTH).enumerate() {
                *counts.entry((depth, &file[..=end])).or_default() += 1;
            }
        }
        Vec::from_iter(counts.iter().map(|((_, folder), count)| format!("{folder} {count}"))).join(", ")
    }

    fn git(&self, args: &[&str]) -> Option<String> {
        if Instant::now() < self.deadline { read_git(self.root, args) } else { None }
    }

    fn read(&self, file: &str) -> String {
        self.git(&["cat-file", "blob", &format!("HEAD:{file}")]).unwrap_or_default()
    }

    /// Where the lesson's names occur, and then the first file that it names.
    fn about(&self, entry: &SurveyedLesson) -> String {
        let mut lines = Vec::new();
        let mut named_file = None;
        for name in names(entry) {
            let files = self.files_like(&name);
            if !files.is_empty() {
                lines.push(format!("Files like `{name}`: {}", files.join(", ")));
            }
            named_file = named_file.or(files.into_iter().find(|file| file.ends_with(&name)));
            lines.extend(self.occurrences(&name));
        }
        lines.extend(named_file.map(|file| format!("{file} begins:\n{}", self.read(file))));
        lines.join("\n")
    }

    /// The files at or below a path. If it has moved, those with its stem.
    fn files_like(&self, name: &str) -> Vec<&str> {
        let having = |part: &str| -> Vec<&str> {
            self.files.iter().copied().filter(|file| file.contains(part)).take(MATCHES_PER_NAME).collect()
        };
        let exact = having(name);
        match Path::new(name).file_stem().and_then(|stem| stem.to_str()) {
            Some(stem) if exact.is_empty() => having(stem),
            _ => exact,
        }
    }

    /// Source comes before documents, which may be as outdated as the lesson.
    fn occurrences(&self, name: &str) -> Vec<String> {
        let Some(found) = self.git(&["grep", "-FIn", "--no-color", "-e", name, "HEAD", "--"]) else {
            return vec![format!("`{name}` could not be searched for.")];
        };
        let mut matches: Vec<_> = found.lines().map(|line| line.trim_start_matches("HEAD:")).collect();
        matches.sort_by_key(|line| line.contains(".md:"));
        let shown = matches.iter().take(MATCHES_PER_NAME).map(|line| shorten(&redacted(line), MAX_LINE_BYTES));
        [format!("Lines with `{name}`: {}", matches.len())].into_iter().chain(shown).collect()
    }
}

/// The names that the checkout lacks, the lesson's other anchors, and then its code spans.
fn names(entry: &SurveyedLesson) -> Vec<String> {
    let content = &entry.lesson.content;
    let lacking = entry.lacking.iter().map(|it| it.anchor.clone());
    let encoded = anchors::encode(&Vec::from_iter(lacking.chain(named_in(content))));
    let anchors = encoded.iter().filter_map(|anchor| anchor.split_once(':')).map(|(_, name)| name);
    let spans = content.split('`').skip(1).step_by(2).filter(|span| !span.contains('\n'));
    let mut seen = BTreeSet::new();
    let distinct = anchors.chain(spans).filter(|name| name.len() >= MIN_NAME_BYTES && seen.insert(*name));
    distinct.take(MAX_NAMES).map(str::to_owned).collect()
}
