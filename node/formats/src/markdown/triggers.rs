//! The triggers that a skill or a rule declares: a list in its front matter, or phrases that its description names.

use std::sync::LazyLock;

use folklore_protocol::canonical::single_spaced;
use folklore_store::{
    phrases::{comparable, has_words},
    redact::{Classes, redact},
};
use regex::Regex;

use super::{front_matter::FrontMatter, passages::pattern};

/// A longer text describes an occasion, and will not occur word for word.
const MAX_PHRASE_BYTES: usize = 100;
/// The phrases that are read of one file.
const MAX_DECLARED: usize = 256;

/// The words that introduce triggers.
static CUE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)\b(?:trigger\w*|activat\w+|invoke\w*|when(?:ever)?|says?|asks?|mentions?|use (?:it |this )?(?:for|on|if))\b|触发",
    )
});
/// The words after which a sentence says where the skill does not apply.
static EXCLUSION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i)\b(?:not|never|(?:do|should|must)n['’]t)\s+(?:(?:to|be|ever)\s+)*(?:auto(?:matically)?[\s-]?)?",
        r"(?:use|trigger|activate|invoke)",
        r"|\b(?:not|never)\s+(?:(?:intended|meant|suitable|needed|applicable|relevant)\s+(?:if|to)\b",
        r"|(?:(?:intended|meant|suitable|needed|applicable|relevant)\s+)?(?:for|when|on)\b)",
        // These verbs also describe symptoms, as in "when pages do not load", so they count only in an instruction.
        r"|(?:(?:\A|[,;:(*—–-]|\b(?:but|please))\s*(?:do\s+not|don['’]t|never|not|no\s+need)",
        r"|(?:\A|\bskill)\s*(?:does\s+not|doesn['’]t|never)",
        r"|\b(?:should|must)(?:\s+not|\s+never|n['’]t))\s+(?:(?:to|be|ever)\s+)*(?:auto(?:matically)?[\s-]?)?",
        r"(?:load|appl[yi]|run|call|fire|enable|select|choose|pick|read|include|engage|launch|start|match|if\b)",
        r"|(?:(?:\A|[,;:(*—–-]|\b(?:but|please))\s*(?:skip|avoid|ignore|exclude|disable|refrain\s+from)",
        r"|\b(?:should|must)\s+be\s+(?:skipped|avoided|ignored|excluded|disabled))",
        r"(?:\s+(?:us(?:e|ing)|loading|triggering|invoking|activating|it|this|the|skill))*",
        r"(?:\s+(?:for|when(?:ever)?|if|on)\b|\s*:)",
        r"|\b(?:(?:anti|non|negative)[\s-]triggers?|except|excluding|unless)\b",
    ))
});
/// A quotation, or the end of a sentence outside one.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#""([^"]+)"|“([^”]+)”|「([^」]+)」|`([^`]+)`|\B'(\S(?:[^']|\b'\b)*)'\B|[.!?。](?:\s|\z)"#)
});
/// A list without quotation marks, as in `Triggers: deploy, roll back`.
static LIST: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r#"(?i)(?:\A|[.;]\s+)(?:triggers?(?: on| include| words| keywords| phrases)?|keywords)\s*[:：]\s*([^"“'`]+?)(?:\.\s|\.?\z)"#,
    )
});

/// The distinct phrases, in the order of their declaration.
pub(super) fn declared(front: &FrontMatter) -> Vec<String> {
    // A phrase is only a part of its line, in which a secret might no longer be recognised.
    let redacted = |text: &str| redact(text, Classes::ALL).text.into_owned();
    let mut found: Vec<String> = front.triggers().iter().map(|item| redacted(item)).collect();
    // A memory's description only sums it up.
    if front.subject().is_some() && !front.is_memory() {
        for text in [front.get("description"), front.get("when_to_use")].map(redacted) {
            found.extend(in_description(&text).into_iter().map(str::to_owned));
        }
    }
    let tidy = |phrase: &String| {
        let words = single_spaced(phrase).replace('"', "'");
        words.trim_end_matches([',', '.', '?', '!', '…', ' ']).to_owned()
    };
    let mut phrases: Vec<String> = Vec::new();
    for phrase in found.iter().map(tidy).filter(|it| (1..=MAX_PHRASE_BYTES).contains(&it.len())).take(MAX_DECLARED) {
        if !phrases.iter().any(|known| comparable(known) == comparable(&phrase)) {
            phrases.push(phrase);
        }
    }
    phrases
}

/// Whether a text with `phrase` always has `other` too.
pub(super) fn implies(phrase: &str, other: &str) -> bool {
    has_words(&comparable(phrase), &comparable(other))
}

fn in_description(text: &str) -> Vec<&str> {
    let mut phrases = Vec::new();
    let mut is_introduced = false;
    let mut is_excluded = false;
    let mut end = 0;
    for found in TOKEN.captures_iter(text) {
        let mut groups = found.iter().flatten();
        let Some(whole) = groups.next() else { continue };
        let before = &text[end..whole.start()];
        end = whole.end();
        is_introduced |= CUE.is_match(before);
        is_excluded |= EXCLUSION.is_match(before);
        match groups.next() {
            Some(quoted) if is_introduced && !is_excluded => phrases.push(quoted.as_str()),
            Some(_) => {}
            // The dot of "e.g." ends no sentence.
            None if before.ends_with("e.g") || before.ends_with("i.e") => {}
            None => (is_introduced, is_excluded) = (false, false),
        }
    }
    for list in LIST.captures_iter(text).filter_map(|found| found.get(1)) {
        let items = list.as_str().split([',', '，', '、']).map(str::trim);
        phrases.extend(items.map(|item| item.trim_start_matches("or ").trim_start_matches("and ")));
    }
    phrases
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn triggers_are_read_from_lists_and_from_descriptions() {
        for (front, expected) in [
            ("triggers:\n- kubectl\n- 'helm chart' # charts", &["kubectl", "helm chart"][..]),
            ("triggers: [kubectl, \"helm, again\"]", &["kubectl", "helm, again"]),
            ("metadata:\n  triggers: kubectl, helm chart", &["kubectl", "helm chart"]),
            ("trigger-phrases:\n  - Kubectl\n  - kubectl", &["Kubectl"]),
            (
                "triggers:\n  keywords:\n    - kubectl\n  intents:\n    - (a|b).*c\n  commands: [helm up]\nversion: 1",
                &["kubectl", "helm up"],
            ),
            ("trigger: model_decision", &[]),
            (
                "triggers:\n  - \"fix issue #12 now\" # a\n  - 'it''s #1' # b\n  - don't wait # it's c",
                &["fix issue #12 now", "it's #1", "don't wait"],
            ),
            ("triggers: [\"close #3\", 'see #4'] # issues", &["close #3", "see #4"]),
            ("description: Use when pages do not load, or the user says \"blank page\".", &["blank page"]),
            ("description: Helps to avoid outages when the user says \"ship it\".", &["ship it"]),
            (
                "description: Ships \"the app\". Use when asked, e.g. \"ship it\" or 'don't wait'.",
                &["ship it", "don't wait"],
            ),
            (
                "description: Triggers on “ship it”, but not for \"ship logs\". Do not use when told \"undo\".",
                &["ship it"],
            ),
            (
                "description: >\n  Ships. Triggers: ship it, go live, or\n  v2.0 launch. Needs a token.",
                &["ship it", "go live", "v2.0 launch"],
            ),
            ("description: Use when the user's app and the team's site are ready.", &[]),
            ("type: feedback\ndescription: When the user says \"ship it\", wait.", &[]),
        ] {
            let text = format!("---\nname: ship\n{front}\n---\n");
            assert_eq!(declared(&FrontMatter::split(&text).unwrap().0), expected, "{front}");
        }
    }

    #[test]
    fn a_quotation_after_an_exclusion_is_no_trigger() {
        for exclusion in [
            "Do NOT load when",
            "Don’t apply this skill if",
            "It shouldn't be loaded when",
            "Never run when",
            "Not intended for cases where",
            "Avoid when",
            "Avoid using this skill if",
            "Skip it when",
            "Ignore if",
            "It should be skipped when",
        ] {
            let text = format!("Use when asked to \"ship it\". {exclusion} the user says \"just explain\".");
            assert_eq!(in_description(&text), ["ship it"], "{exclusion}");
        }
    }

    #[test]
    fn a_symptom_is_no_exclusion() {
        for symptom in [
            "tests are skipped on CI",
            "the button is disabled when loading",
            "the build fails, does not start",
            "linters ignore this for no reason",
        ] {
            let text = format!("Use when {symptom}, or the user says \"fix it\".");
            assert_eq!(in_description(&text), ["fix it"], "{symptom}");
        }
    }

    #[test]
    fn files_among_the_triggers_are_paths() {
        let text = "---\nname: ship\ntriggers:\n  files:\n    - \"charts/**\"\n  keywords: [helm]\n---\n";
        assert_eq!(FrontMatter::split(text).unwrap().0.paths(), ["charts/**"]);
    }
}
