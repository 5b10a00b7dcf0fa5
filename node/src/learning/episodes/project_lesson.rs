//! Commits a lesson that a model or a person offers about a project, without a request for it.
//!
//! Every such lesson is compared with the project's others first. It is then added, counted as a confirmation of a near
//! copy, or made the replacement of the lesson that its author names.

use folklore_fixes::tags::{ALL_PROJECTS, CORRECTION, DECISION, FACT, PROJECT_PREFIX, TEMPORARY, Tags};
use folklore_protocol::{BankId, Evidence, Lesson, LessonDraft, LessonId, LessonKind, Verdict};
use folklore_store::{
    learn::Draft,
    sameness::{Advice, Wording},
};

use super::{
    Episodes,
    answer::predecessors,
    draft::{add_expiry, sounds_temporary, title},
};
use crate::{
    api::{
        Answer, ApiError, ClosestLesson, OtherBanks, SupersedeEffect, SupersedeResponse, SupersededLesson,
        TeachResponse,
    },
    privacy::{
        personal::is_personal,
        sanitize::{Supplied, is_automatic},
    },
    recall::{Audience, Candidate, redacted, support, triggers},
};

/// The similar lessons that a reply shows.
const MAX_CLOSEST: usize = 3;
/// The similar lessons that are checked for a near copy.
const MAX_COMPARED: usize = 12;
/// The latest removed lessons of a project that are checked for one.
const MAX_REMOVED: usize = 256;

/// A lesson about a project, before it is redacted.
pub(crate) struct ProjectLesson {
    /// An empty title is derived. The tag [`DECISION`] keeps the lesson out of the briefing, and [`CORRECTION`] makes it
    /// a rule that is always in it.
    pub fields: LessonDraft,
    /// Its trigger phrases.
    pub when: Vec<String>,
    pub evidence: Evidence,
    /// The project's tags, the main one first. Empty for a lesson that applies in any project.
    pub projects: Vec<String>,
    pub bank: BankId,
    /// A lesson that the author says it replaces, and that lesson's bank.
    pub supersedes: Option<(LessonId, BankId)>,
    /// The private values of the work that it came from.
    pub supplied: Supplied,
    /// The lessons that the same conversation has added or confirmed before. A near copy does not count again.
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
            evidence,
            projects,
            bank,
            supersedes: None,
            supplied: Supplied::default(),
            counted: Vec::new(),
        }
    }
}

impl Episodes {
    /// Adds a lesson, confirms its near copy, or replaces the lesson that it names.
    pub fn teach_project(&self, mut lesson: ProjectLesson) -> Answer<SupersedeResponse> {
        self.0.ingest.check_may_write(&lesson.bank)?;
        if lesson.fields.content.trim().is_empty() {
            return Err(ApiError::bad_request("the lesson is empty: say what agents should know or do"));
        }
        let ignored_phrases = triggers::set_phrases(&mut lesson.fields, &lesson.when)?;
        let similar = self.similar(&lesson);
        let mut response = self.add_or_confirm(lesson, &similar)?;
        let is_involved = |id: &String| {
            let is_authors_text = *id == response.taught.id && response.taught.merged_into.is_none();
            is_authors_text || response.superseded.as_ref().is_some_and(|old| old.id == *id)
        };
        let shown = |known: &Candidate| ClosestLesson {
            id: known.lesson.id().to_string(),
            content: redacted(&known.lesson).content,
        };
        let mut closest: Vec<_> = similar.iter().map(shown).filter(|known| !is_involved(&known.id)).collect();
        // The author must see the text that took the place of its own.
        closest.sort_by_key(|known| response.taught.merged_into.as_ref() != Some(&known.id));
        closest.truncate(MAX_CLOSEST);
        response.closest = closest;
        response.ignored_phrases = ignored_phrases;
        Ok(response)
    }

    /// Counts that a model has found a lesson to be true again.
    ///
    /// Another member's lesson is rated `helped`, because teaching it too would keep its author from withdrawing it.
    /// Every record is replicated forever, so an author publishes its count only when that has doubled.
    pub fn confirm(&self, bank: &BankId, id: &LessonId) -> Answer<()> {
        let ingest = &self.0.ingest;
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

    fn similar(&self, ProjectLesson { fields, projects, bank, .. }: &ProjectLesson) -> Vec<Candidate> {
        let text = format!("{}\n{}", fields.content, fields.applies_when);
        self.selector(audience(*bank, projects)).closest(&text, &Wording::of(fields), MAX_COMPARED)
    }

    fn add_or_confirm(&self, mut lesson: ProjectLesson, similar: &[Candidate]) -> Answer<SupersedeResponse> {
        if lesson.supersedes.is_some() {
            return self.add(lesson);
        }
        let wording = Wording::of(&lesson.fields);
        let Some(known) = similar.iter().find(|known| repeats(&lesson, &wording, &known.lesson)) else {
            return match self.removed_copy(&lesson, &wording) {
                Some(removed) => Ok(SupersedeResponse::of(self.known_as(&removed, &lesson))),
                None => self.add(lesson),
            };
        };
        let known_phrases: Vec<_> = triggers::phrases(&known.lesson).map(triggers::comparable).collect();
        let is_new = |phrase: &&str| {
            let phrase = triggers::comparable(phrase);
            !known_phrases.iter().any(|known| triggers::has_words(&phrase, known))
        };
        let new_phrases: Vec<String> = triggers::phrases(&lesson.fields).filter(is_new).map(str::to_owned).collect();
        let is_new_mark = |tag: &String| [DECISION, TEMPORARY].contains(&tag.as_str()) && !known.lesson.tags.has(tag);
        let adds_something = !new_phrases.is_empty() || lesson.fields.tags.iter().any(is_new_mark);
        if adds_something && known.lesson.content == lesson.fields.content {
            // The same words with another phrase or mark can only be meant to add that.
            lesson.supersedes = Some((known.lesson.id(), known.bank));
            return self.add(lesson);
        }
        if !lesson.counted.contains(&known.lesson.id()) {
            self.confirm(&known.bank, &known.lesson.id())?;
        }
        let mut response = SupersedeResponse::of(self.known_as(&known.lesson, &lesson));
        response.confirmed = true;
        response.unstored_phrases = new_phrases;
        Ok(response)
    }

    /// The removed or replaced lesson that a model's text repeats. Only a person may bring such a lesson back.
    fn removed_copy(&self, lesson: &ProjectLesson, wording: &Wording) -> Option<Lesson> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        if !is_automatic(&lesson.evidence) {
            return None;
        }
        let project = lesson.projects.first()?;
        let is_removed = |id: &LessonId| {
            let is_withdrawn = catalogue.standing(id, Some(&lesson.bank)).is_some_and(|(.., it)| it.withdrawn);
            is_withdrawn && !ingest.was_retracted(&lesson.bank, id)
        };
        // A user may well return to an earlier decision, so only facts count.
        let removed = catalogue.tagged_ids(&[project, FACT]).into_iter().rev().filter(is_removed).take(MAX_REMOVED);
        removed.filter_map(|id| catalogue.lesson(&id).ok()?).find(|known| repeats(lesson, wording, known))
    }

    /// The response for an `offered` lesson that is not stored, because it repeats `known`.
    fn known_as(&self, known: &Lesson, offered: &ProjectLesson) -> TeachResponse {
        let id = known.id();
        let state = self.0.ingest.catalogue().standing(&id, Some(&offered.bank)).map(|(_, state, _)| state);
        TeachResponse {
            id: id.to_string(),
            new: false,
            merged_into: (offered.fields.content != known.content).then(|| id.to_string()),
            state,
            replaced: Vec::new(),
            redacted: Vec::new(),
        }
    }

    /// The new lesson is stored before the old one is retired, so an interruption loses neither.
    fn add(&self, lesson: ProjectLesson) -> Answer<SupersedeResponse> {
        let ProjectLesson { mut fields, mut evidence, mut projects, bank, supersedes, supplied, when: _, counted: _ } =
            lesson;
        let ingest = &self.0.ingest;
        if let Some((id, old_bank)) = supersedes
            && let Some(old) = ingest.catalogue().lesson(&id)?
        {
            // Text of another bank must not reach this one's readers.
            if old_bank == bank {
                triggers::inherit_phrases(&mut fields, &old);
                inherit_scope(&mut fields, &mut projects, &old);
            }
            if old.tags.has(DECISION) && !fields.tags.is_users_word() {
                fields.tags.push(DECISION.into());
            }
            fields.tags.extend(predecessors(&old));
            // A correction takes the old lesson's place in the briefing.
            let inherited = ingest.catalogue().standing(&id, Some(&old_bank)).map_or(0, |(.., it)| support(&it));
            evidence.attempts = evidence.attempts.max(u32::try_from(inherited).unwrap_or(u32::MAX));
        }
        complete(&mut fields, &projects, is_automatic(&evidence), ingest.now_ms());
        let taught = if is_automatic(&evidence) {
            ingest.teach_from(&bank, Draft { fields, evidence }, supplied)?
        } else {
            ingest.teach(&bank, fields, evidence)?
        };
        let stored = taught.merged_into.as_ref().unwrap_or(&taught.id);
        let id: LessonId = stored.parse().map_err(|_| ApiError::failed("the stored lesson has no valid id"))?;
        let mut response = SupersedeResponse::of(taught);
        if let Some((old, old_bank)) = supersedes {
            let effect = if self.is_usable(&id, &bank) {
                self.retire(&old_bank, old, Some(id))?
            } else {
                SupersedeEffect::Unchanged
            };
            response.superseded = Some(SupersededLesson { id: old.to_string(), effect });
        }
        Ok(response)
    }
}

fn audience(bank: BankId, projects: &[String]) -> Audience<'static> {
    Audience { projects: projects.to_vec(), is_explicit: true, ..Audience::new(Some(bank), OtherBanks::None) }
}

/// Whether `lesson` says nothing that `known` does not.
fn repeats(lesson: &ProjectLesson, wording: &Wording, known: &Lesson) -> bool {
    let fields = &lesson.fields;
    let is_decision = fields.tags.is_users_word() || known.tags.is_users_word();
    let has_condition = !triggers::condition(fields).is_empty() || !fields.not_when.is_empty();
    // A personal lesson and a project's have other readers, so neither stands in for the other.
    if is_personal(fields) != is_personal(known) {
        return false;
    }
    // A mark that the known lesson lacks must not get lost.
    if fields.tags.iter().any(|tag| ["risky", CORRECTION].contains(&tag.as_str()) && !known.tags.has(tag)) {
        return false;
    }
    // A person's text, a decision and advice under a condition may hinge on one word, so only the very same advice counts.
    if !is_automatic(&lesson.evidence) || is_decision || has_condition {
        let title = if fields.title.is_empty() { known.title.clone() } else { fields.title.clone() };
        return Advice::of(&LessonDraft { title, ..fields.clone() }) == Advice::of(known);
    }
    wording.is_near_copy_of(&Wording::of(known))
}

/// Makes a replacement reach every project that the old lesson reached, since those lose the old one.
fn inherit_scope(fields: &mut LessonDraft, projects: &mut Vec<String>, old: &Lesson) {
    let is_project = |tag: &String| tag.starts_with(PROJECT_PREFIX);
    if old.tags.iter().any(is_project) {
        fields
            .tags
            .extend(projects.iter().take(2).chain(old.tags.iter().filter(|tag| is_project(tag)).take(2)).cloned());
    } else if old.tags.has(ALL_PROJECTS) || !fields.tags.iter().any(|tag| tag == CORRECTION) {
        projects.clear();
        fields.tags.retain(|tag| !is_project(tag));
        fields.tags.extend(old.tags.iter().filter(|tag| [ALL_PROJECTS, CORRECTION].contains(&tag.as_str())).cloned());
    }
}

/// Adds what follows from the author's text: the title, the project, how it is delivered and when it expires.
fn complete(fields: &mut LessonDraft, projects: &[String], is_by_model: bool, now_ms: u64) {
    if fields.title.trim().is_empty() {
        fields.title = title(&fields.content);
    }
    if !fields.tags.iter().any(|tag| tag.starts_with(PROJECT_PREFIX)) {
        fields.tags.extend(projects.iter().take(2).cloned());
    }
    let is_decision = fields.tags.is_users_word();
    fields.tags.retain(|tag| tag != FACT);
    if !is_decision {
        fields.tags.push(FACT.into());
    }
    if is_by_model && !is_decision && sounds_temporary(&fields.content) {
        fields.tags.push(TEMPORARY.into());
    }
    add_expiry(&mut fields.tags, now_ms);
}
