//! The curation service: approves lessons, and writes a curator's pins and approvals to its banks.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult, BankLabel, short_id};
use folklore_banks::Banks;
use folklore_ingest::Ingest;
use folklore_protocol::{BankId, Basis, Claim, Lesson, LessonId};
use folklore_recall::{
    Approval, Approvals, ApproveRequest, Danger, Decision, Harm, HeldLesson, Leftover, has_decisions, shown_text,
};
use folklore_store::storage::bank::BankInfo;

#[derive(Clone)]
pub struct Curation {
    pub(crate) banks: Arc<Banks>,
    pub(crate) ingest: Ingest,
    pub(crate) approvals: Approvals,
}

impl Curation {
    /// Approves a lesson or revokes its approval, on this node and in the banks that this node curates. Idempotent.
    pub fn approve(&self, request: &ApproveRequest) -> ApiResult<Approval> {
        let lesson = self.approvals.find(&request.id)?;
        let id = lesson.id();
        if request.retry {
            return self.retry(&lesson)?.ok_or_else(|| self.not_retried(&lesson));
        }
        if request.revoke && request.local && self.approvals.is_foreign_code(&lesson) {
            return Ok(on_this_node(self.approvals.decline(&lesson)?));
        }
        if !request.revoke
            && let Some(leftover) = self.approvals.leftovers().holding(&lesson)
        {
            let approval = self.release_leftover(&lesson, leftover, request.local)?;
            if self.approvals.holds(&lesson).is_none() {
                return Ok(approval);
            }
        }
        if !request.revoke
            && let Some(offered) = self.retry(&lesson)?
        {
            return Ok(offered);
        }
        let mut curated = if request.local { Vec::new() } else { self.curated_banks() };
        curated.retain(|bank| self.banks.catalogue.standing(&id, Some(&bank.id)).is_some());
        let proposed_in = self.decide_proposal(&curated, id, request.revoke)?;
        if self.approvals.inherent_danger(&lesson).is_none() && !proposed_in.is_empty() {
            let reason = Danger::Proposed.to_string();
            let lesson =
                HeldLesson { id: id.to_string(), reason, text: shown_text(&lesson), approved: !request.revoke };
            return Ok(Approval { lesson, banks: Vec::new(), stored_in: None, proposed_in });
        }
        if self.approvals.describe(&lesson).is_none()
            && proposed_in.is_empty()
            && self.approvals.holds(&lesson).is_some()
        {
            return Err(ApiError::refused(
                "a proposal is decided for the whole bank: approve it at an owner's or a moderator's node, without \
                 --local",
            ));
        }
        let described = self.approvals.describe_for_approval(&lesson, !curated.is_empty())?;
        for bank in &curated {
            self.write(&bank.id, &self.changes_of_approval(bank, id, request.revoke)?)?;
            if request.revoke {
                self.overrule_models(bank, &lesson)?;
            }
        }
        let mut decided = self.approvals.set(&lesson, described, !request.revoke)?;
        let is_suspended = |(bank, ..): (BankId, _, _)| self.ingest.library().is_suspended(&bank, &lesson);
        if !request.revoke && self.banks.catalogue.standing(&id, None).is_some_and(is_suspended) {
            decided.reason += "; it stays disabled until it is tried again";
        }
        let banks = curated.iter().map(BankLabel::from).collect();
        Ok(Approval { lesson: decided, banks, stored_in: None, proposed_in })
    }

    /// Offers a routine that keeps failing for another try. `None` for any other lesson, and for one that is held.
    fn retry(&self, lesson: &Lesson) -> ApiResult<Option<Approval>> {
        if self.approvals.holds(lesson).is_some() || !self.ingest.library().retry_routine(lesson)? {
            return Ok(None);
        }
        let reason = "offered again, and disabled if it fails once more".to_owned();
        let offered = HeldLesson { id: lesson.id().to_string(), reason, text: shown_text(lesson), approved: true };
        Ok(Some(on_this_node(offered)))
    }

    fn not_retried(&self, lesson: &Lesson) -> ApiError {
        let id = lesson.id().to_string();
        let id = short_id(&id);
        match self.approvals.holds(lesson) {
            Some(danger) => ApiError::refused(format!(
                "lesson {id} is pending review, because it {danger}: read it with 'folklore show {id}', and approve \
                 it first"
            )),
            None => ApiError::not_found(format!("lesson {id} is not a disabled routine: see 'folklore review'")),
        }
    }

    /// Records that a person has read a later version of an erased lesson.
    fn release_leftover(&self, lesson: &Lesson, leftover: Leftover, is_local: bool) -> ApiResult<Approval> {
        let id = lesson.id();
        let reason = Danger::Leftover.to_string();
        let mut released = HeldLesson { id: id.to_string(), reason, text: shown_text(lesson), approved: true };
        let mut decided_in = Vec::new();
        if !leftover.is_everywhere {
            released = self.approvals.set(lesson, released, true)?;
        } else if is_local && leftover.is_erased_here {
            return Err(ApiError::refused(
                "this node has erased an earlier version everywhere, so it decides for all members: leave out --local",
            ));
        } else {
            let bank = self.banks.of_lesson(&id, None)?;
            self.ingest.claim(&bank.id, vec![Claim::Endorsed { lesson_id: id }])?;
            if leftover.is_erased_here {
                decided_in.push(BankLabel::from(&bank));
            }
        }
        Ok(Approval { lesson: released, banks: Vec::new(), stored_in: None, proposed_in: decided_in })
    }

    /// Approves a lesson, or revokes that, in those of the `curated` banks where it is a change. Returns them.
    fn decide_proposal(&self, curated: &[BankInfo], lesson: LessonId, revoke: bool) -> ApiResult<Vec<BankLabel>> {
        let mut decided = Vec::new();
        for bank in curated {
            let freeze = self.ingest.library().freeze(&bank.id)?;
            let Some(freeze) = freeze.filter(|it| it.since.taught.contains(&lesson)) else { continue };
            let assessment = self.banks.catalogue.assess(&bank.id, &lesson);
            if assessment.is_none_or(|it| it.standing.withdrawn && it.basis != Basis::Replaced) {
                return Err(ApiError::not_found(format!("lesson {lesson} was withdrawn: see 'folklore review'")));
            }
            let decisions = match (freeze.decisions.changes.approval.approvals_of(&lesson), revoke) {
                (Some(records), true) => records.iter().map(|record| Decision::Undo { record: *record }).collect(),
                (None, false) => vec![Decision::Accept { lesson }],
                (Some(_), false) | (None, true) => Vec::new(),
            };
            self.write(&bank.id, &decisions)?;
            decided.push(bank.into());
        }
        Ok(decided)
    }

    /// Gives a verdict of harm if a model could clear the lesson, or has, so that every member holds it.
    fn overrule_models(&self, bank: &BankInfo, lesson: &Lesson) -> ApiResult<()> {
        if self.ingest.library().decisions(bank)?.verdicts.are_on() && self.approvals.is_clearable(&bank.id, lesson) {
            self.write(&bank.id, &[Decision::Verdict { lesson: lesson.id(), harm: Some(Harm::Unspecified) }])?;
        }
        Ok(())
    }

    fn changes_of_approval(&self, bank: &BankInfo, lesson: LessonId, revoke: bool) -> ApiResult<Vec<Decision>> {
        let decisions = self.ingest.library().decisions(bank)?;
        Ok(match (decisions.approvals.get(&lesson), revoke) {
            (Some(records), true) => records.iter().map(|record| Decision::Undo { record: *record }).collect(),
            (None, false) => vec![Decision::Approve { lesson }],
            (Some(_), false) | (None, true) => Vec::new(),
        })
    }

    /// The banks for whose members this node may decide.
    pub(crate) fn curated_banks(&self) -> Vec<BankInfo> {
        let Banks { me, catalogue, .. } = &*self.banks;
        let mut banks = self.banks.all();
        banks.retain(|bank| {
            let roster = self.banks.roster(bank);
            // A query-only member lacks the earlier decisions, and so could never undo one.
            let holds_records = catalogue.query_only(&bank.id).is_none();
            has_decisions(bank) && holds_records && roster.role(me).curator && roster.may_write(me)
        });
        banks
    }

    pub(crate) fn write(&self, bank: &BankId, decisions: &[Decision]) -> ApiResult<()> {
        Ok(self.ingest.claim(bank, decisions.iter().map(Decision::to_claim).collect())?)
    }
}

fn on_this_node(lesson: HeldLesson) -> Approval {
    Approval { lesson, banks: Vec::new(), stored_in: None, proposed_in: Vec::new() }
}
