//! All feedback on one run, as one entry of its file.

use folklore_api::{Feedback, TimeMs};
use folklore_ingest::lines::{has_phrase, words};
use serde::{Deserialize, Serialize};

use super::{
    corrections::{KeptCorrection, RunCorrections},
    grade::{Complaint, CorrectionText},
};

/// The rejections and complaints of one run. The writer still sees further ones in the run's steps.
const MAX_OBJECTIONS: usize = 64;
/// A shorter text, such as "no", may occur in another by chance.
const MIN_QUOTED_WORDS: usize = 5;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Kept {
    feedback: Feedback,
    /// The timestamp of the import that brought it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    import_stamp_ms: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RunFeedback {
    entries: Vec<Kept>,
    /// Whether the run has had corrections that are no longer kept.
    #[serde(default)]
    lacks_corrections: bool,
}

impl RunFeedback {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Feedback> {
        self.entries.iter().map(|kept| &kept.feedback)
    }

    /// Adds a rejection that the agent's program has reported, unless it has that already.
    pub fn add_reported(&mut self, new: Feedback) {
        if !self.has(&new) {
            self.push_unless_full(new);
        }
    }

    /// Whether it has this rejection or complaint, from whatever time.
    pub(crate) fn has(&self, feedback: &Feedback) -> bool {
        self.iter().any(|old| is_repetition(old, feedback))
    }

    /// Adds a rejection or a complaint that was read from the run's steps, unless one that it has says the same.
    pub fn add_found(&mut self, new: Feedback) {
        if !self.iter().any(|old| is_repetition(old, &new) || is_quoted_in(old, &new)) {
            self.push_unless_full(new);
        }
    }

    /// Puts a grade in the place of the run's earlier one. One that only repeats the outcome changes nothing.
    pub fn set_grade(&mut self, new: Feedback) {
        let Feedback::Grade { outcome, reason, .. } = &new else { return };
        let is_known = |old: &Feedback| {
            matches!(old, Feedback::Grade { outcome: old_outcome, reason: old_reason, .. }
                if old_outcome == outcome && (reason.is_empty() || old_reason == reason))
        };
        if !self.iter().any(is_known) {
            self.entries.retain(|kept| !matches!(kept.feedback, Feedback::Grade { .. }));
            self.push(new);
        }
    }

    /// Its corrections, with the calls that staff have rejected. `None` if it has neither.
    pub fn corrections(&self) -> Option<RunCorrections> {
        let kept_correction = |kept: &Kept| {
            Some(KeptCorrection { remark: as_correction(&kept.feedback)?, import_stamp_ms: kept.import_stamp_ms })
        };
        let entries = Vec::from_iter(self.entries.iter().filter_map(kept_correction));
        if entries.is_empty() { None } else { Some(RunCorrections { entries, is_incomplete: self.lacks_corrections }) }
    }

    /// Replaces what [`Self::corrections`] returns. Those that it had before keep their kind and their time.
    pub(crate) fn set_corrections(&mut self, corrections: RunCorrections, now: TimeMs) {
        let earlier = Vec::from_iter(self.entries.extract_if(.., |kept| as_correction(&kept.feedback).is_some()));
        self.lacks_corrections = corrections.is_incomplete && !corrections.is_empty();
        for KeptCorrection { remark, import_stamp_ms } in corrections.entries {
            let feedback = match earlier.iter().find(|kept| as_correction(&kept.feedback).as_ref() == Some(&remark)) {
                Some(kept) => kept.feedback.clone(),
                None => Feedback::Correction { at: now, text: remark.text, reason: remark.reason },
            };
            self.entries.push(Kept { feedback, import_stamp_ms });
        }
    }

    /// Its complaints, with the calls that were rejected by someone who may be a customer.
    pub fn complaints(&self) -> Vec<Complaint> {
        let as_complaint = |feedback: &Feedback| match feedback {
            Feedback::Complaint { words, .. } => Some(Complaint { words: words.clone(), rejected_call: None }),
            Feedback::Rejection { call, reason, by_staff: false, .. } => {
                Some(Complaint { words: reason.clone(), rejected_call: Some(call.clone()) })
            }
            _ => None,
        };
        self.iter().filter_map(as_complaint).collect()
    }

    /// Its rejections and complaints. Unlike grades and corrections, they do not come with the run's end.
    pub fn objections(&self) -> impl Iterator<Item = &Feedback> {
        self.iter().filter(|feedback| matches!(feedback, Feedback::Rejection { .. } | Feedback::Complaint { .. }))
    }

    fn is_full(&self) -> bool {
        self.objections().count() >= MAX_OBJECTIONS
    }

    fn push_unless_full(&mut self, feedback: Feedback) {
        if self.is_full() {
            tracing::warn!(limit = MAX_OBJECTIONS, "a run has too many rejections and complaints; one is not kept");
        } else {
            self.push(feedback);
        }
    }

    fn push(&mut self, feedback: Feedback) {
        self.entries.push(Kept { feedback, import_stamp_ms: None });
    }
}

fn as_correction(feedback: &Feedback) -> Option<CorrectionText> {
    match feedback {
        Feedback::Correction { text, reason, .. } => {
            Some(CorrectionText { text: text.clone(), reason: reason.clone() })
        }
        Feedback::Rejection { call, reason, by_staff: true, .. } => Some(CorrectionText::of_rejection(call, reason)),
        _ => None,
    }
}

/// Whether two rejections or complaints differ only in their time.
fn is_repetition(old: &Feedback, new: &Feedback) -> bool {
    let is_same_kind = std::mem::discriminant(old) == std::mem::discriminant(new);
    is_same_kind && old.to_string() == new.to_string()
}

/// Whether `found` is how the run's steps show the rejection `known`. A framework may wrap the reason in its own words.
fn is_quoted_in(known: &Feedback, found: &Feedback) -> bool {
    let Feedback::Rejection { call, reason, .. } = known else { return false };
    match found {
        Feedback::Complaint { words: said, .. } => {
            let quotes = |text: &str, part: &str| words(part).len() >= MIN_QUOTED_WORDS && has_phrase(text, part);
            said == reason || quotes(said, reason) || quotes(reason, said)
        }
        Feedback::Rejection { call: found_call, reason: said, .. } => {
            let is_same_tool = call.split(' ').next() == found_call.split(' ').next();
            is_same_tool && (said.contains(reason.as_str()) || reason.contains(said.as_str()))
        }
        _ => false,
    }
}
