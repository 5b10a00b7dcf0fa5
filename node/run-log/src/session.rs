//! The state of one open run, as a fold over its entries.

pub(crate) mod bank_steps;
mod dialogue;
mod inspect;
mod parallel;
pub(crate) mod parts;
mod passwords;
mod transcript;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use folklore_api::{Feedback, ModelTurn, Reason, TimeMs};
use folklore_events::{MAX_PACKAGES, Origin};
pub(crate) use folklore_fixes::step::PROMPT_ACTION;
use folklore_privacy::TypedPassword;
use folklore_protocol::{BankId, LessonId, Outcome, Verdict};
use folklore_recall::{GivenExamples, Seen};
use folklore_scripts::INNER_MARK;
use folklore_stats::{ConversationCounts, CostMeter, MeteredStep};
use folklore_store::run::{Run, Step};
use serde::{Deserialize, Serialize};

use self::{
    bank_steps::{BankStep, BankSteps, ScriptCalls},
    passwords::TypedPasswords,
};
use super::{
    case::KeptCase, corrections::RunCorrections, feedback::RunFeedback, setup::LoggedSetup, verdicts::Verdicts,
};
use crate::episodes::trial::Trial;

/// The number of recent steps that lessons are extracted from.
const WINDOW_STEPS: usize = 256;
/// The most messages and calls of one OpenTelemetry trace.
pub const MAX_TRACE_TURNS: usize = 8192;
/// The number of recent event ids that are remembered. It exceeds what the spool can replay, and covers the task and
/// the longest history that a trace can repeat.
const REMEMBERED_EVENTS: usize = MAX_TRACE_TURNS + 1;
/// The subagents whose context is remembered. One that is dropped is briefed again.
const MAX_SUBAGENTS: usize = 64;
/// After this many steps a lesson is given again for its error: some clients compact without saying so.
const REMINDER_STEPS: u32 = 100;
/// A request that was not delivered within this many steps is dropped, because the agent has moved on.
const REQUEST_STEPS: u32 = 3;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Session {
    pub origin: Origin,
    pub began_ms: u64,
    pub touched_ms: u64,
    /// The number of entries that it is the fold of, without snapshots and annotations.
    pub(crate) entries: u64,
    /// The number of a recorded run's latest lease. Zero for a conversation.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) lease: u64,
    /// The first prompt.
    pub task: String,
    /// The number of steps ever recorded.
    pub steps: u32,
    /// The latest reply that a gateway reported, until a step follows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// The latest outcome that the caller reported.
    pub outcome: Option<Outcome>,
    /// What OpenTelemetry evaluations have said about it.
    #[serde(skip_serializing_if = "Verdicts::is_empty")]
    pub verdicts: Verdicts,
    /// `None` if the control group was off when the conversation began.
    #[serde(rename = "tally")]
    pub counts: Option<ConversationCounts>,
    pub meter: CostMeter,
    #[serde(skip_serializing_if = "LoggedSetup::is_empty")]
    pub setup: LoggedSetup,
    #[serde(skip_serializing_if = "TypedPasswords::is_empty")]
    pub passwords: TypedPasswords,
    /// Empty for a conversation, whose steps are here.
    #[serde(skip_serializing_if = "BankSteps::is_empty")]
    pub(crate) in_bank: BankSteps,
    /// What the main agent was told.
    #[serde(flatten)]
    main: AgentContext,
    subagents: BTreeMap<String, AgentContext>,
    /// The number of requests for a lesson.
    pub requests: usize,
    /// The files that the project was last found to lack.
    pub missing: Vec<String>,
    /// The packages that the project was found to use.
    pub uses: Vec<String>,
    /// The tags of the notes that the client had loaded at the main agent's latest briefing.
    pub loaded: Vec<String>,
    /// Standing rules in the prompts since the last extraction.
    pub new_rules: Vec<String>,
    /// The latest event whose reply announced new lessons, and those lessons.
    announced: (String, Vec<LessonId>),
    /// Whether the user was told that the bank is cut off.
    pub outage_reported: bool,
    /// Prompts and steps recorded since the last extraction.
    pub unlearned: usize,
    /// The project's instruction files, as the client last sent them.
    pub instructions: String,
    /// In a fleet, the tags of its agents' kinds of work.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub work: Vec<String>,
    /// The assistant's recent messages, each with the number of steps before it.
    said: VecDeque<(u32, String)>,
    /// The recent steps of all agents.
    window: VecDeque<OwnedStep>,
    /// The ids of the recent events that were recorded.
    recorded: VecDeque<String>,
    /// The ids of the recent events whose reply did not reach the agent.
    lost_replies: VecDeque<String>,
    /// The recent errors that led to no request: the id of each one's cause, and the reason.
    unasked: VecDeque<(String, Reason)>,
    /// The requests that a later one replaced.
    earlier_requests: Vec<PendingRequest>,
}

/// What one agent has been told. A subagent does not see its parent's context.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentContext {
    /// The event that was answered with the briefing.
    pub briefed_by: Option<String>,
    /// A reply was lost while it had no briefing, so its next event of any kind is to bring one.
    pub missed_briefing: bool,
    /// Whether the client has compacted it.
    pub compacted: bool,
    /// By [`folklore_store::sameness::identity`].
    pub offers: BTreeMap<String, OfferedLesson>,
    /// Its examples since the last compaction.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<GivenExamples>,
    /// The size of Folklore's text in it, unless a gateway has added that.
    pub(crate) added_bytes: usize,
    /// The latest event whose reply has added text, and the size of that text.
    latest_addition: (String, usize),
    /// The ids of the password fields on the page that the agent has before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) password_fields: Vec<String>,
    /// The invitation to teach and its reminders, since the last compaction.
    pub invitations: Vec<Invitation>,
    request: Option<PendingRequest>,
    last_step: u32,
    /// Its last tool calls while they have no result, with the number of steps before them.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_calls: Option<(u32, String)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Invitation {
    /// The event whose reply carried it.
    event: String,
    /// The number of steps at that event.
    pub step: u32,
}

#[derive(Debug, Serialize, Deserialize)]
struct PendingRequest {
    note: String,
    step: u32,
    /// The event whose reply carried it.
    delivered_by: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct OwnedStep {
    #[serde(flatten)]
    step: Step,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subagent: Option<String>,
    /// The call came in the same reply of the model as the call before it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_parallel: bool,
}

/// A lesson that was injected, or reported to the user as held.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OfferedLesson {
    pub lesson: LessonId,
    pub bank: BankId,
    /// The event whose reply carried it.
    pub event: String,
    /// `None` for a held lesson.
    pub trial: Option<Trial>,
    /// The number of steps at that event.
    #[serde(default)]
    pub step: u32,
    /// A compaction has removed it from the agent's context. Its trial goes on.
    #[serde(default)]
    pub compacted: bool,
    /// It is disputed and was not injected. Its trial may rate it `helped`, but never `hurt`.
    #[serde(default)]
    pub withheld: bool,
    /// The trigger phrase that brought it up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phrase: Option<String>,
    /// Its size, if the search at a prompt, a command or a plan item brought it up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub searched_chars: Option<usize>,
    /// The event whose reply told the agent to disregard it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retracted_by: Option<String>,
    /// It is about a package and came before any failure, so it comes once more with its error.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_error: bool,
}

impl OfferedLesson {
    /// A lesson in the reply to `event`, which came after `step` steps.
    pub fn new(lesson: LessonId, bank: BankId, event: &str, step: u32, trial: Option<Trial>) -> Self {
        Self {
            lesson,
            bank,
            event: event.to_owned(),
            trial,
            step,
            compacted: false,
            withheld: false,
            phrase: None,
            searched_chars: None,
            retracted_by: None,
            awaits_error: false,
        }
    }

    /// Whether the agent was shown the lesson, which is not so for a held or a disputed one.
    pub fn was_injected(&self) -> bool {
        self.trial.is_some() && !self.withheld
    }

    /// The rating that its trial calls for.
    pub fn verdict(&self) -> Option<Verdict> {
        match self.trial {
            Some(Trial::Rated(verdict)) if verdict == Verdict::Helped || !self.withheld => Some(verdict),
            _ => None,
        }
    }
}

/// One line of a run's file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogEntry {
    Snapshot(Box<Session>),
    /// Replaces the run's setup.
    Setup(Box<LoggedSetup>),
    /// An agent has begun or resumed a recorded run.
    Leased {
        number: u64,
    },
    Task {
        event: String,
        at_ms: u64,
        text: String,
    },
    Step {
        event: String,
        at_ms: u64,
        n: u32,
        action: String,
        observation: String,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_parallel: bool,
    },
    /// A call that the script of the latest `Step` has made. It took no turn.
    InnerStep {
        n: u32,
        action: String,
        observation: String,
    },
    /// Entries in one line, so that a crash leaves all of them or none.
    Together(Vec<LogEntry>),
    /// A step of a recorded run, without its texts.
    BankStep(BankStep),
    /// The calls of a recorded run's script. They precede its `BankStep`.
    Script(ScriptCalls),
    /// A recorded run's agent has reported a call of its model.
    Active {
        at_ms: u64,
    },
    /// The agent's page has other password fields than the one before.
    PasswordFields {
        ids: Vec<String>,
    },
    Typed {
        n: u32,
        passwords: Vec<TypedPassword>,
    },
    Briefed {
        event: String,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        loaded: Vec<String>,
    },
    Offer {
        identity: String,
        offer: OfferedLesson,
    },
    Examples {
        given: GivenExamples,
    },
    Invited {
        event: String,
    },
    Announced {
        event: String,
        lessons: Vec<LessonId>,
    },
    ReplyLost {
        event: String,
    },
    /// A call of the model. See [`CostMeter::add_turn`].
    Turn {
        id: u64,
        turn: ModelTurn,
    },
    /// The provider has not answered a call of the model.
    Unanswered,
    /// A call of the model that is reported apart from its steps, and so knows its own place among them.
    TracedTurn {
        id: u64,
        turn: ModelTurn,
    },
    /// The reply to `event` has added text to the agent's context. Earlier releases named no event.
    Added {
        #[serde(default)]
        event: String,
        bytes: usize,
    },
    /// The step before failed. See [`CostMeter::add_error`].
    Failed {
        causes: Vec<String>,
    },
    /// The step before had an error that an earlier conversation had.
    RepeatedError,
    Outcome {
        outcome: Outcome,
    },
    Evaluated {
        verdicts: Verdicts,
    },
    /// Lessons were extracted from everything that is recorded.
    Learned,
    /// The extraction covered only this many steps and rules, because more were recorded while it ran.
    LearnedFirst {
        steps: usize,
        rules: usize,
    },
    OutageReported,
    Compacted,
    Request {
        note: String,
    },
    Unasked {
        error: String,
        reason: Reason,
    },
    RequestDelivered {
        event: String,
    },
    /// The reply to `event` is replaced, because the project lacks `needs`, or `uses` these packages.
    Missing {
        event: String,
        needs: Vec<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        uses: Vec<String>,
    },
    Rules {
        rules: Vec<String>,
    },
    /// A message of the assistant.
    Said {
        text: String,
    },
    /// A reply of the model, as it passed a gateway.
    Answer {
        text: String,
        is_call: bool,
    },
    Instructions {
        text: String,
    },
    /// An agent of another kind of work has taken part.
    Work {
        tag: String,
    },
    /// What the writer keeps of the run, to compare it with others.
    Case(Box<KeptCase>),
    /// All feedback on the run so far.
    Feedback(RunFeedback),
    /// Feedback that has come with a step. The next `Feedback` entry takes it in.
    Rejection(Feedback),
    /// The feedback that earlier releases kept.
    Corrections(RunCorrections),
    /// An entry that belongs to a subagent.
    Subagent {
        id: String,
        entry: Box<LogEntry>,
    },
}

impl From<Session> for LogEntry {
    fn from(session: Session) -> Self {
        Self::Snapshot(Box::new(session))
    }
}

impl LogEntry {
    fn is_annotation(&self) -> bool {
        matches!(self, Self::Case(_) | Self::Feedback(_) | Self::Rejection(_) | Self::Corrections(_))
    }

    /// Assigns the entry to `subagent`, or leaves it with the main agent.
    pub fn of(self, subagent: Option<&str>) -> Self {
        match subagent {
            Some(id) => Self::Subagent { id: id.to_owned(), entry: Box::new(self) },
            None => self,
        }
    }
}

impl AgentContext {
    /// The lessons that need not be given again, after `steps` steps of the conversation.
    pub(crate) fn seen(&self, steps: u32) -> BTreeMap<String, Seen> {
        let seen = |offer: &OfferedLesson| match offer.trial {
            None => Some(Seen::Held),
            Some(_) if offer.compacted || offer.withheld => None,
            Some(_) if steps.saturating_sub(offer.step) > REMINDER_STEPS => Some(Seen::LongAgo),
            Some(_) => Some(Seen::Injected),
        };
        self.offers.iter().filter_map(|(key, offer)| Some((key.clone(), seen(offer)?))).collect()
    }

    /// The size of the lessons that search has added since the last compaction.
    pub fn searched_chars(&self) -> usize {
        self.offers.values().filter(|offer| !offer.compacted).filter_map(|offer| offer.searched_chars).sum()
    }

    /// The request for a lesson that the next reply is to carry.
    pub fn request(&self, steps: u32) -> Option<&str> {
        let is_due = |it: &&PendingRequest| it.delivered_by.is_none() && steps.saturating_sub(it.step) <= REQUEST_STEPS;
        self.request.as_ref().filter(is_due).map(|request| request.note.as_str())
    }

    /// The lessons whose trial has ended.
    pub fn verdicts(&self) -> Vec<(LessonId, Verdict)> {
        self.offers.values().filter_map(|offer| Some((offer.lesson, offer.verdict()?))).collect()
    }

    /// Returns whether the text is new. Otherwise it replaces the earlier reply to the same event.
    fn add_text(&mut self, event: String, bytes: usize) -> bool {
        let is_new = event.is_empty() || event != self.latest_addition.0;
        let replaced_bytes = if is_new { 0 } else { self.latest_addition.1 };
        self.added_bytes = self.added_bytes.saturating_sub(replaced_bytes).saturating_add(bytes);
        self.latest_addition = (event, bytes);
        is_new
    }

    /// Forgets what the reply to `event` carried.
    fn take_back(&mut self, event: &str) {
        self.offers.retain(|_, offer| offer.event != event);
        self.examples.retain(|given| given.event != event);
        for offer in self.offers.values_mut() {
            offer.retracted_by.take_if(|by| by == event);
        }
        self.briefed_by.take_if(|by| by == event);
        self.invitations.retain(|invitation| invitation.event != event);
        if let Some(request) = &mut self.request {
            request.delivered_by.take_if(|by| by == event);
        }
    }

    /// Notes that the client has replaced the context by a summary, so that the agent is briefed and invited again.
    fn compact(&mut self) {
        self.compacted = true;
        self.briefed_by = None;
        self.invitations.clear();
        self.examples.clear();
        self.added_bytes = 0;
        self.latest_addition = Default::default();
        for offer in self.offers.values_mut() {
            offer.compacted = true;
        }
    }
}

impl Session {
    pub fn new(origin: Origin, now_ms: u64, counts: Option<ConversationCounts>) -> Self {
        Self { origin, counts, began_ms: now_ms, touched_ms: now_ms, ..Self::default() }
    }

    /// Whether its steps are in the bank.
    pub(crate) fn is_recorded(&self) -> bool {
        self.lease > 0
    }

    /// Whether the conversation is in the control group.
    pub fn is_control(&self) -> bool {
        self.counts.as_ref().is_some_and(|counts| counts.withheld)
    }

    /// The lessons that any of its agents was shown.
    pub fn given(&self) -> Vec<(BankId, LessonId)> {
        let offers = self.contexts().flat_map(|(_, context)| context.offers.values());
        offers.filter(|offer| offer.was_injected()).map(|offer| (offer.bank, offer.lesson)).collect()
    }

    pub fn apply(&mut self, entry: LogEntry) {
        self.entries += u64::from(!entry.is_annotation());
        self.apply_to(None, entry);
    }

    fn apply_to(&mut self, subagent: Option<&str>, entry: LogEntry) {
        match entry {
            LogEntry::Snapshot(session) => *self = *session,
            LogEntry::Setup(setup) => self.setup = *setup,
            LogEntry::Leased { number } => {
                // The first agent has what its run was given before it began.
                if self.is_recorded() {
                    self.main.compact();
                }
                self.lease = number;
            }
            LogEntry::Case(_) | LogEntry::Feedback(_) | LogEntry::Rejection(_) | LogEntry::Corrections(_) => {}
            LogEntry::Subagent { id, entry } => self.apply_to(Some(&id), *entry),
            LogEntry::Task { event, at_ms, text } => {
                self.meter.add_step(&MeteredStep::prompt(subagent, 0, TimeMs(at_ms), &text));
                self.task = text;
                self.note_recorded(event, at_ms);
            }
            LogEntry::Step { event, at_ms, n, action, observation, is_parallel } => {
                let written_bytes = if action == PROMPT_ACTION { 0 } else { action.len() };
                let prompt = MeteredStep::prompt(subagent, n, TimeMs(at_ms), &observation);
                self.meter.add_step(&MeteredStep { written_bytes, is_parallel, ..prompt });
                self.meter.count_call(&action, &observation);
                self.steps = n;
                self.answer = None;
                let context = self.context_mut(subagent);
                context.last_step = n;
                context.open_calls = None;
                if let Some(counts) = &mut self.counts
                    && action != PROMPT_ACTION
                {
                    counts.add_step(&action);
                }
                let step = Step { think: String::new(), action, observation };
                let step = OwnedStep { step, subagent: subagent.map(String::from), is_parallel };
                push_bounded(&mut self.window, step, WINDOW_STEPS);
                self.note_recorded(event, at_ms);
            }
            LogEntry::InnerStep { n, action, observation } => {
                self.meter.add_inner_call(n);
                self.steps = n;
                self.unlearned += 1;
                self.context_mut(subagent).last_step = n;
                let step = Step { think: INNER_MARK.into(), action, observation };
                // The model has seen none of these results before it made the next call.
                let step = OwnedStep { step, subagent: subagent.map(String::from), is_parallel: true };
                push_bounded(&mut self.window, step, WINDOW_STEPS);
            }
            LogEntry::Together(entries) => entries.into_iter().for_each(|entry| self.apply_to(subagent, entry)),
            LogEntry::BankStep(step) => self.add_bank_step(step),
            LogEntry::Script(script) => self.in_bank.scripts.push(script),
            LogEntry::Active { at_ms } => self.touched_ms = self.touched_ms.max(at_ms),
            LogEntry::PasswordFields { ids } => self.context_mut(subagent).password_fields = ids,
            LogEntry::Typed { n, passwords } => self.passwords.add(n, passwords),
            LogEntry::Briefed { event, loaded } => {
                let context = self.context_mut(subagent);
                context.briefed_by = Some(event);
                context.missed_briefing = false;
                if subagent.is_none() {
                    self.loaded = loaded;
                }
            }
            LogEntry::Offer { identity, offer } => {
                self.context_mut(subagent).offers.insert(identity, offer);
            }
            LogEntry::Examples { given } => self.context_mut(subagent).examples.push(given),
            LogEntry::Invited { event } => {
                let invitation = Invitation { event, step: self.steps };
                self.context_mut(subagent).invitations.push(invitation);
            }
            LogEntry::Announced { event, lessons } => self.announced = (event, lessons),
            LogEntry::ReplyLost { event } => {
                let context = self.context_mut(subagent);
                context.take_back(&event);
                context.missed_briefing = context.briefed_by.is_none();
                push_bounded(&mut self.lost_replies, event, REMEMBERED_EVENTS);
            }
            LogEntry::Missing { event, needs, uses } => {
                self.context_mut(subagent).take_back(&event);
                self.missing = needs;
                self.uses.retain(|package| !uses.contains(package));
                self.uses.splice(..0, uses);
                self.uses.truncate(MAX_PACKAGES);
            }
            LogEntry::Said { text } => push_bounded(&mut self.said, (self.steps, text), WINDOW_STEPS),
            LogEntry::Answer { text, is_call } => {
                let reply = (self.steps, text.clone());
                if is_call {
                    self.context_mut(subagent).open_calls = Some(reply);
                } else if self.said.back() != Some(&reply) {
                    push_bounded(&mut self.said, reply, WINDOW_STEPS);
                }
                self.answer = Some(text);
            }
            LogEntry::Instructions { text } => self.instructions = text,
            LogEntry::Work { tag } => self.work.push(tag),
            LogEntry::OutageReported => self.outage_reported = true,
            LogEntry::Turn { id, turn } => self.meter.add_turn(id, ModelTurn { after_step: self.steps, ..turn }),
            LogEntry::Unanswered => self.meter.add_unanswered_call(),
            LogEntry::TracedTurn { id, turn } => self.meter.add_turn(id, turn),
            LogEntry::Added { event, bytes } => {
                if self.context_mut(subagent).add_text(event, bytes) {
                    self.meter.add_text(subagent, bytes);
                }
            }
            LogEntry::Failed { causes } => self.meter.add_error(causes),
            LogEntry::RepeatedError => {
                if let Some(counts) = &mut self.counts {
                    counts.repeated_errors += 1;
                }
            }
            LogEntry::Outcome { outcome } => {
                if let Some(counts) = &mut self.counts {
                    counts.succeeded = Some(outcome == Outcome::Success);
                }
                self.outcome = Some(outcome);
            }
            LogEntry::Evaluated { verdicts } => self.verdicts.merge(verdicts),
            LogEntry::Learned => {
                self.unlearned = 0;
                self.new_rules.clear();
            }
            LogEntry::LearnedFirst { steps, rules } => {
                self.unlearned = self.unlearned.saturating_sub(steps);
                self.new_rules.drain(..rules.min(self.new_rules.len()));
            }
            LogEntry::Rules { rules } => self.new_rules.extend(rules),
            LogEntry::Compacted => {
                self.meter.clear_context(subagent);
                self.context_mut(subagent).compact();
            }
            LogEntry::Request { note } => {
                self.requests += 1;
                let request = PendingRequest { note, step: self.steps, delivered_by: None };
                let earlier = self.context_mut(subagent).request.replace(request);
                self.earlier_requests.extend(earlier);
            }
            LogEntry::Unasked { error, reason } => push_bounded(&mut self.unasked, (error, reason), WINDOW_STEPS),
            LogEntry::RequestDelivered { event } => {
                if let Some(request) = &mut self.context_mut(subagent).request {
                    request.delivered_by = Some(event);
                }
            }
        }
    }

    pub fn context(&self, subagent: Option<&str>) -> &AgentContext {
        static NEW: AgentContext = AgentContext {
            briefed_by: None,
            missed_briefing: false,
            compacted: false,
            offers: BTreeMap::new(),
            examples: Vec::new(),
            password_fields: Vec::new(),
            added_bytes: 0,
            latest_addition: (String::new(), 0),
            invitations: Vec::new(),
            request: None,
            last_step: 0,
            open_calls: None,
        };
        subagent.map_or(&self.main, |id| self.subagents.get(id).unwrap_or(&NEW))
    }

    fn context_mut(&mut self, subagent: Option<&str>) -> &mut AgentContext {
        let Some(id) = subagent else { return &mut self.main };
        if self.subagents.len() >= MAX_SUBAGENTS && !self.subagents.contains_key(id) {
            let idle = self.subagents.iter().min_by_key(|(_, context)| context.last_step).map(|(id, _)| id.clone());
            self.subagents.retain(|id, _| Some(id) != idle.as_ref());
        }
        self.subagents.entry(id.to_owned()).or_insert(AgentContext { last_step: self.steps, ..AgentContext::default() })
    }

    /// The recent steps of one agent.
    pub fn steps_of(&self, subagent: Option<&str>) -> Vec<&Step> {
        self.window.iter().filter(|it| it.subagent.as_deref() == subagent).map(|it| &it.step).collect()
    }

    fn note_recorded(&mut self, event: String, at_ms: u64) {
        self.touched_ms = at_ms;
        self.unlearned += 1;
        push_bounded(&mut self.recorded, event, REMEMBERED_EVENTS);
    }

    /// The project's tags, the main one first.
    pub fn projects(&self) -> Vec<String> {
        self.origin.projects()
    }

    /// The new lessons that the reply to `event` announced, if it was the latest to announce any.
    pub fn announced_by(&self, event: &str) -> &[LessonId] {
        if self.announced.0 == event { &self.announced.1 } else { &[] }
    }

    pub fn has_recorded(&self, event: &str) -> bool {
        self.recorded.iter().any(|id| id == event)
    }

    /// The ids of the recent events that were recorded, oldest first.
    pub fn recorded_ids(&self) -> impl Iterator<Item = &str> {
        self.recorded.iter().map(String::as_str)
    }

    pub fn is_reply_lost(&self, event: &str) -> bool {
        self.lost_replies.iter().any(|id| id == event)
    }

    /// Whether extraction cannot wait for the end of the turn. Successive windows overlap by half.
    pub fn is_window_due(&self) -> bool {
        self.unlearned >= WINDOW_STEPS / 2
    }

    /// A copy of what learning needs besides the steps.
    pub fn without_steps(&self) -> Self {
        Self {
            origin: self.origin.clone(),
            missing: self.missing.clone(),
            uses: self.uses.clone(),
            new_rules: self.new_rules.clone(),
            unlearned: self.unlearned,
            ..Self::default()
        }
    }

    /// What is still shown of a recorded run after its end.
    pub(crate) fn with_only_examples(&self) -> Self {
        let main = AgentContext { examples: self.main.examples.clone(), ..AgentContext::default() };
        Self { main, lease: self.lease, ..Self::default() }
    }

    /// The recent steps of each agent as a run of its own.
    pub fn runs_by_agent(&self) -> Vec<Run> {
        let subagents: BTreeSet<_> = self.window.iter().map(|it| it.subagent.as_deref()).chain([None]).collect();
        let run = |subagent: Option<&str>| {
            let mut run = self.run(self.context(subagent), self.steps_for_extraction(subagent, self.steps));
            if subagent.is_some() {
                run.tags.push("subagent".into());
            }
            run
        };
        subagents.into_iter().map(run).collect()
    }

    /// Up to `count` steps that end with step `last` and are of its agent, and how many of them were learned from.
    pub fn run_up_to(&self, last: u32, count: usize) -> Option<(Run, usize)> {
        let (_, agent, _) = self.numbered_steps().find(|(n, ..)| *n == last)?;
        let own: Vec<_> = self.numbered_steps().filter(|(n, subagent, _)| *n <= last && *subagent == agent).collect();
        let recent = &own[own.len().saturating_sub(count)..];
        let learned = recent.iter().filter(|(n, ..)| *n as usize + self.unlearned <= self.steps as usize).count();
        let steps = self.steps_for_extraction(agent, last).split_off(own.len() - recent.len());
        Some((self.run(self.context(agent), steps), learned))
    }

    /// The recent steps of all agents as one unlabelled run.
    pub fn recent_run(&self) -> Run {
        self.run(&self.main, self.window.iter().map(|it| &it.step).collect())
    }

    fn run(&self, context: &AgentContext, steps: Vec<&Step>) -> Run {
        let injected = context.offers.values().filter(|offer| offer.was_injected());
        Run {
            task_key: self.origin.session.clone(),
            task: self.task.clone(),
            domain: "coding".into(),
            agent: self.origin.agent.clone(),
            source: Run::recorded("hook", false),
            steps: steps.into_iter().cloned().collect(),
            tags: self.projects().into_iter().take(1).chain(self.work.iter().cloned()).collect(),
            injected: injected.map(|offer| offer.lesson.to_string()).collect(),
            ..Run::default()
        }
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, limit: usize) {
    queue.push_back(item);
    if queue.len() > limit {
        queue.pop_front();
    }
}

#[cfg(test)]
mod tests;
