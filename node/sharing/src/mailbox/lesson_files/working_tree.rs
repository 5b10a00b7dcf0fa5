//! Keeps a lesson file in the working tree for each lesson that this node has not delivered.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_formats::brief;
use folklore_os::Replacement;
use folklore_protocol::{Incoming, LessonId, Record, Statement, UnverifiedRecord};
use folklore_workspace::{TeamFile, read_git};

use super::file::{FOLDER, LessonFile, MAX_FILE_BYTES, subject};
use crate::{
    mailbox::{git::Git, publisher::Publisher},
    transfer::cannot,
};

/// More than a reviewer would read, as after an import.
const MAX_NEW_FILES: usize = 100;

pub(in crate::mailbox) struct WorkingTree<'a> {
    root: PathBuf,
    publisher: Publisher<'a>,
}

impl<'a> WorkingTree<'a> {
    /// The first of the `checkouts` whose commits go to the repository that holds the mailbox.
    pub fn find(checkouts: Vec<PathBuf>, git: &Git, publisher: Publisher<'a>) -> ApiResult<Self> {
        let location = &publisher.settings.location;
        for root in checkouts {
            let remotes = location.compare_remotes(&root, &git.config(&root)?);
            let has_same_readers = match remotes.first() {
                Some(origin) => origin.holds_mailbox,
                None => TeamFile::read(&root)?.is_some_and(|file| file.bank == location.slot && file.remote.is_none()),
            };
            if has_same_readers {
                return Ok(Self { root, publisher });
            }
        }
        Err(ApiError::refused("the team keeps its lessons in another repository, which may have fewer readers"))
    }

    /// A checkout whose files may only be [erased](Self::erase), because its readers are unknown.
    pub fn at(root: PathBuf, publisher: Publisher<'a>) -> Self {
        Self { root, publisher }
    }

    /// Deletes this node's files with the text of `lessons`, also those that git tracks. Returns a warning for each file
    /// with such a text that stays, or that git's index has. The index and the history are the user's to change.
    pub fn erase(&self, lessons: &[LessonId]) -> ApiResult<Vec<String>> {
        let prefixes: Vec<String> = lessons.iter().map(LessonFile::path_prefix).collect();
        let is_about = |path: &String| prefixes.iter().any(|prefix| path.starts_with(prefix));
        // A file that cannot be read was named after the lesson, so it is taken to have the text.
        let has_text = |bytes: &[u8]| match LessonFile::read(&self.publisher.bank.id, bytes) {
            Ok(items) => items.into_iter().flatten().any(|item| item.body.is_some()),
            Err(_) => true,
        };
        let tracked = self.list("--cached")?;
        let mut warnings = Vec::new();
        for path in tracked.iter().chain(&self.list("--others")?).filter(|path| is_about(path)) {
            let file = self.root.join(path);
            let is_own = self.is_own(path);
            if is_own && fs::read(&file).is_ok_and(|bytes| has_text(&bytes)) {
                fs::remove_file(&file).map_err(cannot(format!("delete {path}")))?;
            }
            if !tracked.contains(path) {
                if !is_own {
                    warnings.push(format!("{} may still have the text: delete it", brief(path)));
                }
            } else if has_text(self.git(&["cat-file", "blob", &format!(":{path}")])?.as_bytes()) {
                warnings.push(format!(
                    "git has the text in {}: run 'git rm' on that file before you commit. If it is in a commit \
                     already, Git's history keeps the text",
                    brief(path)
                ));
            }
        }
        Ok(warnings)
    }

    /// Whether a checkout may have files that need updating.
    pub fn has_files(root: &Path) -> bool {
        root.join(FOLDER).exists()
    }

    /// Whether lesson files hold such a record.
    pub fn takes(record: &Record) -> bool {
        subject(record.claim()).is_some()
    }

    /// Writes the files for the `waiting` records, and deletes this node's other files unless git tracks them.
    /// Returns the file of each lesson.
    pub fn update(&self, waiting: &[Record]) -> ApiResult<BTreeMap<LessonId, PathBuf>> {
        let folder = self.root.join(FOLDER);
        // A repository can hold a link to any place.
        if folder.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir()) {
            return Err(ApiError::refused(format!("{} is not a folder", folder.display())));
        }
        let files = self.files_for(waiting)?;
        let paths: Vec<String> = files.iter().map(|(lesson, file)| file.path(lesson)).collect();
        self.check_not_ignored(&paths)?;
        for (path, file) in paths.iter().zip(files.values()) {
            self.write(path, file).map_err(cannot(format!("write {path}")))?;
        }
        for path in self.list("--others")? {
            if !paths.contains(&path) && self.is_own(&path) {
                fs::remove_file(self.root.join(&path)).map_err(cannot(format!("delete {path}")))?;
            }
        }
        // This fails unless the folder is empty.
        let _ = fs::remove_dir(folder);
        Ok(files.into_keys().zip(paths.iter().map(|path| self.root.join(path))).collect())
    }

    fn files_for(&self, waiting: &[Record]) -> ApiResult<BTreeMap<LessonId, LessonFile>> {
        let mut by_lesson: BTreeMap<LessonId, Vec<&Record>> = BTreeMap::new();
        for record in waiting {
            if let Some(lesson) = subject(record.claim()) {
                by_lesson.entry(lesson).or_default().push(record);
            }
        }
        if by_lesson.len() > MAX_NEW_FILES {
            return Err(ApiError::refused(format!("more than {MAX_NEW_FILES} lessons are waiting")));
        }
        let tracked = self.list("--cached")?;
        let mut files = BTreeMap::new();
        for (lesson, records) in by_lesson {
            let mut items = records.into_iter().map(|record| self.item(record)).collect::<ApiResult<Vec<_>>>()?;
            let prefix = LessonFile::path_prefix(&lesson);
            if is_taken_back(&items) && !tracked.iter().any(|path| path.starts_with(&prefix)) {
                continue;
            }
            // Each file has the enrolment, so that a reviewer can delete any of the others.
            items.push(self.enrolment()?);
            files.insert(lesson, LessonFile::new(&self.publisher.bank.id, &items).map_err(cannot("encode a lesson"))?);
        }
        Ok(files)
    }

    /// A record with its lesson's text, unless that was withdrawn or forgotten.
    fn item(&self, record: &Record) -> ApiResult<Incoming> {
        let Publisher { ingest, bank, .. } = self.publisher;
        let lesson = match record.claim().body() {
            Some(id) if ingest.catalogue().may_share(&bank.id, &id) => ingest.store().lesson(&id)?,
            _ => None,
        };
        let record = UnverifiedRecord::parse(record.bytes()).map_err(|error| ApiError::failed(error.to_string()))?;
        Ok(Incoming { record, body: lesson.map(|lesson| lesson.bytes().to_vec()) })
    }

    fn enrolment(&self) -> ApiResult<Incoming> {
        let Publisher { ingest, bank, .. } = self.publisher;
        let me = ingest.author();
        let no_member = || ApiError::refused("this node is not a member of the team");
        let roster = ingest.catalogue().roster(&bank.id).filter(|it| it.may_write(&me)).ok_or_else(no_member)?;
        let own = roster.records().filter(|record| record.author() == me);
        let enrolments = own.filter(|record| matches!(Statement::of(record.claim()), Some(Statement::Enrolled { .. })));
        self.item(enrolments.max_by_key(|record| record.seq()).ok_or_else(no_member)?)
    }

    fn check_not_ignored(&self, paths: &[String]) -> ApiResult<()> {
        let mut args = vec!["check-ignore", "--"];
        args.extend(paths.iter().map(String::as_str));
        if paths.is_empty() || self.git(&args)?.is_empty() {
            return Ok(());
        }
        Err(ApiError::refused(format!("git ignores the files in {FOLDER}, so they would not be committed")))
    }

    /// A file that a formatter has changed stays as it is, if it can still be read.
    fn write(&self, path: &str, file: &LessonFile) -> io::Result<()> {
        if self.is_own(path) {
            return Ok(());
        }
        fs::create_dir_all(self.root.join(FOLDER))?;
        Replacement::shared(&self.root.join(path))?.with(file.to_text().as_bytes())?.commit().map(drop)
    }

    /// Whether this node could write the file again. Copies of a cached disk have one key, so the author is no proof.
    fn is_own(&self, path: &str) -> bool {
        let Publisher { ingest, bank, .. } = self.publisher;
        let path = self.root.join(path);
        if !path.symlink_metadata().is_ok_and(|file| file.is_file() && file.len() <= MAX_FILE_BYTES) {
            return false;
        }
        let Ok(Some(items)) = fs::read(path).and_then(|bytes| LessonFile::read(&bank.id, &bytes)) else { return false };
        items.iter().all(|item| {
            matches!(ingest.store().record(&item.record.id()), Ok(Some(record)) if record.author() == ingest.author())
        })
    }

    /// The paths in the folder that an option of `git ls-files` selects.
    fn list(&self, option: &str) -> ApiResult<Vec<String>> {
        let listed = self.git(&["ls-files", "-z", option, "--", FOLDER])?;
        Ok(listed.split_terminator('\0').map(str::to_owned).collect())
    }

    fn git(&self, args: &[&str]) -> ApiResult<String> {
        read_git(&self.root, args).ok_or_else(|| ApiError::failed(format!("git cannot read {}", self.root.display())))
    }
}

/// Whether the records teach a lesson whose text is gone, and replace no other with it.
fn is_taken_back(items: &[Incoming]) -> bool {
    let lacks_text = items.iter().any(|item| item.record.fields().claim.body().is_some() && item.body.is_none());
    lacks_text && items.iter().all(|item| item.record.fields().claim.successor().is_none())
}
