//! `lessons/remove` and `lessons/edit`: take lessons and their copies away from agents, as far as this node may.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiError, ApiResult, RemovalEffect, supersede};
use folklore_banks::{local_bank, to_author};
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_ingest::{Replaced, Stated, rewording};
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId, Standing};
use folklore_store::{
    catalogue::{Listed, QueryOptions},
    lesson_class::Classified,
    sameness::Advice,
    storage::bank::BankInfo,
};

use super::{
    Lessons,
    listing::{projects, share_project},
    teach::PERSON,
};

/// A lesson in one bank.
pub(super) struct Target {
    pub id: LessonId,
    /// Absent if the text is erased, quarantined or was never received.
    lesson: Option<Lesson>,
    bank: BankInfo,
    standing: Standing,
    is_copy: bool,
}

/// By bank and project tag, the lessons whose copies are looked for there.
type CopySearches = BTreeMap<(BankId, Option<String>), BTreeMap<Advice, Lesson>>;

impl Lessons {
    /// Safe to repeat. `may_forget` is the caller's permission to erase a lesson from this node.
    pub fn remove(
        &self,
        request: api::RemoveLessonsRequest,
        may_forget: ApiResult<()>,
    ) -> ApiResult<api::RemovedLessons> {
        let api::RemoveLessonsRequest { ids, bank, reason, keep_copies, only_own } = request;
        if !(1..=api::MAX_LIST_LIMIT).contains(&ids.len()) {
            return Err(ApiError::bad_request(format!("give 1 to {} lesson ids", api::MAX_LIST_LIMIT)));
        }
        let targets = self.targets(&ids, bank.as_deref(), !keep_copies)?;
        let planned = self.plan(targets, only_own, may_forget)?;
        let ended = planned.iter().filter(|(_, effect)| *effect != RemovalEffect::Kept);
        let public_copies = self.remaining_public_copies(&ended.map(|(target, _)| target.id).collect());
        let mut removed = self.carry_out(planned, reason)?;
        removed.left.extend(public_copies);
        Ok(removed)
    }

    /// A line for each copy of these lessons that a public bank still gives its followers. Only its user changes one.
    fn remaining_public_copies(&self, lessons: &BTreeSet<LessonId>) -> Vec<String> {
        let mut copies = self.ingest.library().public_copies(lessons);
        copies.retain(|(bank, id)| {
            self.banks.view.bank.is_none() && !lessons.contains(id) && self.banks.catalogue.teaches(&bank.id, id)
        });
        let describe = |(bank, id): (BankInfo, LessonId)| {
            let (bank, id) = (bank.name, api::short_id(&id.to_string()).to_owned());
            format!("the followers of bank {bank} still get its public copy: 'folklore remove {id}' takes that back")
        };
        copies.into_iter().map(describe).collect()
    }

    /// Replaces a lesson, and each of its copies, by one with the new wording.
    pub fn edit(&self, request: &api::EditLessonRequest) -> ApiResult<api::EditedLesson> {
        let mut first = None;
        let mut removed = Vec::new();
        for target in self.targets(std::slice::from_ref(&request.id), request.bank.as_deref(), true)? {
            let Target { id, bank, is_copy, .. } = &target;
            let is_current = || self.banks.catalogue.teaches(&bank.id, id);
            let old = match &target.lesson {
                Some(old) if !target.standing.withdrawn => old,
                _ if *is_copy => continue,
                _ => {
                    return Err(ApiError::not_found(match self.replaced_by(bank.id, *id) {
                        Some(current) => format!("lesson {id} was replaced: run 'folklore edit {current}'"),
                        None => format!("lesson {id} was removed or replaced: see 'folklore list'"),
                    }));
                }
            };
            if old.class().is_case() {
                return Err(ApiError::bad_request(
                    "that is an example: change it with 'folklore end RUN --expected', or import a table with its task",
                ));
            }
            if bank.is_public() && request.bank.is_none() {
                return Err(supersede::implicit_public_bank(&bank.name));
            }
            let title = request.title.as_deref().or(old.class().is_routine().then_some(old.title.as_str()));
            let draft = rewording(&request.content, title, Evidence::told(PERSON));
            if draft.fields.content == old.content && request.title.as_ref().is_none_or(|it| *it == old.title) {
                if *is_copy {
                    continue;
                }
                return Err(ApiError::bad_request(format!("lesson {id} already has that wording")));
            }
            // An earlier replacement may have taken this copy with it.
            if is_current() {
                let old = [Replaced { id: *id, bank: bank.id }];
                let successor = self.teacher.successor(bank.id, draft, &Stated::rewording(), &old)?;
                let taught =
                    self.teacher.replace(successor, |draft, version| self.commit_draft(bank, draft, version))?;
                first.get_or_insert((taught, bank.clone()));
            }
            let effect = if is_current() { RemovalEffect::Kept } else { RemovalEffect::Withdrawn };
            removed.push(self.report_removal(target, effect));
        }
        let (mut taught, bank) = first.ok_or_else(|| ApiError::not_found("no such lesson"))?;
        // `removed` has those that are withdrawn, and this keeps the reason for one that is not.
        let unchanged = taught.all_superseded().filter(|old| old.effect == api::SupersedeEffect::Unchanged);
        taught.set_superseded(unchanged.cloned().collect());
        // A proposal's tag already names the old lesson as replaced, although agents keep getting it.
        let is_unchanged = |old: &api::RemovedLesson| taught.all_superseded().any(|it| it.id == old.id);
        removed.retain(|old| old.effect == RemovalEffect::Withdrawn && !is_unchanged(old));
        if !self.is_stored_routine(&taught) {
            taught.dropped_characters = request.dropped_characters();
        }
        let mut taught = self.conclude(taught, bank)?;
        self.send_to_team(&mut taught)?;
        Ok(api::EditedLesson { taught, removed, left: Vec::new() })
    }

    /// The named lessons, and then their copies in the same banks or the local one.
    ///
    /// An edit writes to the bank of each copy, so a copy in any other bank would publish the new wording there.
    fn targets(&self, ids: &[String], bank: Option<&str>, with_copies: bool) -> ApiResult<Vec<Target>> {
        let banks = self.banks.preferred(bank)?;
        let mut targets = self.named_targets(ids, &banks)?;
        if with_copies {
            let copies = self.copy_targets(&targets, &banks)?;
            targets.extend(copies);
        }
        Ok(targets)
    }

    /// Each lesson in the best of the `banks` that have it: in force before withdrawn, then private before public.
    pub(super) fn named_targets(&self, ids: &[String], banks: &[BankInfo]) -> ApiResult<Vec<Target>> {
        let catalogue = &self.banks.catalogue;
        let mut targets = Vec::new();
        let mut known = BTreeSet::new();
        for text in ids {
            let id = self.resolve_to_change(text)?;
            let lesson = match catalogue.lesson(&id)? {
                Some(lesson) if catalogue.kept_back_by(&id).is_none() => Some(lesson),
                _ => None,
            };
            let in_bank = |bank: &BankInfo| Some((bank.clone(), catalogue.standing(&id, Some(&bank.id))?.2));
            let mut held: Vec<_> = banks.iter().filter_map(in_bank).collect();
            let rank = |(bank, standing): &(BankInfo, Standing)| (standing.withdrawn, bank.is_public());
            let best = held.iter().map(rank).min();
            let best = best.ok_or_else(|| ApiError::not_found(format!("that bank has no record of lesson {id}")))?;
            held.retain(|it| rank(it) == best);
            for (bank, standing) in held {
                if known.insert((bank.id, id)) {
                    targets.push(Target { id, lesson: lesson.clone(), bank, standing, is_copy: false });
                }
            }
        }
        Ok(targets)
    }

    /// The other lessons that have the advice and the project of a `named` one.
    fn copy_targets(&self, named: &[Target], banks: &[BankInfo]) -> ApiResult<Vec<Target>> {
        let mut known: BTreeSet<_> = named.iter().map(|target| (target.bank.id, target.id)).collect();
        let mut copies = Vec::new();
        for ((searched, tag), originals) in self.copy_searches(named, banks) {
            let Some(bank) = banks.iter().find(|bank| bank.id == searched) else { continue };
            let (candidates, _) = self.window(&bank.id, tag.as_deref(), &QueryOptions::default(), 0)?;
            for Listed { lesson, standing, .. } in candidates {
                let Some(original) = originals.get(&Advice::of(&lesson)) else { continue };
                let id = lesson.id();
                let is_same_project = tag.is_some() || share_project(original, &lesson);
                if is_same_project && known.insert((bank.id, id)) {
                    copies.push(Target { id, lesson: Some(lesson), bank: bank.clone(), standing, is_copy: true });
                }
            }
        }
        Ok(copies)
    }

    /// Groups the `named` lessons by where their copies may be, so that each place is read once.
    fn copy_searches(&self, named: &[Target], banks: &[BankInfo]) -> CopySearches {
        let local = banks.iter().find(|bank| local_bank::is_local(bank));
        let mut searches = CopySearches::new();
        for Target { lesson, bank, standing, .. } in named {
            let Some(lesson) = lesson else { continue };
            if standing.withdrawn {
                continue;
            }
            let mut tags: Vec<_> = projects(lesson)
                .flat_map(|name| self.mailboxes.history().synonyms(&format!("{PROJECT_PREFIX}{name}")))
                .map(Some)
                .collect();
            if tags.is_empty() {
                tags.push(None);
            }
            let mut searched = vec![bank.id];
            if let Some(local) = local
                && !bank.is_public()
            {
                searched.push(local.id);
            }
            for bank_id in searched {
                for tag in &tags {
                    searches.entry((bank_id, tag.clone())).or_default().insert(Advice::of(lesson), lesson.clone());
                }
            }
        }
        searches
    }

    /// Chooses the strongest removal that this node may make, and fails before anything is written.
    ///
    /// Another member's lesson is not disputed: after two disputes, this node would distrust all lessons of its author.
    pub(super) fn plan(
        &self,
        targets: Vec<Target>,
        only_own: bool,
        may_forget: ApiResult<()>,
    ) -> ApiResult<Vec<(Target, RemovalEffect)>> {
        let banks = &self.banks;
        let effect = |Target { id, bank, standing, .. }: &Target| {
            let withdrawal = Claim::Withdrawn { lesson_id: *id, reason: String::new() };
            let may_write = banks.catalogue.check_claim(&bank.id, &withdrawal).is_ok();
            let is_own = standing.authors == [banks.me];
            let curates = banks.curates(bank);
            if standing.withdrawn {
                RemovalEffect::AlreadyRemoved
            } else if only_own && !(is_own && may_write) {
                RemovalEffect::Kept
            } else if may_write && (is_own || curates || self.is_from_other_machine(id, bank, standing)) {
                RemovalEffect::Withdrawn
            } else if banks.store.is_forgotten(id) {
                RemovalEffect::AlreadyRemoved
            } else {
                RemovalEffect::Forgotten
            }
        };
        let effects: Vec<_> = targets.iter().map(effect).collect();
        if effects.contains(&RemovalEffect::Forgotten) {
            may_forget?;
        }
        for (target, _) in targets.iter().zip(&effects).filter(|(_, effect)| **effect == RemovalEffect::Forgotten) {
            self.check_forgettable(&target.id, &targets)?;
        }
        Ok(targets.into_iter().zip(effects).collect())
    }

    /// Whether only this person's other machines teach the lesson, so that a withdrawal by this node ends it.
    pub(super) fn is_from_other_machine(&self, id: &LessonId, bank: &BankInfo, standing: &Standing) -> bool {
        let roster = self.banks.roster(bank);
        let me = &self.banks.me;
        let has_taught = || self.own_claims(bank, id).is_ok_and(|all| all.iter().any(|it| it.claim().body().is_some()));
        standing.authors.iter().all(|author| roster.share_name(author, me)) && !has_taught()
    }

    /// Erasing a lesson from this node takes it from every bank, so all banks that teach it must be among `targets`.
    fn check_forgettable(&self, id: &LessonId, targets: &[Target]) -> ApiResult<()> {
        let is_target = |bank: &BankInfo| targets.iter().any(|it| it.id == *id && it.bank.id == bank.id);
        let mut others = self.banks.all().into_iter().filter(|bank| !is_target(bank));
        let Some(bank) = others.find(|bank| self.banks.catalogue.teaches(&bank.id, id)) else { return Ok(()) };
        Err(ApiError::refused(format!(
            "another member taught lesson {id}, and erasing it here would also take it from bank '{}': run \
             'folklore forget' to do that, or 'folklore dispute' with --bank",
            bank.name
        )))
    }

    /// Writes one commit for each bank.
    pub(super) fn carry_out(
        &self,
        planned: Vec<(Target, RemovalEffect)>,
        reason: Option<String>,
    ) -> ApiResult<api::RemovedLessons> {
        let (reason, _) = super::checked_reason(reason)?;
        let mut withdrawn = BTreeMap::<BankId, Vec<LessonId>>::new();
        let mut forgotten = Vec::new();
        for (Target { id, bank, standing, .. }, effect) in &planned {
            super::check_not_erasure(*id, &reason)?;
            let withdrawn = withdrawn.entry(bank.id).or_default();
            match effect {
                RemovalEffect::Withdrawn => withdrawn.push(*id),
                RemovalEffect::Forgotten => {
                    let withdrawal = Claim::Withdrawn { lesson_id: *id, reason: String::new() };
                    let may_withdraw = self.banks.catalogue.check_claim(&bank.id, &withdrawal).is_ok();
                    if may_withdraw && standing.authors.contains(&self.banks.me) {
                        withdrawn.push(*id);
                    }
                    self.refuse_here(id)?;
                    forgotten.push(*id);
                }
                RemovalEffect::Kept | RemovalEffect::AlreadyRemoved => {}
            }
        }
        withdrawn.iter().try_for_each(|(bank, ids)| self.teacher.withdraw(bank, ids, &reason))?;
        let left = if forgotten.is_empty() {
            Vec::from_iter(self.update_lesson_files().err().map(|error| error.message))
        } else {
            self.erase_texts(&forgotten)?.left
        };
        let removed = planned.into_iter().map(|(target, effect)| self.report_removal(target, effect)).collect();
        Ok(api::RemovedLessons { removed, left })
    }

    fn report_removal(&self, target: Target, effect: RemovalEffect) -> api::RemovedLesson {
        let Target { id, lesson, bank, standing, is_copy } = target;
        let me = self.banks.me;
        let roster = self.banks.roster(&bank);
        let others = standing.authors.iter().filter(|key| **key != me);
        api::RemovedLesson {
            id: id.to_string(),
            title: lesson.map(|lesson| redacted(&lesson.title)).unwrap_or_default(),
            bank: (&bank).into(),
            effect,
            authors: others.map(|key| to_author(&roster, key, &me)).collect(),
            copy: is_copy,
        }
    }
}
