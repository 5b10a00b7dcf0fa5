//! Builds the reply to an event: the advisor's lessons, and a request or an invitation.

use folklore_fixes::tags::Tags;
use std::sync::Arc;

use folklore_api::{TimeMs, short_id};
use folklore_config::HookSettings;
use folklore_events::{CheckoutBelow, Event, EventKind, EventReply, Origin, Standby};
use folklore_ingest::{Ingest, Teacher};
use folklore_privacy::{INVITATION_START, RETRACTION_START, RunKind};
use folklore_protocol::{BankId, Lesson};
use folklore_recall::{Audience, Candidate, ExampleRequest, FixedPart, TrialRun, compact, needs, triggers};
use folklore_run_lifecycle::{
    AdviceSearch, Advisor, BriefingAdvice, CHARS_PER_TOKEN, FinishedCall, Occasion, own_calls,
};
use folklore_run_log::{LiveRuns, LogEntry, OfferedLesson, RunSetup, Session, ToolCall, Trial};
use folklore_scope::package_of;
use folklore_sharing::Mailboxes;
use folklore_store::{example::Situation, sameness::identity};
use folklore_workspace::{project::shared_tags, source_paths};

use super::{Routing, invitation, notice, preview::Preview, read_lesson};

/// Coding agents cut a hook's text at 10,000 characters, and the reply has other blocks too.
const HOOK_HOST_BUDGET: usize = 6_500;

/// A reply, and the entries that keep its parts from being repeated.
struct Draft<'a> {
    session: &'a Session,
    event: &'a Event,
    call: Option<&'a ToolCall<'a>>,
    /// What comes before the text of `reply`.
    fixed: FixedPart,
    reply: EventReply,
    entries: Vec<LogEntry>,
    /// Says that lessons may be missing.
    note: Option<String>,
}

pub(super) struct Injector {
    pub ingest: Ingest,
    pub teacher: Teacher,
    pub live_runs: Arc<LiveRuns>,
    pub mailboxes: Arc<Mailboxes>,
    pub settings: Arc<HookSettings>,
    pub routing: Arc<Routing>,
}

impl Injector {
    /// The control group gets requests like any conversation, so that lessons are the only difference.
    pub(super) fn inject(
        &self,
        session: &Session,
        event: &Event,
        call: Option<&ToolCall<'_>>,
    ) -> (EventReply, Vec<LogEntry>) {
        let mut draft = Draft::new(session, event, call);
        let context = session.context(event.subagent.as_deref());
        let mut audience = self.audience(session, self.live_runs.setup(&event.origin.run_id(), session), event);
        self.allow_reminders(&draft, &mut audience);
        // A sandbox may have one prompt, which can come before its hooks start or its first fetch ends.
        let team = audience.bank.and_then(|bank| self.mailboxes.of_bank(&bank));
        let is_sandbox = !event.origin.unattended && team.as_ref().is_some_and(|team| team.settings.ci);
        let task = match &event.kind {
            EventKind::Prompt { text } | EventKind::SubagentStart { text } => Some(text.as_str()),
            EventKind::Compacted => Some(session.task.as_str()),
            // The client had no event for the start, or its reply was lost.
            EventKind::Tool { .. } if event.subagent.is_some() || context.compacted => Some(""),
            // The reply to the prompt was late, or the prompt was queued or dropped.
            EventKind::Tool { .. } if is_sandbox || context.missed_briefing || !session.task.is_empty() => {
                Some(session.task.as_str())
            }
            EventKind::Tool { .. } => None,
            EventKind::SessionStart | EventKind::TurnEnd | EventKind::SessionEnd => return Default::default(),
        };
        if is_sandbox && let Some(bank) = audience.bank {
            self.retract_removed(&mut draft, bank);
        }
        let is_prompt = matches!(event.kind, EventKind::Prompt { .. });
        let mut briefing = None;
        if let Some(task) = task
            && context.briefed_by.is_none()
        {
            self.note_briefing(&mut draft);
            if audience.has_fixed_part && is_prompt && context.offers.is_empty() && !session.is_control() {
                draft.reply.standby =
                    Some(Standby { lessons: Vec::new(), revision: self.ingest.catalogue().revision() });
            }
            briefing = Some((BriefingAdvice::Whole, task));
        } else if event.has_new_agent {
            // The conversation's own tags may have no room for this agent's.
            audience.work.extend(event.work.iter().cloned());
            briefing = Some((BriefingAdvice::Whole, if is_prompt { task.unwrap_or_default() } else { &session.task }));
        } else if let Some(team) = team
            && (is_prompt || is_sandbox)
        {
            // A daemon that has just started may brief before its first sync has ended.
            let arrived = team.arrived_since(TimeMs(session.began_ms));
            if !arrived.is_empty() {
                briefing =
                    Some((BriefingAdvice::Arrivals(arrived), if is_prompt { "" } else { task.unwrap_or_default() }));
            }
        }
        let mut authors = Vec::new();
        // A program may wrap only the first prompt of each of its agents.
        if event.origin.unattended && briefing.is_some() {
            authors.extend(event.work.first().cloned().or_else(|| audience.agents().pop()));
        }
        if !audience.is_fleet && event.subagent.is_none() {
            authors.push(String::new());
        }
        if !session.is_control() {
            self.advise(&mut draft, audience, briefing);
        }
        if let EventKind::Prompt { text } = &event.kind {
            for author in authors {
                self.ingest.library().templates.note(&author, text, self.ingest.now_ms());
            }
        }
        if !event.read_only {
            self.ask(&mut draft);
        }
        draft.finish()
    }

    /// The advice for the first prompt of a session that is not recorded. The `audience` must be a preview's.
    pub(super) fn preview(&self, session: &Session, event: &Event, audience: Audience<'_>) -> Preview {
        let mut draft = Draft::new(session, event, None);
        self.advise(&mut draft, audience, Some((BriefingAdvice::Whole, &session.task)));
        let note = draft.note.take();
        let (reply, entries) = draft.finish();
        let mut given = Vec::new();
        let mut held = Vec::new();
        for entry in entries {
            match entry {
                LogEntry::Offer { offer, .. } if offer.was_injected() => given.push(offer.lesson),
                LogEntry::Offer { offer, .. } => held.push(offer.lesson),
                _ => {}
            }
        }
        let before_task = reply.leading_text().unwrap_or_default().to_owned();
        let text = reply.context.unwrap_or_default();
        // The fixed parts of all blocks come first.
        given.sort_by_cached_key(|id| !before_task.contains(&format!("[{}]", short_id(&id.to_string()))));
        Preview { text, before_task, given, held, note }
    }

    /// The agent that an event's lessons are chosen for.
    pub(super) fn audience<'a>(&self, session: &'a Session, setup: RunSetup, event: &'a Event) -> Audience<'a> {
        let mut audience = Audience {
            missing: &event.missing,
            packages: Some(&event.uses),
            uninvolved: event.uninvolved.clone(),
            os: event.origin.os,
            tools: &event.tools,
            loaded: &event.loaded,
            deadline: event.deadline,
            ..self.routing.audience(session)
        };
        audience.has_fixed_part = audience.is_fleet && event.origin.kind() == RunKind::Gateway;
        setup.audience(session, event.subagent.as_deref(), audience)
    }

    /// An advisor with the room that the event's reply has.
    pub(super) fn advisor<'a>(&'a self, session: &Session, event: &Event, audience: Audience<'a>) -> Advisor<'a> {
        let search_chars = self.settings.search_tokens.saturating_mul(CHARS_PER_TOKEN);
        let mut advisor = Advisor::new(&self.teacher, &self.ingest, audience);
        advisor.search_room = search_chars.saturating_sub(session.context(event.subagent.as_deref()).searched_chars());
        advisor.has_repository = !event.origin.unattended;
        if !event.origin.unattended {
            advisor.host_budget = HOOK_HOST_BUDGET;
        }
        advisor
    }

    /// Lets the lessons that [await their error](OfferedLesson::awaits_error) come again, if this call has failed with
    /// it.
    fn allow_reminders(&self, draft: &Draft<'_>, audience: &mut Audience<'_>) {
        let Some(call) = draft.call.filter(|call| call.analysis.as_failure().is_some()) else { return };
        for (identity, offer) in &draft.session.context(draft.event.subagent.as_deref()).offers {
            if offer.awaits_error
                && let Some(lesson) = read_lesson(&self.ingest, &offer.lesson)
                && triggers::has_phrase_in(&lesson, call.observation)
            {
                audience.seen.remove(identity);
                // The earlier sign of the package stands, unless the failure points to other code.
                if source_paths(call.action).chain(source_paths(call.observation)).next().is_none() {
                    audience.uninvolved.retain(|package| package_of(&lesson) != Some(package.as_str()));
                }
            }
        }
    }

    /// Adds the requests to teach and to rate that are due.
    fn ask(&self, draft: &mut Draft<'_>) {
        let Draft { session, event, .. } = *draft;
        if let Some(note) = session.context(event.subagent.as_deref()).request(session.steps) {
            draft.say(note);
            draft.entries.push(LogEntry::RequestDelivered { event: event.id.clone() });
        }
        if self.settings.ask
            && let Some(text) = invitation::due(session, event, &draft.entries)
        {
            draft.say(&format!("{INVITATION_START} {text}"));
            draft.entries.push(LogEntry::Invited { event: event.id.clone() });
        }
        if self.settings.ask
            && let Some(text) = invitation::report_request(session, event, &draft.entries, self.ingest.library())
        {
            draft.say(&format!("{INVITATION_START} {text}"));
        }
    }

    /// Takes back the bank's lessons that the agent was given, and would no longer be given.
    fn retract_removed(&self, draft: &mut Draft<'_>, bank: BankId) {
        let Draft { session, event, .. } = *draft;
        let mut ids = Vec::new();
        for (identity, offer) in &session.context(event.subagent.as_deref()).offers {
            if !self.ingest.is_same_bank(&bank, &offer.bank) || !offer.was_injected() || offer.retracted_by.is_some() {
                continue;
            }
            if !self.ingest.catalogue().assess(&offer.bank, &offer.lesson).is_some_and(|it| it.injectable(false)) {
                ids.push(format!("[{}]", short_id(&offer.lesson.to_string())));
                let offer = OfferedLesson { retracted_by: Some(event.id.clone()), ..offer.clone() };
                draft.entries.push(LogEntry::Offer { identity: identity.clone(), offer });
            }
        }
        if !ids.is_empty() {
            // Without their text, which may have been erased.
            let ids = ids.join(", ");
            draft
                .say(&format!("{RETRACTION_START} Disregard {ids}, which the team has removed, replaced or disputed."));
            draft.reply.notices.push(format!("Folklore took back {ids}"));
        }
    }

    fn note_briefing(&self, draft: &mut Draft<'_>) {
        let Draft { session, event, .. } = *draft;
        let is_main = event.subagent.is_none();
        let loaded = if is_main { event.loaded.clone() } else { Vec::new() };
        draft.entries.push(LogEntry::Briefed { event: event.id.clone(), loaded });
        if is_main && let Err(error) = self.routing.chosen_bank(&session.origin) {
            draft.reply.notices.push(format!("Folklore keeps lessons on this machine: {error}"));
        }
    }

    /// Describes the conversation and its event to the advisor.
    fn advise(&self, draft: &mut Draft<'_>, audience: Audience<'_>, briefing: Option<(BriefingAdvice, &str)>) {
        let Draft { session, event, call, .. } = *draft;
        let subagent = event.subagent.as_deref();
        let context = session.context(subagent);
        let given: Vec<_> = session.given().into_iter().map(|(_, lesson)| lesson).collect();
        let is_own = |lesson: &Lesson| !context.compacted && own_calls::has_taught(&session.steps_of(subagent), lesson);
        let mut advisor = self.advisor(session, event, audience);
        if !advisor.audience.is_preview {
            advisor.run = Some(TrialRun { key: self.routing.run_key(session), given: &given });
        }
        advisor.is_own = &is_own;
        let prompt = match &event.kind {
            EventKind::Prompt { text } | EventKind::SubagentStart { text } => Some(text.as_str()),
            _ => None,
        };
        let call = call.map(|call| FinishedCall {
            action: call.action,
            observation: call.observation,
            failure: call.analysis.as_failure(),
            has_shell: event.tools.is_empty(),
        });
        let hidden_hosts = &[&event.hidden_hosts[..], &event.hidden_domains].concat();
        self.consult(
            draft,
            &mut advisor,
            &Occasion { briefing, prompt, call, hidden_hosts, files: Some(&|| event.touched_paths()) },
        );
        self.answer_checkouts(draft, &mut advisor, call);
        draft.add_examples(&advisor);
    }

    /// Adds the advice for an occasion to the reply. Also follows a failure's disputed fixes, which are not given.
    fn consult(&self, draft: &mut Draft<'_>, advisor: &mut Advisor<'_>, occasion: &Occasion<'_>) {
        if let Some(call) = draft.call
            && let Some(errors) = call.analysis.as_failure()
        {
            let offers = &draft.session.context(draft.event.subagent.as_deref()).offers;
            let disputed = advisor.selector().disputed(errors);
            for fix in disputed.iter().filter(|it| !offers.contains_key(&identity(&it.lesson))) {
                let trial = Trial::start(fix.lesson.fields(), draft.session.steps, call);
                draft.offer(fix, OfferedLesson { withheld: true, ..draft.new_offer(fix, Some(trial)) });
            }
        }
        for advice in advisor.advise(occasion) {
            self.add_advice(draft, &advice);
            if !advisor.audience.is_preview {
                self.announce_held(draft, &advice);
            }
        }
    }

    fn add_advice(
        &self,
        draft: &mut Draft<'_>,
        AdviceSearch { fixed, text, selection, is_for_failure, .. }: &AdviceSearch,
    ) {
        draft.fixed.append(fixed);
        if let Some(standby) = &mut draft.reply.standby {
            let given = selection.injected.iter().map(|it| it.lesson.id()).filter(|id| selection.fixed.contains(id));
            standby.lessons.extend(given.map(|id| id.to_string()));
        }
        let failure = if *is_for_failure { draft.call } else { None };
        if let Some(block) = text {
            draft.say(block);
            // Mixed steps get the lessons of two projects, and the hook searches only one checkout.
            if !draft.event.origin.is_mixed() {
                draft.reply.anchors.extend(selection.anchors());
            }
        }
        for candidate in &selection.injected {
            let trial = failure.map(|call| Trial::start(candidate.lesson.fields(), draft.session.steps, call));
            let phrase = selection.phrases.get(&candidate.lesson.id()).cloned();
            let searched_chars = selection.is_by_similarity.then(|| compact::size(candidate.lesson.fields()));
            let awaits_error = !is_for_failure && package_of(&candidate.lesson).is_some();
            let offer = draft.new_offer(candidate, Some(trial.unwrap_or(Trial::Waiting)));
            draft.offer(candidate, OfferedLesson { phrase, searched_chars, awaits_error, ..offer });
            draft.reply.notices.push(notice("recalled", &candidate.lesson));
            draft.reply.needs.extend(needs(&candidate.lesson));
        }
        draft.reply.packages.extend(selection.unconfirmed_packages.iter().cloned());
        if let Some(note) = &selection.note {
            draft.reply.notices.push(format!("Folklore got {note}"));
            draft.note.get_or_insert(note.clone());
        }
        for (candidate, _) in &selection.held {
            draft.offer(candidate, draft.new_offer(candidate, None));
        }
    }

    fn announce_held(&self, draft: &mut Draft<'_>, advice: &AdviceSearch) {
        for (candidate, danger) in &advice.selection.held {
            if self.is_news(draft, candidate) {
                // Without the title, which states the fix: some agents can read these lines.
                let id = candidate.lesson.id().to_string();
                let line = format!("Folklore held [{}]: it {danger}; review it with `folklore approve`", short_id(&id));
                draft.reply.notices.push(line);
            }
        }
    }

    /// Whether the user has yet to be told about a held lesson. Notes that this reply tells them.
    fn is_news(&self, draft: &Draft<'_>, held: &Candidate) -> bool {
        let announced = self.teacher.approvals().announced();
        let id = held.lesson.id();
        if announced.contains(&id) {
            return false;
        }
        let has_reader = !draft.event.origin.unattended && draft.event.subagent.is_none();
        if has_reader && let Err(error) = announced.insert_unsynced(&id) {
            tracing::warn!(%error, "a held lesson will be announced again");
        }
        true
    }

    /// Gives the lessons of the checkouts that a call works in from a folder above them.
    ///
    /// The step is still recorded in the conversation of that folder, so nothing is learned for these projects' teams.
    /// `advisor` begins with the audience of the conversation's own project.
    fn answer_checkouts(&self, draft: &mut Draft<'_>, advisor: &mut Advisor<'_>, call: Option<FinishedCall<'_>>) {
        let Draft { session, event, .. } = *draft;
        let own_bank = advisor.audience.bank;
        for CheckoutBelow { project, aliases, files } in event.checkouts.iter().cloned() {
            let mut origin = Origin { project, aliases, visit: None, ..event.origin.clone() };
            advisor.audience.bank = match self.routing.route_to_team(&mut origin) {
                Some(_) => self.routing.chosen_bank(&origin).ok().flatten().map(|bank| bank.id),
                None => own_bank,
            };
            advisor.audience.projects = origin.projects();
            advisor.audience.shared_projects = shared_tags(&origin.project, &origin.aliases);
            let is_briefed = self.has_lessons_of(draft, &advisor.audience.projects);
            let briefing = if is_briefed { None } else { Some((BriefingAdvice::Project, session.task.as_str())) };
            self.consult(
                draft,
                advisor,
                &Occasion { briefing, call, files: Some(&|| files.clone()), ..Occasion::default() },
            );
        }
    }

    /// Whether the agent's context has a lesson of the project with these tags, and so has had its briefing.
    fn has_lessons_of(&self, draft: &Draft<'_>, projects: &[String]) -> bool {
        let offers = draft.session.context(draft.event.subagent.as_deref()).offers.values();
        let given = offers.filter(|offer| offer.was_injected() && !offer.compacted);
        given
            .filter_map(|offer| read_lesson(&self.ingest, &offer.lesson))
            .any(|it| projects.iter().any(|tag| it.tags.has(tag)))
    }
}

impl<'a> Draft<'a> {
    fn new(session: &'a Session, event: &'a Event, call: Option<&'a ToolCall<'a>>) -> Self {
        Self {
            session,
            event,
            call,
            fixed: FixedPart::default(),
            reply: EventReply::default(),
            entries: Vec::new(),
            note: None,
        }
    }

    fn finish(self) -> (EventReply, Vec<LogEntry>) {
        let Self { fixed, mut reply, entries, .. } = self;
        if !fixed.is_empty() {
            reply.context = fixed.followed_by(reply.context.as_deref());
            reply.leading_bytes = Some(fixed.blocks.len());
        }
        (reply, entries)
    }

    /// Adds the examples for the agent's next step. A failed call leaves its situation as it was.
    fn add_examples(&mut self, advisor: &Advisor<'_>) {
        let Self { session, event, call, .. } = *self;
        let is_step =
            matches!(event.kind, EventKind::Prompt { .. }) || call.is_some_and(|it| it.analysis.as_failure().is_none());
        let is_main = event.subagent.is_none() || event.origin.unattended;
        if !is_step || !is_main || event.not_latest || !advisor.may_find_examples() {
            return;
        }
        let dialogue = session.dialogue();
        let advice = advisor.examples(ExampleRequest {
            event: event.id.clone(),
            situation: Situation::at_end(&session.task, &dialogue.steps),
            earlier: &session.context(event.subagent.as_deref()).examples,
            budget: usize::MAX,
            may_repeat_task: event.origin.kind() == RunKind::Gateway && session.steps == 0 && !event.has_tools,
        });
        self.reply.notices.extend(advice.note.map(|note| format!("Folklore got {note}")));
        if let Some((text, given)) = advice.block {
            self.say(&text);
            self.entries.push(LogEntry::Examples { given });
        }
    }

    fn say(&mut self, text: &str) {
        let earlier = self.reply.context.take();
        self.reply.context = Some(earlier.map_or(text.to_owned(), |earlier| format!("{earlier}\n{text}")));
    }

    fn new_offer(&self, candidate: &Candidate, trial: Option<Trial>) -> OfferedLesson {
        OfferedLesson::new(candidate.lesson.id(), candidate.bank, &self.event.id, self.session.steps, trial)
    }

    fn offer(&mut self, candidate: &Candidate, offer: OfferedLesson) {
        self.entries.push(LogEntry::Offer { identity: identity(&candidate.lesson), offer });
    }
}
