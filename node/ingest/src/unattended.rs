//! What the rules do differently for a fleet's agents, which cannot be asked to explain a failure.

use folklore_fixes::{
    ToolKind, failure,
    lesson_text::{self, FixAdvice},
    step::exited_observation,
    tags::{UNCONFIRMED, UNMARKED_ERROR},
};
use folklore_model_jobs::{is_bare_message, is_refusal, tool_of};
use folklore_privacy::{is_function_word, pieces, placeholder, restore_proposed};
use folklore_protocol::{Lesson, LessonDraft};
use folklore_recall::triggers::set_phrases;
use folklore_store::{
    learn::{self, Draft, Given},
    run::{Run, Step},
};

const CAVEAT: &str = "Not confirmed: this is only what an earlier run did before the error went away.";
/// The steps after a refused call in which its retry is looked for.
const MAX_RETRY_STEPS: usize = 4;
/// A shorter word occurs in a message and a tool's name by chance.
const MIN_SHARED_WORD_BYTES: usize = 3;
const MAX_ACKNOWLEDGEMENT_WORDS: usize = 2;

/// Adds a caveat to a fix that its run does not establish. A fix for an unmarked error also gets a trigger phrase.
pub(crate) fn as_observation(lesson: &Lesson, allows_placeholders: bool) -> Option<Lesson> {
    let mut fields = LessonDraft { content: format!("{}\n{CAVEAT}", lesson.content), ..lesson.fields().clone() };
    if fields.tags.iter().any(|tag| tag == UNMARKED_ERROR) {
        let phrase = if allows_placeholders {
            // A placeholder in a phrase stands for any text.
            fields.task.replace('…', &placeholder::of_kind(placeholder::UNNAMED))
        } else {
            fields.task.split('…').max_by_key(|part| part.len()).unwrap_or_default().trim().to_owned()
        };
        if let Err(error) = set_phrases(&mut fields, &[phrase]) {
            tracing::debug!(%error, "only the briefing will give a fix");
        }
    }
    Lesson::new(fields).ok()
}

/// Puts an ellipsis for what redaction took from a lesson's quoted error, its title and its task, which differs from
/// case to case anyway. Returns false if the advice itself has lost more than a credential.
pub(crate) fn elide_quoted_holes(lesson: &mut LessonDraft) -> bool {
    let advice = FixAdvice::parse(&lesson.content).map_or(lesson.content.as_str(), |fix| fix.remedy);
    if placeholder::holes(advice).chain(placeholder::holes(&lesson.not_when)).next().is_some() {
        return false;
    }
    for text in [&mut lesson.content, &mut lesson.title, &mut lesson.applies_when, &mut lesson.task] {
        *text = placeholder::elide_holes(text).into_owned();
    }
    true
}

/// Removes the request that a lesson quotes as its example, and the agent's reason for declining it. Both describe
/// one caller, even if they have no word that looks private.
pub(crate) fn drop_quotations(lesson: &mut LessonDraft) {
    if let Some(advice) = lesson_text::before_reason(&lesson.content) {
        lesson.content = format!("{advice} in an earlier run.");
    }
    if let Some(condition) = lesson_text::before_example(&lesson.applies_when) {
        lesson.applies_when = condition.to_owned();
    }
    lesson.task.clear();
}

/// The position of the call that the last of `steps` retries, if that call was refused without a sign of failure.
///
/// The call is no lookup, and was answered with a sentence. The agent then called another tool, and the very same call
/// got another answer. A result that merely changes, as a status does, shows nothing. So the sentence must name that
/// tool, or be worded as a refusal while the later answer is not, or give way to a plain result after a change.
pub fn refused_call(steps: &[&Step]) -> Option<usize> {
    let (retry, earlier) = steps.split_last()?;
    let tool = tool_of(retry).filter(|tool| !is_lookup(tool))?;
    let at = earlier.iter().rposition(|step| step.action == retry.action)?;
    let message = &earlier[at].observation;
    let between = &earlier[at + 1..];
    if between.len() > MAX_RETRY_STEPS || !is_bare_message(message) {
        return None;
    }
    let has_word = |text: &str, word: &str| pieces(text).any(|piece| piece.eq_ignore_ascii_case(word));
    let is_clue = |word: &str| {
        let is_telling = word.len() >= MIN_SHARED_WORD_BYTES && !is_function_word(word);
        is_telling && has_word(message, word) && !has_word(tool, word) && !has_word(&retry.observation, word)
    };
    let others: Vec<&str> = between.iter().filter_map(|step| tool_of(step)).filter(|other| *other != tool).collect();
    let is_named = others.iter().any(|other| pieces(other).any(is_clue));
    let is_lifted = !others.is_empty() && is_refusal(message) && !is_refusal(&retry.observation);
    let is_settled = others.iter().any(|other| !is_lookup(other)) && is_plain_result(&retry.observation);
    let has_failed = |step: &Step| failure(&step.action, &step.observation).is_some();
    ((is_named || is_lifted || is_settled) && !has_failed(earlier[at]) && !has_failed(retry)).then_some(at)
}

/// The fixes that the rules find once the [refused calls](refused_call) of a run count as failures.
pub(crate) fn unmarked_fixes(run: &Run, given: Given<'_>) -> Vec<Draft> {
    let steps: Vec<&Step> = run.steps.iter().collect();
    let refused: Vec<usize> = (1..=steps.len()).filter_map(|end| refused_call(&steps[..end])).collect();
    if refused.is_empty() {
        return Vec::new();
    }
    let mut marked = run.clone();
    for at in &refused {
        let step = &mut marked.steps[*at];
        step.observation = exited_observation(1, &step.observation);
    }
    let mut drafts = learn::from_run(&marked, given).lessons;
    drafts.retain(|draft| refused.iter().any(|at| draft.fields.applies_when.ends_with(steps[*at].observation.trim())));
    for draft in &mut drafts {
        draft.fields.tags.extend([UNCONFIRMED.to_owned(), UNMARKED_ERROR.to_owned()]);
    }
    drafts
}

/// All that the rules find in a run that has no outcome.
pub(crate) fn fixes_in(run: &Run, given: Given<'_>) -> Vec<LessonDraft> {
    let drafts = learn::from_run(run, given).lessons.into_iter().chain(unmarked_fixes(run, given));
    drafts.map(|draft| draft.fields).collect()
}

/// Whether the rules find a fix in `run` that they do not find in its first `known` steps.
pub fn has_new_fix(mut run: Run, known: usize) -> bool {
    restore_proposed(&mut run.steps);
    let found = fixes_in(&run, &|_| None);
    run.steps.truncate(known);
    !found.is_empty() && found != fixes_in(&run, &|_| None)
}

/// Whether a result is JSON or a mere acknowledgement. A tool that answers like this uses sentences for its errors.
fn is_plain_result(result: &str) -> bool {
    let result = result.trim();
    result.starts_with(['{', '['])
        || result.split_whitespace().count() <= MAX_ACKNOWLEDGEMENT_WORDS && !is_refusal(result)
}

fn is_lookup(tool: &str) -> bool {
    matches!(ToolKind::of_tool(tool), ToolKind::Read | ToolKind::Search | ToolKind::Wait)
}

/// Whether the agent of a run worked only with tools, and never with a shell.
pub fn has_only_tool_calls(run: &Run) -> bool {
    run.steps.iter().all(|step| !step.is_call() || tool_of(step).is_some())
}
