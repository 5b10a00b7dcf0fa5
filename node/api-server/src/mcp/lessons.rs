//! The tools that read and write lessons.

use folklore_api::{
    ApiResult, ContextRequest, ContextResponse, OtherBanks, SupersedeRequest, TeachEvidence, TeachRequest, short_id,
};
use folklore_banks::local_bank;
use folklore_fixes::{
    ErrorSignature,
    tags::{RISKY_TAG, TEMPORARY},
};
use folklore_ingest::title;
use folklore_protocol::{LessonKind, State as LessonState};
use folklore_recall::{OptionNames, teach_guidance};
use folklore_store::{lesson_class::LessonMark, run::one_line};
use folklore_workspace::{Dependencies, touched::pattern_from_root, with_warnings};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};

use super::{
    McpBackend,
    tool::{Target, Tool},
};

/// The agent name in the evidence of lessons and runs.
pub(super) const AGENT: &str = folklore_api::MCP_AGENT;
/// Characters in a block: enough for the longest lesson.
const BUDGET: usize = 12_000;

/// Selects lessons from the banks that the target's bank stands for.
pub(super) async fn select(target: &Target<impl McpBackend>, request: ContextRequest) -> ApiResult<ContextResponse> {
    let other_banks = match target.bank.as_deref() {
        None => OtherBanks::All,
        Some(local_bank::SELECTOR) => OtherBanks::Own,
        Some(_) => OtherBanks::None,
    };
    let mut request = ContextRequest { bank: target.bank.clone(), other_banks, budget: Some(BUDGET), ..request };
    let Some(project) = &target.project else { return target.backend.execute(request).await };
    // The first task in a project also gets its briefing.
    let is_task = request.candidates.is_none()
        && request.action.is_none()
        && !request.error
        && ErrorSignature::of(&request.query).is_none();
    request.matches_only = !is_task || *target.briefed.lock() == project.name;
    (request.project, request.project_aliases) = (Some(project.name.clone()), project.aliases.clone());
    let mut dependencies = Dependencies::at(&project.root, &[]).with_step("", &request.query);
    loop {
        let mut found = target.backend.execute(request.clone()).await?;
        if let Some(action) = &request.action {
            let uninvolved = dependencies.uninvolved(&found.packages, action, &request.query);
            found.packages.retain(|package| !uninvolved.contains(package));
        }
        let uses_more = dependencies.confirm(&found.packages, &mut request.uses);
        if !project.find_missing(&found.needs, &mut request.missing) && !uses_more {
            if is_task {
                target.briefed.lock().clone_from(&project.name);
            }
            return with_warnings(found, project).await;
        }
    }
}

/// Lesson ids in the form in which a block shows them.
pub(super) fn labels(ids: &[String]) -> String {
    ids.iter().map(|id| format!("[{}]", short_id(id))).collect::<Vec<_>>().join(" ")
}

/// Find lessons before a non-trivial task and on unexpected errors. Each block says how far to rely on them.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Recall {
    /// The task, or the verbatim error
    #[serde(alias = "task")]
    pub query: String,
    /// Limit, default 1
    pub k: Option<usize>,
    /// Run handle, if any
    pub run: Option<String>,
}

impl Tool for Recall {
    const NAME: &str = "recall";
    const READ_ONLY: bool = true;
    const IF_NOT_FOUND: &str = "Call again without run. If the bank is unknown, tell the user.";

    async fn call(self, target: &Target<impl McpBackend>) -> ApiResult<String> {
        let Self { query, k, run } = self;
        let found =
            select(target, ContextRequest { query, k, run, explicit: true, ..ContextRequest::default() }).await?;
        let mut text = if found.text.is_empty() { "No lesson applies.".to_owned() } else { found.text };
        if found.omitted > 0 {
            text += &format!("\nLeft out for lack of room: {} more. Narrow the query to see them.", found.omitted);
        }
        text.extend(found.note.map(|note| format!("\nNote: {note}.")));
        if !found.held.is_empty() {
            // Without the approval command, which the model could run itself.
            text += &format!("\nWithheld as dangerous until the user approves: {}", labels(&found.held));
        }
        Ok(text)
    }
}

/// Save one fact for future agents: a set-up step, breakage, dead end, verified fix or the user's
/// decision. Be specific and self-contained. No secrets. When the user, in any language, says to remember something
/// or refuses a call with a lasting rule, set rule=true.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Teach {
    /// From Folklore's request. Then give only content, when and scope
    episode: Option<String>,
    #[serde(default)]
    title: String,
    /// What to do and why, with exact commands
    content: String,
    /// Short phrases that appear verbatim in the error, command or request that needs it. No file names
    #[serde(default, deserialize_with = "one_or_many")]
    when: Vec<String>,
    /// The user's decision, for some tasks
    #[serde(default)]
    decision: bool,
    /// Situation or exact error line
    #[serde(default)]
    applies_when: String,
    #[serde(default)]
    not_when: String,
    #[schemars(with = "Option<String>", extend("enum" = LessonKind::ALL))]
    kind: Option<LessonKind>,
    /// Ids of lessons this corrects, comma-separated
    #[serde(default, deserialize_with = "comma_separated")]
    supersedes: Option<String>,
    /// Id of a lesson that says the same
    same_as: Option<String>,
    /// Every conversation here needs it
    #[serde(default)]
    rule: bool,
    /// Only for now, like a failing test
    #[serde(default)]
    temporary: bool,
    /// Can do harm, so needs approval
    #[serde(default)]
    risky: bool,
    /// About this user; never shared
    #[serde(default)]
    personal: bool,
    /// Globs from the repository root, if only there
    #[serde(default, deserialize_with = "one_or_many")]
    paths: Vec<String>,
    /// linux, macos or windows, if only there
    os: Option<String>,
    /// For all team repositories
    #[serde(default)]
    team: bool,
}

impl Tool for Teach {
    const NAME: &str = "teach";
    const IF_NOT_FOUND: &str = "Take episode from Folklore's request and supersedes from a recall result. If the bank is unknown, tell the user.";

    async fn call(self, target: &Target<impl McpBackend>) -> ApiResult<String> {
        let flags = [
            (self.temporary, TEMPORARY),
            (self.risky, RISKY_TAG),
            (self.rule && self.episode.is_none(), LessonMark::Instruction.tag()),
        ];
        let mut tags: Vec<_> = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, tag)| tag.to_owned()).collect();
        if let (Some(project), None) = (&target.project, &self.episode) {
            tags.extend(project.source_tags());
            if !self.rule {
                tags.push(LessonMark::Fact.tag().into());
            }
        }
        let task = if self.rule { one_line(&self.content) } else { String::new() };
        let lesson = TeachRequest {
            kind: self.kind.unwrap_or(LessonKind::Strategy),
            title: if self.title.is_empty() { title(&self.content) } else { self.title },
            applies_when: self.applies_when,
            not_when: self.not_when,
            content: self.content,
            task,
            domain: String::new(),
            tags,
            bank: target.bank.clone(),
            evidence: Some(TeachEvidence { agent: AGENT.into(), ..TeachEvidence::default() }),
        };
        let paths = match &target.project {
            Some(project) => self.paths.iter().map(|it| pattern_from_root(project, &project.root, it)).collect(),
            None => self.paths,
        };
        let request = SupersedeRequest {
            supersedes: self.supersedes,
            same_as: self.same_as,
            episode: self.episode,
            when: self.when,
            decision: self.decision && !self.rule,
            personal: self.personal,
            paths,
            os: self.os,
            team: self.team,
            ..SupersedeRequest::of(lesson)
        };
        let response = target.backend.execute(request).await?;
        let guidance = teach_guidance(&response, &OptionNames { supersedes: "supersedes", same_as: "same_as" });
        let superseded: String =
            response.all_superseded().map(|old| format!(" [{}] {}.", short_id(&old.id), old.outcome())).collect();
        let taught = response.taught;
        let id = short_id(taught.merged_into.as_ref().unwrap_or(&taught.id));
        // A joined bank's name is another node's text.
        let bank = response.bank_name.map(|name| format!(" in bank {name:?}")).unwrap_or_default();
        let mut text = format!("{} [{id}]{bank}.", if taught.new { "Saved" } else { "Already known as" });
        if let Some(state @ (LessonState::Withdrawn | LessonState::Quarantined)) = taught.state {
            text += &format!(" It is {} and will not be recalled.", state.as_str());
        }
        text.extend(response.warning.map(|warning| format!(" Tell the user that {warning}.")));
        if let Some(danger) = response.held {
            // Without the approval command, which the model could run itself.
            text += &format!(" It is held until the user approves it, because it {danger}.");
        }
        if !taught.redacted.is_empty() {
            text += " Secrets or personal data were redacted.";
        }
        text += &superseded;
        Ok([text].into_iter().chain(guidance).collect::<Vec<_>>().join("\n"))
    }
}

/// Models also give several ids as a list.
fn comma_separated<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let ids = one_or_many(deserializer)?;
    Ok((!ids.is_empty()).then(|| ids.join(",")))
}

/// Models often give one phrase as a string instead of a list.
pub(super) fn one_or_many<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a string or a list of strings")]
    enum Phrases {
        One(String),
        Many(Vec<String>),
    }
    Ok(match Option::deserialize(deserializer)? {
        Some(Phrases::One(phrase)) => vec![phrase],
        Some(Phrases::Many(phrases)) => phrases,
        None => Vec::new(),
    })
}
