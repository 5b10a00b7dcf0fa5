//! Keeps a grade from applying to part of a gateway's run: waits for the rest, follows it to another member, or warns.

use std::time::Duration;

use folklore_api::{
    ApiError, ApiResult, CALL_NOT_DECODED, CALL_TOO_LONG, RUN_LACKS_ANSWER, RUN_LACKS_STEPS, RUN_MAY_BE_SPLIT,
};
use folklore_banks::{RunQuery, View, local_bank};
use folklore_event_handlers::{GatewayId, Gateways, RunPart};
use folklore_events::{GapCause, GatewayCall, GatewayReply, NameHash, Origin, RunTag};
use folklore_pacing::timing;
use folklore_protocol::BankId;
use folklore_scope::Environment;

use super::{
    Grades,
    candidates::{Candidate, MAX_PAUSE_MS},
    receiving::UNRECORDED_AGE_MS,
    sending::{Holder, SEARCH_TIMEOUT, Search},
};
use crate::run_names::is_meant;

pub(super) const STILL_QUEUED: &str =
    "the grade was not stored, because a gateway may still have steps of its run: try again";
/// The wait for other members if the run looks complete here.
pub(super) const SHORT_SEARCH: Duration = Duration::from_secs(1);
/// Every member works for each question, so a larger fleet is not asked about a pass of a run that looks complete.
const MAX_ASKED_ABOUT_PASS: usize = 32;

/// A run of which no gateway has more to send.
#[derive(Default)]
pub(super) struct Settled {
    /// `None` unless this node has a gateway's run of the name.
    part: Option<RunPart>,
    pub warning: Option<&'static str>,
    /// Whether a missing gateway may soon come back.
    pub may_follow: bool,
}

impl Grades {
    /// Serves `POST /v1/hook/gateways`. `origin` has the caller's bank, confined as its token demands.
    pub async fn answer_gateway(self, origin: Origin, number: u64, call: GatewayCall) -> ApiResult<GatewayReply> {
        let mut bank = None;
        if origin.confined {
            bank = Some(self.blocking(move |this| this.memory.bank(origin.bank.as_deref())).await?.id);
        }
        let id = GatewayId { bank, number };
        let mut reply = GatewayReply::default();
        match call {
            GatewayCall::Report { round, unsent, replaces, revision } => {
                let has_unsent = !unsent.is_empty();
                self.update_gateways(move |gateways| {
                    gateways.report(id, round, unsent);
                    gateways.remove(bank, &replaces);
                })
                .await?;
                reply.round = round;
                tokio::select! {
                    next = self.conversations.gateways.next_round(round, has_unsent) => reply.round = next?,
                    changed = self.await_other_revision(revision) => reply.revision = Some(changed?),
                }
            }
            GatewayCall::Confirm { lessons } => {
                let this = bank.map_or_else(|| self.clone(), |bank| self.within(bank));
                reply.current = this.blocking(move |this| Ok(this.current_among(lessons))).await?;
            }
            GatewayCall::Probe { gateway } => {
                reply.is_gone = self.conversations.gateways.is_gone(GatewayId { bank, number: gateway }).await;
            }
            GatewayCall::Leave { mut replaces } => {
                replaces.push(number);
                self.update_gateways(move |gateways| gateways.remove(bank, &replaces)).await?;
            }
            GatewayCall::Gap { run, cause } => {
                self.update_gateways(move |gateways| gateways.note_gap(bank, run, cause)).await?;
            }
            GatewayCall::Settle { run, project, teaches } => {
                let this = bank.map_or_else(|| self.clone(), |bank| self.within(bank));
                let query = RunQuery { name: NameHash::of(&run), project: project.as_deref().map(NameHash::of) };
                let mut settled = this.settle(query, Some(id)).await?;
                reply.is_elsewhere = this.find_later_part(query, &mut settled, teaches).await?.is_some();
                reply.warnings.extend(settled.warning.map(String::from));
                if settled.part.is_some() && !reply.is_elsewhere {
                    let environment = Environment::of_project(project.as_deref().unwrap_or_default());
                    let this = this.seen_through(View { environment, ..this.memory.banks().view });
                    this.check_reused_name(query, teaches, &mut reply).await?;
                }
            }
        }
        Ok(reply)
    }

    /// A gateway ends its caller's latest run itself. If the name may mean another, the grade must go to `/v1/end`.
    async fn check_reused_name(&self, query: RunQuery, teaches: bool, reply: &mut GatewayReply) -> ApiResult<()> {
        let candidates = self.candidates_now(query, teaches).await?;
        if !candidates.are_several() {
            return Ok(());
        }
        reply.is_ambiguous = candidates.are_ambiguous();
        if candidates.first().is_some_and(Candidate::is_own_gateways) {
            reply.warnings.push(candidates.warning("this caller's latest"));
        } else {
            reply.is_elsewhere = true;
        }
        Ok(())
    }

    async fn update_gateways(&self, update: impl FnOnce(&Gateways) + Send + 'static) -> ApiResult<()> {
        self.blocking(move |this| {
            update(&this.conversations.gateways);
            Ok(())
        })
        .await
    }

    /// Waits until the site's gateways have sent the run. Fails as unavailable if more of it may come soon.
    pub(super) async fn settle(&self, query: RunQuery, asking: Option<GatewayId>) -> ApiResult<Settled> {
        let mut run = RunTag::from(query.name);
        if asking.is_none() {
            // The grade may name a run of another route, or a gateway's run by its id.
            match self.blocking(move |this| this.gateway_tag(&query)).await? {
                Some(tag) => run = tag,
                None => return Ok(Settled::default()),
            }
        }
        let banks: Vec<BankId> = self.memory.banks().all().iter().map(|bank| bank.id).collect();
        let arrival = self.conversations.gateways.await_run(run, &banks, asking).await?;
        let part = self.blocking(move |this| this.part(&query)).await?;
        if arrival.is_queued || (arrival.may_follow && part.as_ref().is_some_and(|part| !part.looks_complete)) {
            return Err(ApiError::unavailable(STILL_QUEUED));
        }
        let warning = match &part {
            Some(part) if part.began_ms < arrival.doubtful_before_ms => Some(match arrival.unread {
                Some((GapCause::TooLong, before_ms)) if part.began_ms < before_ms => CALL_TOO_LONG,
                Some((GapCause::Encoding, before_ms)) if part.began_ms < before_ms => CALL_NOT_DECODED,
                _ => RUN_LACKS_STEPS,
            }),
            Some(part) if part.lacks_answer => Some(RUN_LACKS_ANSWER),
            _ => None,
        };
        Ok(Settled { part, warning, may_follow: arrival.may_follow })
    }

    fn part(&self, query: &RunQuery) -> ApiResult<Option<RunPart>> {
        let banks = self.memory.banks();
        let found = self
            .conversations
            .find_named(query, |origin, bank| is_meant(origin, query) && banks.view.shows(&banks.store, bank))?;
        found.map_or(Ok(None), |found| self.conversations.part_of(&found))
    }

    /// The member at which the run has gone on. Sets the warning if a part may be elsewhere and cannot take the grade.
    pub(super) async fn find_later_part(
        &self,
        query: RunQuery,
        settled: &mut Settled,
        teaches: bool,
    ) -> ApiResult<Option<Holder>> {
        let Some(part) = &settled.part else { return Ok(None) };
        if part.looks_complete && !teaches {
            let others = self.memory.banks().engine.presence(part.bank).await?.members.len();
            if others == 0 || others > MAX_ASKED_ABOUT_PASS {
                return Ok(None);
            }
        }
        let wait = timing::wait(if part.looks_complete { SHORT_SEARCH } else { SEARCH_TIMEOUT });
        // The members measure their ages at some time during the search.
        let idle_before_ms = self.memory.ingest().now_ms().saturating_sub(part.touched_ms);
        let named = self.search_parts(part, query, wait).await?;
        let idle_ms = self.memory.ingest().now_ms().saturating_sub(part.touched_ms);
        let mut may_be_split = !part.looks_complete && !named.silent.is_empty();
        if let Some(other_idle_ms) = named.holders.iter().map(Holder::age_ms).min()
            && other_idle_ms < idle_ms + MAX_PAUSE_MS
        {
            let with_mark = |mark| RunQuery { project: Some(mark), ..query };
            if other_idle_ms < idle_ms {
                let later = self.search_parts(part, with_mark(part.continuation_mark), wait).await?.holders;
                // A repeated grade stays with the part that has counted it.
                if !later.is_empty() && !part.is_graded {
                    return Ok(later.into_iter().min_by_key(Holder::age_ms));
                }
                may_be_split |= !later.is_empty() || other_idle_ms < idle_before_ms;
            }
            if !may_be_split {
                // This part has repeated the earlier ones that have its task.
                let alike = self.search_parts(part, with_mark(part.opening_mark), wait).await?.holders;
                may_be_split |= alike.len() < named.holders.len();
            }
        }
        if may_be_split {
            settled.warning = Some(RUN_MAY_BE_SPLIT);
        }
        Ok(None)
    }

    async fn search_parts(&self, part: &RunPart, query: RunQuery, wait: Duration) -> ApiResult<Search> {
        let bank = self.memory.banks().all().into_iter().find(|bank| bank.id == part.bank);
        let Some(bank) = bank.filter(|bank| !local_bank::is_local(bank)) else { return Ok(Search::default()) };
        let mut search = self.search(&bank, query, wait).await?;
        search
            .holders
            .retain(|holder| holder.age_ms() != UNRECORDED_AGE_MS && self.may_grade(&bank.id, &holder.member));
        search.silent.retain(|member| self.may_grade(&bank.id, member));
        Ok(search)
    }
}
