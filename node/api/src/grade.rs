//! A grade: what a grader or a reviewer says about a run. Every route reads it into this one type.

use folklore_formats::outcomes::{MAX_CORRECTION_BYTES, verdict_words};
use folklore_protocol::Outcome;
use folklore_store::run::elide;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de::Error};
use serde_json::{Map, Value};

use super::{ApiError, ApiResult, EndRequest, EndResponse, InBank, schema, supersede::take_field};
use crate::correction::checked_correction;

/// Introduces the expected answer in a correction. Kept runs have it, so never reword it.
pub const EXPECTED_ANSWER: &str = "The expected answer is: ";

/// The words for each outcome, its own name first.
pub fn outcome_words() -> [(Outcome, Vec<&'static str>); 4] {
    [
        (Outcome::Success, verdict_words(true).collect()),
        (Outcome::Failure, verdict_words(false).collect()),
        (Outcome::Partial, vec!["partial"]),
        (Outcome::Unknown, vec!["unknown"]),
    ]
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Grade {
    /// The run's outcome, or whether it has passed. With `unknown`, a run keeps the outcome that it has, and only
    /// lessons that need no label are extracted.
    #[serde(default = "unknown", deserialize_with = "read_outcome")]
    #[schemars(with = "Option<OutcomeOrBoolean>")]
    pub outcome: Outcome,
    /// The grader's score, on any scale where more is better. It needs `pass_mark` or `outcome`. The configured model
    /// compares the scored attempts at one task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub score: Option<f64>,
    /// The lowest score that is a success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pass_mark: Option<f64>,
    /// Reward in thousandths; 1000 is a full success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reward_milli: Option<i32>,
    /// The judge's explanation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Name of the judge that decided the outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub judged_by: Option<String>,
    /// What would have been right, in at most 16 KiB. The configured model writes lessons from it. It reads a run's
    /// corrections together, and a later one wins where they disagree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub correction: Option<String>,
    /// The right answer, as the agent should have given it, in at most 16 KiB. Write a call as `name {"key":"value"}`.
    /// It becomes an example if the bank has those on. Unless the run has passed, a model reads it as a correction.
    #[serde(default, deserialize_with = "read_expected", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub expected: Option<String>,
    /// Removes the run's earlier corrections and its right answer, so that only this grade's count, if it has any.
    /// Lessons that rest on this run alone are withdrawn at once, and the model gets the run again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace_corrections: Option<bool>,
}

#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes what `read_outcome` accepts")]
enum OutcomeOrBoolean {
    Outcome(schema::Outcome),
    Boolean(bool),
}

impl From<Outcome> for Grade {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            score: None,
            pass_mark: None,
            reward_milli: None,
            reason: None,
            judged_by: None,
            correction: None,
            expected: None,
            replace_corrections: None,
        }
    }
}

/// A correction, which may be empty, followed by the expected answer.
fn with_expected(correction: &str, expected: &str) -> String {
    elide(format!("{correction}\n{EXPECTED_ANSWER}{expected}").trim_start(), MAX_CORRECTION_BYTES)
}

impl Grade {
    /// Whether it only ends its run.
    pub fn is_plain_end(&self) -> bool {
        self.known_outcome().is_none() && !self.teaches() && !self.replaces_corrections()
    }

    /// Whether it gives or removes a correction or a right answer.
    pub fn is_review(&self) -> bool {
        self.correction.is_some() || self.expected.is_some() || self.replaces_corrections()
    }

    pub fn replaces_corrections(&self) -> bool {
        self.replace_corrections == Some(true)
    }

    /// Whether it says that something went wrong, or what would have been right.
    pub fn teaches(&self) -> bool {
        matches!(self.outcome, Outcome::Failure | Outcome::Partial)
            || self.correction.is_some()
            || self.expected.is_some()
    }

    /// The names of the fields, for a route that ignores all others.
    pub const FIELDS: [&str; 9] = [
        "outcome",
        "score",
        "pass_mark",
        "reward_milli",
        "reason",
        "judged_by",
        "correction",
        "expected",
        "replace_corrections",
    ];

    /// An error names its field.
    pub fn from_fields(fields: Map<String, Value>) -> serde_json::Result<Self> {
        serde_path_to_error::deserialize(Value::Object(fields)).map_err(Error::custom)
    }

    /// Validates the grade, and replaces its pass mark by an outcome.
    pub fn checked(mut self) -> ApiResult<Self> {
        self.correction = checked_correction(self.correction)?;
        self.expected.take_if(|text| text.trim().is_empty());
        if self.expected.as_ref().is_some_and(|text| text.len() > MAX_CORRECTION_BYTES) {
            return Err(ApiError::bad_request(format!(
                "the expected answer exceeds {MAX_CORRECTION_BYTES} bytes: shorten it"
            )));
        }
        if [self.score, self.pass_mark].into_iter().flatten().any(|number| !number.is_finite()) {
            return Err(ApiError::bad_request("a score and its pass mark must be finite numbers"));
        }
        match (self.score, self.pass_mark.take()) {
            (Some(score), Some(pass_mark)) => {
                self.with_outcome(if score >= pass_mark { Outcome::Success } else { Outcome::Failure })
            }
            (Some(_), None) if self.outcome == Outcome::Unknown => {
                Err(ApiError::bad_request("a score needs a pass_mark, which is the lowest score that is a success"))
            }
            _ => Ok(self),
        }
    }

    /// Adds an outcome that the request states in a second way. The two must agree.
    pub fn with_outcome(self, outcome: Outcome) -> ApiResult<Self> {
        if self.outcome != Outcome::Unknown && self.outcome != outcome {
            let stated = self.outcome;
            return Err(ApiError::bad_request(format!(
                "the grade says both {stated} and {outcome}: give one outcome, or a score with its pass mark"
            )));
        }
        Ok(Self { outcome, ..self })
    }

    /// Whether a model reads it as a correction. The expected answer corrects a run that has not passed.
    pub fn corrects(&self) -> bool {
        self.correction.is_some() || self.correcting_answer().is_some()
    }

    /// The correction that a model reads, if the grade [corrects](Self::corrects) its run.
    pub fn correction_text(&self) -> Option<String> {
        match self.correcting_answer() {
            Some(expected) => Some(with_expected(self.correction.as_deref().unwrap_or_default(), expected)),
            None => self.correction.clone(),
        }
    }

    fn correcting_answer(&self) -> Option<&str> {
        if self.outcome == Outcome::Success { None } else { self.expected.as_deref() }
    }

    pub fn known_outcome(&self) -> Option<Outcome> {
        (self.outcome != Outcome::Unknown).then_some(self.outcome)
    }

    /// The request that ends a recorded run. It has no correction.
    pub fn to_end_request(&self, run: String) -> EndRequest {
        let Self { outcome, reward_milli, reason, judged_by, .. } = self.clone();
        EndRequest { run, outcome, reward_milli, reason, judged_by }
    }
}

/// Whether two scores are equal, apart from the last digits, which a round trip through JSON may change.
pub fn is_same_score(one: Option<f64>, other: Option<f64>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => (one - other).abs() <= 1e-12 * one.abs(),
        _ => one.is_none() && other.is_none(),
    }
}

/// A label may be a number or a Boolean, and a structured answer any JSON.
pub fn read_expected<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::Null => None,
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    })
}

fn unknown() -> Outcome {
    Outcome::Unknown
}

/// Reads one of [`outcome_words`], in any letter case.
pub fn parse_outcome(text: &str) -> Option<Outcome> {
    let text = text.to_ascii_lowercase();
    outcome_words().iter().find(|(_, words)| words.contains(&text.as_str())).map(|(outcome, _)| *outcome)
}

/// Reads a word, a Boolean or null.
pub fn read_outcome<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Outcome, D::Error> {
    let outcome = match Value::deserialize(deserializer)? {
        Value::Null => Some(Outcome::Unknown),
        Value::Bool(true) => Some(Outcome::Success),
        Value::Bool(false) => Some(Outcome::Failure),
        Value::String(word) => parse_outcome(&word),
        Value::Number(_) => return Err(Error::custom("send a number as `score`, with its `pass_mark`")),
        Value::Array(_) | Value::Object(_) => None,
    };
    outcome.ok_or_else(|| Error::custom("expected one of `success`, `failure`, `partial`, `unknown`, or a Boolean"))
}

/// Request body of `end`, which grades a run, ends it if it is open, and learns from it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields, rename = "EndRequest")]
pub struct GradeRequest {
    /// The run's handle as `NAME@LEASE`, its name, its listed id, its digest, or the id of its trace. It may have
    /// ended, and another member of a private bank may have it.
    pub run: String,
    /// Name or id of the only bank in which the run is looked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// The `Folklore-Project` of a gateway's run or of a trace, if several projects use the run's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The environment in which the run has its name, in place of the header. The default is `production`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    #[serde(flatten)]
    pub grade: Grade,
}

impl GradeRequest {
    pub fn new(run: String, grade: Grade) -> Self {
        Self { run, bank: None, project: None, environment: None, grade }
    }
}

// Deserialising through `flatten` would disable the unknown-field check of `Grade`.
impl TryFrom<Map<String, Value>> for GradeRequest {
    type Error = serde_json::Error;

    fn try_from(mut fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let run: Option<String> = take_field(&mut fields, "run")?;
        let bank = take_field(&mut fields, "bank")?;
        let project = take_field(&mut fields, "project")?;
        let environment = take_field(&mut fields, "environment")?;
        let grade = Grade::from_fields(fields)?;
        Ok(Self { run: run.ok_or_else(|| serde_json::Error::missing_field("run"))?, bank, project, environment, grade })
    }
}

/// Response of `end`, and the bank that was written to.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EndResponseInBank")]
pub struct Graded {
    #[serde(flatten)]
    pub ended: InBank<EndResponse>,
    /// Name or id of the member that has the run and has stored the grade. Absent if that is this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// Whether the run could not be reached. This site then keeps the grade and delivers it later, and the fields
    /// about the run are empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waiting: bool,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(mut fields: Value) -> Result<Grade, String> {
        fields["run"] = json!("job");
        let request: GradeRequest = serde_json::from_value(fields).map_err(|error| error.to_string())?;
        request.grade.checked().map_err(|error| error.message)
    }

    #[test]
    fn words_booleans_and_scores_give_outcomes() {
        for (fields, outcome) in [
            (json!({"outcome": "partial"}), Outcome::Partial),
            (json!({"outcome": "PASS"}), Outcome::Success),
            (json!({"outcome": "correct"}), Outcome::Success),
            (json!({"outcome": true}), Outcome::Success),
            (json!({"outcome": false, "score": 9}), Outcome::Failure),
            (json!({"score": 0.7, "pass_mark": 0.7}), Outcome::Success),
            (json!({"score": 0, "pass_mark": 3, "outcome": null}), Outcome::Failure),
            (json!({"score": null, "pass_mark": 3}), Outcome::Unknown),
        ] {
            let score = fields["score"].as_f64();
            assert_eq!(read(fields.clone()), Ok(Grade { score, ..outcome.into() }), "{fields}");
        }
    }

    #[test]
    fn every_field_is_listed_and_may_be_null() {
        let schema = schemars::schema_for!(Grade).to_value();
        assert_eq!(schema["properties"].as_object().unwrap().len(), Grade::FIELDS.len());
        for field in Grade::FIELDS.into_iter().chain(["bank", "project", "environment"]) {
            assert_eq!(read(json!({field: null})), Ok(Outcome::Unknown.into()), "{field}");
        }
    }

    #[test]
    fn an_unclear_grade_is_refused_with_its_remedy() {
        for (fields, remedy) in [
            (json!({"score": 0.9}), "needs a pass_mark"),
            (json!({"outcome": 0.9}), "as `score`"),
            (json!({"outcome": "fine"}), "`success`"),
            (json!({"outcome": true, "score": 1, "pass_mark": 3}), "both success and failure"),
            (json!({"score": "high"}), "score: "),
            (json!({"passmark": 1}), "unknown field `passmark`"),
        ] {
            assert!(read(fields.clone()).unwrap_err().contains(remedy), "{fields}");
        }
        assert!(Grade { score: Some(f64::NAN), pass_mark: Some(1.0), ..Outcome::Unknown.into() }.checked().is_err());
    }
}
