//! Query analysis: finds the errors in a query and distinguishes raw tool output from a task written in prose.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use folklore_fixes::{Cause, CauseKind, ErrorSignature, ToolError, causes_in, lookup_tags};
use folklore_protocol::{
    LessonDraft, LessonId, LessonKind, Search,
    canonical::{Lines, normalise, shorten},
    message::MAX_QUERY_BYTES,
};

use super::{NameMatcher, QueryOptions, RerankError, excluded_tasks, reranking};
use crate::{
    redact::{Classes, redact},
    run::clean,
    search::recall::{Passages, is_gated},
};

/// Similarity search uses at most this much of a query. Errors are searched for in all of it.
const MAX_SIMILARITY_BYTES: usize = 256 * 1024;
/// The lines in which a task is expected to start describing the problem, after any title and headings.
const INTRODUCTION_LINES: usize = 6;

/// Holders are asked for this many more hits than the caller wants, because they are ranked again here.
const EXTRA_REMOTE_HITS: usize = 7;

/// First words of a request or a question.
const REQUEST_WORDS: &[&str] = &[
    "add",
    "debug",
    "explain",
    "fix",
    "handle",
    "how",
    "implement",
    "investigate",
    "refactor",
    "resolve",
    "what",
    "why",
];
/// First words of an error message that reads like a sentence.
const FAILURE_WORDS: &[&str] = &["can't", "cannot", "could", "couldn't", "error", "invalid", "no", "unable", "unknown"];
/// Words that are common in sentences and rare in log lines.
const LINKING_WORDS: &[&str] = &["a", "an", "the", "this", "when", "after", "but", "should", "we", "our", "fails"];
const FIRST_PERSON: &[&str] = &["I", "I'm", "I've", "I'd", "my", "My"];

/// An analysed recall query.
#[derive(Debug, Clone)]
pub struct Query {
    pub(super) passages: Passages,
    /// The main error, if a line clearly states one.
    error: Option<ErrorSignature>,
    /// The `error:` tags to look up, best first. Errors in unusual wording have tags too.
    tags: Vec<String>,
    /// How many of `tags` are those of `error`.
    main_tags: Option<usize>,
    is_output: bool,
    /// The redacted output and its causes, if the query reports a failure.
    output: Option<(String, Vec<Cause>)>,
    command: String,
    matcher: OnceLock<NameMatcher>,
    tool_error: OnceLock<Option<ToolError>>,
    /// The lessons that the caller knows to answer it.
    pub(super) answers: Vec<LessonId>,
    pub(super) is_strict: bool,
    pub(super) keeps_scores: bool,
    /// Whether a peer asks. It judges the best hit's lead itself, among the answers of all holders.
    pub(super) is_from_peer: bool,
    pub(super) reranking: Option<Arc<reranking::Request>>,
}

impl Query {
    /// Analyses a task, raw tool output, or a task that includes tool output.
    pub fn new(raw: &str) -> Self {
        let mut query = Self::analyse(raw, None, |errors| {
            let text = raw.trim_start_matches(['\n', '\r']).trim_end();
            (!errors.is_empty() || text.contains('\n') || text.contains(": ")) && !is_prose(text, errors)
        });
        // A task may look like output too.
        let reports_failure = query.reports_failure();
        query.output.take_if(|(text, causes)| !reports_failure && !is_diagnostic(text, causes));
        query
    }

    /// Treats `raw` as tool output, whatever it looks like.
    pub fn from_output(raw: &str) -> Self {
        Self::analyse(raw, None, |_| true)
    }

    /// Like [`Query::from_output`], for a caller that already has [`ErrorSignature::all`] and the causes of `raw`. They
    /// are parsed again only if redaction changes `raw`.
    pub fn from_parsed(raw: &str, errors: &[ErrorSignature], causes: &[Cause]) -> Self {
        Self::analyse(raw, Some((errors, causes)), |_| true)
    }

    fn analyse(
        raw: &str,
        parsed: Option<(&[ErrorSignature], &[Cause])>,
        is_output: impl FnOnce(&[ErrorSignature]) -> bool,
    ) -> Self {
        // Lessons are extracted from redacted runs, so their signatures are those of redacted output.
        let visible = clean(raw);
        let redacted = redact(&visible, Classes::ALL).text;
        let (errors, known_causes) = match parsed {
            Some((errors, causes)) if redacted == raw => (errors.to_vec(), Some(causes)),
            _ => (ErrorSignature::all(&redacted), None),
        };
        let is_output = is_output(&errors);
        let mut by_error = errors.iter().map(ErrorSignature::tags);
        let mut tags = by_error.next().unwrap_or_else(|| lookup_tags(&redacted));
        let main_tags = (!errors.is_empty()).then_some(tags.len());
        tags.extend(by_error.flatten());
        let causes = match known_causes {
            _ if !is_output && errors.is_empty() => None,
            Some(causes) => Some(causes.to_vec()),
            None => Some(causes_in(&redacted)),
        };
        for tag in causes.iter().flatten().flat_map(Cause::tags) {
            if !tags.iter().any(|known| known == tag) {
                tags.push(tag.to_owned());
            }
        }
        let error = errors.into_iter().next();
        let bounded = |text: &str| shorten(&normalise(text, Lines::Many), MAX_SIMILARITY_BYTES);
        let passages = match &error {
            // A part of an error line would match other errors.
            Some(error) if is_output => Passages::whole(&bounded(error.line())),
            _ => Passages::split_redacted(&bounded(&visible), &bounded(&redacted)).with_literal_matching(true),
        };
        let output = causes.map(|causes| (redacted.into_owned(), causes));
        Self {
            passages,
            error,
            tags,
            main_tags,
            is_output,
            output,
            command: String::new(),
            matcher: OnceLock::new(),
            tool_error: OnceLock::new(),
            answers: Vec::new(),
            is_strict: false,
            keeps_scores: false,
            is_from_peer: false,
            reranking: None,
        }
    }

    /// Adds the command that failed. It helps to find lessons in prose, and is never sent to other nodes.
    #[must_use]
    pub fn with_command(self, command: &str) -> Self {
        Self { command: command.to_owned(), matcher: OnceLock::new(), tool_error: OnceLock::new(), ..self }
    }

    /// Adds stored lessons that are known to answer an error of the query, although they lack its tag.
    #[must_use]
    pub fn with_answers(self, answers: Vec<LessonId>) -> Self {
        Self { answers, ..self }
    }

    /// Raises the thresholds for lessons that are merely similar, for a caller that injects them unasked.
    #[must_use]
    pub fn strict(self, is_strict: bool) -> Self {
        // A prompt of a few words is a request, and no search for those words.
        let is_search = !is_strict && self.output_error().is_none();
        Self { is_strict, passages: self.passages.with_literal_matching(is_search), ..self }
    }

    /// Gives each similar hit its [scores](super::Explained::scored). Unlike [`QueryOptions::explain`], this embeds no lesson.
    #[must_use]
    pub fn with_scores(self) -> Self {
        Self { keeps_scores: true, ..self }
    }

    /// Lets the catalogue's [re-ranker](super::Catalogue::rerank_up_to) take this long for all searches of the query
    /// together. After that, the first ranking is the answer.
    #[must_use]
    pub fn rerank_within(self, time: Duration) -> Self {
        Self { reranking: Some(Arc::new(reranking::Request::new(time))), ..self }
    }

    /// Why a search of this query that should have been re-ranked was not.
    pub fn rerank_error(&self) -> Option<&RerankError> {
        self.reranking.as_ref()?.error.get()
    }

    /// The matcher for the failure that the query reports, if any.
    pub fn failure(&self) -> Option<&NameMatcher> {
        let (output, causes) = self.output.as_ref().filter(|(_, causes)| !causes.is_empty())?;
        Some(self.matcher.get_or_init(|| NameMatcher::new(&self.command, output, causes)))
    }

    /// The tool's own message, if the query is the output of a failed tool.
    pub(super) fn tool_error(&self) -> Option<&ToolError> {
        let (output, _) = self.output.as_ref().filter(|_| self.is_output)?;
        self.tool_error.get_or_init(|| ToolError::of_failure(&self.command, output)).as_ref()
    }

    /// The `error:` tags of the query's errors.
    pub fn error_tags(&self) -> &[String] {
        &self.tags
    }

    pub(super) fn is_output(&self) -> bool {
        self.is_output
    }

    /// The redacted form in which the query and its filters go to other nodes.
    pub fn to_search(&self, options: &QueryOptions) -> Search {
        let scrub = |text: &str| redact(&normalise(&clean(text), Lines::Many), Classes::ALL).text.into_owned();
        let mut search = Search::default();
        search.error = self.error_line().map(|line| shorten(&scrub(line), MAX_QUERY_BYTES / 4));
        let text = scrub(self.text());
        search.text = match text.len().checked_sub(MAX_QUERY_BYTES + 1) {
            None => text,
            // A long task keeps its error line, or else its end, where the request often is.
            Some(excess) => {
                let end = (excess + MAX_QUERY_BYTES / 2..text.len()).find_map(|at| text.get(at..));
                let end = search.error.as_deref().or(end).unwrap_or_default();
                format!("{}\n{end}", shorten(&text, MAX_QUERY_BYTES - end.len() - 1))
            }
        };
        search.is_output = self.is_output;
        search.error_tags = self.tags.iter().take(Search::MAX_ITEMS).cloned().collect();
        // Exclusions that do not fit are applied only here, and may take that many of the hits.
        let unsent = options.exclude.len().saturating_sub(Search::MAX_ITEMS)
            + (2 * options.exclude_tasks.len()).saturating_sub(Search::MAX_ITEMS);
        search.hits = options.k.saturating_add(EXTRA_REMOTE_HITS + unsent).min(Search::MAX_ITEMS) as u32;
        search.ungated = !is_gated(options.min_score);
        search.kinds = LessonKind::ALL.into_iter().filter(|kind| options.kinds.contains(kind)).collect();
        search.domain = options.domain.as_deref().map(|domain| shorten(&scrub(domain), Search::MAX_LABEL_BYTES));
        search.exclude = options.exclude.iter().take(Search::MAX_ITEMS).copied().collect();
        let tasks: Vec<String> = options.exclude_tasks.iter().map(|task| scrub(task)).collect();
        search.exclude_tasks = excluded_tasks(&tasks).into_iter().take(Search::MAX_ITEMS).collect();
        search
    }

    /// A peer's query. Its tags were computed from the whole output, of which only a line is sent.
    pub(super) fn from_search(search: &Search) -> Self {
        let error = search.error.as_deref().and_then(ErrorSignature::of);
        let is_output = search.is_output;
        let is_error = is_output && search.error.is_some();
        let split = if is_error { Passages::whole } else { Passages::split };
        Self {
            passages: split(&normalise(&search.text, Lines::Many)).with_literal_matching(!is_error),
            main_tags: error.as_ref().map(|error| error.tags().len()),
            error,
            tags: search.error_tags.clone(),
            is_output,
            output: search
                .error
                .as_ref()
                .or(is_output.then_some(&search.text))
                .map(|text| (text.clone(), causes_in(text))),
            command: String::new(),
            matcher: OnceLock::new(),
            tool_error: OnceLock::new(),
            answers: Vec::new(),
            is_strict: false,
            keeps_scores: false,
            is_from_peer: true,
            reranking: None,
        }
    }

    /// The text that is searched by similarity: the task, or the main error line of tool output.
    pub fn text(&self) -> &str {
        self.passages.text()
    }

    /// The main error line of the query, redacted.
    pub fn error_line(&self) -> Option<&str> {
        self.error.as_ref().map(ErrorSignature::line)
    }

    /// Whether `lesson` is tagged with the signature of an error in the query, in any framework's wrapper.
    pub fn matches_signature(&self, lesson: &LessonDraft) -> bool {
        let is_wrapped = || self.tool_error().is_some_and(|it| it.is_answered_by(&lesson.applies_when, &lesson.tags));
        self.tags.iter().any(|tag| lesson.tags.contains(tag)) || is_wrapped()
    }

    /// The main error, if the query is tool output.
    pub(super) fn output_error(&self) -> Option<&ErrorSignature> {
        if self.is_output { self.error.as_ref() } else { None }
    }

    /// Whether the query contains an error, or looks like output that may contain an unrecognised one.
    pub(super) fn may_contain_error(&self) -> bool {
        self.error.is_some() || self.is_output
    }

    /// Whether the query has an error, or is output that speaks of one.
    pub(super) fn reports_failure(&self) -> bool {
        let has_failure = |text: String| ["error", "failed", "cannot", "not found"].iter().any(|w| text.contains(w));
        self.error.is_some() || (self.is_output && has_failure(self.text().to_lowercase()))
    }

    /// The tags of the main error, and those of the other errors.
    pub(super) fn tags(&self) -> (&[String], &[String]) {
        self.main_tags.and_then(|count| self.tags.split_at_checked(count)).unwrap_or((&self.tags, &[]))
    }
}

/// Whether output has an exit status, a lint rule or a message with a source location.
fn is_diagnostic(output: &str, causes: &[Cause]) -> bool {
    let has_location = |line: &str| line.split(": ").next().is_some_and(|at| at.contains(':') && !at.contains(' '));
    output.starts_with("Exit code ") || causes.iter().any(|it| it.kind == CauseKind::LintRule || has_location(&it.line))
}

/// Whether a person wrote text around the errors. Tools print sentences too (hints, progress), so a sentence counts
/// only if it introduces the text or is in the first person.
fn is_prose(text: &str, errors: &[ErrorSignature]) -> bool {
    let has_error = |line: &str| errors.iter().any(|error| line.contains(error.line()));
    let is_personal = |line: &str| {
        line.split_whitespace().any(|word| FIRST_PERSON.contains(&word)) && is_sentence(line, 4) && !has_error(line)
    };
    let opening = text.lines().filter(|line| !line.trim().is_empty()).take(INTRODUCTION_LINES);
    text.lines().next().is_some_and(opens_a_task)
        || opening.take_while(|line| ErrorSignature::of(line).is_none()).any(|line| is_statement(line, 10))
        || text.lines().any(|line| line.starts_with("```") || is_personal(line))
}

fn opens_a_task(line: &str) -> bool {
    // An error may follow on the same line, after a colon.
    let lead = line.split(": ").next().unwrap_or(line);
    let Some((first, _)) = lead.split_once(' ') else { return false };
    REQUEST_WORDS.iter().chain(FIRST_PERSON).any(|word| word.eq_ignore_ascii_case(first)) || is_statement(lead, 4)
}

/// Whether `line` is a full sentence that is neither a progress message nor a failure message.
fn is_statement(line: &str, min_words: usize) -> bool {
    let line = line.to_lowercase();
    let first = line.split(' ').next().unwrap_or_default();
    let is_progress = first.ends_with("ing") || first.ends_with("ed") || line.ends_with("...");
    let is_linked = line.split_whitespace().any(|word| LINKING_WORDS.contains(&word));
    is_linked && !is_progress && !FAILURE_WORDS.contains(&first) && is_sentence(&line, min_words)
}

/// Whether `line` is unindented, has no `label:` prefix, and consists mostly of at least `min_words` ordinary words.
fn is_sentence(line: &str, min_words: usize) -> bool {
    let is_plain = |word: &&str| {
        let word = word.trim_end_matches([',', '.', ':', ';', '?', '!']);
        word.starts_with(char::is_alphabetic) && word.chars().all(|c| c.is_alphabetic() || matches!(c, '\'' | '-'))
    };
    let words = || line.split_whitespace();
    if !line.starts_with(char::is_alphabetic) || words().next().is_some_and(|first| first.ends_with(':')) {
        return false;
    }
    let plain = words().filter(is_plain).count();
    plain >= min_words && 3 * plain >= 2 * words().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_that_the_caller_parsed_give_the_same_query_and_never_bypass_redaction() {
        let with_secret = format!("Error: key AKIA{} was rejected by the server", "IOSFODNN7EXAMPLF");
        for output in ["error: no such target\nValueError: bad width", "the port is taken", &with_secret] {
            let query = Query::from_parsed(output, &ErrorSignature::all(output), &causes_in(output));
            let expected = Query::from_output(output);
            assert_eq!((query.tags(), query.error_line()), (expected.tags(), expected.error_line()));
            assert!(!query.text().contains("AKIA"));
        }
    }
}
