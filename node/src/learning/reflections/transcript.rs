//! Who said what in a conversation, and how that is shortened. It knows nothing of particular tools.

use folklore_fixes::{ErrorSignature, failure};
use folklore_formats::page;
use folklore_store::run::Step;
use serde::{Deserialize, Serialize};

use crate::learning::induction::{breaks::is_unspaced, obstacle::is_bare_message, render};

/// A conversation with fewer calls is trivial, unless one failed or the user said something of substance.
const MIN_CALLS: usize = 3;
const MIN_USER_BYTES: usize = 60;
/// The bytes of a prompt that one step needs to stay readable.
const STEP_BYTES: usize = 300;
const MIN_PART_STEPS: usize = 16;
const MAX_REQUEST_PROMPTS: usize = 3;
const SHORT_PROSE_BYTES: usize = 300;
/// Enough to tell what a user's reply is about.
const LEAST_PROSE_BYTES: usize = 72;

/// Consecutive steps of a conversation. A step's `think` has what the assistant said before it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Transcript {
    /// The first prompt.
    pub task: String,
    /// The number of steps before these.
    pub earlier_steps: usize,
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Voice {
    User,
    Assistant,
    /// What an assistant with tools says before its last words.
    Prose,
    Call,
    Output,
    Grader,
}

/// The bytes that are shown of each text.
#[derive(Clone, Copy)]
pub(super) struct Detail {
    user: usize,
    assistant: usize,
    prose: usize,
    call: usize,
    output: usize,
    /// Of an output that has an error.
    error: usize,
}

impl Detail {
    /// The label of a text, and as much of it as is shown.
    pub fn show(&self, voice: Voice, text: &str) -> (&'static str, String) {
        match voice {
            Voice::User => ("user", shortened(text, self.user)),
            Voice::Assistant => ("assistant", shortened(text, self.assistant)),
            Voice::Prose => ("assistant", shortened(text, self.prose)),
            Voice::Call => ("call", shortened(text, self.call)),
            Voice::Output => ("output", shortened_output(text, self)),
            Voice::Grader => ("correction", shortened(text, self.user)),
        }
    }

    /// At most the bytes that are shown of a text, without the cost of shortening it.
    pub fn size(&self, voice: Voice, text: &str) -> usize {
        text.len().min(match voice {
            Voice::User | Voice::Grader => self.user,
            Voice::Assistant => self.assistant,
            Voice::Prose => self.prose,
            Voice::Call => self.call,
            Voice::Output => self.error,
        })
    }

    /// Attempts may differ anywhere in their answers, so a comparison shortens its outputs before those.
    pub fn with_long_answers(self) -> Self {
        let assistant = self.assistant.max(PASSED_DETAIL.assistant);
        Self { assistant, prose: assistant, ..self }
    }

    /// The steps by which a run loses its prose, and nothing else.
    pub fn losing_prose(self) -> [Self; 3] {
        [self, Self { prose: self.prose.min(SHORT_PROSE_BYTES), ..self }, self.with_least_prose()]
    }

    pub fn with_least_prose(self) -> Self {
        Self { prose: self.prose.min(LEAST_PROSE_BYTES), ..self }
    }

    pub fn with_outputs_of(self, other: Self) -> Self {
        Self { output: other.output, error: other.error, ..self }
    }
}

/// Tried in turn until the prompt fits. Outputs shrink first, and the user's words last.
pub(super) const DETAILS: [Detail; 6] = [
    Detail { user: 4_000, assistant: 1_500, prose: 1_500, call: 600, output: 500, error: 1_200 },
    Detail { user: 3_000, assistant: 1_000, prose: 1_000, call: 300, output: 200, error: 600 },
    Detail { user: 2_000, assistant: 600, prose: 600, call: 200, output: 0, error: 400 },
    Detail { user: 1_000, assistant: 300, prose: 300, call: 120, output: 0, error: 200 },
    Detail { user: 400, assistant: 120, prose: 120, call: 80, output: 0, error: 80 },
    Detail { user: 160, assistant: 0, prose: 0, call: 40, output: 0, error: 0 },
];

/// Tried first for a graded pass. Its lessons are the choices in its answer, and the records that led to them.
pub(super) const PASSED_DETAIL: Detail =
    Detail { user: 6_000, assistant: 6_000, prose: 6_000, call: 2_000, output: 3_000, error: 3_000 };

/// Tried first for a corrected run. The reason for the right answer is often in an output that showed no error.
pub(super) fn corrected_details() -> [Detail; 7] {
    [16_000, 10_000, 7_000, 5_000, 3_000, 2_000, 1_200].map(|output| Detail {
        user: output.max(DETAILS[0].user),
        assistant: output.max(DETAILS[0].assistant),
        prose: output.max(DETAILS[0].assistant),
        call: output,
        output,
        error: output,
    })
}

impl Transcript {
    /// Drops the steps before the first `covered` of the conversation.
    pub fn after(mut self, covered: usize) -> Self {
        let known = covered.saturating_sub(self.earlier_steps).min(self.steps.len());
        self.steps.drain(..known);
        self.earlier_steps += known;
        self
    }

    pub fn has_calls(&self) -> bool {
        self.steps.iter().any(Step::is_call)
    }

    /// What the user asked for before the first call, in about `limit` bytes. A first prompt may be just a greeting.
    /// `task_in` takes the fixed text from a prompt.
    pub fn request(&self, limit: usize, task_in: impl Fn(&str) -> String) -> String {
        let prompts = self.opening_prompts().into_iter().map(task_in);
        shortened(&prompts.take(MAX_REQUEST_PROMPTS).collect::<Vec<_>>().join("\n"), limit)
    }

    /// The user's messages before the first call.
    pub fn opening_prompts(&self) -> Vec<&str> {
        let opening = self.texts().into_iter().take_while(|(voice, _)| *voice != Voice::Call);
        opening.filter(|(voice, _)| *voice == Voice::User).map(|(_, text)| text.trim()).collect()
    }

    /// Whether it is not worth a model call.
    pub fn is_trivial(&self, is_unattended: bool) -> bool {
        let calls: Vec<&Step> = self.steps.iter().filter(|step| step.is_call()).collect();
        if calls.len() >= MIN_CALLS || calls.iter().any(|step| failure(&step.action, &step.observation).is_some()) {
            return false;
        }
        let replies: usize = self.steps.iter().filter(|step| !step.is_call()).map(|step| step.observation.len()).sum();
        let task = if self.earlier_steps == 0 { self.task.len() } else { 0 };
        is_unattended || task + replies < MIN_USER_BYTES
    }

    /// Whether a result may be the bare message of an exception, which only a model can tell from an answer.
    /// A page, too, reports a failure in words alone.
    pub fn may_have_unmarked_failure(&self) -> bool {
        self.steps.iter().any(|step| {
            (step.is_call() && is_bare_message(&step.observation)) || page::is_described_in(&step.observation)
        })
    }

    /// Splits it into equal parts that are each readable in `prompt_bytes`. Most conversations are one part.
    pub fn parts(&self, prompt_bytes: usize) -> Vec<Self> {
        let count = self.steps.len().div_ceil((prompt_bytes / STEP_BYTES).max(MIN_PART_STEPS));
        if count <= 1 {
            return vec![self.clone()];
        }
        let size = self.steps.len().div_ceil(count);
        let part = |(at, steps): (usize, &[Step])| Self {
            task: self.task.clone(),
            earlier_steps: self.earlier_steps + at * size,
            steps: steps.to_vec(),
        };
        self.steps.chunks(size).enumerate().map(part).collect()
    }

    /// Drops what no prompt shows of the outputs, which are most of a conversation.
    pub fn shorten_outputs(&mut self) {
        for step in self.steps.iter_mut().filter(|step| step.is_call()) {
            step.observation = shortened_output(&step.observation, &DETAILS[0]);
        }
    }

    /// The texts by which existing lessons about the same things are found, the most telling first.
    pub fn queries(&self) -> Vec<String> {
        let texts = self.texts();
        let spoken_by = |wanted| texts.iter().filter(move |(voice, _)| *voice == wanted).map(|(_, text)| *text);
        let errors = spoken_by(Voice::Output).filter_map(ErrorSignature::of).map(|error| error.line().to_owned());
        let mut queries: Vec<String> = Vec::new();
        let conclusion = spoken_by(Voice::Assistant).next_back().map(String::from);
        for query in conclusion.into_iter().chain(spoken_by(Voice::User).map(String::from)).chain(errors) {
            if !queries.contains(&query) {
                queries.push(query);
            }
        }
        queries
    }

    /// Those of the [queries](Self::queries) that a recall sends to a holder anyway: the task and the error lines.
    pub fn recall_queries(&self) -> Vec<String> {
        let outputs = self.texts().into_iter().filter(|(voice, _)| *voice == Voice::Output);
        let errors = outputs.filter_map(|(_, text)| ErrorSignature::of(text)).map(|error| error.line().to_owned());
        let mut sent: Vec<String> = errors.collect();
        sent.push(self.task.clone());
        self.queries().into_iter().filter(|query| sent.contains(query)).collect()
    }

    /// All texts in their order, the task first.
    pub(super) fn texts(&self) -> Vec<(Voice, &str)> {
        let mut texts = vec![(Voice::User, self.task.as_str())];
        for step in &self.steps {
            texts.push((Voice::Assistant, &step.think));
            if step.is_call() || (step.action.is_empty() && page::is_described_in(&step.observation)) {
                texts.push((Voice::Call, &step.action));
                texts.push((Voice::Output, &step.observation));
            } else {
                texts.push((Voice::Assistant, step.words().unwrap_or_default()));
                texts.push((Voice::User, &step.observation));
            }
        }
        texts.retain(|(_, text)| !text.trim().is_empty());
        texts
    }

    /// Like [`Self::texts`], but tells the [prose](Voice::Prose) from the answer.
    pub(super) fn shown_texts(&self) -> Vec<(Voice, &str)> {
        let mut texts = self.texts();
        if self.has_calls() {
            for (voice, _) in texts.iter_mut().rev().filter(|(voice, _)| *voice == Voice::Assistant).skip(1) {
                *voice = Voice::Prose;
            }
        }
        texts
    }

    pub(super) fn render(&self, detail: &Detail) -> String {
        let mut rendered = String::new();
        for (at, (voice, text)) in self.shown_texts().into_iter().enumerate() {
            let (label, text) = detail.show(voice, text);
            if !text.is_empty() {
                rendered += &format!("{label}:\n{}", render::quoted(&text, usize::MAX));
            }
            if at == 0 && self.earlier_steps > 0 {
                rendered += &format!("[{} steps follow that were reviewed before; then:]\n", self.earlier_steps);
            }
        }
        rendered
    }
}

/// Keeps both ends of an output, and its error wherever that is.
fn shortened_output(output: &str, detail: &Detail) -> String {
    let Some(error) = ErrorSignature::of(output) else { return shortened(output, detail.output) };
    let short = shortened(output, detail.error);
    match output.find(error.line()) {
        Some(at) if !short.contains(error.line()) && detail.error > 0 => {
            let (before, rest) = output.split_at(at);
            format!(
                "{}\n{}",
                shortened(before, detail.error / 4).trim_end(),
                shortened(rest, detail.error * 3 / 4 - 16)
            )
        }
        _ => short,
    }
}

/// Both ends of a text, in about `limit` bytes. No word is split, because half a secret is not recognised as one.
pub(super) fn shortened(text: &str, limit: usize) -> String {
    const GAP: &str = " […] ";
    if text.len() <= limit {
        return text.to_owned();
    }
    if limit == 0 {
        return String::new();
    }
    let room = limit.saturating_sub(GAP.len());
    // Scripts without spaces may be cut anywhere.
    let is_break = |c: char| c.is_whitespace() || matches!(c, ',' | '"' | '\'') || is_unspaced(c);
    let breaks = || text.char_indices().filter(|(_, c)| is_break(*c)).map(|(at, _)| at);
    let head = breaks().take_while(|at| *at <= room * 2 / 3).last().unwrap_or(0);
    let tail = breaks().rev().take_while(|at| text.len() - at <= room / 3).last().unwrap_or(text.len());
    format!("{}{GAP}{}", &text[..head], text[tail..].trim_start())
}
