//! Renders runs for a prompt.
//!
//! Every line is prefixed with `> `, so run content cannot escape the quotation and pose as an instruction. To fit the
//! budget, the middle of long texts is elided first, then the middle of the run. A marker gives the size of each
//! omission.

use folklore_store::run::{Run, Step};
use std::fmt::Write as _;

/// The prefix of each quoted line.
pub const QUOTE: &str = "> ";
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
/// The length of the marker that stands for a secret in a conversation.
const MARKER_BYTES: usize = 21;

/// Renders a run in `max` bytes, unless its first and last step alone need more. `number` names it in the prompt.
#[must_use]
pub fn run(run: &Run, number: usize, max: usize) -> String {
    let head = head(run, number, (max / 4).max(MIN_TEXT_BYTES));
    let room = max.saturating_sub(head.len());
    let steps_within =
        |limit| -> Vec<String> { run.steps.iter().zip(1..).map(|(one, number)| step(one, number, limit)).collect() };
    for limit in TEXT_BYTES {
        let steps = steps_within(limit).concat();
        if steps.len() <= room {
            return head + &steps;
        }
    }
    let limit = (room / 8).clamp(MIN_TEXT_BYTES, 2 * MIN_TEXT_BYTES);
    head + &both_ends(&steps_within(limit), room)
}

/// As many steps from either end as fit, and a line that says how many are missing between them.
fn both_ends(steps: &[String], room: usize) -> String {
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
    let gone = steps.len() - first - last;
    let mut out = steps.iter().take(first).map(String::as_str).collect::<String>();
    if gone > 0 {
        let _ = writeln!(out, "[steps {} to {}: {gone} steps left out here]", first + 1, first + gone);
    }
    out.extend(steps.iter().skip(first + gone).map(String::as_str));
    out
}

/// The task and outcome, with at most `limit` bytes of each text.
fn head(run: &Run, number: usize, limit: usize) -> String {
    let mut out = format!("RUN {number}\n");
    let outcome = &run.outcome;
    let _ = writeln!(out, "outcome: {}", outcome.status);
    if !run.domain.is_empty() {
        let _ = write!(out, "domain:\n{}", quoted(&run.domain, 256));
    }
    let _ = write!(out, "task:\n{}", quoted(&run.task, limit.min(TASK_BYTES)));
    if let Some(reason) = &outcome.reason {
        let _ = write!(out, "what the judge said:\n{}", quoted(reason, limit.min(1_024)));
    }
    for (what, texts) in [
        ("moves that the judge expected", outcome.expected.as_deref().unwrap_or_default()),
        ("words that the judge missed in the answer", &outcome.missing_answers[..]),
    ] {
        if !texts.is_empty() {
            let _ = write!(out, "{what}:\n{}", quoted(&texts.join("\n"), limit.min(2_048)));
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

/// The quoted lines of the steps in `rendered` runs, each with the numbers of its run and step.
pub(super) fn step_lines(rendered: &str) -> impl Iterator<Item = ((usize, usize), &str)> {
    let mut run = 0;
    let mut step = None;
    rendered.lines().filter_map(move |line| {
        match line.split_once(' ')? {
            ("RUN", number) => {
                run = number.parse().ok()?;
                step = None;
            }
            ("step", number) => step = number.parse().ok(),
            _ => {}
        }
        Some(((run, step?), line.strip_prefix(QUOTE)?))
    })
}

/// Prefixes each line with [`QUOTE`]. If the text exceeds `max` bytes, a marker replaces its middle.
#[must_use]
pub fn quoted(text: &str, max: usize) -> String {
    let mut out = String::new();
    let mut put = |text: &str| {
        for line in text.lines() {
            out.push_str(QUOTE);
            out.push_str(line);
            out.push('\n');
        }
    };
    if text.len() <= max {
        put(text);
        return out;
    }
    let head = end_of_head(text, max * 2 / 3);
    let tail = start_of_tail(text, text.len() - max / 3);
    put(text.get(..head).unwrap_or_default());
    put(&format!("[... {} bytes left out here ...]", tail - head));
    put(text.get(tail..).unwrap_or_default());
    out
}

fn end_of_head(text: &str, mut at: usize) -> usize {
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    at
}

fn start_of_tail(text: &str, mut at: usize) -> usize {
    while !text.is_char_boundary(at) {
        at += 1;
    }
    // The digits of a secret's marker must not be sent without the word that identifies them.
    at + text[at..]
        .bytes()
        .take(MARKER_BYTES)
        .take_while(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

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

    proptest! {
        #[test]
        fn no_line_of_a_run_can_pass_for_one_of_ours(text in "(?s).{0,300}", max in 16_usize..400) {
            for line in quoted(&text, max).lines() {
                prop_assert!(line.starts_with(QUOTE));
            }
        }
    }
}
