//! Shows many runs turn by turn. A turn is one request to the model, with all calls of its reply.
//!
//! A script is shown as its code, the calls that it made, and what it returned.

use std::collections::HashSet;

use folklore_api::SCRIPT_TOOL;
use folklore_fixes::failure;
use folklore_scripts::is_inner;
use folklore_store::run::Step;
use serde_json::Value;

use super::{
    quote::{WHOLE, quoted, shortened},
    results::{self, Parts, Reading, Shown},
    transcript::Transcript,
};

const TASK_BYTES: usize = 1_500;
/// In a close reading, for the task and for each message.
const CLOSE_MESSAGE_BYTES: usize = 4_000;
const MIN_CALL_BYTES: usize = 240;
const MAX_CALL_BYTES: usize = 1_000;
const MIN_CODE_BYTES: usize = 2_000;
const MAX_CODE_BYTES: usize = 8_000;
const ERROR_BYTES: usize = 400;
const OUTLINE_TEXT_BYTES: usize = 120;
const OUTLINE_STEPS: usize = 12;

/// How much of a run is shown.
#[derive(Debug, Clone, Copy)]
pub struct TurnLimits {
    /// For the new parts of one result. The limits on other texts follow from it.
    pub result_bytes: usize,
    /// A longer run loses its middle, and so does a script with more calls.
    pub steps: usize,
}

struct PreparedStep<'t> {
    step: &'t Step,
    /// Counts from 1.
    turn: usize,
    /// How often it came in a row, with the same result.
    repeats: usize,
    has_failed: bool,
    result: Parts<'t>,
    /// The calls that it made, if it is a script.
    inner: Vec<PreparedStep<'t>>,
}

/// A run that can be rendered at any size.
pub struct Turns<'t> {
    task: &'t str,
    steps: Vec<PreparedStep<'t>>,
    reading: Reading,
    /// The number of its turns, as far as its steps are kept.
    pub count: usize,
}

/// Renders runs one after another, and remembers what it has shown of their results.
#[derive(Clone, Default)]
pub struct TurnWriter {
    shown: Shown,
    /// The room that a message of the present run has at least.
    message_bytes: usize,
}

impl<'t> Turns<'t> {
    pub fn of(transcript: &'t Transcript) -> Self {
        Self::new(transcript, &[], Reading::Survey)
    }

    /// A run in which the cause of a mistake is sought. A result that is cut keeps the first passages with the words of
    /// the `feedback`.
    pub fn of_mistake(transcript: &'t Transcript, feedback: &[&'t str]) -> Self {
        Self::new(transcript, feedback, Reading::Close)
    }

    fn new(transcript: &'t Transcript, feedback: &[&'t str], reading: Reading) -> Self {
        let mut unexplained: HashSet<&str> = transcript.steps.iter().flat_map(values_of_call).collect();
        unexplained.extend(feedback.iter().copied().flat_map(results::values));
        for value in results::values(&transcript.task) {
            unexplained.remove(value);
        }
        let mut steps: Vec<PreparedStep<'t>> = Vec::new();
        let mut count = 0;
        let mut position = transcript.earlier_steps;
        for group in transcript.steps.chunk_by(|_, next| is_inner(next)) {
            if count == 0 || !transcript.parallel_calls.contains(&position) {
                count += 1;
            }
            position += group.len();
            prepare(&mut steps, &group[0], &group[1..], count, &mut unexplained, reading);
        }
        Self { task: &transcript.task, steps, reading, count }
    }

    /// The task and the first calls, without their results.
    pub fn outline(&self) -> String {
        let calls = self.steps.iter().filter(|it| it.step.is_call());
        let mut text = format!("task:\n{}calls:\n", quoted(&shortened(self.task, 2 * OUTLINE_TEXT_BYTES), WHOLE));
        for call in calls.take(OUTLINE_STEPS) {
            text += &quoted(&shortened(&call.step.action, OUTLINE_TEXT_BYTES), WHOLE);
        }
        text
    }
}

/// Adds a step with its `inner_calls` to `steps`, or counts it as a repetition of the last.
fn prepare<'t>(
    steps: &mut Vec<PreparedStep<'t>>,
    step: &'t Step,
    inner_calls: &'t [Step],
    turn: usize,
    unexplained: &mut HashSet<&'t str>,
    reading: Reading,
) {
    // A later result only echoes what the agent has sent.
    for value in values_of_call(step) {
        unexplained.remove(value);
    }
    if let Some(last) = steps.last_mut()
        && last.step.action == step.action
        && last.step.observation == step.observation
    {
        last.repeats += 1;
        return;
    }
    let mut inner = Vec::new();
    for call in inner_calls {
        prepare(&mut inner, call, &[], turn, unexplained, reading);
    }
    let has_failed = failure(&step.action, &step.observation).is_some();
    let result = Parts::new(&step.observation, unexplained, reading);
    steps.push(PreparedStep { step, turn, repeats: 1, has_failed, result, inner });
}

/// The code of a call of the script tool. `None` also if redaction or shortening has broken its JSON.
fn code_of(action: &str) -> Option<String> {
    let arguments: Value = serde_json::from_str(action.strip_prefix(SCRIPT_TOOL)?.strip_prefix(' ')?).ok()?;
    arguments.get("code")?.as_str().map(String::from)
}

fn values_of_call(step: &Step) -> impl Iterator<Item = &str> {
    results::values(if step.is_call() { &step.action } else { "" })
}

impl TurnWriter {
    pub fn render(&mut self, run: &Turns<'_>, limits: TurnLimits) -> String {
        self.message_bytes = match run.reading {
            Reading::Survey => 0,
            Reading::Close => limits.result_bytes.saturating_mul(4).min(CLOSE_MESSAGE_BYTES),
        };
        let task = labelled("task", &shortened(run.task, TASK_BYTES.max(limits.result_bytes).max(self.message_bytes)));
        task + &self.render_steps(&run.steps, 0, limits)
    }

    /// `turn` is the one that the text before these steps has begun.
    fn render_steps(&mut self, steps: &[PreparedStep<'_>], mut turn: usize, limits: TurnLimits) -> String {
        let mut text = String::new();
        let omitted = steps.len().saturating_sub(limits.steps);
        let gap_at = limits.steps.div_ceil(2);
        for (at, step) in steps.iter().enumerate() {
            if omitted > 0 && at == gap_at {
                text += &format!("[{omitted} steps left out here]\n");
            }
            if (gap_at..gap_at + omitted).contains(&at) {
                continue;
            }
            if step.turn != turn {
                turn = step.turn;
                text += &format!("turn {turn}\n");
            }
            text += &self.render_step(step, limits);
        }
        text
    }

    fn render_step(&mut self, prepared: &PreparedStep<'_>, limits: TurnLimits) -> String {
        let step = prepared.step;
        let limit = limits.result_bytes;
        let call_bytes = limit.clamp(MIN_CALL_BYTES, MAX_CALL_BYTES);
        // Words that no call follows are the answer.
        let message_bytes = call_bytes.max(self.message_bytes);
        let prose_bytes = if step.action.is_empty() { message_bytes } else { limit.min(MAX_CALL_BYTES) / 2 };
        let prose = if is_inner(step) { "" } else { step.think.as_str() };
        let mut text = labelled("assistant", &shortened(prose, prose_bytes));
        if step.is_message() {
            text += &labelled("assistant", &shortened(step.words().unwrap_or_default(), message_bytes));
            return text + &labelled("user", &shortened(&step.observation, message_bytes));
        }
        let code = code_of(&step.action);
        let is_script = code.is_some() || !prepared.inner.is_empty();
        if is_script {
            let code_bytes = limit.saturating_mul(8).clamp(MIN_CODE_BYTES, MAX_CODE_BYTES);
            text += &labelled("script", &shortened(code.as_deref().unwrap_or(&step.action), code_bytes));
            text += &self.render_steps(&prepared.inner, prepared.turn, limits);
        } else {
            let label = if is_inner(step) { "call by the script" } else { "call" };
            text += &labelled(label, &shortened(&step.action, call_bytes));
        }
        let result = if prepared.has_failed && step.observation.len() <= ERROR_BYTES {
            step.observation.clone()
        } else {
            let limit = if prepared.has_failed { limit.max(ERROR_BYTES) } else { limit };
            prepared.result.render(limit, &mut self.shown)
        };
        text += &labelled(if is_script { "the script returned" } else { "result" }, &result);
        if prepared.repeats > 1 {
            text += &format!("[the same call and result, {} times in a row]\n", prepared.repeats);
        }
        text
    }
}

fn labelled(label: &str, text: &str) -> String {
    if text.trim().is_empty() { String::new() } else { format!("{label}:\n{}", quoted(text, WHOLE)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: TurnLimits = TurnLimits { result_bytes: 10_000, steps: usize::MAX };

    fn transcript(calls: &[(&str, &str)]) -> Transcript {
        let step = |(action, result): &(&str, &str)| Step {
            action: format!("{action} {{}}"),
            observation: (*result).into(),
            ..Step::default()
        };
        Transcript { task: "Launch it.".into(), steps: calls.iter().map(step).collect(), ..Transcript::default() }
    }

    #[test]
    fn parallel_calls_share_a_turn() {
        let mut run = transcript(&[("tide", "high"), ("crane", "free"), ("launch", "done")]);
        run.parallel_calls.insert(1);
        let turns = Turns::of(&run);
        assert_eq!(turns.count, 2);
        assert_eq!(
            TurnWriter::default().render(&turns, ALL),
            "task:\n> Launch it.\nturn 1\ncall:\n> tide {}\nresult:\n> high\ncall:\n> crane {}\nresult:\n> free\n\
             turn 2\ncall:\n> launch {}\nresult:\n> done\n"
        );
    }

    #[test]
    fn a_loop_is_shown_once_and_counts_all_its_turns() {
        let run = transcript(&[("search", "[]"); 15]);
        let turns = Turns::of(&run);
        let text = TurnWriter::default().render(&turns, ALL);
        assert_eq!((turns.count, text.matches("search").count()), (15, 1));
        assert!(text.ends_with("15 times in a row]\n"), "{text}");
    }

    #[test]
    fn a_long_run_keeps_both_ends() {
        let run = transcript(&[("first", "1"), ("second", "2"), ("third", "3"), ("last", "4")]);
        let text = TurnWriter::default().render(&Turns::of(&run), TurnLimits { steps: 2, ..ALL });
        assert!(text.contains("first") && text.contains("[2 steps left out here]\nturn 4\ncall:\n> last"), "{text}");
    }
}
