//! Drafts the lesson that takes the place of a change's lessons, and finds it again in the bank.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, TidyChange, short_id, spelling_warning};
use folklore_fixes::tags::PROPOSES_PREFIX;
use folklore_ingest::{Replaced, Stated, rewording};
use folklore_privacy::redacted_passages;
use folklore_protocol::{Evidence, History, Lesson, LessonDraft, LessonId, MAX_TAGS, Standing};
use folklore_recall::{TIDY_AUTHOR, triggers};
use folklore_scope::StatedScope;
use folklore_store::learn::Draft;

use super::{journal::Intent, pass::Pass, survey::SurveyedLesson};

/// Whether a pass wrote the lesson with this evidence.
pub(crate) fn is_tidied(evidence: &[Evidence]) -> bool {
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
    pub fn draft(pass: &Pass<'_>, change: &TidyChange, old: &[&SurveyedLesson]) -> ApiResult<Option<Self>> {
        let first = old[0];
        let text = change.text.as_deref().map(str::trim).filter(|it| !it.is_empty() && *it != first.lesson.content);
        if text.is_none() && first.is_disputed {
            return Err(ApiError::bad_request("its text is disputed: give a corrected one, or keep or remove it"));
        }
        let mut draft = match text {
            Some(text) => rewording(text, None, Evidence::told(TIDY_AUTHOR)),
            None => rewording(&first.lesson.content, Some(&first.lesson.title), Evidence::told(TIDY_AUTHOR)),
        };
        let scope = StatedScope { paths: change.paths.clone(), ..StatedScope::default() };
        scope.apply(&mut draft.fields)?;
        let too_general = triggers::set_phrases(&mut draft.fields, &change.when)?;
        let replaced: Vec<_> = old.iter().map(|entry| Replaced { id: entry.lesson.id(), bank: entry.bank }).collect();
        let stated = Stated { scope, ..Stated::rewording() };
        let Draft { mut fields, evidence } = pass.teacher.successor(first.bank, draft, &stated, &replaced)?.draft;
        if old.len() == 1 && text.is_none() && has_same_condition(&fields, &first.lesson) {
            if too_general.is_empty() {
                return Ok(None);
            }
            return Err(ApiError::bad_request(format!(
                "{too_general:?} is too general: give other phrases, or keep it"
            )));
        }
        fields.tags.extend(pass.teacher.review_tags(&new_words(&fields, old)));

        let lesson = pass.ingest.redaction().preview(&first.bank, Draft { fields, evidence: evidence.clone() })?;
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

fn has_same_condition(one: &LessonDraft, other: &LessonDraft) -> bool {
    one.not_when == other.not_when
        && one.applies_when.lines().collect::<BTreeSet<_>>() == other.applies_when.lines().collect()
}

/// The words that the model added. A link that an old lesson had needs no second approval.
fn new_words(fields: &LessonDraft, old: &[&SurveyedLesson]) -> String {
    fn words(text: &str) -> impl Iterator<Item = &str> {
        text.split_whitespace().map(|word| word.trim_matches(|c: char| ".,;:()`'\"".contains(c)))
    }
    let known: BTreeSet<&str> = old.iter().flat_map(|entry| words(&entry.lesson.content)).collect();
    Vec::from_iter(words(&fields.content).filter(|word| !known.contains(word))).join(" ")
}

fn notes(pass: &Pass<'_>, lesson: &Lesson, old: &[&SurveyedLesson], too_general: &[String]) -> Vec<String> {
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
    if let Some(danger) = pass.teacher.approvals().holds(lesson) {
        notes.push(format!("held, because it {danger}: it replaces nothing until a person runs 'folklore approve'"));
    }
    notes
}
