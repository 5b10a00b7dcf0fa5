//! Checks a reflection's answer against its input. A problem is worded as an objection for the model.

use std::{collections::BTreeMap, sync::LazyLock};

use folklore_formats::brief;
use folklore_model_jobs::{QUOTE, Voice, answer, shortened};
use folklore_models::chat::Prompt;
use folklore_privacy::{WordJudgement, placeholder};
use folklore_protocol::{
    MAX_CONTENT_BYTES, MAX_TITLE_BYTES,
    canonical::{shorten, single_spaced},
};
use folklore_recall::triggers::reflected_phrases;
use folklore_run_log::Inquiry;
use folklore_scope::{Os, PathPattern, StatedScope, split_patterns};
use regex::Regex;
use serde::Deserialize;
use serde_json::Value;

use super::{
    AnswerForm, KnownLesson, LessonShape, MASK, MAX_PASSAGE_CHARS, Note, NoteKind, Operation, REPORT_LISTS, Reflection,
    Replaceable,
    findings::{Accepted, Findings, StatedFindings},
};
use crate::input::JobInput;

/// The letters and digits without which a quotation proves nothing.
const MIN_QUOTE_CHARS: usize = 6;

/// So many patterns of any allowed length fit a lesson.
const MAX_PATHS: usize = 4;
/// The operations beyond the limit that are counted as lost. Each costs a write.
const MAX_COUNTED_EXCESS: usize = 16;

const INHERITED: &str = "that lesson is production's: add a lesson that says what holds in this environment instead";
const ONLY_MERGE: &str = "only merge: name further lessons under \"merges\"";
pub(crate) const NOT_DISPUTABLE: &str = "dispute only a single lesson that has replaced this site's version";
pub(crate) const NOT_RETIRABLE: &str = "that lesson cannot be retired here: replace it with what holds now";

/// A mode's limits and checks.
pub(crate) trait Checks: Sync {
    fn form(&self, input: &JobInput) -> AnswerForm;

    /// Decides what a change amounts to. Its quote and the lessons that it names are valid.
    fn operation(&self, checker: &Checker<'_>, change: &Change<'_>) -> Result<Operation, String>;

    /// Checks the valid operations of an answer together.
    fn review(&self, _reflection: &Reflection, _checked: &mut Checked) {}
}

/// An operation that adds, replaces or retires.
pub(crate) struct Change<'a> {
    pub action: Action,
    /// The operation as the model wrote it.
    pub value: &'a Value,
    /// Who said the words that it quotes.
    pub voices: Vec<Voice>,
    /// The existing lessons that it names.
    pub old: Vec<&'a KnownLesson>,
}

/// The usable operations of an answer, and what is wrong with the others.
#[derive(Debug, Default)]
pub(crate) struct Checked {
    pub operations: Vec<Operation>,
    /// Apart from the others, because it does not make up for operations that are all invalid.
    pub report: Option<Operation>,
    pub problems: Vec<String>,
    /// An [`Operation::Invalid`] for each lesson that is lost.
    lost: Vec<Operation>,
    /// Whether a refused operation rests on what is said only once: a decision, or a correction.
    pub loses_statement: bool,
    /// Whether the answer has reached the limit on operations.
    pub is_full: bool,
    pub judgement: WordJudgement,
    pub findings: Findings,
}

impl Checked {
    pub fn is_usable(&self) -> bool {
        self.problems.is_empty() || !self.operations.is_empty()
    }

    /// All that is to be committed.
    pub fn into_operations(self) -> Vec<Operation> {
        self.operations.into_iter().chain(self.report).chain(self.lost).collect()
    }

    /// Takes the model's second answer instead. A refused lesson that it has given up stays counted as lost.
    pub fn replace_by(&mut self, mut second: Self) {
        let retried = (second.operations.len() + second.lost.len()).saturating_sub(self.operations.len());
        second.is_full |= self.is_full;
        second.lost.extend(self.lost.drain(..).skip(retried));
        *self = second;
    }

    /// Adds what another answer of the same call says about words. A model seldom repeats its lists in full.
    pub fn add_judgement(&mut self, other: &WordJudgement) {
        self.judgement.extend(other);
        for operation in &mut self.operations {
            if let Operation::Write(note) = operation {
                note.judgement.extend(other);
            }
        }
    }

    /// Takes back the valid operation at `position`. The model gets an objection.
    pub fn refuse(&mut self, position: usize) {
        if let Operation::Write(note) = self.operations.remove(position) {
            self.lost.push(Operation::Invalid(note.text));
        }
        self.loses_statement = true;
    }

    fn lose(&mut self, operation: &Value) {
        if operation["action"] != "confirm" {
            self.lost.push(Operation::Invalid(operation.to_string()));
        }
    }
}

#[derive(Deserialize)]
struct RawAnswer {
    operations: Vec<Value>,
    #[serde(flatten)]
    lists: BTreeMap<String, Value>,
}

/// What every operation has.
#[derive(Deserialize)]
struct Head {
    quote: Option<String>,
    action: Action,
    id: Option<String>,
    merges: Option<Vec<String>>,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    Add,
    Confirm,
    #[serde(alias = "merge")]
    Replace,
    Retire,
    Dispute,
}

#[derive(Deserialize)]
struct Written {
    kind: NoteKind,
    text: String,
    title: Option<String>,
    #[serde(default)]
    runs: Value,
    when: Option<Vec<String>>,
    task: Option<String>,
    always: Option<bool>,
    temporary: Option<bool>,
    risky: Option<bool>,
    safety: Option<bool>,
    personal: Option<bool>,
    paths: Option<Vec<String>>,
    os: Option<String>,
    team: Option<bool>,
}

pub(crate) struct Checker<'a> {
    pub reflection: &'a Reflection,
    /// The conversation as the model saw it, in [`masked_line`] form.
    texts: Vec<(Voice, String)>,
    pub judgement: WordJudgement,
}

impl Reflection {
    pub(crate) fn check(&self, answer: &str) -> Checked {
        let RawAnswer { operations, lists } = match answer::read(answer, "operations") {
            Ok(answer) => answer,
            Err(problem) => {
                let lost = vec![Operation::Invalid(answer.to_owned())];
                return Checked { problems: vec![problem], lost, ..Checked::default() };
            }
        };
        let sent = |text: &str| Prompt { system: String::new(), user: text.to_owned() }.outgoing().user;
        let corrections = self.input.corrections().flat_map(|it| it.texts()).map(|text| (Voice::Grader, text));
        let texts = self
            .input
            .transcripts()
            .flat_map(|transcript| transcript.texts())
            .chain(corrections)
            // A reason may be quoted, but unlike a correction it lays down no rule.
            .chain(self.input.shown_reason().map(|reason| (Voice::Output, reason)))
            .chain(self.input.job.others.iter().map(|other| (Voice::Output, other.grade.reason.as_str())))
            .chain(self.quotable_lessons().map(|text| (Voice::Grader, text)))
            .map(|(voice, text)| (voice, masked_line(&sent(text))));
        let judgement = WordJudgement::new(&strings(&lists, "names"), &strings(&lists, "terms"));
        let checker = Checker { reflection: self, texts: texts.collect(), judgement: judgement.clone() };
        let mut checked = Checked { report: checker.report(&lists), judgement, ..Checked::default() };
        checked.is_full = operations.len() >= self.max_operations();
        let findings = StatedFindings::read(self, &lists);
        let mut accepted = Vec::new();
        for (value, number) in operations.iter().take(self.max_operations()).zip(1..) {
            match checker.operation(value, findings.answers_complaint(number)) {
                // A verdict confirms nothing, and that is not worth a second call.
                Ok(Operation::Confirm(_)) if self.input.source.inquiry.is_some() => {}
                // Neither does the assistant's repetition of a lesson.
                Ok(Operation::Confirm(_)) if checker.quotes_only_assistant(value) => {}
                // Nor does a run of another environment than the lesson's.
                Ok(Operation::Confirm(id)) if self.known.iter().any(|it| it.id == id && it.is_inherited) => {}
                Ok(operation) if checked.operations.iter().any(|earlier| overlap(earlier, &operation)) => {
                    checked.problems.push(format!("operation {number}: an earlier one is about the same lesson"));
                    checked.lose(value);
                }
                Ok(operation) => {
                    accepted.push(Accepted { number, value });
                    checked.operations.push(operation);
                }
                Err(problem) => {
                    checked.problems.push(format!("operation {number}: {problem}"));
                    checked.lose(value);
                    checked.loses_statement |= value["kind"] == "decision"
                        || self.input.grade.correction.is_some()
                        || self.form().objects_to_every_refusal;
                }
            }
        }
        for value in operations.iter().skip(self.max_operations()).take(MAX_COUNTED_EXCESS) {
            checked.lose(value);
        }
        checked.findings = findings.link(&accepted, &mut checked.operations);
        self.checks.review(self, &mut checked);
        checked
    }

    /// A site may have none of the runs behind the rules that it merges.
    fn quotable_lessons(&self) -> impl Iterator<Item = &str> {
        let known = if self.input.source.is_merge() { &self.known[..] } else { &[] };
        let descriptions = known.iter().filter_map(|known| known.routine.as_ref()).map(|it| it.description.as_str());
        known.iter().map(|known| known.content.as_str()).chain(descriptions)
    }
}

/// Whether an operation, as the model wrote it, adds or replaces a routine.
pub(crate) fn writes_routine(operation: &Value) -> bool {
    operation["kind"] == "routine" && operation["action"] != "retire" && operation["action"] != "confirm"
}

/// The strings in one of an answer's lists. A model without a schema may give a single string, or numbers.
fn strings(lists: &BTreeMap<String, Value>, name: &str) -> Vec<String> {
    let text = |item: &Value| item.as_str().map(String::from).or(item.as_number().map(ToString::to_string));
    match lists.get(name) {
        Some(Value::Array(items)) => items.iter().filter_map(text).collect(),
        Some(Value::String(item)) => vec![item.clone()],
        _ => Vec::new(),
    }
}

/// The valid patterns whose fixed text occurs in the lower-case `conversation`. An invented path would hide the lesson.
fn shown_paths(patterns: &[String], conversation: &str) -> Vec<String> {
    let valid = patterns.iter().flat_map(|it| split_patterns(it)).filter_map(|it| PathPattern::parse(it).ok());
    let shown = valid.filter(|pattern| conversation.contains(&pattern.required_text().to_lowercase()));
    shown.take(MAX_PATHS).map(|pattern| pattern.as_str().to_owned()).collect()
}

impl Checker<'_> {
    fn operation(&self, value: &Value, answers_complaint: bool) -> Result<Operation, String> {
        let input = &self.reflection.input;
        let Head { quote, action, id, merges } = Head::deserialize(value).map_err(|error| error.to_string())?;
        // A routine is tried instead.
        let is_routine = input.job.keeps_routines && writes_routine(value);
        let mut voices = if is_routine { Vec::new() } else { self.voices_of(&quote.ok_or("missing field `quote`")?)? };
        if answers_complaint {
            // The user's request is then a fact about the run, like a result.
            voices.iter_mut().filter(|voice| **voice == Voice::User).for_each(|voice| *voice = Voice::Output);
        }
        let mut labels = match action {
            Action::Confirm => return Ok(Operation::Confirm(self.known(id)?.id)),
            Action::Add => Vec::new(),
            Action::Replace | Action::Retire | Action::Dispute => vec![id.unwrap_or_default()],
        };
        if self.reflection.form().has_field("merges") && action != Action::Retire {
            labels.extend(merges.into_iter().flatten().filter(|label| !label.is_empty()));
        }
        let old = self.replaceable(labels, &voices)?;
        match (&input.source.inquiry, &old[..]) {
            (Some(Inquiry::Revision { .. }), []) => Err("only replace the lesson marked (to revise)".into()),
            (Some(Inquiry::Verification { .. }), []) => Err("only replace a lesson marked (to verify)".into()),
            // Each merge leaves fewer lessons, so that the sites' calls come to an end.
            (Some(Inquiry::Merge { .. }), []) => Err(ONLY_MERGE.into()),
            // A list may also be cut, to make room for the merged ones.
            (Some(Inquiry::Merge { .. }), [_]) if self.reflection.form().lesson_shape == LessonShape::Whole => {
                Err(ONLY_MERGE.into())
            }
            _ => self.reflection.checks.operation(self, &Change { action, value, voices, old }),
        }
    }

    /// Whether an operation rests on nothing but the assistant's own words, which no grade bears out.
    fn quotes_only_assistant(&self, operation: &Value) -> bool {
        let voices = self.voices_of(operation["quote"].as_str().unwrap_or_default()).unwrap_or_default();
        !self.reflection.input.learns_from_grade() && voices.iter().all(|voice| *voice == Voice::Assistant)
    }

    fn replaceable(&self, labels: Vec<String>, voices: &[Voice]) -> Result<Vec<&KnownLesson>, String> {
        let mut lessons: Vec<&KnownLesson> = Vec::new();
        for label in labels {
            let old = self.known(Some(label))?;
            match old.replaceable {
                _ if old.is_inherited => return Err(INHERITED.into()),
                Replaceable::Yes => {}
                Replaceable::ByUser if voices.contains(&Voice::User) => {}
                Replaceable::ByUser => return Err("only a quote of the user can replace that lesson".into()),
                Replaceable::Newer | Replaceable::No => return Err("that lesson cannot be replaced".into()),
            }
            if lessons.iter().all(|other| other.id != old.id) {
                lessons.push(old);
            }
        }
        Ok(lessons)
    }

    /// Leaves out whatever names no lesson that was given, which is not worth a second call.
    fn report(&self, lists: &BTreeMap<String, Value>) -> Option<Operation> {
        let mut verdicts = BTreeMap::new();
        for (list, verdict) in REPORT_LISTS {
            for label in lists.get(list).and_then(Value::as_array).into_iter().flatten() {
                if let Ok(known) = self.known(label.as_str().map(String::from))
                    && known.awaits_report
                {
                    verdicts.insert(known.id, verdict);
                }
            }
        }
        (!verdicts.is_empty()).then_some(Operation::Report(verdicts))
    }

    fn known(&self, id: Option<String>) -> Result<&KnownLesson, String> {
        let id = id.unwrap_or_default();
        let number = id.trim().trim_start_matches(['L', 'l']).parse::<usize>().ok();
        let known = number.and_then(|number| self.reflection.known.get(number.checked_sub(1)?));
        known.filter(|known| known.is_shown).ok_or_else(|| format!("there is no existing lesson {:?}", brief(&id)))
    }

    /// Who said the quoted words. An ellipsis may stand for a part that is left out.
    fn voices_of(&self, quote: &str) -> Result<Vec<Voice>, String> {
        let lines: Vec<&str> = quote.lines().map(|line| line.trim_start_matches(QUOTE)).collect();
        let quote = masked_line(&lines.join(" ")).replace("[…]", "…").replace("...", "…");
        // A correction may be no more than the right answer.
        if !quote.is_empty() && self.texts.iter().any(|(voice, text)| *voice == Voice::Grader && *text == quote) {
            return Ok(vec![Voice::Grader]);
        }
        // So may the answer of a graded run.
        let is_answer = |(voice, text): &(Voice, String)| *voice == Voice::Assistant && *text == quote;
        if self.reflection.input.learns_from_grade() && !quote.is_empty() && self.texts.iter().any(is_answer) {
            return Ok(vec![Voice::Assistant]);
        }
        if quote.chars().filter(|c| c.is_alphanumeric()).count() < MIN_QUOTE_CHARS {
            return Err("the quote is too short to prove anything".into());
        }
        // A list is about calls, whose arguments may be JSON within JSON. A model copies those without their escapes.
        let is_list = self.reflection.form().lesson_shape == LessonShape::List;
        let unescaped = |text: &str| if is_list { text.replace('\\', "") } else { text.to_owned() };
        let quote = unescaped(&quote);
        let has_quote = |text: &str| {
            let text = &*unescaped(text);
            let rest = quote.split('…').map(str::trim).try_fold(text, |rest, piece| Some(rest.split_once(piece)?.1));
            rest.is_some()
        };
        let voices: Vec<Voice> =
            self.texts.iter().filter(|(_, text)| has_quote(text)).map(|(voice, _)| *voice).collect();
        if voices.is_empty() {
            return Err(format!("the conversation does not have the quote {:?}: copy from one message", brief(&quote)));
        }
        Ok(voices)
    }

    /// The lesson that a change writes. Beside the runs and the lessons, it may quote `context`.
    pub fn note(&self, Change { value, voices, old, .. }: &Change<'_>, context: Option<&str>) -> Result<Note, String> {
        let written = Written::deserialize(*value).map_err(|error| error.to_string())?;
        let input = &self.reflection.input;
        let source = &input.source;
        let text = masked_lines(&written.text);
        let AnswerForm { limits, lesson_shape: shape, .. } = self.reflection.form();
        if text.is_empty() || text.chars().count() > limits.chars || text.len() > MAX_CONTENT_BYTES {
            return Err(format!("the text must have 1 to {} words", limits.words));
        }
        self.check_authority(written.kind, voices)?;
        let context: Vec<String> = old.iter().map(|old| old.content.as_str()).chain(context).map(masked_line).collect();
        let sources: Vec<&str> = self.texts.iter().map(|(_, text)| text).chain(&context).map(String::as_str).collect();
        let known = self.reflection.known.iter().map(|known| known.content.as_str());
        let is_shown = |quote: &str| sources.iter().copied().chain(known.clone()).any(|source| occurs(quote, source));
        // A program joins the path of an API from its parts, so a fleet's conversation may never show it whole.
        let is_joined_path = |quote: &str| {
            let is_path = source.serves_callers && quote.contains('/') && !quote.contains([' ', ':']);
            is_path && quote.split(['/', '?', '&', '=']).all(is_shown)
        };
        // A list is checked line by line, by its mode.
        if shape == LessonShape::Whole
            && let Some(invented) = quotations(&text).into_iter().find(|it| !is_shown(it) && !is_joined_path(it))
        {
            return Err(format!("`{invented}` does not occur in the conversation: quote only what it shows"));
        }
        // The rule behind a correction is inferred, and so are its numbers.
        if written.kind == NoteKind::Decision && !voices.contains(&Voice::Grader) {
            let is_stated = |number: &str| sources.iter().any(|source| numbers(source).any(|other| other == number));
            if let Some(invented) = numbers(&text).find(|number| !is_stated(number)) {
                return Err(format!("{invented} does not occur in the conversation: give its values as it does"));
            }
        }
        // A bad phrase is not worth a second call.
        let searched = [sources.as_slice(), &[text.as_str()]].concat().join("\n").to_lowercase();
        let mut when = written.when.unwrap_or_default();
        when.retain(|phrase| !phrase.contains(MASK) && searched.contains(&masked_line(phrase).to_lowercase()));
        let title = masked_line(&written.title.unwrap_or_default());
        let runs = Vec::from_iter(numbers(&written.runs.to_string()).filter_map(|number| number.parse().ok()));
        // The call's runs may be on other subjects than the lessons that are merged.
        let is_plain_merge = old.len() > 1 && written.runs.as_array().is_some_and(Vec::is_empty);
        Ok(Note {
            replaces: old.iter().map(|old| old.id).collect(),
            is_assistants_word: self.quotes_only_assistant(value),
            disagrees: false,
            reversals: 0,
            runs: if runs.is_empty() && !is_plain_merge { None } else { Some(runs) },
            title: if title.contains(MASK) { String::new() } else { shorten(&title, MAX_TITLE_BYTES) },
            kind: written.kind,
            text,
            shape,
            refused_lines: Vec::new(),
            ordered_lines: Vec::new(),
            findings: Vec::new(),
            holds: Vec::new(),
            published: Vec::new(),
            track: None,
            is_check: false,
            place: None,
            is_usual_host: false,
            when: reflected_phrases(when),
            task: shortened(&masked_line(&written.task.unwrap_or_default()), MAX_PASSAGE_CHARS),
            example: None,
            always: written.always.unwrap_or_default(),
            temporary: written.temporary.unwrap_or_default(),
            risky: written.risky.unwrap_or_default(),
            safety: written.safety.unwrap_or_default(),
            personal: written.personal.unwrap_or_default(),
            judgement: self.judgement.clone(),
            scope: StatedScope {
                paths: shown_paths(&written.paths.unwrap_or_default(), &searched),
                os: written.os.filter(|name| Os::named(name).is_some()),
                team: written.team.unwrap_or_default(),
                package: None,
            },
        })
    }

    /// Neither a customer nor a tool's output can lay down a rule for the team.
    pub fn check_authority(&self, kind: NoteKind, voices: &[Voice]) -> Result<(), String> {
        if voices.contains(&Voice::Grader) {
            return Ok(());
        }
        let is_rule = matches!(kind, NoteKind::Convention | NoteKind::Decision);
        let is_only_from = |wanted: &[Voice]| voices.iter().all(|voice| wanted.contains(voice));
        if self.reflection.input.source.is_unattended && (is_rule || is_only_from(&[Voice::User])) {
            return Err("this user is no member of the team: keep only what the agent's own calls show".into());
        }
        if is_rule && is_only_from(&[Voice::Call, Voice::Output]) {
            return Err("a convention or decision needs a quote of the user or the assistant".into());
        }
        Ok(())
    }
}

/// Whether two operations are about the same lesson.
fn overlap(one: &Operation, other: &Operation) -> bool {
    one == other || one.subjects().iter().any(|id| other.subjects().contains(id))
}

/// A text on one line, with the same placeholder for every secret. Their numbers depend on how much was shown.
fn masked_line(text: &str) -> String {
    single_spaced(&placeholder::replace_all(text, MASK))
}

/// Like [`masked_line`], but keeps the line breaks and the indentation of a list.
fn masked_lines(text: &str) -> String {
    let indented =
        |line: &str| " ".repeat(line.len() - line.trim_start_matches([' ', '\t']).len()) + &masked_line(line);
    let lines: Vec<String> = text.trim().lines().filter(|line| !line.trim().is_empty()).map(indented).collect();
    lines.join("\n")
}

fn numbers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty())
}

/// The texts in backticks, and the long options outside them.
pub(crate) fn quotations(lesson: &str) -> Vec<&str> {
    static QUOTATION: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"`[^`]+`|\B--[a-z][a-z0-9-]*[a-z0-9]").expect("the pattern is valid"));
    QUOTATION.find_iter(lesson).map(|found| found.as_str().trim_matches('`')).collect()
}

/// Whether `line` has the words of `quote` in their order. A quotation may omit words, or put placeholders for them.
fn occurs(quote: &str, mut line: &str) -> bool {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"<[\w./-][\w ./-]*>|\.\.\.|…").expect("the pattern is valid"));
    let quote = PLACEHOLDER.replace_all(quote, "\0");
    let is_part = |c: char| c.is_ascii_alphanumeric();
    for word in quote.split_whitespace().map(|word| word.trim_matches(['"', '\''])) {
        let last = word.matches('\0').count();
        for (at, piece) in word.split('\0').enumerate().filter(|(_, piece)| !piece.is_empty()) {
            // Only a placeholder lets a piece be part of a longer word.
            let is_whole = |start: &usize| {
                let joins_before = piece.starts_with(is_part) && line[..*start].ends_with(is_part);
                let joins_after = !piece.ends_with(['=', '(', ':']) && line[start + piece.len()..].starts_with(is_part);
                (at > 0 || !joins_before) && (at < last || !joins_after)
            };
            let Some(start) = line.match_indices(piece).map(|(start, _)| start).find(is_whole) else { return false };
            line = &line[start + piece.len()..];
        }
    }
    true
}
