//! Reads a zip archive like a directory, or as an Inspect `.eval` log. Nothing is extracted to disk.

use super::{
    FileError, FileSummary, Found, Item, ReadOptions, Sink,
    error::{ArchiveError, ItemError},
    file_name,
    harbor::TrialFile,
    input::{ImportFile, Verifier, damaged, read_item, read_json},
    inspect_ai,
    parts::Parts,
    read_source,
    reader::Reader,
    walk::MAX_WALK_FILES,
};
use crate::{ImportNotes, RunDetails};
use folklore_store::run::one_line;
use serde_json::Value;
use std::{
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};
use zip::ZipArchive;

/// The header of a finished Inspect log, and of an interrupted one.
const EVAL_HEADERS: [&str; 2] = ["header.json", "_journal/start.json"];
/// Bounds the search for the trial that a member belongs to.
const MAX_NAME_BYTES: usize = 1024;

type Zip = ZipArchive<BufReader<File>>;

struct Member<'a> {
    zip: &'a mut Zip,
    index: usize,
    path: &'a Path,
}

impl ImportFile for Member<'_> {
    fn path(&self) -> &Path {
        self.path
    }

    fn open(&mut self) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(self.zip.by_index(self.index)?))
    }

    fn json(&mut self, path: &Path) -> io::Result<Value> {
        let index = self.zip.index_for_name(&path.to_string_lossy());
        index.map_or(Ok(Value::Null), |index| read_json(self.zip.by_index(index)?))
    }
}

/// An archive whose checksums and expanded size have been verified.
pub(super) struct Archive {
    file: String,
    zip: Zip,
    /// The name and index of each regular file, sorted.
    members: Vec<(String, usize)>,
}

impl Archive {
    pub(super) fn open(path: &Path, mut verifier: Verifier) -> Result<Self, ArchiveError> {
        let file = File::open(path).map_err(ArchiveError::Open)?;
        let mut zip = ZipArchive::new(BufReader::new(file)).map_err(damaged)?;
        if zip.len() > MAX_WALK_FILES {
            return Err(ArchiveError::TooManyFiles(MAX_WALK_FILES));
        }
        let mut members = Vec::new();
        for index in 0..zip.len() {
            let member = zip.by_index(index).map_err(damaged)?;
            let name = member.name().map_err(damaged)?.into_owned();
            if name.len() > MAX_NAME_BYTES {
                return Err(ArchiveError::LongName(MAX_NAME_BYTES));
            }
            if member.is_file() {
                verifier.verify(member)?;
                members.push((name, index));
            }
        }
        members.sort();
        Ok(Self { file: file_name(path), zip, members })
    }

    pub(super) fn read(
        mut self,
        options: &ReadOptions<'_>,
        notes: &mut ImportNotes,
        sink: &mut Sink<'_>,
    ) -> Result<FileSummary, FileError> {
        let header = EVAL_HEADERS.iter().find_map(|name| read_json(self.zip.by_name(name).ok()?).ok());
        let file = self.file.clone();
        let summary = match header.and_then(|header| inspect_ai::Eval::of(&header)) {
            Some(eval) => self.read_samples(&eval, Reader::new(&file, &inspect_ai::FORMAT, options, notes, sink))?,
            None => self.read_files(options, notes, sink),
        };
        if summary.is_empty() { Err(FileError::unknown(&file, "the archive holds no runs")) } else { Ok(summary) }
    }

    fn read_samples(&mut self, eval: &inspect_ai::Eval, mut reader: Reader<'_>) -> Result<FileSummary, FileError> {
        for (name, index) in &self.members {
            if reader.stopped {
                break;
            }
            let Some(sample) = name.strip_prefix("samples/") else { continue };
            let bytes = self.zip.by_index(*index).map_err(io::Error::from).and_then(read_item);
            let mut parts = Parts::default();
            parts.add_metered(sample, |usage| eval.sample(&bytes.map_err(ItemError::Io)?, usage));
            reader.emit("", parts);
        }
        reader.end()
    }

    fn read_files(&mut self, options: &ReadOptions<'_>, notes: &mut ImportNotes, sink: &mut Sink<'_>) -> FileSummary {
        let mut total = FileSummary { format: "zip", runs: 0, lessons: 0, skipped: 0, labelled: 0 };
        for (name, index) in &self.members {
            let path = Path::new(name);
            let mut stopped = false;
            let role =
                TrialFile::of(path, Path::new(""), |path| self.zip.index_for_name(&path.to_string_lossy()).is_some());
            if role == Some(TrialFile::Result) {
                continue;
            }
            let Some(mut found) = Found::in_directory(path, role, notes) else { continue };
            let mut forward = |mut item: Item, details: RunDetails| {
                match &mut item {
                    Item::Run(_) => total.runs += 1,
                    Item::Lesson(_) => total.lessons += 1,
                    Item::Skipped { item, .. } => {
                        total.skipped += 1;
                        *item = one_line(&format!("{name} {item}"));
                    }
                }
                let flow = sink(item, details);
                stopped |= flow.is_break();
                flow
            };
            let mut member = Member { zip: &mut self.zip, index: *index, path };
            match found.problem.take().map_or_else(|| read_source(&mut member, options, notes, &mut forward), Err) {
                Ok(summary) => total.labelled += summary.labelled,
                Err(error) if found.passes_over(&error) => found.note_passed_over(&error, notes),
                Err(error) => {
                    let skipped = Item::Skipped { item: String::new(), reason: one_line(&error.to_string()) };
                    _ = forward(skipped, RunDetails::default());
                }
            }
            if stopped {
                break;
            }
        }
        total
    }
}
