//! Records an event, and finds what to learn from it: ratings, episodes, and at the end of a turn the rules' lessons.

use folklore_fixes::corrections;
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_store::{
    bank::BankInfo,
    run::{Run, Step},
};

use super::{
    Hooks,
    follow_up::{FollowUp, Learning},
    logged,
    reflect::PART_STEPS,
};
use crate::{
    api::{Answer, ApiError, Reason},
    conversations::{
        event::{Event, Kind, Origin},
        journal::Journal,
        session::{Entry, Offer, PROMPT_ACTION, Session},
    },
    engine::local_bank,
    episodes::{Deferred, Scene, trial::ToolCall},
    usage::Row,
};

impl Hooks {
    /// Writes an event to its journal, without a wait for the disk. Idempotent.
    pub(super) fn record(&self, journal: &mut Journal, event: &Event, call: Option<&ToolCall<'_>>) -> Answer<FollowUp> {
        let mut follow_up = FollowUp::of(event.origin.run_id());
        if !matches!(event.kind, Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd) {
            self.begin(journal, &event.origin, &follow_up.writes)?;
        }
        self.record_context(journal, event)?;
        if let Some(outcome) =
            event.outcome.filter(|it| *it != Outcome::Unknown && journal.session().outcome != Some(*it))
            && journal.exists()
        {
            append(journal, event, vec![Entry::Outcome { outcome }])?;
        }
        match &event.kind {
            Kind::TurnEnd => follow_up.learning = Some(Learning::Turn),
            Kind::SessionEnd => follow_up.learning = Some(Learning::End),
            _ if journal.session().has_recorded(&event.id) => {}
            Kind::SessionStart | Kind::SubagentStart { .. } => {}
            Kind::Compacted => append(journal, event, vec![Entry::Compacted])?,
            Kind::Prompt { text } => {
                follow_up.learning =
                    self.record_step(journal, event, [PROMPT_ACTION, text], None, &follow_up.writes)?;
            }
            Kind::Tool { action, observation } => {
                follow_up.learning =
                    self.record_step(journal, event, [action, observation], call, &follow_up.writes)?;
            }
        }
        Ok(follow_up)
    }

    fn record_step(
        &self,
        journal: &mut Journal,
        event: &Event,
        [action, observation]: [&str; 2],
        call: Option<&ToolCall<'_>>,
        writes: &Deferred,
    ) -> Answer<Option<Learning>> {
        let step = Step { think: String::new(), action: action.to_owned(), observation: observation.to_owned() };
        let subagent = event.subagent.as_deref();
        let ((session, watch), conversation) = (journal.watch(subagent), event.origin.run_id());
        let progress = match call {
            Some(call) => watch.push_parsed(&step, &call.analysis),
            None => watch.push(&step),
        };
        if event.inherited {
            let mut entries = self.entries(session, event, step, None, writes);
            // The branch has its origin's briefing.
            entries.push(Entry::Briefed { event: event.id.clone(), loaded: Vec::new() });
            return append(journal, event, entries).map(|()| None);
        }
        let mut entries = self.entries(session, event, step, call, writes);
        if session.counts.is_some() && self.episodes.is_repeat(&session.projects(), &conversation, &progress) {
            entries.push(Entry::RepeatedError);
        }
        append(journal, event, entries)?;
        if let Some(call) = call {
            self.count_errors(&event.origin, action, call);
        }
        let (session, watch) = journal.watch(subagent);
        let (bar, mut entries) = (self.bar_to_asking(session), Vec::new());
        // The prompt of a subagent is another model's, not the user's.
        let may_ask = bar.is_none() && (call.is_some() || subagent.is_none());
        let learns_now = session.origin.unattended && watch.has_overcome(&progress);
        let mut unasked = |error: &str, reason| {
            let reason = bar.filter(|_| reason == Reason::OtherRequest).unwrap_or(reason);
            entries.push(Entry::Unasked { error: error.to_owned(), reason });
        };
        let request = self.target_bank(&session.origin).and_then(|bank| {
            let scene = Scene {
                conversation: &conversation,
                agent: &session.origin.agent,
                bank,
                audience: self.audience(session),
                may_ask,
                is_control: session.is_control(),
                deferred: Some(writes),
                verdicts: session.context(subagent).verdicts(),
            };
            let request = self.episodes.stepped_with_reasons(&scene, watch, &progress, &mut unasked)?;
            match self.creation_of(bank) {
                // The agent may answer at once.
                Some(create) if request.is_some() => create()?,
                Some(create) => writes.push(|_| create()),
                None => {}
            }
            Ok(request)
        });
        entries.extend(logged("record an episode", request).map(|request| Entry::Request { note: request.note }));
        append(journal, event, entries)?;
        let steps = journal.session().steps;
        if steps > 0 && steps.is_multiple_of(PART_STEPS) && self.reflections.plan().is_some() {
            return Ok(Some(Learning::Part));
        }
        Ok(if learns_now {
            Some(Learning::Turn)
        } else {
            journal.session().is_window_due().then_some(Learning::Window)
        })
    }

    /// Adds the errors of a tool call to the statistics.
    fn count_errors(&self, origin: &Origin, action: &str, call: &ToolCall<'_>) {
        if call.analysis.error.is_none() && call.analysis.causes.is_empty() {
            return;
        }
        let Some(bank) = self.bank_of(origin) else { return };
        let project = origin.projects().into_iter().next().unwrap_or_default();
        // The calls of an unattended agent may hold its customers' data.
        let command = (!origin.unattended).then_some(action);
        self.ingest.usage().called(bank, &project, &origin.session, command, &call.analysis);
    }

    /// The entries for a prompt or a tool call.
    fn entries(
        &self,
        session: &Session,
        event: &Event,
        step: Step,
        call: Option<&ToolCall<'_>>,
        writes: &Deferred,
    ) -> Vec<Entry> {
        let (id, at_ms, n) = (event.id.clone(), self.ingest.now_ms(), session.steps.saturating_add(1));
        let Step { action, observation, .. } = step;
        if let Some(call) = call {
            let trials = self.rate(session, event, n, call, writes);
            return [Entry::Step { event: id, at_ms, n, action, observation }].into_iter().chain(trials).collect();
        }
        let is_task =
            action == PROMPT_ACTION && session.task.is_empty() && session.steps == 0 && event.subagent.is_none();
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
    fn begin(&self, journal: &mut Journal, origin: &Origin, writes: &Deferred) -> Answer<()> {
        if !journal.exists() {
            let (control, node) = (self.ingest.usage().control(), self.ingest.author().to_string());
            let counts = control.and_then(|group| group.assign(&node, &origin.agent, &origin.session));
            journal.create(Session::new(origin.clone(), self.ingest.now_ms(), counts))?;
            self.save_counts(journal.session(), false).into_iter().for_each(|save| writes.push(|_| save()));
        }
        Ok(())
    }

    /// The write that copies a conversation's counts to where they outlast its journal.
    pub(super) fn save_counts(&self, session: &Session, ended: bool) -> Option<impl FnOnce() -> Answer<()> + use<>> {
        let (counts, bank) = (session.counts.clone()?, self.bank_of(&session.origin)?.to_string());
        let (row, usage) = (Row { bank, began_ms: session.began_ms, ended, counts }, self.ingest.usage().clone());
        Some(move || Ok(usage.control().map_or(Ok(()), |group| group.record(row))?))
    }

    /// The write that creates `bank`, if that is the local bank and has not been used yet.
    pub(super) fn creation_of(&self, bank: BankId) -> Option<impl FnOnce() -> Answer<()> + use<>> {
        let resolve = self.resolve_bank.clone();
        let is_new = bank == self.unused_local_bank && self.ingest.catalogue().roster(&bank).is_none();
        is_new.then_some(move || resolve(local_bank::NAME).map(drop))
    }

    /// The bank that gets a conversation's lessons.
    pub(super) fn target_bank(&self, origin: &Origin) -> Answer<BankId> {
        let may_write = |bank: &BankInfo| self.ingest.check_may_write(&bank.id).is_ok();
        let chosen = self.chosen_bank(origin).ok().flatten().filter(may_write);
        if chosen.is_none() && origin.confined {
            return Err(ApiError::refused("the conversation is confined to a bank that this node cannot write to"));
        }
        Ok(chosen.map_or_else(|| self.local_bank(), |bank| bank.id))
    }

    /// Call it within [`Journals::learning`](crate::conversations::journal::Journals::learning). After an error the steps stay
    /// unlearned, and the next turn or the idle timeout tries again.
    pub(super) fn learn(&self, id: &str) -> Answer<Vec<LessonId>> {
        let unlearned = self.journals.with(id, |journal| {
            let session = journal.session();
            Ok((session.unlearned > 0).then(|| (session.without_steps(), session.runs_by_agent())))
        })?;
        let Some((session, runs)) = unlearned else { return Ok(Vec::new()) };
        let (bank, audience, mut ids) = (self.target_bank(&session.origin)?, self.audience(&session), Vec::new());
        self.creation_of(bank).map_or(Ok(()), |create| create())?;
        let is_teams = !session.origin.is_mixed() && self.mailboxes.of_project(&audience.projects).is_some();
        for mut run in runs.into_iter().map(|run| without_user(&session.origin, run)) {
            // Outside a team's bank, only the second tag tells a fork's lessons from the original's.
            if !is_teams {
                run.tags.extend(audience.projects.get(1).cloned());
            }
            ids.extend(self.ingest.learn(&bank, &session.origin.session, run)?);
        }
        session.new_rules.iter().try_for_each(|rule| self.episodes.enact(&bank, &audience, rule))?;
        // No user waits for these to be announced.
        ids.retain(|_| !session.origin.unattended);
        let (steps, rules) = (session.unlearned, session.new_rules.len());
        self.journals.with(id, |journal| {
            let is_all = journal.session().unlearned == steps;
            Ok(journal.append(vec![if is_all { Entry::Learned } else { Entry::LearnedFirst { steps, rules } }])?)
        })?;
        Ok(ids)
    }

    /// Advances the trials of an agent's lessons, and adds their verdicts to `writes`.
    fn rate(&self, session: &Session, event: &Event, n: u32, call: &ToolCall<'_>, writes: &Deferred) -> Vec<Entry> {
        let (context, projects) = (session.context(event.subagent.as_deref()), session.projects());
        let advance = |(identity, offer): (&String, &Offer)| {
            let trial =
                self.episodes.advance(&projects, offer.trial.as_ref()?, &self.lesson(&offer.lesson)?, n, call)?;
            let offer @ Offer { bank, lesson, .. } = Offer { trial: Some(trial), ..offer.clone() };
            if let Some(verdict) = offer.verdict() {
                writes.push(move |episodes| episodes.rate(&bank, lesson, verdict));
            }
            Some(Entry::Offer { identity: identity.clone(), offer })
        };
        context.offers.iter().filter_map(advance).collect()
    }
}

fn append(journal: &mut Journal, event: &Event, entries: Vec<Entry>) -> Answer<()> {
    Ok(journal.append(entries.into_iter().map(|entry| entry.of(event.subagent.as_deref())).collect())?)
}

/// An unattended agent's prompts come from programs or customers, so like a subagent's they state no standing rule.
pub(super) fn without_user(origin: &Origin, mut run: Run) -> Run {
    run.tags.extend(origin.unattended.then(|| "subagent".to_owned()));
    run
}
