//! Takes the grades that other members send for this node's runs.

use std::collections::VecDeque;

use folklore_api::{self as api, ApiError, ApiResult, EndResponse, Grade};
use folklore_banks::{
    ExchangeKey, GradeOffer, GradeQuestion, GradeReceiver, Namesakes, NamesakesQuery, RunQuery, View, wait,
};
use folklore_event_handlers::Alias;
use folklore_events::NameHash;
use folklore_pacing::Busy;
use folklore_protocol::{AuthorId, BankId, Outcome, canonical};
use folklore_scope::Environment;
use parking_lot::Mutex;

use super::{
    Grades, Submission,
    envelope::{MAX_ENVELOPE_BYTES, OneTimeKey, Opened},
};
use crate::run_names::Asker;

/// Beyond this the oldest offer is dropped, and its sender is told to try again.
const MAX_OFFERS: usize = 256;
/// The age in an offer for a run that a gateway has yet to send. Any other offer outranks it.
pub(super) const UNRECORDED_AGE_MS: u64 = u64::MAX;

struct OpenOffer {
    key: OneTimeKey,
    bank: BankId,
    query: RunQuery,
    /// The pieces so far.
    envelope: Vec<u8>,
}

pub(super) struct Receiver {
    grades: Grades,
    /// Oldest first.
    offers: Mutex<VecDeque<OpenOffer>>,
}

impl GradeReceiver for Receiver {
    fn answer(&self, bank: BankId, question: GradeQuestion) -> ApiResult<Option<Vec<u8>>> {
        Ok(match question {
            GradeQuestion::Find(query) => self.offer(bank, query)?.as_ref().map(canonical::encode),
            GradeQuestion::Piece { offer, bytes, is_last } => {
                self.receive(&offer, &bytes, is_last)?.as_ref().map(canonical::encode)
            }
            GradeQuestion::List(query) => self.list(bank, &query)?.as_ref().map(canonical::encode),
        })
    }
}

impl Receiver {
    pub fn new(grades: Grades) -> Self {
        Self { grades, offers: Mutex::default() }
    }

    fn offer(&self, bank: BankId, query: RunQuery) -> ApiResult<Option<GradeOffer>> {
        let age_ms = match self.grades.within(bank).find(&query, Asker::Member)? {
            Some(found) => self.grades.age_ms(&found)?,
            None if self.grades.conversations.gateways.may_bring(query.name.into(), bank) => UNRECORDED_AGE_MS,
            None => return Ok(None),
        };
        let key = OneTimeKey::generate()?;
        let offer = GradeOffer { key: key.public, age_ms };
        self.keep(OpenOffer { key, bank, query, envelope: Vec::new() });
        Ok(Some(offer))
    }

    fn list(&self, bank: BankId, query: &NamesakesQuery) -> ApiResult<Option<Namesakes>> {
        let environment = Environment::named(&query.environment);
        let grades = self.grades.seen_through(View { bank: Some(bank), environment, ..View::default() });
        let mut list = grades.namesakes(&query.run, Asker::Member, query.min_age_ms)?;
        list.may_bring = list.runs.is_empty() && grades.conversations.gateways.may_bring(query.run.name.into(), bank);
        Ok(if list == Namesakes::default() { None } else { Some(list) })
    }

    fn keep(&self, offer: OpenOffer) {
        let mut offers = self.offers.lock();
        if offers.len() >= MAX_OFFERS {
            offers.pop_front();
        }
        offers.push_back(offer);
    }

    fn take(&self, key: &ExchangeKey) -> Option<OpenOffer> {
        let mut offers = self.offers.lock();
        let position = offers.iter().position(|offer| offer.key.public == *key)?;
        offers.remove(position)
    }

    fn receive(&self, key: &ExchangeKey, piece: &[u8], is_last: bool) -> ApiResult<Option<Vec<u8>>> {
        let Some(mut offer) = self.take(key) else { return Ok(None) };
        offer.envelope.extend_from_slice(piece);
        if offer.envelope.len() > MAX_ENVELOPE_BYTES {
            return Ok(None);
        }
        if !is_last {
            self.keep(offer);
            return Ok(Some(Vec::new()));
        }
        let Opened { sender, grade, key } = offer.key.open(&offer.envelope)?;
        let result = self.apply(offer.bank, &offer.query, &sender, &grade);
        Ok(Some(key.seal_result(serde_json::json!(result).to_string().into())?))
    }

    fn apply(&self, bank: BankId, query: &RunQuery, sender: &AuthorId, json: &[u8]) -> ApiResult<EndResponse> {
        let grades = self.grades.within(bank);
        if !grades.may_grade(&bank, sender) {
            return Err(ApiError::refused("only a member that may write to the run's bank can grade it"));
        }
        let mut submission: Submission = serde_json::from_slice(json)
            .map_err(|error| ApiError::bad_request(format!("cannot read the grade ({error}): upgrade that node")))?;
        submission.grade = submission.grade.checked()?;
        let receipt = submission.id.as_ref().map(|id| NameHash::of(&format!("\0grade {id} of {sender}")));
        let is_repeated = receipt.is_some_and(|receipt| !grades.conversations.aliases.of(&receipt).is_empty());
        if is_repeated {
            // The sender only lacks the confirmation, and a newer grade may have come meanwhile.
            submission = Grade::from(Outcome::Unknown).into();
        }
        let _busy = Busy::begin();
        let settled = wait(grades.settle(*query, None))?;
        let found = grades.find(query, Asker::Member)?;
        let found =
            found.ok_or_else(|| ApiError::unavailable("the run is not recorded there: send the grade again"))?;
        let mut ended = grades.apply(found, submission, settled.warning)?.response;
        if let Some(name) = receipt
            && !is_repeated
        {
            grades.conversations.aliases.add(Alias {
                name,
                target: query.name,
                at_ms: grades.memory.ingest().now_ms(),
            });
        }
        tracing::info!(%sender, outcome = %ended.outcome, "a member has graded a run of this node");
        // The other reasons and the redactions describe the run's steps, which stay here.
        ended.no_lesson.retain(|none| api::is_about_correction(&none.reason));
        Ok(EndResponse { replaced: Vec::new(), redacted: Vec::new(), ..ended })
    }
}
