//! Words what members have claimed about a lesson, and the evidence of its authors.

use folklore_api::{ClaimView, EvidenceView, MCP_AGENT, SHELL_AGENT};
use folklore_privacy::RunKind;
use folklore_protocol::{CREDIT_PREFIX, Outcome};
use folklore_recall::{LessonAuthor, authorship::UNNAMED_MODEL};
use folklore_store::{
    evidence_labels::{FROM_RECURRING_ERROR, FROM_USER},
    example,
};

use crate::cli::words::{indent, with_lines};

/// A claim's time and what its `author` did, with the evidence or the reason below.
pub(super) fn text(claim: &ClaimView, author: &str) -> String {
    let head = format!("  {}  {author} {} (record {}).", claim.at, deed(&claim.claim), claim.seq);
    let mut details = claim.evidence.as_ref().map(evidence).unwrap_or_default();
    details.extend(claim.reason.iter().filter(|reason| !reason.is_empty()).map(|reason| format!("Reason: {reason}")));
    with_lines(head, details.iter().map(|detail| indent(detail, "      ")))
}

/// What a member did with a claim or a vote of this kind.
pub(super) fn deed(kind: &str) -> String {
    match kind {
        "helped" | "hurt" => format!("found that it {kind}"),
        "withdrawn" => "withdrew it".to_owned(),
        _ => format!("{kind} it"),
    }
}

fn evidence(evidence: &EvidenceView) -> Vec<String> {
    [authorship(evidence), judgement(evidence)].into_iter().flatten().collect()
}

fn authorship(evidence: &EvidenceView) -> Option<String> {
    let writing = match LessonAuthor::named(&evidence.induced_by) {
        LessonAuthor::Unknown if evidence.attempts == 0 => return None,
        LessonAuthor::Grade if evidence.outcome == Outcome::Success => {
            return Some("A grade or a table says that this answer is right.".to_owned());
        }
        LessonAuthor::Grade => return Some("No run at that site supports this answer.".to_owned()),
        LessonAuthor::Unknown => "It was learned".to_owned(),
        LessonAuthor::Extractor => "Folklore's built-in extractor learned it".to_owned(),
        LessonAuthor::Person => "A person wrote it".to_owned(),
        LessonAuthor::Agent => "An agent wrote it".to_owned(),
        LessonAuthor::Import if evidence.attempts == 0 => "It was imported".to_owned(),
        LessonAuthor::Import => "It was imported, and comes".to_owned(),
        LessonAuthor::Tidy => "A tidy pass wrote it".to_owned(),
        LessonAuthor::Model(UNNAMED_MODEL) => "A model wrote it".to_owned(),
        LessonAuthor::Model(model) => format!("The model {model} wrote it"),
    };
    if evidence.attempts == 0 {
        return Some(format!("{writing}."));
    }
    let agent = match evidence.agent.as_str() {
        "" | MCP_AGENT | SHELL_AGENT => String::new(),
        agent if RunKind::of_agent(agent) == RunKind::Gateway => " through the gateway".to_owned(),
        agent => format!(" of the agent {agent}"),
    };
    Some(format!("{writing} from {}{agent}.", runs(evidence)))
}

fn runs(EvidenceView { outcome, attempts, .. }: &EvidenceView) -> String {
    let kind = match outcome {
        Outcome::Success => "successful ",
        Outcome::Failure => "failed ",
        Outcome::Partial if *attempts == 1 => "partly successful ",
        Outcome::Partial => "passed and failed ",
        Outcome::Unknown => "",
    };
    if *attempts == 1 { format!("a {kind}run") } else { format!("{attempts} {kind}runs") }
}

/// `judged_by` names the judge of an outcome. Without an outcome, it holds a phrase about what backs the lesson.
fn judgement(EvidenceView { outcome, judged_by, induced_by, .. }: &EvidenceView) -> Option<String> {
    if let Some(author) = judged_by.strip_prefix(CREDIT_PREFIX) {
        return Some(format!("It was first taught by {author}."));
    }
    Some(match judged_by.as_str() {
        "" => return None,
        totals if induced_by == example::INDUCED_BY => format!("That site has counted: {totals}."),
        judge if *outcome != Outcome::Unknown => {
            format!("The outcome was judged by {}.", judge.strip_prefix("judged by ").unwrap_or(judge))
        }
        FROM_USER => "It rests on what the user said.".to_owned(),
        FROM_RECURRING_ERROR => "It rests on the agent's word about an error that recurred.".to_owned(),
        event if ["step ", "a later step ", "the error "].iter().any(|start| event.starts_with(start)) => {
            format!("Its evidence is that {}.", event.replace(", ", " and "))
        }
        source => format!("It rests on {source}."),
    })
}

#[cfg(test)]
mod tests {
    use folklore_formats::IMPORTED;
    use folklore_store::evidence_labels::FROM_CORRECTION;

    use super::*;

    fn said(outcome: Outcome, attempts: u32, [agent, judged_by, induced_by]: [&str; 3]) -> String {
        let (agent, judged_by, induced_by) = (agent.into(), judged_by.into(), induced_by.into());
        evidence(&EvidenceView { outcome, reward_milli: None, attempts, judged_by, induced_by, agent }).join(" ")
    }

    #[test]
    fn evidence_reads_as_sentences() {
        assert_eq!(
            said(Outcome::Unknown, 1, ["gateway", "step 1 failed, step 3 got past the error", "extractive"]),
            "Folklore's built-in extractor learned it from a run through the gateway. Its evidence is that step 1 \
             failed and step 3 got past the error."
        );
        assert_eq!(
            said(Outcome::Failure, 2, ["clerk", "judged by openai:m", "openai:m"]),
            "The model openai:m wrote it from 2 failed runs of the agent clerk. The outcome was judged by openai:m."
        );
        assert_eq!(
            said(Outcome::Unknown, 1, ["", FROM_CORRECTION, "m"]),
            "The model m wrote it from a run. It rests on a correction of the run."
        );
        assert_eq!(said(Outcome::Unknown, 0, ["", "", "person"]), "A person wrote it.");
        assert_eq!(said(Outcome::Unknown, 0, ["mcp", "", "agent"]), "An agent wrote it.");
        assert_eq!(
            said(Outcome::Unknown, 0, ["", "author:ann", IMPORTED]),
            "It was imported. It was first taught by ann."
        );
    }
}
