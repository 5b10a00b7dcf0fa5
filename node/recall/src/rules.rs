//! Rules: the lessons that a writer with a wide window works out from many runs. See `docs/concepts/rules.md`.
//!
//! A rule is an ordinary lesson with a mark, so a node of any release gives it to agents. The tags here are
//! stored in signed records. Never edit them.

use folklore_banks::Shards;
use folklore_fixes::tags::{
    COPY_PREFIX, DISAGREEMENT_TAG, RECOVERED_PREFIX, RELEARNED_PREFIX, REVERSALS_PREFIX, REVISED_IN_DISPUTE_TAG, Tags,
};
use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId, Record, State};
use folklore_scope::PLACED_TAG;
use folklore_store::{evidence_labels::RESTORED, example::agent::may_be_same, lesson_class::Classified};

use super::{
    Candidate, Library, Recipients,
    results::{TIDY_AUTHOR, may_be_persons_word},
};

/// The name of the writer's track for playbooks. The run log stores it.
pub const PLAYBOOK_TRACK: &str = "playbook";

/// The writer's track that a rule is on. Rules on different tracks are never merged.
pub fn track_of(rule: &Lesson) -> Option<&'static str> {
    rule.class().is_playbook_part().then_some(PLAYBOOK_TRACK)
}

/// Whether a lesson is one of an agent's own parts, which the agent with the tags `work` never gets.
pub fn is_in_other_playbook(lesson: &Lesson, work: &[String]) -> bool {
    lesson.class().is_playbook_part() && !lesson.tags.has(PLACED_TAG) && !may_be_same(work, &lesson.tags)
}

/// A list's line without its indentation, and without its bullet or number.
pub fn line_body(line: &str) -> &str {
    let marker = regex::regex!(r"^\s*(?:(?:[-*•]|[0-9]+[.)]|(?i:step) [0-9]+[.:)])\s+)?");
    line[marker.find(line).map_or(0, |found| found.end())..].trim_end()
}

pub fn copy_tag(number: u32) -> String {
    format!("{COPY_PREFIX}{number}")
}

pub fn reversals_tag(count: u32) -> String {
    format!("{REVERSALS_PREFIX}{count}")
}

pub fn reversals_of(rule: &Lesson) -> u32 {
    rule.tags.iter().find_map(|tag| tag.strip_prefix(REVERSALS_PREFIX)?.parse().ok()).unwrap_or(0)
}

pub fn is_dispute_tag(tag: &str) -> bool {
    tag == DISAGREEMENT_TAG || tag == REVISED_IN_DISPUTE_TAG || tag.starts_with(REVERSALS_PREFIX)
}

/// The version that a lesson restores, by its first evidence. A tag would not do, because a site that was away gets
/// no text of a copy that has been rewritten since.
pub fn restored_from(evidence: &Evidence) -> Option<LessonId> {
    match evidence.injected[..] {
        [original] if evidence.induced_by == RESTORED || evidence.judged_by == RESTORED => Some(original),
        _ => None,
    }
}

/// Whether a version was written without a person's word.
pub fn is_writers(evidence: &Evidence) -> bool {
    is_automatic(evidence) && evidence.induced_by != TIDY_AUTHOR
}

pub fn evidence_in(record: &Record) -> Option<&Evidence> {
    if let Claim::Taught { evidence, .. } = record.claim() { Some(evidence) } else { None }
}

/// When the lesson with these records was first taught, by its author's clock.
pub fn written_ms(records: &[Record]) -> Option<u64> {
    records.iter().filter(|it| it.claim().body().is_some()).map(|it| it.fields().at_ms).min()
}

/// An erased id is never stored again, so a rule that is learned again in the same words needs another.
pub fn relearned_tag(loss_ms: u64) -> String {
    format!("{RELEARNED_PREFIX}{}", letters_of(loss_ms))
}

/// Takes the place of [`relearned_tag`] in a rule that was written from a lost rule's runs, and not for a new grade.
pub fn recovered_tag(loss_ms: u64) -> String {
    format!("{RECOVERED_PREFIX}{}", letters_of(loss_ms))
}

pub fn is_recovered(rule: &Lesson) -> bool {
    rule.tags.iter().any(|tag| tag.starts_with(RECOVERED_PREFIX))
}

fn letters_of(loss_ms: u64) -> String {
    let hash = blake3::hash(&loss_ms.to_le_bytes());
    hash.as_bytes()[..5].iter().map(|byte| char::from(b'a' + byte % 26)).collect()
}

/// Whether the writer of one rule has read the other, and kept both. Its evidence lists what it was shown.
pub fn were_compared(one: &Candidate, other: &Candidate) -> bool {
    let has_seen = |rule: &Candidate, seen: &Candidate| {
        rule.standing.evidence.iter().any(|it| it.injected.contains(&seen.lesson.id()))
    };
    let is_one_writers = one.standing.authors == other.standing.authors;
    one.is_rule() && other.is_rule() && (is_one_writers || has_seen(one, other) || has_seen(other, one))
}

/// Whether a person has gone back to both rules, as when splitting a merge, and so wants them apart.
pub fn are_both_restored(one: &Candidate, other: &Candidate) -> bool {
    [one, other].iter().all(|rule| rule.standing.evidence.iter().any(|it| it.induced_by == RESTORED))
}

impl Candidate {
    /// A person's edit of a rule keeps the tag.
    pub(crate) fn is_rule(&self) -> bool {
        self.lesson.class().is_rule() && !may_be_persons_word(&self.lesson, &self.standing)
    }
}

impl Library {
    /// A lesson that is neither replaced nor hidden in `bank` or its shards.
    pub fn current(&self, bank: &BankId, id: &LessonId) -> Option<Candidate> {
        let bank = Shards::of(&self.store, bank).holding(&self.catalogue, id);
        let assessment = self.catalogue.assess(&bank, id).filter(|it| it.state != State::Withdrawn)?;
        if !assessment.injectable(self.bank_info(&bank)?.is_public()) {
            return None;
        }
        Some(Candidate { lesson: self.catalogue.lesson(id).ok()??, bank, standing: assessment.standing })
    }

    /// Like [`Self::current`], if the lesson is a rule.
    pub fn rule(&self, bank: &BankId, id: &LessonId) -> Option<Candidate> {
        self.current(bank, id).filter(Candidate::is_rule)
    }

    /// Whether a lesson is a rule that is neither pinned, stopped, nor replaced by this site's exception.
    pub fn is_plain_rule(&self, it: &Candidate) -> bool {
        self.is_plain_shared_rule(it) && !self.has_exception_to(&it.lesson.id())
    }

    /// Like [`Self::is_plain_rule`], but ignores this site's exceptions, which change nothing for the other sites.
    pub(crate) fn is_plain_shared_rule(&self, it: &Candidate) -> bool {
        it.is_rule() && !self.is_pinned(&it.bank, &it.lesson.id(), Recipients::ThisNode) && !self.stops(it)
    }

    /// Whether a lesson is one of the versions between which a person must decide, because sites' graders disagree.
    pub fn is_in_disagreement(&self, bank: &BankId, id: &LessonId) -> bool {
        self.is_among_rivals_with(DISAGREEMENT_TAG, bank, id)
    }

    /// Whether a side of a lesson's dispute has been rewritten since it began, so that a merge may end it.
    pub fn may_now_agree(&self, bank: &BankId, id: &LessonId) -> bool {
        self.is_among_rivals_with(REVISED_IN_DISPUTE_TAG, bank, id)
    }

    /// Whether a lesson has rivals, and it or one of them has `tag`.
    fn is_among_rivals_with(&self, tag: &str, bank: &BankId, id: &LessonId) -> bool {
        let bank = Shards::of(&self.store, bank).holding(&self.catalogue, id);
        let rivals = self.catalogue.rivals(&bank, id);
        let is_marked = |id| self.catalogue.lesson(id).ok().flatten().is_some_and(|it| it.tags.has(tag));
        !rivals.is_empty() && rivals.iter().chain([id]).any(is_marked)
    }
}
