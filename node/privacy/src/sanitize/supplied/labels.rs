//! Takes the supplied values out of a lesson's tags, its domain and its evidence.
//!
//! Folklore's own labels are made of plain words, which a run may also have as values. They stay whole: code decides
//! by them who gets a lesson and whether it needs approval, and a gap in a known text would reveal the missing word.

use folklore_api::{MCP_AGENT, SHELL_AGENT};
use folklore_fixes::tags::{self, ERROR_PREFIX, EXPIRES_PREFIX, FIX_PREFIX, PROJECT_PREFIX};
use folklore_protocol::{Evidence, LessonDraft, MAX_DOMAIN_BYTES, MAX_NAME_BYTES, MAX_TAG_BYTES};
use folklore_scope::{environment::FALSE_EXPIRY_PREFIX, personal::SCOPE_PREFIX};
use folklore_store::{
    evidence_labels,
    example::agent::{NAME_PREFIX, WORK_PREFIX},
    lesson_class::LessonMark,
};

use super::{Supplied, withhold::Withheld};
use crate::sanitize::{
    caller::GATEWAY_AGENT,
    marker,
    scan::{Syntax, scan},
    span::PrivacyReason,
    words::is_digits,
};

/// What follows these is no value of a run.
const STRUCTURAL_PREFIXES: [&str; 5] = [ERROR_PREFIX, FALSE_EXPIRY_PREFIX, FIX_PREFIX, PROJECT_PREFIX, SCOPE_PREFIX];
const OWN_AGENTS: [&str; 3] = [GATEWAY_AGENT, MCP_AGENT, SHELL_AGENT];

impl Supplied {
    /// Returns the number of placeholders that it has written.
    pub(super) fn withhold_from_labels(&self, draft: &mut LessonDraft, evidence: &mut Evidence) -> u64 {
        let mut count = self.withhold_from_label(&mut draft.domain, MAX_DOMAIN_BYTES);
        for label in [&mut evidence.judged_by, &mut evidence.agent] {
            if !evidence_labels::FIXED.contains(&label.as_str()) && !OWN_AGENTS.contains(&label.as_str()) {
                count += self.withhold_from_label(label, MAX_NAME_BYTES);
            }
        }
        // A tag is compared whole, so one with a placeholder would be useless.
        draft.tags.retain(|tag| {
            free_text(tag).is_none_or(|text| self.withhold_from_label(&mut text.to_owned(), MAX_TAG_BYTES) == 0)
        });
        count
    }

    /// Names of models and hashes look opaque, so a label loses only what is known or stated to be private.
    fn withhold_from_label(&self, label: &mut String, limit: usize) -> u64 {
        let mut spans = scan(label, Syntax::Prose, false);
        spans.retain(|span| {
            span.reason == PrivacyReason::Credential || marker::find(span.value(label)).next().is_some()
        });
        spans.extend(self.context.caller.repeated_in(label));
        let mut withheld = Withheld::default();
        self.replace(label, spans, limit, &mut withheld);
        withheld.count
    }
}

/// The part of a tag that may come from a run.
fn free_text(tag: &str) -> Option<&str> {
    let is_structural = STRUCTURAL_PREFIXES.iter().any(|prefix| tag.starts_with(prefix));
    if is_structural || is_expiry_date(tag) || tags::FIXED.contains(&tag) || LessonMark::of_tag(tag).is_some() {
        return None;
    }
    let mut prefixes = tags::PREFIXES.into_iter().chain([NAME_PREFIX, WORK_PREFIX]);
    prefixes.find_map(|prefix| tag.strip_prefix(prefix)).or(Some(tag))
}

/// Whether a tag is `expires:YYYY-MM-DD`. Its year may be a caller's number by chance.
fn is_expiry_date(tag: &str) -> bool {
    let Some(day) = tag.strip_prefix(EXPIRES_PREFIX) else { return false };
    day.split('-').map(str::len).eq([4, 2, 2]) && day.split('-').all(is_digits)
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;
    use folklore_store::run::Step;

    use super::*;
    use crate::{Caller, Redactions, Strictness};

    /// The labels that are stored after a run whose customer has each of `words` as a name, a number or a password.
    fn stored(words: &str, tags: &[&str], judged_by: &str, agent: &str) -> (Vec<String>, Evidence) {
        let mut steps = Vec::new();
        for word in words.split(|c: char| !c.is_alphanumeric()).filter(|word| word.len() > 2) {
            let record = serde_json::json!({"name": word, "account": word});
            let action = format!("log_in {}", serde_json::json!({"password": word}));
            steps.push(Step { action, observation: record.to_string(), ..Step::default() });
        }
        let mut supplied = Supplied::of_work(Caller::Customer, "Please help.", &steps);
        supplied.set_strictness(Strictness::CustomerData);
        let mut draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: "Ask first".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Ask before a refund.".into(),
            task: String::new(),
            domain: String::new(),
            tags: tags.iter().map(|tag| tag.to_string()).collect(),
        };
        let mut evidence = Evidence { judged_by: judged_by.into(), agent: agent.into(), ..Evidence::told("model") };
        Redactions::default().withhold(&mut draft, &mut evidence, &supplied);
        (draft.tags, evidence)
    }

    #[test]
    fn own_tags_stay_although_a_customer_has_their_words() {
        let marks = ["from-runs", "playbook", "playbook-check", "correction", "project-decision", "recovery"];
        for tag in tags::FIXED.into_iter().chain(marks).chain(["expires:2027-01-16"]) {
            assert_eq!(stored(tag, &[tag], "", "").0, [tag]);
        }
        for prefix in tags::PREFIXES.into_iter().chain(["for-agent:", "work:"]) {
            let tag = format!("{prefix}0a1b2c3d");
            assert_eq!(stored(prefix, &[&tag], "", "").0, [tag.as_str()]);
        }
    }

    #[test]
    fn own_evidence_stays_although_a_customer_has_its_words() {
        for label in evidence_labels::FIXED.into_iter().chain(OWN_AGENTS) {
            let (_, evidence) = stored(label, &[], label, label);
            assert_eq!([evidence.judged_by, evidence.agent], [label; 2]);
        }
    }

    #[test]
    fn other_labels_lose_a_customers_words() {
        let tags =
            ["warfarin", "risky-warfarin", "for-tool:warfarin", "needs:warfarin.txt", "expires:warfarin", "refunds"];
        let (tags, evidence) = stored("warfarin", &tags, "the user of warfarin", "warfarin");
        assert_eq!(tags, ["refunds"]);
        assert!(evidence.judged_by.starts_with("the user of [REDACTED:"), "{evidence:?}");
        assert!(evidence.agent.starts_with("[REDACTED:"), "{evidence:?}");
    }
}
