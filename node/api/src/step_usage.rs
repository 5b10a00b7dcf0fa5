//! What a program tells the daemon about the calls of its model.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{StepRequest, TimeMs, supersede::take_field};

/// Request body of `step`, which records a step or marks it as started.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields, rename = "StepRequest")]
pub struct MeteredStepRequest {
    #[serde(flatten)]
    pub step: StepRequest,
    /// The usage of the model's call before step `n`, as its provider reports it, and with the model's name as
    /// `model`. If the request has nothing else, as
    /// for a run's last call, no step is recorded. The counts stay on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<Map<String, Value>>,
    /// What else is known about that call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<CallDetails>,
}

/// One call of a run's model.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CallDetails {
    /// A call that is sent again with this id counts once. Without one, so do equal calls before one step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// When it began. By default, when the step before it was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began: Option<TimeMs>,
    /// How long the model took.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_ms: Option<u64>,
}

impl MeteredStepRequest {
    pub fn has_only_usage(&self) -> bool {
        let empty = StepRequest { run: self.step.run.clone(), n: self.step.n, ..StepRequest::default() };
        self.usage.is_some() && self.step == empty
    }
}

// Deserialising through `flatten` would disable the unknown-field check of `StepRequest`.
impl TryFrom<Map<String, Value>> for MeteredStepRequest {
    type Error = serde_json::Error;

    fn try_from(mut fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let usage = take_field(&mut fields, "usage")?;
        let call = take_field(&mut fields, "call")?;
        Ok(Self { step: serde_json::from_value(fields.into())?, usage, call })
    }
}
