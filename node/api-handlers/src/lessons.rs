//! The lesson service: teach, rate, edit, remove, forget, show and list.

mod changes;
mod copies;
mod erasure;
mod feedback;
pub(crate) mod folder;
mod handbook;
mod listing;
mod peer_lessons;
pub(crate) mod place_label;
mod places;
mod playbook_changes;
mod playbooks;
mod ranking;
mod readers;
mod refusal;
mod removal;
mod room;
mod sandbox;
mod scope;
mod teach;
mod timeline;
mod trail;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{self as api, ApiError, ApiResult, ForBank, InBank, MIN_ID_PREFIX};
use folklore_banks::{Banks, to_author, to_claim, to_standing, to_summary, to_view};
use folklore_config::{Eraser, files};
use folklore_events::parse_digest;
use folklore_fixes::tags::Tags;
use folklore_ingest::{Ingest, Teacher};
use folklore_privacy::{Redactions, redacted};
use folklore_protocol::{
    BankId, Claim, LessonDraft, LessonId, LessonKind, MAX_REASON_BYTES, RunDigest, canonical::Lines,
};
use folklore_recall::{Review, authorship, evidence_in};
use folklore_run_log::Episodes;
use folklore_sharing::{Erasure, ErasureLog, Mailboxes, replaced};
use folklore_store::{
    catalogue::{FindError, Listed, QueryOptions},
    storage::bank::BankInfo,
};
use folklore_workspace::project;
use folklore_writer::LessonWriter;

pub(crate) use self::timeline::TimelineCache;
use self::trail::RunLookup;

/// Claims that are searched for an earlier rating.
const RECENT_CLAIMS: usize = 64;

pub type NewStanding = InBank<api::StandingResponse>;

#[derive(Clone)]
pub struct Lessons {
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) episodes: Episodes,
    pub(crate) teacher: Teacher,
    pub(crate) lesson_writer: LessonWriter,
    pub(crate) review: Arc<Review>,
    pub(crate) mailboxes: Arc<Mailboxes>,
    pub(crate) timelines: Arc<TimelineCache>,
}

impl Lessons {
    /// The lesson with this id, this prefix of an id, or this call name of a routine.
    pub fn resolve(&self, text: &str) -> ApiResult<LessonId> {
        let mut routines = self.ingest.library().routines_called(text);
        routines.retain(|routine| self.banks.of_lesson(&routine.id(), None).is_ok());
        if let [routine] = &routines[..] {
            return Ok(routine.id());
        }
        if text.len() < MIN_ID_PREFIX {
            return Err(ApiError::bad_request(format!(
                "'{text}' is too short for a lesson id: give at least {MIN_ID_PREFIX} characters of it"
            )));
        }
        self.teacher.fallbacks().refresh();
        let found = match (self.banks.catalogue.find(text), self.banks.view.bank) {
            (Ok(id), Some(bank))
                if self.banks.catalogue.standing(&id, Some(&self.ingest.shard_of(&bank, &id))).is_none() =>
            {
                Err(FindError::None(text.into()))
            }
            (Err(FindError::Several(..)), Some(_)) => return self.resolve_in_view(text),
            (found, _) => found,
        };
        found.map_err(|error| self.ingest.library().unresolved(error))
    }

    /// Resolves a prefix that is ambiguous among all banks within the caller's.
    fn resolve_in_view(&self, prefix: &str) -> ApiResult<LessonId> {
        let options = QueryOptions { bank: self.banks.catalogue_filter(None)?, ..QueryOptions::default() };
        let mut found = Vec::new();
        for offset in (0..).step_by(api::MAX_LIST_LIMIT) {
            let (page, total) = self.banks.catalogue.list(&options, offset, api::MAX_LIST_LIMIT)?;
            found.extend(page.iter().map(|item| item.lesson.id()).filter(|id| id.to_string().starts_with(prefix)));
            if found.len() > 1 || offset + api::MAX_LIST_LIMIT >= total {
                break;
            }
        }
        match found[..] {
            [] => Err(ApiError::not_found(FindError::None(prefix.into()).to_string())),
            [id] => Ok(id),
            _ => Err(ApiError::bad_request(format!("several lesson ids start with {prefix}: use a longer prefix"))),
        }
    }

    pub fn rate(&self, ForBank { request, bank }: ForBank<api::RateRequest>) -> ApiResult<NewStanding> {
        let id = self.resolve(&request.id)?;
        let run = request.run.as_deref().map(parse_run_digest).transpose()?;
        let bank = self.banks.of_lesson(&id, bank.as_deref())?;
        self.ingest.check_may_write(&bank.id)?;
        let rating = Claim::Rated { lesson_id: id, verdict: request.verdict, run };
        // A retry that goes unnoticed costs a record, but does not change the standing.
        let is_retry = run.is_some() && self.last_own_claim(&bank.id, &id)?.as_ref() == Some(&rating);
        if !is_retry && self.may_judge(&id) {
            self.ingest.claim(&bank.id, vec![rating])?;
        }
        self.standing_of(id, &bank)
    }

    /// A caller outside production judges only its own environment's lessons.
    fn may_judge(&self, id: &LessonId) -> bool {
        let environment = self.banks.view.environment;
        environment.is_production() || self.ingest.library().is_of_environment(id, environment.name())
    }

    /// Like [`Self::resolve`], for a lesson that the caller wants to change or to decide about.
    fn resolve_to_change(&self, text: &str) -> ApiResult<LessonId> {
        let id = self.resolve(text)?;
        if !self.may_judge(&id) {
            let environment = self.banks.view.environment;
            return Err(ApiError::refused(format!(
                "lesson {id} is of another environment than {environment}: teach what holds there instead, which \
                 outranks it"
            )));
        }
        Ok(id)
    }

    /// This node's latest claim among a lesson's last [`RECENT_CLAIMS`].
    fn last_own_claim(&self, bank: &BankId, id: &LessonId) -> ApiResult<Option<Claim>> {
        let (_, total) = self.banks.catalogue.claims_page(bank, id, 0, 0)?;
        let (records, _) =
            self.banks.catalogue.claims_page(bank, id, total.saturating_sub(RECENT_CLAIMS), RECENT_CLAIMS)?;
        Ok(records.iter().rfind(|record| record.author() == self.banks.me).map(|record| record.claim().clone()))
    }

    pub fn withdraw(&self, ForBank { request, bank }: ForBank<api::WithdrawRequest>) -> ApiResult<NewStanding> {
        let id = self.resolve_to_change(&request.id)?;
        let bank = self.banks.of_lesson(&id, bank.as_deref())?;
        let (_, _, standing) =
            self.banks.catalogue.standing(&id, Some(&bank.id)).ok_or_else(|| ApiError::not_found("no such lesson"))?;
        let roster = self.banks.roster(&bank);
        let is_author = standing.authors.contains(&self.banks.me);
        // A lesson retracted by relabelling could be learned again; an explicit withdrawal prevents that.
        let retracted = self.ingest.was_retracted(&bank.id, &id);
        let is_curator = roster.role(&self.banks.me).curator;
        // A rule may have been built on or overruled, or have lost a run, while the curator was reading it.
        if is_curator && self.has_pending_change(&bank.id, &id) {
            return self.withdraw_with_reason(id, &bank, request.reason);
        }
        let allowed = retracted || is_author || is_curator || self.is_from_other_machine(&id, &bank, &standing);
        // Withdrawing a rule's earlier version would keep it from returning, and removes nothing.
        let is_past_rule =
            self.ingest.library().is_rule_version(&bank.id, &id) && self.replaced_by(bank.id, id).is_some();
        if standing.withdrawn && (is_past_rule || !(is_author || retracted)) {
            // The lessons of a node that lost the right to write only look withdrawn: they return with that right.
            self.ingest.check_may_write(&bank.id)?;
            return self.standing_of(id, &bank); // Already withdrawn.
        }
        if !allowed {
            return Err(ApiError::refused(
                "only a lesson's author, the bank's owner or a moderator can withdraw it; 'folklore rate ID hurt' \
                 tells others that it misleads",
            ));
        }
        self.withdraw_with_reason(id, &bank, request.reason)
    }

    fn withdraw_with_reason(&self, id: LessonId, bank: &BankInfo, reason: Option<String>) -> ApiResult<NewStanding> {
        self.decide_with_reason(id, bank, reason, |reason| {
            check_not_erasure(id, &reason)?;
            self.teacher.withdraw(&bank.id, &[id], &reason)
        })
    }

    /// Lets a correction that has just been approved replace the lessons that its author named.
    pub fn replace_proposed(&self, id: &str) -> ApiResult<()> {
        id.parse().map_or(Ok(()), |id| self.teacher.replace_proposed(&id))?;
        self.update_lesson_files()
    }

    pub fn dispute(&self, request: api::DisputeRequest) -> ApiResult<NewStanding> {
        let id = self.resolve_to_change(&request.id)?;
        let bank = self.banks.of_lesson(&id, request.bank.as_deref())?;
        let dispute = |reason| Ok(self.ingest.claim(&bank.id, vec![Claim::Disputed { lesson_id: id, reason }])?);
        self.decide_with_reason(id, &bank, request.reason, dispute)
    }

    pub fn endorse(&self, request: &api::EndorseRequest) -> ApiResult<NewStanding> {
        let id = self.resolve_to_change(&request.id)?;
        let bank = self.banks.of_lesson(&id, request.bank.as_deref())?;
        self.ingest.claim(&bank.id, vec![Claim::Endorsed { lesson_id: id }])?;
        self.standing_of(id, &bank)
    }

    fn decide_with_reason(
        &self,
        id: LessonId,
        bank: &BankInfo,
        reason: Option<String>,
        commit: impl FnOnce(String) -> ApiResult<()>,
    ) -> ApiResult<NewStanding> {
        let (reason, redactions) = checked_reason(reason)?;
        commit(reason)?;
        self.update_lesson_files()?;
        let mut standing = self.standing_of(id, bank)?;
        standing.response.redacted = redactions.report();
        Ok(standing)
    }

    pub fn forget(&self, request: &api::ForgetRequest) -> ApiResult<api::ForgetResponse> {
        if request.everywhere {
            return self.forget_everywhere(&request.id);
        }
        let id = self.resolve(&request.id)?;
        let copies = self.copies(&id)?;
        self.refuse_here(&id)?;
        let mut forgotten = self.forget_with(id, &[])?;
        let same_advice = &copies.folded | &copies.elsewhere;
        forgotten.left.extend(self.unnamed("copies with the same advice", same_advice, &forgotten.left));
        forgotten.left.extend(self.unnamed("lessons that quote it", copies.quoting, &forgotten.left));
        let mut mailboxes = self.mailboxes.all().into_iter().filter_map(|link| link.bank());
        if mailboxes.any(|bank| self.banks.catalogue.teaches(&bank.id, &id)) {
            forgotten
                .left
                .push("the bank's git mailbox and this node's copy of it keep the text: use --everywhere".into());
        }
        Ok(forgotten)
    }

    /// Erases a lesson and its `copies` in one compaction. Their records stay, so the bank still converges with peers.
    fn forget_with(&self, id: LessonId, copies: &[LessonId]) -> ApiResult<api::ForgetResponse> {
        let ids = [copies, &[id]].concat();
        let again = self.banks.store.is_forgotten(&id);
        let was_cached = self.banks.catalogue.lesson(&id).is_ok_and(|lesson| lesson.is_some());
        let texts = self.erase_texts(&ids)?;
        Ok(api::ForgetResponse { id: id.to_string(), erased: was_cached || texts.erased, again, ..texts })
    }

    /// Only `erased`, `left` and `incomplete` are set in the result.
    fn erase_texts(&self, ids: &[LessonId]) -> ApiResult<api::ForgetResponse> {
        let home = self.banks.home.dir();
        let erasure = Erasure { forgotten: ids.iter().copied().collect(), ..Erasure::default() };
        let (mut texts, unlogged) = ErasureLog::of(home).record(&erasure, || self.erase_traces(ids, ids))?;
        for warning in unlogged.into_iter().chain(replaced::warnings(home)) {
            texts.left.push(warning);
            texts.incomplete = true;
        }
        Ok(texts)
    }

    /// Forgets those of the lessons that a restore has brought back.
    pub(crate) fn forget_again(&self, ids: &BTreeSet<LessonId>) -> ApiResult<()> {
        let back = Vec::from_iter(ids.iter().copied().filter(|id| !self.banks.store.is_forgotten(id)));
        if !back.is_empty() {
            self.erase_traces(&back, &back)?;
        }
        Ok(())
    }

    /// Like [`Self::erase_texts`], but not logged. The store has erased all but the `stored` ones already.
    fn erase_traces(&self, ids: &[LessonId], stored: &[LessonId]) -> ApiResult<api::ForgetResponse> {
        let mut was_stored = false;
        let mut left = Vec::new();
        let mut in_mailboxes = Vec::new();
        for eraser in files::erasers() {
            match eraser {
                Eraser::Database => was_stored = self.erase_bodies(stored, &mut left)?,
                Eraser::Indexes => {
                    if let Err(traces) = self.banks.catalogue.forget(ids) {
                        left.extend(traces.lines());
                    }
                }
                Eraser::Mailboxes => in_mailboxes.extend(self.erase_lesson_files(ids)),
                // The caller has the conversations, and sweeps their receipts.
                Eraser::Conversations => {}
                // These hold the text of runs, or of lessons that were never stored.
                Eraser::ErrorLines | Eraser::Episodes | Eraser::LessonWriter | Eraser::WaitingLessons => {}
            }
        }
        let incomplete = !left.is_empty();
        left.extend(in_mailboxes);
        left.extend(self.remaining_versions(ids)?);
        Ok(api::ForgetResponse { erased: was_stored, left, incomplete, ..Default::default() })
    }

    /// Returns whether the database had any of them.
    fn erase_bodies(&self, ids: &[LessonId], left: &mut Vec<String>) -> ApiResult<bool> {
        let forgotten = self.banks.store.forget(ids)?;
        if let Some(error) = forgotten.not_rewritten {
            left.push(format!("the text stays in the database file until the next compaction: {error}"));
        }
        let aside = |name: String| {
            format!("{name} in the store is left from a recovery or compaction and may contain the text: delete it")
        };
        left.extend(forgotten.copies.into_iter().map(aside));
        Ok(forgotten.erased > 0)
    }

    fn standing_of(&self, id: LessonId, bank: &BankInfo) -> ApiResult<NewStanding> {
        let (_, state, standing) = self
            .banks
            .catalogue
            .standing(&id, Some(&bank.id))
            .ok_or_else(|| ApiError::not_found(format!("no lesson {id} in bank '{}'", bank.name)))?;
        let response =
            api::StandingResponse { id: id.to_string(), standing: to_standing(state, &standing), redacted: Vec::new() };
        Ok(InBank { response, bank: Some(bank.into()) })
    }

    pub fn show(&self, request: api::ShowRequest, runs: Option<RunLookup<'_>>) -> ApiResult<api::ShowResponse> {
        let shown = self.read(&request)?;
        let id = self.resolve(&shown.lesson.id)?;
        let bank = self.banks.resolve(Some(&shown.bank))?;
        let replaced_by = self.replaced_by(bank.id, id);
        let why = if request.why {
            let mut explanation = self.review.explain(&id, &shown.bank, request.limit)?;
            explanation.injectable &= replaced_by.is_none();
            Some(explanation)
        } else {
            None
        };
        let roster = self.banks.roster(&bank);
        let keys: BTreeSet<_> = shown.authors.iter().chain(shown.claims.iter().map(|claim| &claim.author)).collect();
        let members = keys.iter().filter_map(|key| Some(to_author(&roster, &key.parse().ok()?, &self.banks.me)));
        let members = members.collect();
        let held = match self.banks.catalogue.lesson(&id)? {
            Some(lesson) if shown.standing.state != folklore_protocol::State::Withdrawn => self.held(&lesson),
            _ => None,
        };
        let anchors = self.anchors_by_project(&id, &bank)?;
        let reports = self.ingest.library().reports(&bank.id)?.total(id, &roster);
        // A caller that wants no claims wants no runs either, and finding those lists all conversations.
        let trail = Some(self.trail(&bank, &id, if request.limit > 0 { runs } else { None })?);
        let pinned_in = self.pinned_in(&id, &bank)?;
        Ok(api::ShowResponse { members, reports, held, replaced_by, why, anchors, trail, pinned_in, ..shown })
    }

    /// The projects in which a lesson is pinned. A token for one bank does not see this node's own pins.
    fn pinned_in(&self, id: &LessonId, bank: &BankInfo) -> ApiResult<Vec<String>> {
        let decisions = self.ingest.library().decisions(bank)?;
        let mut pins = Vec::from_iter(decisions.pins.iter().map(|pin| (pin.project.clone(), pin.lesson)));
        if self.banks.view.bank.is_none() {
            let local = self.teacher.approvals().pins();
            // A damaged file of pins is reported by `pin` and `doctor`, and must not hide the lesson.
            for tag in local.projects().unwrap_or_default() {
                pins.extend(local.of(std::slice::from_ref(&tag))?.into_iter().map(|pin| (tag.clone(), pin)));
            }
        }
        pins.retain(|(_, pin)| pin == id || self.banks.catalogue.current_versions(&bank.id, pin).contains(id));
        let names = BTreeSet::from_iter(pins.iter().map(|(tag, _)| redacted(project::name_in(tag))));
        Ok(names.into_iter().collect())
    }

    fn anchors_by_project(&self, id: &LessonId, bank: &BankInfo) -> ApiResult<BTreeMap<String, Vec<String>>> {
        let catalogue = &self.banks.catalogue;
        let mut anchors = BTreeMap::new();
        if let Some(lesson) = catalogue.lesson(id)?
            && let Some((.., standing)) = catalogue.standing(id, Some(&bank.id))
        {
            for project in lesson.tags.projects() {
                let names = folklore_recall::shown_anchors(&lesson, &standing, std::slice::from_ref(project));
                if !names.is_empty() {
                    anchors.insert(project.clone(), names);
                }
            }
        }
        Ok(anchors)
    }

    /// A lesson and one page of its claims.
    fn read(&self, request: &api::ShowRequest) -> ApiResult<api::ShowResponse> {
        if request.limit > api::MAX_CLAIMS_LIMIT {
            return Err(ApiError::bad_request(format!("limit is 0 to {}", api::MAX_CLAIMS_LIMIT)));
        }
        let id = self.resolve(&request.id)?;
        let bank = self.banks.of_lesson(&id, request.bank.as_deref())?;
        self.check_readable(id, &bank)?;
        let (_, state, standing) = self
            .banks
            .catalogue
            .standing(&id, Some(&bank.id))
            .ok_or_else(|| ApiError::not_found(format!("no bank has a record of lesson {id}")))?;
        let lesson = match self.banks.catalogue.lesson(&id)? {
            Some(lesson) => to_view(&lesson),
            None if standing.withdrawn => withheld_view(&id),
            None => {
                return Err(ApiError::not_found(format!(
                    "no peer has sent the text of lesson {id} yet; it is requested at every sync"
                )));
            }
        };
        let (claims, total) = self.banks.catalogue.claims_page(&bank.id, &id, request.offset, request.limit)?;
        let end = request.offset.saturating_add(claims.len());
        let describe = |record| {
            let mut claim = to_claim(record);
            claim.reason = self.ingest.library().shown_reason(record);
            if let (Some(view), Some(evidence)) = (&mut claim.evidence, evidence_in(record)) {
                view.induced_by = redacted(authorship::induced_by(evidence, &lesson.fields.tags));
            }
            claim
        };
        let claims: Vec<_> = claims.iter().map(describe).collect();
        Ok(api::ShowResponse {
            agent_name: self.ingest.library().agents.name_of(&lesson.fields.tags),
            lesson,
            standing: to_standing(state, &standing),
            authors: standing.authors.iter().map(ToString::to_string).collect(),
            total: total as u64,
            next: (end < total && !claims.is_empty()).then_some(end),
            claims,
            bank: bank.id.to_string(),
            why: None,
            members: Vec::new(),
            reports: api::ReportCounts::default(),
            held: None,
            replaced_by: None,
            anchors: BTreeMap::new(),
            trail: None,
            pinned_in: Vec::new(),
        })
    }

    /// Fails if the lesson is quarantined, erased or forgotten.
    fn check_readable(&self, id: LessonId, bank: &BankInfo) -> ApiResult<()> {
        if let Some(rule) = self.banks.catalogue.kept_back_by(&id) {
            return Err(ApiError::refused(format!(
                "lesson {id} is quarantined: part of it looks like a secret ({rule}). Its author can withdraw it"
            )));
        }
        if self.banks.store.is_erased(&id) && !self.banks.catalogue.teaches(&bank.id, &id) {
            return Err(ApiError::not_found(format!("lesson {id} was withdrawn, and its text is erased")));
        }
        if self.banks.store.is_forgotten(&id) && !self.banks.store.is_erased(&id) {
            return Err(ApiError::not_found(format!(
                "lesson {id} was forgotten here; 'folklore teach' would bring it back"
            )));
        }
        Ok(())
    }

    pub fn list(&self, request: api::ListRequest) -> ApiResult<api::ListResponse> {
        self.page(request, |options, offset, limit| Ok(self.banks.catalogue.list(options, offset, limit)?))
    }

    pub fn newest(&self, request: api::ListRequest) -> ApiResult<api::ListResponse> {
        self.page(request, |options, offset, limit| Ok(self.banks.catalogue.newest(options, offset, limit)))
    }

    fn page(
        &self,
        request: api::ListRequest,
        read: impl FnOnce(&QueryOptions, usize, usize) -> ApiResult<(Vec<Listed>, usize)>,
    ) -> ApiResult<api::ListResponse> {
        self.teacher.fallbacks().refresh();
        if request.limit == 0 || request.limit > api::MAX_LIST_LIMIT {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        let bank = self.banks.catalogue_filter(request.bank.as_deref())?;
        let kinds = request.kind.into_iter().collect();
        let options = QueryOptions { bank, kinds, domain: request.domain, ..QueryOptions::default() };
        let (page, total) = read(&options, request.offset, request.limit)?;
        let lessons = page.iter().map(to_summary);
        let end = request.offset.saturating_add(request.limit);
        Ok(api::ListResponse { lessons: lessons.collect(), total: total as u64, next: (end < total).then_some(end) })
    }
}

fn parse_run_digest(text: &str) -> ApiResult<RunDigest> {
    parse_digest(text)
        .ok_or_else(|| ApiError::bad_request(format!("'{text}' is not a run digest: it has 64 hex digits")))
}

/// Redacts the reason for a claim, and checks its length.
fn checked_reason(reason: Option<String>) -> ApiResult<(String, Redactions)> {
    let mut reason = reason.unwrap_or_default();
    let mut redactions = Redactions::default();
    redactions.sanitize(&mut reason, Lines::Many);
    if reason.len() > MAX_REASON_BYTES {
        let length = reason.len();
        return Err(ApiError::bad_request(format!("the reason has {length} bytes, the limit is {MAX_REASON_BYTES}")));
    }
    Ok((reason, redactions))
}

fn check_not_erasure(lesson_id: LessonId, reason: &str) -> ApiResult<()> {
    if (Claim::Withdrawn { lesson_id, reason: reason.into() }).is_erasure() {
        return Err(ApiError::bad_request("that reason is reserved for 'folklore forget --everywhere'"));
    }
    Ok(())
}

/// Stands in for a withdrawn lesson whose text this node never received, so that its claims can still be shown.
fn withheld_view(id: &LessonId) -> api::LessonView {
    let fields = LessonDraft {
        kind: LessonKind::Strategy,
        title: "(text withheld)".into(),
        applies_when: String::new(),
        not_when: String::new(),
        content: "The lesson was withdrawn before this node received its text.".into(),
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    };
    api::LessonView { id: id.to_string(), fields }
}
