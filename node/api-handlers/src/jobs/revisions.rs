//! Hands each lesson with bad results back to the model of the node that taught it, with runs that failed with it.
//!
//! Only that node revises a lesson, so a bank gets one revision and no rivals. It needs no durable queue: the lessons
//! with bad results that have had no revision are its queue.
//!
//! With a wide window, no run leaves its site. Each site at which a rule has failed may then revise it, and their
//! revisions are merged. A rule that does worse than an earlier version goes back to its own writer, with trials or not.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_banks::archive;
use folklore_fixes::tags::{PRIVATE_TAG, Tags};
use folklore_pacing::{Pacer, timing};
use folklore_protocol::{AuthorId, Lesson, LessonId, RunDigest};
use folklore_recall::{BankView, Recipients};
use folklore_store::{run::Run, storage::bank::BankInfo};
use tokio_util::sync::CancellationToken;

use super::Jobs;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// How soon the same runs are asked for again, if no member has served one.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
const MAX_RUNS: usize = 4;

/// A lesson that awaits its revision.
struct Due {
    bank: BankInfo,
    lesson: Lesson,
    /// The runs that failed with it, each with the member that has it. This node's come first.
    failures: Vec<(RunDigest, AuthorId)>,
}

impl Jobs {
    /// Returns at once if this node has no model. Otherwise runs until `stop` is cancelled.
    pub async fn revise_lessons(self: Arc<Self>, stop: CancellationToken) {
        if self.lesson_writer.correction_plan().is_some() {
            stop.run_until_cancelled(self.revise_forever()).await;
        }
    }

    async fn revise_forever(self: &Arc<Self>) {
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut attempts: BTreeMap<(LessonId, Vec<(RunDigest, AuthorId)>), Instant> = BTreeMap::new();
        loop {
            pacer.next_round(IDLE_INTERVAL).await;
            attempts.retain(|_, at| at.elapsed() < timing::interval(RETRY_INTERVAL));
            if let Err(error) = self.pool.run(self, Self::revise_worse_rules).await {
                tracing::warn!(%error, "cannot queue the revision of a rule that has become worse");
            }
            let due = self.pool.run(self, Self::due_for_revision).await;
            let due = due.inspect_err(|error| tracing::warn!(%error, "cannot find the lessons to revise"));
            for due in due.unwrap_or_default() {
                let lesson = due.lesson.id();
                let attempt = (lesson, due.failures.clone());
                if attempts.contains_key(&attempt) {
                    continue;
                }
                attempts.insert(attempt, Instant::now());
                match self.revise(due).await {
                    Ok(0) => tracing::info!(%lesson, "a lesson's revision waits for a run that failed with it"),
                    Ok(_) => tracing::info!(%lesson, "a lesson with bad results goes back to the model"),
                    Err(error) => tracing::warn!(%lesson, %error, "cannot queue a lesson's revision"),
                }
            }
        }
    }

    /// The other sites' writers get both versions with their next ordinary call.
    fn revise_worse_rules(&self) -> ApiResult<()> {
        if !self.lesson_writer.has_wide_window() {
            return Ok(());
        }
        let (library, intake) = (self.ingest.library(), &self.lesson_writer.intake);
        for bank in self.banks.all().into_iter().filter(|bank| !bank.is_public()) {
            let worse = library.regressions(&bank.id).into_keys().filter(|id| !intake.was_revised(&bank.id, id));
            for rule in worse.filter_map(|id| library.rule(&bank.id, &id)) {
                if rule.standing.authors.first() == Some(&self.banks.me) && library.is_plain_rule(&rule) {
                    intake.queue_rule_revision(&rule)?;
                }
            }
        }
        Ok(())
    }

    fn due_for_revision(&self) -> ApiResult<Vec<Due>> {
        let (library, catalogue) = (self.ingest.library(), self.ingest.catalogue());
        let mut due = Vec::new();
        // A public bank's runs are not shared, so its lessons get no revision.
        for bank in self.banks.all().into_iter().filter(|bank| !bank.is_public() && library.runs_trials(&bank.id)) {
            for (id, evaluation) in library.troubled(&bank.id)? {
                let standing = catalogue.standing(&id, Some(&bank.id));
                let is_own = standing.is_some_and(|(.., standing)| standing.authors.first() == Some(&self.banks.me));
                let is_rule = self.lesson_writer.has_wide_window() && library.rule(&bank.id, &id).is_some();
                if (is_own || is_rule)
                    && evaluation.finding.is_bad()
                    && !self.lesson_writer.intake.was_revised(&bank.id, &id)
                    && library.may_withhold(&bank.id, &id, Recipients::OtherNodes)
                    && let Some(lesson) = catalogue.lesson(&id)?
                {
                    due.push(Due { failures: self.failures(&bank, &id)?, bank: bank.clone(), lesson });
                }
            }
        }
        Ok(due)
    }

    fn failures(&self, bank: &BankInfo, lesson: &LessonId) -> ApiResult<Vec<(RunDigest, AuthorId)>> {
        let (library, me) = (self.ingest.library(), self.banks.me);
        let own = library.ledger.totals(&(bank.id, *lesson)).unwrap_or_default().failed_runs;
        let mut failures: Vec<_> = own.into_iter().map(|run| (run, me)).collect();
        if self.lesson_writer.has_wide_window() {
            return Ok(failures);
        }
        let of_others = |view: BankView<'_>| {
            let members = view.results().by_member(lesson, view.roster).into_iter().filter(|(member, _)| *member != me);
            members.flat_map(|(member, it)| it.failed_runs.iter().map(move |run| (*run, member))).collect::<Vec<_>>()
        };
        failures.extend(library.read_results(&bank.id, of_others)?);
        Ok(failures)
    }

    /// Returns the number of jobs, which is 0 if none of the runs can be had.
    async fn revise(self: &Arc<Self>, Due { bank, lesson, failures }: Due) -> ApiResult<u64> {
        let (own, of_others): (Vec<_>, Vec<_>) = failures.into_iter().partition(|(_, member)| *member == self.banks.me);
        let bank_id = bank.id;
        let wanted = of_others.into_iter().take(MAX_RUNS).map(|(run, member)| (run, vec![member])).collect();
        let fetched = self.remote.fetch_runs(&bank, wanted).await?;
        let queue = move |this: &Self| {
            // A run of another bank may have had this bank's lesson, and its text must stay where it is.
            let stored = own.iter().filter_map(|(digest, _)| archive::load(&this.banks.store, digest).ok());
            let stored = stored.filter(|(_, task_key)| task_key.starts_with(&archive::task_in_bank(&bank_id, "")));
            let runs = stored.map(|(run, _)| run).chain(fetched.into_iter().map(|fetched| fetched.run));
            let runs: Vec<Run> = runs.filter(|run| !run.tags.has(PRIVATE_TAG)).take(MAX_RUNS).collect();
            this.lesson_writer.intake.queue_revision(bank_id, &lesson, &runs)
        };
        self.pool.run(self, queue).await
    }
}
