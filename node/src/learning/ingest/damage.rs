//! Finds out what redaction would take from a model's lesson, before the lesson is stored.

use folklore_protocol::{BankId, Evidence, Lesson};
use folklore_store::learn::Draft;

use super::{
    error::{IngestError, Result},
    unattended::elide_quoted_holes,
    waiting::WaitingLesson,
    writer::Ingest,
};
use crate::{
    privacy::sanitize::{Redactions, Strictness, Supplied, count_holes, placeholder},
    recall::given_text,
};

/// What a lesson would lose.
#[derive(Debug, Clone)]
pub(crate) struct Damage {
    /// The text that agents would get.
    pub text: String,
    /// The removed values, other than credentials. Empty if the lesson would lose only those.
    pub words: Vec<String>,
}

impl Ingest {
    /// `None` if agents would get the whole lesson.
    pub fn damage(&self, bank: &BankId, draft: &Draft, supplied: &Supplied) -> Option<Damage> {
        let (draft, supplied) = self.for_redaction(bank, draft.clone(), supplied.clone());
        Damage::of(draft, &supplied)
    }

    /// Unmasks the labels of the bank's system prompts in texts that a model is about to read.
    pub fn restore_labels<'t>(&self, bank: &BankId, texts: impl Iterator<Item = &'t mut String>) {
        let Some(operator) = self.origins.operator(bank) else { return };
        for text in texts {
            *text = operator.restore_labels(text);
        }
    }

    /// A lesson that needs `words`, as it waits for a person. The caller adds where it came from and where it goes.
    pub fn waiting_lesson(&self, bank: BankId, draft: Draft, supplied: Supplied, words: Vec<String>) -> WaitingLesson {
        let (draft, mut supplied) = self.for_redaction(&bank, draft, supplied);
        let mut declared = supplied.clone();
        declared.set_strictness(Strictness::SecretsOnly);
        let is_whole_if_declared = Damage::of(draft.clone(), &declared).is_none_or(|damage| damage.words.is_empty())
            && !words.iter().any(|word| placeholder::occurs_in(word));
        let Draft { mut fields, mut evidence } = draft;
        supplied.keep_words(&words);
        Redactions::default().withhold(&mut fields, &mut evidence, &supplied);
        supplied.mark_kept_answers(&mut fields);
        WaitingLesson {
            bank,
            fields,
            evidence,
            words,
            is_whole_if_declared,
            placement: None,
            sources: Vec::new(),
            only_read: Vec::new(),
            import_stamp_ms: None,
            line: None,
            concern: None,
            discarded_ms: None,
        }
    }
}

impl Damage {
    fn of(Draft { mut fields, mut evidence }: Draft, supplied: &Supplied) -> Option<Self> {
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
pub(super) fn redact_whole(
    draft: Draft,
    supplied: &Supplied,
    redactions: &mut Redactions,
) -> Result<(Lesson, Evidence)> {
    let Draft { mut fields, mut evidence } = draft;
    let mut words = redactions.withhold(&mut fields, &mut evidence, supplied);
    if supplied.allows_no_holes() && !elide_quoted_holes(&mut fields) {
        words.sort();
        words.dedup();
        return Err(IngestError::PrivateWords(words));
    }
    Ok((Lesson::new(fields)?, redactions.evidence(evidence)))
}
