//! Explains a conversation, for `folklore why`.
//!
//! What depends on the steps alone is found by passing them through a [`Watch`] again. What depended on the lessons
//! and counts of that moment was recorded as a decision.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{
    ApiResult, ConversationReport, ErrorReport, GivenLesson, GivenState, LessonInBank, LessonName, OutOfScopeLesson,
    Reason, RequestReport, RunSummary, SetAsideLesson, SetAsideReason, TimeMs, WhyRequest,
};
use folklore_banks::is_within;
use folklore_events::Origin;
use folklore_fixes::{Analysis, Cause, Dismissal, ToolKind, step::PROMPT_ACTION};
use folklore_ingest::{Ingest, Relation, SourceId, Teacher};
use folklore_protocol::{BankId, LessonId, Verdict};
use folklore_recall::{Audience, Selector, TextOrigin, redacted};
use folklore_run_log::{
    AgentContext, Episode, EpisodeState, Episodes, OfferedLesson, RunLog, Session, Trial, Watch, listed_name,
};
use folklore_store::run::{Step, one_line, shorten};
use folklore_workspace::project;

use super::{Listing, Routing, read_lesson};

const MAX_TEXT_BYTES: usize = 160;
const MAX_SET_ASIDE: usize = 20;
/// The last steps of a recorded run in which the phrases of stopped lessons are looked for.
const MAX_SEARCHED_STEPS: usize = 256;

/// An error, with the first step that had it.
struct Occurrence<'a> {
    /// Its cause's id, or else its action.
    key: String,
    step: &'a Step,
    errors: Option<Analysis>,
    report: ErrorReport,
}

pub struct Explainer {
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) teacher: Teacher,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
    pub(super) listing: Arc<Listing>,
}

impl Explainer {
    /// Explains the conversation with the id `named`, or else the latest that matches. `only` restricts them to one bank.
    pub fn why(
        &self,
        request: &WhyRequest,
        named: Option<&str>,
        only: Option<BankId>,
    ) -> ApiResult<Option<ConversationReport>> {
        let projects = request.project.as_ref().map(|name| {
            project::tags(name, &[])
                .iter()
                .flat_map(|tag| self.routing.project_history().synonyms(tag))
                .collect::<Vec<_>>()
        });
        let is_in_project = |origin: &Origin| {
            projects.as_ref().is_none_or(|tags| origin.projects().iter().any(|own| tags.contains(own)))
        };
        let has_name = |id: &str, origin: &Origin, name: &str| {
            // A visit to another project has the listed name of its conversation.
            let is_start = !name.is_empty() && (id.starts_with(name) || origin.session.starts_with(name));
            is_start || listed_name(origin) == name
        };
        // `order-1` is also the start of `order-12`.
        let mut run = match named {
            Some(id) if self.run_log.head(id)?.is_some_and(|head| is_in_project(&head.origin)) => {
                self.listing.summary_of(id, only)?
            }
            _ => None,
        };
        if run.is_none() {
            run = self.listing.latest(only, |id, origin| {
                request.conversation.as_ref().is_none_or(|name| has_name(id, origin, name)) && is_in_project(origin)
            })?;
        }
        let Some(run) = run else { return Ok(None) };
        self.run_log.read(&run.id, |session| self.explain(&run, session, only))?.transpose()
    }

    fn explain(&self, run: &RunSummary, session: &Session, only: Option<BankId>) -> ApiResult<ConversationReport> {
        let episodes = self.episodes.of_conversation(&run.id)?;
        let mut requests: Vec<_> = episodes.iter().filter_map(|episode| self.request(session, episode)).collect();
        requests.sort_by_key(|request| request.step);
        let given = |(subagent, context): (Option<&str>, &AgentContext)| -> Vec<_> {
            context.offers.values().map(|offer| self.given(subagent, context, offer)).collect()
        };
        let mut given: Vec<_> = session.contexts().flat_map(given).collect();
        given.sort_by_key(|lesson| lesson.step);
        let occurrences = occurrences(session);
        let mut set_aside = self.set_aside(session, &occurrences, only);
        let out_of_scope = set_aside
            .extract_if(.., |it| it.reason == SetAsideReason::OutOfScope)
            .map(|it| OutOfScopeLesson { lesson: it.lesson, scope: it.detail })
            .collect();
        let errors = occurrences.into_iter().map(|it| self.error(session, it, &episodes, &requests));
        let withheld = self.ingest.library().ledger.withheld(&self.routing.run_key(session));
        let source = SourceId::conversation(&run.id);
        let read_for = self.ingest.sources().read_for(&source)?;
        let linked = self.ingest.sources().lessons_of(&source).into_iter().filter(|it| !read_for.contains(&it.lesson));
        let learned = linked.filter(|it| it.relation == Relation::Wrote).map(|it| (it.bank, it.lesson)).collect();
        Ok(ConversationReport {
            id: run.id.clone(),
            agent: run.agent.clone(),
            project: session.origin.project.clone(),
            task: run.task.clone(),
            touched: TimeMs(session.touched_ms),
            steps: session.steps,
            first_step: session.numbered_steps().next().map_or(1, |(n, ..)| n),
            control: session.is_control(),
            turn_open: session.unlearned > 0,
            late_replies: session.lost_reply_count(),
            outcome: session.outcome,
            given,
            withheld: self.in_banks(withheld, only),
            learned: self.in_banks(learned, only),
            set_aside,
            out_of_scope,
            rules_left_out: self.rules_left_out(session, only),
            errors: errors.collect(),
            requests,
        })
    }

    fn in_banks(&self, mut lessons: Vec<(BankId, LessonId)>, only: Option<BankId>) -> Vec<LessonInBank> {
        lessons.retain(|(bank, _)| is_within(self.ingest.store(), only, bank));
        lessons.iter().map(|(bank, id)| LessonInBank { lesson: self.lesson_name(id), bank: bank.to_string() }).collect()
    }

    fn given(&self, subagent: Option<&str>, context: &AgentContext, offer: &OfferedLesson) -> GivenLesson {
        let is_briefing = offer.step == 0 || context.briefed_by.as_ref() == Some(&offer.event);
        let similar = offer.searched_chars.is_some();
        let state = match &offer.trial {
            None => GivenState::Held,
            Some(_) if offer.withheld => GivenState::Disputed,
            Some(Trial::Rated(Verdict::Helped)) => GivenState::Helped,
            Some(Trial::Rated(_)) => GivenState::Hurt,
            Some(Trial::Waiting) if is_briefing || similar || offer.phrase.is_some() => GivenState::Injected,
            Some(_) => GivenState::Unrated,
        };
        GivenLesson {
            lesson: self.lesson_name(&offer.lesson),
            bank: Some(offer.bank.to_string()),
            step: (!is_briefing).then_some(offer.step),
            subagent: subagent.map(String::from),
            state,
            phrase: offer.phrase.as_deref().map(brief),
            similar,
        }
    }

    /// The lessons about the conversation's errors or project that it would not be given now, and was not offered.
    ///
    /// Stopped lessons are also found by its texts. The ledger lists them as withheld only for a run in a trial, and an
    /// agent enters trials only once it has reported an outcome.
    fn set_aside(&self, session: &Session, errors: &[Occurrence<'_>], only: Option<BankId>) -> Vec<SetAsideLesson> {
        let audience = Audience { loaded: &session.loaded, ..self.routing.audience(session) };
        let error_tags = errors.iter().filter_map(|it| it.errors.as_ref()).flat_map(|errors| errors.tags.clone());
        let tags: Vec<String> = error_tags.chain(session.projects()).collect();
        let offers = session.contexts().flat_map(|(_, context)| context.offers.values());
        let mut listed: BTreeSet<LessonId> = offers.map(|offer| offer.lesson).collect();
        let selector = self.teacher.selector(audience);
        let texts = trigger_texts(&session.task, session.numbered_steps().map(|(.., step)| step));
        let folded = texts.iter().flat_map(|(text, place)| selector.folded_in(text, *place));
        let folded = folded
            .filter(|(candidate, _)| is_within(self.ingest.store(), only, &candidate.bank))
            .map(|(candidate, latest)| (candidate.lesson.id(), SetAsideReason::Folded, latest.to_string()));
        let stopped = stopped_matches(&selector, &session.task, &texts, only);
        let tagged = selector.eligibility.set_aside(&tags, only);
        let for_packages = texts.iter().flat_map(|(text, _)| selector.eligibility.set_aside_for_package(text, only));
        let found = folded.chain(stopped).chain(for_packages).chain(tagged).filter(|(id, ..)| listed.insert(*id));
        found.take(MAX_SET_ASIDE).map(|it| self.set_aside_lesson(it)).collect()
    }

    /// The stopped lessons that match a run of `begin` and `end`, apart from those that its report has `listed`.
    pub fn stopped_for_run(
        &self,
        audience: Audience<'_>,
        task: &str,
        steps: &[Step],
        mut listed: BTreeSet<LessonId>,
    ) -> Vec<SetAsideLesson> {
        let texts = trigger_texts(task, steps.iter().rev().take(MAX_SEARCHED_STEPS));
        let mut found = stopped_matches(&self.teacher.selector(audience), task, &texts, None);
        found.retain(|(id, ..)| listed.insert(*id));
        found.into_iter().take(MAX_SET_ASIDE).map(|it| self.set_aside_lesson(it)).collect()
    }

    fn set_aside_lesson(&self, (id, reason, detail): Obstacle) -> SetAsideLesson {
        SetAsideLesson {
            lesson: self.lesson_name(&id),
            reason: match reason {
                SetAsideReason::Folded => SetAsideReason::Replaced,
                SetAsideReason::Stopped => SetAsideReason::Disputed,
                reason => reason,
            },
            detail: if reason == SetAsideReason::Stopped { detail } else { brief(&detail) },
            stopped: reason == SetAsideReason::Stopped,
            folded: reason == SetAsideReason::Folded,
        }
    }

    /// The rules that the project's briefing has no room for now, and that the conversation did not get otherwise.
    fn rules_left_out(&self, session: &Session, only: Option<BankId>) -> Vec<LessonName> {
        let audience = Audience { loaded: &session.loaded, ..self.routing.audience(session) };
        let given: BTreeSet<LessonId> = session.context(None).offers.values().map(|offer| offer.lesson).collect();
        let mut rules = self.teacher.selector(audience).rules_left_out();
        rules.retain(|rule| is_within(self.ingest.store(), only, &rule.bank) && !given.contains(&rule.lesson.id()));
        rules.iter().map(|rule| self.lesson_name(&rule.lesson.id())).collect()
    }

    /// `None` if the agent was not asked about the episode.
    fn request(&self, session: &Session, episode: &Episode) -> Option<RequestReport> {
        let (step, is_delivered) = session.request_about(&episode.id)?;
        let statement = || episode.steps.last().map_or_else(String::new, |step| brief(&step.observation));
        let (reason, lesson) = match episode.state {
            EpisodeState::Answered(id) => (Reason::Answered, Some(self.lesson_name(&id))),
            EpisodeState::Declined => (Reason::Declined, None),
            EpisodeState::Open => (if is_delivered { Reason::Unanswered } else { Reason::Undelivered }, None),
        };
        let subject = episode.error.as_ref().map_or_else(statement, |error| error.line.clone());
        Some(RequestReport { episode: episode.id.clone(), step, subject, reason, lesson })
    }

    /// Adds what happened after the steps: the decision, the episode's fate and today's lessons.
    fn error(&self, session: &Session, it: Occurrence, episodes: &[Episode], asked: &[RequestReport]) -> ErrorReport {
        let Occurrence { key, step, errors, mut report } = it;
        let selector = self.teacher.selector(self.routing.audience(session));
        let working = errors.and_then(|errors| selector.working(&step.observation, &errors));
        report.lesson = working.map(|known| self.lesson_name(&known.lesson.id()));
        // Why an unattended agent was not asked is also recorded for an error that it never got past.
        let has_given_up = session.origin.unattended && report.reason == Reason::Unresolved;
        if !has_given_up {
            report.reason = session.decision(&key).unwrap_or(report.reason);
        }
        let about = episodes.iter().filter(|episode| episode.error.as_ref().is_some_and(|error| error.id == key));
        let Some(episode) = about.max_by_key(|episode| (episode.state != EpisodeState::Open, episode.at_ms)) else {
            return report;
        };
        match episode.state {
            EpisodeState::Answered(id) => {
                report.reason = Reason::Answered;
                report.lesson.get_or_insert_with(|| self.lesson_name(&id));
            }
            EpisodeState::Declined => report.reason = Reason::Declined,
            EpisodeState::Open => {
                let request = asked.iter().find(|request| request.episode == episode.id);
                report.reason = request.map_or(report.reason, |request| request.reason);
                report.episode = Some(episode.id.clone());
            }
        }
        report
    }

    pub fn lesson_name(&self, id: &LessonId) -> LessonName {
        let title = read_lesson(&self.ingest, id).map(|lesson| one_line(&redacted(&lesson).title));
        LessonName { id: id.to_string(), title: title.unwrap_or_default() }
    }
}

/// A lesson that cannot be given, with the reason and that reason's detail.
type Obstacle = (LessonId, SetAsideReason, String);

fn stopped_matches(
    selector: &Selector<'_>,
    task: &str,
    texts: &[(&str, TextOrigin)],
    only: Option<BankId>,
) -> Vec<Obstacle> {
    let stopped = selector.stopped_matches(task, texts).into_iter().filter_map(|candidate| {
        let (reason, detail) = selector.eligibility.obstacle(&candidate.lesson, only)?;
        Some((candidate.lesson.id(), reason, detail))
    });
    stopped.collect()
}

/// The texts of a run in which phrases were looked for.
fn trigger_texts<'a>(task: &'a str, steps: impl Iterator<Item = &'a Step>) -> Vec<(&'a str, TextOrigin)> {
    let mut texts = vec![(task, TextOrigin::Prompt)];
    for Step { action, observation, .. } in steps {
        if action == PROMPT_ACTION {
            texts.push((observation, TextOrigin::Prompt));
        } else {
            let place =
                if Analysis::of(action, observation).has_failed() { TextOrigin::Failure } else { TextOrigin::Output };
            texts.extend([(action.as_str(), TextOrigin::Command), (observation.as_str(), place)]);
        }
    }
    texts
}

/// The errors in a conversation's recent steps, each with the reason that those steps alone give.
fn occurrences(session: &Session) -> Vec<Occurrence<'_>> {
    let mut found: Vec<Occurrence> = Vec::new();
    let mut watches: BTreeMap<Option<&str>, Watch> = BTreeMap::new();
    for (n, subagent, step) in session.numbered_steps() {
        let analysis = Analysis::of(&step.action, &step.observation);
        let progress = watches.entry(subagent).or_default().push_parsed(step, &analysis);
        // A search that finds nothing also exits with 1.
        let is_unexplained = progress.causes.is_empty()
            && step.status().has_exit_code()
            && ToolKind::of_action(&step.action) == ToolKind::Execute;
        let hidden = analysis.error.as_ref().filter(|error| error.is_hidden());
        let causes =
            if is_unexplained || hidden.is_some() { vec![None] } else { progress.causes.iter().map(Some).collect() };
        for cause in causes {
            let key = cause.map_or(step.action.as_str(), Cause::id);
            if let Some(earlier) = found.iter_mut().find(|earlier| earlier.key == key) {
                earlier.report.count += 1;
                continue;
            }
            let open = |cause: &Cause| Dismissal::of_kind(cause.kind).map_or(Reason::Unresolved, reason);
            let output = step.observation.split_once('\n').map_or("", |(_, output)| output);
            let output = hidden.map_or(output, |error| error.line());
            let report = ErrorReport {
                step: n,
                action: brief(&step.action),
                error: brief(cause.map_or(output, |cause| &cause.line)),
                count: 1,
                reason: cause.map_or(Reason::NoCause, open),
                episode: None,
                lesson: None,
            };
            let errors = cause.map(|cause| analysis.about(cause)).or_else(|| hidden.map(|_| analysis.clone()));
            found.push(Occurrence { key: key.to_owned(), step, errors, report });
        }
        let dismissed = progress.dismissed.iter().map(|(cause, dismissal)| (cause, reason(*dismissal)));
        for (cause, reason) in dismissed.chain(progress.episodes.iter().map(|it| (&it.cause, Reason::Unrecorded))) {
            for error in &mut found {
                if error.key == cause.id() && error.report.reason != Reason::Unrecorded {
                    error.report.reason = reason;
                }
            }
        }
    }
    found
}

fn reason(dismissal: Dismissal) -> Reason {
    match dismissal {
        Dismissal::Repeated => Reason::Unresolved,
        Dismissal::FailedCheck => Reason::FailedCheck,
        Dismissal::OwnBug => Reason::OwnBug,
        Dismissal::BareRetry => Reason::BareRetry,
        _ => Reason::Slip,
    }
}

fn brief(text: &str) -> String {
    shorten(&one_line(text), MAX_TEXT_BYTES)
}
