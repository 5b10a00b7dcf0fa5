//! `forget --everywhere`: signs the erasure requests, and reports which members will not follow them.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{Members, ids, local_bank};
use folklore_protocol::{
    AuthorId, BankId, Claim, Disclosure, LessonId, Record, Status,
    rulebook::{Change, Maker, Revision},
};
use folklore_recall::has_decisions;
use folklore_store::{
    example::{Example, Grades},
    storage::bank::BankInfo,
};

use super::{
    Lessons,
    copies::{Copies, remaining},
};

const REQUESTS_PER_COMMIT: usize = 256;

impl Lessons {
    /// Requests the erasure of a lesson, its copies and their [versions](Self::versions_to_erase) in each bank where
    /// this node may, and then forgets them all. Safe to repeat.
    pub(super) fn forget_everywhere(&self, text: &str) -> ApiResult<api::ForgetResponse> {
        let id = self.resolve(text)?;
        let was_stored = self.banks.catalogue.lesson(&id)?.is_some();
        let again = self.banks.store.is_forgotten(&id);
        let copies = self.copies(&id)?;
        let plan = self.plan_erasure(&id)?;
        if plan.iter().all(|(_, refusal)| refusal.is_some()) {
            let reason = plan.into_iter().find_map(|(_, refusal)| refusal);
            let reason = reason.unwrap_or_else(|| "this node has left the lesson's bank".into());
            let others = remaining("; its copies", &copies.folded).unwrap_or_default();
            return Err(ApiError::refused(format!(
                "{reason}; without --everywhere, 'forget' erases this node's copy{others}"
            )));
        }
        // The copies come first: once the lesson's own text is gone, a repeated request could not find them.
        let (earlier, later) = self.versions_to_erase(&id, &copies)?;
        let mut others: Vec<_> = earlier.iter().chain(&later).chain(&copies.folded).copied().collect();
        let reasons = plan.iter().filter_map(|(bank, _)| self.ingest.library().reason_for_ending(&bank.id, &id));
        others.extend(reasons.map(|body| body.id()));
        self.refuse_everywhere(&id, &plan)?;
        let mut erased_copies = Vec::new();
        for other in &others {
            erased_copies.push(api::ForgottenCopy {
                id: other.to_string(),
                earlier_wording: earlier.contains(other),
                later_wording: later.contains(other),
                banks: self.request_erasure(other, self.plan_erasure(other)?)?,
            });
        }
        let banks = self.request_erasure(&id, plan)?;
        let mut forgotten = self.forget_with(id, &others)?;
        // The background erasure may have been faster.
        forgotten.erased |= was_stored;
        forgotten.again = again;
        forgotten.left.extend(self.unnamed("copies in other projects or banks", copies.elsewhere, &forgotten.left));
        forgotten.left.extend(self.unnamed("lessons that quote it", copies.quoting, &forgotten.left));
        Ok(api::ForgetResponse { banks, copies: erased_copies, ..forgotten })
    }

    /// Requests the erasure of exactly these lessons where this node may, and forgets them all in one compaction.
    ///
    /// The rulebook erases those of them that `may_return`. That ends if another site turns out to have written the same
    /// text from its own runs.
    pub(crate) fn erase_all(
        &self,
        lessons: &[LessonId],
        may_return: &BTreeSet<LessonId>,
        report: &mut api::ErasureReport,
    ) -> ApiResult<()> {
        if lessons.is_empty() {
            return Ok(());
        }
        let mut requests = BTreeMap::<BankId, Vec<Claim>>::new();
        let mut shared = Vec::new();
        for id in lessons {
            for (bank, refusal) in self.plan_erasure(id)? {
                let is_erased = self.banks.catalogue.rule_status(&bank.id, id).is_some_and(|it| it.is_erased);
                if refusal.is_none() && !is_erased && !self.has_requested_erasure(&bank, id)? {
                    requests.entry(bank.id).or_default().push(Claim::erasure(*id));
                }
                if !local_bank::is_local(&bank) {
                    shared.push((bank, id, refusal));
                }
            }
        }
        for (bank, claims) in requests {
            claims.chunks(REQUESTS_PER_COMMIT).try_for_each(|claims| self.ingest.claim(&bank, claims.to_vec()))?;
        }
        for (bank, id, refusal) in shared {
            if self.banks.catalogue.assess(&bank.id, id).is_some_and(|it| it.disclosure != Disclosure::Erased) {
                let reason = refusal.as_deref().unwrap_or("another member supports it; erase it there or at the owner");
                report.elsewhere.push(format!("other members of '{}' keep {id}: {reason}", bank.name));
            }
        }
        if !may_return.is_empty() {
            self.banks.catalogue.erase_requested()?;
        }
        let is_revocable = |id: &LessonId| may_return.contains(id) && self.banks.store.is_erased(id);
        let forgotten = Vec::from_iter(lessons.iter().copied().filter(|id| !is_revocable(id)));
        let texts = self.erase_traces(lessons, &forgotten)?;
        report.left.extend(texts.left);
        report.incomplete |= texts.incomplete;
        Ok(())
    }

    /// The earlier wordings of a lesson and its folded copies, and the later ones that have its text word for word. A
    /// person must judge any other later wording, which may be the lesson without its secret.
    fn versions_to_erase(&self, id: &LessonId, copies: &Copies) -> ApiResult<(BTreeSet<LessonId>, BTreeSet<LessonId>)> {
        let catalogue = &self.banks.catalogue;
        let banks = self.banks.all();
        let versions = self.review.lineage.read(&self.banks)?;
        let is_original = |other: &LessonId| ApiResult::Ok(other == id || copies.folded.contains(other));
        // The approved version does not go with a proposal. Nor do its own earlier wordings, whose erasure would hold it.
        let library = self.ingest.library();
        let is_approved_version = |old: &LessonId| {
            banks.iter().any(|bank| {
                library.is_proposed(&bank.id, id)
                    && !library.is_proposed(&bank.id, old)
                    && catalogue.teaches(&bank.id, old)
            })
        };
        let mut earlier = BTreeSet::new();
        let mut descendants = BTreeSet::new();
        for original in copies.folded.iter().chain([id]) {
            earlier.extend(versions.earlier(original, |old| Ok(is_original(old)? || is_approved_version(old)))?);
            descendants.extend(versions.later(original, is_original)?);
        }
        // A wording that is in use again is a lesson of its own. Members may have one that this node never received.
        earlier.retain(|old| {
            let goes_with_it = |bank: &BankId| library.is_fallback(bank, old) && !library.is_proposed(bank, id);
            let is_kept =
                |bank: &BankInfo| catalogue.assess(&bank.id, old).is_some_and(|it| it.disclosure != Disclosure::Erased);
            !banks.iter().any(|bank| catalogue.teaches(&bank.id, old) && !goes_with_it(&bank.id))
                && (catalogue.holds(old) || banks.iter().any(is_kept))
        });
        // So is a restored one, whose copy would be erased with it.
        let mut restored = BTreeSet::new();
        for (bank, old) in banks.iter().flat_map(|bank| earlier.iter().map(move |old| (&bank.id, old))) {
            for later in catalogue.rulebook(bank, |rulebook| rulebook.children(old)) {
                if !earlier.contains(&later)
                    && !is_original(&later)?
                    && library.original_of(bank, &later)? == Some(*old)
                {
                    restored.insert(*old);
                }
            }
        }
        earlier = &earlier - &restored;
        earlier.extend(self.former_answers(id)?.difference(&copies.folded));
        let mut later = BTreeSet::new();
        for new in descendants.intersection(&copies.quoting).filter(|new| !earlier.contains(new)) {
            if self.plan_erasure(new)?.iter().all(|(_, refusal)| refusal.is_none()) {
                later.insert(*new);
            }
        }
        Ok((earlier, later))
    }

    /// The other answers to an example's situation that it outranks or that are no longer given. They repeat its task.
    fn former_answers(&self, id: &LessonId) -> ApiResult<BTreeSet<LessonId>> {
        let catalogue = &self.banks.catalogue;
        let mut answers = BTreeSet::new();
        let Some(example) = catalogue.lesson(id)?.and_then(|lesson| Example::of(&lesson)) else { return Ok(answers) };
        for bank in self.banks.all() {
            let Some(own) = catalogue.assess(&bank.id, id) else { continue };
            let rank = Grades::of(&own.standing).precedence();
            for (other, assessment) in catalogue.example_versions(&bank.id, example.key) {
                let other_rank = Grades::of(&assessment.standing).precedence();
                let is_outranked = other.example.project == example.project && other_rank <= rank;
                if is_outranked || other_rank.is_none() || assessment.standing.withdrawn {
                    answers.insert(other.lesson.id());
                }
            }
        }
        answers.remove(id);
        Ok(answers)
    }

    /// The banks that have records of a lesson, each with the reason why this node may not request its erasure there.
    fn plan_erasure(&self, id: &LessonId) -> ApiResult<Vec<(BankInfo, Option<String>)>> {
        let mut plan = Vec::new();
        for bank in self.banks.all() {
            let (_, total_claims) = self.banks.catalogue.claims_page(&bank.id, id, 0, 0)?;
            if total_claims == 0 {
                continue;
            }
            let is_author = self.own_claims(&bank, id)?.iter().any(|record| record.claim().body().is_some());
            let refusal = if !is_author && !self.banks.curates(&bank) {
                Some("only a lesson's author, the bank's owner or a moderator can erase it everywhere".into())
            } else if self.has_requested_erasure(&bank, id)? {
                None
            } else {
                self.banks.catalogue.check_claim(&bank.id, &Claim::erasure(*id)).err().map(|denial| denial.to_string())
            };
            plan.push((bank, refusal));
        }
        Ok(plan)
    }

    /// Signs the requests that `plan` allows, and reports on the banks that other nodes may have.
    fn request_erasure(
        &self,
        id: &LessonId,
        plan: Vec<(BankInfo, Option<String>)>,
    ) -> ApiResult<Vec<api::BankErasure>> {
        let mut reports = Vec::new();
        for (bank, refusal) in plan {
            if refusal.is_none() && !self.has_requested_erasure(&bank, id)? {
                // Another site may be restoring it just now, and only a revision reaches that copy.
                let is_restorable = has_decisions(&bank)
                    && (self.ingest.library().is_rule_version(&bank.id, id)
                        || !self.banks.catalogue.later_versions(&bank.id, id).is_empty());
                let changes = Vec::from_iter(is_restorable.then_some(Change::Erase { version: *id }));
                self.ingest.revisions().revise(
                    &bank.id,
                    Revision::new(Maker::Person, changes),
                    vec![(Claim::erasure(*id), None)],
                )?;
            }
            if !local_bank::is_local(&bank) {
                reports.push(self.report_erasure(bank, id, refusal)?);
            }
        }
        Ok(reports)
    }

    /// The claims about a lesson by this node's current and earlier keys.
    pub(super) fn own_claims(&self, bank: &BankInfo, id: &LessonId) -> ApiResult<Vec<Record>> {
        let roster = self.banks.roster(bank);
        let mut claims = self.banks.catalogue.claims(&bank.id, id)?;
        claims.retain(|record| roster.role(&record.author()).current_key == self.banks.me);
        Ok(claims)
    }

    /// Whether the request is this node's latest claim about the lesson.
    fn has_requested_erasure(&self, bank: &BankInfo, id: &LessonId) -> ApiResult<bool> {
        let own = self.own_claims(bank, id)?;
        let latest = own.iter().filter(|record| record.author() == self.banks.me).max_by_key(|record| record.seq());
        Ok(latest.is_some_and(|record| *record.claim() == Claim::erasure(*id)))
    }

    fn report_erasure(&self, bank: BankInfo, id: &LessonId, refusal: Option<String>) -> ApiResult<api::BankErasure> {
        let assessment = self.banks.catalogue.assess(&bank.id, id);
        let in_force = assessment.as_ref().is_some_and(|it| it.disclosure == Disclosure::Erased);
        let taught_by = match assessment {
            Some(assessment) if !in_force => ids(&assessment.standing.authors),
            _ => Vec::new(),
        };
        let problem = refusal.or_else(|| self.banks.engine.refusal(&self.banks.catalogue, &bank.id));
        let members = Members::of(&self.banks, bank)?;
        let Members { roster, peers, .. } = &members;
        let others = |test: &dyn Fn(&AuthorId) -> bool| {
            ids(members.keys().iter().filter(|key| **key != self.banks.me && test(key)))
        };
        let is_current = |key: &AuthorId| roster.may_read(key) && !roster.role(key).left;
        let was_met = |key: &AuthorId| peers.sharing.contains(key) || peers.query_only.contains(key);
        Ok(api::BankErasure {
            bank: (&members.bank).into(),
            in_force,
            taught_by,
            cannot_erase: others(&|key| is_current(key) && peers.outdated.contains(key)),
            unknown_version: others(&|key| is_current(key) && !was_met(key)),
            former_members: others(&|key| !is_current(key) && roster.role(key).status != Status::Retired),
            problem,
        })
    }
}
