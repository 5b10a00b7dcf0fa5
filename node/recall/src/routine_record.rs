//! Judges each version of a routine by its calls, and suspends one that keeps failing.
//!
//! A run that has called a routine is counted and published like a graded run, and passes if its last call returned
//! and none warned. These results have [a key of their own](results_key), so nothing that reads a lesson's grades takes them for such.
//!
//! A run that has called it and then fails or is corrected counts against it too, under a [further key](verdicts_key).
//! That suspends nothing, because most mistakes are the model's. The writer reads the code and decides.
//!
//! A tool may be down, or broken at one site only. So a site's own latest runs outweigh the other sites', and a
//! suspension is a circuit breaker: after a pause, the routine is offered until a run has tried it.

use std::collections::BTreeMap;

use folklore_api::{ApiResult, RoutineRecord, RoutineState, short_id};
use folklore_protocol::{BankId, Lesson, LessonId, results::Series};
use folklore_stats::{BankLesson, RunKey};
use folklore_store::lesson_class::{Classified, LessonMark};

use super::{Library, results::BankView};

/// A routine keeps failing at a site once it has failed in so many of the site's runs in a row.
const FAILED_RUNS_TO_SUSPEND: u32 = 3;

/// The id under which the ledger and the bank have a routine's results.
pub fn results_key(routine: &LessonId) -> LessonId {
    LessonId(blake3::derive_key("folklore 2026 results of a routine v1", &routine.0))
}

/// The id for the runs that went wrong after they had called the routine with this [`results_key`].
pub fn verdicts_key(results: &LessonId) -> LessonId {
    LessonId(blake3::derive_key("folklore 2026 verdicts on a routine v1", &results.0))
}

/// A routine that has warned in a run, or whose last call there has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedRoutine {
    /// Its [`results_key`].
    pub key: LessonId,
    /// Whether it has failed in enough of this site's runs to be suspended.
    pub keeps_failing: bool,
}

/// The runs that have called a routine.
struct Runs {
    here: Series,
    /// One for each other site.
    elsewhere: Vec<Series>,
}

impl Runs {
    /// The number of runs at all sites, and of those that have failed.
    fn counts(&self) -> (u64, u64) {
        let totals = Vec::from_iter(self.elsewhere.iter().chain([&self.here]).map(|site| site.total()));
        (totals.iter().map(|it| it.runs).sum(), totals.iter().map(|it| it.runs - it.passed).sum())
    }

    fn show_failure(&self) -> bool {
        if keeps_failing(self.here) || has_last_worked(self.here) {
            return keeps_failing(self.here);
        }
        let failing = self.elsewhere.iter().filter(|site| keeps_failing(**site)).count();
        let working = self.elsewhere.iter().filter(|site| has_last_worked(**site)).count();
        failing > 0 && failing >= working
    }
}

fn keeps_failing(runs: Series) -> bool {
    let latest = runs.latest(FAILED_RUNS_TO_SUSPEND);
    latest.runs == u64::from(FAILED_RUNS_TO_SUSPEND) && latest.passed == 0
}

fn has_last_worked(runs: Series) -> bool {
    runs.latest(1).passed == 1
}

impl Library {
    /// `None` if the lesson is no routine.
    pub fn routine_record(&self, bank: &BankId, lesson: &Lesson) -> Option<RoutineRecord> {
        self.worded_record(bank, lesson, "disabled")
    }

    /// The record's summary in the terms of the writer's instructions.
    pub fn routine_record_for_writer(&self, bank: &BankId, lesson: &Lesson) -> Option<String> {
        Some(self.worded_record(bank, lesson, "suspended")?.summary)
    }

    /// `suspended` is the reader's word for a routine that new runs do not get.
    fn worded_record(&self, bank: &BankId, lesson: &Lesson, suspended: &str) -> Option<RoutineRecord> {
        if !lesson.class().is_routine() {
            return None;
        }
        let id = lesson.id();
        let runs = self.runs_with(bank, &id);
        let state = self.routine_state(&id, &runs);
        let (uses, failures) = runs.counts();
        let (_, wrong_runs) = self.runs_under(bank, verdicts_key(&results_key(&id))).counts();
        let is_current = self.catalogue.standing(&id, Some(bank)).is_some_and(|(.., it)| !it.withdrawn);
        let mut summary = counts_in_words(uses, failures, wrong_runs);
        let mut remedy = None;
        if is_current {
            summary.extend(state_in_words(state, keeps_failing(runs.here), suspended));
            remedy = (state == RoutineState::Suspended).then(|| how_to_retry(&id));
        }
        Some(RoutineRecord { uses, failures, state, summary, remedy })
    }

    /// Whether a lesson is a routine that new runs do not get, because it keeps failing.
    pub fn is_suspended(&self, bank: &BankId, lesson: &Lesson) -> bool {
        lesson.class().is_routine()
            && self.routine_state(&lesson.id(), &self.runs_with(bank, &lesson.id())) == RoutineState::Suspended
    }

    /// The current routines of a bank that keep failing.
    pub(crate) fn failing_routines(&self, bank: &BankId) -> BTreeMap<LessonId, RoutineRecord> {
        let mut failing = BTreeMap::new();
        for id in self.catalogue.tagged_ids(&[LessonMark::Routine.tag()]) {
            if let Some(routine) = self.current(bank, &id).filter(|it| it.bank == *bank)
                && let Some(record) = self.routine_record(bank, &routine.lesson)
                && matches!(record.state, RoutineState::Suspended | RoutineState::Retrying)
            {
                failing.insert(id, record);
            }
        }
        failing
    }

    /// Offers a routine that keeps failing for another try. Returns false for any other lesson.
    pub fn retry_routine(&self, lesson: &Lesson) -> ApiResult<bool> {
        let Some((bank, ..)) = self.catalogue.standing(&lesson.id(), None) else { return Ok(false) };
        // Reading the record begins the pause, or forgets one that is outdated.
        Ok(self.routine_record(&bank, lesson).is_some() && self.routine_pauses.cut_short(&lesson.id())?)
    }

    /// The routines that have failed in a run.
    pub fn failed_routines(&self, run: &RunKey) -> Vec<FailedRoutine> {
        let describe = |results: BankLesson| FailedRoutine { key: results.1, keeps_failing: self.fails_here(&results) };
        self.ledger.failed_routines(run).into_iter().map(describe).collect()
    }

    /// Whether the routine with this [`results_key`] keeps failing in this site's own runs.
    pub fn fails_here(&self, results: &BankLesson) -> bool {
        self.ledger.totals(results).is_some_and(|totals| keeps_failing(totals.all))
    }

    fn routine_state(&self, id: &LessonId, runs: &Runs) -> RoutineState {
        if !runs.show_failure() {
            self.routine_pauses.forget(id);
            let is_untried = runs.elsewhere.is_empty() && runs.here.total().runs == 0;
            if is_untried { RoutineState::Untried } else { RoutineState::Active }
        } else if self.routine_pauses.is_over(*id, runs.here) {
            RoutineState::Retrying
        } else {
            RoutineState::Suspended
        }
    }

    fn runs_with(&self, bank: &BankId, routine: &LessonId) -> Runs {
        self.runs_under(bank, results_key(routine))
    }

    /// This site's runs count before they are published. Those of a public bank's guests never do.
    fn runs_under(&self, bank: &BankId, key: LessonId) -> Runs {
        let published = |view: BankView<'_>| {
            let members = view.results().by_member(&key, view.roster).into_iter();
            let counted = members.filter(|(member, _)| !view.is_guest(member));
            BTreeMap::from_iter(counted.map(|(member, results)| (member, results.all)))
        };
        let sites = self.read_results(bank, published);
        let sites = sites.inspect_err(|error| tracing::warn!(%error, "cannot read a routine's results"));
        let mut sites = sites.unwrap_or_default();
        let published_here = sites.remove(&self.me).unwrap_or_default();
        let here = self.ledger.totals(&(*bank, key)).map_or(published_here, |totals| totals.all);
        Runs { here, elsewhere: sites.into_values().collect() }
    }
}

fn counts_in_words(uses: u64, failures: u64, wrong_runs: u64) -> String {
    let runs = if uses == 1 { "run" } else { "runs" };
    match (uses, failures) {
        (0, _) => "No run has used it yet.".to_owned(),
        _ if wrong_runs > 0 => {
            let calls = if failures == 0 {
                "Its calls all returned".to_owned()
            } else {
                format!("Its calls failed in {failures}")
            };
            format!("It was used in {uses} {runs}, of which {wrong_runs} failed or got a correction. {calls}.")
        }
        (_, 0) => format!("It was used in {uses} {runs}, and its calls failed in none."),
        _ => format!("It was used in {uses} {runs}, and failed in {failures}."),
    }
}

/// A further sentence, if the routine keeps failing.
fn state_in_words(state: RoutineState, fails_here: bool, suspended: &str) -> Option<String> {
    let consequence = match state {
        RoutineState::Untried | RoutineState::Active => return None,
        RoutineState::Suspended => format!("It is {suspended}"),
        RoutineState::Retrying => format!("It was {suspended}, and is offered for another try"),
    };
    let site = if fails_here { "this site" } else { "another site" };
    Some(format!(" {consequence}: its last {FAILED_RUNS_TO_SUSPEND} uses at {site} have failed."))
}

fn how_to_retry(routine: &LessonId) -> String {
    format!(
        "It returns once it is revised, or works in a later try. To try it again now, use `folklore approve {} --retry`.",
        short_id(&routine.to_string())
    )
}
