//! Takes a conversation's report on the lessons that it was given.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{ApiError, ApiResult, FeedbackRequest, FeedbackResponse, ReportVerdict};
use folklore_protocol::LessonId;

use super::Lessons;

const MAX_REPORTED: usize = 256;

impl Lessons {
    /// Counts nothing unless all ids are known, so that a corrected call does not count a lesson twice.
    pub fn report(&self, request: &FeedbackRequest) -> ApiResult<FeedbackResponse> {
        let verdicts = self.verdicts(request)?;
        let catalogue = &self.banks.catalogue;
        let mut counted = BTreeSet::new();
        let mut current = BTreeSet::new();
        // The reporter does not know which bank a lesson came from.
        for bank in self.banks.preferred(request.bank.as_deref())? {
            let mut in_bank = verdicts.clone();
            in_bank.retain(|id, _| catalogue.standing(id, Some(&bank.id)).is_some());
            in_bank.retain(|id, _| self.may_judge(id));
            if !in_bank.is_empty() && self.ingest.library().takes_reports(&bank.id) {
                self.teacher.report(&bank.id, &in_bank)?;
                current.extend(in_bank.keys().copied().filter(|id| catalogue.teaches(&bank.id, id)));
                counted.extend(in_bank.into_keys());
            }
        }
        let mut response = FeedbackResponse::default();
        for (id, verdict) in verdicts {
            if counted.contains(&id) {
                response.counted.count(verdict);
            } else {
                response.skipped.push(id.to_string());
            }
            if verdict == ReportVerdict::Wrong && current.contains(&id) {
                response.to_correct.push(id.to_string());
            }
        }
        Ok(response)
    }

    /// A lesson in several lists gets the verdict that says most: wrong, or else helped.
    fn verdicts(&self, request: &FeedbackRequest) -> ApiResult<BTreeMap<LessonId, ReportVerdict>> {
        let lists = [
            (&request.irrelevant, ReportVerdict::Irrelevant),
            (&request.helped, ReportVerdict::Helped),
            (&request.wrong, ReportVerdict::Wrong),
        ];
        let mut named = Vec::new();
        for (list, verdict) in lists {
            // Models also join ids with commas, and copy the brackets in which a block shows them.
            let ids = list.iter().flat_map(|text| text.split([',', ' ', '[', ']', '"'])).filter(|id| !id.is_empty());
            named.extend(ids.map(|id| (id, verdict)));
        }
        if !(1..=MAX_REPORTED).contains(&named.len()) {
            return Err(ApiError::bad_request(format!(
                "name 1 to {MAX_REPORTED} lessons as helped, irrelevant or wrong"
            )));
        }
        let mut verdicts = BTreeMap::new();
        for (text, verdict) in named {
            let id = self.resolve(text)?;
            self.banks.of_lesson(&id, request.bank.as_deref())?;
            verdicts.insert(id, verdict);
        }
        Ok(verdicts)
    }
}
