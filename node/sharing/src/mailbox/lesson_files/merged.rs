//! Admits the lesson files on the default branch of the mailbox's repository, as the user last fetched it.
//!
//! The working tree and the local branches are never read: they may hold a stranger's pull request.

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
};

use folklore_api::ApiError;
use folklore_formats::brief;
use folklore_protocol::{Admission, Incoming, LessonId, RecordId};

use super::file::{FOLDER, LessonFile, MAX_FILE_BYTES};
use crate::{
    mailbox::{
        batch::{Received, is_erased},
        error::Result,
        git::Git,
        publisher::Publisher,
        repository::{Blob, split_blobs},
    },
    transfer::{bundle, container},
};

/// The names of a remote's default branch, best first. Only `git clone` is sure to record `HEAD`.
const DEFAULT_BRANCHES: [&str; 3] = ["HEAD", "main", "master"];
const MAX_FILES: usize = 20_000;
const FILES_PER_READ: usize = 64;

/// What reading one file has found.
#[derive(Default)]
struct Finding {
    records: Vec<RecordId>,
    texts: Vec<LessonId>,
    /// Why the file is ignored.
    fault: Option<String>,
    /// The edition of the roster that declined a record. A later one may admit it.
    declined_by: Option<u64>,
}

/// The files that have been read, by blob id.
#[derive(Default)]
pub(in crate::mailbox) struct MergedFiles(HashMap<String, Finding>);

impl MergedFiles {
    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.0.values().flat_map(|finding| &finding.records).copied()
    }

    /// Admits what is new, and returns the problems that the user should hear of.
    pub fn update(
        &mut self,
        checkouts: &[PathBuf],
        git: &Git,
        publisher: Publisher<'_>,
        received: &mut Received,
    ) -> Vec<String> {
        let mut problems = Vec::new();
        let mut present = HashSet::new();
        for root in checkouts {
            match self.read_checkout(&Checkout { root, git, publisher }, received) {
                Ok(files) => {
                    for file in files {
                        if present.insert(file.id.clone()) {
                            problems.extend(self.problem(&file, publisher));
                        }
                    }
                }
                Err(error) => problems.push(format!("cannot take in the lessons in {FOLDER}: {error}")),
            }
        }
        self.0.retain(|id, _| present.contains(id));
        problems
    }

    fn read_checkout(&mut self, checkout: &Checkout<'_>, received: &mut Received) -> Result<Vec<Blob>> {
        let Publisher { ingest, bank, .. } = checkout.publisher;
        let files = checkout.merged_files()?;
        let edition = ingest.catalogue().edition(&bank.id);
        let is_settled = |finding: &Finding| finding.declined_by.is_none_or(|earlier| earlier == edition);
        let unread = files.iter().filter(|file| !self.0.get(&file.id).is_some_and(is_settled));
        let unread: Vec<&Blob> = unread.filter(|file| file.bytes <= MAX_FILE_BYTES).collect();
        for group in unread.chunks(FILES_PER_READ) {
            let findings = admit(&checkout.read(group)?, checkout.publisher, received)?;
            self.0.extend(group.iter().map(|file| file.id.clone()).zip(findings));
        }
        Ok(files)
    }

    fn problem(&self, file: &Blob, Publisher { ingest, bank, .. }: Publisher<'_>) -> Option<String> {
        let problem = match self.0.get(&file.id) {
            None => "is ignored: it is too large for a lesson file".to_owned(),
            Some(Finding { fault: Some(fault), .. }) => format!("is ignored: {fault}"),
            Some(Finding { declined_by: Some(_), .. }) => "is ignored: the team does not accept its author".to_owned(),
            Some(finding) if finding.texts.iter().any(|lesson| is_erased(ingest, &bank.id, lesson)) => {
                "still has the text of an erased lesson: delete the file. Git's history will keep the text".to_owned()
            }
            Some(_) => return None,
        };
        Some(format!("{} {problem}", brief(&file.path)))
    }
}

/// Admits the records of several files in one commit.
fn admit(files: &[Vec<u8>], publisher: Publisher<'_>, received: &mut Received) -> Result<Vec<Finding>> {
    let Publisher { ingest, bank, .. } = publisher;
    let edition = ingest.catalogue().edition(&bank.id);
    let mut findings = Vec::new();
    let mut news: Vec<(usize, Incoming)> = Vec::new();
    for (index, bytes) in files.iter().enumerate() {
        let (finding, items) = parse(bytes, publisher);
        findings.push(finding);
        for item in items {
            if bundle::is_news(ingest.store(), &item)? {
                news.push((index, item));
            }
        }
    }
    if news.is_empty() {
        return Ok(findings);
    }
    let outcomes = ingest.admit(bank.id, news.iter().map(|(_, item)| item.clone()).collect())?;
    for ((index, item), outcome) in news.into_iter().zip(outcomes) {
        match outcome {
            Admission::Stored => {
                received.records += 1;
                received.lessons.extend(item.record.fields().claim.body());
            }
            Admission::Known => {}
            Admission::Invalid => findings[index].fault = Some("it has an invalid record".into()),
            Admission::Declined => findings[index].declined_by = Some(edition),
            Admission::Failed => return Err(ApiError::failed("a write failed; run 'folklore doctor'").into()),
        }
    }
    Ok(findings)
}

/// The file of another team, as in a fork, has no records and no fault.
fn parse(bytes: &[u8], publisher: Publisher<'_>) -> (Finding, Vec<Incoming>) {
    let fault = match LessonFile::read(&publisher.bank.id, bytes) {
        Ok(items) => {
            let items = items.unwrap_or_default();
            let records = items.iter().map(|item| item.record.id()).collect();
            let texts = items.iter().filter_map(|item| item.body.as_deref()).map(LessonId::of).collect();
            return (Finding { records, texts, ..Finding::default() }, items);
        }
        Err(error) if container::is_newer_version(&error) => error.to_string(),
        Err(error) => {
            // The error's remedy is for a contribution in an issue.
            tracing::info!(%error, "cannot read a lesson file");
            "it is not what its author signed. Restore or delete it; 'folklore edit' rewords a lesson".to_owned()
        }
    };
    (Finding { fault: Some(fault), ..Finding::default() }, Vec::new())
}

struct Checkout<'a> {
    root: &'a Path,
    git: &'a Git,
    publisher: Publisher<'a>,
}

impl Checkout<'_> {
    fn merged_files(&self) -> Result<Vec<Blob>> {
        let Some(commit) = self.default_branch()? else { return Ok(Vec::new()) };
        let listed = self.run(&["ls-tree", "-lz", &commit, "--", &format!("{FOLDER}/")], &[])?;
        let files: Vec<Blob> = String::from_utf8_lossy(&listed).split('\0').filter_map(parse_entry).collect();
        if files.len() > MAX_FILES {
            return Err(ApiError::failed(format!("it has more than {MAX_FILES} files; delete the older ones")).into());
        }
        Ok(files)
    }

    /// The branch's commit. `None` if the checkout does not have it.
    fn default_branch(&self) -> Result<Option<String>> {
        let settings = self.publisher.settings;
        let remotes = settings.location.compare_remotes(self.root, &self.git.config(self.root)?);
        let Some(remote) = remotes.into_iter().find(|remote| remote.holds_mailbox) else { return Ok(None) };
        let names = DEFAULT_BRANCHES.map(|branch| format!("refs/remotes/{}/{branch}", remote.name));
        // Unlike `rev-parse`, this does not fall back to a tag or a branch that is named like such a ref.
        let mut args = vec!["for-each-ref", "--format=%(refname) %(objectname)"];
        args.extend(names.iter().map(String::as_str));
        let listed = String::from_utf8_lossy(&self.run(&args, &[])?).into_owned();
        let commits: HashMap<&str, &str> = listed.lines().filter_map(|line| line.split_once(' ')).collect();
        let commit = names.iter().find_map(|name| commits.get(name.as_str()));
        // A job often fetches only its own branch.
        if commit.is_none() && !settings.ci && self.root.join(FOLDER).exists() {
            let remedy = format!("run 'git remote set-head {} --auto'", remote.name);
            return Err(ApiError::failed(format!("the default branch is not known; {remedy}")).into());
        }
        Ok(commit.map(|commit| (*commit).to_owned()))
    }

    fn read(&self, files: &[&Blob]) -> Result<Vec<Vec<u8>>> {
        let ids: String = files.iter().flat_map(|file| [&file.id, "\n"]).collect();
        let output = self.run(&["cat-file", "--buffer", "--batch=%(objectname)"], ids.as_bytes())?;
        Ok(split_blobs(&output, files).ok_or_else(|| ApiError::failed("git lacks a file; run 'git pull'"))?)
    }

    fn run(&self, args: &[&str], input: &[u8]) -> Result<Vec<u8>> {
        let root = self.root.to_string_lossy();
        // A partial clone must not download its files for this.
        let options = ["-C", &root, "--no-replace-objects", "-c", "protocol.allow=never"];
        let output = self.git.run(&[&options[..], args].concat(), input)?;
        if output.succeeded() {
            return Ok(output.stdout);
        }
        Err(ApiError::failed(format!("git failed in {root} ({}); try 'git pull'", output.reason())).into())
    }
}

/// Parses an entry of `git ls-tree -lz`. `None` unless it is a regular Markdown file, and no README.
fn parse_entry(entry: &str) -> Option<Blob> {
    let (details, path) = entry.split_once('\t')?;
    let ["100644" | "100755", "blob", id, bytes] = details.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    if !path.ends_with(".md") || path.ends_with("/README.md") {
        return None;
    }
    Some(Blob { path: path.into(), id: id.into(), bytes: bytes.parse().ok()? })
}
