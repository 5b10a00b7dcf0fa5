//! A public bank whose source is a folder of Markdown files. See `docs/guides/community.md`.
//!
//! Unlike `import`, which makes the best of any note, this reader refuses what would not reach followers as written.

pub(crate) mod fields;
pub(crate) mod lesson;
mod origin;
mod values;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use folklore_fixes::tags::{RISKY_TAG, Tags};
use folklore_protocol::{
    Lesson, MAX_BANK_NAME_BYTES,
    canonical::{Lines, normalise},
};
use folklore_recall::MAX_DESCRIPTION_BYTES;
use folklore_scope::PackageVersions;
use serde::{Deserialize, de::DeserializeOwned};
use toml::Spanned;
use walkdir::WalkDir;

use self::fields::Mistake;
pub(crate) use self::origin::{FileOrigin, GitHistory, path_hash};

const SETTINGS_FILE: &str = "bank.toml";
/// All changes then fit into one push, which a git host takes whole or not at all.
const MAX_FILES: usize = 1_000;
const MAX_FILE_BYTES: u64 = 64 * 1024;

pub struct BankFolder {
    pub name: String,
    pub description: String,
    pub files: Vec<SourceFile>,
}

pub struct SourceFile {
    /// From the bank's folder, with forward slashes.
    pub path: String,
    pub lesson: Lesson,
    /// The author that the file names.
    pub(crate) author: Option<String>,
}

impl SourceFile {
    /// Whether followers hold the lesson. Only a file that declares this can be published.
    pub fn is_risky(&self) -> bool {
        self.lesson.tags.has(RISKY_TAG)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    name: Spanned<String>,
    description: Option<Spanned<String>>,
    package: Option<Spanned<String>>,
    versions: Option<Spanned<String>>,
}

impl BankFolder {
    /// Fails with the first mistake of each faulty file, as `PATH:LINE: MESSAGE`.
    pub fn read(folder: &Path) -> Result<Self, Vec<String>> {
        if !folder.is_dir() {
            return Err(vec![format!("there is no folder {}", folder.display())]);
        }
        let settings = folder.join(SETTINGS_FILE);
        if !settings.exists() {
            return Err(vec![format!("{} is missing: create it with the line name = \"NAME\"", settings.display())]);
        }
        let (mut bank, package) = Self::read_settings(&settings).map_err(|mistake| vec![mistake.in_file(&settings)])?;
        let mut mistakes = Vec::new();
        let mut first_files = BTreeMap::new();
        for file in markdown_files(folder, MAX_FILES).map_err(|reason| vec![reason])? {
            let path = file.strip_prefix(folder).unwrap_or(&file).to_string_lossy().replace('\\', "/");
            match read_text(&file).and_then(|text| lesson::parse(&text, package.as_ref())) {
                Ok((lesson, author)) => match first_files.insert(lesson.id(), path.clone()) {
                    Some(first) => {
                        mistakes.push(Mistake::new(1, format!("it repeats {first}: delete one")).in_file(&file))
                    }
                    None => bank.files.push(SourceFile { path, lesson, author }),
                },
                Err(mistake) => mistakes.push(mistake.in_file(&file)),
            }
        }
        if mistakes.is_empty() { Ok(bank) } else { Err(mistakes) }
    }

    /// The bank without its files, and the package of those that name none.
    fn read_settings(path: &Path) -> Result<(Self, Option<PackageVersions>), Mistake> {
        let text = read_text(path)?;
        let line_at = |offset: usize| line_number(text.as_bytes(), offset);
        let settings: Settings = parse_toml(&text)?;
        let located = |value: Spanned<String>| fields::Value {
            line: line_at(value.span().start),
            text: normalise(value.get_ref(), Lines::One),
        };
        lesson::check_redaction(&text)?;
        let name = located(settings.name).within("the name", MAX_BANK_NAME_BYTES)?;
        let description = settings.description.map(|it| located(it).within("the description", MAX_DESCRIPTION_BYTES));
        let description = description.transpose()?.unwrap_or_default();
        let package = lesson::package(settings.package.map(located), settings.versions.map(located), None)?;
        Ok((Self { name, description, files: Vec::new() }, package))
    }
}

/// Leaves out READMEs, hidden files and folders, and the lock files of office programs.
pub(crate) fn markdown_files(folder: &Path, limit: usize) -> Result<Vec<PathBuf>, String> {
    let is_visible = |entry: &walkdir::DirEntry| !entry.file_name().as_encoded_bytes().starts_with(b".");
    let mut files = Vec::new();
    for entry in WalkDir::new(folder).min_depth(1).sort_by_file_name().into_iter().filter_entry(is_visible) {
        let entry = entry.map_err(|error| error.to_string())?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if (name.ends_with(".md") || name.ends_with(".markdown")) && name != "readme.md" && !name.starts_with("~$") {
            files.push(entry.into_path());
        }
        if files.len() > limit {
            return Err(format!("{} has more than {limit} lessons: split it", folder.display()));
        }
    }
    Ok(files)
}

/// A link is refused, because a pull request could point one at a private file of the CI job.
pub(crate) fn read_text(path: &Path) -> Result<String, Mistake> {
    read_text_within(path, MAX_FILE_BYTES)
}

pub(crate) fn read_text_within(path: &Path, max_bytes: u64) -> Result<String, Mistake> {
    let unreadable = |error: std::io::Error| Mistake::new(1, format!("it cannot be read: {error}"));
    let metadata = fs::symlink_metadata(path).map_err(unreadable)?;
    if !metadata.is_file() || metadata.len() > max_bytes {
        return Err(Mistake::new(1, format!("it must be a regular file of at most {max_bytes} bytes")));
    }
    let bytes = fs::read(path).map_err(unreadable)?;
    let decoded = folklore_os::text::decode(&bytes);
    let Ok(text) = decoded.exact() else {
        let offset = str::from_utf8(&bytes).err().map_or(0, |error| error.valid_up_to());
        return Err(Mistake::new(line_number(&bytes, offset), "this is not UTF-8: save the file as UTF-8"));
    };
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

pub(crate) fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, Mistake> {
    toml::from_str(text).map_err(|error| {
        Mistake::new(line_number(text.as_bytes(), error.span().unwrap_or_default().start), error.message())
    })
}

fn line_number(text: &[u8], offset: usize) -> usize {
    1 + text.iter().take(offset).filter(|byte| **byte == b'\n').count()
}
