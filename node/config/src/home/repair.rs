//! `doctor --repair`: deletes the damaged records of plain files, and clears the notes about them.
//!
//! A damaged line is overwritten with spaces. That needs no disk space, and keeps a running daemon's offsets valid.
//! Keys, settings and the node's state are never changed.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use folklore_os::file::FileExt;
use folklore_store::integrity::{
    self, Flaw,
    notes::{self, Note},
};

use super::{
    damage::line_flaw,
    directory::Home,
    error::HomeError,
    files::{self, Format},
};
use crate::private_files::optional;

/// What was done about a damaged file.
pub enum Repair {
    DeletedFile,
    DeletedLines(usize),
    /// The damaged data was gone already.
    AcceptedLoss,
    Failed(io::Error),
}

impl Home {
    pub fn repair_files(&self) -> Result<BTreeMap<PathBuf, Repair>, HomeError> {
        if !self.truncated_logs().is_empty() {
            self.check_log_lengths()?;
        }
        let mut repairs = BTreeMap::new();
        let (_, found) = self.verify_files();
        for damage in found {
            let Some(row) = files::row(&files::relative(&self.dir, &damage.path)) else { continue };
            let repair = optional(repair_file(&damage.path, row.format)).map(Option::flatten);
            if let Some(repair) = repair.unwrap_or_else(|error| Some(Repair::Failed(error))) {
                repairs.insert(damage.path, repair);
            }
        }
        for (name, note) in notes::list(&self.dir) {
            if note == Note::Lost {
                optional(notes::remove(&self.dir, &name, note)).map_err(HomeError::io(&self.dir))?;
                repairs.entry(self.dir.join(name)).or_insert(Repair::AcceptedLoss);
            }
        }
        Ok(repairs)
    }
}

/// `None` if the file has nothing that may be deleted.
fn repair_file(path: &Path, format: Format) -> io::Result<Option<Repair>> {
    if format != Format::Document && !format.is_log() {
        return Ok(None);
    }
    let mut file = File::options().read(true).write(true).open(path)?;
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    let is_unusable = match format {
        Format::Document => Flaw::of(&content).is_some(),
        Format::Journal => integrity::lines(&content).next().and_then(Flaw::of).is_some(),
        _ => false,
    };
    if is_unusable {
        drop(file);
        return fs::remove_file(path).map(|()| Some(Repair::DeletedFile));
    }
    let count = if format.is_log() { blank_damaged_lines(&file, format, &content)? } else { 0 };
    Ok((count > 0).then_some(Repair::DeletedLines(count)))
}

fn blank_damaged_lines(file: &File, format: Format, content: &[u8]) -> io::Result<usize> {
    let written = file.metadata()?.modified()?;
    let mut offset = 0;
    let mut count = 0;
    for line in integrity::lines(content) {
        if line_flaw(format, line).is_some() {
            file.write_all_at(&vec![b' '; line.len() - 1], offset)?;
            count += 1;
        }
        offset += line.len() as u64;
    }
    // Retention goes by this time.
    file.set_modified(written)?;
    file.sync_data().map(|()| count)
}
