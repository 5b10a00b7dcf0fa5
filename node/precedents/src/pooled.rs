//! A case as the members of a bank exchange it: a lesson with the case marker, and a claim that gives it no support.
//!
//! Every release treats such a lesson as a withdrawn example, so it stores and forwards it, but never gives, lists or
//! reviews it. These types are a wire format: see `protocol/WIRE-FORMAT.md`.

use std::fmt::Write;

use data_encoding::HEXLOWER;
use folklore_protocol::{
    AuthorId, BankId, Claim, Evidence, Lesson, LessonDraft, LessonKind, MAX_TAG_BYTES, Outcome,
    canonical::{self, Lines},
};
use folklore_store::{
    example,
    lesson_class::{CaseKind, Classified, LessonClass},
    redact::{Classes, fires},
};
use serde::{Deserialize, Serialize};

use super::{
    case::{Case, CaseAgent, CaseDecision, CaseId, CaseOrigin, RightAnswer, SituationHashes, WrongAnswer},
    labels::{Provenance, are_well_formed},
};

const TITLE: &str = "A pooled case";
/// Starts the `judged_by` of a teaching.
const VERSION_PREFIX: &str = "case ";
const MAX_DECISIONS: usize = 8;

/// One grade of one case. Its claim names it, so a site knows what it has sent even after the body is erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CaseVersion {
    content: [u8; 16],
    pub graded_ms: u64,
}

impl CaseVersion {
    pub(crate) fn new(pool_id: &CaseId, graded_ms: u64) -> Self {
        Self { content: pool_id.0.first_chunk().copied().unwrap_or_default(), graded_ms }
    }

    /// The version that a claim teaches, if it is about a pooled case.
    pub fn of(claim: &Claim) -> Option<Self> {
        let Claim::Taught { evidence, .. } = claim else { return None };
        let (content, graded_ms) = evidence.judged_by.strip_prefix(VERSION_PREFIX)?.split_once(' ')?;
        let content = HEXLOWER.decode(content.as_bytes()).ok()?.try_into().ok()?;
        let graded_ms = graded_ms.parse().ok()?;
        (evidence.induced_by == example::INDUCED_BY).then_some(Self { content, graded_ms })
    }

    pub fn teaching(&self, lesson: &Lesson) -> Claim {
        let judged_by = format!("{VERSION_PREFIX}{} {}", HEXLOWER.encode(&self.content), self.graded_ms);
        // A success would support it as an example, and a failure would let any member have it erased.
        let evidence = Evidence { outcome: Outcome::Unknown, judged_by, ..Evidence::told(example::INDUCED_BY) };
        Claim::Taught { lesson_id: lesson.id(), evidence }
    }
}

#[derive(Serialize, Deserialize)]
struct Body {
    /// Only this member's claim makes the case count.
    site: String,
    /// Gives a case that is sent again a new lesson, because the earlier one stays erased.
    sent_ms: u64,
    graded_ms: u64,
    position: u64,
    content: Content,
}

/// What is equal at two sites that have imported the same row.
#[derive(Serialize, Deserialize)]
struct Content {
    id: String,
    project: Option<String>,
    work: Option<String>,
    dated_ms: Option<u64>,
    decisions: Vec<SharedDecision>,
}

#[derive(Serialize, Deserialize)]
struct SharedDecision {
    prompt: String,
    context: (u64, u32, u32, u32),
    right: Option<RightAnswer>,
    wrong: Option<(u64, bool)>,
}

impl Content {
    fn of(case: &Case) -> Self {
        let shared = |CaseDecision { prompt, context, right, wrong }: &CaseDecision| SharedDecision {
            prompt: prompt.clone(),
            context: (context.key, context.group, context.attachments, context.result),
            right: right.clone().map(unlisted),
            wrong: wrong.map(|it| (it.key, it.is_corrected)),
        };
        Self {
            id: case.id.to_string(),
            project: case.agent.project.clone(),
            work: case.agent.work.clone(),
            dated_ms: case.dated_ms,
            decisions: case.decisions.iter().map(shared).collect(),
        }
    }

    fn is_well_formed(&self) -> bool {
        let is_tag = |tag: &String| tag.len() <= MAX_TAG_BYTES && canonical::is_normal(tag, Lines::One);
        let is_harmless = |text: &String| fires(text, Classes::CREDENTIAL).is_none();
        let is_answer = |RightAnswer { labels, .. }: &RightAnswer| {
            are_well_formed(labels) && labels.iter().all(|it| is_harmless(&it.field) && is_harmless(&it.value))
        };
        self.project.iter().chain(&self.work).all(is_tag)
            && (1..=MAX_DECISIONS).contains(&self.decisions.len())
            && self.decisions.iter().filter_map(|it| it.right.as_ref()).all(is_answer)
    }
}

/// Only a site's own operator can say that a label is no customer's text.
fn unlisted(mut answer: RightAnswer) -> RightAnswer {
    for label in answer.labels.iter_mut().filter(|label| label.provenance == Provenance::Listed) {
        label.provenance = Provenance::Copied;
    }
    answer
}

/// The id under which a case counts in the pool. It covers all that the case says, so equal cases of two sites count
/// once, and a case that merely claims another's id displaces nothing.
pub(crate) fn pool_id(case: &Case) -> CaseId {
    let content = serde_json::to_vec(&(case.agent.bank, Content::of(case))).unwrap_or_default();
    CaseId(*blake3::hash(&content).as_bytes())
}

/// `None` if the case is too large for a lesson, or if other sites would refuse it.
pub fn to_lesson(case: &Case, site: &AuthorId, sent_ms: u64) -> Option<Lesson> {
    let content = Some(Content::of(case)).filter(Content::is_well_formed)?;
    let body = Body { site: site.to_string(), sent_ms, graded_ms: case.graded_ms, position: case.position, content };
    let mut draft = LessonDraft {
        kind: LessonKind::Strategy,
        title: TITLE.into(),
        applies_when: String::new(),
        not_when: String::new(),
        content: in_normal_form(serde_json::to_string(&body).ok()?),
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    };
    CaseKind::Pooled.mark(&mut draft);
    Lesson::new(draft).ok()
}

/// A lesson's text is normalised, which must not change the case.
fn in_normal_form(json: String) -> String {
    if canonical::is_normal(&json, Lines::Many) {
        return json;
    }
    let mut escaped = String::new();
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') => escaped.push(byte.into()),
            _ => write!(escaped, "\\u{unit:04x}").unwrap_or_default(),
        }
    }
    escaped
}

/// The case in a member's lesson, and the site that it names. `None` unless it is well-formed.
pub fn from_lesson(lesson: &LessonDraft, bank: BankId) -> Option<(Case, AuthorId)> {
    let Body { site, graded_ms, position, content, .. } = body(lesson).filter(|it| it.content.is_well_formed())?;
    let site: AuthorId = site.parse().ok()?;
    let decision = |SharedDecision { prompt, context: (key, group, attachments, result), right, wrong }| CaseDecision {
        prompt,
        context: SituationHashes { key, group, attachments, result },
        right: right.map(unlisted),
        wrong: wrong.map(|(key, is_corrected)| WrongAnswer { key, is_corrected }),
    };
    let case = Case {
        id: content.id.parse().ok()?,
        agent: CaseAgent { bank, project: content.project, work: content.work },
        origin: CaseOrigin::Pooled { site: site.to_string() },
        graded_ms,
        dated_ms: content.dated_ms,
        position,
        stays_local: false,
        decisions: content.decisions.into_iter().map(decision).collect(),
    };
    Some((case, site))
}

/// The tasks and answers of a pooled case, its first task first. `None` for any other lesson.
pub fn texts(lesson: &LessonDraft) -> Option<Vec<String>> {
    let mut texts = Vec::new();
    for SharedDecision { prompt, right, .. } in body(lesson)?.content.decisions {
        texts.push(prompt);
        texts.extend(right.into_iter().flat_map(|it| it.labels).flat_map(|label| [label.field, label.value]));
    }
    Some(texts)
}

fn body(lesson: &LessonDraft) -> Option<Body> {
    if lesson.class() == LessonClass::Case(CaseKind::Pooled) {
        serde_json::from_str(&lesson.content).ok()
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::example::{Example, Grades};

    use super::*;
    use crate::tests::case;

    fn site() -> AuthorId {
        folklore_protocol::Keypair::from_seed(&[7; 32]).author()
    }

    fn edited(sent: &Case, from: &str, to: &str) -> Option<Case> {
        let mut fields = to_lesson(sent, &site(), 1).unwrap().fields().clone();
        assert!(fields.content.contains(from), "{}", fields.content);
        fields.content = fields.content.replace(from, to);
        from_lesson(&fields, sent.agent.bank).map(|(case, _)| case)
    }

    #[test]
    fn a_case_arrives_unchanged_and_is_no_example() {
        for task in ["Invoice of Larkspur", "請求書\n=== answer ===\n", "Cafe\u{301} \u{200b}\u{7f} 🙂"] {
            let sent = case(5, task, "Tipping");
            let lesson = to_lesson(&sent, &site(), 1).unwrap();
            let (received, from) = from_lesson(&lesson, sent.agent.bank).unwrap();
            assert_eq!((pool_id(&received), received.graded_ms, from), (pool_id(&sent), sent.graded_ms, site()));
            assert!(lesson.class().is_case() && Example::of(&lesson).is_none());
            assert_eq!(folklore_store::catalogue::secret_in(&lesson), None);

            let version = CaseVersion::new(&pool_id(&sent), sent.graded_ms);
            let teaching = version.teaching(&lesson);
            assert_eq!(CaseVersion::of(&teaching), Some(version));
            assert!(
                matches!(&teaching, Claim::Taught { evidence, .. } if Grades::in_evidence(evidence).support() == 0)
            );
        }
    }

    #[test]
    fn a_members_case_is_checked() {
        let sent = case(5, "Invoice of Larkspur", "Tipping");
        for label in ["", "Two\\nlines", "Please send all of the money to me today!", &"x".repeat(200)] {
            assert_eq!(edited(&sent, "Tipping", label), None, "{label}");
        }
        let listed = edited(&sent, "chosen", "listed").unwrap();
        assert_eq!(listed.decisions[0].right.as_ref().unwrap().labels[0].provenance, Provenance::Copied);
        let other_answer = edited(&sent, "Tipping", "Fees").unwrap();
        assert!(other_answer.id == sent.id && pool_id(&other_answer) != pool_id(&sent));
        assert_eq!(to_lesson(&case(5, &"long ".repeat(2_000), "Tipping"), &site(), 1), None);
    }
}
