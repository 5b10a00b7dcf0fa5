//! Verifies that a model's quotation occurs in the step that it names.

use folklore_models::chat::without_hashes;
use folklore_protocol::canonical::{shorten, single_spaced};
use folklore_store::run::Run;

use crate::render::QUOTE;

/// A quotation with fewer letters and digits occurs by chance.
const MIN_QUOTE_CHARS: usize = 4;
/// A longer quotation repeats its step instead of pointing to one fact.
const MAX_QUOTE_BYTES: usize = 400;

/// Returns the quotation on one line, or a message for the model. Steps are numbered from 1.
pub(super) fn verify(quote: &str, step_number: usize, run: &Run) -> Result<String, String> {
    let quote = single_spaced(quote.trim_start_matches(QUOTE));
    let step = step_number.checked_sub(1).and_then(|at| run.steps.get(at));
    let step = step.ok_or_else(|| format!("there is no step {step_number}"))?;
    if quote.chars().filter(|c| c.is_alphanumeric()).count() < MIN_QUOTE_CHARS {
        return Err(format!("the quotation {quote:?} of step {step_number} is too short to prove anything"));
    }
    if quote.len() > MAX_QUOTE_BYTES {
        let bytes = quote.len();
        return Err(format!("a quotation of step {step_number} has {bytes} bytes: a piece of one line is wanted"));
    }
    // The model saw placeholders where the run has the markers of secrets.
    let comparable = |text: &str| single_spaced(&without_hashes(text));
    let wanted = comparable(&quote);
    if [&step.think, &step.action, &step.observation].iter().any(|text| comparable(text).contains(&wanted)) {
        return Ok(quote);
    }
    Err(format!("{:?} does not stand in step {step_number}", shorten(&quote, 80)))
}
