//! Drafts the lesson that takes the place of a change's lessons, and finds it again in the bank.

use std::collections::BTreeSet;

use folklore_fixes::tags::{ERROR_PREFIX, FACT, PROJECT_PREFIX, PROPOSES_PREFIX, RECOVERY};
use folklore_protocol::{Evidence, History, Lesson, LessonDraft, LessonId, Standing, lesson::MAX_TAGS};
use folklore_store::{
    learn::Draft,
    phrases::{add_phrase, without_phrases},
};

use super::{journal::Intent, pass::Pass, survey::Entry};
use crate::{
    api::{Answer, ApiError, TidyChange, short_id, spelling::spelling_warning},
    learning::episodes::is_history_tag,
    memory::lessons::reworded,
    privacy::{
        personal::{PERSONAL_TAG, is_personal, scope_tags},
        sanitize::redacted_passages,
    },
    recall::{is_hold_tag, results::TIDY_AUTHOR, support, triggers},
    scope,
    workspace::notes,
};

/// Whether a pass wrote the lesson with this evidence.
pub(in crate::memory) fn is_tidied(evidence: &[Evidence]) -> bool {
    evidence.iter().any(|it| it.induced_by == TIDY_AUTHOR)
}

pub(super) struct Successor {
    /// Redacted, and still without its history tags.
    pub lesson: Lesson,
    pub evidence: Evidence,
    /// Where it differs from what the plan asked for.
    pub notes: Vec<String>,
}

impl Successor {
    /// `None` if the change leaves its one lesson as it is. `old` is not empty.
    pub fn draft(pass: &Pass<'_>, change: &TidyChange, old: &[&Entry]) -> Answer<Option<Self>> {
        let first = old[0];
        let text = change.text.as_deref().map(str::trim).filter(|it| !it.is_empty() && *it != first.lesson.content);
        if text.is_none() && first.is_disputed {
            return Err(ApiError::bad_request("its text is disputed: give a corrected one, or keep or remove it"));
        }
        let mut fields = text.map_or_else(|| first.lesson.fields().clone(), |text| reworded(&first.lesson, text, None));
        let too_general = set_triggers(&mut fields, change, old)?;
        if old.len() == 1 && text.is_none() && has_same_condition(&fields, &first.lesson) {
            if too_general.is_empty() {
                return Ok(None);
            }
            return Err(ApiError::bad_request(format!(
                "{too_general:?} is too general: give other phrases, or keep it"
            )));
        }
        inherit(&mut fields, old);
        fields.tags.extend(pass.episodes.review_tags(&new_words(&fields, old)));

        let reports: u64 = old.iter().map(|entry| support(&entry.standing)).sum();
        let evidence = Evidence { attempts: u32::try_from(reports).unwrap_or(u32::MAX), ..Evidence::told(TIDY_AUTHOR) };
        let lesson = pass.ingest.preview(&first.bank, Draft { fields, evidence: evidence.clone() })?;
        if lesson.tags.len() == MAX_TAGS {
            return Err(ApiError::bad_request("it has no room for another tag: merge fewer lessons, or keep it"));
        }
        let mut notes = notes(pass, &lesson, old, &too_general);
        notes.extend(spelling_warning(&change.dropped_characters()));
        Ok(Some(Self { lesson, evidence, notes }))
    }

    /// The current lesson that this node has written for a change, even if the daemon stopped right after that.
    pub fn stored(pass: &Pass<'_>, intent: &Intent) -> Option<LessonId> {
        let catalogue = &pass.banks.catalogue;
        let first = intent.old.first()?;
        let tags = [History::tag(first), format!("{PROPOSES_PREFIX}{}", short_id(&first.to_string()))];
        let is_own = |it: Standing| !it.withdrawn && is_tidied(&it.evidence) && it.authors.contains(&pass.banks.me);
        let mut tagged = tags.iter().flat_map(|tag| catalogue.tagged_ids(&[tag]));
        tagged.find(|id| catalogue.standing(id, Some(&intent.bank)).is_some_and(|(.., standing)| is_own(standing)))
    }
}

/// The plan's phrases go before the old ones. Returns those that are too general.
fn set_triggers(fields: &mut LessonDraft, change: &TidyChange, old: &[&Entry]) -> Answer<Vec<String>> {
    *fields = without_phrases(fields);
    if !change.paths.is_empty() {
        scope::set_paths(fields, &change.paths)?;
        fields.tags.retain(|tag| tag != notes::STANDING);
    }
    let too_general = triggers::set_phrases(fields, &change.when)?;
    let mut inherited: Vec<&str> = old.iter().flat_map(|entry| triggers::phrases(&entry.lesson)).collect();
    // There is room for only a few, and a short phrase fires wherever one that contains it would.
    inherited.sort_by_key(|phrase| phrase.len());
    for phrase in inherited {
        if !triggers::has_phrase_in(fields, phrase) {
            add_phrase(fields, phrase);
        }
    }
    for entry in old {
        triggers::inherit_phrases(fields, &entry.lesson);
    }
    Ok(too_general)
}

fn has_same_condition(one: &LessonDraft, other: &LessonDraft) -> bool {
    one.not_when == other.not_when
        && one.applies_when.lines().collect::<BTreeSet<_>>() == other.applies_when.lines().collect()
}

/// Lets the successor come wherever an old lesson came, and keeps every exception and every reason for a hold.
fn inherit(fields: &mut LessonDraft, old: &[&Entry]) {
    fields.tags.retain(|tag| !is_history_tag(tag));
    // A client that loads the note's file would not be given what the other lessons add.
    if !old.iter().all(|entry| notes::is_note(&entry.lesson.tags)) {
        fields.tags.retain(|tag| !notes::is_note(std::slice::from_ref(tag)));
    }
    let has_paths = fields.tags.iter().any(|tag| tag == scope::PATHS_TAG);
    let is_inherited = |tag: &&String| {
        [ERROR_PREFIX, PROJECT_PREFIX].iter().any(|prefix| tag.starts_with(prefix))
            || [FACT, RECOVERY].contains(&tag.as_str())
            || (tag.as_str() == notes::STANDING && !has_paths)
            || is_hold_tag(tag)
            || scope::is_exception_tag(tag)
    };
    for Entry { lesson, .. } in old {
        fields.tags.extend(lesson.tags.iter().filter(is_inherited).chain(scope_tags(&lesson.tags)).cloned());
        if is_personal(lesson) {
            fields.tags.push(PERSONAL_TAG.into());
        }
        let exception = scope::own_not_when(lesson);
        if !fields.not_when.contains(&exception) {
            fields.not_when = format!("{exception}\n{}", fields.not_when);
        }
    }
}

/// The words that the model added. A link that an old lesson had needs no second approval.
fn new_words(fields: &LessonDraft, old: &[&Entry]) -> String {
    fn words(text: &str) -> impl Iterator<Item = &str> {
        text.split_whitespace().map(|word| word.trim_matches(|c: char| ".,;:()`'\"".contains(c)))
    }
    let known: BTreeSet<&str> = old.iter().flat_map(|entry| words(&entry.lesson.content)).collect();
    Vec::from_iter(words(&fields.content).filter(|word| !known.contains(word))).join(" ")
}

fn notes(pass: &Pass<'_>, lesson: &Lesson, old: &[&Entry], too_general: &[String]) -> Vec<String> {
    let mut notes = Vec::new();
    if !too_general.is_empty() {
        notes.push(format!("too general to be a trigger, and left out: {too_general:?}"));
    }
    let phrases = old.iter().flat_map(|entry| triggers::phrases(&entry.lesson));
    let lost: Vec<_> = phrases.filter(|phrase| !triggers::has_phrase_in(lesson, phrase)).collect();
    if !lost.is_empty() {
        notes.push(format!("no room for the old phrases {lost:?}"));
    }
    let earlier: Vec<_> = old.iter().flat_map(|entry| redacted_passages(&entry.lesson)).collect();
    let mut passages = redacted_passages(lesson);
    passages.retain(|passage| !earlier.contains(passage));
    if !passages.is_empty() {
        notes.push(format!("redacted: {passages:?}"));
    }
    if let Some(danger) = pass.episodes.approvals().holds(lesson) {
        notes.push(format!("held, because it {danger}: it replaces nothing until a person runs 'folklore approve'"));
    }
    notes
}
