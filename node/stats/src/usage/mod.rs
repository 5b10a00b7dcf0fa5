//! The counters behind `folklore stats` and the dashboard. See `docs/guides/dashboard.md`.
//!
//! Events update a bounded `Ledger` in memory, which is saved in the background. No request therefore waits for
//! the disk, and reporting never scans a bank.

mod agent_report;
mod arrivals;
pub(crate) mod control;
mod fix_cache;
mod given;
pub(crate) mod ledger;
mod report;
mod spending;
pub(crate) mod writer_calls;

use std::{
    borrow::Borrow,
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use folklore_api::{
    ApiError, ApiResult, LessonView, MAX_TOP_ERRORS, RunCost, RunPrice, ScannedError, TimeMs, UsageCounts,
};
use folklore_config::{Home, HomeError, Prices};
use folklore_fixes::{Analysis, ErrorSignature};
use folklore_formats::{EXPORTED, IMPORTED, session_id};
use folklore_pacing::{Pacer, activity};
use folklore_privacy::{PromptAndTools, redacted};
use folklore_protocol::{Admission, BankId, Claim, Lesson, LessonId, Record, RecordId, Verdict};
use folklore_store::{example, replica::Commit, run::Run};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

pub(crate) use self::{agent_report::AgentReport, control::ControlGroup};
use self::{fix_cache::FixCache, ledger::Ledger};
use super::{
    agents::NameOf,
    billing::run_price,
    counts_file::read_counts,
    ended_runs::EndedRuns,
    errors::{ErrorSource, FailureContext, Occurrence, failed_tool},
    routine_calls::RoutineCalls,
    token_counters::TokenCounters,
    turn_files::TurnFiles,
};
use crate::errors::example::{sanitized_example, with_command};

pub const FILE: &str = "stats.json";
/// A crash loses the counts of at most this period, but none of the writer's.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// An idle daemon drops the counts of old days this often.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// An agent that repeats a lesson within this time of getting it may only have read it there.
const ECHO_WINDOW: Duration = Duration::from_secs(12 * 3600);
const MAX_RECENTLY_GIVEN: usize = 16_384;
const MAX_TAG_BYTES: usize = 64;
const BYTES_PER_TOKEN: usize = 4;
/// Only the end of a longer output is searched for an error.
const MAX_SCANNED_BYTES: usize = 64 * 1024;
/// The bank of the model calls outside the job queue, such as those that screen lessons.
pub const NO_BANK: BankId = BankId([0; 32]);

#[derive(Default)]
pub struct Usage {
    ledger: Mutex<Ledger>,
    /// When each lesson was last given, for as long as a repetition of it is an echo.
    recently_given: Mutex<BTreeMap<String, Instant>>,
    unsaved: AtomicBool,
    /// Orders writes of the file.
    saving: Mutex<()>,
    pub fixes: FixCache,
    pub ended: EndedRuns,
    pub turns: TurnFiles,
    added_tokens_since_start: AtomicU64,
    /// The writer's tokens since the start.
    pub(crate) writer_spent: TokenCounters,
    pub routine_calls: RoutineCalls,
    /// Set by [`Self::load`], like `home`.
    control: OnceLock<ControlGroup>,
    home: OnceLock<Home>,
    name_of: OnceLock<NameOf>,
}

impl fmt::Debug for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Usage").finish_non_exhaustive()
    }
}

impl Usage {
    /// Statistics are not worth a failed start, so an unreadable file restarts them from zero.
    pub fn load(&self, home: &Home) {
        match read_counts::<Ledger>(&home.dir().join(FILE)) {
            Some(ledger) => *self.ledger.lock() = ledger,
            None => self.unsaved.store(true, Ordering::SeqCst),
        }
        self.ledger.lock().errors.upgrade();
        self.ledger.lock().cut_off_open_calls();
        self.ended.load(home.dir());
        self.turns.open(home.dir());
        // The daemon has refused damaged settings before this.
        let share = home.config().hooks.control_share;
        self.control.get_or_init(|| ControlGroup::open(home.dir(), share));
        self.home.get_or_init(|| home.clone());
    }

    pub fn name_agents_with(&self, name_of: NameOf) {
        self.name_of.get_or_init(|| name_of);
    }

    pub(crate) fn prices(&self) -> Prices {
        self.home.get().map(|home| home.config().prices.clone()).unwrap_or_default()
    }

    /// `None` if the settings have no price at all.
    pub fn price_of(&self, cost: &RunCost) -> Option<RunPrice> {
        run_price(&cost.tokens, &self.home.get()?.config().prices)
    }

    pub fn control(&self) -> Option<&ControlGroup> {
        self.control.get()
    }

    /// Saves changes until `stop`.
    pub async fn maintain(self: Arc<Self>, home: Home, stop: CancellationToken) {
        let mut pacer = Pacer::new(SAVE_INTERVAL);
        let save = async {
            loop {
                pacer.next_round(EXPIRY_INTERVAL).await;
                while !self.clone().flush(home.clone()).await {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        };
        stop.run_until_cancelled(save).await;
    }

    /// Saves changes now, and returns whether that succeeded.
    pub async fn flush(self: Arc<Self>, home: Home) -> bool {
        let save = move || self.save(&home).inspect_err(|error| tracing::warn!(%error, "cannot save usage statistics"));
        matches!(tokio::task::spawn_blocking(save).await, Ok(Ok(())))
    }

    /// After a failure, [`Self::maintain`] tries again.
    async fn save_now(self: &Arc<Self>) {
        if let Some(home) = self.home.get() {
            self.clone().flush(home.clone()).await;
        }
    }

    fn save(&self, home: &Home) -> Result<(), HomeError> {
        let _saving = self.saving.lock();
        let expired = self.ledger.lock().expire(TimeMs::now());
        if !self.unsaved.swap(false, Ordering::SeqCst) && !expired {
            return Ok(());
        }
        let ledger = self.ledger.lock().clone();
        home.write_compact_json(FILE, &ledger).inspect_err(|_| self.unsaved.store(true, Ordering::SeqCst))
    }

    /// Counts this node's new lessons and ratings.
    pub fn committed(&self, bank: BankId, records: &[(Record, Option<Lesson>)], is_import: bool) {
        let mut counts = UsageCounts::default();
        for (record, _) in records {
            match record.claim() {
                Claim::Taught { evidence, .. } if evidence.induced_by == example::INDUCED_BY => {}
                Claim::Taught { .. } if is_import => counts.imported += 1,
                Claim::Taught { .. } => counts.learned += 1,
                Claim::Rated { verdict: Verdict::Helped, .. } => counts.helped += 1,
                Claim::Rated { verdict: Verdict::Hurt, .. } => counts.hurt += 1,
                _ => {}
            }
        }
        self.fixes.invalidate();
        self.add(bank, counts);
    }

    /// Counts the new lessons among other nodes' records, and notes when they arrived.
    pub fn received(&self, bank: BankId, commit: &Commit<Vec<Admission>>) {
        let indexed = commit.outcome.iter().filter(|result| matches!(result, Admission::Stored | Admission::Known));
        let stored = indexed.zip(&commit.records).filter(|(result, _)| **result == Admission::Stored);
        let mut counts = UsageCounts::default();
        for (_, (record, _)) in stored {
            if let Claim::Taught { evidence, .. } = record.claim()
                && evidence.induced_by != example::INDUCED_BY
            {
                self.update(|ledger| ledger.arrivals.add(&record.id(), TimeMs::now()));
                counts.received += 1;
                counts.received_imports += u64::from([IMPORTED, EXPORTED].contains(&evidence.induced_by.as_str()));
            }
        }
        self.fixes.invalidate();
        self.add(bank, counts);
    }

    /// When a record that teaches a lesson reached this node, if that is still known.
    pub fn arrival_of(&self, record: &RecordId) -> Option<TimeMs> {
        self.ledger.lock().arrivals.get(record)
    }

    /// Counts a prompt block. Its lessons share its size equally.
    pub fn gave_block(&self, lessons: &[(BankId, LessonId)], block: &str) {
        for (bank, id) in lessons {
            self.gave(*bank, &id.to_string(), block.len() / lessons.len());
        }
    }

    /// Counts a prompt block of `count` examples.
    pub fn gave_examples(&self, bank: BankId, count: usize, block: &str) {
        let tokens = block.len().div_ceil(BYTES_PER_TOKEN) as u64;
        self.add(bank, UsageCounts { examples_given: count as u64, tokens, ..UsageCounts::default() });
    }

    /// Counts a lesson that the caller formats itself.
    pub fn gave_lesson(&self, bank: BankId, LessonView { id, fields: lesson }: &LessonView) {
        let bytes = lesson.title.len() + lesson.applies_when.len() + lesson.not_when.len() + lesson.content.len();
        self.gave(bank, id, bytes);
        self.sent_to_model(bank, bytes);
    }

    /// Counts Folklore's text in an agent's model request, whether it is new or stands in the history.
    pub fn sent_to_model(&self, bank: BankId, bytes: usize) {
        let added_tokens = bytes.div_ceil(BYTES_PER_TOKEN) as u64;
        self.added_tokens_since_start.fetch_add(added_tokens, Ordering::Relaxed);
        self.add(bank, UsageCounts { added_tokens, ..UsageCounts::default() });
    }

    pub(crate) fn added_tokens_since_start(&self) -> u64 {
        self.added_tokens_since_start.load(Ordering::Relaxed)
    }

    /// Remembers the tools of the agent with this work tag, which reports show beside its name.
    pub fn note_tools(&self, work: Option<&String>, operator: &PromptAndTools) {
        let Some(work) = work else { return };
        if operator.has_tools() && self.ledger.lock().agents.tools_of(work).is_none() {
            let names = operator.tool_names();
            self.update(|ledger| ledger.agents.add_tools(work.clone(), &names));
        }
    }

    /// How often this node gave a lesson to an agent.
    pub fn times_given(&self, id: &LessonId) -> u64 {
        self.ledger.lock().given.get(&id.to_string())
    }

    /// Whether this node has just given a lesson to one of its agents.
    pub fn was_just_given(&self, id: &LessonId) -> bool {
        self.recently_given.lock().get(&id.to_string()).is_some_and(|at| at.elapsed() < ECHO_WINDOW)
    }

    fn note_time_given(&self, id: &str) {
        let mut given = self.recently_given.lock();
        if given.len() >= MAX_RECENTLY_GIVEN {
            let mut times: Vec<Instant> = given.values().copied().collect();
            let (_, median, _) = times.select_nth_unstable(MAX_RECENTLY_GIVEN / 2);
            given.retain(|_, at| *at > *median);
        }
        given.insert(id.to_owned(), Instant::now());
    }

    fn gave(&self, bank: BankId, id: &str, bytes: usize) {
        self.note_time_given(id);
        self.update(|ledger| ledger.given.add(id));
        self.add(bank, UsageCounts { given: 1, tokens: bytes.div_ceil(BYTES_PER_TOKEN) as u64, ..Default::default() });
    }

    /// Counts the error of a step, if it failed.
    pub fn stepped(&self, bank: BankId, source: ErrorSource, task_key: &str, action: &str, observation: &str) {
        if let Some(error) = redacted_error(observation, |output| folklore_fixes::failure(action, output)) {
            let place = FailureContext { bank, source, project: "", task_key, tool: failed_tool(action) };
            self.failed(&place, vec![Occurrence::of_signature(&error)]);
        }
    }

    /// The key under which [`Self::stepped`] counts a step's error, if it has one.
    pub fn cause_of_step(action: &str, observation: &str) -> Option<String> {
        let error = redacted_error(observation, |output| folklore_fixes::failure(action, output))?;
        Some(Occurrence::of_signature(&error).cause)
    }

    /// Counts the errors of a conversation's tool call, which is already masked. `command` is kept as an example.
    pub fn called(&self, bank: BankId, project: &str, session: &str, command: Option<&str>, analysis: &Analysis) {
        let mut occurrences = Occurrence::of_step(analysis);
        if let Some(command) = command {
            for occurrence in &mut occurrences {
                occurrence.example = with_command(occurrence.example.clone(), command);
            }
        }
        let tool = failed_tool(&analysis.command);
        self.failed(
            &FailureContext { bank, source: ErrorSource::Conversation, project, task_key: session, tool },
            occurrences,
        );
    }

    /// Counts the error in a query, for agents that record no steps.
    pub fn asked(&self, bank: BankId, query: &str) {
        if let Some(error) = redacted_error(query, ErrorSignature::of) {
            let place = FailureContext { bank, source: ErrorSource::Query, project: "", task_key: "", tool: None };
            self.failed(&place, vec![Occurrence::of_signature(&error)]);
        }
    }

    fn failed(&self, place: &FailureContext<'_>, occurrences: Vec<Occurrence>) {
        if !occurrences.is_empty() {
            self.update(|ledger| ledger.add_errors(TimeMs::now(), place, occurrences));
        }
    }

    /// Durably records the errors that a scan found in a project. They come with the most frequent first.
    pub fn scanned(&self, home: &Home, bank: BankId, project: &str, errors: Vec<ScannedError>) -> ApiResult<()> {
        let is_valid = |error: &ScannedError| {
            error.tag.len().max(error.example.tag.len()) <= MAX_TAG_BYTES
                && error.conversations.iter().all(|conversation| !conversation.sessions.is_empty())
        };
        if errors.len() > MAX_TOP_ERRORS || !errors.iter().all(is_valid) {
            return Err(ApiError::bad_request(format!(
                "give up to {MAX_TOP_ERRORS} errors, with tags of up to {MAX_TAG_BYTES} bytes and a session for each \
                 conversation"
            )));
        }
        // Among errors of equal count, the one that is recorded last is reported first.
        for error in errors.into_iter().rev() {
            let error = ScannedError { example: sanitized_example(error.example), ..error };
            self.update(|ledger| ledger.errors.add_scanned(TimeMs::now(), bank, project, error));
        }
        Ok(self.save(home)?)
    }

    /// Durably removes the error lines that were taken from runs of a task. Returns a warning if they stay on disk.
    pub fn erase_errors(&self, home: &Home, task_key: &str) -> Option<String> {
        self.update(|ledger| ledger.errors.erase(task_key, None));
        self.save_erasure(home)
    }

    /// Like [`Self::erase_errors`] for finished runs, which also takes back what a scan counted in them.
    pub fn erase_runs(&self, home: &Home, runs: impl IntoIterator<Item = impl Borrow<Run>>) -> Option<String> {
        for run in runs {
            let run = run.borrow();
            self.update(|ledger| ledger.errors.erase(&run.task_key, session_id(run)));
        }
        self.save_erasure(home)
    }

    fn save_erasure(&self, home: &Home) -> Option<String> {
        self.save(home).err().map(|error| format!("its error lines stay in {FILE} until the next save: {error}"))
    }

    pub fn add(&self, bank: BankId, counts: UsageCounts) {
        if counts != UsageCounts::default() {
            self.update(|ledger| ledger.add(TimeMs::now(), bank, counts));
        }
    }

    fn update(&self, change: impl FnOnce(&mut Ledger)) {
        change(&mut self.ledger.lock());
        self.unsaved.store(true, Ordering::SeqCst);
        activity::note();
    }
}

/// The signature of the redacted output, which is the one that lessons carry.
fn redacted_error(output: &str, detect: impl Fn(&str) -> Option<ErrorSignature>) -> Option<ErrorSignature> {
    let output = match output.len().checked_sub(MAX_SCANNED_BYTES) {
        // Cut between lines: half a secret would not be recognised.
        Some(cut) => &output[cut + output.as_bytes()[cut..].iter().position(|byte| *byte == b'\n')?..],
        None => output,
    };
    let error = detect(output)?;
    let clean = redacted(&folklore_store::run::clean(output));
    if clean == output { Some(error) } else { detect(&clean) }
}
