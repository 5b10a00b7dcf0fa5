//! Stores a lesson in place of others. `teach`, `edit`, the answer to an episode and a reflection all do it here.
//!
//! This is where the [`History`] of a bank is written. The new lesson is stored first, so an interruption loses neither.

use folklore_api::{
    ApiError, ApiResult, SupersedeEffect, SupersedeResponse, SupersededLesson, TeachResponse, supersede,
};
use folklore_fixes::tags::{FOLDS_PREFIX, SUPERSEDES_PREFIX, Tags};
use folklore_protocol::{BankId, Claim, History, Lesson, LessonDraft, LessonId, MAX_TAGS};
use folklore_recall::{folds_tag, is_in_other_playbook, proposal_tag, triggers};
use folklore_scope::{Scope, personal::PERSONAL_TAG};
use folklore_scripts::routine;
use folklore_store::{
    learn::Draft,
    lesson_class::Classified,
    sameness::{Advice, Wording, text_hash},
};

use super::{
    Teacher, audience,
    project_lesson::closest_lesson,
    successor::{Replaced, SuccessorLesson, is_history_tag},
};
use crate::NewVersion;

/// The lessons that one lesson can replace by name.
pub const MAX_REPLACED: usize = 8;
/// The earlier versions that a correction's tags name too. Nodes up to release 0.1.0 follow no chain of tags.
const INHERITED_TAGS: usize = 2;
/// The lessons that are compared with a replaced one.
const MAX_COMPARED: usize = 32;

/// The bank's other lessons that a replacement concerns.
#[derive(Default)]
struct Related {
    /// Word-for-word copies of a replaced lesson. They are replaced too.
    copies: Vec<Lesson>,
    /// This node's own copies of the new lesson, which are replaced as well.
    first_tries: Vec<Lesson>,
    /// Lessons that seem to repeat the corrected advice in other words. They stay current, but are not injected.
    lookalikes: Vec<Lesson>,
}

impl Teacher {
    /// The part of [`Self::replace`] for the old lessons that the successor covers.
    pub(super) fn replace_wholly(
        &self,
        mut successor: SuccessorLesson,
        commit: impl FnOnce(Draft, NewVersion) -> ApiResult<TeachResponse>,
    ) -> ApiResult<SupersedeResponse> {
        if successor.old.is_empty() {
            let response = SupersedeResponse::of(commit(successor.draft, self.new_version(&successor.bank, &[]))?);
            response.stored_id().map_or(Ok(()), |new| self.record_version(&successor.bank, new, &[]))?;
            return Ok(response);
        }
        let catalogue = self.0.ingest.catalogue();
        // Text of another bank must not reach this one's readers.
        let mut old_texts = Vec::new();
        for Replaced { id, .. } in
            successor.old.iter().filter(|it| self.0.ingest.is_same_bank(&successor.bank, &it.bank))
        {
            old_texts.extend(catalogue.lesson(id)?);
        }
        let related = if successor.is_exact {
            Related::default()
        } else {
            self.related(&successor.bank, &successor.draft.fields, &old_texts)
        };
        for copy in &related.copies {
            self.inherit_from_copy(&mut successor, copy);
        }
        let SuccessorLesson { draft: Draft { mut fields, evidence }, is_exact, ref bank, ref old } = successor;
        for first_try in &related.first_tries {
            triggers::inherit_phrases(&mut fields, first_try);
        }
        if let ([_], [only]) = (&old[..], &old_texts[..])
            && catalogue.teaches(bank, &only.id())
            && !is_exact
            && has_text_of(&fields, only)
        {
            let mut response = SupersedeResponse::of(self.known_as(bank, only, &fields.content));
            response.set_superseded(vec![SupersededLesson::unchanged(&only.id(), "the new lesson is the same")]);
            return Ok(response);
        }
        let folded = self.add_history_tags(bank, &mut fields, old, &old_texts, &related.lookalikes)?;

        let mut response = SupersedeResponse::of(commit(Draft { fields, evidence }, self.new_version(bank, old))?);
        let new = response.stored_id().ok_or_else(|| ApiError::failed("the stored lesson has no valid id"))?;
        self.record_version(bank, new, old)?;
        if !self.is_usable(&new, bank) || self.0.ingest.library().is_proposed(bank, &new) {
            let waits =
                |it: &Replaced| SupersededLesson::unchanged(&it.id, "agents cannot be given the new lesson yet");
            response.set_superseded(old.iter().map(waits).collect());
            return Ok(response);
        }
        old_texts.iter().try_for_each(|lesson| self.claim_tagged_predecessors(bank, lesson))?;
        let copies =
            related.copies.iter().chain(&related.first_tries).map(|copy| Replaced { id: copy.id(), bank: *bank });
        let copies = Vec::from_iter(copies.filter(|copy| copy.id != new && !old.contains(copy)));
        self.record_version(bank, new, &copies)?;
        let mut superseded = Vec::new();
        for replaced in old.iter().copied().chain(copies) {
            let failed = |error| supersede::not_retired(&replaced.id.to_string(), &new.to_string(), &error);
            superseded.push(self.retire(replaced, new, bank).map_err(failed)?);
        }
        response.set_superseded(superseded);
        response.folded = related.lookalikes.iter().take(folded).map(closest_lesson).collect();
        Ok(response)
    }

    /// Like [`Self::replace`], for an author who has seen the similar lessons and named all that must go. No other
    /// lesson is replaced or folded. `old` may be any number of `bank`'s: those that no tag has room for get only a claim.
    pub fn replace_exactly(
        &self,
        bank: &BankId,
        mut fields: LessonDraft,
        old: &[Replaced],
        commit: impl FnOnce(LessonDraft, NewVersion) -> ApiResult<TeachResponse>,
    ) -> ApiResult<LessonId> {
        let mut old_texts = Vec::new();
        for Replaced { id, .. } in old {
            old_texts.extend(self.0.ingest.catalogue().lesson(id)?);
        }
        let room = MAX_TAGS.saturating_sub(fields.tags.len()).max(1);
        self.add_history_tags(bank, &mut fields, &old[..old.len().min(room)], &old_texts, &[])?;
        self.in_one_revision(|teacher| {
            let new = SupersedeResponse::of(commit(fields, teacher.new_version(bank, old))?).stored_id();
            let new = new.ok_or_else(|| ApiError::failed("the stored lesson has no valid id"))?;
            teacher.retire_all(bank, old, new)?;
            Ok(new)
        })
    }

    /// The part of [`Self::replace_exactly`] that follows the commit. Safe to repeat.
    pub fn retire_all(&self, bank: &BankId, old: &[Replaced], new: LessonId) -> ApiResult<()> {
        self.in_one_revision(|teacher| {
            teacher.record_version(bank, new, old)?;
            if !teacher.is_usable(&new, bank) {
                return Ok(());
            }
            for replaced in old.iter().filter(|it| it.id != new) {
                if let Some(lesson) = teacher.0.ingest.catalogue().lesson(&replaced.id)? {
                    teacher.claim_tagged_predecessors(bank, &lesson)?;
                }
                teacher.retire(*replaced, new, bank)?;
            }
            Ok(())
        })
    }

    /// Lets a correction that has just been approved or cleared replace the lessons that its author named.
    pub fn replace_proposed(&self, id: &LessonId) -> ApiResult<()> {
        self.in_one_revision(|teacher| teacher.retire_proposed(id))
    }

    fn retire_proposed(&self, id: &LessonId) -> ApiResult<()> {
        let catalogue = self.0.ingest.catalogue();
        let Some(lesson) = catalogue.lesson(id)? else { return Ok(()) };
        for old in catalogue.proposed_versions(&lesson) {
            for bank in catalogue.banks().into_iter().map(|bank| bank.id) {
                if self.is_usable(id, &bank) && catalogue.standing(&old, Some(&bank)).is_some() {
                    self.claim_drafts(&bank, &old)?;
                    self.record_version(&bank, *id, &[Replaced { id: old, bank }])?;
                    self.retire(Replaced { id: old, bank }, *id, &bank)?;
                }
            }
        }
        catalogue.banks().iter().try_for_each(|bank| self.claim_if_approved(&bank.id, id))
    }

    /// Makes `new`, a lesson of `new_bank`, the successor of `old`, as far as this node may.
    pub(super) fn retire(&self, old: Replaced, new: LessonId, new_bank: &BankId) -> ApiResult<SupersededLesson> {
        let library = self.0.ingest.library();
        let catalogue = self.0.ingest.catalogue();
        // The lessons that `old` has only proposed to replace would be current beside `new`.
        for id in catalogue.unclaimed_proposals(&old.bank, &old.id) {
            if id != new && library.has_fallbacks(&old.bank) && catalogue.is_current_by_records(&old.bank, &id) {
                self.retire_one(Replaced { id, ..old }, new, new_bank)?;
            }
        }
        self.retire_one(old, new, new_bank)
    }

    fn retire_one(&self, old: Replaced, new: LessonId, new_bank: &BankId) -> ApiResult<SupersededLesson> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        let me = ingest.author();
        let old = Replaced { bank: ingest.shard_of(&old.bank, &old.id), ..old };
        let is_same_bank = ingest.is_same_bank(new_bank, &old.bank);
        if is_same_bank {
            self.copy_to_shard(&new, &old.bank)?;
        }
        let claim = Claim::replacement(old.id, new);
        let standing = || catalogue.standing(&old.id, Some(&old.bank)).map(|(.., standing)| standing);
        let is_own = standing().is_some_and(|it| it.authors == [me]);
        let curates = ingest.library().curates(&old.bank);
        let is_personal = catalogue.lesson(&new)?.is_some_and(|lesson| lesson.tags.has(PERSONAL_TAG));
        // The readers of another bank would lose the lesson, and get nothing for it.
        let may_move = (is_own || curates) && !is_personal;
        let may_claim = (is_same_bank || may_move) && catalogue.check_claim(&old.bank, &claim).is_ok();
        if !may_claim {
            let reason = "its bank keeps it, but this node's agents get the new lesson in its place";
            return Ok(SupersededLesson::unchanged(&old.id, reason));
        }
        let own_claims = catalogue.claims(&old.bank, &old.id)?;
        if own_claims.iter().rfind(|record| record.author() == me).is_none_or(|last| *last.claim() != claim) {
            ingest.claim(&old.bank, vec![claim])?;
        }
        self.fallbacks().refresh();
        if standing().is_some_and(|it| !it.withdrawn) {
            return Ok(SupersededLesson::unchanged(&old.id, "it is replaced once a moderator endorses the new lesson"));
        }
        Ok(SupersededLesson::new(old.id.to_string(), SupersedeEffect::Withdrawn))
    }

    /// A replacement counts only in a shard that has the successor, so one that replaces lessons of several is in each.
    fn copy_to_shard(&self, id: &LessonId, shard: &BankId) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        if catalogue.standing(id, Some(shard)).is_none()
            && let Some((.., standing)) = catalogue.standing(id, Some(&ingest.shard_of(shard, id)))
            && let Some(evidence) = standing.evidence.first()
            && let Some(lesson) = catalogue.lesson(id)?
        {
            ingest.report_again(shard, &lesson, evidence.clone())?;
        }
        Ok(())
    }

    /// An earlier release may have left only a tag to say what `lesson` replaced. That stops counting when `lesson` is
    /// withdrawn, so a claim takes over.
    fn claim_tagged_predecessors(&self, bank: &BankId, lesson: &Lesson) -> ApiResult<()> {
        self.claim_drafts(bank, &lesson.id())?;
        let catalogue = self.0.ingest.catalogue();
        let tagged = lesson.tags.iter().filter_map(|tag| catalogue.find(tag.strip_prefix(SUPERSEDES_PREFIX)?).ok());
        for id in tagged.filter(|id| catalogue.standing(id, Some(bank)).is_some_and(|(.., it)| it.withdrawn)) {
            if catalogue.claims(bank, &id)?.iter().all(|record| record.claim().successor().is_none()) {
                self.retire(Replaced { id, bank: *bank }, lesson.id(), bank)?;
            }
        }
        Ok(())
    }

    /// Names the replaced lessons in the new one's tags, and then as many `lookalikes` as fit. Returns their number.
    fn add_history_tags(
        &self,
        bank: &BankId,
        fields: &mut LessonDraft,
        old: &[Replaced],
        old_texts: &[Lesson],
        lookalikes: &[Lesson],
    ) -> ApiResult<usize> {
        fields.tags.sort();
        fields.tags.dedup();
        fields.tags.retain(|tag| old.iter().all(|it| *tag != History::tag(&it.id)));
        let room = MAX_TAGS.saturating_sub(fields.tags.len());
        if room < old.len() {
            return Err(ApiError::bad_request(format!(
                "a lesson has at most {MAX_TAGS} tags, and needs one for each lesson that it replaces: give fewer of either"
            )));
        }
        // A lesson that waits for a person must not displace another.
        if self.0.approvals.would_hold(fields, old.iter().map(|it| it.id)) {
            // A personal lesson's tag has no effect in another bank, and recall ignores it until the approval.
            let is_personal = fields.tags.has(PERSONAL_TAG);
            fields.tags.extend(
                old.iter().map(|it| {
                    if is_personal && it.bank != *bank { History::tag(&it.id) } else { proposal_tag(&it.id) }
                }),
            );
            return Ok(0);
        }
        let old_tags = || old_texts.iter().flat_map(|lesson| &lesson.tags);
        let mut tags: Vec<String> = old.iter().map(|it| History::tag(&it.id)).collect();
        tags.extend(self.inherited_tags(bank, old, old_texts));
        let folded = lookalikes.len().min(room.saturating_sub(tags.len()));
        tags.extend(lookalikes.iter().map(|lesson| folds_tag(&lesson.id())));
        tags.extend(old_tags().filter(|tag| tag.starts_with(FOLDS_PREFIX)).cloned());
        fields.tags.extend(tags.into_iter().take(room));
        Ok(folded)
    }

    /// The tags for earlier versions that a successor repeats. A site's exception holds only through its tags for the
    /// shared rules. So those come first, and all stay unless the successor names a shared rule itself.
    fn inherited_tags(&self, bank: &BankId, old: &[Replaced], old_texts: &[Lesson]) -> Vec<String> {
        let exceptions = self.0.ingest.library().site_exceptions();
        let rules = old.iter().flat_map(|it| exceptions.replaced_by(&it.id));
        let rule_tags = Vec::from_iter(rules.map(|(_, id)| History::tag(id)));
        let history = old_texts.iter().flat_map(|lesson| &lesson.tags).filter(|tag| History::is_tag(tag));
        let (mut tags, others): (Vec<String>, Vec<String>) = history.cloned().partition(|tag| rule_tags.contains(tag));
        let names_shared_rule = old.iter().any(|it| it.bank != *bank);
        let count = if names_shared_rule { INHERITED_TAGS } else { INHERITED_TAGS.max(tags.len()) };
        tags.extend(others);
        tags.truncate(count);
        tags
    }

    fn related(&self, bank: &BankId, new: &LessonDraft, old_texts: &[Lesson]) -> Related {
        let me = self.0.ingest.author();
        let similar = |lesson: &LessonDraft| {
            let projects: Vec<String> = lesson.tags.projects().cloned().collect();
            let text = format!("{}\n{}", lesson.content, lesson.applies_when);
            let mut found =
                self.selector(audience(*bank, &projects)).closest(&text, &Wording::of(lesson), MAX_COMPARED);
            found.retain(|it| self.0.ingest.is_same_bank(bank, &it.bank) && !old_texts.contains(&it.lesson));
            found.retain(|it| it.lesson.tags.has_project() == lesson.tags.has_project());
            // Another agent may have the same words in its own playbook, and would get nothing in their place.
            found.retain(|it| !is_in_other_playbook(&it.lesson, &lesson.tags));
            found.retain(|it| it.lesson.class().is_routine() == lesson.class().is_routine());
            found
        };
        let mut related = Related::default();
        let new_wording = Wording::of(new);
        for old in old_texts {
            let old_wording = Wording::of(old);
            for lesson in similar(old).into_iter().map(|it| it.lesson) {
                if related.copies.contains(&lesson) || related.lookalikes.contains(&lesson) {
                    continue;
                }
                let [own, other] = [Scope::of(new), Scope::of(&lesson)];
                let is_covered = own.place == other.place && own.covers_places_of(&other);
                let may_be_folded = is_covered && lesson.class().is_fact() && Advice::of(&lesson) != Advice::of(new);
                if is_copy(&lesson, old) {
                    related.copies.push(lesson);
                } else if may_be_folded && Wording::of(&lesson).repeats_corrected(&old_wording, &new_wording) {
                    related.lookalikes.push(lesson);
                }
            }
        }
        // An author often learns of the lessons to replace from the reply to this very text.
        for own in similar(new).into_iter().filter(|it| it.standing.authors == [me] && is_copy(&it.lesson, new)) {
            if !related.copies.contains(&own.lesson) && !own.lesson.tags.iter().any(|tag| History::is_tag(tag)) {
                related.first_tries.push(own.lesson);
            }
        }
        related
    }
}

/// Whether `lesson` gives the advice of `original`, in the same role, and for no error of its own.
fn is_copy(lesson: &LessonDraft, original: &LessonDraft) -> bool {
    Advice::of(lesson) == Advice::of(original)
        && lesson.class().is_users_word() == original.class().is_users_word()
        && Scope::of(original).covers(&Scope::of(lesson))
        && lesson.tags.errors().all(|error| original.tags.has(error))
}

/// Whether `fields` differ from `lesson` in nothing but their history tags, an obsolete tag and their layout.
fn has_text_of(fields: &LessonDraft, lesson: &Lesson) -> bool {
    let hash = |fields: &LessonDraft| {
        let mut fields = fields.clone();
        fields.tags.retain(|tag| !is_history_tag(tag));
        routine::drop_obsolete_tag(&mut fields);
        Lesson::new(fields).ok().map(|lesson| text_hash(&lesson))
    };
    hash(fields) == hash(lesson)
}
