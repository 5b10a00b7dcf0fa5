//! The context service: translates the requests of SDKs, MCP and the command line for the advisor.

mod examples;

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use folklore_api::{self as api, ApiError, ApiResult, ContextRequest, ContextResponse};
use folklore_banks::{Banks, local_bank};
use folklore_fixes::{
    Analysis, ToolKind, is_refused_call,
    step::{StepKind, StepStatus},
    tags::Tags,
};
use folklore_formats::{brief, usage::call_id};
use folklore_ingest::{Ingest, Teacher};
use folklore_privacy::{RunKind, is_local_work};
use folklore_protocol::LessonId;
use folklore_recall::{self as recall, Audience, Deliveries, Seen, TrialRun, compact};
use folklore_run_lifecycle::{
    AdviceSearch, Advisor, BriefingAdvice, CHARS_PER_TOKEN, FinishedCall, Occasion, is_own_part,
};
use folklore_run_log::{LessonInReply, LiveRun, LiveRuns};
use folklore_scope::{
    Environment,
    environment::{self, names_project},
    personal,
};
use folklore_sharing::Mailboxes;
use folklore_stats::Metrics;
use folklore_store::{
    lesson_class::LessonMark,
    sameness::identity,
    storage::{
        bank::BankInfo,
        runs::log::{Lease, RunInfo},
    },
};
use folklore_workspace::{project, touched};

use super::runs::upcoming_key;

const MAX_EXCLUDED: usize = 4_096;

/// The run that a request is for, as far as it names one.
struct Subject<'a> {
    /// Both are present for a run that has begun.
    lease: Option<&'a Lease>,
    info: Option<&'a RunInfo>,
    /// Present also for an upcoming run.
    trial: Option<TrialRun<'a>>,
    /// The lessons that the client has had.
    excluded: &'a [LessonId],
}

pub struct Contexts {
    pub(crate) ingest: Ingest,
    pub(crate) teacher: Teacher,
    pub(crate) banks: Arc<Banks>,
    pub(crate) deliveries: Arc<Deliveries>,
    pub(crate) live_runs: Arc<LiveRuns>,
    pub(crate) mailboxes: Arc<Mailboxes>,
    pub(crate) metrics: Arc<Metrics>,
}

impl Contexts {
    pub fn select(&self, request: &ContextRequest) -> ApiResult<ContextResponse> {
        let began = Instant::now();
        validate(request)?;
        let lease = request.run.as_deref().map(|run| self.banks.lease(run)).transpose()?;
        let info = lease.as_ref().map(|lease| self.deliveries.leased_run(lease)).transpose()?;
        let excluded = parse_excluded(&request.exclude)?;
        let run = match (&info, &request.upcoming_run) {
            (Some(info), _) => Some(TrialRun::of(info)),
            (None, Some(run)) => {
                Some(TrialRun { key: upcoming_key(&self.banks, &run.key, &run.begin)?, given: &excluded })
            }
            (None, None) => None,
        };
        let key = run.as_ref().map(|run| run.key.clone());
        let subject = Subject { lease: lease.as_ref(), info: info.as_ref(), trial: run, excluded: &excluded };
        let response = match (&info, key) {
            (Some(info), _) => self.live_runs.with_recorded(info, |run| self.advise(request, subject, Some(run))),
            (None, Some(key)) => self.live_runs.with_upcoming(&key, |run| self.advise(request, subject, Some(run))),
            (None, None) => self.advise(request, subject, None),
        };
        self.metrics.recalled(false, began.elapsed());
        response
    }

    fn advise(
        &self,
        request: &ContextRequest,
        Subject { lease, info, trial: run, excluded }: Subject<'_>,
        mut live: Option<&mut LiveRun<'_>>,
    ) -> ApiResult<ContextResponse> {
        let event = event_of(request, info);
        let mut audience = self.audience(request, info)?;
        let mut named_work = None;
        let mut searched_chars = 0;
        let mut has_own_parts = false;
        if let Some(live) = &mut live {
            if let Some(upcoming) = request.upcoming_run.as_ref().filter(|it| it.system_prompt.is_some()) {
                live.expect_agent(&examples::operator_of(upcoming), &self.work_of(upcoming));
            }
            let setup = live.setup();
            named_work = setup.prompt().map(|_| setup.work().to_vec());
            audience = setup.audience(live.session(), None, audience);
            let context = live.session().context(None);
            // A task is answered afresh, and a repeated request gets its step's lessons again.
            let is_step = info.is_some() && request.action.is_some();
            audience.seen.retain(|key, _| is_step && context.offers[key].event != event);
            searched_chars = context.searched_chars();
            if request.upcoming_run.is_some() {
                let mut given = live.given().into_iter().filter_map(|id| self.ingest.catalogue().lesson(&id).ok()?);
                has_own_parts = given.any(|lesson| is_own_part(&lesson));
            }
        }
        audience.seen.extend(self.seen(excluded)?);
        if let (None, Some(bank)) = (&lease, audience.bank)
            && !request.examples_only
            && (request.action.is_none() || request.error)
        {
            self.ingest.usage().asked(bank, &request.query);
        }

        let search_tokens = self.banks.home.config().hooks.search_tokens;
        let search_chars = search_tokens.saturating_mul(CHARS_PER_TOKEN);
        let may_search = run.is_some() && !audience.is_limited;
        let search_room = if may_search { search_chars.saturating_sub(searched_chars) } else { 0 };
        // With an open run, the candidates are lessons that the agent has already, even if they are stopped.
        let is_declaration = lease.is_some() && request.candidates.is_some();
        let bank = audience.bank;
        let mut advisor = Advisor::new(&self.teacher, &self.ingest, audience);
        if let Some(budget) = request.budget {
            advisor.limit_to(budget);
        }
        // A new run needs its playbook, even if its client has had the project's briefing.
        let is_new_run = info.is_some_and(|run| run.steps == 0);
        advisor.audience.gets_playbook &= is_new_run || !request.matches_only;
        if request.k.is_some() {
            advisor.omit_playbook();
        }
        advisor.search_room = search_room;
        advisor.counts_usage = run.is_none() || request.candidates.is_none();
        advisor.run = if is_declaration { None } else { run };
        let mut advice = self.consult(&mut advisor, request);
        advice.extend(self.playbook_for_prompt(&mut advisor, request, named_work.as_deref(), has_own_parts));
        has_own_parts |= advice.iter().flat_map(|it| &it.selection.injected).any(|it| is_own_part(&it.lesson));

        let given = given_in(&advice, is_declaration);
        if let Some(lease) = lease {
            match self.deliveries.record_ids(lease, &Vec::from_iter(given.iter().map(|it| it.id))) {
                Err(error) if error.code == api::ErrorCode::Failed && !is_declaration => {
                    tracing::warn!(%error, "a run gets lessons that its record will not list");
                }
                recorded => recorded?,
            }
        }
        if let (Some(live), Some(bank)) = (&mut live, bank) {
            live.give(&event, &bank, given);
        }
        let mut response = to_response(advice);
        let is_first_request = request.action.is_none() && request.candidates.is_none() && !request.error;
        if is_first_request && request.upcoming_run.as_ref().is_some_and(|run| run.system_prompt.is_none()) {
            response.wants_prompt = self.may_lack_parts(&advisor, has_own_parts);
        }
        self.add_examples(&mut advisor, request, info, named_work, live.as_deref_mut(), &mut response)?;
        let usage = self.ingest.usage();
        if advisor.counts_usage
            && let Some(bank) = bank
        {
            usage.sent_to_model(bank, response.text.len());
        }
        if !response.text.is_empty()
            && let Some(live) = live
        {
            live.add_text(None, &format!("{event} {}", call_id(&response.text)), response.text.len());
        }
        Ok(response)
    }

    fn consult(&self, advisor: &mut Advisor<'_>, request: &ContextRequest) -> Vec<AdviceSearch> {
        if request.examples_only {
            return Vec::new();
        }
        let query = request.query.as_str();
        if let Some(ids) = &request.candidates {
            return vec![advisor.give(advisor.selector().among(ids.iter().filter_map(|id| self.find(id))))];
        }
        match request.action.as_deref() {
            action if request.error => advise_on_call(advisor, action.unwrap_or_default(), query, true),
            Some(action) if StepKind::of(action) != StepKind::Message => advise_on_call(advisor, action, query, false),
            // No user has replied to the agent's last words, so it would never read a lesson.
            Some(_) if query.trim().is_empty() => Vec::new(),
            Some(_) => advisor.advise(&Occasion { prompt: Some(query), ..Occasion::default() }),
            None if request.matches_only => {
                advisor.advise(&Occasion { briefing: Some((BriefingAdvice::Matches, query)), ..Occasion::default() })
            }
            None => {
                let task = folklore_formats::task::unescaped(query);
                if (advisor.audience.is_fleet || advisor.gives_examples())
                    && let Some(agent) = advisor.audience.agents().first()
                {
                    self.ingest.library().templates.note(agent, &task, self.ingest.now_ms());
                }
                let briefing = Some((BriefingAdvice::Whole, task.as_str()));
                advisor.advise(&Occasion { briefing, prompt: Some(&task), ..Occasion::default() })
            }
        }
    }

    /// A run that is not recorded yet gets its tools' parts and its routines once it names its prompt. So it does its own
    /// parts, in a project with several agents.
    fn playbook_for_prompt(
        &self,
        advisor: &mut Advisor<'_>,
        request: &ContextRequest,
        named_work: Option<&[String]>,
        has_own_parts: bool,
    ) -> Vec<AdviceSearch> {
        let upcoming = request.upcoming_run.as_ref().filter(|upcoming| upcoming.system_prompt.is_some());
        let Some(upcoming) = upcoming.filter(|_| self.may_lack_parts(advisor, has_own_parts)) else {
            return Vec::new();
        };
        advisor.audience.work = named_work.unwrap_or_default().to_vec();
        let gets_playbook = advisor.audience.gets_playbook;
        advisor.audience.gets_playbook &= !has_own_parts;
        let mut advice = Vec::from_iter(advisor.playbook(&upcoming.begin.task));
        advisor.audience.gets_playbook = gets_playbook;
        advice.extend(advisor.missed_routines(&upcoming.begin.task));
        advice
    }

    /// Whether a run's prompt and tools could bring it further parts.
    fn may_lack_parts(&self, advisor: &Advisor<'_>, has_own_parts: bool) -> bool {
        (advisor.audience.gets_playbook
            && !has_own_parts
            && self.banks.catalogue.has_tagged(&[LessonMark::PlaybookPart.tag()]))
            || (advisor.audience.gets_playbook && self.ingest.library().has_routines())
            || (advisor.audience.gets_places && self.ingest.library().has_places())
    }

    fn audience<'a>(&self, request: &'a ContextRequest, run: Option<&RunInfo>) -> ApiResult<Audience<'a>> {
        let (projects, shared_projects) = projects_of(request, run, self.banks.view.environment);
        let team_projects = if shared_projects.is_empty() { &projects } else { &shared_projects };
        let team = if self.banks.view.bank.is_none() { self.mailboxes.of_project(team_projects) } else { None };
        if let Some(team) = &team {
            team.note_activity();
        }
        let bank = match &request.run {
            Some(run) => self.banks.of_run(run)?,
            None => {
                self.banks.resolve(request.bank.as_deref().or(team.as_ref().map(|it| it.settings.bank.as_str())))?
            }
        };
        // What a run is given may end up in its steps and lessons, which is harmless only if its bank is never shared.
        let is_for_run = run.is_some() || request.upcoming_run.is_some();
        let may_leak = is_for_run && !local_bank::is_local(&bank) && request.other_banks.reads_private();
        let is_confined = self.banks.view.bank.is_some() || may_leak;
        let is_runs_task = is_for_run && request.budget.is_none();
        let domain = run.map(|run| &run.domain).or(request.upcoming_run.as_ref().map(|run| &run.begin.domain));
        // MCP's `begin_run` asks explicitly, but for the lessons of the run's task.
        let is_opening = request.k.is_none() && run.is_some_and(|run| run.steps == 0);
        let kind = RunKind::new(run.map_or("", |run| &run.agent), false, domain.map_or("", String::as_str));
        let bank_use = || self.mailboxes.use_for_advice(&bank.id);
        // A caller without a project that asks for lessons, or names them, can read which versions they are for.
        let is_for_any_package = !names_project(&projects) && (request.explicit || request.candidates.is_some());
        let is_fleet = kind.is_fleet(bank_use);
        let work = match (run, &request.upcoming_run) {
            (Some(run), _) => recall::kind_of_work::work_tags(&run.tags).cloned().collect(),
            (None, Some(upcoming)) if upcoming.begin.agent_name.is_some() => self.work_of(upcoming),
            (None, _) => Vec::new(),
        };
        Ok(Audience {
            packages: if is_for_any_package { None } else { Some(&request.uses) },
            is_fleet: (is_opening || !request.explicit) && is_fleet,
            nearest: request.k.unwrap_or(folklore_store::nearest::NEAREST_LESSONS),
            work,
            // A fleet's agents serve others than the node's user.
            gets_personal: !is_fleet && self.gets_personal(&bank, is_for_run)?,
            // The steps of a shared run may quote an exception, and other sites can read them.
            gets_exceptions: is_fleet && run.is_none_or(|run| !run.shared),
            projects,
            shared_projects,
            missing: &request.missing,
            matches: request.k.unwrap_or(api::DEFAULT_K),
            is_limited: request.k.is_some() || request.explicit || !(is_runs_task || request.action.is_some()),
            is_explicit: request.explicit,
            ..Audience::new(Some(bank.id), if is_confined { api::OtherBanks::None } else { request.other_banks })
        })
    }

    /// A run's steps may repeat what it is given, so it gets nothing personal if other nodes can read its bank.
    fn gets_personal(&self, bank: &BankInfo, is_for_run: bool) -> ApiResult<bool> {
        if self.banks.view.bank.is_some() || !self.ingest.catalogue().has_tagged(&[&personal::bank_tag(&bank.id)]) {
            return Ok(false);
        }
        Ok(!is_for_run || (self.mailboxes.of_bank(&bank.id).is_none() && !self.banks.is_shared(bank)?))
    }

    fn find(&self, prefix: &str) -> Option<LessonId> {
        if prefix.len() < api::MIN_ID_PREFIX {
            return None;
        }
        self.ingest.catalogue().find(prefix).ok()
    }

    fn seen(&self, ids: &[LessonId]) -> ApiResult<BTreeMap<String, Seen>> {
        let mut seen = BTreeMap::new();
        for id in ids {
            seen.extend(self.ingest.catalogue().lesson(id)?.map(|lesson| (identity(&lesson), Seen::Injected)));
        }
        Ok(seen)
    }
}

/// What the requests at one point of a run have in common.
fn event_of(request: &ContextRequest, run: Option<&RunInfo>) -> String {
    let occasion = if request.action.is_some() { "step" } else { "task" };
    match run {
        Some(run) => format!("{} {} {occasion}", run.lease, run.steps),
        None => format!("upcoming {occasion}"),
    }
}

/// A run that declares its lessons has had them, even those that are stopped.
fn given_in(advice: &[AdviceSearch], is_declaration: bool) -> Vec<LessonInReply> {
    let mut given = Vec::new();
    for AdviceSearch { selection, .. } in advice {
        for candidate in &selection.injected {
            let searched_chars = selection.is_by_similarity.then(|| compact::size(candidate.lesson.fields()));
            given.push(LessonInReply { id: candidate.lesson.id(), searched_chars });
        }
        if is_declaration {
            given.extend(selection.stopped.iter().map(|it| LessonInReply::from(it.lesson.id())));
        }
    }
    given
}

/// The tags of a request's project in its environment, and for one outside production also those in production.
fn projects_of(request: &ContextRequest, run: Option<&RunInfo>, of_request: Environment) -> (Vec<String>, Vec<String>) {
    let environment = run.map_or(of_request, |run| Environment::of(&run.tags));
    let run_tags = run.map_or(&[][..], |run| &run.tags);
    let name = match (&request.project, environment.name()) {
        (Some(name), _) => name.clone(),
        (None, Some(_)) => project::main_name(run_tags),
        (None, None) => return (run_tags.projects().cloned().collect(), Vec::new()),
    };
    let name = environment::join(&name, environment.name());
    (project::tags(&name, &request.project_aliases), project::shared_tags(&name, &request.project_aliases))
}

/// If the caller says that the call `has_failed`, it need not look like a failure, and its action may be empty.
fn advise_on_call(advisor: &mut Advisor<'_>, action: &str, observation: &str, has_failed: bool) -> Vec<AdviceSearch> {
    let has_shell = is_local_work(action);
    // These callers report exit codes, so an error that a command prints from a file is only that file's text.
    let shows_file =
        has_shell && ToolKind::of_action(action) == ToolKind::Read && !StepStatus::of(observation).is_failure();
    let mut failure = None;
    if !action.is_empty() && !shows_file {
        failure = Some(Analysis::of(action, observation)).filter(|analysis| analysis.as_failure().is_some());
    }
    if has_failed && failure.is_none() && !is_refused_call(observation) {
        failure = Some(Analysis::of_output(observation));
    }
    let call = FinishedCall { action, observation, failure: failure.as_ref(), has_shell };
    advisor.advise(&Occasion { call: Some(call), files: Some(&|| touched::by_spelling(action)), ..Occasion::default() })
}

fn to_response(advice: Vec<AdviceSearch>) -> ContextResponse {
    let blocks: Vec<&str> = advice.iter().filter_map(|it| it.text.as_deref()).collect();
    let mut response = ContextResponse { text: blocks.join("\n"), ..ContextResponse::default() };
    for AdviceSearch { selection, omitted, .. } in advice {
        response.lessons.extend(selection.injected.iter().map(|it| it.lesson.id().to_string()));
        response.held.extend(selection.held_ids().map(|id| id.to_string()));
        response.omitted += omitted;
        response.needs.extend(selection.injected.iter().flat_map(|it| recall::needs(&it.lesson)));
        response.anchors.extend(selection.anchors());
        response.packages.extend(selection.unconfirmed_packages);
        response.note = response.note.or(selection.note);
    }
    response
}

fn parse_excluded(ids: &[String]) -> ApiResult<Vec<LessonId>> {
    let invalid = |text: &str| ApiError::bad_request(format!("'{}' in exclude is not a full lesson id", brief(text)));
    ids.iter().map(|text| text.parse().map_err(|_| invalid(text))).collect()
}

fn validate(request: &ContextRequest) -> ApiResult<()> {
    let is_task = request.candidates.is_none() && request.action.is_none() && !request.error;
    let problem = if is_task && request.query.trim().is_empty() {
        "the query is empty: give a task or an error".to_owned()
    } else if request.query.len() + request.action.as_ref().map_or(0, String::len) > api::MAX_RECALL_QUERY_BYTES {
        format!("the query exceeds {} bytes: send only its end", api::MAX_RECALL_QUERY_BYTES)
    } else if request.k.is_some_and(|k| !(1..=api::MAX_K).contains(&k)) {
        format!("k is 1 to {}", api::MAX_K)
    } else if request.budget.is_some_and(|budget| budget < compact::MIN_BUDGET) {
        format!("budget is at least {}", compact::MIN_BUDGET)
    } else if request.candidates.as_ref().is_some_and(|ids| ids.len() > api::MAX_K) {
        format!("give at most {} candidates", api::MAX_K)
    } else if request.exclude.len() > MAX_EXCLUDED {
        format!("exclude at most {MAX_EXCLUDED} lessons")
    } else if request.missing.len().max(request.uses.len()) > MAX_EXCLUDED {
        format!("name at most {MAX_EXCLUDED} missing files or used packages")
    } else {
        return Ok(());
    };
    Err(ApiError::bad_request(problem))
}
