//! Finds out what redaction would remove from a model's lesson, before the lesson is stored.

use folklore_privacy::{Redactions, Supplied, count_holes, placeholder, routine};
use folklore_protocol::{Evidence, Lesson};
use folklore_recall::given_text;
use folklore_store::{learn::Draft, lesson_class::Classified};

use super::{
    error::{IngestError, Result},
    unattended::elide_quoted_holes,
};

/// What redaction would remove from a lesson, and the text that would remain.
#[derive(Debug, Clone)]
pub struct RedactionLoss {
    /// The text that agents would get.
    pub text: String,
    /// The removed values, other than credentials. Empty if the lesson would lose only those.
    pub words: Vec<String>,
}

impl RedactionLoss {
    pub(crate) fn of(Draft { mut fields, mut evidence }: Draft, supplied: &Supplied) -> Option<Self> {
        if fields.class().is_routine() {
            fields = routine::in_words(&fields);
        }
        let before = given_text(&fields);
        let removed = Redactions::default().withhold(&mut fields, &mut evidence, supplied);
        let text = given_text(&fields);
        if count_holes(&text) <= count_holes(&before) {
            return None;
        }
        let mut words: Vec<String> = Vec::new();
        for word in removed {
            if text.matches(&word).count() < before.matches(&word).count() && !words.contains(&word) {
                words.push(word);
            }
        }
        if words.is_empty() && supplied.allows_no_holes() {
            // A pattern has removed a contact detail.
            words.extend(placeholder::holes(&text).map(String::from));
        }
        Some(Self { text, words })
    }

    /// Has the lesson wait although it loses only credentials. Their placeholders stand for them in `words`.
    pub fn count_credentials(&mut self) {
        for range in placeholder::ranges(&self.text) {
            let found = &self.text[range];
            if count_holes(found) > 0 && !self.words.iter().any(|word| word == found) {
                self.words.push(found.to_owned());
            }
        }
    }
}

/// Redacts and validates a lesson. Fails if its bank stores no lesson with a hole, and the advice would have one.
/// No bank stores a routine with one.
pub(crate) fn redact_whole(
    draft: Draft,
    supplied: &Supplied,
    redactions: &mut Redactions,
) -> Result<(Lesson, Evidence)> {
    if draft.fields.class().is_routine()
        && let Some(damage) = RedactionLoss::of(draft.clone(), supplied)
    {
        return Err(IngestError::PrivateWords(damage.words));
    }
    let Draft { mut fields, mut evidence } = draft;
    let mut words = redactions.withhold(&mut fields, &mut evidence, supplied);
    if supplied.allows_no_holes() && !elide_quoted_holes(&mut fields) {
        words.sort();
        words.dedup();
        return Err(IngestError::PrivateWords(words));
    }
    Ok((Lesson::new(fields)?, redactions.evidence(evidence)))
}
