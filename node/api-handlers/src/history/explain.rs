//! Follows a run or a conversation from its outcome through its model jobs to its lessons, for `why` and `doctor`.

use std::collections::BTreeSet;

use folklore_api::{
    self as api, ApiError, ApiResult, Check, JobState, LOCAL_BANK, LessonInBank, RunReport, RunSummary, short_id,
};
use folklore_banks::{archive, local_bank};
use folklore_event_handlers::{Conversations, gateway_run_name};
use folklore_events::Origin;
use folklore_fixes::tags::Tags;
use folklore_formats::brief;
use folklore_ingest::SourceId;
use folklore_privacy::redacted;
use folklore_protocol::{LessonId, Outcome, RunDigest, results::Arm};
use folklore_recall::{
    Audience, TrialRun,
    wording::{bank_argument, is_plain_argument},
};
use folklore_run_log::{file_id as open_file_of, shown_id};
use folklore_store::{
    run::{Run, digest_hex},
    storage::{bank::BankInfo, runs::log::RunInfo},
};
use folklore_workspace::project;
use folklore_writer::{FeedbackOn, add_current_grade, imported_conversation};

use super::History;
use crate::{briefings::main_tag, runs::to_summary};

/// The characters of an id that a command is given.
const ID_PREFIX_CHARS: usize = 12;

/// A run of an agent that has no user to ask.
enum FleetRun {
    Gateway(Box<RunSummary>),
    Recorded(Box<RunInfo>),
}

impl History {
    pub fn why(&self, conversations: &Conversations, request: &api::WhyRequest) -> ApiResult<api::WhyResponse> {
        let mut response = self.find_report(conversations, request)?;
        if let Some(run) = &mut response.run {
            run.price = run.cost.as_ref().and_then(|cost| self.finder.ingest.usage().price_of(cost));
        }
        Ok(response)
    }

    fn find_report(&self, conversations: &Conversations, request: &api::WhyRequest) -> ApiResult<api::WhyResponse> {
        let mut response = api::WhyResponse::default();
        let mut id = None;
        if let Some(name) = &request.conversation {
            let named = self.resolve(conversations, name)?;
            if let Some(info) = named.recorded
                && named.conversation.as_ref().is_none_or(|it| it.began_ms <= info.began_ms)
            {
                response.run = Some(self.report_recorded(conversations, info)?);
                return Ok(response);
            }
            id = named.conversation.map(|it| it.id());
        }
        let found = conversations.explainer.why(request, id.as_deref(), self.banks.view.bank)?;
        if let Some(conversation) = found {
            response.run = self.report_conversation(conversations, &conversation.id)?;
            response.conversation = Some(conversation);
        } else if let Some(name) = &request.conversation {
            let missing =
                || ApiError::not_found("no run or conversation has this name: 'folklore runs --all' lists them");
            response.case = self.find_case(name)?;
            if response.case.is_none() {
                let key = self.find_digest(name)?.ok_or_else(missing)?;
                response.run = Some(self.report_stored(conversations, key)?);
            }
        } else {
            response.latest_run = self.latest_fleet_run(conversations)?.map(|run| match run {
                FleetRun::Gateway(summary) => summary.id,
                FleetRun::Recorded(info) => info.id.to_string(),
            });
        }
        Ok(response)
    }

    /// The row of `doctor` about the latest run of the gateway, or of `begin` and `end`.
    pub fn check_last_run(&self, conversations: &Conversations) -> Option<Check> {
        const NAME: &str = "last run";
        let report = self.latest_fleet_run(conversations).and_then(|run| match run {
            Some(FleetRun::Gateway(summary)) => self.report_conversation(conversations, &summary.id),
            Some(FleetRun::Recorded(info)) => self.report_recorded(conversations, *info).map(Some),
            None => Ok(None),
        });
        let mut run = match report {
            Ok(run) => run?,
            // Other checks judge the storage.
            Err(error) => return Some(Check::new(NAME, true, format!("warning: it cannot be read: {error}"))),
        };
        // Users paste the output of `doctor` into bug reports, and a run's name may be personal data.
        if redacted(&run.name) != run.name {
            run.name.clone_from(&run.summary.id);
        }
        let is_blocked = run.queue_error.is_some() && run.jobs.iter().any(|job| job.state == JobState::Waiting);
        let mut parts = vec![outcome_text(&run), job_text(&run), lesson_text(&run)];
        parts.extend(self.unshared_warning(&run));
        let name = if is_plain_argument(&run.name) { &run.name } else { &run.summary.id };
        let detail = format!("{}. See 'folklore why {name}'", parts.join("; "));
        // Elsewhere, a model that is away is a fault only once its jobs have waited for hours.
        let has_gateway = self.banks.home.config().gateway.is_set_up();
        Some(Check::new(NAME, !(has_gateway && is_blocked), detail))
    }

    fn unshared_warning(&self, run: &RunReport) -> Option<String> {
        let default = self.banks.resolve(None).ok().filter(|_| run.bank.is_none())?;
        self.banks.is_shared(&default).ok()?.then(|| {
            let bank = self.selector_of(&default);
            format!(
                "warning: its lessons stay on this machine. To share later ones, start the gateway with --bank {bank}"
            )
        })
    }

    /// The runs of `begin` and `end` that this node has recorded itself.
    fn recorded(&self) -> impl Iterator<Item = RunInfo> {
        self.banks.view.runs(&self.banks.store).into_iter().filter(|run| run.copy_of.is_none() && !run.is_state())
    }

    fn latest_fleet_run(&self, conversations: &Conversations) -> ApiResult<Option<FleetRun>> {
        let gateway = conversations.listing.latest_of_gateway(self.banks.view.bank)?;
        let gateway_ms = gateway.as_ref().map_or(0, |run| run.touched.0);
        Ok(match self.recorded().max_by_key(|run| run.touched_ms) {
            Some(info) if info.touched_ms > gateway_ms => Some(FleetRun::Recorded(Box::new(info))),
            _ => gateway.map(Box::new).map(FleetRun::Gateway),
        })
    }

    /// `None` if the conversation has expired meanwhile.
    fn report_conversation(&self, conversations: &Conversations, id: &str) -> ApiResult<Option<RunReport>> {
        let Some((summary, shown)) = conversations.listing.get(id, self.banks.view.bank)? else { return Ok(None) };
        let Some((origin, run)) = conversations.as_run(id)? else { return Ok(None) };
        let bank = self.shareable_bank(&summary);
        let bank_id = summary.bank.parse().map_err(|_| ApiError::failed("the conversation's bank has no valid id"))?;
        let given_precedents = self.given_precedents(&shown.given_precedents, true)?;
        let mut no_precedents = None;
        if given_precedents.is_empty() && origin.unattended {
            no_precedents = self.why_no_precedents(bank_id, &run.tags, summary.control);
        }
        let stored = conversations.stored_runs(&bank_id, run);
        let mut lessons = self.lessons_of(&summary, None)?.taught;
        lessons.extend(self.fixes_seen_in(&origin));
        let name = gateway_run_name(&summary).unwrap_or(shown_id(id)).to_owned();
        let teach = origin.unattended.then(|| self.teach_command(bank.as_ref(), &origin.project));
        let report = self.report(conversations, summary, &[id.to_owned(), origin.session.clone()], &stored, lessons)?;
        let given_examples = shown.given_examples.iter().map(|id| conversations.explainer.lesson_name(id)).collect();
        let cost = shown.meter.cost();
        Ok(Some(RunReport { name, cost, teach, given_examples, given_precedents, no_precedents, ..report }))
    }

    fn report_recorded(&self, conversations: &Conversations, info: RunInfo) -> ApiResult<RunReport> {
        let arms = self.finder.ingest.library().ledger.arms(&TrialRun::of(&info).key);
        let mut given = BTreeSet::from_iter(info.given.iter().copied());
        let mut withheld = Vec::new();
        for ((_, lesson), arm) in arms {
            if arm == Arm::Withheld {
                withheld.push(lesson);
            } else {
                given.insert(lesson);
            }
        }
        let key = info.ended.map(|ended| ended.digest).filter(|key| self.banks.store.run_outcome(key).is_some());
        let id = info.id.to_string();
        let row = self.finder.ingest.usage().ended.find(|row| row.id == id);
        let cost = self.runs.measured(&info)?.map(|it| it.cost).or_else(|| row.as_ref()?.cost.clone());
        let examples = match row {
            Some(row) => row.given_examples.to_vec(),
            None => self.runs.given_examples(&info)?,
        };
        let given_examples = examples.iter().map(|id| conversations.explainer.lesson_name(id)).collect();
        let mut summary = to_summary(info.clone());
        let mut names = vec![summary.name.clone()];
        let mut stored = Vec::new();
        if let Some(key) = key {
            let (run, _) = archive::load(&self.banks.store, &key)?;
            // Only the archive has a finished run's task, and the outcome that a later correction gave it.
            summary.task = brief(&redacted(&self.finder.ingest.library().task_in(&run.task, &run.tags)));
            summary.outcome = Some(run.outcome.status.into());
            names.push(imported_conversation(&run, &digest_hex(&run.digest())));
            // The ledger has only recent runs.
            given.extend(run.injected.iter().filter_map(|id| id.parse::<LessonId>().ok()));
            stored.push((key, run));
        }
        // The ledger lacks the stopped lessons of a run outside trials, such as a new agent's first.
        let (task, tags, steps) = match stored.first() {
            Some((_, run)) => (&run.task, &run.tags, run.steps.as_slice()),
            None => (&info.task, &info.tags, &[][..]),
        };
        let given_precedents = self.precedents_of_recorded(&info, true)?;
        let no_precedents =
            if given_precedents.is_empty() { self.why_no_precedents(info.bank, tags, false) } else { None };
        let projects = tags.projects().cloned().collect();
        let shared_projects = project::shared_tags(&project::main_name(tags), &[]);
        let audience = Audience { projects, shared_projects, ..Audience::new(Some(info.bank), api::OtherBanks::None) };
        let listed = given.iter().chain(&withheld).copied().collect();
        let set_aside = conversations.explainer.stopped_for_run(audience, task, steps, listed);
        let given = self.in_banks(conversations, given, &summary.bank);
        let withheld = self.in_banks(conversations, withheld, &summary.bank);
        let report = self.report(conversations, summary, &names, &stored, BTreeSet::new())?;
        Ok(RunReport { cost, given, withheld, set_aside, given_examples, given_precedents, no_precedents, ..report })
    }

    /// A run that is known only by its digest, such as an imported one.
    fn report_stored(&self, conversations: &Conversations, key: RunDigest) -> ApiResult<RunReport> {
        let (mut summary, run) = self.archived(key)?;
        let usage = self.finder.ingest.usage();
        let row = usage.ended.find(|row| row.digest == Some(key));
        summary.control = row.as_ref().is_some_and(|row| row.is_control);
        let cost = usage.turns.finished(&key).map(|it| it.cost).or_else(|| row?.cost.clone());
        let given = run.injected.iter().filter_map(|id| id.parse().ok());
        let given = self.in_banks(conversations, given, &summary.bank);
        let names = [imported_conversation(&run, &digest_hex(&run.digest()))];
        let report = self.report(conversations, summary, &names, &[(key, run)], BTreeSet::new())?;
        Ok(RunReport { cost, given, ..report })
    }

    /// Reflection and the rules know the run under `names`, and induction as the `stored` runs. `lessons` are known to come from it.
    fn report(
        &self,
        conversations: &Conversations,
        mut summary: RunSummary,
        names: &[String],
        stored: &[(RunDigest, Run)],
        mut lessons: BTreeSet<LessonId>,
    ) -> ApiResult<RunReport> {
        self.name_agent(&mut summary);
        let mut sources: Vec<SourceId> = names.iter().map(|name| SourceId::conversation(name)).collect();
        for (key, run) in stored {
            sources.push(SourceId::Run(*key));
            lessons.extend(self.lessons_of(&summary, Some((*key, run)))?.taught);
        }
        let lesson_writer = names.iter().flat_map(|name| self.lesson_writer.queue.jobs_of(name));
        let lesson_writer: Vec<String> = lesson_writer.map(|id| id.to_string()).collect();
        let digests: Vec<String> = stored.iter().map(|(key, _)| digest_hex(key)).collect();
        let api::JobsResponse { mut jobs, error, .. } = self.jobs.list();
        jobs.retain(|job| lesson_writer.contains(&job.id) || job.runs.iter().any(|run| digests.contains(run)));
        let waiting = self.finder.ingest.waiting().all()?;
        let waiting = waiting.iter().filter(|lesson| lesson.supporters().any(|source| sources.contains(source)));
        let left_out = summary.bank.parse().map(|bank| self.finder.ingest.left_out().reasons(&bank, &sources));
        let left_out = left_out.unwrap_or_default();
        let examples = stored.iter().flat_map(|(key, _)| self.finder.ingest.examples().of_run(key).examples);
        let feedback = self.reported_feedback(&summary, stored)?;
        Ok(RunReport {
            name: summary.name.clone(),
            bank: self.shareable_bank(&summary).as_ref().map(Into::into),
            model: self.lesson_writer.correction_plan().map(|plan| plan.target.describe()),
            samples_passes: self.lesson_writer.models().samples(),
            awaits_runs: self.lesson_writer.intake.is_held(&sources),
            was_read: self.lesson_writer.has_read(&sources),
            feedback,
            queue_error: error.filter(|_| !jobs.is_empty()),
            jobs,
            given: Vec::new(),
            withheld: Vec::new(),
            set_aside: Vec::new(),
            learned: self.in_banks(conversations, lessons, &summary.bank),
            given_examples: Vec::new(),
            given_precedents: Vec::new(),
            no_precedents: None,
            examples: examples.map(|id| conversations.explainer.lesson_name(&id)).collect(),
            waiting_lessons: waiting.count(),
            left_out: left_out.into_iter().map(|reason| reason.explanation().to_owned()).collect(),
            teach: None,
            cost: None,
            price: None,
            summary,
        })
    }

    fn reported_feedback(&self, summary: &RunSummary, stored: &[(RunDigest, Run)]) -> ApiResult<Vec<api::Feedback>> {
        let recorded = self.recorded().find(|info| info.id.to_string() == summary.id);
        let file = recorded.map_or_else(|| summary.id.clone(), |info| open_file_of(&info));
        let mut feedback = self.lesson_writer.feedback(FeedbackOn::Logged(&file))?;
        let mut reason = String::new();
        if let Some((_, run)) = stored.last()
            && let Ok(bank) = summary.bank.parse()
        {
            feedback.extend(self.lesson_writer.feedback(FeedbackOn::Finished(bank, run))?);
            reason = redacted(run.outcome.reason.as_deref().unwrap_or_default());
        }
        add_current_grade(&mut feedback, summary.outcome.unwrap_or(Outcome::Unknown), &reason, summary.touched);
        Ok(feedback)
    }

    /// The fixes that the rules found in a conversation. They cite its steps at that moment, which are not stored.
    fn fixes_seen_in(&self, origin: &Origin) -> Vec<LessonId> {
        let sightings = &self.finder.ingest.library().sightings;
        let project = main_tag(origin);
        let ranked = sightings.most_seen(&project).into_iter().map(|(lesson, _)| lesson);
        ranked.filter(|lesson| sightings.was_seen_in(&project, lesson, &origin.session)).collect()
    }

    /// Each lesson with the bank `preferred`, or else with another that has it.
    fn in_banks(
        &self,
        conversations: &Conversations,
        lessons: impl IntoIterator<Item = LessonId>,
        preferred: &str,
    ) -> Vec<LessonInBank> {
        let in_bank = |id: LessonId| {
            let bank = self.banks.of_lesson(&id, Some(preferred)).or_else(|_| self.banks.of_lesson(&id, None)).ok()?;
            Some(LessonInBank { lesson: conversations.explainer.lesson_name(&id), bank: bank.id.to_string() })
        };
        lessons.into_iter().filter_map(in_bank).collect()
    }

    /// `None` for the bank that never leaves this node.
    fn shareable_bank(&self, run: &RunSummary) -> Option<BankInfo> {
        self.banks.resolve(Some(&run.bank)).ok().filter(|bank| !local_bank::is_local(bank))
    }

    /// Without both options, a rule would go to the project of the user's shell.
    fn teach_command(&self, bank: Option<&BankInfo>, project: &str) -> String {
        let bank = bank.map_or_else(|| LOCAL_BANK.to_owned(), |bank| self.selector_of(bank));
        // A caller's header names the project, and the command is pasted into a shell.
        let project = if is_plain_argument(project) { project } else { "PROJECT" };
        format!("folklore teach --bank {bank} --project {project} TEXT")
    }

    /// The bank's name, or the start of its id if that name would not select it.
    fn selector_of(&self, bank: &BankInfo) -> String {
        let name = bank_argument(bank);
        if self.banks.resolve(Some(name)).is_ok_and(|found| found.id == bank.id) {
            return name.to_owned();
        }
        bank.id.to_string().chars().take(ID_PREFIX_CHARS).collect()
    }
}

fn outcome_text(run: &RunReport) -> String {
    let name = brief(&run.name);
    match run.summary.outcome {
        None => format!("{name} has not ended"),
        Some(Outcome::Unknown) => format!("{name} ended without an outcome"),
        Some(outcome) => format!("{name} ended with outcome {outcome}"),
    }
}

fn job_text(run: &RunReport) -> String {
    let failed = run.jobs.iter().find(|job| job.state == JobState::Failed);
    match (failed, &run.queue_error) {
        (Some(job), _) => format!("its model job has failed: {}", job.reason.as_deref().unwrap_or_default()),
        (None, Some(error)) => format!("its model job is queued: {error}"),
        (None, None) if !run.jobs.is_empty() => "its model job is queued or running".to_owned(),
        (None, None) if run.awaits_runs => "the model will read it with further runs".to_owned(),
        (None, None) if run.model.is_some() => "no model job is queued".to_owned(),
        (None, None) => "the daemon has no model".to_owned(),
    }
}

fn lesson_text(run: &RunReport) -> String {
    match &run.learned[..] {
        [] if run.waiting_lessons > 0 => "its lesson is pending in 'folklore review'".to_owned(),
        [] if !run.left_out.is_empty() => "its lesson was left out".to_owned(),
        [] => "no lesson".to_owned(),
        [only] => format!("lesson {}", short_id(&only.lesson.id)),
        several => format!("{} lessons", several.len()),
    }
}
