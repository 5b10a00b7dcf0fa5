//! The output of a format's parser: runs, lessons and skipped parts.

use folklore_protocol::{
    Evidence, LessonDraft, LessonId, LessonKind, MAX_CONDITION_BYTES, MAX_TAG_BYTES, MAX_TITLE_BYTES, Outcome,
};
use folklore_store::run::{Run, Step, clean, one_line, shorten_unredacted};

use crate::{
    details::DetailedRun,
    dropped_characters,
    error::{ItemError, Parsed},
    usage::RunUsage,
};

/// What a lesson that came from another system's bank carries as `induced_by`: it was not drawn here.
pub const IMPORTED: &str = "imported";

/// A lesson of another system's bank.
#[derive(Debug, Clone)]
pub struct BankLesson {
    /// Format, file name and item, for people.
    pub source: String,
    /// Its place in the file, such as `line 3`.
    pub item: String,
    /// Whether it comes from an export of Folklore's own.
    pub origin: LineOrigin,
    /// What it says. It fits a lesson's limits.
    pub fields: LessonDraft,
    /// What the bank says it rests on; `induced_by` is [`IMPORTED`].
    pub evidence: Evidence,
}

/// What a lesson's line shows of an export by Folklore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineOrigin {
    /// Nothing.
    Other,
    /// It is as it was exported.
    Export,
    /// It has the fields that only an export writes, but no id.
    ExportWithoutId,
    /// It was exported with this id, and has been edited since.
    EditOf(LessonId),
}

/// One result of parsing an item.
pub(super) enum Part {
    Run(Box<Run>),
    Detailed(Box<DetailedRun>),
    Lesson(Box<LessonDraft>, Box<Evidence>),
    /// A lesson in Folklore's own format.
    Line(Box<LessonDraft>, Box<Evidence>, LineOrigin),
    Skipped(ItemError),
    /// Says that a lesson or a note file had invisible characters.
    Respelled,
}

/// The results, each with its name inside the item (`run 2`); an empty name is the item itself.
#[derive(Default)]
pub(super) struct Parts(pub(super) Vec<(String, Part)>);

impl Parts {
    pub(super) fn run(&mut self, name: impl Into<String>, run: Run) {
        self.0.push((name.into(), Part::Run(Box::new(run))));
    }

    pub(super) fn detailed(&mut self, name: impl Into<String>, run: DetailedRun) {
        self.0.push((name.into(), Part::Detailed(Box::new(run))));
    }

    /// A run, or the reason why it is skipped.
    pub(super) fn add(&mut self, name: impl Into<String>, run: Parsed<Run>) {
        match run {
            Ok(run) => self.run(name, run),
            Err(reason) => self.skip(name, reason),
        }
    }

    /// A run with what its file says about the calls of its model.
    pub(super) fn metered(&mut self, name: impl Into<String>, run: Run, usage: RunUsage) {
        if usage.is_empty() {
            return self.run(name, run);
        }
        let mut read = DetailedRun::from(run);
        read.details.usage = usage;
        self.detailed(name, read);
    }

    /// Like [`Self::add`], for a reader that also fills in the run's usage.
    pub(super) fn add_metered(&mut self, name: impl Into<String>, read: impl FnOnce(&mut RunUsage) -> Parsed<Run>) {
        let mut usage = RunUsage::default();
        match read(&mut usage) {
            Ok(run) => self.metered(name, run, usage),
            Err(reason) => self.skip(name, reason),
        }
    }

    pub(super) fn lesson(&mut self, name: impl Into<String>, lesson: RawLesson<'_>) {
        let name = name.into();
        self.check_spelling(&name, [lesson.title, lesson.applies_when, &lesson.content, lesson.task]);
        let (fields, evidence) = lesson.into_draft();
        self.0.push((name, Part::Lesson(Box::new(fields), Box::new(evidence))));
    }

    /// Notes whether the texts of one lesson or note file lose invisible characters.
    pub(super) fn check_spelling<'a>(&mut self, name: &str, texts: impl IntoIterator<Item = &'a str>) {
        if !dropped_characters(texts).is_empty() {
            self.0.push((name.to_owned(), Part::Respelled));
        }
    }

    pub(super) fn skip(&mut self, name: impl Into<String>, reason: impl Into<ItemError>) {
        self.0.push((name.into(), Part::Skipped(reason.into())));
    }
}

/// An unlabelled run whose task key is derived from its task.
pub(super) fn new_run(task: String, steps: Vec<Step>) -> Run {
    Run { task_key: Run::key_from_task(&task), task, steps, ..Run::default() }
}

/// Builds runs or lessons from several items: the lines of a session, the spans of a trace, the lines of a text.
pub(super) trait Assembler {
    /// Reads one item or line. An error skips only that one.
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed;
    /// Flushes what is still open at the end of the file.
    fn end(&mut self, parts: &mut Parts);
}

/// Another system's lesson, before it is fitted to the limits of a [`LessonDraft`].
pub(super) struct RawLesson<'a> {
    pub kind: LessonKind,
    /// May be truncated, because the content repeats it. If empty, it is taken from the content.
    pub title: &'a str,
    pub applies_when: &'a str,
    pub content: String,
    pub task: &'a str,
    pub domain: &'a str,
    pub tags: Vec<String>,
    /// The outcome of the source run, and its judge.
    pub outcome: Option<(Outcome, &'a str)>,
}

impl Default for RawLesson<'_> {
    fn default() -> Self {
        Self {
            kind: LessonKind::Strategy,
            title: "",
            applies_when: "",
            content: String::new(),
            task: "",
            domain: "",
            tags: Vec::new(),
            outcome: None,
        }
    }
}

impl RawLesson<'_> {
    pub(super) fn into_draft(self) -> (LessonDraft, Evidence) {
        let mut evidence = Evidence::told(IMPORTED);
        if let Some((outcome, judge)) = self.outcome {
            evidence.outcome = outcome;
            evidence.attempts = u32::from(outcome != Outcome::Unknown);
            evidence.judged_by = judge.to_owned();
        }
        let content = clean(&self.content).trim().to_owned();
        let title = one_line(self.title);
        let title = if title.is_empty() { one_line(informative_sentence(&content)) } else { title };
        let fields = LessonDraft {
            kind: self.kind,
            title: shorten_unredacted(&title, MAX_TITLE_BYTES),
            applies_when: shorten_unredacted(clean(self.applies_when).trim(), MAX_CONDITION_BYTES),
            not_when: String::new(),
            content,
            task: shorten_unredacted(clean(self.task).trim(), folklore_protocol::MAX_TASK_BYTES),
            domain: shorten_unredacted(&one_line(self.domain), folklore_protocol::MAX_DOMAIN_BYTES),
            tags: self.tags.iter().map(|tag| shorten_unredacted(&one_line(tag), MAX_TAG_BYTES)).collect(),
        };
        (fields, evidence.normalised())
    }
}

/// The first sentence that says more than "the attempt failed", which would give hundreds of reflections the same title.
fn informative_sentence(text: &str) -> &str {
    const FAILED: [&str; 20] = [
        "again",
        "attempt",
        "complete",
        "did",
        "failed",
        "i",
        "in",
        "it",
        "my",
        "not",
        "previous",
        "succeed",
        "successful",
        "task",
        "the",
        "this",
        "to",
        "trial",
        "unsuccessful",
        "was",
    ];
    let says_more = |sentence: &str| {
        let mut words = sentence.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
        words.any(|word| !FAILED.contains(&word.to_lowercase().as_str()))
    };
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let sentence = first_sentence(rest);
        if says_more(sentence) {
            return sentence;
        }
        rest = rest.get(sentence.len()..).unwrap_or_default().trim_start();
    }
    first_sentence(text)
}

/// A text up to the end of its first sentence, if it has one on its first line.
pub(super) fn first_sentence(text: &str) -> &str {
    let line = text.trim_start().lines().next().unwrap_or_default();
    match line.find(". ") {
        Some(end) if end > 10 => line.get(..=end).unwrap_or(line),
        _ => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reflection_is_called_by_what_it_learned_and_not_by_having_failed() {
        let told =
            "In this attempt, I was unsuccessful. The search for \"a, b\" found nothing. Next time, I will ask for a.";
        assert_eq!(informative_sentence(told), "The search for \"a, b\" found nothing.");
        assert_eq!(informative_sentence("  I failed.\nOpen the drawer first"), "Open the drawer first");
        assert_eq!(informative_sentence("Look into the fridge. It is cold."), "Look into the fridge.");
        for plain in ["I failed again.", "日本語のタスク", ""] {
            assert_eq!(informative_sentence(plain), plain);
        }
    }
}
