//! The conversation service: records events, learns from them and builds the replies. All calls block.

mod batch;
mod counting;
mod delayed_syncs;
mod end_report;
mod ender;
mod erased_copies;
mod explain;
pub(crate) mod finish;
mod finished_runs;
mod follow_up;
pub(crate) mod grading;
mod inject;
mod invitation;
mod learner;
pub(crate) mod listing;
mod notices;
pub(crate) mod preview;
pub(crate) mod receipts;
mod record;
mod routing;
mod telemetry;
mod unrecorded;
mod upkeep;
mod visits;

use std::{
    path::PathBuf,
    sync::{Arc, atomic::AtomicBool},
};

use folklore_api::{ApiError, ApiResult, short_id};
use folklore_banks::local_bank;
use folklore_config::{Home, HomeError, HookSettings, private_files::HOOKS_DIR};
use folklore_events::{DropCause, Event, EventKind, EventReply, GRADE_WITHOUT_RUN, Losses, Spool, Spooled};
use folklore_ingest::{Ingest, Teacher};
use folklore_privacy::RunKind;
use folklore_protocol::{Lesson, LessonId, Outcome};
use folklore_recall::{Approvals, redacted};
use folklore_run_log::{Episodes, LiveRuns, LogEntry, RunFile, RunLog, Session, ToolCall};
use folklore_sharing::Mailboxes;
use folklore_store::run::one_line;
use folklore_writer::LessonWriter;
use parking_lot::Mutex;

use self::{
    counting::Counters,
    ender::Ender,
    explain::Explainer,
    follow_up::{Backlog, FollowUp},
    inject::Injector,
    learner::Learner,
    listing::Listing,
    notices::Notices,
    receipts::Receipts,
    record::{Recorder, append},
    routing::{BankResolver, Routing},
    telemetry::Telemetry,
};
use super::{
    aliases::RunAliases,
    gateways::Gateways,
    outages::{HealthSource, Outages},
    traces::WaitingTraces,
};
use crate::receipt_log::ReceiptLog;

pub const RECEIPTS_DIR: &str = "hooks/receipts";
pub const TRACES_DIR: &str = "hooks/traces";

/// Builds a part from clones of the named variables, and after a semicolon the state that only this part has.
macro_rules! part {
    ($part:ident: $($shared:ident),+ $(; $($field:ident: $value:expr,)+)?) => {
        Arc::new($part { $($shared: $shared.clone(),)+ $($($field: $value,)+)? })
    };
}

/// The service behind `/v1/hook`. It passes an event through its parts, none of which refers back to it.
pub struct Conversations {
    pub approvals: Approvals,
    pub settings: Arc<HookSettings>,
    pub aliases: Arc<RunAliases>,
    pub routing: Arc<Routing>,
    pub counters: Arc<Counters>,
    pub learner: Arc<Learner>,
    pub ender: Arc<Ender>,
    pub recorder: Arc<Recorder>,
    pub listing: Arc<Listing>,
    pub telemetry: Arc<Telemetry>,
    pub receipts: Arc<Receipts>,
    pub explainer: Arc<Explainer>,
    pub gateways: Gateways,
    /// Whether the fleet has refused this node, so that its conversations teach no other site.
    pub is_refused: AtomicBool,
    home: PathBuf,
    ingest: Ingest,
    episodes: Episodes,
    teacher: Teacher,
    lesson_writer: LessonWriter,
    live_runs: Arc<LiveRuns>,
    run_log: Arc<RunLog>,
    backlog: Arc<Backlog>,
    notices: Arc<Notices>,
    injector: Arc<Injector>,
}

/// The services that learn from conversations.
pub struct LearningServices {
    pub ingest: Ingest,
    pub episodes: Episodes,
    pub teacher: Teacher,
    pub lesson_writer: LessonWriter,
    pub live_runs: Arc<LiveRuns>,
}

impl Conversations {
    pub fn open(
        home: &Home,
        learning: LearningServices,
        mailboxes: Arc<Mailboxes>,
        resolve_bank: Box<BankResolver>,
        health: HealthSource,
    ) -> Result<Self, HomeError> {
        let LearningServices { ingest, episodes, teacher, lesson_writer, live_runs } = learning;
        let settings = Arc::new(home.config().hooks.clone());
        let dir = home.dir();
        let run_log = lesson_writer.run_log().clone();
        let aliases = Arc::new(RunAliases::new(dir.join(HOOKS_DIR).join("aliases.jsonl")));
        let (sender, receiver) = tokio::sync::mpsc::channel(follow_up::MAX_BACKLOG);
        let routing = part!(Routing: ingest, mailboxes;
            resolve_bank: Arc::new(move |name| resolve_bank(local_bank::disambiguate(name))),
            unused_local_bank: local_bank::info(&home.keypair()?).id,
        );
        let counters = part!(Counters: ingest, run_log, routing);
        let learner = part!(Learner: ingest, episodes, teacher, lesson_writer, live_runs, mailboxes, run_log, routing);
        let ender = part!(Ender: ingest, episodes, lesson_writer, live_runs, run_log, routing, counters, learner);
        let backlog = part!(Backlog: episodes, teacher, run_log, learner, ender;
            sender: sender,
            receiver: receiver.into(),
            replaying: Mutex::default(),
            delayed: Default::default(),
        );
        let recorder = part!(Recorder: ingest, episodes, teacher, lesson_writer, live_runs, run_log, settings, routing,
            counters, backlog;
            spool: Spool::new(home.dir()),
            losses: Losses::new(home.dir()),
            unrecorded: Default::default(),
        );
        let listing = part!(Listing: ingest, run_log, routing, recorder;
            summaries: Mutex::default(),
        );
        let telemetry = part!(Telemetry: ingest, episodes, run_log, aliases, routing, backlog, recorder;
            traces: WaitingTraces::open(dir.join(TRACES_DIR), settings.max_bytes),
            traces_without_content: 0.into(),
        );
        let receipts = part!(Receipts: ingest, lesson_writer, run_log, routing, recorder, counters;
            log: ReceiptLog::new(dir.join(RECEIPTS_DIR), settings.max_bytes),
        );
        let notices = part!(Notices: ingest, teacher, mailboxes, routing;
            outages: Outages::new(health),
            has_searched_rules: false.into(),
        );
        let injector = part!(Injector: ingest, teacher, live_runs, mailboxes, settings, routing);
        let explainer = part!(Explainer: ingest, episodes, teacher, run_log, routing, listing);
        Ok(Self {
            approvals: teacher.approvals().clone(),
            gateways: Gateways::open(dir.join(HOOKS_DIR).join("gateways.json")),
            is_refused: AtomicBool::new(false),
            home: dir.to_owned(),
            ingest,
            episodes,
            teacher,
            lesson_writer,
            live_runs,
            run_log,
            settings,
            aliases,
            routing,
            counters,
            learner,
            ender,
            backlog,
            recorder,
            listing,
            telemetry,
            receipts,
            notices,
            injector,
            explainer,
        })
    }

    /// Like [`Self::handle`], but refuses an outcome that no recorded conversation has taken.
    pub fn handle_graded(&self, event: Event) -> ApiResult<EventReply> {
        if event.outcome.is_none_or(|outcome| outcome == Outcome::Unknown) {
            return self.handle(event);
        }
        let conversation = self.receipts.as_recorded(event.clone()).origin.run_id();
        let reply = self.handle(event)?;
        let is_recorded = self.run_log.with(&conversation, |file| Ok(file.exists()))?;
        if is_recorded { Ok(reply) } else { Err(ApiError::not_found(GRADE_WITHOUT_RUN)) }
    }

    /// Records an event, durably unless it is urgent, and returns what the agent and the user should see.
    pub(crate) fn handle(&self, mut event: Event) -> ApiResult<EventReply> {
        if let Some(team) = self.routing.route_to_team(&mut event.origin) {
            team.note_activity();
            if event.kind == EventKind::SessionStart {
                team.note_conversation();
            }
        }
        if self.lesson_writer.plan().is_none() && !self.routing.keeps_examples(&event.origin) {
            event.drop_context();
        }
        if let Some(operator) = event.handoff.take()
            && self.ingest.library().has_playbooks
            && self.routing.is_fleet(&event.origin)
        {
            event.operator.get_or_insert(*operator);
            event.has_new_agent = true;
        }
        if let Some(operator) = event.operator.take() {
            let conversation = event.origin.run_id();
            let is_named = operator.agent_name().is_some();
            if is_named || self.routing.is_fleet(&event.origin) || self.routing.keeps_examples(&event.origin) {
                event.work = self.ingest.identify_agent(&operator, &conversation);
            }
            let bank = self.routing.bank_of(&event.origin);
            self.live_runs.with(&conversation, |run| {
                run.set_up(bank, &operator, &event.work);
                Ok(())
            })?;
            event.has_tools = operator.has_tools();
            self.note_setup(&event, operator);
        }
        if let Some(events) = event.dropped.take() {
            self.recorder.losses.add_dropped(DropCause::Remote, events);
        }
        self.routing.prepare_for_examples(&mut event);
        event.redact();
        if event.advice_only {
            return self.advise(event);
        }
        let conversation = event.origin.run_id();
        // Spooled events happened earlier.
        logged("replay queued events", self.recorder.replay(Some(&event)));
        if event.replayed {
            let queued = Spooled { event, reply_lost: true };
            let follow_up = self.run_log.with(&conversation, |file| self.recorder.record_queued(file, &queued))?;
            if queued.event.shares_sync {
                self.backlog.postpone_sharing_sync(follow_up);
                return Ok(EventReply::default());
            }
            return self
                .backlog
                .complete(follow_up, |learned| self.teacher.announce_later(&learned))
                .map(|()| EventReply::default());
        }
        let only = if event.origin.confined { self.routing.chosen_bank(&event.origin)? } else { None };
        let call = tool_call(&event);
        let (follow_up, mut reply) = self.run_log.with(&conversation, |file| {
            let follow_up = self.recorder.record(file, &event, call.as_ref())?;
            let reply = self.answer(file, &event, call.as_ref())?;
            Ok((follow_up, reply))
        })?;
        self.recorder.unrecorded.remove(&conversation);
        let announce = |learned: Vec<LessonId>| match event.kind {
            EventKind::SessionStart | EventKind::SessionEnd => Ok(Vec::new()),
            _ => self.run_log.with(&conversation, |file| self.notices.announce(file, &event, only.as_ref(), learned)),
        };
        let notices = if event.urgent {
            let notices = announce(Vec::new());
            // A gateway holds up a model call while it waits for the reply.
            if event.origin.unattended {
                self.backlog.postpone_sharing_sync(follow_up)
            } else if reply.context.is_some() {
                self.backlog.postpone(follow_up)
            } else {
                self.backlog.postpone_briefly(follow_up)
            }
            notices
        } else {
            self.backlog.complete(follow_up, announce)
        };
        reply.notices.extend(notices?);
        if event.kind == EventKind::TurnEnd {
            let saving = FollowUp::default();
            let teacher = self.teacher.clone();
            saving.writes.push(move |_| teacher.save());
            self.backlog.postpone(saving);
        }
        Ok(reply)
    }

    /// The text for the model, and the notices about it.
    fn answer(&self, file: &mut RunFile, event: &Event, call: Option<&ToolCall<'_>>) -> ApiResult<EventReply> {
        if !is_awaited(file, event) {
            return Ok(EventReply::default());
        }
        if event.replaces_reply() || is_retry(file.session(), event) {
            self.recorder.unannounce_held(file.session(), event)?;
            let entry =
                LogEntry::Missing { event: event.id.clone(), needs: event.missing.clone(), uses: event.uses.clone() };
            append(file, event, vec![entry])?;
        }
        // A lesson's trial keeps the call that has failed.
        let masked = without_passwords(event, file.session(), file.session().steps);
        let masked_call = masked.as_ref().and_then(tool_call);
        let (mut reply, entries) = self.injector.inject(file.session(), event, masked_call.as_ref().or(call));
        self.receipts.keep_context(event, &mut reply, &entries);
        append(file, event, entries)?;
        self.count_reply(file, event, &reply);
        Ok(reply)
    }

    /// Counts a hook's reply, and the model request that follows it. A gateway sees its requests, and reports them itself.
    fn count_reply(&self, file: &mut RunFile, event: &Event, reply: &EventReply) {
        if event.origin.kind() == RunKind::Gateway {
            return;
        }
        let conversation = event.origin.run_id();
        let subagent = event.subagent.as_deref();
        let mut run = self.live_runs.in_file(&conversation, file);
        if reply.context.is_some() || event.replaces_reply() {
            run.add_text(subagent, &event.id, reply.context.as_ref().map_or(0, String::len));
        }
        // An event with `missing` repeats one that was counted.
        if event.kind != EventKind::TurnEnd && !event.replaces_reply() {
            run.count_request(subagent, self.routing.bank_of(&event.origin));
        }
    }

    /// Records the spooled events now. On a machine that `is_ending`, also learns from the turns that did not finish.
    pub fn flush(&self, is_ending: bool) -> ApiResult<()> {
        self.recorder.replay(None)?;
        self.backlog.await_backlog();
        if is_ending {
            for file in self.run_log.files()?.iter().filter(|file| !file.ended) {
                self.run_log.learning(&file.id, || self.learner.learn(&file.id))?;
            }
        }
        Ok(())
    }
}

/// Runs `work` on a blocking thread.
async fn blocking<P: Send + Sync + 'static, T: Send + 'static>(
    part: &Arc<P>,
    work: impl FnOnce(&P) -> ApiResult<T> + Send + 'static,
) -> ApiResult<T> {
    let part = part.clone();
    let result = tokio::task::spawn_blocking(move || work(&part)).await;
    result.map_err(|_| ApiError::failed("internal error in the hook service; see the daemon's log"))?
}

fn read_lesson(ingest: &Ingest, id: &LessonId) -> Option<Lesson> {
    logged("read a lesson", ingest.catalogue().lesson(id).map_err(|error| ApiError::failed(error.to_string())))
}

/// Whether a client shows the reply to `event`.
fn is_awaited(file: &RunFile, event: &Event) -> bool {
    let is_shown = !matches!(event.kind, EventKind::SessionStart | EventKind::SessionEnd);
    is_shown && file.exists() && !file.session().is_reply_lost(&event.id)
}

/// Whether a gateway asks for a text that another one was given, because its client has sent the request again.
fn is_retry(session: &Session, event: &Event) -> bool {
    if event.origin.kind() != RunKind::Gateway || !event.urgent || session.outcome.is_some() {
        return false;
    }
    let context = session.context(event.subagent.as_deref());
    context.briefed_by.as_ref() == Some(&event.id)
        || context.offers.values().any(|offer| offer.event == event.id)
        || context.examples.iter().any(|given| given.event == event.id)
}

fn tool_call(event: &Event) -> Option<ToolCall<'_>> {
    let EventKind::Tool { action, observation } = &event.kind else { return None };
    Some(ToolCall::new(action, observation))
}

/// Logs an error and returns the default value, for work whose failure must not fail the event that triggered it.
fn logged<T: Default>(task: &str, result: ApiResult<T>) -> T {
    result.inspect_err(|error| tracing::warn!(%error, "hooks cannot {task}")).unwrap_or_default()
}

fn notice(verb: &str, lesson: &Lesson) -> String {
    format!("Folklore {verb} [{}]: {}", short_id(&lesson.id().to_string()), one_line(&redacted(lesson).title))
}

/// The call as step `n` of `session` has it. `None` unless that has lost a typed password.
fn without_passwords(event: &Event, session: &Session, n: u32) -> Option<Event> {
    if session.passwords.is_empty() {
        return None;
    }
    let EventKind::Tool { mut action, mut observation } = event.kind.clone() else { return None };
    session.passwords.mask(n, &mut action);
    session.passwords.mask(n, &mut observation);
    let kind = EventKind::Tool { action, observation };
    (kind != event.kind).then(|| Event { kind, ..event.clone() })
}
