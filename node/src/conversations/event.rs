//! The request and response of `POST /v1/hook`, which are the same for every agent.

use std::{collections::BTreeMap, time::Instant};

use folklore_formats::task;
use folklore_protocol::Outcome;
use folklore_store::{
    example::without_thinking,
    phrases::without_escapes,
    run::{MAX_LINE_BYTES, MAX_STEP_TEXT_BYTES, clean, elide},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    learning::job_plan::JobPlan,
    privacy::{
        run_policy::{CODING, RunKind},
        sanitize::{OperatorText, altered, redact_name, redact_prompt, redact_step, strip_injected},
    },
    scope::Os,
    workspace::{project, touched},
};

/// The longest text that a client sends.
const MAX_SENT_BYTES: usize = 1024 * 1024;
/// The aliases and missing files that are kept of an event.
const MAX_NAMES: usize = 32;
/// The confirmed packages that are kept of an event or a conversation.
pub(super) const MAX_PACKAGES: usize = 256;
/// The length of each of the two keys in the id of a visit.
const KEY_CHARS: usize = 8;
/// The messages of the assistant that are kept of an event.
const MAX_SAID: usize = 16;
/// The longest request: two texts, each byte escaped in JSON, and the names, words and instructions.
pub(crate) const MAX_EVENT_BYTES: usize = 15 * MAX_SENT_BYTES;

/// Something that happened in a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookEvent")]
pub(crate) struct Event {
    /// An event that is delivered again with the same id is recorded once.
    pub(crate) id: String,
    pub(crate) origin: Origin,
    pub(crate) kind: Kind,
    /// The subagent that the event belongs to. A subagent shares its parent's session, but not its context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) subagent: Option<String>,
    /// What the project lacks of a reply's `needs`. Repeating the event with it replaces that reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) missing: Vec<String>,
    /// What the project uses of a reply's `packages`. Repeating the event with it replaces that reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) uses: Vec<String>,
    /// Those of `uses` that the event's files do not import and its texts do not name. Their phrases bring no lesson.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) uninvolved: Vec<String>,
    /// The event was queued by the client, which does not wait for a reply. It is only recorded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) replayed: bool,
    /// The client never meant to show a reply to this replayed event, so none was lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unawaited: bool,
    /// The step belongs to the history that a branch shares with its origin. It is recorded, but not counted again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) inherited: bool,
    /// The reply comes before the sync and before learning. The reply to a later event that is not urgent acknowledges this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) urgent: bool,
    /// Another prompt or result follows before the agent acts, so the reply has no examples.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) not_latest: bool,
    /// The call came in the same reply of the model as the call before it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) parallel: bool,
    /// The agent may not write now, as in plan mode, so the reply does not ask it to teach or rate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) read_only: bool,
    /// The names of all the agent's tools, if it has no shell. Its briefing then has no lesson about another tool.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tools: Vec<String>,
    /// The tags of the notes that the client loads by itself. Their lessons are not injected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) loaded: Vec<String>,
    /// How the conversation's task ended, if the caller knows. The latest one other than `unknown` counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::api::schema::Outcome>")]
    pub(crate) outcome: Option<Outcome>,
    /// What the assistant has said since the previous event. It is recorded only for reflection or examples.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) said: Vec<String>,
    /// The text of the project's instruction files. It is recorded only if reflection is on.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) instructions: String,
    /// The system prompt and the tools of a gateway's conversation. Lessons keep their words. A site that works out
    /// rules stores the prompt's fixed text with each graded run, and sends it to its model. One that keeps playbooks
    /// does so for runs with tools, and adds their definitions. The rest is not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operator: Option<OperatorText>,
    /// The system prompt or the tools have changed since the conversation's last request. A site that keeps playbooks
    /// briefs the agent that has taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) handoff: Option<Box<OperatorText>>,
    /// A hash of the images, recordings and files that came with a prompt. It is recorded only for examples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) attachments: Option<u32>,
    /// The tag of the agent's kind of work, which the daemon derives from `operator`.
    #[serde(skip)]
    pub work: Option<String>,
    /// The tags that its agent had before its system prompt was edited.
    #[serde(skip)]
    pub(crate) earlier_work: Vec<String>,
    /// Whether the daemon has taken up its `handoff`.
    #[serde(skip)]
    pub(crate) has_new_agent: bool,
    /// Whether `operator` had any tools.
    #[serde(skip)]
    pub(crate) has_tools: bool,
    /// The files that the call reads or edits, and its working directory, from the project's root. They bring the
    /// lessons for their paths, and are never recorded. Without these and `origin.os`, they are read from the action.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) files: Vec<String>,
    /// The checkouts below the working directory that the call works in. They bring their projects' lessons, and are
    /// never recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) checkouts: Vec<CheckoutBelow>,
    /// How many events a client on another machine has dropped since it last said so. The daemon adds them to its health.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) dropped: Option<u64>,
    /// When the client stops waiting for the reply. It travels in [`Event::WAIT_HEADER`].
    #[serde(skip)]
    pub(crate) deadline: Option<Instant>,
    /// For an end whose jobs the daemon has planned, those that are left to queue once the extractor has learned.
    #[serde(skip)]
    pub(crate) plan: Option<JobPlan>,
}

/// A checkout that a call works in from a folder above it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookCheckout")]
pub(crate) struct CheckoutBelow {
    pub project: String,
    /// Other names of the project.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The call's files and working directories, from the checkout's root.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
}

/// The conversation that an event belongs to.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookOrigin")]
pub(crate) struct Origin {
    pub agent: String,
    pub session: String,
    /// Names a branch of the session. It is a conversation of its own, but shares the session's control group, and a
    /// lesson counts the whole session once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    pub project: String,
    /// Other names of the project, such as a fork's. Lessons under these apply too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The name or id of the bank that the user chose.
    pub bank: Option<String>,
    /// Whether no other bank is read or written. Always true with a token for one bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confined: bool,
    /// The agent cannot teach, and no user reads notices. The rules learn as soon as an error is overcome.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unattended: bool,
    /// Present if the conversation began in another project than this one. Such events form a conversation of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visit: Option<Visit>,
    /// The system on which the agent's commands run. Without it, the agent gets the lessons for every system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub os: Option<Os>,
}

/// How a conversation came to work in another project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookVisit")]
pub(crate) struct Visit {
    /// The name of the project in which it began, and then that project's aliases.
    pub from: Vec<String>,
    /// The client has changed its working directory. Otherwise a step may have parts of both projects, and its lessons
    /// go to no team.
    pub moved: bool,
}

impl Visit {
    /// The tags of the project in which the conversation began.
    pub fn first_project(&self) -> Vec<String> {
        self.from.split_first().map(|(name, aliases)| project::tags(name, aliases)).unwrap_or_default()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[schemars(rename = "HookEventKind")]
pub(crate) enum Kind {
    SessionStart,
    Prompt {
        text: String,
    },
    Tool {
        action: String,
        observation: String,
    },
    TurnEnd,
    SessionEnd,
    /// A subagent begins. `text` is its task, or empty if the client does not send it.
    SubagentStart {
        #[serde(default)]
        text: String,
    },
    /// The client has replaced the context by a summary.
    Compacted,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "HookReply")]
pub(crate) struct Reply {
    /// Text for the model.
    pub(crate) context: Option<String>,
    /// For a gateway, the id by which a receipt refers to `context`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) context_id: Option<u64>,
    /// For a gateway, the length of the start of `context` that all runs of the agent share. It belongs before the task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) leading_bytes: Option<usize>,
    /// Lines for the user.
    pub(crate) notices: Vec<String>,
    /// The project's files, and package scripts as `script:NAME`, that the lessons in `context` depend on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) needs: Vec<String>,
    /// Packages, as in `pypi:httpx >=0.28`, whose lessons were left out until the caller names them in `uses`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) packages: Vec<String>,
    /// By lesson id, the names in a lesson that its author's checkout had, such as `path:db/seed.sh`. The other kinds
    /// are `script`, `make`, `just` and `identifier`. A lesson may be outdated if the caller's checkout lacks one.
    /// `scope` names a file or folder that the lesson is limited to, and which need never have existed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) anchors: BTreeMap<String, Vec<String>>,
}

impl Event {
    pub(crate) const WAIT_HEADER: &str = "Folklore-Wait-Ms";

    pub(crate) fn new(id: String, origin: Origin, kind: Kind) -> Self {
        Self {
            id,
            origin,
            kind,
            subagent: None,
            missing: Vec::new(),
            uses: Vec::new(),
            uninvolved: Vec::new(),
            replayed: false,
            unawaited: false,
            inherited: false,
            urgent: false,
            read_only: false,
            tools: Vec::new(),
            loaded: Vec::new(),
            outcome: None,
            said: Vec::new(),
            instructions: String::new(),
            operator: None,
            handoff: None,
            attachments: None,
            work: None,
            earlier_work: Vec::new(),
            has_new_agent: false,
            has_tools: false,
            not_latest: false,
            parallel: false,
            files: Vec::new(),
            checkouts: Vec::new(),
            dropped: None,
            deadline: None,
            plan: None,
        }
    }

    /// An event for a relay, cut to a size that the daemon accepts.
    pub(crate) fn relayed(id: String, origin: Origin, kind: Kind) -> Self {
        let mut event = Self::new(id, origin, kind);
        event.bound();
        event
    }

    /// An event that records nothing. It stands for its caller, whose rights to `bank` are checked as for any event.
    pub(crate) fn probe(bank: Option<String>, confined: bool) -> Self {
        Self::new("probe".into(), Origin { bank, confined, ..Origin::default() }, Kind::SessionStart)
    }

    /// Whether the client has checked its project against the reply to this event, and asks for another.
    pub(crate) fn replaces_reply(&self) -> bool {
        !self.missing.is_empty() || !self.uses.is_empty()
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let body = match &self.kind {
            Kind::Prompt { text } | Kind::SubagentStart { text } => text.len(),
            Kind::Tool { action, observation } => action.len() + observation.len(),
            _ => 0,
        };
        let operator = self.operator.iter().chain(self.handoff.as_deref()).map(OperatorText::bytes).sum::<usize>();
        body + operator + self.said.iter().map(String::len).sum::<usize>()
    }

    pub(crate) fn kind(&self) -> &Kind {
        &self.kind
    }

    pub(crate) fn bank(&self) -> Option<&str> {
        self.origin.bank.as_deref()
    }

    pub(crate) fn confine_to(&mut self, bank: String) {
        self.origin.bank = Some(bank);
        self.origin.confined = true;
    }

    /// Cuts the texts to a size that the daemon accepts.
    pub(crate) fn bound(&mut self) {
        self.bound_context();
        for text in self.texts().filter(|text| text.len() > MAX_SENT_BYTES) {
            *text = elide(&clean(&without_escapes(text)), MAX_SENT_BYTES);
        }
    }

    fn bound_context(&mut self) {
        self.said.retain(|text| !text.trim().is_empty());
        self.said.drain(..self.said.len().saturating_sub(MAX_SAID));
        for text in self.said.iter_mut().chain([&mut self.instructions]) {
            *text = elide(text.trim(), MAX_STEP_TEXT_BYTES);
        }
    }

    /// Removes what only a live reply needs, before the event is spooled.
    pub(super) fn drop_reply_inputs(&mut self) {
        self.files.clear();
        self.uses.clear();
        self.uninvolved.clear();
        self.checkouts.clear();
        self.dropped = None;
        self.read_only = false;
        self.not_latest = false;
        self.handoff = None;
    }

    /// The paths that the agent works on. A gateway does not report them.
    pub(super) fn touched_paths(&self) -> Vec<String> {
        match &self.kind {
            Kind::Tool { action, .. } if self.files.is_empty() && self.origin.os.is_none() => {
                touched::by_spelling(action)
            }
            _ => self.files.clone(),
        }
    }

    /// Marks the agent's words and its call if [`Self::redact`] will remove characters from them.
    pub(crate) fn mark_altered(&mut self) {
        self.said.iter_mut().filter(|text| altered::would_change(without_thinking(text))).for_each(altered::mark);
        if let Kind::Tool { action, observation } = &mut self.kind
            && altered::would_change(action)
        {
            altered::mark(observation);
        }
    }

    /// Removes what only reflection reads.
    pub(crate) fn drop_context(&mut self) {
        self.said.clear();
        self.instructions.clear();
    }

    /// Normalises, redacts and shortens the texts, as they are written to disk.
    pub(crate) fn redact(&mut self) {
        self.operator.iter_mut().chain(self.handoff.as_deref_mut()).for_each(OperatorText::redact);
        for text in self.said.iter_mut().chain([&mut self.instructions]) {
            *text = clean(text);
        }
        self.bound_context();
        for text in self.said.iter_mut().chain([&mut self.instructions]).filter(|text| !text.is_empty()) {
            strip_injected(text);
            redact_prompt(text, None);
        }
        self.origin.aliases.truncate(MAX_NAMES);
        if let Some(visit) = &mut self.origin.visit {
            visit.from.truncate(MAX_NAMES);
        }
        self.loaded.truncate(crate::workspace::notes::MAX_LOADED);
        self.checkouts.truncate(touched::MAX_CHECKOUTS);
        self.checkouts.iter_mut().for_each(|it| it.aliases.truncate(MAX_NAMES));
        for files in self.checkouts.iter_mut().map(|it| &mut it.files).chain([&mut self.files]) {
            files.truncate(touched::MAX_FILES);
            files.retain(|file| file.len() <= touched::MAX_PATH_BYTES);
        }
        self.uses.truncate(MAX_PACKAGES);
        self.uninvolved.truncate(MAX_PACKAGES);
        self.uses.retain(|package| package.len() <= MAX_LINE_BYTES);
        self.missing.truncate(MAX_NAMES);
        self.missing.retain(|need| need.len() <= MAX_LINE_BYTES);
        if self.origin.unattended
            && let Kind::Prompt { text } = &mut self.kind
        {
            *text = task::unescaped(text);
        }
        for text in self.texts() {
            strip_injected(text);
            *text = clean(&without_escapes(text));
        }
        let (names, kind) = self.names_and_kind();
        names.for_each(redact_name);
        match kind {
            Kind::Prompt { text } | Kind::SubagentStart { text } => redact_prompt(text, Some(MAX_STEP_TEXT_BYTES)),
            Kind::Tool { action, observation } => redact_step(action, observation, Some(MAX_STEP_TEXT_BYTES)),
            Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd | Kind::Compacted => {}
        }
    }

    /// The names, and the prompt or the tool call with its output.
    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let (names, kind) = self.names_and_kind();
        let bodies = match kind {
            Kind::Prompt { text } | Kind::SubagentStart { text } => vec![text],
            Kind::Tool { action, observation } => vec![action, observation],
            Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd | Kind::Compacted => Vec::new(),
        };
        names.chain(bodies)
    }

    /// Borrows the names that identify the event and its conversation, together with the event's content.
    fn names_and_kind(&mut self) -> (impl Iterator<Item = &mut String>, &mut Kind) {
        let Origin { agent, session, branch, project, aliases, bank, visit, confined: _, unattended: _, os: _ } =
            &mut self.origin;
        let aliases = aliases.iter_mut().chain(visit.iter_mut().flat_map(|visit| &mut visit.from));
        let below = self.checkouts.iter_mut().flat_map(|it| it.aliases.iter_mut().chain([&mut it.project]));
        let names = [&mut self.id, agent, session, project]
            .into_iter()
            .chain(aliases)
            .chain(below)
            .chain(bank)
            .chain(branch)
            .chain(&mut self.subagent);
        (names, &mut self.kind)
    }
}

impl Origin {
    pub fn kind(&self) -> RunKind {
        RunKind::new(&self.agent, self.unattended, CODING)
    }

    /// Includes the bank, so that steps recorded for one bank never teach another.
    pub fn run_id(&self) -> String {
        let id = digest(&[&self.agent, &self.session, self.bank.as_deref().unwrap_or_default()]);
        // A confined caller must not continue a conversation that can reach other banks.
        let id = if self.confined { digest(&[&id, "confined"]) } else { id };
        let id = match &self.branch {
            Some(branch) => digest(&[&id, "branch", branch]),
            None => id,
        };
        let Some(visit) = &self.visit else { return id };
        // The start of the id lets a listing of the journals find the visits from a project, or of a session.
        let rest = digest(&[&id, &self.projects().join(" "), if visit.moved { "moved" } else { "" }]);
        format!("{}{}{}", project_key(&visit.first_project()), self.session_key(), &rest[2 * KEY_CHARS..])
    }

    /// The second part of the ids of this session's visits.
    pub(super) fn session_key(&self) -> String {
        digest(&[&self.agent, &self.session])[..KEY_CHARS].to_owned()
    }

    /// Whether its steps were made from one project in another.
    pub(super) fn is_mixed(&self) -> bool {
        self.visit.as_ref().is_some_and(|visit| !visit.moved)
    }

    /// The project's tags, the main one first. Mixed steps have the tags of both their projects.
    pub fn projects(&self) -> Vec<String> {
        let mut tags = project::tags(&self.project, &self.aliases);
        if self.is_mixed()
            && let Some(visit) = &self.visit
        {
            let first: Vec<_> = visit.first_project().into_iter().filter(|tag| !tags.contains(tag)).collect();
            tags.splice(1..1, first);
        }
        tags
    }
}

/// The first part of the ids of the visits from a project with these tags.
pub(super) fn project_key(tags: &[String]) -> String {
    digest(&[tags.first().map_or("", String::as_str)])[..KEY_CHARS].to_owned()
}

/// 128 bits of the hash of `parts`, in hex.
pub(crate) fn digest(parts: &[&str]) -> String {
    blake3::hash(parts.join("\0").as_bytes()).to_hex()[..32].to_owned()
}
