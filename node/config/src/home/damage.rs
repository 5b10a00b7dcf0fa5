//! Verifies the plain files of a home, and reports their damage. It takes no lock, so a daemon may be running.

use std::{
    collections::BTreeMap,
    fmt, fs, io,
    path::{Path, PathBuf},
};

use folklore_net::read_psk;
use folklore_store::integrity::{
    self, Flaw, checksum,
    notes::{self, Note},
};
use serde::de::IgnoredAny;

use super::{
    directory::Home,
    error::HomeError,
    files::{self, FILES, Format, HomeFile},
};
use crate::layer;

const FROM_BACKUP: &str = "copy it from a backup, which 'folklore restore FILE --data DIR' unpacks";

/// A damaged file of any store.
#[derive(Debug)]
pub struct DamagedFile {
    pub path: PathBuf,
    pub problem: String,
    pub remedy: String,
}

impl fmt::Display for DamagedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.path.display(), self.problem, self.remedy)
    }
}

impl Home {
    /// Reads every plain file. Returns their number, and the damage that is new or was known.
    pub fn verify_files(&self) -> (usize, Vec<DamagedFile>) {
        let mut found = self.known_damage();
        let mut count = 0;
        for row in FILES.iter().filter(|row| row.format.is_verified_file()) {
            for name in row.names_in(&self.dir) {
                count += 1;
                // A read that overlaps a write may see half of it, so a second read must confirm the damage.
                if let Some(damage) = self.inspect(row, &name).and_then(|_| self.inspect(row, &name)) {
                    notes::add(&damage.path, Note::Found);
                    found.insert(name, damage);
                }
            }
        }
        (count, found.into_values().collect())
    }

    /// The damage that is known without reading every file, by relative path.
    pub fn known_damage(&self) -> BTreeMap<String, DamagedFile> {
        let mut found = BTreeMap::new();
        for (name, note) in notes::list(&self.dir) {
            match self.noted_damage(&name, note) {
                Some(damage) => {
                    found.insert(name, damage);
                }
                // A note that cannot be removed is only checked again.
                None => notes::remove(&self.dir, &name, note).unwrap_or_default(),
            }
        }
        for name in self.truncated_logs() {
            if let Some(row) = files::row(&name) {
                found.insert(name.clone(), self.loss(row, &name, "its end was lost after the daemon stopped"));
            }
        }
        // These few files are used in spite of a wrong checksum, so no reader notes it.
        for row in FILES.iter().filter(|row| row.format == Format::State) {
            for name in row.names_in(&self.dir) {
                if let Some(damage) = self.inspect(row, &name) {
                    found.insert(name, damage);
                }
            }
        }
        found
    }

    fn noted_damage(&self, name: &str, note: Note) -> Option<DamagedFile> {
        let row = files::row(name).filter(|row| row.format.is_verified_file())?;
        let damage = self.inspect(row, name);
        if damage.is_some() || note == Note::Found {
            return damage;
        }
        let problem = match row.format {
            Format::State => "it was damaged or edited, and the node has kept the changed values",
            _ => "it was damaged, and the node has gone on without the damaged data",
        };
        Some(self.loss(row, name, problem))
    }

    /// `None` if the file is intact or gone.
    fn inspect(&self, row: &HomeFile, name: &str) -> Option<DamagedFile> {
        let path = self.dir.join(name);
        let content = match fs::read(&path) {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                let remedy = "check its permissions and the disk, or restore a backup".to_owned();
                return Some(DamagedFile { path, problem: format!("it cannot be read: {error}"), remedy });
            }
        };
        let (problem, remedy) = match row.format {
            Format::Key => (self.key_problem(name)?, FROM_BACKUP.to_owned()),
            Format::Settings => (self.settings_problem(&path, name)?, format!("correct it, or {FROM_BACKUP}")),
            Format::State => {
                let by_hand = "correct it and delete the blanks at its end, which are its checksum";
                (state_problem(&content)?, format!("{FROM_BACKUP}, or {by_hand}"))
            }
            Format::Document => return Some(self.loss(row, name, &Flaw::of(&content)?.to_string())),
            Format::Log | Format::AppendedLog | Format::Journal => {
                return Some(self.loss(row, name, &log_problem(row.format, &content)?));
            }
            Format::Database | Format::Index | Format::Threads | Format::Unchecked => return None,
        };
        Some(DamagedFile { path, problem, remedy })
    }

    fn loss(&self, row: &HomeFile, name: &str, problem: &str) -> DamagedFile {
        DamagedFile {
            path: self.dir.join(name),
            problem: format!("{problem} (contents: {})", row.contents),
            remedy: "restore a backup, or accept the loss with 'folklore doctor --repair'".to_owned(),
        }
    }

    fn key_problem(&self, name: &str) -> Option<String> {
        // The user may keep a certificate under a similar name.
        if !name.ends_with(".key") && !name.ends_with(".next") {
            return None;
        }
        self.read_key(name).err().map(reason)
    }

    fn settings_problem(&self, path: &Path, name: &str) -> Option<String> {
        let text = match layer::read_text(path) {
            Ok(text) => text,
            Err(error) => return Some(error.to_string()),
        };
        match name.rsplit('.').next()? {
            "toml" => layer::from_toml(path, &text).err().map(|error| error.message),
            "allow" => self.allow_list().err().map(reason),
            "key" => read_psk(path).err().map(|error| error.to_string()),
            _ => json_problem(text.as_bytes()),
        }
    }
}

fn reason(error: HomeError) -> String {
    match error {
        HomeError::Damaged { reason, .. } => reason,
        other => other.to_string(),
    }
}

fn state_problem(content: &[u8]) -> Option<String> {
    if checksum::is_wrong(content) { Some(Flaw::Checksum.to_string()) } else { json_problem(content) }
}

fn json_problem(content: &[u8]) -> Option<String> {
    folklore_formats::json::read::<IgnoredAny>(content).err().map(|error| error.to_string())
}

fn log_problem(format: Format, content: &[u8]) -> Option<String> {
    let numbered = integrity::lines(content).enumerate();
    let mut flaws = numbered.filter_map(|(index, line)| Some((index + 1, line_flaw(format, line)?)));
    let (number, flaw) = flaws.next()?;
    Some(match flaws.count() {
        0 => format!("{flaw} in line {number}"),
        more => format!("{flaw} in line {number}, and damage in {more} more"),
    })
}

pub(super) fn line_flaw(format: Format, line: &[u8]) -> Option<Flaw> {
    if format == Format::AppendedLog { Flaw::of_appended_line(line) } else { Flaw::of_line(line) }
}
