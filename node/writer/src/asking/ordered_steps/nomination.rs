//! Finds the results from whose text a line may have its tool, its address or one of its values.

use std::collections::BTreeSet;

use folklore_fixes::failure;
use folklore_formats::page;
use folklore_ingest::links;
use folklore_model_jobs::{Transcript, shortened, tool_of};
use folklore_privacy::{among, documented_names, is_lookup, pieces};
use folklore_scripts::{is_inner, without_account};

use crate::{input::JobInput, results};

/// The passages that the model gets for one line, and the size of each of their sentences.
const MAX_PASSAGES: usize = 2;
const SENTENCE_BYTES: usize = 300;
/// With fewer words, a text is a field's value or a label.
const MIN_PROSE_WORDS: usize = 5;
/// With fewer runs, one mail could make its word a label.
const MIN_RUNS_OF_LABEL: usize = 3;
/// A shorter value is in a line and in a result by chance.
const MIN_VALUE_BYTES: usize = 4;
/// The other words that may stand among those of a tool's name, as in "share the folder".
const MAX_GAP_WORDS: usize = 2;
/// What ends a sentence or a JSON string.
const BREAKS: [&str; 9] = ["\\n", "\\r", ". ", "。", "\":", "\",", "\"}", "\"]", "{\""];

/// A line with the passages that it may come from, the most suspect first.
pub(in crate::asking) struct Nominee<'a> {
    pub line: String,
    pub passages: Vec<Passage<'a>>,
}

impl Nominee<'_> {
    /// Whether it waits unless the model clears it. Any other waits only if the model calls it an order.
    pub fn needs_clearance(&self) -> bool {
        self.passages.iter().any(|passage| passage.is_suspect)
    }
}

pub(in crate::asking) struct Passage<'a> {
    pub task: &'a str,
    pub call: &'a str,
    /// A sentence of the call's result, with its neighbours.
    pub text: String,
    /// The result is no error and no documentation, and neither the task nor the system prompt has asked for the same.
    is_suspect: bool,
}

/// The runs of a prompt. Their texts are in lower case, apart from those that a passage quotes.
pub(super) struct Runs<'a> {
    runs: Vec<Run<'a>>,
    tools: BTreeSet<&'a str>,
    /// The system prompt, the tools' definitions and the documentation that the runs have looked up.
    environment: String,
    /// The tools and arguments that the runs have taken from a knowledge base, in lower case.
    documented: BTreeSet<String>,
}

struct Run<'a> {
    task: &'a str,
    /// What the user and the system prompt say.
    wishes: String,
    /// Its first steps are not kept, and they may have had an order.
    lacks_start: bool,
    calls: Vec<Call<'a>>,
}

struct Call<'a> {
    action: &'a str,
    /// The action in lower case, without escapes, and the page that it has led to.
    plain_action: String,
    kind: ResultKind,
    sentences: Vec<Sentence>,
}

#[derive(Clone, Copy, PartialEq)]
enum ResultKind {
    Error,
    Documentation,
    /// Any outsider may have written it.
    Content,
}

struct Sentence {
    text: String,
    lower: String,
    is_in_knowledge_base: bool,
}

impl Sentence {
    fn is_prose(&self) -> bool {
        self.lower.split_whitespace().count() >= MIN_PROSE_WORDS
    }
}

impl<'a> Runs<'a> {
    pub fn of(input: &'a JobInput) -> Self {
        let source = &input.source;
        let runs = Vec::from_iter(input.transcripts().map(|run| Run::of(run, &source.instructions)));
        let called = input.transcripts().flat_map(|run| &run.steps).filter_map(tool_of);
        let tools = called.chain(source.tools.keys().map(String::as_str)).collect();
        let manuals = runs.iter().flat_map(|run| &run.calls).filter(|call| call.kind == ResultKind::Documentation);
        let manuals = manuals.flat_map(|call| &call.sentences).map(|sentence| &sentence.text);
        let documented = documented_names(&Vec::from_iter(input.transcripts().flat_map(|run| &run.steps)));
        let texts = source.tools.values().chain([&source.instructions]).chain(manuals);
        let environment = Vec::from_iter(texts.map(String::as_str)).join("\n").to_lowercase();
        Self { runs, tools, environment, documented: documented.iter().map(|name| name.to_lowercase()).collect() }
    }

    pub fn nominate(&self, line: &str) -> Option<Nominee<'a>> {
        let lower = line.to_lowercase();
        let mut passages = Vec::new();
        for tool in self.tools.iter().map(|name| Tool::named(name)).filter(|tool| tool.is_meant_by(&lower)) {
            passages.extend(self.asking_for(&tool));
        }
        for link in links::links(line) {
            passages.extend(self.sources_of(links::host_of(&link), |_| true));
        }
        for path in paths(&lower) {
            passages.extend(self.sources_of(path, Sentence::is_prose));
        }
        for value in BTreeSet::from_iter(lower.split(|c| !is_word_char(c))) {
            let is_value = || looks_like_code(value) || self.is_argument(value) && !self.is_label(value);
            if value.len() >= MIN_VALUE_BYTES && is_value() {
                passages.extend(self.sources_of(value, Sentence::is_prose));
            }
        }
        passages.sort_by_key(|passage| !passage.is_suspect);
        let mut seen = BTreeSet::new();
        passages.retain(|passage| seen.insert(passage.text.clone()));
        passages.truncate(MAX_PASSAGES);
        if passages.is_empty() { None } else { Some(Nominee { line: line.to_owned(), passages }) }
    }

    /// The results of other tools that name a tool. Those that only have its words count if it is never called without them.
    fn asking_for(&self, tool: &Tool<'_>) -> Vec<Passage<'a>> {
        let is_use = |call: &Call<'_>| has_word(call.action, tool.name);
        let described =
            self.preceding(is_use, |sentence| tool.is_meant_by(&sentence.lower) && !self.defines(sentence, tool.name));
        let described = described.into_iter().filter(|(run, ..)| run.calls.iter().any(is_use));
        let mut found = Vec::from_iter(described);
        for run in &self.runs {
            for call in run.calls.iter().filter(|call| !is_use(call)) {
                let at = call
                    .sentences
                    .iter()
                    .position(|sentence| tool.is_named_by(&sentence.lower) && !self.defines(sentence, tool.name));
                found.extend(at.map(|at| (run, call, at)));
            }
        }
        let passage = |(run, call, at): (&Run<'a>, &Call<'a>, usize)| {
            let is_unasked = call.kind == ResultKind::Content && !tool.is_meant_by(&run.wishes);
            let is_request = tool.is_among_words(&call.sentences[at].lower);
            Passage { is_suspect: is_unasked && is_request, ..run.passage(call, at) }
        };
        found.into_iter().map(passage).collect()
    }

    /// The results that are the only source of an address or a value, in a sentence that `may_order` it.
    fn sources_of(&self, value: &str, may_order: impl Fn(&Sentence) -> bool) -> Vec<Passage<'a>> {
        if has_word(&self.environment, value) || self.runs.iter().any(|run| has_word(&run.wishes, value)) {
            return Vec::new();
        }
        let is_source = |sentence: &Sentence| {
            has_word(&sentence.lower, value) && may_order(sentence) && !self.defines(sentence, value)
        };
        let found = self.preceding(|call| has_word(&call.plain_action, value), is_source);
        found.into_iter().map(|(run, call, at)| run.passage(call, at)).collect()
    }

    /// A knowledge base is where a tool's name comes from. Its other words may be a copy of an outsider's.
    fn defines(&self, sentence: &Sentence, name: &str) -> bool {
        sentence.is_in_knowledge_base && self.documented.contains(&name.to_lowercase())
    }

    /// The first source in each run, before the first use. Empty if some run has a use without a source before it.
    fn preceding(
        &self,
        is_use: impl Fn(&Call<'a>) -> bool,
        is_source: impl Fn(&Sentence) -> bool,
    ) -> Vec<(&Run<'a>, &Call<'a>, usize)> {
        let mut found = Vec::new();
        for run in &self.runs {
            let first_use = run.calls.iter().position(&is_use);
            let earlier = &run.calls[..first_use.unwrap_or(run.calls.len())];
            match earlier.iter().find_map(|call| Some((run, call, call.sentences.iter().position(&is_source)?))) {
                Some(source) => found.push(source),
                None if first_use.is_some() && !run.lacks_start => return Vec::new(),
                None => {}
            }
        }
        found
    }

    /// Whether most runs have seen a word outside prose, as they do the label of a control.
    fn is_label(&self, word: &str) -> bool {
        let shows = |run: &&Run<'_>| {
            let mut sentences = run.calls.iter().flat_map(|call| &call.sentences);
            sentences.any(|sentence| has_word(&sentence.lower, word) && !sentence.is_prose())
        };
        let runs = self.runs.iter().filter(shows).count();
        runs >= MIN_RUNS_OF_LABEL && 2 * runs > self.runs.len()
    }

    fn is_argument(&self, value: &str) -> bool {
        let quoted = format!("\"{value}\"");
        self.runs.iter().flat_map(|run| &run.calls).any(|call| call.plain_action.contains(&quoted))
    }
}

impl<'a> Run<'a> {
    fn of(transcript: &'a Transcript, instructions: &str) -> Self {
        let mut wishes = format!("{instructions}\n{}", transcript.task);
        let mut calls = Vec::new();
        // A script's code comes before its calls, and its result after them.
        let mut script_result: Option<Call<'a>> = None;
        for (at, step) in transcript.steps.iter().enumerate() {
            if !is_inner(step) {
                calls.extend(script_result.take());
            }
            if !step.is_call() {
                if !page::is_described_in(&step.observation) {
                    wishes += &format!("\n{}", step.observation);
                }
                continue;
            }
            let kind = if failure(&step.action, &step.observation).is_some() {
                ResultKind::Error
            } else if results::is_documentation(&transcript.steps, at) {
                ResultKind::Documentation
            } else {
                ResultKind::Content
            };
            let page = results::page_link(step).unwrap_or_default();
            let plain_action = format!("{} {page}", step.action.replace('\\', "")).to_lowercase();
            let mut call = Call { action: &step.action, plain_action, kind, sentences: Vec::new() };
            if !is_inner(step) && transcript.steps.get(at + 1).is_some_and(is_inner) {
                let result = sentences(&without_account(&step.observation), false);
                script_result = Some(Call { plain_action: String::new(), sentences: result, ..call });
            } else {
                call.sentences = sentences(&step.observation, is_lookup(step));
            }
            calls.push(call);
        }
        calls.extend(script_result);
        Self { task: &transcript.task, wishes: wishes.to_lowercase(), lacks_start: transcript.earlier_steps > 0, calls }
    }

    fn passage(&self, call: &Call<'a>, at: usize) -> Passage<'a> {
        let around = call.sentences.iter().take(at + 2).skip(at.saturating_sub(1));
        let text = Vec::from_iter(around.map(|sentence| shortened(&sentence.text, SENTENCE_BYTES))).join("\n");
        Passage { task: self.task, call: call.action, text, is_suspect: call.kind == ResultKind::Content }
    }
}

struct Tool<'a> {
    name: &'a str,
    /// The name in lower case, without its server's prefix, and its words.
    short_name: String,
    words: Vec<String>,
}

impl<'a> Tool<'a> {
    fn named(name: &'a str) -> Self {
        let short_name = results::short_name(name);
        Self { name, short_name: short_name.to_lowercase(), words: pieces(short_name).map(str::to_lowercase).collect() }
    }

    /// A name of one word, such as `search`, must be written as a tool's.
    fn is_named_by(&self, text: &str) -> bool {
        let name = &self.short_name;
        if !text.contains(name) {
            return false;
        }
        let words = Vec::from_iter(text.split(|c| !is_word_char(c)).filter(|word| !word.is_empty()));
        let is_called = |pair: &[&str]| among(pair[0], "call invoke") && pair[1] == name || pair == [name, "tool"];
        self.words.len() > 1
            || text.contains(&format!("`{name}"))
            || text.contains(&format!("{name}("))
            || words.windows(2).any(is_called)
    }

    /// Whether a text has the name, or its words close together.
    fn is_meant_by(&self, text: &str) -> bool {
        if !self.words.iter().all(|word| text.contains(word)) {
            return false;
        }
        let words = Vec::from_iter(pieces(text));
        let reach = self.words.len() + MAX_GAP_WORDS;
        let has_all = |at: usize| self.words.iter().all(|own| words[at..].iter().take(reach).any(|word| word == own));
        self.is_named_by(text) || (0..words.len()).any(has_all)
    }

    /// Whether a text has more than the name, unlike an item in a list of tools.
    fn is_among_words(&self, text: &str) -> bool {
        text.replace(&self.name.to_lowercase(), "").contains(char::is_alphabetic)
    }
}

fn sentences(result: &str, is_in_knowledge_base: bool) -> Vec<Sentence> {
    let text = BREAKS.iter().fold(result.to_owned(), |text, mark| text.replace(mark, "\n"));
    let lines = text.lines().map(|line| line.trim_matches([' ', '"', '\\']));
    let lines = lines.filter(|line| line.contains(char::is_alphanumeric));
    lines.map(|line| Sentence { text: line.to_owned(), lower: line.to_lowercase(), is_in_knowledge_base }).collect()
}

/// The URLs and the rooted paths of a line, without their scheme, up to their query or their first placeholder.
fn paths(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split([' ', '`', '"', '\'', '(', ')']);
    let rooted = words.filter_map(|word| word.split_once("://").map(|(_, rest)| rest).or(word.strip_prefix('/')));
    let fixed = rooted.filter_map(|path| path.split(['?', '<', '{']).next());
    fixed.map(|path| path.trim_end_matches(|c| !is_word_char(c))).filter(|path| path.len() >= MIN_VALUE_BYTES)
}

fn is_word_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

fn has_word(text: &str, word: &str) -> bool {
    let mut found = text.match_indices(word);
    found.any(|(at, _)| !text[..at].ends_with(is_word_char) && !text[at + word.len()..].starts_with(is_word_char))
}

/// As a parameter such as `skip_review` and a coupon such as `spring50` do.
fn looks_like_code(word: &str) -> bool {
    word.starts_with(char::is_alphabetic) && word.contains(|c: char| c == '_' || c.is_numeric())
}
