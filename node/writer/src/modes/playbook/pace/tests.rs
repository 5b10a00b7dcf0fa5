use super::*;

/// The numbers of the runs that bring a call, if they follow each other without a pause. `signals` gets each number.
fn calls(runs: usize, signals: impl Fn(usize) -> Vec<String>) -> Vec<usize> {
    let signals = Vec::from_iter((1..=runs).map(signals));
    let mut kept: Vec<PacedRun<'_>> = Vec::new();
    let mut calls = Vec::new();
    for (signals, number) in signals.iter().zip(1..) {
        let mut run = PacedRun { is_held: false, has_feedback: false, steps: 8, signals };
        match hold_ms(run, &kept) {
            Some(0) => {
                calls.push(number);
                kept.iter_mut().for_each(|it| it.is_held = false);
            }
            hold => run.is_held = hold.is_some(),
        }
        kept.push(run);
    }
    calls
}

fn error_if(has_error: bool, name: &str) -> Vec<String> {
    if has_error { vec![Kind::Error.signal(name)] } else { Vec::new() }
}

#[test]
fn routine_calls_come_soon_and_then_get_rarer() {
    assert_eq!(calls(1_000, |_| Vec::new()), [5, 13, 26, 52, 104, 208, 416, 672, 928]);
}

#[test]
fn a_first_error_is_read_at_once_and_then_buys_no_call() {
    assert_eq!(calls(40, |_| error_if(true, "503")), [1, 6, 14, 28]);
}

#[test]
fn a_call_that_starts_to_fail_is_read_at_its_second_failure() {
    let calls = calls(400, |run| error_if(run >= 300 && run % 5 == 0, "gone"));
    assert_eq!(calls[5..], [208, 305]);
}

#[test]
fn an_error_that_every_run_has_from_some_time_on_gets_one_call() {
    assert_eq!(calls(400, |run| error_if(run > 300, "gone"))[5..], [208, 302]);
}

#[test]
fn a_known_error_that_becomes_common_is_read_again() {
    let calls = calls(400, |run| error_if(run % 40 == 20 || run > 300, "404"));
    assert_eq!(Vec::from_iter(calls.into_iter().filter(|run| *run > 300)), [302]);
}

#[test]
fn a_routine_gets_a_call_at_its_first_failure_and_at_its_suspension() {
    let signals = |run: usize| match run {
        300 | 350 | 351 => vec![Kind::Routine.signal("count")],
        352 | 353 => vec![Kind::Routine.signal("count"), Kind::Suspension.signal("count")],
        _ => Vec::new(),
    };
    assert_eq!(calls(400, signals)[5..], [208, 300, 352]);
}

fn stop_if(has_stopped: bool) -> Vec<String> {
    if has_stopped { vec![stopped_script()] } else { Vec::new() }
}

#[test]
fn scripts_that_begin_to_stop_in_every_run_get_a_few_calls() {
    let calls = calls(400, |run| stop_if(run % 8 == 0 || run > 300));
    assert_eq!(Vec::from_iter(calls.into_iter().filter(|run| *run > 270)), [303, 306]);
}

#[test]
fn scripts_that_have_always_stopped_buy_no_call() {
    assert_eq!(calls(400, |_| stop_if(true)), calls(400, |_| error_if(true, "503")));
}

#[test]
fn changed_tools_are_read_at_their_second_run() {
    let calls = calls(400, |run| vec![Kind::Tools.signal(if run < 300 { "old" } else { "new" })]);
    assert_eq!(calls[5..], [208, 301]);
}

#[test]
fn errors_and_tools_that_differ_for_each_caller_do_not_keep_the_writer_busy() {
    let of_caller =
        |run: usize| [Kind::Error, Kind::Stuck, Kind::Tools].map(|kind| kind.signal(&(run / 3).to_string())).to_vec();
    let calls = calls(1_000, of_caller);
    assert!(calls.iter().filter(|run| **run > 500).count() <= 3, "{calls:?}");
}

#[test]
fn stuck_and_long_runs_are_held_between_rare_calls_and_routine_ones_are_not() {
    let routine = PacedRun { is_held: false, has_feedback: false, steps: 8, signals: &[] };
    let mut before = vec![routine; 200];
    before.extend([PacedRun { is_held: true, ..routine }; FIRST_HELD]);
    assert_eq!(hold_ms(routine, &before), None);
    assert!(hold_ms(PacedRun { steps: 20, ..routine }, &before) > Some(0));
    assert!(hold_ms(PacedRun { signals: &[Kind::Stuck.signal("search")], ..routine }, &before) > Some(0));
}

#[test]
fn feedback_always_waits_briefly_until_it_fills_a_call() {
    let routine = PacedRun { is_held: false, has_feedback: false, steps: 8, signals: &[] };
    let corrected = PacedRun { has_feedback: true, ..routine };
    let mut before = vec![routine; 200];
    before.extend([PacedRun { is_held: true, ..routine }; MAX_HELD]);
    for _ in 1..MAX_FEEDBACK_RUNS {
        assert_eq!(hold_ms(corrected, &before), Some(NEWS_PAUSE.as_millis() as u64));
        before.push(PacedRun { is_held: true, ..corrected });
    }
    assert_eq!(hold_ms(corrected, &before), Some(0));
}
