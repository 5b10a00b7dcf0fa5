//! Decides what becomes of a run that has ended or was graded: a job now, a job later, or only a place in the evidence.

mod corrections;
mod feedback;
mod grades;
pub(crate) mod imported_case;
pub(crate) mod imports;
mod inquiries;
mod mistakes;
mod precedents;
mod tracks;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, Reflected, SourceId};
use folklore_mistakes::Mistakes;
use folklore_model_jobs::{InductionPlan, JobPlan, ReflectionKind};
use folklore_protocol::BankId;
use folklore_recall::TrialRun;
use folklore_run_log::CaseSource;
use parking_lot::Mutex;

pub(crate) use self::imported_case::ImportedCase;
use super::{
    case::{CapturedRun, without_secrets},
    complaints::WaitingReplies,
    evidence::{Evidence, EvidenceEntry, State, Urgency, shortened_prompt},
    input::JobInput,
    interest::is_worth_reflection,
    kept_corrections::KeptCorrections,
    ledger::{self, Ledger},
    modes,
    queue::{Queue, input_id},
    run_selection::RunSelection,
    sample::Sample,
    support,
};

pub struct Intake {
    pub(crate) ingest: Ingest,
    pub(crate) mistakes: Mistakes,
    pub(crate) queue: Arc<Queue>,
    /// Taken before [`Queue::updating`].
    pub(crate) evidence: Mutex<Evidence>,
    pub(crate) sample: Sample,
    pub(crate) replies: WaitingReplies,
    pub corrections: KeptCorrections,
    /// The configured model.
    pub(crate) author: Option<InductionPlan>,
}

/// What became of a case.
#[derive(Default)]
pub struct Taken {
    pub jobs: u64,
    /// Tells the sender that the model does not get all of the case's corrections.
    pub warning: Option<String>,
}

impl Intake {
    /// Does the work of [`Self::take`], once the case has its feedback.
    fn take_planned(&self, plan: &JobPlan, mut case: CapturedRun, trial: Option<&TrialRun<'_>>) -> ApiResult<Taken> {
        let Some((kind, model)) = &plan.reflection else { return Ok(Taken::default()) };
        if let Some(run) = trial {
            case.input.source.failed_routines = self.ingest.library().failed_routines(&run.key);
            case.input.source.has_stopped_script = self.ingest.library().ledger.has_stopped_script(&run.key);
        }
        let is_on_track = self.assign_live_track(&mut case)?;
        if is_on_track {
            if let Some(run) = trial.filter(|run| !run.given.is_empty()) {
                case.input.source.given = run.given.to_vec();
            }
            case.input.source.may_have_failed_fix = self.may_have_failed_fix(&case.input)?;
        } else {
            self.leave_complaints_to_person(&mut case)?;
        }
        let jobs = match kind {
            ReflectionKind::Correction => return self.queue_corrected(model, case),
            _ if is_on_track => self.queue_on_track(model, case)?,
            ReflectionKind::Guess => self.queue_graded(model, case, trial, plan.keeps_evidence)?,
            ReflectionKind::Selective => self.queue_graded(model, case, None, plan.keeps_evidence)?,
            ReflectionKind::Routine => self.queue_routine(model, case.input.source.bank, vec![case])?,
        };
        Ok(Taken { jobs, warning: None })
    }

    /// Durably queues what is new and not trivial in each conversation. Returns the number of jobs.
    pub fn queue_routine(&self, plan: &InductionPlan, bank: BankId, conversations: Vec<CapturedRun>) -> ApiResult<u64> {
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let mut jobs = Vec::new();
        let is_import = conversations.iter().any(|it| it.input.source.import_stamp_ms.is_some());
        for conversation in conversations {
            let key = ledger::covered(&bank, &conversation.identity);
            let before = ledger.get(&key);
            let inputs = new_parts(&ledger, plan, &conversation);
            if inputs.is_empty() {
                continue;
            }
            support::note_reading(&mut ledger, &conversation);
            let source = &conversation.input.source;
            match source.import_stamp_ms {
                Some(stamp_ms) => self.queue.import_history().note(stamp_ms, &Reflected::Ledger { key, before })?,
                None => ledger.set(&ledger::followed(&bank, &source.session), 1),
            }
            ledger.set(&key, conversation.steps.max(1) as u64);
            for input in inputs {
                let id = input_id(plan, &conversation.identity, &input);
                jobs.push(self.queue.save_input(plan, id, &input)?);
            }
        }
        let count = jobs.len() as u64;
        if count == 0 {
            Ok(0)
        } else if is_import {
            self.queue.queue_jobs(bank, jobs, ledger.into_settings()).map(|()| count)
        } else {
            self.queue.queue_run_jobs(bank, jobs, ledger.into_settings())
        }
    }

    /// The inputs that [`Self::queue_routine`] would queue.
    pub fn pending(&self, plan: &InductionPlan, conversation: &CapturedRun) -> Vec<JobInput> {
        new_parts(&Ledger::new(self.ingest.store()), plan, conversation)
    }

    /// Adds a run to the evidence. Only the configured model's runs wait, because a release knows no other model.
    fn keep(
        &self,
        evidence: &mut Evidence,
        plan: &InductionPlan,
        run: &mut CapturedRun,
        mut urgency: Urgency,
        ledger: &mut Ledger<'_>,
    ) -> ApiResult<State> {
        let source = &mut run.input.source;
        source.model = self.other_model(plan);
        let cannot_wait = source.model.is_some() || source.import_stamp_ms.is_some() || source.may_have_failed_fix;
        if urgency == Urgency::Paced && cannot_wait {
            urgency = Urgency::Now;
        }
        let strictness = self.ingest.library().strictness(&source.bank);
        let mode = self.mode_of(source);
        let keeps_prompt = mode.keeps_all_runs() && self.author.is_some() && self.queue.induction.has_wide_window();
        let prompt = if keeps_prompt { run.setup.prompt() } else { None };
        let prompt = prompt.map(|it| without_secrets(&shortened_prompt(it), strictness));
        evidence.add(run, prompt, urgency, &|run, before| mode.hold_ms(run, before), ledger)
    }

    fn mode_of(&self, source: &CaseSource) -> &'static dyn RunSelection {
        modes::of_run(&self.queue.induction, source).runs
    }

    /// The name of a plan's model, unless it is the configured one.
    fn other_model(&self, plan: &InductionPlan) -> Option<String> {
        let is_configured = self.author.as_ref().is_some_and(|author| author.target == plan.target);
        (!is_configured).then(|| format!("{} {}", plan.target.url, plan.target.name()))
    }

    /// The number of tasks whose runs are held.
    pub fn held_tasks(&self) -> u64 {
        let evidence = self.evidence.lock();
        BTreeSet::from_iter(evidence.live_entries().filter(|it| it.state.held_until().is_some()).map(|it| &it.task))
            .len() as u64
    }

    /// The number of users' replies that wait to be searched for complaints, and have no job yet.
    pub fn held_replies(&self) -> u64 {
        self.replies.reply_count()
    }

    pub fn has_evidence(&self) -> bool {
        self.evidence.lock().entries().next().is_some()
    }

    pub fn is_held(&self, ids: &[SourceId]) -> bool {
        self.evidence.lock().live_entries().any(|it| it.state.held_until().is_some() && ids.contains(&it.id))
    }

    /// The time until [`Self::release_due`] may have work. Never blocks.
    pub fn next_release(&self) -> Option<Duration> {
        self.author.as_ref()?;
        let Some(evidence) = self.evidence.try_lock() else { return Some(Duration::ZERO) };
        let of_runs = evidence.live_entries().filter_map(|it| it.state.held_until());
        let due_ms = of_runs.chain(self.replies.next_due_ms()).min()?;
        Some(Duration::from_millis(due_ms.saturating_sub(self.ingest.now_ms())))
    }

    /// Queues the held runs and replies that have waited long enough.
    pub fn release_due(&self) -> ApiResult<()> {
        let now_ms = self.ingest.now_ms();
        let replies = self.replies.release(now_ms);
        let is_due = |it: &EvidenceEntry| it.state.held_until().is_some_and(|until_ms| until_ms <= now_ms);
        self.release(&mut self.evidence.lock(), is_due).and(replies)
    }

    /// Queues all held runs and replies, for a caller who knows that no further one comes.
    pub fn release_all(&self) -> ApiResult<()> {
        let replies = self.replies.release(u64::MAX);
        self.release(&mut self.evidence.lock(), |_| true).and(replies)
    }

    /// Without a model, the runs stay held until the daemon starts with one again.
    pub(crate) fn release(&self, evidence: &mut Evidence, is_due: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<()> {
        let Some(plan) = &self.author else { return Ok(()) };
        evidence.release(is_due, |run, key, reference| {
            let _updating = self.queue.updating.lock();
            let mut ledger = Ledger::new(self.ingest.store());
            ledger.set(&key, State::Queued.encode());
            self.queue.submit(plan, &run, Some(reference), ledger).map(drop)
        })
    }
}

/// A trivial remainder stays uncovered, and is part of the input if the conversation goes on.
fn new_parts(ledger: &Ledger<'_>, plan: &InductionPlan, conversation: &CapturedRun) -> Vec<JobInput> {
    let input = &conversation.input;
    let source = &input.source;
    if let Some(correction) = &input.grade.correction {
        let is_new = ledger.get(&ledger::corrected(&source.bank, &conversation.identity))
            != corrections::fingerprint(correction);
        return if is_new { vec![input.clone()] } else { Vec::new() };
    }
    let covered = ledger.get(&ledger::covered(&source.bank, &conversation.identity)) as usize;
    let is_followed =
        source.import_stamp_ms.is_some() && ledger.get(&ledger::followed(&source.bank, &source.session)) != 0;
    if is_followed || covered >= conversation.steps.max(1) {
        return Vec::new();
    }
    let mut new = input.for_part(input.transcript.clone().after(covered));
    if !input.learns_from_grade() && !is_worth_reflection(source, &new.transcript) {
        return Vec::new();
    }
    // All of a caller's data is needed to keep it out of the lessons.
    if !source.serves_callers {
        new.shorten_outputs();
    }
    new.transcript.parts(plan.prompt_bytes).into_iter().map(|part| new.for_part(part)).collect()
}
