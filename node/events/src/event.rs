//! The request and response of `POST /v1/hook`, which are the same for every agent.

use std::{collections::BTreeMap, time::Instant};

use folklore_formats::{
    page::{Page, typed_passwords},
    task,
};
use folklore_privacy::{
    PromptAndTools, TypedPassword, altered, mark_passwords, mask_pending_script, redact_name, redact_prompt,
    redact_step, strip_injected, typed_by_script,
};
use folklore_protocol::Outcome;
use folklore_scope::{Environment, Host, HostDigest, environment};
use folklore_store::{
    example::without_thinking,
    phrases::without_escapes,
    run::{MAX_LINE_BYTES, MAX_STEP_TEXT_BYTES, clean, elide},
};
use folklore_workspace::{MAX_PATH_BYTES, touched};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::origin::Origin;

/// The longest text that a client sends.
const MAX_SENT_BYTES: usize = 1024 * 1024;
/// The aliases and missing files that are kept of an event.
const MAX_NAMES: usize = 32;
/// The confirmed packages that are kept of an event or a conversation.
pub const MAX_PACKAGES: usize = 256;
/// The messages of the assistant that are kept of an event.
const MAX_SAID: usize = 16;
/// The longest request: two texts, each byte escaped in JSON, and the names, words and instructions.
pub const MAX_EVENT_BYTES: usize = 15 * MAX_SENT_BYTES;

/// Something that happened in a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookEvent")]
pub struct Event {
    /// An event that is delivered again with the same id is recorded once.
    pub id: String,
    pub origin: Origin,
    pub kind: EventKind,
    /// The subagent that the event belongs to. A subagent shares its parent's session, but not its context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subagent: Option<String>,
    /// What the project lacks of a reply's `needs`. Repeating the event with it replaces that reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// What the project uses of a reply's `packages`. Repeating the event with it replaces that reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uses: Vec<String>,
    /// Those of `uses` that the event's files do not import and its texts do not name. Their phrases bring no lesson.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uninvolved: Vec<String>,
    /// The event was queued by the client, which does not wait for a reply. It is only recorded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replayed: bool,
    /// Asks only for the reply to an event that the daemon has failed to record, as on a full disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub advice_only: bool,
    /// The client never meant to show a reply to this replayed event, so none was lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unawaited: bool,
    /// The step belongs to the history that a branch shares with its origin. It is recorded, but not counted again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inherited: bool,
    /// The reply comes before the sync and before learning. The reply to a later event that is not urgent acknowledges this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub urgent: bool,
    /// Another prompt or result follows before the agent acts, so the reply has no examples.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_latest: bool,
    /// The call came in the same reply of the model as the call before it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub parallel: bool,
    /// The call was not allowed by this approver, and its observation is the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected_by: Option<folklore_api::Approver>,
    /// The agent may not write now, as in plan mode, so the reply does not ask it to teach or rate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// The names of all the agent's tools, if it has no shell. Its briefing then has no lesson about another tool.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tools: Vec<String>,
    /// The tags of the notes that the client loads by itself. Their lessons are not injected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub loaded: Vec<String>,
    /// How the conversation's task ended, if the caller knows. The latest one other than `unknown` counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<folklore_api::Outcome>")]
    pub outcome: Option<Outcome>,
    /// What the assistant has said since the previous event. It is recorded only for reflection or examples.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub said: Vec<String>,
    /// The text of the project's instruction files. It is recorded only if reflection is on.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub instructions: String,
    /// The system prompt and the tools of a gateway's conversation. Lessons keep their words. A site that works out
    /// rules stores the prompt's fixed text with each graded run, and sends it to its model. One that keeps playbooks
    /// does so for runs with tools, and adds their definitions. The rest is not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<PromptAndTools>,
    /// The system prompt or the tools have changed since the conversation's last request. A site that keeps playbooks
    /// briefs the agent that has taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handoff: Option<Box<PromptAndTools>>,
    /// A hash of the images, recordings and files that came with a prompt. It is recorded only for examples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attachments: Option<u32>,
    /// Digests of the hosts that the prompt names or the call visits, and that redaction has taken out of their texts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden_hosts: Vec<HostDigest>,
    /// Digests of the domains above the hidden hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden_domains: Vec<HostDigest>,
    /// The ids of the password fields on the page that the result shows, if its text no longer has them. What the agent
    /// or its script then types there is masked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub password_fields: Vec<String>,
    /// The passwords that redaction has taken out of the call.
    #[serde(skip)]
    pub passwords: Vec<TypedPassword>,
    /// The work tags of its agent, which the daemon derives from `operator`.
    #[serde(skip)]
    pub work: Vec<String>,
    /// Whether the daemon has taken up its `handoff`.
    #[serde(skip)]
    pub has_new_agent: bool,
    /// The number of its step, if the daemon has made this event of a script's call.
    #[serde(skip)]
    pub inner_step: Option<u32>,
    /// Whether another event of its batch follows, so that it needs no sync of its own.
    #[serde(skip)]
    pub shares_sync: bool,
    /// Whether `operator` had any tools.
    #[serde(skip)]
    pub has_tools: bool,
    /// The files that the call reads or edits, and its working directory, from the project's root. They bring the
    /// lessons for their paths, and are never recorded. Without these and `origin.os`, they are read from the action.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// The checkouts below the working directory that the call works in. They bring their projects' lessons, and are
    /// never recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checkouts: Vec<CheckoutBelow>,
    /// How many events a client on another machine has dropped since it last said so. The daemon adds them to its health.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped: Option<u64>,
    /// When the client stops waiting for the reply. It travels in [`Event::WAIT_HEADER`].
    #[serde(skip)]
    pub deadline: Option<Instant>,
}

/// A checkout that a call works in from a folder above it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookCheckout")]
pub struct CheckoutBelow {
    pub project: String,
    /// Other names of the project.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The call's files and working directories, from the checkout's root.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[schemars(rename = "HookEventKind")]
pub enum EventKind {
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
pub struct EventReply {
    /// Text for the model.
    pub context: Option<String>,
    /// For a gateway, the id by which a receipt refers to `context`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context_id: Option<u64>,
    /// For a gateway, the length of the start of `context` that all runs of the agent share. It belongs before the task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leading_bytes: Option<usize>,
    /// For a gateway, present if the leading part may also brief the agent's next runs while the daemon is away.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
    /// Lines for the user.
    pub notices: Vec<String>,
    /// The project's files, and package scripts as `script:NAME`, that the lessons in `context` depend on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// Packages, as in `pypi:httpx >=0.28`, whose lessons were left out until the caller names them in `uses`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// By lesson id, the names in a lesson that its author's checkout had, such as `path:db/seed.sh`. The other kinds
    /// are `script`, `make`, `just` and `identifier`. A lesson may be outdated if the caller's checkout lacks one.
    /// `scope` names a file or folder that the lesson is limited to, and which need never have existed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub anchors: BTreeMap<String, Vec<String>>,
}

/// What a gateway needs to tell whether the leading part of a reply is still current.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookStandby")]
pub struct Standby {
    /// The ids of its lessons.
    pub lessons: Vec<String>,
    /// A number that grows whenever a lesson may have changed, from before they were chosen.
    pub revision: u64,
}

impl EventReply {
    /// The start of `context` that all runs of the agent share.
    pub fn leading_text(&self) -> Option<&str> {
        self.context.as_deref()?.get(..self.leading_bytes?)
    }
}

impl Event {
    pub const WAIT_HEADER: &str = "Folklore-Wait-Ms";

    pub fn new(id: String, origin: Origin, kind: EventKind) -> Self {
        Self {
            id,
            origin,
            kind,
            subagent: None,
            missing: Vec::new(),
            uses: Vec::new(),
            uninvolved: Vec::new(),
            replayed: false,
            advice_only: false,
            unawaited: false,
            inherited: false,
            urgent: false,
            rejected_by: None,
            read_only: false,
            tools: Vec::new(),
            loaded: Vec::new(),
            outcome: None,
            said: Vec::new(),
            instructions: String::new(),
            operator: None,
            handoff: None,
            attachments: None,
            hidden_hosts: Vec::new(),
            hidden_domains: Vec::new(),
            password_fields: Vec::new(),
            passwords: Vec::new(),
            work: Vec::new(),
            has_new_agent: false,
            inner_step: None,
            shares_sync: false,
            has_tools: false,
            not_latest: false,
            parallel: false,
            files: Vec::new(),
            checkouts: Vec::new(),
            dropped: None,
            deadline: None,
        }
    }

    /// An event for a relay, cut to a size that the daemon accepts.
    pub fn relayed(id: String, origin: Origin, kind: EventKind) -> Self {
        let mut event = Self::new(id, origin, kind);
        event.bound();
        event
    }

    /// An event that records nothing. It stands for its caller, whose rights to `bank` are checked as for any event.
    pub fn probe(bank: Option<String>, confined: bool) -> Self {
        Self::new("probe".into(), Origin { bank, confined, ..Origin::default() }, EventKind::SessionStart)
    }

    /// Whether the client has checked its project against the reply to this event, and asks for another.
    pub fn replaces_reply(&self) -> bool {
        !self.missing.is_empty() || !self.uses.is_empty()
    }

    pub fn text_bytes(&self) -> usize {
        let body = match &self.kind {
            EventKind::Prompt { text } | EventKind::SubagentStart { text } => text.len(),
            EventKind::Tool { action, observation } => action.len() + observation.len(),
            _ => 0,
        };
        let operator = self.operator.iter().chain(self.handoff.as_deref()).map(PromptAndTools::bytes).sum::<usize>();
        body + operator + self.said.iter().map(String::len).sum::<usize>()
    }

    pub fn kind(&self) -> &EventKind {
        &self.kind
    }

    pub fn bank(&self) -> Option<&str> {
        self.origin.bank.as_deref()
    }

    pub fn confine_to(&mut self, bank: String) {
        self.origin.bank = Some(bank);
        self.origin.confined = true;
    }

    /// Cuts the texts to a size that the daemon accepts.
    pub fn bound(&mut self) {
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
    pub(crate) fn drop_reply_inputs(&mut self) {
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
    pub fn touched_paths(&self) -> Vec<String> {
        match &self.kind {
            EventKind::Tool { action, .. } if self.files.is_empty() && self.origin.os.is_none() => {
                touched::by_spelling(action)
            }
            _ => self.files.clone(),
        }
    }

    /// Marks the agent's words and its call if [`Self::redact`] will remove characters from them.
    pub fn mark_altered(&mut self) {
        self.said.iter_mut().filter(|text| altered::would_change(without_thinking(text))).for_each(altered::mark);
        if let EventKind::Tool { action, observation } = &mut self.kind
            && altered::would_change(action)
        {
            altered::mark(observation);
        }
    }

    /// Removes what only reflection reads.
    pub fn drop_context(&mut self) {
        self.said.clear();
        self.instructions.clear();
    }

    /// The hosts that an unattended agent's prompt names, or its call visits.
    fn hosts(&self) -> Vec<Host> {
        match &self.kind {
            _ if !self.origin.unattended => Vec::new(),
            EventKind::Prompt { text } => Host::named_in(text),
            EventKind::Tool { action, observation } => Host::visited_by(action, observation),
            _ => Vec::new(),
        }
    }

    /// Notes those of the hosts `before` redaction that it has taken.
    fn note_hidden_hosts(&mut self, before: Vec<Host>) {
        if !before.is_empty() {
            let lost = Host::lost(before, &self.hosts());
            self.hidden_hosts.extend(lost.iter().map(Host::digest));
            self.hidden_domains.extend(HostDigest::of_parents(&lost));
        }
        self.hidden_hosts.truncate(MAX_NAMES);
        self.hidden_domains.truncate(MAX_NAMES);
    }

    /// Notes what redaction is about to take out: a password, and the middle of a long page.
    fn note_passwords(&mut self) {
        if let EventKind::Tool { action, observation } = &self.kind {
            self.passwords.extend(typed_passwords(action).iter().flat_map(|it| TypedPassword::spellings_of(it)));
            if observation.len() > MAX_STEP_TEXT_BYTES
                && let Some((page, _)) = Page::find(observation)
            {
                self.password_fields = page.password_fields();
            }
        }
        self.password_fields.truncate(MAX_NAMES);
        self.password_fields.retain(|id| id.len() <= MAX_LINE_BYTES);
    }

    /// Masks what a script's code may type, in an event that waits on disk before its run can tell a password.
    pub fn mask_typed_by_script(&mut self) {
        if let EventKind::Tool { action, observation } = &mut self.kind {
            mark_passwords(&typed_by_script(action), action, observation);
        }
    }

    /// Normalises, redacts and shortens the texts, as they are written to disk.
    pub fn redact(&mut self) {
        self.operator.iter_mut().chain(self.handoff.as_deref_mut()).for_each(PromptAndTools::redact);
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
        self.loaded.truncate(folklore_workspace::MAX_LOADED);
        self.checkouts.truncate(touched::MAX_CHECKOUTS);
        self.checkouts.iter_mut().for_each(|it| it.aliases.truncate(MAX_NAMES));
        for files in self.checkouts.iter_mut().map(|it| &mut it.files).chain([&mut self.files]) {
            files.truncate(touched::MAX_FILES);
            files.retain(|file| file.len() <= MAX_PATH_BYTES);
        }
        self.uses.truncate(MAX_PACKAGES);
        self.uninvolved.truncate(MAX_PACKAGES);
        self.uses.retain(|package| package.len() <= MAX_LINE_BYTES);
        self.missing.truncate(MAX_NAMES);
        self.missing.retain(|need| need.len() <= MAX_LINE_BYTES);
        if self.origin.unattended
            && let EventKind::Prompt { text } = &mut self.kind
        {
            *text = task::unescaped(text);
        }
        for text in self.texts() {
            strip_injected(text);
            *text = clean(&without_escapes(text));
        }
        self.note_passwords();
        let hosts = self.hosts();
        let (names, kind) = self.names_and_kind();
        names.for_each(redact_name);
        match kind {
            EventKind::Prompt { text } | EventKind::SubagentStart { text } => {
                redact_prompt(text, Some(MAX_STEP_TEXT_BYTES))
            }
            EventKind::Tool { action, observation } => redact_step(action, observation, Some(MAX_STEP_TEXT_BYTES)),
            EventKind::SessionStart | EventKind::TurnEnd | EventKind::SessionEnd | EventKind::Compacted => {}
        }
        self.note_hidden_hosts(hosts);
    }

    /// Moves the event into an environment. Production leaves it where its origin says that it is.
    pub fn enter(&mut self, environment: Environment) {
        let first = self.origin.visit.as_mut().and_then(|visit| visit.from.first_mut());
        let below = self.checkouts.iter_mut().map(|checkout| &mut checkout.project);
        for project in below.chain(first).chain([&mut self.origin.project]) {
            *project = environment::join(project, environment.name());
        }
    }

    /// The names, and the prompt or the tool call with its output.
    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let (names, kind) = self.names_and_kind();
        let bodies = match kind {
            EventKind::Prompt { text } | EventKind::SubagentStart { text } => vec![text],
            EventKind::Tool { action, observation } => vec![action, observation],
            EventKind::SessionStart | EventKind::TurnEnd | EventKind::SessionEnd | EventKind::Compacted => Vec::new(),
        };
        names.chain(bodies)
    }

    /// Borrows the names that identify the event and its conversation, together with the event's content.
    fn names_and_kind(&mut self) -> (impl Iterator<Item = &mut String>, &mut EventKind) {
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

/// A call that has no result yet, as the run log would have it.
pub fn redacted_action(action: &str) -> String {
    let mut action = action.to_owned();
    mask_pending_script(&mut action);
    let kind = EventKind::Tool { action, observation: String::new() };
    let mut event = Event::new(String::new(), Origin::default(), kind);
    event.redact();
    match event.kind {
        EventKind::Tool { action, .. } => action,
        _ => String::new(),
    }
}
