//! Takes in the cases of an import in bulk, and has the writer read them in a few calls once all have arrived.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{ApiResult, HeldOutCases, PromptView};
use folklore_ingest::SourceId;
use folklore_model_jobs::{FEEDBACK_SUFFIX, InductionPlan, PromptBudget};
use folklore_run_log::{CaseSource, HeldOut, Inquiry, RunCorrections, RunTools};

use super::{ImportedCase, Intake, corrections, grades::grade_of, precedents::Listings};
use crate::{
    LessonWriter,
    case::{CapturedRun, without_secrets},
    evidence::{AgentKey, CaseFile, Evidence, FixedText, Habit, ImportedEntry, NewCase, RunCounts, agent_key},
    held_out,
    input::JobInput,
    ledger::{self, Ledger},
    queue::input_id,
    reading_plan,
    reflection::prompt_view,
    support,
};

/// What an estimate adds to each call but the first, for the rules that the earlier ones have written.
const RULES_TOKENS: u64 = 2_000;
/// About what the instructions, the system prompt and the rules take of a context.
const TOKENS_BESIDE_CASES: u64 = 4_000;
/// For rows with many digits and marks.
const BYTES_PER_TOKEN: u64 = 2;
/// The prompts of an agent that an estimate renders. Further ones count as their mean.
const MAX_MEASURED_CALLS: usize = 8;

/// What became of some imported cases.
#[derive(Default)]
pub struct Added {
    pub new: u64,
    /// They were kept already, with other contents.
    pub replaced: u64,
    /// They were kept already.
    pub known: u64,
    /// The runs that have been taken in before. A new grade of one may undo what it has taught, so each goes the way of
    /// a live grade.
    pub seen_runs: Vec<CapturedRun>,
}

/// What the writer gets of an import.
#[derive(Default)]
pub struct Reading {
    /// The cases that no earlier import has offered to the writer.
    pub unread: usize,
    /// The import's other cases.
    pub offered_before: usize,
    /// The unread cases that it reads.
    pub chosen: usize,
    pub calls: u64,
    /// The unread cases that are kept from it, to test its rules on.
    pub held_out: usize,
    /// The further calls for those tests: one for each agent, unless the import leaves it without a rule.
    pub test_calls: u64,
    /// An estimate for the prompts of all calls.
    pub tokens: u64,
    /// Only in a dry run.
    pub first_prompt: Option<PromptView>,
    /// The cases that were deleted for the limit of the evidence.
    pub dropped: usize,
}

/// One import in progress.
pub struct CaseImport<'a> {
    lesson_writer: &'a LessonWriter,
    plan: Option<InductionPlan>,
    stamp_ms: u64,
    /// In a dry run, the files that would have been written.
    previewed: Option<Vec<CaseFile>>,
    /// The import's cases that the evidence has.
    ids: BTreeSet<SourceId>,
    /// The number of its cases so far.
    position: u64,
}

impl<'a> CaseImport<'a> {
    /// Without a `plan`, the cases are only kept.
    pub fn new(lesson_writer: &'a LessonWriter, plan: Option<InductionPlan>, stamp_ms: u64, dry_run: bool) -> Self {
        Self { lesson_writer, plan, stamp_ms, previewed: dry_run.then(Vec::new), ids: BTreeSet::new(), position: 0 }
    }

    pub fn has_model(&self) -> bool {
        self.plan.is_some()
    }

    /// Durably keeps the cases that are new or changed. `before_writing` must list the import for an undo.
    pub fn add(
        &mut self,
        cases: Vec<ImportedCase>,
        before_writing: impl FnOnce() -> ApiResult<()>,
    ) -> ApiResult<Added> {
        let intake = &*self.lesson_writer.intake;
        let listings = Listings::of(&cases);
        let mut cases = self.prepare(cases);
        let mut evidence = intake.evidence.lock();
        let mut kept = evidence.imported.among(&cases);
        let mut has_lookalikes = false;
        for case in &mut cases {
            if kept.get(&case.kept.entry.id).is_some_and(|(_, earlier)| case.is_lookalike_of(earlier)) {
                case.set_apart();
                has_lookalikes = true;
            }
        }
        if has_lookalikes {
            kept = evidence.imported.among(&cases);
        }
        let mut for_precedents = Vec::new();
        if self.previewed.is_none() {
            for_precedents = intake.imported_precedents(&cases, &listings, self.stamp_ms, self.position);
            self.position += cases.len() as u64;
        }
        let mut added = Added::default();
        let mut new = Vec::new();
        let mut replaced = BTreeSet::new();
        let mut first_graded = Vec::new();
        for case in cases {
            let earlier = kept.get(&case.kept.entry.id);
            let is_run = case.case.input.source.run.is_some();
            let is_seen = is_run && intake.has_seen(&case.case);
            let is_known = earlier.is_some_and(|(file, earlier)| case.repeats(file, earlier, self.plan.is_some()));
            // A dry run has its own copy of a changed case.
            if is_known || is_seen || self.previewed.is_none() {
                self.ids.insert(case.kept.entry.id);
            }
            if is_seen {
                added.seen_runs.push(case.case);
                continue;
            }
            if is_run {
                first_graded.push(case.case.clone());
            }
            if is_known {
                added.known += 1;
                continue;
            }
            if earlier.is_some() {
                added.replaced += 1;
                replaced.insert(case.kept.entry.id);
            } else {
                added.new += 1;
            }
            new.push(case);
        }
        if let Some(previewed) = &mut self.previewed {
            let first_ms = evidence.next_graded_ms() + previewed.iter().map(|it| it.cases.len() as u64).sum::<u64>();
            let drafts = CaseFile::drafts(&evidence.imported.dir, new, first_ms);
            previewed.extend(drafts.into_iter().map(|(file, cases)| file.hold(cases)));
        } else if !new.is_empty() || !first_graded.is_empty() || !for_precedents.is_empty() {
            before_writing()?;
            evidence.add_imported(new, &replaced)?;
            intake.note_first_grades(&first_graded, self.stamp_ms)?;
            drop(evidence);
            intake.ingest.library().precedents.keep(for_precedents)?;
        }
        Ok(added)
    }

    /// Durably keeps some runs' cases only for precedents. A later import with a model can still read them all.
    pub fn add_precedents(
        &mut self,
        cases: Vec<ImportedCase>,
        before_writing: impl FnOnce() -> ApiResult<()>,
    ) -> ApiResult<()> {
        let intake = &*self.lesson_writer.intake;
        let listings = Listings::of(&cases);
        let cases = self.prepare(cases);
        let new = intake.imported_precedents(&cases, &listings, self.stamp_ms, self.position);
        self.position += cases.len() as u64;
        if !new.is_empty() {
            before_writing()?;
            intake.ingest.library().precedents.keep(new)?;
        }
        Ok(())
    }

    /// A file may have a run twice, and the later grade counts.
    fn prepare(&self, cases: Vec<ImportedCase>) -> Vec<NewCase> {
        let intake = &*self.lesson_writer.intake;
        let last = BTreeMap::from_iter(cases.iter().enumerate().map(|(at, it)| (it.case.input.source.id(), at)));
        let last = BTreeSet::from_iter(last.into_values());
        let mut cases =
            Vec::from_iter(cases.into_iter().enumerate().filter(|(at, _)| last.contains(at)).map(|it| it.1));
        let instructions = intake.fixed_texts(&cases);
        let habits = if self.plan.is_some() { intake.habits(&cases) } else { BTreeMap::new() };
        for ImportedCase { case, tools, .. } in &mut cases {
            if let Some(habit) = habits.get(&agent_key(&case.input.source)) {
                intake.assign_track(case, *habit, || RunTools::clone(tools));
            }
            case.input.source.model = self.plan.as_ref().and_then(|plan| intake.other_model(plan));
            case.input.source.replaces_induction = true;
        }
        let with_instructions = |ImportedCase { case, .. }: ImportedCase| {
            let fixed = instructions.get(&case.input.source.work).cloned().unwrap_or_default();
            (case, fixed)
        };
        NewCase::of_all(cases.into_iter().map(with_instructions).collect())
    }

    /// Durably queues the calls about the import's unread cases. Those of an interrupted import are among them.
    pub fn finish(self, before_writing: impl FnOnce() -> ApiResult<()>) -> ApiResult<Reading> {
        let intake = &*self.lesson_writer.intake;
        intake.ingest.library().precedents.refresh();
        let mut evidence = intake.evidence.lock();
        let mut reading = Reading::default();
        if self.previewed.is_none() && !self.ids.is_empty() {
            reading.dropped = evidence.imported.limit()?;
        }
        let ledger = Ledger::new(intake.ingest.store());
        let mut by_agent = BTreeMap::new();
        let mut marks = Vec::new();
        for file in &evidence.imported.files {
            let cases = Vec::from_iter(file.cases.iter().filter(|case| self.ids.contains(&case.entry.id)));
            let whole = ledger::offered(&file.path);
            let is_whole = cases.len() == file.cases.len();
            let mark =
                if is_whole { whole } else { ledger::offered_part(&file.path, cases.iter().map(|it| it.entry.id)) };
            if ledger.get(&whole) != 0 || ledger.get(&mark) != 0 {
                reading.offered_before += cases.len();
            } else if !cases.is_empty() {
                by_agent.entry(agent_key(&file.agent)).or_insert((&file.agent, Vec::new())).1.extend(cases);
                marks.push(mark);
            }
        }
        for file in self.previewed.iter().flatten() {
            by_agent.entry(agent_key(&file.agent)).or_insert((&file.agent, Vec::new())).1.extend(&file.cases);
        }
        reading.unread = by_agent.values().map(|(_, cases)| cases.len()).sum();
        let Some(plan) = &self.plan else { return Ok(reading) };

        let mut inputs = Vec::new();
        for (agent, cases) in by_agent.into_values() {
            inputs.extend(self.plan_calls(plan, &evidence, agent, cases, &mut reading)?);
        }
        if self.previewed.is_none() && !inputs.is_empty() {
            before_writing()?;
            self.note_held_out(&inputs)?;
            let with_feedback = evidence.imported.entries().filter(|it| it.has_feedback).map(|it| it.id).collect();
            self.queue(plan, &inputs, &marks, &with_feedback)?;
        }
        Ok(reading)
    }

    /// The inputs of the calls about one agent's cases. Adds their number and cost to `reading`.
    fn plan_calls(
        &self,
        plan: &InductionPlan,
        evidence: &Evidence,
        agent: &CaseSource,
        mut cases: Vec<&ImportedEntry>,
        reading: &mut Reading,
    ) -> ApiResult<Vec<JobInput>> {
        cases.sort_unstable_by_key(|case| case.entry.order());
        let total = cases.len();
        let mode = self.lesson_writer.intake.mode_of(agent);
        let own_plan = mode.plan_import(&Vec::from_iter(cases.iter().map(|case| &case.entry)));
        let held_out = if own_plan.is_some() { None } else { self.hold_out(plan, agent, &mut cases, reading)? };
        let candidates = Vec::from_iter(cases.iter().map(|case| case.candidate));
        let is_dated = candidates.iter().any(|it| it.is_dated);
        let mut inputs = Vec::new();
        let mut measured = Vec::new();
        for call in own_plan.unwrap_or_else(|| reading_plan::plan(&candidates, self.room(plan))) {
            let entries = Vec::from_iter(call.iter().map(|at| &cases[*at].entry));
            let runs = entries.iter().map(|it| it.id).collect();
            let inquiry = Inquiry::History { runs, total, is_dated, held_out: held_out.clone() };
            let input = self.input_of_call(agent, inquiry, entries[0].id);
            reading.chosen += entries.len();
            if measured.len() < MAX_MEASURED_CALLS {
                let mut filled = input.clone();
                mode.fill_from_import(evidence, &mut filled, entries)?;
                if let Some((prompt, _)) =
                    self.lesson_writer.preview(filled).fit(PromptBudget::of_bytes(plan.prompt_bytes))
                {
                    measured.push(prompt.tokens());
                    if self.previewed.is_some() && reading.first_prompt.is_none() {
                        reading.first_prompt = Some(prompt_view(&prompt, plan));
                    }
                }
            }
            inputs.push(input);
        }
        let calls = inputs.len() as u64;
        reading.calls += calls;
        reading.tokens += measured.iter().sum::<u64>() * calls / measured.len().max(1) as u64;
        reading.tokens += calls.saturating_sub(1) * RULES_TOKENS;
        Ok(inputs)
    }

    /// Takes out the cases on which the rules will be tested, and adds that call to `reading`.
    fn hold_out(
        &self,
        plan: &InductionPlan,
        agent: &CaseSource,
        cases: &mut Vec<&ImportedEntry>,
        reading: &mut Reading,
    ) -> ApiResult<Option<HeldOut>> {
        let candidates = Vec::from_iter(cases.iter().map(|case| case.candidate));
        let testable = (0..cases.len()).filter(|at| cases[*at].is_testable).collect();
        let Some(choice) = held_out::choose(&candidates, testable, self.room(plan)) else { return Ok(None) };
        let ids = |positions: &[usize]| Vec::from_iter(positions.iter().map(|at| cases[*at].entry.id));
        let held_out = HeldOut { cases: ids(&choice.cases), examples: ids(&choice.examples) };
        let mut shown = Vec::new();
        for at in choice.cases.iter().chain(&choice.examples) {
            shown.extend(cases[*at].entry.read()?.map(|case| case.input));
        }
        reading.held_out += held_out.cases.len();
        reading.test_calls += 1;
        reading.tokens += self.lesson_writer.test_of(agent, &held_out, shown).tokens() + RULES_TOKENS;
        cases.retain(|case| !held_out.cases.contains(&case.entry.id));
        Ok(Some(held_out))
    }

    /// The bytes of cases in one call. A small context gets a smaller sample, and not more calls.
    fn room(&self, plan: &InductionPlan) -> usize {
        let Some(tokens) = self.lesson_writer.intake.queue.induction.prompt_room(&plan.target) else {
            return plan.prompt_bytes;
        };
        let for_cases = tokens.saturating_sub(TOKENS_BESIDE_CASES).max(tokens / 4);
        plan.prompt_bytes.min(usize::try_from(for_cases.saturating_mul(BYTES_PER_TOKEN)).unwrap_or(usize::MAX))
    }

    /// The job names its cases and has no copy of them, so an erasure has nothing to find there.
    fn input_of_call(&self, agent: &CaseSource, inquiry: Inquiry, first_case: SourceId) -> JobInput {
        let name = format!("history of import {} from {first_case}", self.stamp_ms);
        let mut input = self.lesson_writer.intake.without_run(agent, inquiry).input;
        input.source = CaseSource {
            session: name.clone(),
            conversation: name,
            model: agent.model.clone(),
            import_stamp_ms: Some(self.stamp_ms),
            ..input.source
        };
        input
    }

    /// Lists the held-out cases with the import, so that a test that fails or never comes is seen to be missing.
    fn note_held_out(&self, inputs: &[JobInput]) -> ApiResult<()> {
        let mut noted = BTreeSet::new();
        for JobInput { source, .. } in inputs {
            if let Some(held_out) = source.held_out().filter(|it| noted.insert(it.name())) {
                let totals = HeldOutCases { cases: held_out.cases.len() as u64, ..HeldOutCases::default() };
                self.lesson_writer.note_held_out(source, held_out, totals)?;
            }
        }
        Ok(())
    }

    /// Queues the jobs, atomically with the `marks` that keep a further import from paying for their cases again.
    fn queue(
        &self,
        plan: &InductionPlan,
        inputs: &[JobInput],
        marks: &[ledger::Key],
        with_feedback: &BTreeSet<SourceId>,
    ) -> ApiResult<()> {
        let Intake { queue, ingest, .. } = &*self.lesson_writer.intake;
        let _updating = queue.updating.lock();
        let mut jobs = Vec::new();
        for input in inputs {
            let mut id = input_id(plan, &input.source.conversation, input);
            if let Some(Inquiry::History { runs, .. }) = &input.source.inquiry
                && runs.iter().any(|run| with_feedback.contains(run))
            {
                id += FEEDBACK_SUFFIX;
            }
            jobs.push(queue.save_input(plan, id, input)?);
        }
        let mut ledger = Ledger::new(ingest.store());
        marks.iter().for_each(|mark| ledger.set(mark, 1));
        queue.queue_jobs(inputs[0].source.bank, jobs, queue.undoable(Some(self.stamp_ms), ledger)?)
    }
}

impl Intake {
    /// The habit of each agent that has some of these cases, which count towards it.
    fn habits(&self, cases: &[ImportedCase]) -> BTreeMap<AgentKey, Habit> {
        let mut agents = BTreeMap::new();
        for ImportedCase { case, .. } in cases {
            let source = &case.input.source;
            let (_, counts) = agents.entry(agent_key(source)).or_insert((source, RunCounts::default()));
            if self.is_claimed(case) {
                counts.on_track += 1;
            } else {
                counts.decisions += 1;
            }
        }
        let evidence = self.evidence.lock();
        agents.into_iter().map(|(key, (source, counts))| (key, evidence.habit(source, counts))).collect()
    }

    /// Whether a run has been offered to the writer before, with any grade or none.
    fn has_seen(&self, case: &CapturedRun) -> bool {
        let ledger = Ledger::new(self.ingest.store());
        let keys = [ledger::covered, ledger::graded, ledger::corrected];
        keys.iter().any(|key| ledger.get(&key(&case.input.source.bank, &case.identity)) != 0)
    }

    /// Notes the grades of imported runs, so that a repeated one is no news and a changed one is.
    fn note_first_grades(&self, cases: &[CapturedRun], stamp_ms: u64) -> ApiResult<()> {
        let Some(bank) = cases.first().map(|case| case.input.source.bank) else { return Ok(()) };
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        for case in cases {
            support::note_reading(&mut ledger, case);
            ledger.set(&ledger::covered(&bank, &case.identity), case.steps.max(1) as u64);
            if let Some(correction) = &case.input.grade.correction {
                ledger.set(&ledger::corrected(&bank, &case.identity), corrections::fingerprint(correction));
                let mut all = RunCorrections::default();
                all.join(&mut correction.clone(), Some(stamp_ms));
                self.corrections.put(case, all)?;
            } else {
                ledger.set(&ledger::graded(&bank, &case.identity), grade_of(&case.input.grade));
            }
        }
        self.queue.write(bank, &self.queue.undoable(Some(stamp_ms), ledger)?)
    }

    /// The text that may be kept of each agent's system prompt, by the agent's work tags.
    fn fixed_texts(&self, cases: &[ImportedCase]) -> BTreeMap<Vec<String>, Arc<str>> {
        let mut prompts = BTreeMap::<&Vec<String>, Vec<&ImportedCase>>::new();
        for imported in cases.iter().filter(|it| it.system_prompt.is_some()) {
            prompts.entry(&imported.case.input.source.work).or_default().push(imported);
        }
        let fixed_text = |cases: &[&ImportedCase]| {
            let strictness = self.ingest.library().strictness(&cases[0].case.input.source.bank);
            let texts = Vec::from_iter(cases.iter().filter_map(|it| it.system_prompt.as_deref()));
            let fixed = FixedText::among(&texts, cases[0].is_prompt_fixed);
            Arc::from(without_secrets(&fixed, strictness))
        };
        prompts.into_iter().map(|(work, cases)| (work.clone(), fixed_text(&cases))).collect()
    }
}
