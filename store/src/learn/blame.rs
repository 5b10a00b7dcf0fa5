//! Guesses the step at which a failed conversation went wrong.
//!
//! No lesson uses the guess: on runs annotated by people it is no better than always naming the second step. The
//! function remains because it is public API.

use super::moves::{Move, error_line, message};
use crate::run::Run;
use std::collections::BTreeSet;

/// When the numbers in a step count as an unsupported claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// How many new numbers the step must introduce.
    pub figures: usize,
    /// The minimum number of digits in each.
    pub digits: usize,
}

/// The step, from 1, that first states unsupported numbers; else the first that failed; else the last message.
#[must_use]
pub fn blamed_under(run: &Run, bounds: Bounds) -> Option<usize> {
    let exit_code = |line: &str| line.trim_start().strip_prefix("exitcode:")?.trim_start().chars().next();
    let failed = |output: &str| error_line(output).is_some() || output.lines().filter_map(exit_code).any(|c| c != '0');
    let is_sentence = |text: &str| text.split_whitespace().count() > 3;
    first_unsupported(run, bounds)
        .or_else(|| run.steps.iter().position(|step| !step.action.trim().is_empty() && failed(&step.observation)))
        .or_else(|| run.steps.iter().rposition(|step| message(&step.action).is_some_and(is_sentence)))
        .map(|at| at + 1)
}

fn first_unsupported(run: &Run, bounds: Bounds) -> Option<usize> {
    let mut known: BTreeSet<&str> = figures(&run.task, bounds.digits, true).into_iter().collect();
    run.steps.iter().position(|step| {
        let is_code = matches!(Move::of(&step.action), Move::Command(_));
        let stated = [figures(&step.think, bounds.digits, false), figures(&step.action, bounds.digits, is_code)];
        let new = stated.into_iter().flatten().filter(|number| known.insert(number)).count();
        for text in [&step.think, &step.action, &step.observation] {
            known.extend(figures(text, bounds.digits, true));
        }
        new >= bounds.figures
    })
}

/// The numbers in a text. Results of a calculation (`= 12`) are included only with `derived_too`.
fn figures(text: &str, min_digits: usize, derived_too: bool) -> Vec<&str> {
    let mut out = Vec::new();
    let mut rest = text;
    let mut before = "";
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let offset = text.len() - rest.len();
        before = text.get(..offset + start).unwrap_or(before);
        let tail = rest.get(start..).unwrap_or_default();
        let len = tail.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(tail.len());
        let (figure, behind) = tail.split_at(len);
        rest = behind;
        let figure = figure.trim_end_matches(['.', ',']);
        let derived = before.trim_end_matches([' ', '$', '€', '£', '*']).ends_with('=');
        if figure.bytes().filter(u8::is_ascii_digit).count() >= min_digits && (derived_too || !derived) {
            out.push(figure);
        }
    }
    out
}
