//! Receipts and their texts on disk: numbered segments of JSON lines, of which the oldest are deleted.
//!
//! A segment has the texts of all its receipts, so deleting one leaves the others whole. Writes survive the end of
//! the process, but are not synced. An incomplete last line is overwritten.

mod erasure;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_config::private_files::{self as files, FileError};
use folklore_events::{FoundReceipt, Receipt};
use folklore_os::file::FileExt;
use folklore_protocol::LessonId;
use folklore_store::integrity;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

const EXTENSION: &str = ".jsonl";
/// The log's size limit is divided among this many segments.
const SEGMENTS: u64 = 16;
/// A segment is deleted this long after its last write.
const KEEP: Duration = Duration::from_secs(30 * 24 * 3600);
/// A segment of this age is closed, so that new receipts do not keep its old ones from expiring.
const CLOSE_AFTER: Duration = Duration::from_secs(24 * 3600);

pub(crate) struct ReceiptLog {
    dir: PathBuf,
    max_bytes: u64,
    /// Oldest first. They are read at the first use.
    segments: Mutex<Option<Vec<Segment>>>,
    /// Held between the search for a named run and the save of a new one, and taken before any other lock.
    pub joining: Mutex<()>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    Text {
        id: u64,
        lessons: Vec<LessonId>,
        /// Those of `lessons` that this node had only in a cache.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        cached: Vec<LessonId>,
        text: String,
    },
    Receipt {
        keys: Vec<u64>,
        receipt: Box<Receipt>,
    },
}

/// The place of a line in its segment.
#[derive(Clone, Copy)]
struct Span {
    offset: u32,
    bytes: u32,
}

/// A lesson that a text quotes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Quotation {
    pub lesson: LessonId,
    /// This node had it only in the cache of a query-only bank.
    pub was_cached: bool,
}

struct Segment {
    number: u64,
    path: PathBuf,
    /// The length of the complete lines.
    bytes: u64,
    receipts: HashMap<u64, Span>,
    texts: HashMap<u64, (Span, Vec<Quotation>)>,
    /// The distinct quotations of `texts`, so that a sweep without work need not visit each text.
    quotations: HashSet<Quotation>,
}

impl ReceiptLog {
    pub fn new(dir: PathBuf, max_bytes: u64) -> Self {
        Self { dir, max_bytes, segments: Mutex::default(), joining: Mutex::default() }
    }

    /// Stores a text with its `quotations` under `id`, unless the latest segment has it.
    pub fn keep_text(&self, id: u64, text: &str, quotations: &[Quotation]) -> Result<(), FileError> {
        let mut segments = self.segments()?;
        let (latest, _) = self.writable(&mut segments)?;
        if latest.texts.contains_key(&id) {
            return Ok(());
        }
        let lessons = quotations.iter().map(|it| it.lesson).collect();
        let cached = quotations.iter().filter(|it| it.was_cached).map(|it| it.lesson).collect();
        latest.append(Line::Text { id, lessons, cached, text: text.to_owned() })
    }

    pub fn save(&self, keys: Vec<u64>, receipt: Receipt) -> Result<(), FileError> {
        let mut segments = self.segments()?;
        let (latest, older) = self.writable(&mut segments)?;
        for added in &receipt.added {
            if !latest.texts.contains_key(&added.text)
                && let Some(line) = read_text(older, added.text)?
            {
                latest.append(line)?;
            }
        }
        latest.append(Line::Receipt { keys, receipt: Box::new(receipt) })
    }

    /// The latest receipt of the first key that has one.
    pub fn find(&self, keys: &[u64]) -> Result<Option<FoundReceipt>, FileError> {
        let segments = self.segments()?;
        for (position, key) in keys.iter().enumerate() {
            let place = segments.iter().rev().find_map(|segment| Some((segment, *segment.receipts.get(key)?)));
            let Some((segment, span)) = place else { continue };
            let Some(Line::Receipt { receipt, .. }) = segment.read(span)? else { continue };
            let mut texts = BTreeMap::new();
            for added in &receipt.added {
                if let Some(Line::Text { id, text, .. }) = read_text(&segments, added.text)? {
                    texts.insert(id, text);
                }
            }
            return Ok(Some(FoundReceipt { key: position, receipt: *receipt, texts }));
        }
        Ok(None)
    }

    /// Durably overwrites the texts that quote a lesson that `is_gone`, and deletes the segments that have expired.
    pub fn sweep(&self, is_gone: impl Fn(&Quotation) -> bool) -> Result<(), FileError> {
        let mut segments = self.segments()?;
        while segments.first().is_some_and(|oldest| oldest.idle() >= KEEP) {
            files::remove(&segments[0].path)?;
            segments.remove(0);
        }
        segments.iter_mut().try_for_each(|segment| segment.erase_texts(&is_gone))
    }

    fn segments(&self) -> Result<MappedMutexGuard<'_, Vec<Segment>>, FileError> {
        let mut segments = self.segments.lock();
        if segments.is_none() {
            let number = |name: &String| name.strip_suffix(EXTENSION)?.parse().ok();
            let mut numbers: Vec<u64> = files::list(&self.dir)?.iter().filter_map(number).collect();
            numbers.sort_unstable();
            *segments = Some(numbers.into_iter().map(|it| Segment::load(&self.dir, it)).collect::<Result<_, _>>()?);
        }
        Ok(MutexGuard::map(segments, Option::get_or_insert_default))
    }

    /// The segment that takes new lines, and the older ones. Begins a new one if that is due.
    fn writable<'a>(&self, segments: &'a mut Vec<Segment>) -> Result<(&'a mut Segment, &'a [Segment]), FileError> {
        // Offsets have 32 bits.
        let limit = (self.max_bytes / SEGMENTS).min(u64::from(u32::MAX / 2));
        if segments.last().is_none_or(|latest| latest.bytes >= limit || latest.age() >= CLOSE_AFTER) {
            let mut total: u64 = segments.iter().map(|segment| segment.bytes).sum();
            // The latest one stays, since the next receipt may need its texts.
            while segments.len() > 1 && total + limit > self.max_bytes {
                files::remove(&segments[0].path)?;
                total -= segments.remove(0).bytes;
            }
            segments.push(Segment::create(&self.dir, segments.last().map_or(0, |latest| latest.number + 1))?);
        }
        let older = segments.len() - 1;
        let (older, latest) = segments.split_at_mut(older);
        Ok((&mut latest[0], older))
    }
}

fn read_text(segments: &[Segment], id: u64) -> Result<Option<Line>, FileError> {
    let place = segments.iter().rev().find_map(|segment| Some((segment, segment.texts.get(&id)?.0)));
    place.map_or(Ok(None), |(segment, span)| segment.read(span))
}

impl Segment {
    fn empty(dir: &Path, number: u64) -> Self {
        let path = dir.join(format!("{number}{EXTENSION}"));
        Self { number, path, bytes: 0, receipts: HashMap::new(), texts: HashMap::new(), quotations: HashSet::new() }
    }

    fn create(dir: &Path, number: u64) -> Result<Self, FileError> {
        let segment = Self::empty(dir, number);
        files::at(&segment.path, || files::stage(&segment.path, &[])?.commit_unsynced())?;
        Ok(segment)
    }

    fn load(dir: &Path, number: u64) -> Result<Self, FileError> {
        let mut segment = Self::empty(dir, number);
        let content = files::at(&segment.path, || fs::read(&segment.path))?;
        for bytes in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let end = segment.bytes + bytes.len() as u64;
            if let Some(line) = integrity::decode_line(&segment.path, bytes) {
                segment.index(line, end);
            }
            segment.bytes = end;
        }
        Ok(segment)
    }

    /// A file system that has no time of creation gives the time since the last write.
    fn age(&self) -> Duration {
        let created = fs::metadata(&self.path).and_then(|file| file.created());
        created.ok().and_then(|time| time.elapsed().ok()).unwrap_or_else(|| self.idle())
    }

    fn idle(&self) -> Duration {
        fs::metadata(&self.path).map_or(KEEP, |file| files::age(&file))
    }

    fn append(&mut self, line: Line) -> Result<(), FileError> {
        let end = files::at(&self.path, || files::write_lines(&self.path, self.bytes, &[&line], false))?;
        self.index(line, end);
        self.bytes = end;
        Ok(())
    }

    /// Notes the line that follows the complete ones and stops at `end`.
    fn index(&mut self, line: Line, end: u64) {
        let span = Span { offset: self.bytes as u32, bytes: (end - self.bytes) as u32 };
        match line {
            Line::Text { id, lessons, cached, .. } => {
                let quotation = |lesson| Quotation { lesson, was_cached: cached.contains(&lesson) };
                let quotations = Vec::from_iter(lessons.into_iter().map(quotation));
                self.quotations.extend(&quotations);
                self.texts.insert(id, (span, quotations));
            }
            Line::Receipt { keys, .. } => self.receipts.extend(keys.into_iter().map(|key| (key, span))),
        }
    }

    /// `None` if the line is damaged, or the file is gone.
    fn read(&self, span: Span) -> Result<Option<Line>, FileError> {
        files::at(&self.path, || {
            let Some(file) = files::optional(fs::File::open(&self.path))? else { return Ok(None) };
            let mut bytes = vec![0; span.bytes as usize];
            file.read_exact_at(&mut bytes, span.offset.into())?;
            Ok(integrity::decode_line(&self.path, &bytes))
        })
    }

    fn erase_texts(&mut self, is_gone: &impl Fn(&Quotation) -> bool) -> Result<(), FileError> {
        let gone: HashSet<Quotation> = self.quotations.iter().copied().filter(is_gone).collect();
        if gone.is_empty() {
            return Ok(());
        }
        let doomed = self.texts.values().filter(|(_, quotations)| quotations.iter().any(|it| gone.contains(it)));
        let doomed: Vec<Span> = doomed.map(|(span, _)| *span).collect();
        self.erase_lines(&doomed)?;
        self.quotations.retain(|it| !gone.contains(it));
        Ok(())
    }

    /// Durably overwrites lines with spaces.
    fn erase_lines(&mut self, doomed: &[Span]) -> Result<(), FileError> {
        if doomed.is_empty() {
            return Ok(());
        }
        files::at(&self.path, || {
            let file = fs::File::options().write(true).open(&self.path)?;
            let written = file.metadata()?.modified()?;
            for span in doomed {
                // The line's end stays.
                file.write_all_at(&vec![b' '; span.bytes as usize - 1], span.offset.into())?;
            }
            file.set_modified(written)?;
            file.sync_data()
        })?;
        let offsets: HashSet<u32> = doomed.iter().map(|span| span.offset).collect();
        self.texts.retain(|_, (span, _)| !offsets.contains(&span.offset));
        self.receipts.retain(|_, span| !offsets.contains(&span.offset));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use folklore_events::AddedText;

    use super::*;

    const BRIEFING: u64 = 7;

    fn receipt(number: u64) -> Receipt {
        Receipt {
            number,
            added: vec![AddedText { at: 0, turn: 1, text: BRIEFING, leading: None }],
            ..Receipt::default()
        }
    }

    fn quotation() -> Quotation {
        Quotation { lesson: LessonId::of(b"a lesson"), was_cached: false }
    }

    fn number_and_texts(log: &ReceiptLog, keys: &[u64]) -> Option<(u64, Vec<String>)> {
        log.find(keys).unwrap().map(|found| (found.receipt.number, found.texts.into_values().collect()))
    }

    #[test]
    fn a_long_conversation_keeps_its_text_while_old_receipts_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let log = ReceiptLog::new(dir.path().into(), 16 * 1024);
        log.keep_text(BRIEFING, "Link with -lm.", &[quotation()]).unwrap();
        for number in 0..500 {
            log.save(vec![number], receipt(number)).unwrap();
        }
        let reopened = ReceiptLog::new(dir.path().into(), 16 * 1024);
        assert_eq!(number_and_texts(&reopened, &[0]), None);
        assert_eq!(number_and_texts(&reopened, &[0, 490, 499]), Some((490, vec!["Link with -lm.".into()])));
        let bytes: u64 = fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().metadata().unwrap().len()).sum();
        assert!(bytes < 18 * 1024, "{bytes}");
    }

    #[test]
    fn an_incomplete_line_costs_no_other_receipt() {
        let dir = tempfile::tempdir().unwrap();
        let open = || ReceiptLog::new(dir.path().into(), 1 << 20);
        open().save(vec![1], receipt(1)).unwrap();
        let path = dir.path().join("0.jsonl");
        fs::write(&path, fs::read_to_string(&path).unwrap() + r#"{"receipt":{"keys":[2],"rec"#).unwrap();
        open().save(vec![3], receipt(3)).unwrap();
        let log = open();
        assert_eq!([1, 2, 3].map(|key| log.find(&[key]).unwrap().is_some()), [true, false, true]);
    }

    #[test]
    fn a_forgotten_lesson_leaves_every_segment() {
        let dir = tempfile::tempdir().unwrap();
        let log = ReceiptLog::new(dir.path().into(), 16 * 1024);
        log.keep_text(BRIEFING, "Link with -lm.", &[quotation()]).unwrap();
        for number in 0..30 {
            log.save(vec![number], receipt(number)).unwrap();
        }
        log.sweep(|it| *it == quotation()).unwrap();
        let files: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().path()).collect();
        assert!(files.len() > 1 && files.iter().all(|file| !fs::read_to_string(file).unwrap().contains("-lm")));
        assert_eq!(number_and_texts(&ReceiptLog::new(dir.path().into(), 16 * 1024), &[29]), Some((29, Vec::new())));
    }
}
