//! Invites the agent to record what it finds out, and to say which lessons mattered. Code can tell neither.

use folklore_events::{Event, EventKind};
use folklore_recall::Library;
use folklore_run_log::{LogEntry, OfferedLesson, Session};

/// The steps after the invitation at which the first reminder comes. Each later one waits twice as long.
const REMINDER_STEPS: u32 = 30;

/// At most 120 tokens. It has no angle brackets, because some clients escape them.
const INVITATION: &str = "Before your final answer, record what a teammate's agent would have to rediscover: a set-up \
    step, something broken, a dead end, a user's decision. Use the folklore teach tool, or `folklore teach --when \
    PHRASE [--decision] NOTE`: one fact, up to 50 words. PHRASE will appear verbatim in the error, command or request \
    that needs it. Add --path GLOB or --os NAME if it holds only there, --team if in all the team's repositories. \
    Often there is nothing to record.";

const REMINDER: &str = "If you have found a set-up step, something already broken or a dead end, or the user decided \
    something, record it with the folklore teach tool or `folklore teach --when PHRASE NOTE`.";

const REPORT_REQUEST: &str = "Before your final answer, report which of these notes mattered, in one call: the folklore \
    feedback tool, or `folklore rate --helped ID,ID --irrelevant ID --wrong ID`.";

/// The request for a report, if the `entries` of the reply to `event` bring the main agent's context its first lesson
/// that can be reported on.
pub(super) fn report_request(
    session: &Session,
    event: &Event,
    entries: &[LogEntry],
    library: &Library,
) -> Option<&'static str> {
    if session.origin.unattended || event.subagent.is_some() {
        return None;
    }
    let is_reportable =
        |offer: &OfferedLesson| offer.was_injected() && !offer.compacted && library.takes_reports(&offer.bank);
    let brings_one = entries.iter().any(|entry| matches!(entry, LogEntry::Offer { offer, .. } if is_reportable(offer)));
    let context = session.context(None);
    // An agent that was briefed in plan mode has not been asked for anything yet.
    let was_postponed = context.briefed_by.is_some() && context.invitations.is_empty();
    let is_due = if context.offers.values().any(is_reportable) { was_postponed } else { brings_one };
    is_due.then_some(REPORT_REQUEST)
}

/// The invitation or the reminder, if the reply to `event`, which has `entries` so far, is to carry one.
///
/// A subagent gets neither: it reports to the main agent, which sees the whole task.
pub(super) fn due(session: &Session, event: &Event, entries: &[LogEntry]) -> Option<&'static str> {
    if session.origin.unattended || event.subagent.is_some() {
        return None;
    }
    let context = session.context(None);
    let is_briefed = context.briefed_by.is_some() || entries.iter().any(|it| matches!(it, LogEntry::Briefed { .. }));
    match context.invitations.as_slice() {
        // Without a prompt, the conversation has not been briefed either.
        [] if matches!(event.kind, EventKind::Tool { .. }) && !is_briefed && !context.compacted => None,
        [] => Some(INVITATION),
        [earlier @ .., last] => {
            let pause = REMINDER_STEPS << earlier.len().min(16);
            (session.steps.saturating_sub(last.step) >= pause).then_some(REMINDER)
        }
    }
}

#[cfg(test)]
mod tests {
    use folklore_events::Origin;

    use super::*;

    fn event(kind: EventKind) -> Event {
        Event::new("event".into(), Origin::default(), kind)
    }

    fn prompt() -> Event {
        event(EventKind::Prompt { text: "Fix the build.".into() })
    }

    fn call() -> Event {
        event(EventKind::Tool { action: "make".into(), observation: String::new() })
    }

    #[test]
    fn the_main_agent_of_a_user_is_invited_once_for_each_context() {
        let invited = || LogEntry::Invited { event: "first".into() };
        for (case, entries, event, expected) in [
            ("the first prompt", vec![], prompt(), Some(INVITATION)),
            ("a call before any prompt", vec![], call(), None),
            ("a subagent", vec![], Event { subagent: Some("helper".into()), ..prompt() }, None),
            ("a later prompt", vec![invited()], prompt(), None),
            ("after a compaction", vec![invited(), LogEntry::Compacted], call(), Some(INVITATION)),
            (
                "after a lost reply",
                vec![invited(), LogEntry::ReplyLost { event: "first".into() }],
                prompt(),
                Some(INVITATION),
            ),
        ] {
            let mut session = Session::default();
            for entry in entries {
                session.apply(entry);
            }
            assert_eq!(due(&session, &event, &[]), expected, "{case}");
        }
        let unattended = Session::new(Origin { unattended: true, ..Origin::default() }, 0, None);
        assert_eq!(due(&unattended, &prompt(), &[]), None);
    }

    #[test]
    fn each_reminder_waits_twice_as_long() {
        let mut session = Session::default();
        session.apply(LogEntry::Invited { event: "first".into() });
        let mut reminders = Vec::new();
        for step in 1..=500 {
            session.steps = step;
            if due(&session, &call(), &[]) == Some(REMINDER) {
                reminders.push(step);
                session.apply(LogEntry::Invited { event: step.to_string() });
            }
        }
        assert_eq!(reminders, [30, 90, 210, 450]);
    }
}
