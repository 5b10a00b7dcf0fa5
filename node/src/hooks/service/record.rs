//! Records an event, and learns from it: ratings, episodes, and at the end of a turn the rules' lessons.

use folklore_fixes::corrections;
use folklore_protocol::{BankId, LessonId, Outcome, Verdict};
use folklore_store::{
    bank::BankInfo,
    run::{Run, Step},
};

use super::{Hooks, logged};
use crate::{
    api::{Answer, ApiError, Reason},
    engine::local_bank,
    episodes::{
        Scene,
        trial::{ToolCall, Trial},
    },
    hooks::{
        event::{Event, Kind, Origin},
        journal::Journal,
        retention::Expiry,
        session::{Context, Entry, Offer, PROMPT_ACTION, Session},
    },
    usage::{Row, Source},
};

impl Hooks {
    /// Checkpoints an event and returns the lessons that it completed. Idempotent.
    pub(super) fn record(
        &self,
        journal: &mut Journal,
        event: &Event,
        call: Option<&ToolCall<'_>>,
    ) -> Answer<Vec<LessonId>> {
        if let Some(outcome) =
            event.outcome.filter(|it| *it != Outcome::Unknown && journal.session().outcome != Some(*it))
            && (journal.exists() || matches!(event.kind, Kind::Prompt { .. } | Kind::Tool { .. }))
        {
            self.append(journal, event, vec![Entry::Outcome { outcome }])?;
        }
        let (action, observation) = match &event.kind {
            Kind::SessionStart => return Ok(Vec::new()),
            Kind::TurnEnd => {
                logged("save the error history", self.episodes.history().try_save().map_err(ApiError::from));
                return Ok(logged("learn", self.learn(journal)));
            }
            Kind::SessionEnd => {
                logged("end a run", self.expire(journal, Expiry::End));
                return Ok(Vec::new());
            }
            _ if journal.session().has_recorded(&event.id) => return Ok(Vec::new()),
            Kind::SubagentStart { .. } => return self.append(journal, event, Vec::new()).map(|()| Vec::new()),
            Kind::Compacted => return self.append(journal, event, vec![Entry::Compacted]).map(|()| Vec::new()),
            Kind::Prompt { text } => (PROMPT_ACTION, text),
            Kind::Tool { action, observation } => (action.as_str(), observation),
        };
        let step = Step { think: String::new(), action: action.to_owned(), observation: observation.clone() };
        let (subagent, is_urgent) = (event.subagent.as_deref(), journal.defers_sync);
        self.begin(journal, &event.origin)?;
        let ((session, watch), conversation) = (journal.watch(subagent), event.origin.run_id());
        let progress = match call {
            Some(call) => watch.push_parsed(&step, &call.analysis),
            None => watch.push(&step),
        };
        let mut entries = self.entries(session, event, step, call);
        if session.tally.is_some() && self.episodes.is_repeat(&session.projects(), &conversation, &progress) {
            entries.push(Entry::RepeatedError);
        }
        self.append(journal, event, entries)?;
        if let Some(error) = call.and_then(|call| call.analysis.error.as_ref())
            && let Some(bank) = self.bank_of(&event.origin)
        {
            self.ingest.usage().failed(bank, Source::Conversation, &event.origin.session, error);
        }
        let (session, watch) = journal.watch(subagent);
        let (bar, mut entries) = (self.bar_to_asking(session), Vec::new());
        // The prompt of a subagent is another model's, not the user's.
        let may_ask = bar.is_none() && (call.is_some() || subagent.is_none());
        let scene = self.scene(session, &conversation).map(|scene| Scene { may_ask, ..scene });
        let learns_now = session.origin.unattended && !is_urgent && watch.has_overcome(&progress);
        let mut unasked = |error: &str, reason| {
            let reason = bar.filter(|_| reason == Reason::OtherRequest).unwrap_or(reason);
            entries.push(Entry::Unasked { error: error.to_owned(), reason });
        };
        let request =
            scene.and_then(|scene| self.episodes.stepped_with_reasons(&scene, watch, &progress, &mut unasked));
        entries.extend(logged("record an episode", request).map(|request| Entry::Request { note: request.note }));
        self.append(journal, event, entries)?;
        Ok(if learns_now || !is_urgent && journal.session().is_window_due() {
            logged("learn", self.learn(journal))
        } else {
            Vec::new()
        })
    }

    /// The entries for a prompt or a tool call.
    fn entries(&self, session: &Session, event: &Event, step: Step, call: Option<&ToolCall<'_>>) -> Vec<Entry> {
        let (id, at_ms, n) = (event.id.clone(), self.ingest.now_ms(), session.steps.saturating_add(1));
        let Step { action, observation, .. } = step;
        if let Some(call) = call {
            let trials = self.rate(session.context(event.subagent.as_deref()), n, call);
            return [Entry::Step { event: id, at_ms, n, action, observation }].into_iter().chain(trials).collect();
        }
        let is_task = session.task.is_empty() && session.steps == 0 && event.subagent.is_none();
        let turn = [folklore_fixes::Step::new("", &action, &observation)];
        let rules = if is_task { corrections(&observation, &[]) } else { corrections("", &turn) };
        let rules = (!rules.is_empty() && event.subagent.is_none() && !session.origin.unattended)
            .then_some(Entry::Rules { rules });
        let entry = match is_task {
            true => Entry::Task { event: id, at_ms, text: observation },
            false => Entry::Step { event: id, at_ms, n, action, observation },
        };
        [entry].into_iter().chain(rules).collect()
    }

    /// Creates the journal of a new conversation, which fixes its group.
    fn begin(&self, journal: &mut Journal, origin: &Origin) -> Answer<()> {
        if !journal.exists() {
            let (control, node) = (self.ingest.usage().control(), self.ingest.author().to_string());
            let tally = control.and_then(|group| group.assign(&node, &origin.agent, &origin.session));
            journal.create(Session::new(origin.clone(), self.ingest.now_ms(), tally))?;
            logged("count a conversation", self.save_tally(journal.session(), false));
        }
        Ok(())
    }

    /// Copies a conversation's counts to where they outlast its journal.
    pub(super) fn save_tally(&self, session: &Session, ended: bool) -> Answer<()> {
        let Some((tally, group)) = session.tally.clone().zip(self.ingest.usage().control()) else { return Ok(()) };
        let Some(bank) = self.bank_of(&session.origin) else { return Ok(()) };
        Ok(group.record(Row { bank: bank.to_string(), began_ms: session.began_ms, ended, tally })?)
    }

    fn append(&self, journal: &mut Journal, event: &Event, entries: Vec<Entry>) -> Answer<()> {
        self.begin(journal, &event.origin)?;
        Ok(journal.append(entries.into_iter().map(|entry| entry.of(event.subagent.as_deref())).collect())?)
    }

    fn scene<'a>(&self, session: &'a Session, conversation: &'a str) -> Answer<Scene<'a>> {
        let (bank, audience) = (self.target_bank(&session.origin)?, self.audience(session));
        Ok(Scene {
            conversation,
            agent: &session.origin.agent,
            bank,
            audience,
            may_ask: false,
            is_control: session.is_control(),
        })
    }

    /// The bank that gets a conversation's lessons.
    pub(super) fn target_bank(&self, origin: &Origin) -> Answer<BankId> {
        let may_write = |bank: &BankInfo| self.ingest.check_may_write(&bank.id).is_ok();
        let chosen = self.chosen_bank(origin).ok().flatten().filter(may_write);
        if chosen.is_none() && origin.confined {
            return Err(ApiError::refused("the conversation is confined to a bank that this node cannot write to"));
        }
        Ok(chosen.map_or_else(|| (self.resolve_bank)(local_bank::NAME), Ok)?.id)
    }

    /// After an error the steps stay unlearned, and the next turn or the idle timeout tries again.
    pub(super) fn learn(&self, journal: &mut Journal) -> Answer<Vec<LessonId>> {
        let session = journal.session();
        if session.unlearned == 0 {
            return Ok(Vec::new());
        }
        let (scene, mut ids) = (self.scene(session, "")?, Vec::new());
        for run in session.runs_by_agent().into_iter().map(|run| without_user(&session.origin, run)) {
            ids.extend(self.ingest.learn(&scene.bank, &session.origin.session, run)?);
        }
        session.new_rules.iter().try_for_each(|rule| self.episodes.enact(&scene.bank, &scene.audience, rule))?;
        // No user waits for these to be announced.
        ids.retain(|_| !session.origin.unattended);
        journal.append(vec![Entry::Learned])?;
        Ok(ids)
    }

    /// Advances the trials of an agent's lessons and publishes their verdicts.
    fn rate(&self, context: &Context, n: u32, call: &ToolCall<'_>) -> Vec<Entry> {
        let advance = |(identity, offer): (&String, &Offer)| {
            let trial = offer.trial.as_ref()?.advance(self.lesson(&offer.lesson)?.fields(), n, call)?;
            if let Trial::Rated(verdict) = trial
                && (verdict == Verdict::Helped || !offer.withheld)
            {
                logged("rate a lesson", self.episodes.rate(&offer.bank, offer.lesson, verdict));
            }
            Some(Entry::Offer { identity: identity.clone(), offer: Offer { trial: Some(trial), ..offer.clone() } })
        };
        context.offers.iter().filter_map(advance).collect()
    }
}

/// An unattended agent's prompts come from programs or customers, so like a subagent's they state no standing rule.
pub(super) fn without_user(origin: &Origin, mut run: Run) -> Run {
    run.tags.extend(origin.unattended.then(|| "subagent".to_owned()));
    run
}
