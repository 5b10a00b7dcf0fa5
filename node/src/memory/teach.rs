//! Lessons written, rated, withdrawn and looked at, one at a time.

use folklore_protocol::{
    Claim, Evidence, Lesson, LessonDraft, LessonId, Outcome, Record, Standing, State, Verdict, canonical::Lines,
    claim::MAX_REASON_BYTES,
};
use folklore_store::{bank::BankInfo as StoreBank, catalogue::Wish};

use super::{Memory, read_failed, write_failed};
pub(super) use crate::sanitize::{brief, redacted as shown};
use crate::{
    api::{self, Answer, ApiError},
    sanitize::Redactions,
};

impl Memory {
    pub(super) fn teach_now(&self, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        let bank = self.bank(request.bank.as_deref())?;
        self.check_may_write(&bank)?;
        let draft = request.draft();
        let mut evidence = Evidence::told("person");
        if let Some(given) = request.evidence {
            evidence.outcome = given.outcome.unwrap_or(Outcome::Unknown);
            evidence.attempts = u32::from(evidence.outcome != Outcome::Unknown);
            evidence.reward_milli = given.reward_milli;
            evidence.agent = given.agent;
            evidence.judged_by = given.judged_by;
        }
        Ok(self.0.ingest.teach(&bank.id, draft, evidence)?)
    }

    pub(super) fn check_may_write(&self, bank: &StoreBank) -> Answer<()> {
        Ok(self.0.ingest.check_may_write(&bank.id)?)
    }

    /// The bank that a claim about a lesson goes to: the first that speaks of it.
    fn bank_of(&self, id: &LessonId) -> Answer<StoreBank> {
        let spoken = self.0.catalogue.standing(id, None).map(|(bank, ..)| bank);
        let bank = spoken.and_then(|id| self.0.store.banks().into_iter().find(|b| b.id == id));
        bank.ok_or_else(|| ApiError::not_found(format!("no bank here speaks of lesson {id}")))
    }

    pub(super) fn rate_now(&self, request: api::RateRequest) -> Answer<api::StandingResponse> {
        let id = self.lesson(&request.id)?;
        let run =
            match &request.run {
                None => None,
                Some(text) => Some(hex32(text).ok_or_else(|| {
                    ApiError::bad_request(format!("'{text}' is not a run digest: it has 64 hex digits"))
                })?),
            };
        let bank = self.bank_of(&id)?;
        self.check_may_write(&bank)?;
        let verdict: Verdict = request.verdict;
        self.0.ingest.claim(&bank.id, vec![Claim::Rated { lesson_id: id, verdict, run }])?;
        self.standing_of(id, &bank)
    }

    pub(super) fn withdraw_now(&self, request: api::WithdrawRequest) -> Answer<api::StandingResponse> {
        let id = self.lesson(&request.id)?;
        let bank = self.bank_of(&id)?;
        let (_, _, standing) =
            self.0.catalogue.standing(&id, Some(&bank.id)).ok_or_else(|| ApiError::not_found("no such lesson"))?;
        let policy = self.0.catalogue.policy(&bank.id);
        let me = self.me();
        // Taken back by this node itself it may be learned anew, which whoever withdraws it does not want.
        let fell = self.0.ingest.was_retracted(&bank.id, &id);
        let may = fell || bank.owner == me || policy.curators.contains(&me) || standing.authors.contains(&me);
        if standing.withdrawn && !standing.authors.contains(&me) && !fell {
            return self.standing_of(id, &bank); // It is withdrawn already; saying so again adds nothing.
        }
        if !may {
            return Err(ApiError::refused(
                "only who taught a lesson, the bank's owner or a curator can withdraw it; 'folklore rate ID hurt' tells \
                 others that it misleads",
            ));
        }
        let mut reason = request.reason.unwrap_or_default();
        let mut redactions = Redactions::default();
        redactions.sanitize(&mut reason, Lines::Many);
        if reason.len() > MAX_REASON_BYTES {
            return Err(ApiError::bad_request(format!(
                "the reason has {} bytes, the limit is {MAX_REASON_BYTES}",
                reason.len()
            )));
        }
        self.0.ingest.claim(&bank.id, vec![Claim::Withdrawn { lesson_id: id, reason }])?;
        Ok(api::StandingResponse { redacted: redactions.report(), ..self.standing_of(id, &bank)? })
    }

    /// Erases the text; what the records say of the lesson stays, so that this node and its peers go on agreeing.
    pub(super) fn forget_now(&self, request: &api::ForgetRequest) -> Answer<api::ForgetResponse> {
        let id = self.lesson(&request.id)?;
        let again = self.0.store.is_forgotten(&id);
        let forgotten = self.0.store.forget(&[id]).map_err(write_failed)?;
        let mut left = Vec::new();
        if let Some(error) = forgotten.not_rewritten {
            left.push(format!("bytes of it stay in the database file until that is rewritten: {error}"));
        }
        if let Err(traces) = self.0.catalogue.forget(&[id]) {
            left.extend(traces.lines());
        }
        let aside = |name: String| {
            format!("{name} in the store was put aside by an earlier recovery or rewrite and may have it: delete it")
        };
        left.extend(forgotten.copies.into_iter().map(aside));
        Ok(api::ForgetResponse { id: id.to_string(), erased: forgotten.erased > 0, again, left })
    }

    fn standing_of(&self, id: LessonId, bank: &StoreBank) -> Answer<api::StandingResponse> {
        let (_, state, standing) = self
            .0
            .catalogue
            .standing(&id, Some(&bank.id))
            .ok_or_else(|| ApiError::not_found(format!("no lesson {id} in bank '{}'", bank.name)))?;
        Ok(api::StandingResponse { id: id.to_string(), standing: to_standing(state, &standing), redacted: Vec::new() })
    }

    pub(super) fn show_now(&self, request: &api::ShowRequest) -> Answer<api::ShowResponse> {
        if request.limit > api::MAX_CLAIMS_LIMIT {
            return Err(ApiError::bad_request(format!("limit is 0 to {}", api::MAX_CLAIMS_LIMIT)));
        }
        let id = self.lesson(&request.id)?;
        let bank = self.bank_of(&id)?;
        if let Some(rule) = self.0.catalogue.kept_back_by(&id) {
            return Err(ApiError::refused(format!(
                "lesson {id} is kept back: its text holds what looks like a secret ({rule}). Who taught it can withdraw it"
            )));
        }
        if self.0.store.is_forgotten(&id) {
            return Err(ApiError::not_found(format!(
                "lesson {id} was forgotten here; 'folklore teach' would bring it back"
            )));
        }
        let lesson = self.0.store.lesson(&id).map_err(read_failed)?.ok_or_else(|| {
            ApiError::not_found(format!(
                "the records here name lesson {id}, but no peer has sent its text yet; it is asked for at every contact"
            ))
        })?;
        let (_, state, standing) = self
            .0
            .catalogue
            .standing(&id, Some(&bank.id))
            .ok_or_else(|| ApiError::not_found(format!("no bank here speaks of lesson {id}")))?;
        let (claims, total) =
            self.0.catalogue.claims_page(&bank.id, &id, request.offset, request.limit).map_err(read_failed)?;
        let end = request.offset.saturating_add(claims.len());
        Ok(api::ShowResponse {
            lesson: to_view(&lesson),
            standing: to_standing(state, &standing),
            authors: standing.authors.iter().map(ToString::to_string).collect(),
            claims: claims.iter().map(to_claim).collect(),
            total: total as u64,
            next: (end < total && !claims.is_empty()).then_some(end),
            bank: bank.id.to_string(),
        })
    }

    pub(super) fn list_now(&self, request: api::ListRequest) -> Answer<api::ListResponse> {
        if request.limit == 0 || request.limit > api::MAX_LIST_LIMIT {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        let bank = request.bank.as_deref().map(|name| self.bank(Some(name))).transpose()?.map(|b| b.id);
        let kinds = request.kind.into_iter().collect();
        let wish = Wish { bank, kinds, domain: request.domain, ..Wish::default() };
        let (page, total) = self.0.catalogue.list(&wish, request.offset, request.limit).map_err(read_failed)?;
        let lessons = page.into_iter().map(|listed| api::LessonSummary {
            id: listed.lesson.id().to_string(),
            kind: listed.lesson.kind,
            title: shown(&listed.lesson.title),
            task: shown(&listed.lesson.task),
            domain: shown(&listed.lesson.domain),
            state: listed.state,
            taught_by: listed.standing.taught_by,
        });
        let end = request.offset.saturating_add(request.limit);
        Ok(api::ListResponse { lessons: lessons.collect(), total: total as u64, next: (end < total).then_some(end) })
    }
}

pub(super) fn to_view(lesson: &Lesson) -> api::LessonView {
    let LessonDraft { kind, title, applies_when, not_when, content, task, domain, tags } = lesson.fields();
    let fields = LessonDraft {
        kind: *kind,
        title: shown(title),
        applies_when: shown(applies_when),
        not_when: shown(not_when),
        content: shown(content),
        task: shown(task),
        domain: shown(domain),
        tags: tags.iter().map(|tag| shown(tag)).collect(),
    };
    api::LessonView { id: lesson.id().to_string(), fields }
}

pub(super) fn to_standing(state: State, s: &Standing) -> api::Standing {
    let (taught_by, helped, hurt, disputed) = (s.taught_by, s.helped, s.hurt, s.disputed);
    api::Standing { state, taught_by, helped, hurt, disputed }
}

fn to_claim(record: &Record) -> api::ClaimView {
    let mut evidence = None;
    let mut why = None;
    let claim = match record.claim() {
        Claim::Taught { evidence: e, .. } => {
            evidence = Some(api::EvidenceView {
                outcome: e.outcome,
                reward_milli: e.reward_milli,
                attempts: e.attempts,
                judged_by: shown(&e.judged_by),
                induced_by: shown(&e.induced_by),
                agent: shown(&e.agent),
            });
            "taught"
        }
        Claim::Rated { verdict: Verdict::Helped, .. } => "helped",
        Claim::Rated { verdict: Verdict::Hurt, .. } => "hurt",
        Claim::Disputed { reason, .. } => {
            why = Some(shown(reason));
            "disputed"
        }
        Claim::Withdrawn { reason, .. } => {
            why = Some(shown(reason));
            "withdrawn"
        }
        Claim::Endorsed { .. } => "endorsed",
        Claim::Policy(_) => "policy",
        Claim::Revoked { .. } => "revoked",
        Claim::Rotated { .. } => "rotated",
        Claim::Succeeds { .. } => "succeeds",
    };
    api::ClaimView {
        author: record.author().to_string(),
        seq: record.seq(),
        at: api::TimeMs(record.fields().at_ms),
        claim: claim.into(),
        reason: why.filter(|r| !r.is_empty()),
        evidence,
    }
}

fn hex32(text: &str) -> Option<[u8; 32]> {
    data_encoding::HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok()?.try_into().ok()
}
