//! `teach` with `supersedes`: stores a correction and retires the lesson that it replaces.

use folklore_protocol::Verdict;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::Error};
use serde_json::{Map, Value};

use super::{
    Answer, ApiError, ErrorCode, LessonState, MemoryApi, RateRequest, ShowRequest, TeachRequest, TeachResponse,
    WithdrawRequest,
};

/// Request body of `teach`: a lesson, and the lesson that it replaces, if any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields)]
#[non_exhaustive]
pub struct SupersedeRequest {
    /// The new lesson. If it replaces a lesson and names no bank, it goes to that lesson's bank.
    #[serde(flatten)]
    pub lesson: TeachRequest,
    /// Id or id prefix of the lesson to replace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub supersedes: Option<String>,
    /// The id in a request for a lesson. Only `content`, `tags` and `supersedes` count then; the rest is derived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub episode: Option<String>,
}

impl SupersedeRequest {
    /// A request to teach `lesson` in place of the lesson `supersedes`.
    pub fn new(lesson: TeachRequest, supersedes: impl Into<String>) -> Self {
        Self { lesson, supersedes: Some(supersedes.into()), episode: None }
    }
}

// Deserialising through `flatten` would disable the unknown-field check of `TeachRequest`.
impl TryFrom<Map<String, Value>> for SupersedeRequest {
    type Error = serde_json::Error;

    fn try_from(fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let mut fields = normalise_spelling(fields)?;
        let supersedes = serde_json::from_value(fields.remove("supersedes").unwrap_or_default());
        let episode: Option<String> = serde_json::from_value(fields.remove("episode").unwrap_or_default())
            .map_err(|error| Error::custom(format!("episode: {error}")))?;
        for (name, value) in [("kind", "pitfall"), ("title", "")].into_iter().filter(|_| episode.is_some()) {
            fields.entry(name).or_insert(value.into());
        }
        Ok(Self {
            episode,
            supersedes: supersedes.map_err(|error| Error::custom(format!("supersedes: {error}")))?,
            lesson: serde_path_to_error::deserialize(Value::from(fields)).map_err(Error::custom)?,
        })
    }
}

/// Accepts what models write: field names and the kind in any letter case, and null for an absent field.
fn normalise_spelling(fields: Map<String, Value>) -> Result<Map<String, Value>, serde_json::Error> {
    let mut normal = Map::new();
    for (name, mut value) in fields.into_iter().filter(|(_, value)| !value.is_null()) {
        let compound = ["applies_when", "not_when"].into_iter().find(|known| crate::api::json::same_name(&name, known));
        let name = compound.map_or_else(|| name.trim().to_lowercase(), str::to_owned);
        if let ("kind", Value::String(kind)) = (name.as_str(), &mut value) {
            *kind = kind.trim().to_lowercase();
        }
        if normal.insert(name.clone(), value).is_some() {
            return Err(Error::custom(format!("duplicate field `{name}`")));
        }
    }
    Ok(normal)
}

/// Response of `teach`: the stored lesson and the effect on the replaced lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SupersedeResponse {
    /// The result of teaching the new lesson.
    #[serde(flatten)]
    pub taught: TeachResponse,
    /// Present if the request named a lesson to replace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded: Option<SupersededLesson>,
    /// Id of the bank that received the lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Name of that bank.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank_name: Option<String>,
    /// Present if the bank's members do not accept this node, so that they will not get the lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The lesson that a `teach` request replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SupersededLesson {
    /// The full lesson id.
    pub id: String,
    /// What was done to the lesson.
    pub effect: SupersedeEffect,
}

/// What superseding did to the old lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum SupersedeEffect {
    /// It is no longer recalled from its bank.
    Withdrawn,
    /// Another author teaches it and this node may not overrule them, so it was rated `hurt` and ranks lower.
    RatedHurt,
    /// Nothing, because the new lesson is the same one or cannot be recalled.
    Unchanged,
}

/// The correction is stored before the old lesson is retired, so an interruption loses neither. Safe to repeat.
pub(crate) async fn teach(memory: &impl MemoryApi, request: SupersedeRequest) -> Answer<SupersedeResponse> {
    let SupersedeRequest { mut lesson, supersedes, episode: None } = request else {
        return Err(ApiError::not_found("this memory keeps no episodes: give a title instead"));
    };
    let Some(prefix) = supersedes else {
        return Ok(SupersedeResponse {
            taught: memory.teach(lesson).await?,
            superseded: None,
            bank: None,
            bank_name: None,
            warning: None,
        });
    };
    let old = memory.show(ShowRequest { limit: 0, ..ShowRequest::new(prefix) }).await?;
    if lesson.bank.is_none() {
        // As for any other write, a public bank is never chosen implicitly.
        let banks = memory.bank_list().await?.banks;
        if let Some(bank) = banks.iter().find(|bank| bank.public && bank.id == old.bank) {
            return Err(ApiError::refused(format!(
                "the old lesson is in the public bank '{}': name the bank for the correction with --bank",
                bank.name
            )));
        }
        lesson.bank = Some(old.bank);
    }
    let taught = memory.teach(lesson).await?;
    let (id, new_id) = (old.lesson.id, taught.merged_into.as_ref().unwrap_or(&taught.id));
    let effect = if id == *new_id || matches!(taught.state, Some(LessonState::Withdrawn | LessonState::Quarantined)) {
        SupersedeEffect::Unchanged
    } else {
        retire(memory, &id, new_id).await.map_err(|error| {
            ApiError::new(error.code, format!("lesson {new_id} was stored, but {id} was not superseded: {error}"))
        })?
    };
    Ok(SupersedeResponse {
        taught,
        superseded: Some(SupersededLesson { id, effect }),
        bank: None,
        bank_name: None,
        warning: None,
    })
}

async fn retire(memory: &impl MemoryApi, id: &str, successor: &str) -> Answer<SupersedeEffect> {
    let reason = Some(format!("superseded by {successor}"));
    match memory.withdraw(WithdrawRequest { id: id.into(), reason }).await {
        Ok(response) if response.standing.state == LessonState::Withdrawn => Ok(SupersedeEffect::Withdrawn),
        Err(error) if error.code != ErrorCode::Refused => Err(error),
        _ => {
            memory.rate(RateRequest { id: id.into(), verdict: Verdict::Hurt, run: None }).await?;
            Ok(SupersedeEffect::RatedHurt)
        }
    }
}
