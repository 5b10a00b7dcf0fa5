//! Converts lessons and claims to their API form, redacting them for display.

use folklore_api as api;
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, Claim, Lesson, LessonDraft, Record, Roster, Standing, State, Verdict, Voice};
use folklore_store::{catalogue::Listed, lesson_class::without_case_marker};

pub fn to_view(lesson: &Lesson) -> api::LessonView {
    let LessonDraft { kind, title, applies_when, not_when, content, task, domain, tags } = lesson.fields();
    let fields = LessonDraft {
        kind: *kind,
        title: redacted(title),
        applies_when: redacted(applies_when),
        not_when: redacted(not_when),
        content: redacted(content),
        task: redacted(task),
        domain: redacted(domain),
        // Redacted, the marker would look like a leaked secret.
        tags: without_case_marker(tags).map(|tag| redacted(tag)).collect(),
    };
    api::LessonView { id: lesson.id().to_string(), fields }
}

pub fn to_summary(Listed { lesson, state, standing }: &Listed) -> api::LessonSummary {
    api::LessonSummary {
        id: lesson.id().to_string(),
        kind: lesson.kind,
        title: redacted(&lesson.title),
        task: redacted(&lesson.task),
        domain: redacted(&lesson.domain),
        state: *state,
        taught_by: standing.taught_by,
    }
}

/// Names a member as it enrolled, or else as its invitation does.
pub fn to_author(roster: &Roster, key: &AuthorId, me: &AuthorId) -> api::Author {
    let role = roster.role(key);
    let invited = || Some(roster.invitation(&role.invitation?)?.terms.name.as_str());
    let name = roster.name(key).or_else(invited).filter(|name| !name.is_empty());
    api::Author { name: name.map(redacted), node: key.to_string(), own: role.current_key == *me }
}

pub fn to_standing(state: State, s: &Standing) -> api::Standing {
    let (taught_by, helped, hurt, disputed) = (s.taught_by, s.helped, s.hurt, s.disputed);
    api::Standing { state, taught_by, helped, hurt, disputed }
}

pub fn voice_name(roster: &Roster, voice: Voice) -> String {
    match voice {
        Voice::Owner => "owner".into(),
        Voice::Key(key) => format!("node {key}"),
        Voice::Principal(index) => format!("principal {index}"),
        Voice::Invitation(id) => match roster.invitation(&id).filter(|it| !it.terms.name.is_empty()) {
            Some(invitation) => format!("invitation {}", redacted(&invitation.terms.name)),
            None => format!("invitation {:.12}", id.to_string()),
        },
        Voice::Name(_) => {
            let name = roster.roles().find(|(_, role)| role.voice == voice).and_then(|(key, _)| roster.name(key));
            format!("member {}", redacted(name.unwrap_or_default()))
        }
        _ => "unvouched".into(),
    }
}

pub fn to_claim(record: &Record) -> api::ClaimView {
    let mut evidence = None;
    let mut why = None;
    let claim = match record.claim() {
        Claim::Taught { evidence: e, .. } => {
            evidence = Some(api::EvidenceView {
                outcome: e.outcome,
                reward_milli: e.reward_milli,
                attempts: e.attempts,
                judged_by: redacted(&e.judged_by),
                induced_by: redacted(&e.induced_by),
                agent: redacted(&e.agent),
            });
            "taught"
        }
        Claim::Rated { verdict: Verdict::Helped, .. } => "helped",
        Claim::Rated { verdict: Verdict::Hurt, .. } => "hurt",
        Claim::Disputed { reason, .. } => {
            why = Some(redacted(reason));
            "disputed"
        }
        Claim::Withdrawn { reason, .. } => {
            why = Some(redacted(reason));
            "withdrawn"
        }
        Claim::Endorsed { .. } => "endorsed",
        Claim::Policy(_) => "policy",
        Claim::Revoked { .. } => "revoked",
        Claim::Rotated { .. } => "rotated",
        Claim::Succeeds { .. } => "succeeds",
    };
    api::ClaimView {
        author: record.author().to_string(),
        seq: record.seq(),
        at: api::TimeMs(record.fields().at_ms),
        claim: claim.into(),
        reason: why.filter(|r| !r.is_empty()),
        evidence,
    }
}
