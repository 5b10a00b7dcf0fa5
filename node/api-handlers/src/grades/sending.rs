//! Finds the member that has a run, and hands it a grade.

use std::{collections::BTreeMap, time::Duration};

use folklore_api::{self as api, ApiError, ApiResult, EndResponse, ErrorCode, Graded, InBank};
use folklore_banks::{GradeOffer, GradeQuestion, RunQuery, RunQuestion, SiteNames, decode_reply, local_bank};
use folklore_formats::brief;
use folklore_pacing::timing;
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, BankId, SurveyReply};
use folklore_scope::Environment;
use folklore_store::{
    run::{MAX_LINE_BYTES, clean, one_line, shorten},
    storage::bank::BankInfo,
};
use futures::future::try_join_all;

use super::{
    Grades, Submission,
    envelope::{MAX_ENVELOPE_BYTES, OneTimeKey},
    receiving::UNRECORDED_AGE_MS,
};

/// Only a member that is connected and does not answer makes the search take this long.
pub(super) const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
/// The reply to the last piece waits for the holder's disk.
const PIECE_TIMEOUT_MS: u64 = 20_000;
/// Leaves room for the other fields in a survey's question.
const PIECE_BYTES: usize = 4000;
/// The members that an error names.
const MAX_NAMED: usize = 3;

/// A member that has the run.
pub(super) struct Holder {
    bank: BankInfo,
    pub member: AuthorId,
    route: Vec<AuthorId>,
    offer: GradeOffer,
}

impl Holder {
    pub fn age_ms(&self) -> u64 {
        self.offer.age_ms
    }
}

/// Why a grade has not reached its run.
pub(super) enum Undelivered {
    Missing(Missing),
    /// The member that has the run has not confirmed the grade, and may do so later.
    Unconfirmed(ApiError),
}

impl Undelivered {
    pub fn into_error(self, run: &str, environment: Environment) -> ApiError {
        match self {
            Self::Missing(missing) => missing.into_error(run, environment),
            Self::Unconfirmed(error) => error,
        }
    }
}

/// No node that has answered has the run.
#[derive(Default)]
pub(super) struct Missing {
    /// The members that have not answered, with their names.
    silent: BTreeMap<AuthorId, String>,
    /// Whether this node is a query-only member of a bank, whose other members it cannot ask.
    is_query_only: bool,
}

impl Missing {
    pub fn have_all_answered(&self) -> bool {
        self.silent.is_empty()
    }

    pub fn silent_names(&self) -> String {
        let mut names = Vec::from_iter(self.silent.values().take(MAX_NAMED).cloned()).join(", ");
        if self.silent.len() > MAX_NAMED {
            names += &format!(" and {} more", self.silent.len() - MAX_NAMED);
        }
        names
    }

    fn into_error(self, run: &str, environment: Environment) -> ApiError {
        let run = brief(&redacted(run));
        if self.silent.is_empty() && self.is_query_only {
            return ApiError::not_found(format!(
                "no run is named '{run}' here, and a query-only member cannot ask others: send the grade to the run's node"
            ));
        }
        if self.silent.is_empty() {
            return ApiError::not_found(format!(
                "no run is named '{run}', here or at a connected full member, among those of {environment}: \
                 'folklore runs --all' lists a node's runs"
            ));
        }
        ApiError::unavailable(format!(
            "run '{run}' was not ended: it may be at a member that is down or cut off ({}). Try again later, or at \
             the run's own node",
            self.silent_names()
        ))
    }
}

/// What a survey of one bank has shown.
#[derive(Default)]
pub(super) struct Search {
    pub holders: Vec<Holder>,
    pub silent: Vec<AuthorId>,
}

impl Grades {
    /// Whether a member may send grades for the runs of a bank, and is believed to have one of them.
    pub(super) fn may_grade(&self, bank: &BankId, member: &AuthorId) -> bool {
        let roster = self.memory.banks().catalogue.roster(bank);
        roster.is_some_and(|roster| roster.may_write(member) && !roster.role(member).left)
    }

    /// The banks whose members are asked for a run. Blocks.
    pub(super) fn searched_banks(&self) -> Vec<BankInfo> {
        let mut banks = self.memory.banks().all();
        banks.retain(|bank| !bank.is_public() && !local_bank::is_local(bank));
        banks
    }

    /// The member with the latest run that matches `query`.
    pub(super) async fn find_holder(&self, query: RunQuery) -> ApiResult<Result<Holder, Missing>> {
        let banks = self.blocking(|this| Ok(this.searched_banks())).await?;
        let searches: Vec<_> =
            banks.iter().map(|bank| self.search(bank, query, timing::wait(SEARCH_TIMEOUT))).collect();
        let searches = try_join_all(searches).await?;
        self.blocking(move |this| Ok(this.choose_holder(&banks, searches))).await
    }

    /// The replies of a bank's members, and the members that have given none.
    pub(super) async fn survey(
        &self,
        bank: BankId,
        question: &RunQuestion,
        wait: Duration,
    ) -> ApiResult<(Vec<SurveyReply>, Vec<AuthorId>)> {
        let engine = &self.memory.banks().engine;
        let replies = engine.survey(bank, question, wait.as_millis() as u64).await?.replies;
        // A member that has announced its stop still has its runs.
        let mut silent: Vec<AuthorId> = engine.presence(bank).await?.members.iter().map(|member| member.id).collect();
        silent.retain(|member| replies.iter().all(|reply| reply.member != *member));
        Ok((replies, silent))
    }

    pub(super) async fn search(&self, bank: &BankInfo, query: RunQuery, wait: Duration) -> ApiResult<Search> {
        let (replies, silent) = self.survey(bank.id, &RunQuestion::Grade(GradeQuestion::Find(query)), wait).await?;
        let mut holders = Vec::new();
        for reply in replies {
            if let Some(offer) = decode_reply(&reply) {
                holders.push(Holder { bank: bank.clone(), member: reply.member, route: reply.route, offer });
            }
        }
        Ok(Search { holders, silent })
    }

    fn choose_holder(&self, banks: &[BankInfo], searches: Vec<Search>) -> Result<Holder, Missing> {
        let mut holders = Vec::new();
        let mut missing = Missing::default();
        for (bank, search) in banks.iter().zip(searches) {
            holders.extend(search.holders.into_iter().filter(|holder| self.may_grade(&bank.id, &holder.member)));
            self.note_missing(&mut missing, bank, &search.silent);
        }
        holders.into_iter().min_by_key(Holder::age_ms).ok_or(missing)
    }

    /// Adds the members of a bank that may have the run, although they have not offered it. Blocks.
    pub(super) fn note_missing(&self, missing: &mut Missing, bank: &BankInfo, silent: &[AuthorId]) {
        let names = SiteNames::new(self.memory.banks(), bank);
        for member in silent.iter().filter(|member| self.may_grade(&bank.id, member)) {
            missing.silent.insert(*member, site_name(&names, member));
        }
        missing.is_query_only |= self.memory.banks().catalogue.query_only(&bank.id).is_some();
    }

    /// Blocks.
    pub(super) fn site_name(&self, bank: &BankInfo, member: &AuthorId) -> String {
        site_name(&SiteNames::new(self.memory.banks(), bank), member)
    }

    /// The name of another site that has a run of this name, if one answers.
    pub async fn site_of(&self, run: &str) -> ApiResult<Option<String>> {
        let Ok(holder) = self.find_holder(RunQuery::new(run, None, self.memory.banks().view.environment)).await? else {
            return Ok(None);
        };
        self.name_of(holder).await.map(Some)
    }

    async fn name_of(&self, Holder { bank, member, .. }: Holder) -> ApiResult<String> {
        self.blocking(move |this| Ok(this.site_name(&bank, &member))).await
    }

    pub(super) async fn send(&self, holder: Holder, submission: &Submission) -> ApiResult<Result<Graded, Undelivered>> {
        let result = self.exchange(&holder, submission).await;
        let bank = Some((&holder.bank).into());
        // It has offered to take the grade only in case one of its gateways has the run.
        let is_in_doubt = holder.age_ms() == UNRECORDED_AGE_MS;
        let site = self.name_of(holder).await?;
        let error = match result {
            Ok(ended) => {
                let ended = InBank { response: printable(ended), bank };
                return Ok(Ok(Graded { ended, site: Some(site), waiting: false }));
            }
            Err(error) => ApiError::new(error.code, format!("the run is at {site}: {}", line(&error.message))),
        };
        // A gateway's queue is a matter of seconds, and its run would seem to have begun after a waiting grade.
        if error.code == ErrorCode::Unavailable && !is_in_doubt {
            Ok(Err(Undelivered::Unconfirmed(error)))
        } else {
            Err(error)
        }
    }

    async fn exchange(&self, holder: &Holder, submission: &Submission) -> ApiResult<EndResponse> {
        let banks = self.memory.banks();
        let json = serde_json::json!(submission).to_string();
        let (envelope, key) = OneTimeKey::generate()?.seal(&banks.key, &holder.offer.key, json.as_bytes())?;
        if envelope.len() > MAX_ENVELOPE_BYTES {
            return Err(ApiError::bad_request("the grade is too long to send there: shorten its reason"));
        }
        let mut result = Vec::new();
        let mut pieces = envelope.chunks(PIECE_BYTES).peekable();
        while let Some(piece) = pieces.next() {
            let is_last = pieces.peek().is_none();
            let question =
                RunQuestion::Grade(GradeQuestion::Piece { offer: holder.offer.key, bytes: piece.into(), is_last });
            let reply = banks.engine.ask_member(holder.bank.id, &holder.route, &question, PIECE_TIMEOUT_MS).await?;
            result = reply.ok_or_else(|| ApiError::unavailable("it has not confirmed the grade"))?;
        }
        serde_json::from_slice::<ApiResult<EndResponse>>(&key.open_result(result)?)
            .map_err(|error| ApiError::failed(format!("its reply cannot be read: {error}")))?
    }
}

fn site_name(names: &SiteNames<'_>, member: &AuthorId) -> String {
    let site = names.of(member);
    line(&site.name.unwrap_or(site.node))
}

/// Keeps a member's reply from forging lines of output.
fn printable(mut ended: EndResponse) -> EndResponse {
    for text in [&mut ended.name, &mut ended.digest, &mut ended.state].into_iter().chain(&mut ended.lessons) {
        *text = line(text);
    }
    ended.no_lesson.retain(|none| api::is_about_correction(&none.reason));
    for none in &mut ended.no_lesson {
        none.reason = one_line(&clean(&none.reason));
    }
    EndResponse { replaced: Vec::new(), redacted: Vec::new(), ..ended }
}

fn line(text: &str) -> String {
    shorten(&one_line(&clean(text)), MAX_LINE_BYTES)
}
