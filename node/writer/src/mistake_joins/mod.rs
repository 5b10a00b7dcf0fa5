//! Has a model join the mistakes that sites have named apart, unless a call of the writer has done so by then.
//!
//! It needs no durable queue, because the [open comparisons](Mistakes::open_comparisons) follow from the records. Sites
//! take turns, and the first answer closes the comparison for all, so a heal costs one call for each agent.

mod question;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{ApiError, ApiResult};
use folklore_mistakes::{Mistakes, OpenComparison};
use folklore_model_jobs::{Induction, InductionPlan, Priority, QuestionError, ask_directly};
use folklore_pacing::{Pacer, timing};
use folklore_protocol::BankId;
use folklore_recall::SetDigest;
use folklore_store::storage::bank::Store;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use self::question::SameMistakes;

/// A round reads the whole journal, and nothing waits for a join.
const ROUND_INTERVAL: Duration = Duration::from_secs(10);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// Lets the rest of a heal's records arrive, so that one call has all names.
const SETTLING: Duration = Duration::from_secs(20);
/// Long enough for the site before this one to have asked its model and published the answer.
const TURN: Duration = Duration::from_secs(300);
/// The wait after a failed call. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(30);
const MAX_DOUBLINGS: u32 = 6;
/// After this many unusable answers the names stay apart, until the writer or a later comparison joins them.
const MAX_UNUSABLE_ANSWERS: u32 = 2;

pub struct MistakeJoins {
    pub mistakes: Mistakes,
    pub store: Store,
    pub induction: Arc<Induction>,
    /// The writer's model, if this site has one.
    pub plan: Option<InductionPlan>,
    /// Where a client gets its temporary folders.
    pub scratch: PathBuf,
}

/// This site's attempts at one comparison.
struct Attempts {
    due: Instant,
    failed: u32,
    unusable: u32,
}

impl MistakeJoins {
    /// Returns at once if there is no model. Otherwise runs until `stop` is cancelled.
    pub async fn run(self, stop: CancellationToken) {
        if let Some(plan) = &self.plan {
            stop.run_until_cancelled(self.follow(plan)).await;
        }
    }

    async fn follow(&self, plan: &InductionPlan) {
        let mut pacer = Pacer::new(timing::interval(ROUND_INTERVAL));
        let mut waiting = BTreeMap::new();
        loop {
            pacer.next_round(if waiting.is_empty() { IDLE_INTERVAL } else { timing::interval(ROUND_INTERVAL) }).await;
            if let Err(error) = self.round(plan, &mut waiting).await {
                tracing::warn!(%error, "cannot join the mistakes that sites have named apart");
                tokio::time::sleep(FIRST_RETRY).await;
            }
        }
    }

    async fn round(
        &self,
        plan: &InductionPlan,
        waiting: &mut BTreeMap<(BankId, SetDigest), Attempts>,
    ) -> ApiResult<()> {
        let open = self.open_comparisons().await?;
        waiting.retain(|key, _| open.iter().any(|it| (it.bank, it.digest) == *key));
        for comparison in open {
            let due = Instant::now() + timing::interval(SETTLING + TURN * comparison.turn);
            let attempts =
                waiting.entry((comparison.bank, comparison.digest)).or_insert(Attempts { due, failed: 0, unusable: 0 });
            if attempts.due <= Instant::now() {
                self.compare(plan, comparison, attempts).await?;
            }
        }
        Ok(())
    }

    async fn open_comparisons(&self) -> ApiResult<Vec<OpenComparison>> {
        let banks = self.store.banks();
        self.blocking(move |mistakes| {
            let mut open = Vec::new();
            for bank in banks.iter().filter(|bank| mistakes.publishes_to(&bank.id)) {
                open.extend(mistakes.open_comparisons(&bank.id)?);
            }
            Ok(open)
        })
        .await
    }

    async fn compare(
        &self,
        plan: &InductionPlan,
        comparison: OpenComparison,
        attempts: &mut Attempts,
    ) -> ApiResult<()> {
        let question = SameMistakes::new(&comparison.names, plan.prompt_bytes);
        let schemas = SameMistakes::schemas();
        let scratch = self.scratch.clone();
        let answer =
            ask_directly(&self.induction, plan, scratch, &question.prompt, &schemas, Priority::AfterJobs).await;
        let pairs = match answer.and_then(|text| question.read(&text).map_err(QuestionError::Unanswered)) {
            Ok(pairs) => pairs,
            Err(QuestionError::Busy) => return Ok(()),
            Err(QuestionError::Unavailable(error)) => {
                tracing::warn!(%error, "cannot ask the model which mistakes are the same; retrying");
                attempts.postpone();
                return Ok(());
            }
            Err(QuestionError::Unanswered(error)) => {
                tracing::warn!(%error, "the model did not say which mistakes are the same");
                attempts.unusable += 1;
                if attempts.unusable < MAX_UNUSABLE_ANSWERS {
                    attempts.postpone();
                    return Ok(());
                }
                Vec::new()
            }
        };
        // A failed write must not repeat the call at once.
        attempts.postpone();
        self.blocking(move |mistakes| {
            for (one, other) in pairs {
                mistakes.join(&comparison.bank, one, other)?;
            }
            mistakes.close_comparison(&comparison.bank, comparison.digest)
        })
        .await
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Mistakes) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let mistakes = self.mistakes.clone();
        spawn_blocking(move || work(&mistakes)).await.map_err(|error| ApiError::failed(error.to_string()))?
    }
}

impl Attempts {
    fn postpone(&mut self) {
        self.due = Instant::now() + timing::interval(FIRST_RETRY * 2_u32.pow(self.failed.min(MAX_DOUBLINGS)));
        self.failed += 1;
    }
}
