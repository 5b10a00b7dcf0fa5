//! Why a file, an archive, one item or a label table cannot be imported.

use std::{fmt::Display, io, str::Utf8Error};

use crate::value::brief;

/// Why a file gave nothing. Items that were handed on before stay handed on.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// It cannot be opened or read.
    #[error("cannot read {file}: {reason}")]
    Unreadable {
        /// File name.
        file: String,
        /// What the system said.
        reason: String,
    },
    /// It is a directory, a device or a pipe.
    #[error("{file} is not a regular file")]
    NotAFile {
        /// File name.
        file: String,
    },
    /// A directory with nothing in it that can be read.
    #[error("no run file is in {file}: 'folklore formats' lists what can be imported")]
    NoFiles {
        /// Name of the directory.
        file: String,
    },
    /// It has no bytes, or only white space.
    #[error("{file} is empty")]
    Empty {
        /// File name.
        file: String,
    },
    /// It is not text.
    #[error("{file} is not a text file")]
    Binary {
        /// File name.
        file: String,
    },
    /// It is a zip archive inside another archive.
    #[error("{file} is a zip archive inside another archive: unpack the outer one first")]
    Zip {
        /// File name.
        file: String,
    },
    /// It is JSON, but not one of the formats; or not JSON at all.
    #[error("{file}: {reason}; 'folklore formats' lists the supported formats (force one with --format NAME)")]
    UnknownFormat {
        /// File name.
        file: String,
        /// What was found instead.
        reason: String,
    },
    /// A label table or another file that lies beside runs and holds none.
    #[error("{file}: not a run file ({what})")]
    NotARunFile {
        /// File name.
        file: String,
        /// What it is.
        what: String,
    },
    /// Nothing in it could be read.
    #[error("{file}: {reason}")]
    Broken {
        /// File name.
        file: String,
        /// The first reason.
        reason: String,
    },
    /// The caller named a format, and its importer found no run or lesson in the file.
    #[error("{file}: no item is valid {format}: omit --format to detect the format from the content")]
    NothingRead {
        /// Name of the file or directory.
        file: String,
        /// The format that was insisted on.
        format: &'static str,
    },
    /// `--format` names no format.
    #[error("unknown format {name:?}; known formats: {known}")]
    NoSuchFormat {
        /// What was asked for.
        name: String,
        /// The formats of this build.
        known: String,
    },
}

impl FileError {
    pub(crate) fn unreadable(file: &str, reason: impl Display) -> Self {
        Self::Unreadable { file: file.to_owned(), reason: reason.to_string() }
    }

    pub(crate) fn broken(file: &str, reason: impl Display) -> Self {
        Self::Broken { file: file.to_owned(), reason: reason.to_string() }
    }

    pub(crate) fn unknown(file: &str, reason: impl Display) -> Self {
        Self::UnknownFormat { file: file.to_owned(), reason: reason.to_string() }
    }

    /// Whether the file only lies beside runs, so that passing over it in a directory is no fault.
    #[must_use]
    pub fn is_side_file(&self) -> bool {
        matches!(self, Self::NotARunFile { .. })
    }

    /// Whether the file is of another format than the one that was insisted on.
    pub(crate) fn is_of_another(&self) -> bool {
        matches!(self, Self::NothingRead { .. })
    }

    /// Whether nothing in the file is of a known format.
    pub(crate) fn is_unknown(&self) -> bool {
        matches!(self, Self::UnknownFormat { .. } | Self::Empty { .. } | Self::Binary { .. })
    }
}

pub(crate) type Parsed<T = ()> = Result<T, ItemError>;

/// Why one item is skipped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ItemError {
    /// A format's own rule is broken, and the message needs nothing from the input.
    #[error("{0}")]
    Invalid(&'static str),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("not UTF-8 at byte {}", .0.valid_up_to())]
    NotUtf8(#[from] Utf8Error),
    #[error("longer than {} MiB", .0 >> 20)]
    TooLong(usize),
    #[error("it holds more than {0} values")]
    TooManyValues(usize),
    #[error("it is not JSON ({0})")]
    NotJson(serde_json::Error),
    #[error("not a known format: its fields are {0}")]
    UnknownFields(String),
    #[error("the field '{}' is unknown or has the wrong type", brief(.0))]
    BadField(String),
    #[error("{}", brief(&.0.to_string()))]
    BadLesson(serde_json::Error),
    #[error(transparent)]
    BadCode(crate::routine::UnstorableCode),
    #[error("step {0} has no source that is known")]
    UnknownSource(String),
    #[error(
        "{0} has a tool call or result in a shape that cannot be read, so the run is not imported; save its calls in \
         OpenAI's, Anthropic's, Gemini's or Bedrock's shape"
    )]
    UnreadCall(String),
    #[error("message {0} has no role")]
    NoRole(usize),
    #[error("{0}: {1}")]
    Aborted(&'static str, String),
    #[error("none of its {0} observations keeps a message or a tool call")]
    EmptyObservations(usize),
    #[error("none of its {0} spans has gen_ai attributes")]
    NoGenAiSpans(usize),
    #[error("its {0} spans keep no message and no tool call: was recording of content switched off?")]
    EmptySpans(usize),
    #[error("{0} has no is_solved: it ended at the first try, which the file does not keep")]
    Unsolved(String),
    #[error("{0} has no implementations")]
    NoImplementations(String),
    #[error("its case_label is '{0}', neither positive nor negative")]
    BadCaseLabel(String),
    #[error("{0}; the run is imported without a label")]
    BadLabel(TableError),
    #[error("cannot read its trial's {0}: {1}")]
    TrialFile(&'static str, io::Error),
}

impl From<&'static str> for ItemError {
    fn from(reason: &'static str) -> Self {
        Self::Invalid(reason)
    }
}

/// Why nothing is imported from a compressed file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error(transparent)]
    Open(io::Error),
    #[error("the archive is truncated, damaged or unsupported ({0}); nothing was imported from it: get a new copy")]
    Damaged(Box<dyn std::error::Error + Send + Sync>),
    #[error("it expands to more than the limit of {} MiB; unpack it first", .0 >> 20)]
    TooLarge(u64),
    #[error("it has more than {0} files; import it in parts")]
    TooManyFiles(usize),
    #[error("a file name in it is longer than {0} bytes")]
    LongName(usize),
}

/// What is wrong with the content of a label table.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TableError {
    #[error("its correction has {bytes} bytes, the limit is {limit}")]
    LongCorrection { bytes: usize, limit: usize },
    #[error("its expected answer has {bytes} bytes, the limit is {limit}")]
    LongExpected { bytes: usize, limit: usize },
    #[error("a row has more than {0} cells")]
    WideRow(usize),
    #[error("it is empty")]
    Empty,
    #[error("it is a workbook, an archive or other binary data; save it as CSV")]
    Binary,
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Csv(#[from] csv::Error),
    #[error(
        "it is not JSON, and no header row names an id column and a verdict column, such as instance_id,resolved \
         or id,expected"
    )]
    NoHeader,
    #[error("it has more cells than the header; quote values that contain the separator")]
    ExtraCells,
    #[error("not an object")]
    NotAnObject,
    #[error("no instance_id, task_id or id")]
    NoId,
    #[error("{0} holds something that is not an id")]
    BadId(&'static str),
    #[error("{} has no resolved, success, passed, reward or expected", brief(.0))]
    NoVerdict(String),
    #[error("neither true, false nor a number from 0 to 1: '{}'", brief(.0))]
    BadVerdict(String),
    #[error("{} has two different labels", brief(.0))]
    Conflict(String),
    #[error("{0} is {1}")]
    Column(&'static str, Box<Self>),
    #[error("{}: {}", brief(.0), .1)]
    At(String, Box<Self>),
}

impl TableError {
    /// Prefixes the row, line or key where the error occurred.
    pub(crate) fn at(self, place: impl Display) -> Self {
        Self::At(place.to_string(), Box::new(self))
    }
}
