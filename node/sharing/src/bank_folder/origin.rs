//! Which file a lesson comes from, who wrote it and when.
//!
//! This is stored in the evidence of the curator's claim, so that a renamed file keeps its lesson's id and results:
//! `agent` is `file:` and a hash of the path, and `judged_by` is `YYYY-MM-DD AUTHOR`.

use std::{collections::BTreeMap, path::Path};

use folklore_api::TimeMs;
use folklore_privacy::redacted;
use folklore_protocol::{Evidence, canonical::shorten};
use folklore_recall::authorship::FILE_PREFIX;
use folklore_workspace::read_git;

pub(super) const MAX_AUTHOR_BYTES: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FileOrigin {
    pub path_hash: String,
    /// The day of the last change.
    pub date: String,
    /// Empty if unknown.
    pub author: String,
}

impl FileOrigin {
    pub fn of(evidence: &Evidence) -> Option<Self> {
        let path_hash = evidence.agent.strip_prefix(FILE_PREFIX)?.to_owned();
        let (date, author) = evidence.judged_by.split_once(' ').unwrap_or((&evidence.judged_by, ""));
        Some(Self { path_hash, date: date.to_owned(), author: author.to_owned() })
    }

    pub fn to_evidence(&self) -> Evidence {
        let agent = format!("{FILE_PREFIX}{}", self.path_hash);
        let judged_by = format!("{} {}", self.date, self.author);
        Evidence { agent, judged_by, ..Evidence::told("person") }.normalised()
    }
}

pub(crate) fn path_hash(path: &str) -> String {
    blake3::hash(path.as_bytes()).to_hex()[..16].to_owned()
}

/// For each file that a folder has ever had, who added it and when it last changed.
#[derive(Default)]
pub(crate) struct GitHistory(BTreeMap<String, (String, String)>);

impl GitHistory {
    /// Empty for a shallow clone, where the latest commit seems to have added every file.
    pub fn of(folder: &Path) -> Self {
        let mut history = Self::default();
        if read_git(folder, &["rev-parse", "--is-shallow-repository"]).is_none_or(|it| it.trim() != "false") {
            return history;
        }
        let log =
            "-c core.quotePath=false log --reverse --topo-order -M --name-status --relative --format=C%x09%aN%x09%as .";
        let log = read_git(folder, &Vec::from_iter(log.split(' '))).unwrap_or_default();
        let mut commit = ("", "");
        for line in log.lines() {
            let (earlier, path) = match Vec::from_iter(line.split('\t'))[..] {
                ["C", author, date] => {
                    commit = (author, date);
                    continue;
                }
                ["A", path] => (None, path),
                [_, path] => (history.0.remove(path), path),
                [_, old, new] => (history.0.get(old).cloned(), new),
                _ => continue,
            };
            let author = earlier.map_or_else(|| commit.0.to_owned(), |(author, _)| author);
            history.0.insert(path.to_owned(), (author, commit.1.to_owned()));
        }
        history
    }

    /// Whether the history is known, and no file in it has had this origin's path.
    pub fn lacks(&self, origin: &FileOrigin) -> bool {
        !self.0.is_empty() && !self.0.keys().any(|path| path_hash(path) == origin.path_hash)
    }

    /// `stated_author` is the one that the file names. A file that git does not know is dated today.
    pub fn origin(&self, path: &str, stated_author: Option<&str>) -> FileOrigin {
        let unknown = || (String::new(), format!("{:.10}", TimeMs::now().to_string()));
        let (author, date) = self.0.get(path).cloned().unwrap_or_else(unknown);
        let author = shorten(&redacted(stated_author.unwrap_or(&author)), MAX_AUTHOR_BYTES);
        FileOrigin { path_hash: path_hash(path), date, author }
    }
}
