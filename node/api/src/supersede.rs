//! Types and messages of `teach`, which may replace an earlier lesson.

use folklore_protocol::LessonId;
use schemars::JsonSchema;
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, Error},
};
use serde_json::{Map, Value};

use super::{ApiError, TeachRequest, TeachResponse};

/// Request body of `teach`: a lesson, and the lessons that it replaces, if any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields)]
pub struct SupersedeRequest {
    /// The new lesson. If it replaces a lesson and names no bank, it goes to that lesson's bank.
    #[serde(flatten)]
    pub lesson: TeachRequest,
    /// Id or id prefix of the lesson to replace. Up to 8 may be given, with commas between them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub supersedes: Option<String>,
    /// Id or id prefix of a lesson that says the same. That one is confirmed, and this text is not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub same_as: Option<String>,
    /// The id in a request for a lesson. Only `content`, `when`, `tags`, the scope and `supersedes` count then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub episode: Option<String>,
    /// Up to 8 trigger phrases of at most 200 bytes. An agent gets the lesson when one occurs word for word in a prompt,
    /// a command or an output. With phrases or a project, `kind` and `title` may be left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub when: Vec<String>,
    /// The name or git remote of the project that the lesson is about. The lesson can then enter that project's briefing.
    /// Without `bank`, it goes to the bank of the project's team or of its latest conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The only environment that the lesson is for, such as `staging`. It can then replace or confirm no other's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Whether it records a decision, which only its phrases or a matching task bring up, and never the briefing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub decision: bool,
    /// Whether it is about the user and not the project. It then stays on this node, in the bank `hooks-local`, and
    /// replaces a shared lesson only for this node's agents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// Up to 16 glob patterns from the project's root, such as `web/**`. An agent gets the lesson when it first reads
    /// or edits such a file. A correction keeps the old lesson's paths unless it gives some; `**` stands for all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// The only system that the lesson holds on: `linux`, `macos` or `windows`. `any` lifts a replaced lesson's limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub os: Option<String>,
    /// The package and versions that a project must use, as in `pypi:httpx >=0.28`, `npm:zod 4` or `cargo:rand`. `any`
    /// lifts a replaced lesson's limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub package: Option<String>,
    /// Whether it holds in every repository that uses its bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub team: bool,
}

impl SupersedeRequest {
    /// A request to teach `lesson` in place of the lesson `supersedes`.
    pub fn new(lesson: TeachRequest, supersedes: impl Into<String>) -> Self {
        Self { supersedes: Some(supersedes.into()), ..Self::of(lesson) }
    }

    /// The invisible characters that the lesson would lose. A confirmation keeps no text, and so loses none.
    pub fn dropped_characters(&self) -> Vec<String> {
        if self.same_as.is_some() {
            return Vec::new();
        }
        let TeachRequest { title, applies_when, not_when, content, task, domain, tags, .. } = &self.lesson;
        let texts = [title, applies_when, not_when, content, task, domain].into_iter();
        super::spelling::dropped_code_points(texts.chain(tags).chain(&self.when).chain(&self.paths).map(String::as_str))
    }

    pub fn of(lesson: TeachRequest) -> Self {
        Self {
            lesson,
            supersedes: None,
            same_as: None,
            episode: None,
            when: Vec::new(),
            project: None,
            environment: None,
            decision: false,
            personal: false,
            paths: Vec::new(),
            os: None,
            package: None,
            team: false,
        }
    }
}

// Deserialising through `flatten` would disable the unknown-field check of `TeachRequest`.
impl TryFrom<Map<String, Value>> for SupersedeRequest {
    type Error = serde_json::Error;

    fn try_from(fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let mut fields = normalise_spelling(fields)?;
        for list in ["when", "paths"] {
            if let Some(only @ Value::String(_)) = fields.get_mut(list) {
                *only = Value::Array(vec![only.take()]);
            }
        }
        if let Some(Value::Array(_)) = fields.get("supersedes") {
            let ids: Vec<String> = take_field(&mut fields, "supersedes")?;
            if !ids.is_empty() {
                fields.insert("supersedes".into(), ids.join(",").into());
            }
        }
        let supersedes = take_field(&mut fields, "supersedes")?;
        let same_as = take_field(&mut fields, "same_as")?;
        let episode: Option<String> = take_field(&mut fields, "episode")?;
        let when: Vec<String> = take_field(&mut fields, "when")?;
        let project: Option<String> = take_field(&mut fields, "project")?;
        let environment: Option<String> = take_field(&mut fields, "environment")?;
        let decision: bool = take_field(&mut fields, "decision")?;
        let personal: bool = take_field(&mut fields, "personal")?;
        let paths: Vec<String> = take_field(&mut fields, "paths")?;
        let os: Option<String> = take_field(&mut fields, "os")?;
        let package: Option<String> = take_field(&mut fields, "package")?;
        let team: bool = take_field(&mut fields, "team")?;
        if episode.is_some() || project.is_some() || !when.is_empty() || !paths.is_empty() || decision {
            fields.entry("kind").or_insert(if decision { "strategy" } else { "pitfall" }.into());
            fields.entry("title").or_insert("".into());
        }
        let lesson = serde_path_to_error::deserialize(Value::from(fields)).map_err(Error::custom)?;
        Ok(Self {
            lesson,
            supersedes,
            same_as,
            episode,
            when,
            project,
            environment,
            decision,
            personal,
            paths,
            os,
            package,
            team,
        })
    }
}

/// Removes an optional field from a request.
pub(crate) fn take_field<T: DeserializeOwned + Default>(
    fields: &mut Map<String, Value>,
    name: &str,
) -> serde_json::Result<T> {
    let Some(value) = fields.remove(name) else { return Ok(T::default()) };
    serde_json::from_value(value).map_err(|error| Error::custom(format!("{name}: {error}")))
}

/// Accepts what models write: field names and the kind in any letter case, and null for an absent field.
fn normalise_spelling(fields: Map<String, Value>) -> Result<Map<String, Value>, serde_json::Error> {
    let mut normal = Map::new();
    for (name, mut value) in fields.into_iter().filter(|(_, value)| !value.is_null()) {
        let compound =
            ["applies_when", "not_when", "same_as"].into_iter().find(|known| crate::json::same_name(&name, known));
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
pub struct SupersedeResponse {
    /// The result of teaching the new lesson.
    #[serde(flatten)]
    pub taught: TeachResponse,
    /// The first lesson that the request named as replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded: Option<SupersededLesson>,
    /// The other lessons that it named, and word-for-word copies, which are replaced with them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_superseded: Vec<SupersededLesson>,
    /// Id of the bank that received the lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Name of that bank.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank_name: Option<String>,
    /// Present if the bank's members do not accept this node, so that they will not get the lesson.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The danger for which the lesson waits for `approve`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// Whether the text repeats a known lesson, which was confirmed instead. `id` is then that lesson's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
    /// Whether the lesson is personal, and so stays on this node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// The stored lesson's paths, system and team in words, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// If the request replaces lessons, the projects that the stored lesson is for. Empty for any project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub projects: Option<Vec<String>>,
    /// Whether the text repeats a lesson that an agent of this node was just given. That confirms nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub echo: bool,
    /// Other corrections of the same lesson. Agents get them together, until one lesson replaces them all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rivals: Vec<ClosestLesson>,
    /// Lessons that seem to repeat the corrected advice. They stay current, but agents no longer get them unasked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub folded: Vec<ClosestLesson>,
    /// Up to three of the project's lessons that are most like this one, or that replace it. The author decides about
    /// them by teaching again with `supersedes` or `same_as`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closest: Vec<ClosestLesson>,
    /// The phrases that were left out because they are too general.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored_phrases: Vec<String>,
    /// After a confirmation, the phrases that the known lesson lacks. Teaching again with `supersedes` adds them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unstored_phrases: Vec<String>,
    /// The passages of the stored lesson in which a placeholder stands for something that was removed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub redacted_passages: Vec<String>,
    /// Up to 8 invisible characters that the text had and a lesson cannot hold, such as `U+200C` in Persian words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped_characters: Vec<String>,
    /// After a rule, the ids of the bank's rules that the briefing has no room for. The new one may be among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules_left_out: Vec<String>,
    /// In a sandbox that cannot push to its team, the file in the working tree that has the lesson. It must be committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

/// A known lesson that resembles a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClosestLesson {
    /// The full lesson id.
    pub id: String,
    /// Its advice.
    pub content: String,
}

impl SupersedeResponse {
    pub fn of(taught: TeachResponse) -> Self {
        Self {
            taught,
            superseded: None,
            also_superseded: Vec::new(),
            bank: None,
            bank_name: None,
            warning: None,
            held: None,
            confirmed: false,
            scope: None,
            projects: None,
            echo: false,
            rivals: Vec::new(),
            folded: Vec::new(),
            personal: false,
            closest: Vec::new(),
            ignored_phrases: Vec::new(),
            unstored_phrases: Vec::new(),
            redacted_passages: Vec::new(),
            dropped_characters: Vec::new(),
            rules_left_out: Vec::new(),
            file: None,
        }
    }

    /// The lesson that the bank has for the text.
    pub fn stored_id(&self) -> Option<LessonId> {
        self.taught.merged_into.as_ref().unwrap_or(&self.taught.id).parse().ok()
    }

    pub fn set_superseded(&mut self, lessons: Vec<SupersededLesson>) {
        let mut lessons = lessons.into_iter();
        self.superseded = lessons.next();
        self.also_superseded = lessons.collect();
    }

    pub fn all_superseded(&self) -> impl Iterator<Item = &SupersededLesson> {
        self.superseded.iter().chain(&self.also_superseded)
    }
}

/// The lesson that a `teach` request replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SupersededLesson {
    /// The full lesson id.
    pub id: String,
    /// What was done to the lesson.
    pub effect: SupersedeEffect,
    /// Why it is unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<String>,
}

impl SupersededLesson {
    pub fn new(id: String, effect: SupersedeEffect) -> Self {
        Self { id, effect, reason: None }
    }

    pub fn unchanged(id: &LessonId, reason: &str) -> Self {
        Self { id: id.to_string(), effect: SupersedeEffect::Unchanged, reason: Some(reason.to_owned()) }
    }

    /// The effect in words, as the end of a sentence about the lesson.
    pub fn outcome(&self) -> String {
        match (self.effect, &self.reason) {
            (SupersedeEffect::Withdrawn, _) => "is withdrawn".to_owned(),
            (SupersedeEffect::Unchanged, Some(reason)) => format!("is unchanged: {reason}"),
            (SupersedeEffect::Unchanged, None) => "is unchanged".to_owned(),
        }
    }
}

/// What superseding did to the old lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SupersedeEffect {
    /// It is no longer recalled from its bank.
    Withdrawn,
    /// Nothing so far, for example because the new lesson is the same one or waits for a person.
    Unchanged,
}

/// As for any other write, a public bank is never chosen implicitly.
pub fn implicit_public_bank(name: &str) -> ApiError {
    let remedy = "name the bank for the correction with --bank";
    ApiError::refused(format!("the old lesson is in the public bank '{name}': {remedy}"))
}

pub fn not_retired(old: &str, successor: &str, error: &ApiError) -> ApiError {
    ApiError::new(error.code, format!("lesson {successor} was stored, but {old} was not superseded: {error}"))
}
