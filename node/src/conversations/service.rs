//! The conversation service: records events, learns from them and builds the replies. All calls block.

mod counting;
mod explain;
pub(super) mod finish;
mod follow_up;
pub(super) mod grading;
mod inject;
mod invitation;
pub(super) mod listing;
mod receipts;
mod record;
mod reflect;
mod shared_rules;
mod telemetry;
mod upkeep;
mod visits;

use std::{
    collections::HashSet,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
};

use folklore_protocol::{BankId, Lesson, LessonId, Outcome};
use folklore_store::{bank::BankInfo, run::one_line};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use self::{
    follow_up::{Backlog, FollowUp},
    record::append,
};
use super::{
    aliases::RunAliases,
    event::{Event, Kind, Origin, Reply},
    files::HOOKS_DIR,
    journal::{Journal, JournalFile, Journals},
    losses::{DropCause, Losses},
    outages::{HealthSource, Outages},
    receipts::ReceiptLog,
    retention::Expiry,
    session::{Entry, Session},
    spool::{Spool, Spooled},
    traces::WaitingTraces,
};
use crate::{
    api::{Answer, ApiError, OtherBanks, short_id},
    banks::engine::local_bank,
    config::{
        home::{Home, HomeError},
        settings::HookSettings,
    },
    learning::{
        episodes::{Episodes, trial::ToolCall},
        ingest::Ingest,
        reflections::Reflections,
    },
    privacy::personal,
    recall::{Approvals, Audience, kind_of_work::work_tag, redacted},
    sharing::mailbox::{Link, Mailboxes},
    stats::run_ledger::RunKey,
};

/// As much of a bank's id as `install` puts into a hook's command.
const BANK_PREFIX_CHARS: usize = 16;

/// Finds a bank by name or id.
type BankResolver = dyn Fn(&str) -> Answer<BankInfo> + Send + Sync;

/// The service behind `/v1/hook`.
pub(crate) struct Conversations {
    ingest: Ingest,
    resolve_bank: Arc<BankResolver>,
    /// The id that the local bank gets when it is first used.
    unused_local_bank: BankId,
    journals: Journals,
    aliases: RunAliases,
    receipts: ReceiptLog,
    backlog: Backlog,
    summaries: Mutex<listing::SummaryCache>,
    spool: Spool,
    traces: WaitingTraces,
    /// The traces since the start whose instrumentation recorded no messages.
    traces_without_content: AtomicU64,
    losses: Losses,
    /// The spool's files that are recorded, and wait for their journal's sync.
    replaying: Mutex<HashSet<PathBuf>>,
    /// Whether the banks were searched for rules from prompts since the start.
    has_searched_rules: AtomicBool,
    settings: HookSettings,
    outages: Outages,
    approvals: Approvals,
    episodes: Episodes,
    reflections: Reflections,
    mailboxes: Arc<Mailboxes>,
}

impl Conversations {
    pub(crate) fn open(
        home: &Home,
        ingest: Ingest,
        episodes: Episodes,
        reflections: Reflections,
        mailboxes: Arc<Mailboxes>,
        resolve_bank: Box<BankResolver>,
        health: HealthSource,
    ) -> Result<Self, HomeError> {
        let unused_local_bank = local_bank::info(&home.keypair()?).id;
        let settings = HookSettings::load(home)?;
        let home = home.dir();
        let dir = home.join(HOOKS_DIR);
        Ok(Self {
            journals: Journals::new(dir.join("runs")),
            aliases: RunAliases::new(dir.join("aliases.jsonl")),
            receipts: ReceiptLog::new(dir.join("receipts"), settings.max_bytes),
            backlog: Backlog::new(),
            summaries: Mutex::default(),
            replaying: Mutex::default(),
            has_searched_rules: AtomicBool::new(false),
            unused_local_bank,
            spool: Spool::new(home),
            traces: WaitingTraces::open(dir.join("traces"), settings.max_bytes),
            traces_without_content: AtomicU64::new(0),
            losses: Losses::new(home),
            settings,
            outages: Outages::new(health),
            approvals: episodes.approvals().clone(),
            episodes,
            reflections,
            mailboxes,
            ingest,
            resolve_bank: Arc::new(move |name| resolve_bank(local_bank::disambiguate(name))),
        })
    }

    /// Runs `work` on a blocking thread.
    async fn blocking<T: Send + 'static>(
        self: Arc<Self>,
        work: impl FnOnce(&Self) -> Answer<T> + Send + 'static,
    ) -> Answer<T> {
        let result = tokio::task::spawn_blocking(move || work(&self)).await;
        result.map_err(|_| ApiError::failed("internal error in the hook service; see the daemon's log"))?
    }

    pub(crate) fn approvals(&self) -> &Approvals {
        &self.approvals
    }

    /// Records an event, durably unless it is urgent, and returns what the agent and the user should see.
    pub(crate) fn handle(&self, mut event: Event) -> Answer<Reply> {
        if let Some(team) = self.route_to_team(&mut event.origin) {
            team.note_activity();
            if event.kind == Kind::SessionStart {
                team.note_conversation();
            }
        }
        if self.reflections.plan().is_none() && !self.keeps_examples(&event.origin) {
            event.drop_context();
        }
        if let Some(operator) = event.operator.take() {
            event.has_tools = operator.has_tools();
            self.ingest.note_operator(self.bank_of(&event.origin), &operator);
            if self.is_fleet(&event.origin) {
                event.work = work_tag(&operator);
            }
        }
        if let Some(events) = event.dropped.take() {
            self.losses.add_dropped(DropCause::Remote, events);
        }
        event.redact();
        let conversation = event.origin.run_id();
        // Spooled events happened earlier.
        logged("replay queued events", self.replay(Some(&event)));
        if event.replayed {
            let queued = Spooled { event, reply_lost: true };
            let follow_up = self.journals.with(&conversation, |journal| self.record_queued(journal, &queued))?;
            return self.complete(follow_up, |learned| self.announce_later(&learned)).map(|()| Reply::default());
        }
        let only = if event.origin.confined { self.chosen_bank(&event.origin)? } else { None };
        let call = tool_call(&event);
        let (follow_up, mut reply) = self.journals.with(&conversation, |journal| {
            let follow_up = self.record(journal, &event, call.as_ref())?;
            let reply = self.answer(journal, &event, call.as_ref())?;
            Ok((follow_up, reply))
        })?;
        let announce = |learned: Vec<LessonId>| match event.kind {
            Kind::SessionStart | Kind::SessionEnd => Ok(Vec::new()),
            _ => self.journals.with(&conversation, |journal| self.announce(journal, &event, only.as_ref(), learned)),
        };
        let notices = if event.urgent {
            let notices = announce(Vec::new());
            // A gateway holds up a model call while it waits for the reply.
            if reply.context.is_some() || event.origin.unattended {
                self.postpone(follow_up)
            } else {
                self.postpone_briefly(follow_up)
            }
            notices
        } else {
            self.complete(follow_up, announce)
        };
        reply.notices.extend(notices?);
        if event.kind == Kind::TurnEnd {
            let saving = FollowUp::default();
            saving.writes.push(Episodes::save);
            self.postpone(saving);
        }
        Ok(reply)
    }

    /// The text for the model, and the notices about it.
    fn answer(&self, journal: &mut Journal, event: &Event, call: Option<&ToolCall<'_>>) -> Answer<Reply> {
        if !is_awaited(journal, event) {
            return Ok(Reply::default());
        }
        if !event.missing.is_empty() {
            self.unannounce_held(journal.session(), event)?;
            append(journal, event, vec![Entry::Missing { event: event.id.clone(), needs: event.missing.clone() }])?;
        }
        let (mut reply, entries) = self.inject(journal.session(), event, call);
        let has_text = reply.context.is_some();
        self.keep_context(event, &mut reply, &entries);
        append(journal, event, entries)?;
        if has_text && reply.context.is_none() {
            self.take_back_reply(journal, event)?;
        }
        self.count_request(event, &reply);
        Ok(reply)
    }

    /// The notices about new lessons and outages. A confined conversation is told about the bank `only` and no other.
    fn announce(
        &self,
        journal: &mut Journal,
        event: &Event,
        only: Option<&BankInfo>,
        mut learned: Vec<LessonId>,
    ) -> Answer<Vec<String>> {
        if !is_awaited(journal, event) {
            return self.announce_later(&learned).map(|()| Vec::new());
        }
        let session = journal.session();
        if !event.missing.is_empty() {
            learned.extend(session.announced_by(&event.id));
        }
        let is_visible = |id: &LessonId| {
            !event.origin.unattended
                && only.is_none_or(|bank| self.ingest.catalogue().teaches(&self.ingest.shard_of(&bank.id, id), id))
        };
        // A notice states the fix, and some agents can read it. The control group hears only of its own lessons.
        let unannounced = if session.is_control() { Vec::new() } else { self.episodes.unannounced().ids()? };
        for id in unannounced.into_iter().filter(is_visible) {
            if self.episodes.unannounced().remove_unsynced(&id)? {
                learned.push(id);
            }
        }
        let is_watched = event.subagent.is_none() && (matches!(event.kind, Kind::Prompt { .. }) || !learned.is_empty());
        let outage = if is_watched { self.outage_notice(session, event) } else { None };
        let mut notices = Vec::new();
        let mut entries = Vec::new();
        if !learned.is_empty() {
            notices.extend(learned.iter().filter_map(|id| self.learned_notice(id, only)));
            notices.extend(self.sharing_notice(&event.origin));
            entries.push(Entry::Announced { event: event.id.clone(), lessons: learned });
        }
        if let Some(outage) = outage {
            notices.push(outage);
            entries.push(Entry::OutageReported);
        }
        notices.extend(logged("search for shared rules", self.shared_rules_notice(event)));
        journal.append(entries)?;
        Ok(notices)
    }

    /// Joining a project's team overrides the bank that the hooks were installed with. Returns the team's mailbox.
    fn route_to_team(&self, origin: &mut Origin) -> Option<Arc<Link>> {
        // Tags are scanned for secrets, which every event would otherwise pay for.
        if origin.confined || origin.is_mixed() || self.mailboxes.all().is_empty() {
            return None;
        }
        let team = self.mailboxes.of_project(&origin.projects())?;
        origin.bank = team.settings.bank.get(..BANK_PREFIX_CHARS).map(Into::into);
        Some(team)
    }

    /// Records the spooled events now. On a machine that `is_ending`, also learns from the turns that did not finish.
    pub(crate) fn flush(&self, is_ending: bool) -> Answer<()> {
        self.replay(None)?;
        self.await_backlog();
        if is_ending {
            for file in self.journals.files()?.iter().filter(|file| !file.ended) {
                self.journals.learning(&file.id, || self.learn(&file.id))?;
            }
        }
        Ok(())
    }

    /// Records the spooled events: all of them, or those of the conversation that `next` continues.
    fn replay(&self, next: Option<&Event>) -> Answer<()> {
        self.replay_events(next, next.is_some_and(|event| event.urgent))
    }

    /// Records all spooled events, and waits for neither their syncs nor the learning from them.
    pub(crate) fn replay_unsynced(&self) -> Answer<()> {
        self.replay_events(None, true)
    }

    /// If `is_urgent`, the syncs and the learning are left to the background task, where the events share their syncs.
    fn replay_events(&self, next: Option<&Event>, is_urgent: bool) -> Answer<()> {
        let only = next.map(|event| event.origin.run_id());
        self.spool.for_each(next.map(|event| &event.origin), |mut spooled, path| {
            self.route_to_team(&mut spooled.event.origin);
            let id = spooled.event.origin.run_id();
            if only.as_ref().is_some_and(|only| *only != id) {
                return Ok(());
            }
            let recorded = self.journals.with(&id, |journal| {
                // Another thread may have recorded it meanwhile.
                if self.replaying.lock().contains(path) || !path.exists() {
                    return Ok(None);
                }
                let Event { origin, kind, .. } = &spooled.event;
                let is_new = !journal.session().has_recorded(&spooled.event.id);
                let mut follow_up = self.record_queued(journal, &spooled)?;
                // A gateway sends the system prompt with a user's prompt, but never spools it.
                if is_new && origin.unattended && matches!(kind, Kind::Prompt { .. }) {
                    self.ingest.note_lost_prompt(self.bank_of(origin));
                }
                follow_up.spooled = Some(path.to_owned());
                self.replaying.lock().insert(path.to_owned());
                Ok(Some(follow_up))
            })?;
            match recorded {
                Some(follow_up) if is_urgent => self.postpone(follow_up),
                Some(follow_up) => self.complete(follow_up, |learned| self.announce_later(&learned))?,
                None => {}
            }
            Ok(())
        })
    }

    fn record_queued(&self, journal: &mut Journal, Spooled { event, reply_lost }: &Spooled) -> Answer<FollowUp> {
        let follow_up = self.record(journal, event, tool_call(event).as_ref())?;
        if *reply_lost && !event.unawaited && journal.exists() && event.kind != Kind::SessionEnd {
            self.take_back_reply(journal, event)?;
        }
        Ok(follow_up)
    }

    /// Notes that the agent has not seen the reply to `event`, so that a later reply carries what this one had.
    fn take_back_reply(&self, journal: &mut Journal, event: &Event) -> Answer<()> {
        let subagent = event.subagent.as_deref();
        let context = journal.session().context(subagent);
        let asks_for_briefing =
            matches!(event.kind, Kind::Prompt { .. } | Kind::SubagentStart { .. } | Kind::Compacted);
        let was_briefing = context.briefed_by.as_ref().map_or(asks_for_briefing, |by| *by == event.id);
        let is_first_miss = was_briefing && !context.missed_briefing && !journal.session().is_reply_lost(&event.id);
        self.announce_later(journal.session().announced_by(&event.id))?;
        self.unannounce_held(journal.session(), event)?;
        append(journal, event, vec![Entry::ReplyLost { event: event.id.clone() }])?;
        if is_first_miss {
            self.losses.add_missed_briefing();
        }
        Ok(())
    }

    /// The audience for which a conversation's lessons are selected, as if it had been given none yet.
    fn audience<'a>(&self, session: &'a Session) -> Audience<'a> {
        let bank = self.chosen_bank(&session.origin).ok().flatten().map(|bank| bank.id);
        let other_banks = if session.origin.confined { OtherBanks::None } else { OtherBanks::Own };
        Audience {
            projects: session.projects(),
            missing: &session.missing,
            os: session.origin.os,
            is_hook: true,
            is_fleet: self.is_fleet(&session.origin),
            work: session.work.clone(),
            ..Audience::new(bank, other_banks)
        }
    }

    fn is_fleet(&self, origin: &Origin) -> bool {
        origin.kind().is_fleet(|| {
            let bank = self.bank_of(origin);
            self.ingest.library().bank_use(&bank).for_advice(self.mailboxes.of_bank(&bank).is_some())
        })
    }

    fn chosen_bank(&self, origin: &Origin) -> Answer<Option<BankInfo>> {
        // The first project's bank may have members who have no access to the other project.
        if origin.is_mixed() && !origin.confined {
            return Ok(None);
        }
        match origin.bank.as_deref().map(&*self.resolve_bank).transpose()? {
            Some(bank) if bank.is_public() => Err(ApiError::refused(format!("bank '{}' is public", bank.name))),
            bank => Ok(bank),
        }
    }

    /// The bank under which a conversation is listed and counted.
    fn bank_of(&self, origin: &Origin) -> BankId {
        self.chosen_bank(origin).ok().flatten().map_or_else(|| self.local_bank(), |bank| bank.id)
    }

    /// Whether the conversation's replies may become examples, and so must be recorded.
    fn keeps_examples(&self, origin: &Origin) -> bool {
        origin.bank.is_some() && self.ingest.library().has_examples(&self.bank_of(origin))
    }

    /// The id of the local bank. The bank is not created here, since that takes a sync.
    fn local_bank(&self) -> BankId {
        self.ingest
            .store()
            .banks()
            .into_iter()
            .find(local_bank::is_local)
            .map_or(self.unused_local_bank, |bank| bank.id)
    }

    fn lesson(&self, id: &LessonId) -> Option<Lesson> {
        logged("read a lesson", self.ingest.catalogue().lesson(id).map_err(|error| ApiError::failed(error.to_string())))
    }

    fn learned_notice(&self, id: &LessonId, only: Option<&BankInfo>) -> Option<String> {
        let catalogue = self.ingest.catalogue();
        let banks = only.map_or_else(|| catalogue.banks(), BankInfo::shards).into_iter();
        let holders: Vec<_> = banks.filter(|bank| catalogue.teaches(&bank.id, id)).map(|bank| bank.name).collect();
        let lesson = self.lesson(id)?;
        let mut text = format!("{} (bank {})", notice("learned", &lesson), holders.join(", "));
        if personal::words_from_prompt(&lesson).is_some() && personal::names_bank(&lesson.tags) {
            text += ". It stays on this machine. If it is the project's rule, share it with `folklore teach`.";
        }
        Some(text)
    }

    /// Follows the notices of learned lessons, if the conversation's bank does not accept this node.
    fn sharing_notice(&self, origin: &Origin) -> Option<String> {
        let bank = self.chosen_bank(origin).ok()??;
        Some(format!("Folklore: {}", self.ingest.engine().sharing_warning(self.ingest.catalogue(), &bank)?))
    }

    /// Says once in a conversation that its bank is cut off. A bank with a mailbox is made for members who are often
    /// offline, so its notice is only about lessons that cannot be exchanged.
    fn outage_notice(&self, session: &Session, event: &Event) -> Option<String> {
        let bank = self.chosen_bank(&session.origin).ok()??.id;
        match self.mailboxes.of_bank(&bank) {
            Some(_) if event.origin.unattended => None,
            Some(team) => team.take_notice(&event.id),
            None if session.outage_reported => None,
            None => self.outages.notice(&bank),
        }
    }

    fn announce_later(&self, lessons: &[LessonId]) -> Answer<()> {
        Ok(lessons.iter().try_for_each(|id| self.episodes.unannounced().insert_unsynced(id))?)
    }

    pub(crate) fn ended_runs(&self) -> Answer<Vec<JournalFile>> {
        Ok(self.journals.files()?.into_iter().filter(|file| file.ended).collect())
    }

    /// Deletes a conversation without learning from it.
    pub(crate) fn delete_run(&self, id: &str) -> Answer<()> {
        self.journals.learning(id, || self.reflections.erase_conversation(id).and_then(|()| self.delete(id)))
    }

    fn delete(&self, id: &str) -> Answer<()> {
        self.episodes.erase_conversation(id)?;
        self.reflections.erase_corrections(id)?;
        logged("count a conversation", self.save_final_counts(id));
        self.journals.with(id, |journal| Ok(journal.delete()?))?;
        Ok(self.journals.sync_deletions()?)
    }

    fn save_final_counts(&self, id: &str) -> Answer<()> {
        let save = self.journals.with(id, |journal| Ok(self.save_counts(journal.session(), true)))?;
        save.map_or(Ok(()), |save| save())
    }

    /// A session whose journal was deleted begins again as another run.
    fn run_key(&self, session: &Session) -> RunKey {
        let Session { origin, began_ms, .. } = session;
        let id = format!("{} {} {began_ms}", self.ingest.author(), origin.run_id());
        let project = session.projects().into_iter().next().unwrap_or_default();
        RunKey::new(&id, &self.bank_of(origin), &origin.agent, &project).in_session(&origin.session)
    }

    /// Counts a conversation for the lessons that it got or was denied, unless it has been counted at its end.
    fn count_results(&self, id: &str, expiry: Expiry) -> Answer<()> {
        let found = self.journals.with(id, |journal| {
            if !journal.exists() || (expiry == Expiry::Delete && journal.is_ended()) {
                return Ok(None);
            }
            let session = journal.session();
            self.index_ended(id, session);
            Ok(Some((self.run_key(session), session.given(), session.outcome.unwrap_or(Outcome::Unknown))))
        })?;
        let Some((run, given, outcome)) = found else { return Ok(()) };
        Ok(self.ingest.count_run(&run, &given, outcome, None)?)
    }

    /// Completes urgent events, replays the spool, records traces, polls for outages and applies retention until `stop`.
    pub(crate) async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        // The first event need not wait for the indexes of paths and decisions.
        let ingest = self.ingest.clone();
        tokio::task::spawn_blocking(move || {
            ingest.library().index_paths();
            ingest.library().index_decisions();
        });
        tokio::join!(self.clone().work_off_backlog(&stop), self.clone().poll(&stop), self.clone().record_traces(&stop));
        logged("save the counts of the sample", self.clone().blocking(|it| it.reflections.save_sample()).await);
        logged("save the error history", self.blocking(|service| service.episodes.save()).await);
    }

    fn sweep(&self, stop: &CancellationToken) -> Answer<()> {
        for (id, expiry) in self.settings.expired(self.journals.files()?).iter().take_while(|_| !stop.is_cancelled()) {
            logged("expire a run", self.journals.learning(id, || self.expire(id, *expiry)));
        }
        logged("apply retention to receipts", self.sweep_receipts());
        logged("save the counts of the sample", self.reflections.save_sample());
        logged("delete unused digests", self.reflections.sweep());
        logged("store the lessons that a declaration releases", self.episodes.release_declared());
        logged("delete old corrections", self.reflections.sweep_corrections());
        self.episodes.sweep().and_then(|()| self.episodes.save())
    }

    fn expire(&self, id: &str, expiry: Expiry) -> Answer<()> {
        let learned = self.learn(id).and_then(|lessons| self.announce_later(&lessons));
        // After an error the conversation stays open, and the idle timeout tries again.
        let learned = learned.and(self.count_results(id, expiry));
        // A conversation that expires has had its guess, or ended while its bank had no trials.
        let learned = learned.and(self.reflect_at(id, expiry == Expiry::End));
        match expiry {
            Expiry::End => {
                learned.and(self.save_final_counts(id))?;
                // A step that came during the extraction keeps it open.
                self.journals.with(id, |journal| Ok(journal.set_ended(journal.session().unlearned == 0)?))
            }
            // The conversation is deleted even if learning failed, because the disk may be full.
            Expiry::Delete => self.delete(id).and(learned),
        }
    }
}

/// Whether a client shows the reply to `event`.
fn is_awaited(journal: &Journal, event: &Event) -> bool {
    let is_shown = !matches!(event.kind, Kind::SessionStart | Kind::SessionEnd);
    is_shown && journal.exists() && !journal.session().is_reply_lost(&event.id)
}

fn tool_call(event: &Event) -> Option<ToolCall<'_>> {
    let Kind::Tool { action, observation } = &event.kind else { return None };
    Some(ToolCall::new(action, observation))
}

/// Logs an error and returns the default value, for work whose failure must not fail the event that triggered it.
fn logged<T: Default>(task: &str, result: Answer<T>) -> T {
    result.inspect_err(|error| tracing::warn!(%error, "hooks cannot {task}")).unwrap_or_default()
}

fn notice(verb: &str, lesson: &Lesson) -> String {
    format!("Folklore {verb} [{}]: {}", short_id(&lesson.id().to_string()), one_line(&redacted(lesson).title))
}
