//! Makes a public bank agree with this node's playbooks for some tools and hosts.
//!
//! No state is kept. A part's [public copy](public_copy::of_part) depends only on the part, so the bank's own records show what this
//! node has published, and what has changed since.

mod places;
mod published;

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, LeftOutPart, OtherBanks, PartAction, SetAsideReason};
use folklore_banks::to_view;
use folklore_privacy::{LessonSource, Readers, is_automatic, redacted};
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId};
use folklore_recall::{Audience, Danger, Eligibility, authorship::shared_evidence, danger_by_rules};
use folklore_scope::Place;
use folklore_store::{lesson_class::Classified, storage::bank::BankInfo};

use self::{places::ChosenPlaces, published::Published};
use super::{
    community::Community,
    public_copy,
    transfer::{bundle, cannot, playbook_contribution},
};

/// A part that may be published.
struct Part {
    copy: Lesson,
    evidence: Evidence,
    /// The original, and its bank.
    original: LessonId,
    bank: BankId,
}

enum Change {
    Add(Part),
    Replace { old: LessonId, new: Part },
    Withdraw(Lesson),
}

#[derive(Default)]
struct Plan {
    changes: Vec<Change>,
    unchanged: u64,
    left_out: Vec<LeftOutPart>,
}

/// Previews the changes, and writes them if the request confirms that very preview.
pub fn share(community: &Community, request: &api::SharePlaybookRequest) -> ApiResult<api::SharedPlaybook> {
    let Community { banks, mailboxes, ingest, .. } = community;
    let bank = community.public_bank(request.bank.as_deref())?;
    banks.check_one_shard(request.bank.as_deref(), &bank, "a playbook")?;
    ingest.check_may_write(&bank.id)?;
    let _changing = mailboxes.changing.lock();
    let places = ChosenPlaces::of(ingest, request)?;
    let plan = Plan::of(community, &bank.id, &places, &Published::read(community, &bank.id, &places)?)?;
    if plan.changes.is_empty() && plan.unchanged == 0 {
        return Err(nothing_to_share(&plan.left_out));
    }
    let mut response = api::SharedPlaybook {
        bank: (&bank).into(),
        plan: plan.id(&bank.id),
        shared: false,
        changes: plan.changes.iter().map(Change::describe).collect(),
        unchanged: plan.unchanged,
        left_out: plan.left_out,
        curates: banks.curates(&bank),
        text: None,
        remote: mailboxes.of_bank(&bank.id).map(|link| link.settings.location.url.clone()),
    };
    if !plan.changes.is_empty() {
        let Some(confirmed) = &request.confirm else { return Ok(response) };
        if *confirmed != response.plan {
            let message = "the playbook has changed since that preview, so nothing was shared: review it again";
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        ingest.claim_at(&bank.id, plan.changes.into_iter().flat_map(Change::into_claims), None)?;
        response.shared = true;
    }
    response.text = contribution_text(community, &bank.id, &places)?;
    Ok(response)
}

fn nothing_to_share(left_out: &[LeftOutPart]) -> ApiError {
    match left_out.first() {
        Some(LeftOutPart { id, reason, .. }) => ApiError::refused(format!(
            "no entry of that playbook can be shared: {} stays private, because {reason}",
            api::short_id(id)
        )),
        None => ApiError::not_found(
            "no playbook entry belongs to those tools or hosts. An agent's own entries and those of a customer's host \
             are never shared",
        ),
    }
}

/// It repeats the earlier changes, so that a curator who has missed a text needs only the latest.
fn contribution_text(community: &Community, bank: &BankId, places: &ChosenPlaces) -> ApiResult<Option<String>> {
    let records = Published::read(community, bank, places)?.records;
    if records.is_empty() || records.len() > bundle::BATCH {
        return Ok(None);
    }
    let failed = cannot("write the contribution");
    let mut bytes = Vec::new();
    bundle::write_records(&community.ingest, bank, &records, &mut bytes).map_err(&failed)?;
    playbook_contribution::to_text(bytes).map_err(&failed)
}

impl Plan {
    fn of(community: &Community, public: &BankId, places: &ChosenPlaces, published: &Published) -> ApiResult<Self> {
        let mut plan = Self::default();
        let mut parts = BTreeMap::new();
        for bank in community.banks.all().iter().filter(|bank| !bank.is_public()) {
            for part in plan.parts_in(community, bank, public, places, published)? {
                parts.insert(part.copy.id(), part);
            }
        }
        let mut outdated = published.current.clone();
        outdated.retain(|id, _| !parts.contains_key(id));
        let (unchanged, new): (Vec<Part>, Vec<Part>) =
            parts.into_values().partition(|part| published.current.contains_key(&part.copy.id()));
        plan.unchanged = unchanged.len() as u64;
        for part in new {
            plan.changes.push(match part.predecessor(community, &outdated)? {
                Some(old) => {
                    outdated.remove(&old);
                    Change::Replace { old, new: part }
                }
                None => Change::Add(part),
            });
        }
        plan.changes.extend(outdated.into_values().map(Change::Withdraw));
        plan.changes.sort_by_cached_key(|change| (Place::of(&change.lesson().tags), change.lesson().title.clone()));
        Ok(plan)
    }

    /// The places' current parts in a private bank. Those that must stay there are noted as left out.
    fn parts_in(
        &mut self,
        community: &Community,
        bank: &BankInfo,
        public: &BankId,
        places: &ChosenPlaces,
        published: &Published,
    ) -> ApiResult<Vec<Part>> {
        let Community { banks, mailboxes, ingest, approvals, .. } = community;
        let eligibility = Eligibility::new(ingest.library(), approvals, Audience::new(Some(bank.id), OtherBanks::None))
            .with_all_routines();
        let readers = mailboxes.readers(bank);
        let mut parts = Vec::new();
        for id in places.lesson_ids(&banks.catalogue) {
            if !banks.catalogue.teaches(&bank.id, &id) {
                continue;
            }
            let Some(lesson) = banks.catalogue.lesson(&id)? else { continue };
            let copy = check_source(&lesson, &readers)
                .and_then(|()| places.check(&Place::of(&lesson.tags)))
                .and_then(|()| public_copy::of_part(&lesson))
                .map(|copy| ingest.as_already_stored(public, copy))
                .and_then(|copy| check_in_use(&eligibility, &lesson, bank.id).map(|()| copy))
                .and_then(|copy| published.check(&copy.id()).map(|()| copy));
            match copy {
                Ok(copy) => {
                    let teachings = banks.catalogue.standing(&id, Some(&bank.id)).map(|(.., it)| it.evidence);
                    let evidence = shared_evidence(&teachings.unwrap_or_default(), &lesson.tags);
                    parts.push(Part { copy, evidence, original: id, bank: bank.id });
                }
                Err(reason) => {
                    self.left_out.push(LeftOutPart { id: id.to_string(), title: redacted(&lesson.title), reason });
                }
            }
        }
        Ok(parts)
    }

    fn id(&self, bank: &BankId) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&bank.0);
        for change in &self.changes {
            hasher.update(format!("{:?} {} {:?}\n", change.action(), change.lesson().id(), change.old()).as_bytes());
        }
        hasher.finalize().to_hex()[..32].to_owned()
    }
}

fn check_source(part: &Lesson, stored_for: &Readers) -> Result<(), String> {
    Readers::Public
        .admit(&LessonSource::of_stored(part, stored_for))
        .map_err(|source| format!("it comes from {source}"))
}

/// A site does not publish what its own agents are not given.
fn check_in_use(eligibility: &Eligibility<'_>, part: &Lesson, bank: BankId) -> Result<(), String> {
    match eligibility.obstacle(part, Some(bank)) {
        None => Ok(()),
        Some((SetAsideReason::Held, _)) => Err("it is pending review: see 'folklore review'".into()),
        Some((SetAsideReason::Stopped, _)) => Err("its results have disabled it".into()),
        Some((SetAsideReason::Disputed, _)) => Err("it is disputed".into()),
        Some(_) => Err("this site's own agents do not get it".into()),
    }
}

impl Part {
    /// The `outdated` copy of one of its earlier versions, or else one with its place and title.
    fn predecessor(&self, community: &Community, outdated: &BTreeMap<LessonId, Lesson>) -> ApiResult<Option<LessonId>> {
        if outdated.is_empty() {
            return Ok(None);
        }
        let catalogue = &community.banks.catalogue;
        let mut earlier = BTreeSet::new();
        for id in catalogue.earlier_versions(&self.bank, &self.original) {
            earlier.extend(catalogue.lesson(&id)?.and_then(|it| public_copy::of_part(&it).ok()).map(|copy| copy.id()));
        }
        let place = Place::of(&self.copy.tags);
        let of_place = || outdated.values().filter(|old| Place::of(&old.tags).is_like(&place));
        let by_history = of_place().find(|old| earlier.contains(&old.id()));
        Ok(by_history.or_else(|| of_place().find(|old| old.title == self.copy.title)).map(Lesson::id))
    }

    fn into_claim(self) -> (Claim, Option<Lesson>) {
        (Claim::Taught { lesson_id: self.copy.id(), evidence: self.evidence }, Some(self.copy))
    }
}

impl Change {
    fn action(&self) -> PartAction {
        match self {
            Self::Add(_) => PartAction::Add,
            Self::Replace { .. } => PartAction::Replace,
            Self::Withdraw(_) => PartAction::Withdraw,
        }
    }

    /// The copy that is added or withdrawn.
    fn lesson(&self) -> &Lesson {
        match self {
            Self::Add(new) | Self::Replace { new, .. } => &new.copy,
            Self::Withdraw(old) => old,
        }
    }

    fn old(&self) -> Option<LessonId> {
        if let Self::Replace { old, .. } = self { Some(*old) } else { None }
    }

    fn describe(&self) -> api::PartChange {
        let danger = match self {
            Self::Add(new) | Self::Replace { new, .. } => danger_by_rules(&new.copy, is_automatic(&new.evidence))
                .or_else(|| new.copy.class().is_routine().then_some(Danger::PublicCode)),
            Self::Withdraw(_) => None,
        };
        api::PartChange {
            action: self.action(),
            place: Place::of(&self.lesson().tags).to_string(),
            lesson: to_view(self.lesson()),
            replaces: self.old().map(|id| id.to_string()),
            held: danger.map(|danger| danger.to_string()),
        }
    }

    /// A new version comes before the end of the old one, so that an interruption loses no advice.
    fn into_claims(self) -> Vec<(Claim, Option<Lesson>)> {
        match self {
            Self::Add(new) => vec![new.into_claim()],
            Self::Replace { old, new } => {
                let replacement = Claim::replacement(old, new.copy.id());
                vec![new.into_claim(), (replacement, None)]
            }
            Self::Withdraw(old) => {
                vec![(Claim::Withdrawn { lesson_id: old.id(), reason: playbook_contribution::DROPPED.into() }, None)]
            }
        }
    }
}
