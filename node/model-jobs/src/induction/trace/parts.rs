//! Cuts a trace that is too long for one prompt into parts, each with the trace's question.

use folklore_store::run::{Run, Step};

use crate::render::breaks::word_start;

/// A smaller part shows too little of a method.
const MIN_PART_BYTES: usize = 512;

/// A position in the text of a trace's steps, and the size of the parts from there on.
#[derive(Debug, Clone, Copy)]
pub struct PartCursor {
    offset: usize,
    part_bytes: usize,
}

impl PartCursor {
    pub fn new(trace: &Run, prompt_bytes: usize) -> Self {
        // An eighth is left for the prefixes of quoted lines.
        let room = (prompt_bytes - prompt_bytes / 8).saturating_sub(trace.task.len());
        Self { offset: 0, part_bytes: room.max(MIN_PART_BYTES) }
    }

    /// The part at this position. `None` at the end of the trace.
    pub fn part(&self, trace: &Run) -> Option<Run> {
        let remaining = text_bytes(trace).checked_sub(self.offset).filter(|bytes| *bytes > 0)?;
        // Parts are of equal size, or the last might have only the answer.
        let end = self.offset + remaining.div_ceil(remaining.div_ceil(self.part_bytes));
        let mut part = trace.clone();
        let mut position = 0;
        for text in part.steps.iter_mut().flat_map(|step| [&mut step.think, &mut step.action, &mut step.observation]) {
            let range = self.offset.saturating_sub(position)..break_before(text, end.saturating_sub(position));
            position += text.len();
            *text = text.get(range).unwrap_or_default().to_owned();
        }
        part.steps.retain(|step| step_bytes(step) > 0);
        Some(part)
    }

    pub fn is_at_start(&self) -> bool {
        self.offset == 0
    }

    pub fn advance(&mut self, part: &Run) {
        self.offset += text_bytes(part);
    }

    /// Makes the parts half as long as `part`. Returns false if they would be too short.
    pub fn halve(&mut self, part: &Run) -> bool {
        let half = text_bytes(part).div_ceil(2);
        self.part_bytes = half.max(MIN_PART_BYTES);
        text_bytes(part) > MIN_PART_BYTES
    }
}

/// The end of a sentence shortly before `limit`, or else of a word. It is near enough that no part is empty.
fn break_before(text: &str, limit: usize) -> usize {
    if limit >= text.len() {
        return text.len();
    }
    let earliest = limit.saturating_sub(MIN_PART_BYTES / 4);
    let mut breaks = (earliest..=limit).rev().filter(|at| text.is_char_boundary(*at)).peekable();
    let last = breaks.peek().copied().unwrap_or_default();
    let ends_sentence = |at: &usize| ["\n", ". ", "。"].iter().any(|mark| text[..*at].ends_with(mark));
    let word = Some(word_start(text, last)).filter(|at| *at >= earliest);
    breaks.find(ends_sentence).or(word).unwrap_or(last)
}

fn text_bytes(run: &Run) -> usize {
    run.steps.iter().map(step_bytes).sum()
}

fn step_bytes(step: &Step) -> usize {
    step.think.len() + step.action.len() + step.observation.len()
}
