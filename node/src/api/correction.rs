//! A correction: what would have been right in a run, according to a grader or a reviewer.

use folklore_formats::outcomes::MAX_CORRECTION_BYTES;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Answer, ApiError, EndRequest, supersede::take_field};

/// The reply to a correction that no model will read.
pub(crate) const NO_AUTHOR: &str = "the correction was not kept, because no model reads ended runs: configure \
                                    [induction] in folklore.toml, and send it again";

/// The reply to a correction whose run has had others that are no longer kept.
pub(crate) const OLDEST_LEFT_OUT: &str = "the model does not get the run's oldest corrections, because only the latest \
                                          16 are kept, within 32 KiB and for at most 30 days: send again what still holds";

/// Request body of `end`, which finishes a run and learns from it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields, rename = "EndRequest")]
pub(crate) struct CorrectedEndRequest {
    #[serde(flatten)]
    pub end: EndRequest,
    /// What would have been right, in at most 16 KiB. The configured model writes lessons from it. With a correction,
    /// `run` may also be the name or the digest of a run that has ended, and a known `outcome` replaces its label.
    /// The model reads a run's corrections together, and a later one wins where they disagree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub correction: Option<String>,
}

// Deserialising through `flatten` would disable the unknown-field check of `EndRequest`.
impl TryFrom<Map<String, Value>> for CorrectedEndRequest {
    type Error = serde_json::Error;

    fn try_from(mut fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let correction = take_field(&mut fields, "correction")?;
        Ok(Self { end: serde_json::from_value(fields.into())?, correction })
    }
}

/// Refuses a correction that is too long. A blank one counts as none.
pub(crate) fn checked_correction(correction: Option<String>) -> Answer<Option<String>> {
    match correction {
        Some(text) if text.len() > MAX_CORRECTION_BYTES => Err(ApiError::bad_request(format!(
            "the correction has {} bytes, the limit is {MAX_CORRECTION_BYTES}: shorten it and send it again",
            text.len()
        ))),
        correction => Ok(correction.filter(|text| !text.trim().is_empty())),
    }
}
