//! A small version of `folklore-sim query-only`.

use folklore_sim::query_only::{Conditions, run, run_with};

#[test]
fn query_only_members_get_answers_and_lose_nothing_while_holders_churn() {
    let report = run(1, 40, 6, 240);
    assert!(report.holder_outages >= 5 && report.writes >= 10 && report.withdrawn_copies >= 5, "{report:?}");
    assert!(report.is_consistent(), "{report:?}");
    assert!(report.answered * 100 >= report.searches * 98, "{report:?}");
    assert!(report.requests_per_search > 1.0 && report.requests_per_search < 1.3, "{report:?}");
}

#[test]
fn a_seed_replays_exactly() {
    assert_eq!(run(2, 8, 3, 60), run(2, 8, 3, 60));
}

#[test]
fn members_that_come_and_go_share_holders_that_have_no_room_for_three_links_each() {
    let mut conditions = Conditions::default();
    conditions.peer_limit = Some(24);
    conditions.stay_seconds = Some(120);
    let report = run_with(1, 100, 6, 240, conditions);
    assert!(report.is_consistent() && report.most_connections <= 24, "{report:?}");
    assert!(report.searches > 300 && report.complete * 100 >= report.searches * 97, "{report:?}");
}
