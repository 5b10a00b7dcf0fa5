//! Twenty nodes, restarts and cuts at random, then quiet: how long until all hold the same.

use crate::figures;

fn assert_equal_soon_after_quiet(seeds: u64) {
    let took = figures::quiet(seeds);
    assert!(took.last().is_some_and(|ms| *ms <= 30_000), "{took:?}");
}

#[test]
fn after_restarts_and_cuts_all_roots_are_equal_within_thirty_seconds_of_quiet() {
    assert_equal_soon_after_quiet(4);
}

#[test]
#[ignore = "takes minutes"]
fn manual_all_roots_are_equal_after_quiet_with_fifty_seeds() {
    assert_equal_soon_after_quiet(50);
}
