//! What honest sites' results show.

use folklore_protocol::results::is_withheld;

use super::*;

const HELPFUL: (Rate, Rate) = ((54, 60), (8, 20));

#[test]
fn a_lone_site_stops_a_harmful_lesson_and_keeps_one_that_helps_on_hard_tasks() {
    const GUEST: u32 = 50;
    for site in [OWNER, 1, GUEST] {
        let finding = |results| History::with_members([1, 2]).report([site], &results).finding();
        assert_eq!(finding(trial((3, 20), (72, 80))), Finding::Hurts);
        assert_eq!(finding(trial((34, 85), (1, 15))), Finding::Helps);
    }
}

#[test]
fn a_low_pass_rate_without_a_trial_shows_nothing() {
    let mut results = LessonResults::default();
    count(&mut results, Arm::Observed, (1, 100));
    assert_eq!(History::default().finding(), Finding::Untried);
    assert_eq!(History::default().report([OWNER], &results).finding(), Finding::Undecided);
}

#[test]
fn sites_with_one_run_each_add_up() {
    let mut bank = History::with_members(1..=12);
    bank.report(1..=6, &trial((0, 1), NONE)).report(7..=12, &trial(NONE, (1, 1)));
    assert_eq!((bank.finding(), bank.evaluate(false).sites), (Finding::Hurts, 12));
}

#[test]
fn sites_that_differ_in_difficulty_and_in_their_arms_cause_no_finding() {
    for (easy, hard) in
        [(trial((9, 10), (81, 90)), trial((18, 90), (2, 10))), (trial((81, 90), (9, 10)), trial((2, 10), (18, 90)))]
    {
        let mut bank = History::with_members(1..=4);
        assert_eq!(bank.report([1, 2], &easy).report([3, 4], &hard).finding(), Finding::Undecided);
    }
}

#[test]
fn newcomers_with_hard_tasks_are_no_decline() {
    let mut bank = History::with_members(1..=6);
    bank.report(1..=3, &trial((90, 100), (9, 10))).report(4..=6, &trial((1, 12), (0, 4)));
    assert_eq!(bank.finding(), Finding::Undecided);
}

#[test]
fn a_site_that_cannot_show_a_difference_does_not_block_a_finding() {
    for (active, other, expected) in [
        (trial((3, 20), (18, 20)), trial((0, 20), (0, 20)), Finding::Hurts),
        (trial((18, 20), (3, 20)), trial((20, 20), (20, 20)), Finding::Helps),
        (trial((3, 20), (18, 20)), trial((1, 1), NONE), Finding::Hurts),
        (trial((3, 20), (18, 20)), trial((2, 2), (1, 1)), Finding::Hurts),
    ] {
        let mut bank = History::with_members([1]);
        assert_eq!(bank.report([1], &active).report([OWNER], &other).finding(), expected);
    }
}

#[test]
fn runs_without_a_stopped_lesson_at_a_hard_site_do_not_bring_it_back() {
    let mut bank = History::with_members([1, 2]);
    bank.report([1], &trial((6, 20), (18, 20))).report([2], &trial(NONE, (20, 200)));
    assert_eq!(bank.finding(), Finding::Hurts);
}

#[test]
fn a_lesson_that_stops_working_is_caught() {
    for (after, expected) in [(((1, 12), (7, 8)), Finding::Hurts), (((6, 16), (3, 8)), Finding::Declined)] {
        for sites in [1..=1, 1..=5] {
            let mut bank = History::with_members(1..=5);
            assert_eq!(bank.report(sites.clone(), &phases(&[HELPFUL])).finding(), Finding::Helps);
            let evaluation = bank.report(sites, &phases(&[HELPFUL, after])).evaluate(false);
            assert_eq!(evaluation.finding, expected);
            assert!(evaluation.since_decline.is_some());
        }
    }
}

#[test]
fn idle_sites_do_not_hide_a_decline() {
    let fallen = phases(&[HELPFUL, ((1, 16), (10, 12))]);
    for idle in [1, 3, 10, 40] {
        let mut bank = History::with_members(1..=2 + idle);
        bank.report(3..=2 + idle, &phases(&[HELPFUL]));
        assert_eq!(bank.report([1, 2], &fallen).finding(), Finding::Hurts, "{idle} idle sites");
    }
    // One site's word against another's: only a person can tell whether the other is idle.
    let mut bank = History::with_members([1, 2]);
    assert_eq!(bank.report([1], &phases(&[HELPFUL])).report([2], &fallen).finding(), Finding::Contested);
}

#[test]
fn the_share_of_runs_that_are_denied_a_lesson_follows_the_evidence() {
    for (results, expected) in
        [(trial(NONE, NONE), 0.3), (trial((54, 60), (8, 20)), 0.02), (trial((3, 20), (18, 20)), 1.0)]
    {
        let evaluation = History::default().report([OWNER], &results).evaluate(false);
        let withheld = (0..5_000_u32).filter(|run| is_withheld(&run.to_le_bytes(), &lesson(1), &evaluation)).count();
        assert!((withheld as f64 / 5_000.0 - expected).abs() < 0.02, "{withheld} for {expected}");
    }
}

#[test]
fn a_thousand_members_are_evaluated_in_linear_time() {
    // Each sample covers 1,000 members in all, so that a busy machine interrupts both kinds alike.
    let time = |members: u32| {
        let mut bank = History::default();
        bank.report(1..members, &trial((3, 20), (18, 20))).report([members], &trial((9_000, 9_000), (0, 9_000)));
        let (results, roster) = (bank.results(), bank.roster());
        let once = |_| {
            #[allow(clippy::disallowed_types, reason = "measures time")]
            let start = std::time::Instant::now();
            for _ in 0..1_000 / members {
                assert!(results.evaluate(&lesson(1), &roster, false).is_stopped());
            }
            start.elapsed()
        };
        (0..20).map(once).min().unwrap()
    };
    let (small, large) = (time(100), time(1_000));
    println!("ten times 100 members: {small:?}, 1,000 members: {large:?}");
    assert!(large < 5 * small, "{small:?} {large:?}");
}
