//! Types for `context`, which selects lessons that may go into a prompt without a person's review.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BeginRequest, StepRequest};

/// Which lessons of the other private banks are eligible. Unless `none`, so are the backed lessons of public banks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OtherBanks {
    /// None of them.
    #[default]
    None,
    /// Those that this node taught.
    Own,
    /// Those of any member.
    All,
    /// None of them, and of the public banks only those of other owners.
    Followed,
}

impl OtherBanks {
    pub fn reads_private(self) -> bool {
        matches!(self, Self::Own | Self::All)
    }
}

/// Request body of `context`. It needs `query` or `candidates`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ContextRequest {
    /// A task or the raw output of a failed command, up to 2 MiB.
    pub query: String,
    /// Whether `query` is the output of a failed command.
    pub error: bool,
    /// The action of the step whose observation `query` is. The answer then has the lessons for that step, whether or
    /// not it failed, and none that `run` had before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action: Option<String>,
    /// Up to 100 lesson ids or prefixes to use instead of a search. Unknown and ineligible ones are skipped.
    pub candidates: Option<Vec<String>>,
    /// Bank name or id; the default bank if omitted. A public bank's lesson needs a trusted backer.
    pub bank: Option<String>,
    /// Extends the search to the other banks. Ignored for a token that is limited to one bank.
    pub other_banks: OtherBanks,
    /// A project's name or git remote. A task also gets its briefing, and other projects' lessons need an exact error.
    pub project: Option<String>,
    /// Up to four other names of the project, such as a fork's.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub project_aliases: Vec<String>,
    /// Adds the lessons of this environment, such as `staging`, to production's. A `run` has its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Whether to leave out the project's briefing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub matches_only: bool,
    /// Whether to give only examples or precedents, and no lessons.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub examples_only: bool,
    /// Whether the agent itself asked. It then gets what `recall` would give; otherwise the threshold is stricter.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub explicit: bool,
    /// What the project lacks of an earlier response's `needs`. Lessons that depend on it are set aside.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// What the project uses of an earlier response's `packages`, in the same spelling.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub uses: Vec<String>,
    /// Full ids of lessons that the agent has already seen. No weaker match takes their place.
    pub exclude: Vec<String>,
    /// The requesting run, as `NAME@LEASE`. The lessons are recorded so that they are not relearned from it.
    /// The run's bank takes the place of `bank`, and of `other_banks` unless that is `followed`.
    pub run: Option<String>,
    /// In place of `run`, a run that is recorded only when it is over. It takes part in trials from now on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upcoming_run: Option<UpcomingRun>,
    /// Maximum number of matches for the query, 1 to 100. Defaults to 1, but a run gets what a conversation would.
    pub k: Option<usize>,
    /// Maximum length of the block in characters, at least 200. Defaults to 4,000, and a playbook then comes on top.
    /// Below 12,000, the answer has no whole playbook.
    pub budget: Option<usize>,
}

impl ContextRequest {
    /// Asks for the lessons of a step that has just been recorded.
    pub fn for_step(StepRequest { run, action, observation, .. }: &StepRequest) -> Self {
        Self { run: Some(run.clone()), action: Some(action.clone()), query: observation.clone(), ..Self::default() }
    }
}

/// The `begin` that will record a run. Its caller then declares the run's lessons as `candidates`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpcomingRun {
    /// Its `Idempotency-Key` header.
    pub key: String,
    /// Its body, without `system_prompt` and `tools`.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub begin: BeginRequest,
    /// The agent's system prompt, which may be empty. The run gets precedents only once a request has had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system_prompt: Option<String>,
    /// The definitions of its tools, which are read with `system_prompt`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tools: Vec<serde_json::Map<String, serde_json::Value>>,
}

/// Response of `context`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContextResponse {
    /// Whether `upcoming_run` may get precedents or parts of a playbook with its `system_prompt`. Ask again with that
    /// and `examples_only`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wants_prompt: bool,
    /// The quoted block for the prompt. Empty if no lesson applies.
    pub text: String,
    /// Ids of the lessons in the block.
    pub lessons: Vec<String>,
    /// Ids of the examples that follow the lessons in `text`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<String>,
    /// Ids of dangerous lessons that were left out because nobody has run `folklore approve` for them.
    pub held: Vec<String>,
    /// How many more lessons applied, but did not fit the budget.
    #[serde(default)]
    pub omitted: usize,
    /// The project's files, and package scripts as `script:NAME`, that the lessons depend on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// Packages, as in `pypi:httpx >=0.28`, whose lessons were left out until the caller names them in `uses`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// By lesson id, the names in a lesson that its author's checkout had, such as `path:db/seed.sh`. The other kinds
    /// are `script`, `make`, `just` and `identifier`. A lesson may be outdated if the caller's checkout lacks one.
    /// `scope` names a file or folder that the lesson is limited to, and which need never have existed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub anchors: BTreeMap<String, Vec<String>>,
    /// Names the query-only banks that did not answer, for which the cache was searched instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}
