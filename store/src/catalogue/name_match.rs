//! Scores a lesson that has no error tag against a failed command, by the rare names and phrases that they share.
//!
//! The evidence is a sum in units of log-odds. What the error's message shares counts most, and the command and the
//! rest of the output count up to a limit. Chance is deducted, which grows with the lesson, the message and the bank.
//! The weights are a rounded logistic regression; `store/benches/recall/README.md` names its data.

mod words;

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock},
};

use folklore_fixes::{Cause, CauseKind, ErrorSignature};
use folklore_protocol::{LessonDraft, canonical::shorten};
use regex::Regex;

use self::words::{KNOWN, Word, Words, split};
use super::error_match::{ERROR_CODE, ErrorMatcher};
use crate::{
    memo::Memo,
    run::clean,
    search::{
        embed::{BuiltinEmbedder, Embedder},
        index::lexical::{Corpus, LexicalIndex, LexicalQuery},
    },
};

/// The evidence that explicit recall needs, and that automatic injection needs.
pub(super) const THRESHOLD: f32 = 5.4;
pub(super) const STRICT_THRESHOLD: f32 = 5.9;

/// The evidence for each unit of weight that a lesson shares with the message, in words and in pairs of words.
const MESSAGE_WORD: f32 = 2.45;
const MESSAGE_PAIR: f32 = 1.55;
/// The evidence for each unit of weight that a lesson shares with the command, and with the rest of the output.
const COMMAND_WORD: f32 = 1.2;
const CONTEXT_WORD: f32 = 1.1;
const CONTEXT_PAIR: f32 = 0.7;
/// The most evidence from the command and the rest of the output. A command fails in many ways, so it is never enough.
const MAX_AROUND: f32 = 3.5;
/// The most weight of the message's pairs that counts.
const MAX_PAIRS: f32 = 3.0;
/// The evidence for naming the lint rule or error code, for naming the subject, and for quoting a whole clause.
const LABEL: f32 = 4.9;
const SUBJECT: f32 = 2.3;
const CLAUSE: f32 = 3.0;
/// The evidence for naming the very thing that is missing. That counts in full for any but a common word.
const MISSING_SUBJECT: f32 = 4.5;
/// A shorter clause counts in proportion.
const CLAUSE_WORDS: f32 = 4.0;
/// The evidence for each unit of cosine between the message and the lesson.
const COSINE: f32 = 3.9;
/// Chance grows by these factors with the logarithm of a lesson's distinct words, a message's weight and a bank's size,
/// each beyond its base.
const LESSON_CHANCE: (f32, f32) = (2.6, 17.0);
const MESSAGE_CHANCE: (f32, f32) = (3.5, 5.0);
const BANK_CHANCE: (f32, f32) = (0.3, 10.0);
/// A rare lint rule or error code is no coincidence, however long the lesson or large the bank.
const MAX_LABELLED_CHANCE: f32 = 2.0;
/// The heading of a longer lesson is also compared alone. That second try adds this much chance.
const SHORT_LESSON_BYTES: usize = 400;
const HEADING_CHANCE: f32 = 0.7;
/// The share of their weight that words keep between two texts that are not English, where the prior finds all rare.
const FOREIGN_SHARE: f32 = 0.4;
/// Virtual lessons that keep a word of a few lessons rare in a small bank.
const PRIOR_LESSONS: f32 = 50.0;

/// The bytes that are read of a command, a line, each end of the output, and a lesson.
const COMMAND_BYTES: usize = 300;
const LINE_BYTES: usize = 500;
const CONTEXT_BYTES: usize = 2_000;
const LESSON_BYTES: usize = 4_000;
/// The findings of one lint rule that stand for it.
const RULE_LINES: usize = 2;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// A source location says where an error is, not what it is. Any lesson about that code has the same file names.
static LOCATION: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"\S+\.[0-9A-Za-z]+[:(][0-9][0-9:,)]*|File "[^"\n]*", line [0-9]+"#));
static DIRECTORY: LazyLock<Regex> = LazyLock::new(|| pattern(r#"[^\s'"`]*[/\\]"#));
static QUOTED: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(?-u:\B)['"`‘]([^\s'"`’]+)['"`’](?-u:\B)"#));
static CLAUSE_END: LazyLock<Regex> = LazyLock::new(|| pattern(r"[:;.] |\n"));
/// Where a message has its subject, if not in quotes. The first that matches applies.
static SUBJECTS: LazyLock<[Regex; 5]> = LazyLock::new(|| {
    [
        r"not found: (\S+)$",
        r"(\S+): (?:command not found|not found|No such file)",
        r": (\S+)$",
        r"(?-u:\b)([A-Z]+_[A-Z_]+)(?-u:\b)",
        r"sh[:：] ?(?:[^:：]*[0-9][:：] ?)?([^\s:：]+)[:：]",
    ]
    .map(pattern)
});
/// A message that is the same for whatever is missing.
static MISSING: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i-u)not (found|defined|set|recognized)|no such file|no module|(not|n't) (find|resolve|locate)|unresolved",
        r"|undefined|is required|(unknown|unrecognized|invalid|illegal) (flag|option|command|argument)",
    ))
});
/// rustc names a denied lint only in a note.
static DENIED_LINT: LazyLock<Regex> = LazyLock::new(|| pattern(r"#!?\[(?:deny|forbid)\((?:[a-z]+::)?([a-z_]+)\)\]"));

/// The lessons that were compared last, by the hash of their text. Each failure of a conversation meets the same ones.
static NOTES: LazyLock<Memo<blake3::Hash, Arc<Note>>> = LazyLock::new(|| Memo::new(256));

/// Compares one failed command and its output with lessons that are written in prose.
///
/// It holds the weighted words and vectors of causes that the caller has found. It does not look for errors itself.
/// `Failure` is another name for this type.
#[derive(Debug, Clone)]
pub struct NameMatcher {
    findings: Vec<Finding>,
    /// The command and the ends of the output.
    surroundings: String,
    /// The terms of all of these.
    terms: LexicalQuery,
}

/// One cause of a failure.
#[derive(Debug, Clone)]
struct Finding {
    cause: Cause,
    message: String,
    vector: Option<Vec<f32>>,
    words: Words,
    /// The words of the command that the message lacks, and the remaining ones of the output.
    command: Words,
    context: Words,
    /// The lint rule or the error codes.
    labels: Vec<Vec<Word>>,
    code: Option<String>,
    /// The forms of the program, module, file or flag that the message is about.
    subjects: Vec<Vec<Word>>,
    /// Whether the message says nothing but that its subject is missing.
    needs_subject: bool,
    clauses: Vec<Vec<Word>>,
}

/// One text of a lesson.
struct Note {
    text: String,
    words: Words,
    vector: Option<Vec<f32>>,
    chance: f32,
}

/// How many lessons have each term of a [`NameMatcher`]. The default knows no bank.
#[derive(Default)]
pub(super) struct Frequencies<'a> {
    by_term: HashMap<&'a str, usize>,
    lessons: usize,
}

impl NameMatcher {
    /// `command` may be empty.
    pub fn new(command: &str, output: &str, causes: &[Cause]) -> Self {
        let command = shorten(command, COMMAND_BYTES);
        let output = clean(output);
        let end = (output.len().saturating_sub(CONTEXT_BYTES).max(CONTEXT_BYTES)..output.len())
            .find_map(|at| output.get(at..));
        let context = format!("{}\n{}", shorten(&output, CONTEXT_BYTES), end.unwrap_or_default());
        let context = LOCATION.replace_all(&context, "");
        let around = [Words::new(&command), Words::new(&context)];
        let mut findings: Vec<_> = causes.iter().map(|cause| Finding::new(cause, &output, &around)).collect();
        if let Some((first, lint)) = findings.first_mut().zip(DENIED_LINT.captures(&context)) {
            first.labels.push(split(&lint[1]));
        }
        let surroundings = format!("{command}\n{context}");
        let messages = findings.iter().map(|it| it.message.as_str());
        let terms = LexicalQuery::new(&messages.chain([surroundings.as_str()]).collect::<Vec<_>>().join("\n"));
        Self { findings, surroundings, terms }
    }

    /// The cause that has most in common with `lesson`, however little that is.
    pub fn closest_cause(&self, lesson: &LessonDraft) -> Option<&Cause> {
        match &self.findings[..] {
            [only] => Some(&only.cause),
            _ => self.best(lesson, false, &Frequencies::default()).map(|(_, cause)| cause),
        }
    }

    /// Whether `lesson` is about this failure clearly enough to be injected for it, if it were a bank's only one.
    pub fn is_described_by(&self, lesson: &LessonDraft) -> bool {
        self.evidence(lesson, false, &Frequencies::default()) >= STRICT_THRESHOLD
    }

    /// The texts whose rarest terms select the candidates.
    pub(super) fn probes(&self) -> impl Iterator<Item = &str> {
        self.findings.iter().map(|finding| finding.message.as_str()).chain([self.surroundings.as_str()])
    }

    /// `remote_lessons` is the size of the banks that other nodes searched.
    pub(super) fn frequencies(&self, index: &LexicalIndex, remote_lessons: usize) -> Frequencies<'_> {
        let counted = index.statistics(&self.terms, Corpus::All);
        let by_term = self.terms.terms().iter().map(String::as_str).zip(counted.frequencies).collect();
        Frequencies { by_term, lessons: counted.documents + remote_lessons }
    }

    /// For a lesson `extracted` from a run only the title counts, as for [`ErrorMatcher::is_described_by`].
    pub(super) fn evidence(&self, lesson: &LessonDraft, extracted: bool, bank: &Frequencies<'_>) -> f32 {
        let is_about_it = |(evidence, cause): &(f32, &Cause)| {
            *evidence >= THRESHOLD
                && ErrorSignature::of(&cause.line)
                    .is_none_or(|error| !ErrorMatcher::new(&error).has_other_error(lesson))
        };
        self.best(lesson, extracted, bank).filter(is_about_it).map_or(0.0, |(evidence, _)| evidence)
    }

    fn best(&self, lesson: &LessonDraft, extracted: bool, bank: &Frequencies<'_>) -> Option<(f32, &Cause)> {
        let LessonDraft { title, applies_when, task, content, .. } = lesson;
        let mut notes = Vec::new();
        if !extracted {
            notes.push(Note::of(&[content, applies_when, title, task], 0.0));
        }
        if extracted || content.len() > SHORT_LESSON_BYTES {
            notes.push(Note::of(&[title, applies_when, task][..if extracted { 1 } else { 3 }], HEADING_CHANCE));
        }
        let pairs = self.findings.iter().flat_map(|finding| notes.iter().map(move |note| (finding, note)));
        let scored = pairs.map(|(finding, note)| (finding.evidence(note, bank), &finding.cause));
        scored.reduce(|best, next| if next.0 > best.0 { next } else { best })
    }
}

impl Finding {
    fn new(cause: &Cause, output: &str, [command, context]: &[Words; 2]) -> Self {
        let is_rule = cause.kind == CauseKind::LintRule;
        let cites_rule = |line: &&str| is_rule && line.contains(&cause.line);
        let mut lines: Vec<&str> = output.lines().filter(cites_rule).take(RULE_LINES).collect();
        if lines.is_empty() {
            lines.push(&cause.line);
        }
        let lines: Vec<_> = lines.into_iter().map(|line| shorten(line, LINE_BYTES)).collect();
        let message = LOCATION.replace_all(&lines.join("\n"), "").trim().to_owned();
        let labels =
            if is_rule { vec![&*cause.line] } else { ERROR_CODE.find_iter(&message).map(|it| it.as_str()).collect() };
        let subject =
            [&*QUOTED].into_iter().chain(&*SUBJECTS).find_map(|it| Some(it.captures(&message)?.get(1)?.as_str()));
        // A path stands for its file, and a package's for the package.
        let forms = subject.filter(|subject| subject.len() > 1 && !is_rule).into_iter().flat_map(|subject| {
            [subject.rsplit('/').next(), subject.split('/').next()].into_iter().flatten().chain([subject])
        });
        let subjects: Vec<_> = forms.map(split).filter(|words| !words.is_empty()).collect();
        let clauses = CLAUSE_END.split(&QUOTED.replace_all(&message, "")).map(split).collect::<Vec<_>>();
        let words = Words::new(&DIRECTORY.replace_all(&message, ""));
        let is_missing = MISSING.is_match(&message) || SUBJECTS[4].is_match(&message) && !words.is_english();
        Self {
            cause: cause.clone(),
            vector: embed(&message),
            command: command.clone().without(&words),
            context: context.clone().without(&words).without(command),
            code: labels.first().filter(|label| ERROR_CODE.is_match(label)).map(|code| (*code).to_owned()),
            labels: labels.into_iter().map(split).collect(),
            needs_subject: !subjects.is_empty() && cause.general.is_none() && is_missing,
            clauses: clauses.into_iter().filter(|it| it.len() > 1 && it.iter().any(|word| word.weight > 0.0)).collect(),
            subjects,
            words,
            message,
        }
    }

    fn evidence(&self, note: &Note, bank: &Frequencies<'_>) -> f32 {
        let named = |names: &[Vec<Word>], weight: &dyn Fn(&Word) -> f32| {
            let shared = names.iter().filter(|name| note.words.has(name));
            shared.map(|name| name.iter().map(weight).sum::<f32>().min(1.0)).fold(0.0, f32::max)
        };
        // A bank may have many lessons about one rule.
        let label = named(&self.labels, &|word| word.weight).powi(2);
        let subject = named(&self.subjects, &|word| word.weight * bank.rarity(&word.term));
        if label == 0.0 && self.has_other_code(note) {
            return 0.0;
        }
        let words = |of: &Words| -> f32 {
            let shared = of.weights.iter().filter(|(term, _)| note.words.weights.contains_key(*term));
            shared.map(|(term, weight)| weight * bank.rarity(term)).sum()
        };
        let pairs = |of: &Words, identifier: f32| -> f32 {
            let weight = |(terms, ours): (&(String, String), &words::Pair)| {
                let weight =
                    if note.words.pairs.get(terms)?.is_joined && ours.is_joined { identifier } else { ours.weight };
                Some(weight * bank.rarity(&terms.0).max(bank.rarity(&terms.1)))
            };
            of.pairs.iter().filter_map(weight).sum()
        };
        let around = COMMAND_WORD * words(&self.command)
            + CONTEXT_WORD * words(&self.context)
            + CONTEXT_PAIR * pairs(&self.context, 1.0);
        let cosine: f32 = note.vector.iter().flatten().zip(self.vector.iter().flatten()).map(|(a, b)| a * b).sum();
        let mut shared = around.min(MAX_AROUND) + COSINE * cosine;
        if subject > 0.0 || !self.needs_subject {
            let clause = self.clauses.iter().filter(|it| note.words.has(it)).map(Vec::len).max().unwrap_or(0);
            // The parts of an identifier have counted as words.
            shared += MESSAGE_WORD * words(&self.words)
                + MESSAGE_PAIR * pairs(&self.words, 0.0).min(MAX_PAIRS)
                + CLAUSE * (clause as f32 / CLAUSE_WORDS).min(1.0);
        }
        let share = if self.words.is_english() || note.words.is_english() || label > 0.0 { 1.0 } else { FOREIGN_SHARE };
        let chance = note.chance
            + growth(MESSAGE_CHANCE, self.words.weights.values().sum())
            + growth(BANK_CHANCE, bank.lessons as f32);
        let chance = if label >= 1.0 { chance.min(MAX_LABELLED_CHANCE) } else { chance };
        let subject = if self.needs_subject { MISSING_SUBJECT * (subject / KNOWN).min(1.0) } else { SUBJECT * subject };
        LABEL * label + subject + share * shared - chance
    }

    /// Whether the lesson has a code of the same series as this error's.
    fn has_other_code(&self, note: &Note) -> bool {
        let is_sibling =
            |code: &String| ERROR_CODE.find_iter(&note.text).any(|it| it.as_str().get(..1) == code.get(..1));
        self.code.as_ref().is_some_and(is_sibling)
    }
}

impl Note {
    /// A title or task often repeats the start of the content, which must not count as more text.
    fn of(fields: &[&String], chance: f32) -> Arc<Self> {
        let mut text = String::new();
        for field in fields {
            if !text.contains(field.trim_end_matches(['…', '.'])) {
                text.extend([field, "\n"]);
            }
        }
        let text = shorten(&text, LESSON_BYTES);
        let key = blake3::Hasher::new().update(&chance.to_le_bytes()).update(text.as_bytes()).finalize();
        NOTES.get_or_compute(key, || {
            let words = Words::new(&text);
            let chance = chance + growth(LESSON_CHANCE, words.weights.len() as f32);
            Arc::new(Self { chance, vector: embed(&text), words, text })
        })
    }
}

impl Frequencies<'_> {
    /// 1 for a term of one lesson, down to about 0 for a term of all lessons of a large bank.
    fn rarity(&self, term: &str) -> f32 {
        let lessons = self.by_term.get(term).map_or(1, |count| (*count).max(1));
        (1.0 - (lessons as f32).ln() / (self.lessons as f32 + PRIOR_LESSONS).ln()).max(0.0)
    }
}

fn growth((factor, base): (f32, f32), size: f32) -> f32 {
    factor * (size / base).max(1.0).ln()
}

fn embed(text: &str) -> Option<Vec<f32>> {
    BuiltinEmbedder::new().embed(&[text]).ok()?.pop()?
}
