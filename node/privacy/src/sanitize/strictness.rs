//! How much a lesson loses. The owner of its bank decides that, or a person who has read the lesson.

use super::{marker, names::mentions_credential, shape::is_decorated, span::PrivacyReason};

/// A key or a token has at least this many characters. A shorter generated value is more often a code.
pub(super) const MIN_KEY_BYTES: usize = 16;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    /// Every value goes that is not plainly harmless, because it may be a customer's.
    #[default]
    CustomerData,
    /// Like `CustomerData`, but the ordinary words and codes of the team's [correction](crate::sanitize::correction) stay.
    CorrectionWords,
    /// A caller's run loses only its [identifiers](crate::sanitize::identifiers). A coding agent's is treated as in any bank.
    Identifiers,
    /// The owner has declared that the bank's runs hold no customers' data.
    SecretsOnly,
    /// A person has approved the text as it is.
    Approved,
}

impl Strictness {
    pub fn removes_customer_data(self) -> bool {
        matches!(self, Self::CustomerData | Self::CorrectionWords | Self::Identifiers)
    }

    /// Whether a `value` of `text` must go, if it was found for this `reason`.
    pub(super) fn removes(self, reason: PrivacyReason, value: &str, text: &str) -> bool {
        if reason == PrivacyReason::Credential || marker::find(value).next().is_some() {
            return true;
        }
        match self {
            Self::CustomerData | Self::CorrectionWords | Self::Identifiers => true,
            Self::SecretsOnly => {
                let sentences = text.lines().flat_map(|line| line.split(". "));
                let is_near_credential = || sentences.filter(|it| it.contains(value)).any(mentions_credential);
                let may_be_secret = || value.len() >= MIN_KEY_BYTES || is_decorated(value) || is_near_credential();
                reason == PrivacyReason::Opaque && may_be_secret()
            }
            Self::Approved => false,
        }
    }
}
