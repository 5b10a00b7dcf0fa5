//! How much of each kind of text a prompt shows.

use folklore_fixes::ErrorSignature;

use super::{
    quote::shortened,
    transcript::{Transcript, Voice},
};

const SHORT_PROSE_BYTES: usize = 300;
/// Enough to tell what a user's reply is about.
const LEAST_PROSE_BYTES: usize = 72;

/// The bytes that are shown of each text.
#[derive(Clone, Copy)]
pub struct Detail {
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

    /// The most bytes that are shown of a text.
    pub fn allowance(&self, voice: Voice, text: &str) -> usize {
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
pub const DETAILS: [Detail; 6] = [
    Detail { user: 4_000, assistant: 1_500, prose: 1_500, call: 600, output: 500, error: 1_200 },
    Detail { user: 3_000, assistant: 1_000, prose: 1_000, call: 300, output: 200, error: 600 },
    Detail { user: 2_000, assistant: 600, prose: 600, call: 200, output: 0, error: 400 },
    Detail { user: 1_000, assistant: 300, prose: 300, call: 120, output: 0, error: 200 },
    Detail { user: 400, assistant: 120, prose: 120, call: 80, output: 0, error: 80 },
    Detail { user: 160, assistant: 0, prose: 0, call: 40, output: 0, error: 0 },
];

/// Tried first for a graded pass. Its lessons are the choices in its answer, and the records that led to them.
pub const PASSED_DETAIL: Detail =
    Detail { user: 6_000, assistant: 6_000, prose: 6_000, call: 2_000, output: 3_000, error: 3_000 };

/// Tried first for a corrected run. The reason for the right answer is often in an output that showed no error.
pub fn corrected_details() -> [Detail; 7] {
    [16_000, 10_000, 7_000, 5_000, 3_000, 2_000, 1_200].map(|output| Detail {
        user: output.max(DETAILS[0].user),
        assistant: output.max(DETAILS[0].assistant),
        prose: output.max(DETAILS[0].assistant),
        call: output,
        output,
        error: output,
    })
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

impl Transcript {
    /// Drops what no prompt shows of the outputs, which are most of a conversation.
    pub fn shorten_outputs(&mut self) {
        for step in self.steps.iter_mut().filter(|step| step.is_call()) {
            step.observation = shortened_output(&step.observation, &DETAILS[0]);
        }
    }
}
