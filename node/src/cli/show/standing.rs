//! Words a lesson's state, and the votes and reports behind it.

use folklore_api::{ReportCounts, RoutineState, ShowResponse, Standing, TrustExplanation, VoteInfo};
use folklore_protocol::State as LessonState;

use super::claims::deed;
use crate::cli::words::{author, count, fields, short_id, short_node, with_lines};

/// Whether agents get the lesson, and on a second line who backs it.
pub(super) fn state(lesson: &ShowResponse) -> String {
    let standing = &lesson.standing;
    let id = short_id(&lesson.lesson.id);
    let state = match (standing.state, &lesson.held) {
        (LessonState::Withdrawn, _) => "It is withdrawn, so it is never recalled.".to_owned(),
        (_, Some(danger)) => {
            format!("It is pending review, because it {danger}. Agents get it after 'folklore approve {id}'.")
        }
        _ if is_stopped(lesson) => "It is disabled: no agent gets it, because graded runs show that it hurts.".into(),
        _ if is_suspended(lesson) => "It is disabled: new runs do not get it, because it keeps failing.".into(),
        (LessonState::Trusted, _) => "It is trusted.".to_owned(),
        (LessonState::Unproven, _) => "It is unproven, so it ranks below trusted lessons.".to_owned(),
        (LessonState::Disputed, _) => "It is disputed, so it ranks lower and is never injected.".to_owned(),
        (LessonState::Quarantined, _) => "It is quarantined, so it is never recalled. --why gives the cause.".into(),
    };
    with_lines(state, tally(standing))
}

fn is_stopped(lesson: &ShowResponse) -> bool {
    lesson.trail.as_ref().is_some_and(|trail| trail.stopped)
}

fn is_suspended(lesson: &ShowResponse) -> bool {
    let record = lesson.trail.as_ref().and_then(|trail| trail.routine.as_ref());
    record.is_some_and(|it| it.state == RoutineState::Suspended)
}

fn tally(Standing { taught_by, helped, hurt, disputed, .. }: &Standing) -> Option<String> {
    let votes = [(*taught_by, "taught"), (*helped, "helped"), (*hurt, "hurt"), (*disputed, "disputed")];
    let cast = votes.into_iter().filter(|(members, _)| *members > 0);
    let clauses: Vec<_> = cast.map(|(n, kind)| format!("{} {}", count(n.into(), "member"), deed(kind))).collect();
    enumerate(&clauses).map(|text| text + ".")
}

/// Empty if no conversation has reported on the lesson.
pub(super) fn reports(ReportCounts { helped, irrelevant, wrong, .. }: &ReportCounts) -> String {
    let verdicts = [(*helped, "helpful"), (*irrelevant, "irrelevant"), (*wrong, "wrong")];
    let made = verdicts.into_iter().filter(|(times, _)| *times > 0);
    let clauses: Vec<_> = made.map(|(n, verdict)| format!("{} as {verdict}", count(n.into(), "time"))).collect();
    enumerate(&clauses).map(|text| format!("It was reported {text}.")).unwrap_or_default()
}

/// `a, b and c`.
fn enumerate(clauses: &[String]) -> Option<String> {
    let (last, others) = clauses.split_last()?;
    Some(if others.is_empty() { last.clone() } else { format!("{} and {last}", others.join(", ")) })
}

/// The rows that `--why` adds.
pub(super) fn explanation(why: &TrustExplanation, lesson: &ShowResponse) -> String {
    let refusal = match &why.held {
        Some(danger) => Some(format!("it {danger}. See 'folklore review'")),
        None if why.injectable => None,
        None if lesson.replaced_by.is_some() => Some("a correction replaces it".to_owned()),
        None if is_suspended(lesson) => Some("it keeps failing".to_owned()),
        None if is_stopped(lesson) => Some("its results have disabled it".to_owned()),
        None => Some(match lesson.standing.state {
            LessonState::Trusted | LessonState::Unproven => {
                "it needs the backing of this node, a moderator or a trusted member".to_owned()
            }
            state => format!("it is {}", state.as_str()),
        }),
    };
    let injection = match refusal {
        Some(cause) => format!("It is not added to prompts, because {cause}."),
        None => "It can be added to prompts automatically.".to_owned(),
    };
    let mut votes: Vec<_> = why.votes.iter().map(|it| vote(it, lesson)).collect();
    if why.total_votes > votes.len() {
        votes.push(format!("To see {} more, raise --limit.", why.total_votes - votes.len()));
    }
    let weight = format!("Recall multiplies its score by {:.2}.", why.weight);
    let votes = votes.join("\n");
    fields(&[("why", &why.summary), ("score factor", &weight), ("injection", &injection), ("votes", &votes)])
}

fn vote(vote: &VoteInfo, lesson: &ShowResponse) -> String {
    let voter = lesson.members.iter().find(|it| it.node == vote.node).map_or_else(|| short_node(&vote.node), author);
    let ignored = vote.ignored.as_ref().map(|reason| format!(" This vote does not count: {reason}."));
    format!("{voter} {} (voice: {}).{}", deed(&vote.vote), vote.voice, ignored.unwrap_or_default())
}
