//! Delivers the grades in the outbox once their runs can be reached, and gives them up with a notice otherwise.
//!
//! Each attempt asks the members anew. The answer also tells whether the run was erased, so a notice keeps asking too.

use std::{collections::BTreeSet, time::Duration};

use folklore_api::{self as api, ApiResult, DeliveryState, ErrorCode, Graded, SEVERAL_RUNS, TimeMs};
use folklore_events::{DropCause, Losses};
use folklore_pacing::{Pacer, activity, timing};
use folklore_protocol::{AuthorId, Contact};
use tokio::time::Instant;

use super::{
    Grades,
    candidates::{Candidates, Inquiry},
    outbox::KeptGrade,
    sending::SEARCH_TIMEOUT,
};

/// How long a grade waits for its run.
pub(super) const KEEP_WAITING_DAYS: u64 = 7;
/// How long its notice is kept after that.
const KEEP_NOTICE_DAYS: u64 = 7;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// How soon a member's return is noticed.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest wait between two attempts.
pub(super) const MIN_RETRY_DELAY: Duration = Duration::from_secs(3);
/// A longer wait is this fraction of the time since the grade came or a member returned, up to [`MAX_RETRY_DELAY`].
const AGE_PER_DELAY: u32 = 4;
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1800);

/// What an attempt has led to.
enum Fate {
    Unchanged,
    /// It was delivered or erased, or its notice is old.
    Gone,
    Notice(DeliveryState, String),
}

impl Grades {
    /// Never returns, and does nothing while the outbox is empty.
    pub(super) async fn forward_kept_grades(&self) {
        let mut pacer = Pacer::new(timing::interval(ROUND_INTERVAL));
        let mut reachable = BTreeSet::new();
        let mut last_return = Instant::now();
        loop {
            let Some(due) = self.outbox().next_due() else {
                self.outbox().changed.notified().await;
                continue;
            };
            tokio::select! {
                () = pacer.next_round(MAX_RETRY_DELAY) => {}
                () = tokio::time::sleep_until(due) => {}
                () = self.outbox().changed.notified() => {}
            }
            let members = self.reachable_members().await.unwrap_or_default();
            if !members.is_subset(&reachable) {
                last_return = Instant::now();
                self.outbox().hasten(None);
            }
            reachable = members;
            for number in self.outbox().due() {
                if let Err(error) = self.forward(number, last_return).await {
                    tracing::warn!(%error, number, "cannot deliver a waiting grade yet");
                }
            }
        }
    }

    async fn reachable_members(&self) -> ApiResult<BTreeSet<AuthorId>> {
        let mut reachable = BTreeSet::new();
        for bank in self.blocking(|this| Ok(this.searched_banks())).await? {
            let mut members = self.memory.banks().engine.presence(bank.id).await?.members;
            members.retain(|member| matches!(member.contact, Contact::Direct | Contact::Indirect));
            reachable.extend(members.iter().map(|member| member.id));
        }
        Ok(reachable)
    }

    /// Makes one attempt, and schedules the next.
    async fn forward(&self, number: u64, last_return: Instant) -> ApiResult<()> {
        // In case the file cannot be read.
        self.outbox().postpone(number, MAX_RETRY_DELAY);
        let Some(mut grade) = self.blocking(move |this| Ok(this.outbox().read(number)?)).await? else {
            return self.blocking(move |this| Ok(this.outbox().remove(number)?)).await;
        };
        let waited = Duration::from_millis(age_ms(grade.received_ms));
        let delay = waited.min(last_return.elapsed()) / AGE_PER_DELAY;
        self.outbox().postpone(number, delay.clamp(timing::interval(MIN_RETRY_DELAY), MAX_RETRY_DELAY));

        let fate = self.seen_through(grade.address.view()).attempt(number, &grade).await?;
        match fate {
            Fate::Unchanged => Ok(()),
            Fate::Gone => self.blocking(move |this| Ok(this.outbox().remove(number)?)).await,
            Fate::Notice(state, detail) => {
                // The run's name may be personal data, which an erasure by that name would leave in the log.
                tracing::warn!(number, state = state.as_str(), "a waiting grade needs attention: {detail}");
                grade.state = state;
                grade.detail = detail;
                grade.noticed_ms = Some(TimeMs::now().0);
                self.blocking(move |this| {
                    if state != DeliveryState::Warned {
                        Losses::new(this.memory.banks().home.dir()).add_dropped(DropCause::Grade, 1);
                    }
                    Ok(this.outbox().update(number, &grade)?)
                })
                .await
            }
        }
    }

    async fn attempt(&self, number: u64, grade: &KeptGrade) -> ApiResult<Fate> {
        if grade.noticed_ms.is_some_and(|noticed_ms| age_ms(noticed_ms) >= KEEP_NOTICE_DAYS * DAY_MS) {
            return Ok(Fate::Gone);
        }
        // Zero would mean that the grade has not waited at all.
        let waited_ms = age_ms(grade.received_ms).max(1);
        let inquiry = Inquiry { waited_ms, is_thorough: true, timeout: timing::wait(SEARCH_TIMEOUT) };
        let candidates = self.candidates(grade.address.query, inquiry).await?;
        let is_overdue = waited_ms >= KEEP_WAITING_DAYS * DAY_MS;
        let is_hopeless = candidates.first().is_none() && (is_overdue || candidates.missing.have_all_answered());
        // An erasure before the grade came may have been that of an earlier run with the name.
        if candidates.erased_age_ms.is_some_and(|erased_age_ms| erased_age_ms <= waited_ms || is_hopeless) {
            tracing::info!(number, "erasing a waiting grade, because its run was erased");
            return Ok(Fate::Gone);
        }
        if grade.state != DeliveryState::Waiting {
            return Ok(Fate::Unchanged);
        }
        if is_hopeless {
            return Ok(Fate::Notice(DeliveryState::Expired, why_not_found(&candidates)));
        }
        if candidates.is_unclear_for(&grade.submission.grade) {
            return Ok(Fate::Notice(DeliveryState::Ambiguous, candidates.refusal()));
        }
        let Some(run) = candidates.first() else { return Ok(Fate::Unchanged) };
        if self.must_queue(&grade.address, number, Some(run)) {
            return Ok(Fate::Unchanged);
        }
        Ok(match self.deliver_to(run, &candidates, grade.submission.clone()).await {
            Ok(graded) => {
                tracing::info!(number, "delivered a waiting grade");
                activity::note();
                fate_of_delivered(graded)
            }
            Err(error) if matches!(error.code, ErrorCode::Refused | ErrorCode::BadRequest | ErrorCode::Conflict) => {
                Fate::Notice(DeliveryState::Refused, error.message)
            }
            Err(error) if is_overdue => Fate::Notice(DeliveryState::Expired, error.message),
            Err(error) => {
                tracing::debug!(%error, number, "the run's site has not taken a waiting grade");
                Fate::Unchanged
            }
        })
    }
}

fn age_ms(time_ms: u64) -> u64 {
    TimeMs::now().0.saturating_sub(time_ms)
}

fn why_not_found(candidates: &Candidates) -> String {
    if !candidates.missing.have_all_answered() {
        let members = candidates.missing.silent_names();
        format!("its run was not found in {KEEP_WAITING_DAYS} days. If it is at {members}, send the grade there")
    } else if candidates.has_later {
        "the only runs of this name were recorded after the grade came. If it is about one, send it again".into()
    } else {
        "all sites have answered, and none has a run of this name: check the name, and send the grade again".into()
    }
}

/// The sender has long had its reply, so a warning that it could act on becomes a notice.
fn fate_of_delivered(graded: Graded) -> Fate {
    let mut warnings = Vec::from_iter(graded.ended.response.no_lesson.into_iter().map(|none| none.reason));
    warnings.retain(|it| it.starts_with(SEVERAL_RUNS) || (api::is_about_correction(it) && !api::is_about_run(it)));
    if warnings.is_empty() { Fate::Gone } else { Fate::Notice(DeliveryState::Warned, warnings.join("; ")) }
}
