use serde_json::json;

use super::*;

const KEY: &str = "lesson";

fn session_after(entries: impl IntoIterator<Item = LogEntry>) -> Session {
    let mut session = Session::new(Origin::default(), 0, Some(ConversationCounts::default()));
    for entry in entries {
        session.apply(entry);
    }
    session
}

fn step(n: u32) -> LogEntry {
    LogEntry::Step {
        event: format!("step {n}"),
        at_ms: n.into(),
        n,
        action: "make".into(),
        observation: String::new(),
        is_parallel: false,
    }
}

fn offer(trial: Option<Trial>) -> OfferedLesson {
    OfferedLesson {
        lesson: LessonId([1; 32]),
        bank: BankId([2; 32]),
        event: "reply".into(),
        trial,
        step: 0,
        compacted: false,
        withheld: false,
        retracted_by: None,
        awaits_error: false,
        phrase: None,
        searched_chars: None,
    }
}

fn offered(offer: OfferedLesson) -> LogEntry {
    LogEntry::Offer { identity: KEY.into(), offer }
}

fn injected() -> LogEntry {
    offered(offer(Some(Trial::Waiting)))
}

fn briefed() -> LogEntry {
    LogEntry::Briefed { event: "reply".into(), loaded: Vec::new() }
}

fn lost(event: &str) -> LogEntry {
    LogEntry::ReplyLost { event: event.into() }
}

#[test]
fn a_lesson_counts_as_seen_while_it_is_in_the_agents_context() {
    let missing = LogEntry::Missing { event: "reply".into(), needs: vec!["Makefile".into()], uses: Vec::new() };
    for (case, entries, expected) in [
        ("injected", vec![injected()], Some(Seen::Injected)),
        ("held", vec![offered(offer(None))], Some(Seen::Held)),
        ("disputed", vec![offered(OfferedLesson { withheld: true, ..offer(Some(Trial::Waiting)) })], None),
        ("given to a subagent", vec![injected().of(Some("helper"))], None),
        ("just within the reminder", vec![injected(), step(REMINDER_STEPS)], Some(Seen::Injected)),
        ("past the reminder", vec![injected(), step(REMINDER_STEPS + 1)], Some(Seen::LongAgo)),
        ("compacted", vec![injected(), LogEntry::Compacted], None),
        ("held and compacted", vec![offered(offer(None)), LogEntry::Compacted], Some(Seen::Held)),
        ("a subagent compacted", vec![injected(), LogEntry::Compacted.of(Some("helper"))], Some(Seen::Injected)),
        ("its reply was lost", vec![injected(), lost("reply")], None),
        ("another reply was lost", vec![injected(), lost("other")], Some(Seen::Injected)),
        ("its reply was replaced", vec![injected(), missing], None),
    ] {
        let session = session_after(entries);
        assert!(session.context(None).seen(session.steps).remove(KEY) == expected, "{case}");
    }
}

#[test]
fn an_agent_is_briefed_again_after_a_compaction_or_a_lost_reply() {
    for (case, entries, is_briefed) in [
        ("briefed", vec![briefed(), step(1)], true),
        ("only a subagent was briefed", vec![briefed().of(Some("helper"))], false),
        ("compacted", vec![briefed(), LogEntry::Compacted], false),
        ("the briefing was lost", vec![briefed(), lost("reply")], false),
        ("another reply was lost", vec![briefed(), lost("other")], true),
    ] {
        assert_eq!(session_after(entries).context(None).briefed_by.is_some(), is_briefed, "{case}");
    }
}

#[test]
fn a_request_is_pending_until_it_is_delivered_or_the_agent_has_moved_on() {
    let request = |note: &str| LogEntry::Request { note: note.into() };
    let delivered = || LogEntry::RequestDelivered { event: "reply".into() };
    for (case, later, expected) in [
        ("new", vec![], Some("first")),
        ("delivered", vec![delivered()], None),
        ("its reply was lost", vec![delivered(), lost("reply")], Some("first")),
        ("a few steps later", vec![step(REQUEST_STEPS)], Some("first")),
        ("too many steps later", vec![step(REQUEST_STEPS + 1)], None),
        ("replaced", vec![request("second")], Some("second")),
        ("a subagent is asked", vec![request("second").of(Some("helper"))], Some("first")),
    ] {
        let session = session_after([request("first")].into_iter().chain(later));
        assert_eq!(session.context(None).request(session.steps), expected, "{case}");
    }
}

#[test]
fn a_disputed_lesson_can_only_be_rated_as_helpful() {
    for (verdict, withheld, expected) in [
        (Verdict::Helped, false, Some(Verdict::Helped)),
        (Verdict::Hurt, false, Some(Verdict::Hurt)),
        (Verdict::Helped, true, Some(Verdict::Helped)),
        (Verdict::Hurt, true, None),
    ] {
        let offer = OfferedLesson { withheld, ..offer(Some(Trial::Rated(verdict))) };
        assert_eq!(offer.verdict(), expected, "{offer:?}");
    }
}

#[test]
fn what_was_recorded_during_an_extraction_stays_unlearned() {
    let rule = |text: &str| LogEntry::Rules { rules: vec![text.into()] };
    for (learned, unlearned, rules) in [
        (LogEntry::Learned, 0, vec![]),
        (LogEntry::LearnedFirst { steps: 1, rules: 1 }, 1, vec!["second"]),
        (LogEntry::LearnedFirst { steps: 9, rules: 9 }, 0, vec![]),
    ] {
        let session = session_after([step(1), rule("first"), step(2), rule("second"), learned]);
        assert_eq!(session.unlearned, unlearned);
        assert_eq!(session.new_rules, rules);
    }
}

#[test]
fn a_long_conversation_keeps_its_latest_steps_and_knows_earlier_events() {
    let last = WINDOW_STEPS as u32 + 10;
    let session = session_after((1..=last).map(step));
    let numbers: Vec<u32> = session.numbered_steps().map(|(n, ..)| n).collect();
    assert_eq!(numbers, Vec::from_iter(11..=last));
    assert!(session.has_recorded("step 1"));
    assert!(!session.has_recorded("step 0"));
}

#[test]
fn the_subagent_that_has_been_idle_longest_is_forgotten_first() {
    let mut session = session_after([]);
    // The first subagent works again before the one that exceeds the limit starts.
    let subagents = (0..MAX_SUBAGENTS).chain([0, MAX_SUBAGENTS]);
    for (n, subagent) in (1..).zip(subagents) {
        session.apply(step(n).of(Some(&subagent.to_string())));
    }
    assert_eq!(session.subagents.len(), MAX_SUBAGENTS);
    assert!(session.subagents.contains_key("0"));
    assert!(!session.subagents.contains_key("1"));
}

#[test]
fn a_snapshot_keeps_the_stored_names_and_restores_the_session() {
    let trial = json!({"failed": {"step": 1, "action": "make", "error": "error:1", "applied": true, "echoed": false}});
    let failed = offered(offer(Some(serde_json::from_value(trial.clone()).unwrap())));
    let stored = json!(session_after([briefed(), step(1), LogEntry::RepeatedError, failed]));
    assert_eq!(stored["offers"][KEY]["trial"], trial);
    assert_eq!(stored["tally"]["steps"], 1);
    assert_eq!(stored["tally"]["repeated_errors"], 1);

    let snapshot: LogEntry = serde_json::from_str(&json!({"snapshot": stored}).to_string()).unwrap();
    assert_eq!(json!(session_after([step(7), snapshot])), stored);
}
