//! Shows a run as numbered steps, which an answer can cite.
//!
//! To fit the budget, the middle of long texts is left out first, and then the middle of the run. A marker gives the
//! size of each omission.

use folklore_store::run::{Run, Step};
use std::{fmt::Write as _, ops::Range};

use super::quote::{WHOLE, quoted};

/// Limits on each text of a step, which are tried in turn until the run fits.
const TEXT_BYTES: [usize; 6] = [8_192, 3_072, 1_536, 768, 384, 192];
/// The limit on the task's text.
const TASK_BYTES: usize = 4_096;
/// The steps that are always shown at each end of a run.
const MIN_STEPS: usize = 1;
/// Room for the line that counts the omitted steps.
const OMISSION_BYTES: usize = 64;
/// No text is shortened below this.
const MIN_TEXT_BYTES: usize = 96;

/// A step of a prompt, by the numbers that the prompt gives it. Both start at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StepNumber {
    pub run: usize,
    pub step: usize,
}

/// Rendered runs, with the step that each line shows.
#[derive(Default)]
pub(crate) struct Excerpt {
    pub text: String,
    /// One entry for each line of `text`. `None` for a line outside the steps.
    pub line_steps: Vec<Option<StepNumber>>,
}

impl Excerpt {
    /// Appends whole lines that belong to no step.
    pub fn push_text(&mut self, lines: &str) {
        self.push(lines, None);
    }

    /// Appends what [`run`] returns.
    pub fn push_run(&mut self, run: &Run, number: usize, max: usize) {
        if max == WHOLE {
            return self.push_whole_run(run, number);
        }
        let limit = (max / 4).max(MIN_TEXT_BYTES);
        let head = head(run, number, limit.min(TASK_BYTES), limit);
        self.push_text(&head);
        let (steps, omitted) = fitted_steps(run, max.saturating_sub(head.len()));
        for (at, text) in steps.iter().enumerate() {
            let step = at + 1;
            if !omitted.contains(&at) {
                self.push(text, Some(StepNumber { run: number, step }));
            } else if at == omitted.start {
                self.push_text(&format!("[steps {step} to {}: {} steps left out here]\n", omitted.end, omitted.len()));
            }
        }
    }

    fn push_whole_run(&mut self, run: &Run, number: usize) {
        self.push_text(&head(run, number, WHOLE, WHOLE));
        for (one, at) in run.steps.iter().zip(1..) {
            self.push(&step(one, at, WHOLE), Some(StepNumber { run: number, step: at }));
        }
    }

    fn push(&mut self, lines: &str, step: Option<StepNumber>) {
        self.text.push_str(lines);
        self.line_steps.extend(lines.lines().map(|_| step));
    }
}

/// Renders a run in `max` bytes, unless its first and last step alone need more. `number` names it in the prompt.
#[must_use]
pub(crate) fn run(run: &Run, number: usize, max: usize) -> String {
    let mut excerpt = Excerpt::default();
    excerpt.push_run(run, number, max);
    excerpt.text
}

/// The text of every step, and the steps that must be left out for the rest to fit in `room` bytes.
fn fitted_steps(run: &Run, room: usize) -> (Vec<String>, Range<usize>) {
    let steps_within =
        |limit| -> Vec<String> { run.steps.iter().zip(1..).map(|(one, number)| step(one, number, limit)).collect() };
    for limit in TEXT_BYTES {
        let steps = steps_within(limit);
        if steps.iter().map(String::len).sum::<usize>() <= room {
            return (steps, 0..0);
        }
    }
    let steps = steps_within((room / 8).clamp(MIN_TEXT_BYTES, 2 * MIN_TEXT_BYTES));
    let omitted = middle(&steps, room);
    (steps, omitted)
}

/// The steps that remain after taking as many from either end as fit.
fn middle(steps: &[String], room: usize) -> Range<usize> {
    let mut first = 0;
    let mut last = 0;
    let mut used = OMISSION_BYTES;
    while first + last < steps.len() {
        let from_end = last < first;
        let at = if from_end { steps.len() - 1 - last } else { first };
        let len = steps.get(at).map_or(0, String::len);
        if used + len > room && first.min(last) >= MIN_STEPS {
            break;
        }
        used += len;
        if from_end {
            last += 1;
        } else {
            first += 1;
        }
    }
    first..steps.len() - last
}

/// The task in `task_limit` bytes, and the outcome with at most `limit` bytes of each text.
fn head(run: &Run, number: usize, task_limit: usize, limit: usize) -> String {
    let mut out = format!("RUN {number}\n");
    let outcome = &run.outcome;
    let _ = writeln!(out, "outcome: {}", outcome.status);
    if !run.domain.is_empty() {
        let _ = write!(out, "domain:\n{}", quoted(&run.domain, 256));
    }
    let _ = write!(out, "task:\n{}", quoted(&run.task, task_limit));
    if let Some(reason) = &outcome.reason {
        let _ = write!(out, "what the judge said:\n{}", quoted(reason, limit));
    }
    for (what, texts) in [
        ("moves that the judge expected", outcome.expected.as_deref().unwrap_or_default()),
        ("words that the judge missed in the answer", &outcome.missing_answers[..]),
    ] {
        if !texts.is_empty() {
            let _ = write!(out, "{what}:\n{}", quoted(&texts.join("\n"), limit));
        }
    }
    out
}

fn step(step: &Step, number: usize, limit: usize) -> String {
    let mut out = format!("step {number}\n");
    for (what, text) in [("thought", &step.think), ("action", &step.action), ("observation", &step.observation)] {
        if !text.trim().is_empty() {
            let _ = write!(out, "{what}:\n{}", quoted(text, limit));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn long(steps: usize, bytes: usize) -> Run {
        let one = |at: usize| Step {
            action: format!("look {at}"),
            observation: format!("{at} é{}end {at}", "x\n".repeat(bytes / 2)),
            ..Step::default()
        };
        Run { task: "find it".into(), steps: (1..=steps).map(one).collect(), ..Run::default() }
    }

    #[test]
    fn a_long_text_loses_its_middle_and_says_so() {
        let shown = run(&long(3, 40_000), 1, 20_000);
        assert!(shown.len() <= 20_000 && shown.contains("bytes left out here"), "{}", shown.len());
        assert!(shown.contains("> 1 é") && shown.contains("end 1\n"));
    }

    #[test]
    fn a_long_run_keeps_both_ends_and_says_what_is_missing() {
        let shown = run(&long(1_000, 400), 2, 8_192);
        assert!(shown.len() <= 8_192, "{}", shown.len());
        assert!(shown.starts_with("RUN 2\n") && shown.contains("step 1\n") && shown.contains("step 1000\n"));
        assert!(shown.contains("steps left out here]"));
    }

    #[test]
    fn each_line_is_attributed_to_its_run_and_step() {
        let mut excerpt = Excerpt::default();
        excerpt.push_run(&long(1_000, 400), 1, 8_192);
        excerpt.push_text("\n");
        excerpt.push_run(&long(2, 10), 2, 8_192);
        assert_eq!(excerpt.text.lines().count(), excerpt.line_steps.len());
        let steps_of = |wanted: &str| -> Vec<_> {
            let lines = excerpt.text.lines().zip(&excerpt.line_steps).filter(|(line, _)| *line == wanted);
            lines.map(|(_, step)| step.map(|it| (it.run, it.step))).collect()
        };
        assert_eq!(steps_of("> find it"), [None, None]);
        assert_eq!(steps_of("> look 2"), [Some((1, 2)), Some((2, 2))]);
        assert_eq!(steps_of("> look 1000"), [Some((1, 1_000))]);
    }
}
