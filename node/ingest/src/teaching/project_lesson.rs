//! Commits a lesson that a model or a person offers about a project, without a request for it.
//!
//! Only a word-for-word copy of a known lesson is not stored. Any other text is, and the reply names the lessons that
//! resemble it. Its author can then say that it replaces them, or that one of them says the same.

use folklore_api::{ApiError, ApiResult, ClosestLesson, SupersedeResponse, TeachResponse};
use folklore_banks::Shards;
use folklore_fixes::tags::{RISKY_TAG, TEMPORARY, Tags};
use folklore_privacy::{Supplied, is_automatic};
use folklore_protocol::{BankId, Evidence, Lesson, LessonDraft, LessonId, LessonKind, Verdict};
use folklore_recall::{Candidate, Selector, is_in_other_playbook, redacted, rests_on_right_answer, triggers};
use folklore_scope::{Scope, TEAM_TAG, environment};
use folklore_store::{
    catalogue::RemoteHits,
    learn::Draft,
    lesson_class::{Classified, LessonMark},
    nearest::Fit,
    sameness::{Advice, Wording},
};

use super::{
    Replaced, Stated, Teacher, audience,
    text::{add_expiry, sounds_temporary, title},
};

/// The similar lessons that a reply shows.
const MAX_CLOSEST: usize = 3;
/// The similar lessons that are checked for a copy.
const MAX_COMPARED: usize = 12;
/// The latest removed lessons of a project that are checked for one.
const MAX_REMOVED: usize = 256;

/// A lesson about a project, before it is redacted.
pub struct ProjectLesson {
    /// An empty title is derived. [`LessonMark::Decision`] keeps the lesson out of the briefing, and
    /// [`LessonMark::Instruction`] makes it a rule that is always in it.
    pub fields: LessonDraft,
    /// Its trigger phrases.
    pub when: Vec<String>,
    pub stated: Stated,
    pub evidence: Evidence,
    /// The project's tags, the main one first. Empty for a lesson that applies in any project.
    pub projects: Vec<String>,
    pub bank: BankId,
    /// The lessons that the author says it replaces.
    pub supersedes: Vec<Replaced>,
    /// Further ones, for which its tags have no room. It inherits nothing from them.
    pub untagged: Vec<Replaced>,
    /// The private values of the work that it came from.
    pub supplied: Supplied,
    /// The lessons that the same conversation has added or confirmed before. A copy does not count again.
    pub counted: Vec<LessonId>,
}

impl ProjectLesson {
    /// A lesson without phrases that replaces nothing.
    pub fn new(bank: BankId, projects: Vec<String>, content: &str, evidence: Evidence) -> Self {
        let fields = LessonDraft {
            kind: LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.trim().to_owned(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        Self {
            fields,
            when: Vec::new(),
            stated: Stated::default(),
            evidence,
            projects,
            bank,
            supersedes: Vec::new(),
            untagged: Vec::new(),
            supplied: Supplied::default(),
            counted: Vec::new(),
        }
    }
}

impl Teacher {
    /// Adds a lesson, confirms its copy, or replaces the lessons that it names.
    pub fn teach_project(&self, mut lesson: ProjectLesson) -> ApiResult<SupersedeResponse> {
        self.0.ingest.check_may_write(&lesson.bank)?;
        if lesson.fields.content.trim().is_empty() {
            return Err(ApiError::bad_request("the lesson is empty: say what agents should know or do"));
        }
        let ignored_phrases = triggers::set_phrases(&mut lesson.fields, &lesson.when)?;
        lesson.stated.scope.apply(&mut lesson.fields)?;
        let similar = self.similar(&lesson);
        let mut response = self.in_one_revision(|teacher| teacher.add_or_confirm(lesson, &similar))?;
        let is_involved = |id: &String| {
            let is_authors_text = *id == response.taught.id && response.taught.merged_into.is_none();
            is_authors_text
                || response.all_superseded().any(|old| old.id == *id)
                || response.folded.iter().any(|folded| folded.id == *id)
        };
        let closest = similar.iter().map(|known| closest_lesson(&known.lesson));
        let mut closest: Vec<_> = closest.filter(|known| !is_involved(&known.id)).collect();
        // The author must see the text that took the place of its own.
        closest.sort_by_key(|known| response.taught.merged_into.as_ref() != Some(&known.id));
        closest.truncate(MAX_CLOSEST);
        response.closest = closest;
        response.ignored_phrases = ignored_phrases;
        Ok(response)
    }

    /// Takes an author's word that `content` says the same as the lesson `known`: confirms that, and drops the text.
    pub fn teach_same(&self, bank: &BankId, known: &LessonId, content: &str) -> ApiResult<SupersedeResponse> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        let Some(lesson) = catalogue.lesson(known)?.filter(|_| self.is_usable(known, bank)) else {
            return Err(ApiError::not_found(format!(
                "agents do not get lesson {known}, which was removed, replaced or held: teach your text without same_as"
            )));
        };
        let projects: Vec<String> = lesson.tags.projects().cloned().collect();
        let mut superseded = Vec::new();
        for own in self.closest(bank, &projects, content, MAX_COMPARED) {
            // Only the later of two lessons gives way. Two nodes could otherwise each drop theirs for the other's.
            let is_later = catalogue.position(&own.lesson.id()) > catalogue.position(known);
            let is_text = Wording::of_text(content).is_same_text(&Wording::of(&own.lesson));
            if is_text && is_later && ingest.is_same_bank(bank, &own.bank) && own.standing.authors == [ingest.author()]
            {
                superseded.push(self.retire(Replaced { id: own.lesson.id(), bank: *bank }, *known, bank)?);
            }
        }
        let mut response = self.count_repetition(bank, &lesson, content, false)?;
        response.set_superseded(superseded);
        Ok(response)
    }

    /// Confirms a lesson that an author has repeated, unless that `is_counted` already or the author may have read it.
    fn count_repetition(
        &self,
        bank: &BankId,
        known: &Lesson,
        content: &str,
        is_counted: bool,
    ) -> ApiResult<SupersedeResponse> {
        let echo = self.0.ingest.usage().was_just_given(&known.id());
        if !echo && !is_counted {
            self.confirm(bank, &known.id())?;
        }
        Ok(SupersedeResponse { echo, confirmed: !echo, ..SupersedeResponse::of(self.known_as(bank, known, content)) })
    }

    /// Counts that a model has found a lesson to be true again.
    ///
    /// Another member's lesson is rated `helped`, because teaching it too would keep its author from withdrawing it.
    /// Every record is replicated forever, so an author publishes its count only when that has doubled.
    pub fn confirm(&self, bank: &BankId, id: &LessonId) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let bank = &ingest.shard_of(bank, id);
        let standing = ingest.catalogue().standing(id, Some(bank)).map(|(.., standing)| standing);
        let Some((standing, lesson)) = standing.filter(|it| !it.withdrawn).zip(ingest.catalogue().lesson(id)?) else {
            return Err(ApiError::not_found(format!("lesson {id} was removed or replaced, so it cannot be confirmed")));
        };
        let confirmations = self.lesson_use().confirmed(id, ingest.now_ms());
        let own = standing.authors.iter().zip(&standing.evidence).find(|(author, _)| **author == ingest.author());
        match own {
            Some((_, evidence)) => {
                let attempts = confirmations.saturating_add(1);
                if attempts >= evidence.attempts.max(1).saturating_mul(2) {
                    ingest.report_again(bank, &lesson, Evidence { attempts, ..evidence.clone() })?;
                }
            }
            None if confirmations.is_power_of_two() => self.rate(bank, *id, Verdict::Helped)?,
            None => {}
        }
        Ok(self.lesson_use().save()?)
    }

    /// Up to `limit` of the lessons that a project's agents get from `bank`, those most like `text` first.
    pub fn closest(&self, bank: &BankId, projects: &[String], text: &str, limit: usize) -> Vec<Candidate> {
        self.selector(audience(*bank, projects)).closest(text, &Wording::of_text(text), limit)
    }

    /// The selector behind [`Self::closest`], with further candidates from holders.
    pub fn selector_among(&self, bank: &BankId, projects: &[String], remote: &RemoteHits) -> Selector<'_> {
        let eligibility = self.eligibility(audience(*bank, projects)).with_remote(remote.clone());
        Selector::new(eligibility, &self.0.history, &self.0.selection)
    }

    fn similar(&self, ProjectLesson { fields, projects, bank, .. }: &ProjectLesson) -> Vec<Candidate> {
        let text = format!("{}\n{}", fields.content, fields.applies_when);
        self.selector(audience(*bank, projects)).closest(&text, &Wording::of(fields), MAX_COMPARED)
    }

    fn add_or_confirm(&self, mut lesson: ProjectLesson, similar: &[Candidate]) -> ApiResult<SupersedeResponse> {
        if !lesson.supersedes.is_empty() {
            return self.add(lesson);
        }
        let Some(known) = similar.iter().find(|known| repeats(&lesson, &known.lesson)) else {
            return match self.removed_copy(&lesson) {
                Some(removed) => {
                    Ok(SupersedeResponse::of(self.known_as(&lesson.bank, &removed, &lesson.fields.content)))
                }
                None => self.add(lesson),
            };
        };
        let known_phrases: Vec<_> = triggers::phrases(&known.lesson).map(triggers::comparable).collect();
        let is_new = |phrase: &&str| {
            let phrase = triggers::comparable(phrase);
            !known_phrases.iter().any(|known| triggers::has_words(&phrase, known))
        };
        let new_phrases: Vec<String> = triggers::phrases(&lesson.fields).filter(is_new).map(str::to_owned).collect();
        let is_new_mark = |tag: &String| {
            [LessonMark::Decision.tag(), TEMPORARY, TEAM_TAG].contains(&tag.as_str()) && !known.lesson.tags.has(tag)
        };
        let is_for_further_agent =
            rests_on_right_answer(&lesson.evidence) && Fit::of(&lesson.fields.tags, &known.lesson.tags) == Fit::Other;
        let adds_something =
            is_for_further_agent || !new_phrases.is_empty() || lesson.fields.tags.iter().any(is_new_mark);
        // The writer of a rule may replace neither a person's lesson nor a pinned one.
        let may_amend = !lesson.fields.class().is_rule() || self.0.ingest.library().is_plain_rule(known);
        if may_amend && adds_something && known.lesson.content == lesson.fields.content {
            // The same words with another phrase, mark or agent can only be meant to add that.
            lesson.supersedes.push(Replaced { id: known.lesson.id(), bank: known.bank });
            return self.add(lesson);
        }
        let is_counted = lesson.counted.contains(&known.lesson.id());
        let mut response = self.count_repetition(&known.bank, &known.lesson, &lesson.fields.content, is_counted)?;
        response.unstored_phrases = new_phrases;
        Ok(response)
    }

    /// The removed or replaced lesson that a model's text repeats. Only a person may bring such a lesson back.
    fn removed_copy(&self, lesson: &ProjectLesson) -> Option<Lesson> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        if !is_automatic(&lesson.evidence) {
            return None;
        }
        let project = lesson.projects.first()?;
        // A user may well return to an earlier decision, so only facts and rules count.
        let is_rule = lesson.fields.class().is_rule();
        let role = if is_rule { LessonMark::Rule.tag() } else { LessonMark::Fact.tag() };
        Shards::of(ingest.store(), &lesson.bank).ids().iter().find_map(|shard| {
            let withdrawn = catalogue.withdrawn_tagged_ids(shard, &[project, role]).into_iter().rev();
            // No person has judged the text of a version that is lost or overruled.
            let is_void =
                |id: &LessonId| catalogue.rule_status(shard, id).is_some_and(|it| it.is_void() && it.ending.is_none());
            // Neither has one judged the earlier version of a rule that its writer has dropped since.
            let is_orphan = |id: &LessonId| {
                !catalogue.later_versions(shard, id).is_empty() && catalogue.current_versions(shard, id).is_empty()
            };
            let removed = withdrawn
                .filter(|id| !(ingest.was_retracted(shard, id) || is_void(id) || (is_rule && is_orphan(id))))
                .take(MAX_REMOVED);
            removed.filter_map(|id| catalogue.lesson(&id).ok()?).find(|known| repeats(lesson, known))
        })
    }

    /// The response for a lesson with this `content` that is not stored, because it repeats `known`.
    pub(super) fn known_as(&self, bank: &BankId, known: &Lesson, content: &str) -> TeachResponse {
        let id = known.id();
        let bank = &self.0.ingest.shard_of(bank, &id);
        let state = self.0.ingest.catalogue().standing(&id, Some(bank)).map(|(_, state, _)| state);
        TeachResponse {
            id: id.to_string(),
            new: false,
            merged_into: (content != known.content).then(|| id.to_string()),
            state,
            replaced: Vec::new(),
            redacted: Vec::new(),
        }
    }

    fn add(&self, lesson: ProjectLesson) -> ApiResult<SupersedeResponse> {
        let ProjectLesson {
            mut fields, evidence, projects, bank, supersedes, mut untagged, mut supplied, stated, ..
        } = lesson;
        let ingest = &self.0.ingest;
        for replaced in supersedes.iter().chain(&untagged).filter(|old| ingest.is_same_bank(&bank, &old.bank)) {
            if let Some(old) = ingest.catalogue().lesson(&replaced.id)? {
                supplied.read_published(&old.content);
                supplied.read_published(&old.applies_when);
            }
        }
        if !fields.tags.has_project() {
            fields.tags.extend(projects.into_iter().take(2));
        }
        let is_by_model = is_automatic(&evidence);
        let replaced = Vec::from_iter(supersedes.iter().chain(&untagged).map(|old| old.id));
        untagged.extend(self.outdated_held_versions(&bank, &replaced));
        let mut successor = self.successor(bank, Draft { fields, evidence }, &stated, &supersedes)?;
        // Routines share most of their words, which makes none a lookalike of another.
        successor.is_exact |= successor.draft.fields.class().is_routine();
        complete(&mut successor.draft.fields, is_by_model, ingest.now_ms());
        let response = self.replace(successor, |mut draft, version| {
            self.propose_further(&mut draft.fields, &untagged)?;
            let ingest = ingest.for_version(version);
            Ok(if is_by_model {
                ingest.teach_from(&bank, draft, supplied)?
            } else {
                ingest.teach(&bank, draft.fields, draft.evidence)?
            })
        })?;
        if let Some(id) = response.stored_id().filter(|_| !untagged.is_empty()) {
            self.retire_all(&bank, &untagged, id)?;
        }
        Ok(response)
    }

    /// Adds to a response the rivals of its lesson, the versions that replace it, and the rules that it may contradict.
    pub fn nominate(&self, bank: &BankId, lesson: &Lesson, response: &mut SupersedeResponse) {
        let catalogue = self.0.ingest.catalogue();
        let bank = &self.0.ingest.shard_of(bank, &lesson.id());
        let projects: Vec<String> = lesson.tags.projects().cloned().collect();
        let selector = self.selector(audience(*bank, &projects));
        let shown = |candidates: Vec<Candidate>| candidates.into_iter().map(|it| closest_lesson(&it.lesson));
        if !catalogue.teaches(bank, &lesson.id()) {
            let versions = selector.among(catalogue.current_versions(bank, &lesson.id()).into_iter());
            response.closest = shown(versions.injected).collect();
            return;
        }
        let rivals = selector.eligibility.describe_rivals(&lesson.id()).into_iter();
        response.rivals = rivals.map(|rival| ClosestLesson { id: rival.id, content: rival.content }).collect();
        if lesson.class().is_instruction() {
            let mut opposites: Vec<_> = shown(selector.opposite_rules(lesson)).collect();
            opposites.retain(|rule| !response.closest.contains(rule));
            response.closest.splice(0..0, opposites);
        }
        response.closest.retain(|known| !response.rivals.contains(known));
        response.closest.truncate(MAX_CLOSEST);
    }
}

/// Whether `lesson` gives the advice of `known` word for word. Any other word may change the meaning.
fn repeats(ProjectLesson { fields, projects, .. }: &ProjectLesson, known: &Lesson) -> bool {
    if !environment::is_same(projects, &known.tags) {
        return false;
    }
    // A personal lesson and a project's have other readers, so neither stands in for the other. So have those of two places.
    let [own, other] = [Scope::of(fields), Scope::of(known)];
    if own.is_personal != other.is_personal || own.place != other.place {
        return false;
    }
    if is_in_other_playbook(known, &fields.tags) {
        return false;
    }
    // A mark that the known lesson lacks must not get lost.
    let is_newly_risky = fields.tags.has(RISKY_TAG) && !known.tags.has(RISKY_TAG);
    if is_newly_risky || (fields.class().is_instruction() && !known.class().is_instruction()) {
        return false;
    }
    let title = if fields.title.is_empty() { known.title.clone() } else { fields.title.clone() };
    Advice::of(&LessonDraft { title, ..fields.clone() }) == Advice::of(known)
}

/// Adds what follows from the author's text: the title, how it is delivered and when it expires.
fn complete(fields: &mut LessonDraft, is_by_model: bool, now_ms: u64) {
    if fields.title.trim().is_empty() {
        fields.title = title(&fields.content);
    }
    let is_decision = fields.class().is_users_word();
    fields.tags.retain(|tag| tag != LessonMark::Fact.tag());
    if !is_decision {
        LessonMark::Fact.mark(fields);
    }
    if is_by_model && !is_decision && !fields.class().is_routine() && sounds_temporary(&fields.content) {
        fields.tags.push(TEMPORARY.into());
    }
    add_expiry(&mut fields.tags, now_ms);
}

/// A lesson as the reply to `teach` shows it.
pub fn closest_lesson(lesson: &Lesson) -> ClosestLesson {
    ClosestLesson { id: lesson.id().to_string(), content: redacted(lesson).content }
}
