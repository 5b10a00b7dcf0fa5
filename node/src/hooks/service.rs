//! The daemon side of hooks: records events, learns from them and builds the replies. All of it blocks on the disk.

mod listing;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::{BankId, Claim, Lesson, LessonId};
use folklore_store::{bank::BankInfo, run::one_line};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    approval::{Approvals, redacted},
    event::{Event, Kind, Origin, Reply},
    files::{FileError, HOOKS_DIR, LessonSet},
    journal::{Journal, JournalFile, Journals},
    rating::{ToolCall, Trial},
    retention::{Expiry, Retention},
    select::{Audience, BUDGET, Candidate, Selector, identity},
    session::{Entry, Offer, Session},
    spool::{Spool, Spooled},
};
use crate::{
    api::{Answer, ApiError},
    compact::short_id,
    home::{Home, HomeError},
    ingest::Ingest,
    local_bank,
    usage::Source,
};

const SPOOL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

/// Finds a bank by name or id.
type BankResolver = Box<dyn Fn(&str) -> Answer<BankInfo> + Send + Sync>;

/// The service behind `/v1/hook`.
pub(crate) struct Hooks {
    ingest: Ingest,
    resolve_bank: BankResolver,
    journals: Journals,
    summaries: Mutex<listing::SummaryCache>,
    spool: Mutex<Spool>,
    retention: Retention,
    approvals: Approvals,
    /// Lessons that were learned while no reply could tell the user.
    unannounced: LessonSet,
}

impl Hooks {
    pub(crate) fn open(home: &Home, ingest: Ingest, resolve_bank: BankResolver) -> Result<Self, HomeError> {
        let (retention, home) = (Retention::load(home)?, home.dir());
        let dir = home.join(HOOKS_DIR);
        Ok(Self {
            journals: Journals::new(dir.join("runs")),
            summaries: Mutex::default(),
            spool: Mutex::new(Spool::new(home)),
            retention,
            approvals: Approvals::new(home, ingest.clone()),
            unannounced: LessonSet(dir.join("unannounced")),
            ingest,
            resolve_bank: Box::new(move |name| resolve_bank(local_bank::disambiguate(name))),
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

    /// Records an event durably and returns what the agent and the user should see.
    pub(crate) fn handle(&self, mut event: Event) -> Answer<Reply> {
        // Spooled events happened earlier.
        logged("replay queued events", self.replay());
        event.redact();
        if event.replayed {
            return self.record_queued(Spooled { event, reply_lost: true }).map(|()| Reply::default());
        }
        let only = if event.origin.confined { self.chosen_bank(&event.origin)? } else { None };
        let is_visible = |id: &LessonId| only.as_ref().is_none_or(|bank| self.ingest.catalogue().teaches(&bank.id, id));
        let call = tool_call(&event);
        self.journals.with(&event.origin.run_id(), |journal| {
            let mut learned = self.record(journal, &event, call.as_ref())?;
            let is_shown = !matches!(event.kind, Kind::SessionStart | Kind::SessionEnd);
            if !is_shown || !journal.exists() || journal.session().is_reply_lost(&event.id) {
                self.announce_later(&learned)?;
                return Ok(Reply::default());
            }
            let (mut reply, mut entries) = self.inject(journal.session(), &event, call.as_ref());
            for id in self.unannounced.ids()?.into_iter().filter(is_visible) {
                learned.extend(self.unannounced.remove(&id)?.then_some(id));
            }
            if !learned.is_empty() {
                reply.notices.extend(learned.iter().filter_map(|id| self.learned_notice(id, only.as_ref())));
                entries.push(Entry::Announced { event: event.id.clone(), lessons: learned });
            }
            journal.append(entries)?;
            Ok(reply)
        })
    }

    fn replay(&self) -> Answer<()> {
        self.spool.lock().drain(|spooled| self.record_queued(spooled))
    }

    fn record_queued(&self, Spooled { event, reply_lost }: Spooled) -> Answer<()> {
        self.journals.with(&event.origin.run_id(), |journal| {
            self.announce_later(&self.record(journal, &event, tool_call(&event).as_ref())?)?;
            if reply_lost && journal.exists() && event.kind != Kind::SessionEnd {
                let (announced_by, lessons) = &journal.session().announced;
                if *announced_by == event.id {
                    self.announce_later(lessons)?;
                }
                journal.append(vec![Entry::ReplyLost { event: event.id.clone() }])?;
            }
            Ok(())
        })
    }

    /// Checkpoints an event and returns the lessons that it completed. Idempotent.
    fn record(&self, journal: &mut Journal, event: &Event, call: Option<&ToolCall<'_>>) -> Answer<Vec<LessonId>> {
        let session = journal.session();
        let (at_ms, n) = (self.ingest.now_ms(), session.steps.saturating_add(1));
        let step = |action: &str, observation: &str| Entry::Step {
            event: event.id.clone(),
            at_ms,
            n,
            action: action.into(),
            observation: observation.into(),
        };
        let mut entries = vec![match &event.kind {
            Kind::SessionStart | Kind::SubagentStart { .. } | Kind::Compacted => return Ok(Vec::new()),
            Kind::TurnEnd => return Ok(logged("learn", self.learn(journal))),
            Kind::SessionEnd => {
                logged("end a run", self.expire(journal, Expiry::End));
                return Ok(Vec::new());
            }
            _ if session.has_recorded(&event.id) => return Ok(Vec::new()),
            Kind::Prompt { text } if session.task.is_empty() && session.steps == 0 => {
                Entry::Task { event: event.id.clone(), at_ms, text: text.clone() }
            }
            Kind::Prompt { text } => step("respond:", text),
            Kind::Tool { action, observation } => step(action, observation),
        }];
        entries.extend(call.into_iter().flat_map(|call| self.rate(session, n, call)));
        if !journal.exists() {
            journal.create(Session::new(event.origin.clone(), at_ms))?;
        }
        journal.append(entries)?;
        if let Some(call) = call.filter(|call| call.errors.is_some())
            && let Some(bank) = self.bank_of(&event.origin)
        {
            self.ingest.usage().stepped(
                bank,
                Source::Conversation,
                &event.origin.session,
                call.action,
                call.observation,
            );
        }
        Ok(if journal.session().is_window_due() { logged("learn", self.learn(journal)) } else { Vec::new() })
    }

    /// After an error the steps stay unlearned, and the next turn or the idle timeout tries again.
    fn learn(&self, journal: &mut Journal) -> Answer<Vec<LessonId>> {
        let session = journal.session();
        if session.unlearned == 0 {
            return Ok(Vec::new());
        }
        let may_write = |bank: &BankInfo| self.ingest.check_may_write(&bank.id).is_ok();
        let chosen = self.chosen_bank(&session.origin).ok().flatten().filter(may_write);
        if chosen.is_none() && session.origin.confined {
            return Err(ApiError::refused("the conversation is confined to a bank that this node cannot write to"));
        }
        let bank = chosen.map_or_else(|| (self.resolve_bank)(local_bank::NAME), Ok)?;
        let learned = self.ingest.learn(&bank.id, &session.origin.session, session.recent_run())?;
        journal.append(vec![Entry::Learned])?;
        Ok(learned.new.iter().chain(learned.strengthened.iter().map(|(lesson, _)| lesson)).map(Lesson::id).collect())
    }

    /// Advances the trials of injected lessons and publishes their verdicts.
    fn rate(&self, session: &Session, n: u32, call: &ToolCall<'_>) -> Vec<Entry> {
        let advance = |(identity, offer): (&String, &Offer)| {
            let trial = offer.trial.as_ref()?.advance(self.lesson(&offer.lesson)?.fields(), n, call)?;
            if let Trial::Rated(verdict) = trial {
                let claim = Claim::Rated { lesson_id: offer.lesson, verdict, run: None };
                logged("rate a lesson", self.ingest.claim(&offer.bank, vec![claim]).map_err(ApiError::from));
            }
            Some(Entry::Offer { identity: identity.clone(), offer: Offer { trial: Some(trial), ..offer.clone() } })
        };
        session.offers.iter().filter_map(advance).collect()
    }

    /// The reply to a first prompt or a failed call, and the entries that keep it from being repeated.
    fn inject(&self, session: &Session, event: &Event, call: Option<&ToolCall<'_>>) -> (Reply, Vec<Entry>) {
        let (mut notices, mut entries) = (Vec::new(), Vec::new());
        let chosen = self.chosen_bank(&session.origin);
        let bank = chosen.iter().flatten().map(|bank| bank.id).next();
        let selector = Selector::new(&self.ingest, &self.approvals, Audience::of(session, bank));
        let (mut selection, trial) = match (&event.kind, call) {
            (Kind::Prompt { text }, _) if session.briefed_by.is_none() => {
                entries.push(Entry::Briefed { event: event.id.clone() });
                notices.extend(chosen.err().map(|error| format!("Folklore keeps lessons on this machine: {error}")));
                (selector.for_first_prompt(text), Trial::Waiting)
            }
            (_, Some(call @ ToolCall { errors: Some(errors), .. })) => {
                (selector.for_failure(call.observation, Some(errors)), Trial::start(session.steps, call))
            }
            _ => return Default::default(),
        };
        let context = selection.render(BUDGET);
        self.ingest.usage().gave_block(&selection.banks(), context.as_deref().unwrap_or_default());
        let offer = |Candidate { lesson, bank, .. }: &Candidate, trial| Entry::Offer {
            identity: identity(lesson),
            offer: Offer { lesson: lesson.id(), bank: *bank, event: event.id.clone(), trial },
        };
        for candidate in &selection.injected {
            notices.push(notice("recalled", &candidate.lesson));
            entries.push(offer(candidate, Some(trial.clone())));
        }
        notices.extend(selection.note.iter().filter(|_| context.is_some()).map(|note| format!("Folklore got {note}")));
        for (candidate, danger) in &selection.held {
            // Without the title, which states the fix: some agents can read these lines.
            let id = candidate.lesson.id().to_string();
            notices.push(format!("Folklore held [{}]: it {danger}; review it with `folklore approve`", short_id(&id)));
            entries.push(offer(candidate, None));
        }
        (Reply { context, notices }, entries)
    }

    fn chosen_bank(&self, origin: &Origin) -> Answer<Option<BankInfo>> {
        match origin.bank.as_deref().map(&self.resolve_bank).transpose()? {
            Some(bank) if bank.is_public() => Err(ApiError::refused(format!("bank '{}' is public", bank.name))),
            bank => Ok(bank),
        }
    }

    /// The bank under which a conversation is listed and counted.
    fn bank_of(&self, origin: &Origin) -> Option<BankId> {
        let chosen = self.chosen_bank(origin).ok().flatten();
        chosen.or_else(|| (self.resolve_bank)(local_bank::NAME).ok()).map(|bank| bank.id)
    }

    fn lesson(&self, id: &LessonId) -> Option<Lesson> {
        logged("read a lesson", self.ingest.catalogue().lesson(id).map_err(|error| ApiError::failed(error.to_string())))
    }

    fn learned_notice(&self, id: &LessonId, only: Option<&BankInfo>) -> Option<String> {
        let catalogue = self.ingest.catalogue();
        let banks = only.map_or_else(|| catalogue.banks(), |bank| vec![bank.clone()]).into_iter();
        let holders: Vec<_> = banks.filter(|bank| catalogue.teaches(&bank.id, id)).map(|bank| bank.name).collect();
        Some(format!("{} (bank {})", notice("learned", &self.lesson(id)?), holders.join(", ")))
    }

    fn announce_later(&self, lessons: &[LessonId]) -> Result<(), FileError> {
        lessons.iter().try_for_each(|id| self.unannounced.insert(id))
    }

    pub(crate) fn ended_runs(&self) -> Answer<Vec<JournalFile>> {
        Ok(self.journals.files()?.into_iter().filter(|file| file.ended).collect())
    }

    /// Deletes a conversation without learning from it.
    pub(crate) fn delete_run(&self, id: &str) -> Answer<()> {
        self.journals.with(id, |journal| Ok(journal.delete()?))
    }

    /// Replays the spool and applies retention until `stop`.
    pub(crate) async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        let (mut pause, mut next_sweep) = (Duration::ZERO, Instant::now());
        while tokio::time::timeout(pause, stop.cancelled()).await.is_err() {
            let replayed = self.clone().blocking(Self::replay).await;
            pause = if replayed.is_ok() { SPOOL_INTERVAL } else { RETRY_INTERVAL };
            logged("replay queued events", replayed);
            if Instant::now() >= next_sweep {
                let stop = stop.clone();
                logged("apply retention", self.clone().blocking(move |hooks| hooks.sweep(&stop)).await);
                next_sweep = Instant::now() + self.retention.check_interval();
            }
        }
    }

    fn sweep(&self, stop: &CancellationToken) -> Answer<()> {
        for (id, expiry) in self.retention.expired(self.journals.files()?).iter().take_while(|_| !stop.is_cancelled()) {
            logged("expire a run", self.journals.with(id, |journal| self.expire(journal, *expiry)));
        }
        Ok(())
    }

    fn expire(&self, journal: &mut Journal, expiry: Expiry) -> Answer<()> {
        let learned = self.learn(journal).and_then(|lessons| Ok(self.announce_later(&lessons)?));
        match expiry {
            Expiry::End if learned.is_ok() => journal.set_ended(true)?,
            Expiry::End => {}
            // Also if learning failed: the disk may be full.
            Expiry::Delete => journal.delete()?,
        }
        learned
    }
}

fn tool_call(event: &Event) -> Option<ToolCall<'_>> {
    let Kind::Tool { action, observation } = &event.kind else { return None };
    Some(ToolCall::new(action, observation))
}

/// For work whose failure must not cost the event that triggered it.
fn logged<T: Default>(task: &str, result: Answer<T>) -> T {
    result.inspect_err(|error| tracing::warn!(%error, "hooks cannot {task}")).unwrap_or_default()
}

fn notice(verb: &str, lesson: &Lesson) -> String {
    format!("Folklore {verb} [{}]: {}", short_id(&lesson.id().to_string()), one_line(&redacted(lesson).title))
}
