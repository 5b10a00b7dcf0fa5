//! Seeded simulations of the warnings about a rule. With `--nocapture`, they print their rates.

use folklore_protocol::{AuthorId, LessonId, results::PassRate};

use super::{
    ancestry::{Ancestry, Version},
    judgement::{EarlierRuns, OPENING_RUNS, SiteRates, VersionResults, find_regression},
};

const SEEDS: u64 = 400;

/// One rule whose versions replace each other, with grades that are drawn from a seed.
struct Rule {
    draws: blake3::OutputReader,
    sites: u8,
    /// The current version first.
    results: Vec<VersionResults>,
    openings: Vec<SiteRates>,
}

impl Rule {
    fn new(seed: u64, sites: u8) -> Self {
        let draws = blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof();
        Self { draws, sites, results: Vec::new(), openings: Vec::new() }
    }

    fn draw(&mut self, below: u32) -> u32 {
        let mut bytes = [0; 4];
        self.draws.fill(&mut bytes);
        u32::from_le_bytes(bytes) % below
    }

    fn rewrite(&mut self) {
        self.results.insert(0, VersionResults::default());
        self.openings.insert(0, SiteRates::new());
    }

    fn grade(&mut self, percent: u32) {
        let site = self.draw(self.sites.into()) as u8;
        self.grade_at(site, percent);
    }

    fn grade_at(&mut self, site: u8, percent: u32) {
        let has_passed = self.draw(100) < percent;
        let site = AuthorId([site; 32]);
        let rate = self.results[0].rates.entry(site).or_default();
        rate.runs += 1;
        rate.passed += u64::from(has_passed);
        if rate.runs <= OPENING_RUNS {
            self.openings[0].insert(site, *rate);
        }
    }

    fn add_version(&mut self, runs: u32, percent: u32) {
        self.rewrite();
        (0..runs).for_each(|_| self.grade(percent));
    }

    fn ancestry(&self) -> Ancestry {
        let count = self.results.len();
        let version = |at: usize| Version {
            id: LessonId([at as u8; 32]),
            parents: (at + 1..count).take(1).collect(),
            is_restored: false,
        };
        Ancestry { versions: (0..count).map(version).collect() }
    }

    fn is_worse(&self) -> bool {
        find_regression(&self.ancestry(), &self.results, |at| self.openings[at].clone()).is_some()
    }

    fn is_often_wrong(&self) -> bool {
        let own = self.results[0].rates.values().fold(PassRate::default(), |sum, rate| sum + *rate);
        EarlierRuns::of(&self.ancestry(), &self.results).is_often_wrong(own)
    }

    /// Whether the current version is called worse after any of so many further runs.
    fn turns_worse(&mut self, runs: u32, percent: u32) -> bool {
        (0..runs).any(|_| {
            self.grade(percent);
            self.is_worse()
        })
    }
}

/// The percentage of seeds for which `holds`.
fn percentage(name: &str, sites: u8, holds: impl Fn(&mut Rule) -> bool) -> f64 {
    let count = (0..SEEDS).filter(|seed| holds(&mut Rule::new(*seed, sites))).count();
    let percentage = 100.0 * count as f64 / SEEDS as f64;
    println!("{name}, sites: {sites}: {percentage:.1} %");
    percentage
}

#[test]
fn a_fall_from_90_to_50_percent_is_noticed_within_30_runs() {
    for sites in [1, 3] {
        let noticed = percentage("noticed within 30 runs", sites, |rule| {
            rule.add_version(100, 90);
            rule.rewrite();
            rule.turns_worse(30, 50)
        });
        assert!(noticed >= 85.0);
    }
}

#[test]
fn a_fall_is_noticed_although_the_writer_rewords_every_ten_runs() {
    let noticed = percentage("noticed across rewordings", 1, |rule| {
        rule.add_version(100, 90);
        (0..4).any(|_| {
            rule.rewrite();
            rule.turns_worse(10, 50)
        })
    });
    assert!(noticed >= 90.0);
}

#[test]
fn a_fall_is_noticed_although_another_site_has_reworded_the_bad_version() {
    for (rewordings, own_runs) in [(1, 0), (1, 2), (6, 0)] {
        let name = format!("noticed after {rewordings} rewordings elsewhere, with {own_runs} runs each here");
        let noticed = percentage(&name, 1, |rule| {
            rule.add_version(100, 90);
            rule.grade_at(1, 0);
            for _ in 0..rewordings {
                rule.add_version(own_runs, 50);
                rule.grade_at(1, 0);
            }
            rule.rewrite();
            rule.turns_worse(30, 50)
        });
        assert!(noticed >= 80.0);
    }
}

#[test]
fn many_short_lived_versions_raise_no_false_alarm() {
    for sites in [1, 3] {
        let alarms = percentage("false alarms after short-lived versions", sites, |rule| {
            let percent = 50 + rule.draw(48);
            rule.add_version(100, percent);
            for _ in 0..=rule.draw(8) {
                let runs = rule.draw(12);
                rule.add_version(runs, percent);
            }
            rule.rewrite();
            rule.turns_worse(200, percent)
        });
        assert!(alarms <= 2.0);
    }
}

#[test]
fn an_equally_good_version_is_seldom_called_worse() {
    for sites in [1, 3] {
        let alarms = percentage("false alarms in 200 runs", sites, |rule| {
            let percent = 50 + rule.draw(48);
            for _ in 0..=rule.draw(4) {
                let runs = 10 + rule.draw(200);
                rule.add_version(runs, percent);
            }
            rule.rewrite();
            rule.turns_worse(200, percent)
        });
        assert!(alarms <= 2.0);
    }
}

#[test]
fn a_policy_that_changes_later_is_not_blamed_on_the_rewrite() {
    let alarms = percentage("blamed for a later change", 1, |rule| {
        rule.add_version(100, 90);
        rule.add_version(40, 90);
        (0..300).for_each(|_| rule.grade(30));
        rule.is_worse()
    });
    assert!(alarms <= 2.0);
}

#[test]
fn a_version_that_follows_a_decline_is_not_compared_with_the_time_before_it() {
    let mut rule = Rule::new(0, 1);
    rule.add_version(200, 95);
    rule.add_version(60, 50);
    assert!(rule.is_worse());
    rule.results[1].has_declined = true;
    assert!(!rule.is_worse());
}

#[test]
fn more_runs_at_a_site_with_hard_tasks_are_no_fall() {
    let alarms = percentage("false alarms from a hard site", 2, |rule| {
        for (easy_runs, hard_runs) in [(100, 10), (10, 100)] {
            rule.rewrite();
            (0..easy_runs).for_each(|_| rule.grade_at(0, 95));
            (0..hard_runs).for_each(|_| rule.grade_at(1, 50));
        }
        rule.is_worse()
    });
    assert!(alarms <= 2.0);
}

#[test]
fn a_merge_counts_one_part_for_each_site_and_is_compared_with_the_weakest() {
    let mut rule = Rule::new(0, 1);
    rule.add_version(100, 100);
    rule.add_version(60, 50);
    rule.add_version(100, 70);
    rule.results[1].rates.insert(AuthorId([7; 32]), rule.openings[1][&AuthorId([0; 32])]);
    let mut merge = rule.ancestry();
    merge.versions[0].parents = vec![1, 2];
    merge.versions[1].parents.clear();
    assert_eq!(EarlierRuns::of(&merge, &rule.results).all.runs, 100 + OPENING_RUNS);
    assert!(find_regression(&merge, &rule.results, |at| rule.openings[at].clone()).is_none());
}

#[test]
fn a_rule_that_fits_noise_stays_often_wrong_across_rewrites_and_a_good_one_never_is() {
    let after_rewrites = |percent: u32| {
        move |rule: &mut Rule| {
            (0..6).for_each(|_| rule.add_version(10, percent));
            rule.rewrite();
            rule.is_often_wrong()
        }
    };
    assert!(percentage("often wrong at 45 %", 3, after_rewrites(45)) >= 90.0);
    assert!(percentage("often wrong at 80 %", 3, after_rewrites(80)) <= 1.0);
}

#[test]
fn a_mended_rule_loses_the_warning_within_a_few_runs() {
    let warned = percentage("still often wrong after 8 passes", 1, |rule| {
        rule.add_version(300, 40);
        rule.add_version(8, 100);
        rule.is_often_wrong()
    });
    assert!(warned <= 1.0);
}
