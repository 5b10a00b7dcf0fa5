//! Finds a file's container and format from its content.

use super::{
    Detect, FileError, Format,
    error::{ItemError, Parsed},
    events, formats,
    input::{ImportFile, UNSUPPORTED},
    json::strip_bom,
    messages,
    split::{self, Piece, Splitter},
    value::Fields,
};
use folklore_store::run::one_line;
use serde_json::value::RawValue;
use std::{
    io::{self, BufRead, Read},
    iter,
};

/// How many items or lines are looked at to find the format: a broken first one must not hide the others.
const SNIFF_ITEMS: usize = 16;
/// Bytes looked at to tell text from binary, and the formats of text from each other.
const SNIFF_BYTES: usize = 64 * 1024;
/// Fields of a label row: an id, a verdict and a few figures.
const MAX_ROW_FIELDS: usize = 12;
/// Fields named in the message about an unknown format.
const SHOWN_FIELDS: usize = 8;

/// Fields that identify the files which harnesses write beside their runs.
const SIDE_FILES: [(&[&str], &str); 4] = [
    (&["trial_name", "n_total_trials", "jobs_dir", "job_name"], "Harbor settings or logs"),
    (&["cum_reward"], "a BrowserGym summary, which has no steps"),
    (&["agentType"], "a subagent's metadata"),
    (&["duration_api_ms"], "only a headless agent's answer; record its steps with --output-format stream-json"),
];

/// How items lie in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Container {
    /// One JSON value over many lines.
    Document,
    /// One array of items.
    Array,
    /// One item a line.
    Lines,
    /// A text that is no JSON.
    Text,
}

/// Detects the container from the first bytes and lines, and for plain text also the format.
pub(super) fn container(
    source: &mut dyn ImportFile,
    file: &str,
    is_forced_text: bool,
) -> Result<(Container, Option<&'static Format>), FileError> {
    let unreadable = |error| FileError::unreadable(file, error);
    let mut head = Vec::new();
    source.text().map_err(unreadable)?.take(SNIFF_BYTES as u64).read_to_end(&mut head).map_err(unreadable)?;
    if head.starts_with(b"PK\x03\x04") {
        return Err(FileError::Zip { file: file.to_owned() });
    }
    if let Some(kind) = UNSUPPORTED.iter().find(|kind| head.contains(&0) && (kind.has_magic)(&head)) {
        return Err(FileError::NotARunFile { file: file.to_owned(), what: kind.remedy.to_owned() });
    }
    if head.contains(&0) {
        return Err(FileError::Binary { file: file.to_owned() });
    }
    if let Err(error) = std::str::from_utf8(&head) {
        // The head may end inside a character; anything earlier is not UTF-8. Only a file that does not even start
        // like JSON is called binary: one bad byte inside an item spoils that item.
        let early = error.error_len().is_some();
        if early && !matches!(first_byte(&head), Some(b'[' | b'{')) {
            return Err(FileError::Binary { file: file.to_owned() });
        }
    }
    let first = match first_byte(&head) {
        Some(byte) => Some(byte),
        None => Splitter::new(source.text().map_err(unreadable)?).map_err(unreadable)?.1,
    };
    match first {
        None => return Err(FileError::Empty { file: file.to_owned() }),
        Some(_) if is_forced_text => return Ok((Container::Text, None)),
        Some(b'{') => {}
        // A list in a text may begin with a bracket, too.
        Some(first) => match text_format(&head) {
            Some(format) => return Ok((Container::Text, Some(format))),
            None if first == b'[' => return Ok((Container::Array, None)),
            None => {}
        },
    }
    // Objects one a line, or one object over many lines: in the second case no line that begins at its margin is an
    // object by itself with the field names of a run, unless the file is one line, and then both readings are the same.
    // A first line that is no object may still be one broken line among good ones.
    let mut input = source.text().map_err(unreadable)?;
    for at in 0..SNIFF_ITEMS {
        let Some(line) = split::next_line(&mut input).map_err(unreadable)? else { break };
        let line = strip_bom(line.as_deref().unwrap_or_default());
        let is_item = |fields: Fields<'_>| fields.0.len() > 2 || first != Some(b'{') && fields.any(&["type", "role"]);
        if Fields::parse(line).is_some_and(|fields| at == 0 || (line.starts_with(b"{") && is_item(fields))) {
            return Ok((Container::Lines, None));
        }
    }
    match first {
        Some(b'{') => Ok((Container::Document, None)),
        _ => Err(FileError::unknown(file, "it is not JSON")),
    }
}

/// The format of a text that is no JSON, from its first lines.
fn text_format(head: &[u8]) -> Option<&'static Format> {
    let head = String::from_utf8_lossy(head);
    formats().iter().find(|format| matches!(format.detect, Detect::Lines(detect) if detect(&head)))
}

/// The first byte that is not white space.
fn first_byte(head: &[u8]) -> Option<u8> {
    head.iter().copied().find(|byte| !byte.is_ascii_whitespace())
}

type Pieces<'a> = Box<dyn Iterator<Item = io::Result<Piece>> + 'a>;

/// The items of a JSON file.
pub(super) fn pieces<'a>(container: Container, mut input: impl BufRead + 'a) -> io::Result<Pieces<'a>> {
    if container == Container::Lines {
        return Ok(Box::new(iter::from_fn(move || split::next_line(&mut input).transpose())));
    }
    let (mut splitter, _) = Splitter::new(input)?;
    Ok(Box::new(iter::from_fn(move || splitter.next().transpose())))
}

/// Finds the format of the first item that has a known one.
pub(super) fn format(
    container: Container,
    source: &mut dyn ImportFile,
    file: &str,
) -> Result<&'static Format, FileError> {
    let unreadable = |error| FileError::unreadable(file, error);
    let pieces = pieces(container, source.text().map_err(unreadable)?).map_err(unreadable)?;
    let mut first_error = None;
    let mut has_header = false;
    for piece in pieces.take(SNIFF_ITEMS) {
        let found = match piece.map_err(unreadable)? {
            Ok(bytes) if container != Container::Lines => identify(&bytes),
            Ok(line) if strip_bom(&line).trim_ascii().is_empty() => continue,
            line => line.and_then(|line| identify(strip_bom(&line))),
        };
        match found {
            // Messages after a header of another shape are part of an event log.
            Ok(Identity::Format(format)) if format.name == messages::LIST.name && has_header => {
                return Ok(&events::FORMAT);
            }
            Ok(Identity::Format(format)) => return Ok(format),
            Ok(Identity::SideFile(what)) => {
                return Err(FileError::NotARunFile { file: file.into(), what: what.into() });
            }
            Err(error) => {
                has_header |= matches!(error, ItemError::UnknownFields(_));
                first_error.get_or_insert(error);
            }
        }
    }
    Err(FileError::unknown(file, one_line(&first_error.unwrap_or("it has no items".into()).to_string())))
}

/// What one item reveals about its file.
enum Identity {
    Format(&'static Format),
    /// A file of this description, which holds no runs.
    SideFile(&'static str),
}

fn identify(bytes: &[u8]) -> Parsed<Identity> {
    let Some(fields) = Fields::parse(bytes) else {
        serde_json::from_slice::<&RawValue>(bytes).map_err(ItemError::NotJson)?;
        return Err("its items are not objects".into());
    };
    // Strands keeps each message of a session in a file of its own, which would pass for a whole event log.
    if fields.all(&["message", "message_id", "redact_message"]) {
        return Ok(Identity::SideFile("one message of a Strands session; save json.dumps(agent.messages) instead"));
    }
    if let Some(format) = formats().iter().find(|it| matches!(it.detect, Detect::Fields(detect) if detect(&fields))) {
        Ok(Identity::Format(format))
    } else if let Some((_, what)) = SIDE_FILES.iter().find(|(marks, _)| fields.any(marks)) {
        Ok(Identity::SideFile(what))
    } else if is_label_table(&fields) {
        Ok(Identity::SideFile("a table of labels; give it to --outcomes"))
    } else if fields.0.is_empty() {
        Err("not a known format: its items are empty".into())
    } else {
        Err(ItemError::UnknownFields(fields.0.into_keys().take(SHOWN_FIELDS).collect::<Vec<_>>().join(", ")))
    }
}

/// Whether an item is a SWE-bench report, a platform's score, or a row with an id and a verdict but no steps.
fn is_label_table(fields: &Fields<'_>) -> bool {
    let mut nested = fields.0.values().filter_map(|row| Fields::parse(row.get().as_bytes()));
    let is_row = fields.any(&["instance_id", "task_id", "id"])
        && fields.any(&["resolved", "success", "is_success", "passed"])
        && fields.0.len() <= MAX_ROW_FIELDS;
    let is_score = fields.all(&["name", "value", "dataType"]) || fields.all(&["key", "run_id", "feedback_source"]);
    is_row
        || is_score
        || fields.any(&["resolved_ids"])
        || (fields.0.len() == 1 && nested.any(|row| row.any(&["resolved"])))
}
