//! Parses a file's items in order, applies labels, and passes results and skip reasons to the sink.

use super::{
    BankLesson, FileError, FileSummary, Format, Item, Read, ReadOptions, RunDetails, Sink, blobs, cursor,
    details::DetailedRun,
    detect::Container,
    error::Parsed,
    grading::{Graded, Grader},
    harbor::Trial,
    input::ImportFile,
    langfuse, langsmith, messages, mlflow,
    parts::{Assembler, Part, Parts},
    split::{self, Splitter},
    steps::UNNAMED_TOOL,
};
use crate::LineOrigin;
use crate::{
    ImportNotes, NoteKind,
    json::{repair_surrogates, strip_bom},
    usage::RunUsage,
};
use folklore_protocol::{Evidence, Lesson, LessonDraft};
use folklore_store::run::one_line;
use std::{
    borrow::Cow,
    fmt::Display,
    io::{self, BufRead},
    ops::ControlFlow,
};

/// The formats whose runs have named scores.
const SCORED_FORMATS: [&str; 4] =
    [langfuse::FORMAT.name, langsmith::FORMAT.name, mlflow::FORMAT.name, messages::ROWS.name];
/// The start of a file that is read beforehand, to find the scales of its scores.
const SURVEY_BYTES: u64 = 16 * 1024 * 1024;
const SURVEY_ITEMS: usize = 2_000;

/// Reads one file's items into the sink.
pub(super) struct Reader<'a> {
    file: &'a str,
    format: &'static Format,
    options: &'a ReadOptions<'a>,
    sink: &'a mut Sink<'a>,
    grader: Grader,
    notes: &'a mut ImportNotes,
    pub(super) trial: Option<Trial>,
    assembler: Option<Box<dyn Assembler>>,
    summary: FileSummary,
    /// Why the file itself, or its one document, gave nothing.
    reason: Option<String>,
    /// The sink wants no more.
    pub(super) stopped: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        file: &'a str,
        format: &'static Format,
        options: &'a ReadOptions<'a>,
        notes: &'a mut ImportNotes,
        sink: &'a mut Sink<'a>,
    ) -> Self {
        let assembler = match format.read {
            Read::Grouped(new) | Read::Text(new) => Some(new()),
            Read::Run(_) | Read::Metered(_) | Read::Several(_) => None,
        };
        let summary = FileSummary { format: format.name, runs: 0, lessons: 0, skipped: 0, labelled: 0 };
        Self {
            file,
            format,
            options,
            sink,
            grader: Grader::default(),
            notes,
            trial: None,
            assembler,
            summary,
            reason: None,
            stopped: false,
        }
    }

    /// Looks ahead, so that a score of 1 is not taken for a pass just because it comes before the first 5.
    pub(super) fn survey_scales(&mut self, container: Container, source: &mut dyn ImportFile) -> io::Result<()> {
        if !SCORED_FORMATS.contains(&self.format.name) {
            return Ok(());
        }
        let mut items = 0;
        let mut count = |_, _| {
            items += 1;
            if items < SURVEY_ITEMS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let options = ReadOptions::default();
        let mut notes = ImportNotes::default();
        let mut survey = Reader::new(self.file, self.format, &options, &mut notes, &mut count);
        survey.read(container, io::Read::take(source.text()?, SURVEY_BYTES))?;
        survey.flush();
        self.grader.scales = survey.grader.scales;
        Ok(())
    }

    pub(super) fn read<R: BufRead>(&mut self, container: Container, input: R) -> io::Result<()> {
        match (container, self.format.read) {
            (_, Read::Text(_)) | (Container::Lines | Container::Text, _) => self.lines(input),
            (Container::Array | Container::Document, _) => self.values(input),
        }
    }

    fn values<R: BufRead>(&mut self, input: R) -> io::Result<()> {
        let (mut splitter, first) = Splitter::new(input)?;
        let is_array = first == Some(b'[');
        let mut at = 0;
        while let Some(piece) = splitter.next()? {
            at += 1;
            let name = match (is_array, at) {
                (true, _) => format!("item {at}"),
                (false, 1) => String::new(),
                (false, _) => format!("document {at}"),
            };
            match piece {
                // Several documents one after another are several items; anything else behind a document is none.
                Ok(bytes) if at > 1 && !is_array && !bytes.starts_with(b"{") => {
                    self.skip(format!("text {at}"), "there is more text behind the document");
                    break;
                }
                Ok(bytes) => self.item(&bytes, &name),
                Err(reason) => self.skip(name, reason),
            }
            if self.stopped {
                break;
            }
        }
        Ok(())
    }

    fn lines<R: BufRead>(&mut self, mut input: R) -> io::Result<()> {
        let is_text = matches!(self.format.read, Read::Text(_));
        let mut at = 0;
        while let Some(line) = split::next_line(&mut input)? {
            at += 1;
            match line {
                Err(reason) => self.skip(format!("line {at}"), reason),
                // An empty line of a text may end a paragraph.
                Ok(line) if !is_text && strip_bom(&line).iter().all(u8::is_ascii_whitespace) => {}
                Ok(line) => self.item(strip_bom(&line), &format!("line {at}")),
            }
            if self.stopped {
                break;
            }
        }
        Ok(())
    }

    /// Finishes the open sessions and traces.
    fn flush(&mut self) {
        if !self.stopped
            && let Some(mut assembler) = self.assembler.take()
        {
            let mut parts = Parts::default();
            assembler.end(&mut parts);
            self.emit("", parts);
        }
    }

    /// Flushes open sessions and returns the totals.
    pub(super) fn end(mut self) -> Result<FileSummary, FileError> {
        self.flush();
        match self.reason {
            // What is wrong with the file as a whole is the file's error, not an item's.
            Some(reason) if self.summary.runs + self.summary.lessons == 0 => {
                Err(FileError::Broken { file: self.file.to_owned(), reason })
            }
            None if self.options.format.is_some() && !self.stopped && self.summary.is_empty() => {
                Err(FileError::NothingRead { file: self.file.to_owned(), format: self.format.name })
            }
            _ => Ok(self.summary),
        }
    }

    fn item(&mut self, bytes: &[u8], name: &str) {
        let (mut parts, mut read) = self.parts(bytes);
        if read.is_err()
            && let Cow::Owned(bytes) = repair_surrogates(bytes)
        {
            (parts, read) = self.parts(&bytes);
        }
        // An assembled run spans several items, so it has a name of its own.
        let own = if self.assembler.is_some() { "" } else { name };
        self.emit(own, parts);
        if let Err(reason) = read {
            self.skip(name.to_owned(), reason);
        }
    }

    fn parts(&mut self, bytes: &[u8]) -> (Parts, Parsed) {
        let mut parts = Parts::default();
        let read = match (self.format.read, &mut self.assembler) {
            (Read::Run(parse), _) => parse(bytes, self.file).map(|run| parts.run("", run)),
            (Read::Metered(parse), _) => {
                let mut usage = RunUsage::default();
                parse(bytes, self.file, &mut usage).map(|run| parts.metered("", run, usage))
            }
            (Read::Several(parse), _) => parse(bytes, self.file, &mut parts),
            (Read::Grouped(_) | Read::Text(_), Some(assembler)) => assembler.take(bytes, &mut parts),
            (Read::Grouped(_) | Read::Text(_), None) => Ok(()),
        };
        (parts, read)
    }

    pub(super) fn emit(&mut self, item: &str, parts: Parts) {
        for (part, made) in parts.0 {
            if self.stopped {
                return;
            }
            let name = match (item.is_empty(), part.is_empty()) {
                (false, false) => format!("{item}, {part}"),
                (true, false) => part,
                (_, true) => item.to_owned(),
            };
            let source = one_line(&[self.format.name, self.file, &name].join(" "));
            match made {
                Part::Skipped(reason) => self.skip(name, reason),
                Part::Respelled => self.notes.add_respelled(&source),
                Part::Run(run) => self.run((*run).into(), source),
                Part::Detailed(run) => self.run(*run, source),
                Part::Lesson(fields, evidence) => self.lesson(name, source, *fields, *evidence, LineOrigin::Other),
                Part::Line(fields, evidence, origin) => self.lesson(name, source, *fields, *evidence, origin),
            }
        }
    }

    fn lesson(&mut self, item: String, source: String, fields: LessonDraft, evidence: Evidence, origin: LineOrigin) {
        match Lesson::new(fields) {
            Err(error) => self.skip(item, error),
            Ok(lesson) => {
                self.summary.lessons += 1;
                let lesson = BankLesson { source, item, origin, fields: lesson.fields().clone(), evidence };
                self.send(Item::Lesson(Box::new(lesson)), RunDetails::default());
            }
        }
    }

    fn run(&mut self, mut read: DetailedRun, source: String) {
        let run = &mut read.run;
        run.source = source;
        blobs::elide(run);
        if let Some(trial) = &self.trial {
            trial.apply(run);
        }
        run.tidy();
        if run.task.is_empty() {
            self.notes.add(NoteKind::EmptyTask, "no user message or task field was found", &run.source);
        }
        for _ in run.steps.iter().filter(|step| step.action.starts_with(UNNAMED_TOOL)) {
            self.notes.add(NoteKind::UnreadCall, "the shape is unknown, so only the raw text is kept", &run.source);
        }
        if self.format.name == cursor::FORMAT.name {
            for _ in 0..cursor::calls_without_results(run) {
                self.notes.add(NoteKind::UnreadCall, cursor::NO_RESULTS, &run.source);
            }
        }
        let Graded { run, details, is_labelled } = self.grader.grade(read, self.options.outcomes, self.notes);
        if is_labelled {
            self.summary.labelled += 1;
        }
        self.summary.runs += 1;
        self.send(Item::Run(Box::new(run)), details);
    }

    fn skip(&mut self, item: String, reason: impl Display) {
        // Both may quote the file.
        let item = one_line(&item);
        let reason = one_line(&reason.to_string());
        if item.is_empty() {
            self.reason.get_or_insert(reason);
            return;
        }
        self.summary.skipped += 1;
        self.send(Item::Skipped { item, reason }, RunDetails::default());
    }

    fn send(&mut self, item: Item, details: RunDetails) {
        self.stopped |= (self.sink)(item, details).is_break();
    }
}
