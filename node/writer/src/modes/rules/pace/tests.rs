//! Seeded simulations of one agent's grades. The writer's answers are no input of the pace, so no writer is simulated.

use super::*;

const SEEDS: u64 = 8;
const MINUTE_MS: u64 = 60_000;
const CLAIM: &str = "Decide this warranty claim for a broken kettle from our kitchen range";

struct Kept {
    graded_ms: u64,
    is_failure: bool,
    is_corrected_in_words: bool,
    is_held: bool,
    terms: Terms,
}

impl Kept {
    fn case(&self) -> PacedRun<'_> {
        let Self { graded_ms, is_failure, is_corrected_in_words, is_held, ref terms } = *self;
        PacedRun { graded_ms, is_failure, is_corrected_in_words, is_held, terms }
    }
}

struct Site {
    random: blake3::OutputReader,
    gap_ms: u64,
    now_ms: u64,
    runs: Vec<Kept>,
    due_ms: Option<u64>,
    calls: usize,
    corrects_in_words: bool,
    /// Whether every pass asks for a call, as if the sample drew them all.
    draws_passes: bool,
    /// Whether a third of the tasks name a supplier that no other has.
    has_suppliers: bool,
}

impl Site {
    fn new(seed: u64, gap_ms: u64) -> Self {
        Self {
            random: blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof(),
            gap_ms,
            now_ms: DAY_MS,
            runs: Vec::new(),
            due_ms: None,
            calls: 0,
            corrects_in_words: false,
            draws_passes: false,
            has_suppliers: false,
        }
    }

    /// A site after 1,000 grades, of which 85 % have passed.
    fn rested(seed: u64) -> Self {
        let mut site = Self::new(seed, 4_000);
        site.play(1_000, 15);
        site
    }

    fn below(&mut self, limit: u8) -> u8 {
        let mut bytes = [0; 4];
        self.random.fill(&mut bytes);
        (u32::from_le_bytes(bytes) % u32::from(limit)) as u8
    }

    /// Returns the calls that these grades have led to.
    fn play(&mut self, grades: usize, failing_percent: u8) -> usize {
        let calls = self.calls;
        for _ in 0..grades {
            let mut task = format!("{CLAIM} ");
            if self.has_suppliers && self.below(3) == 0 {
                task.extend((0..8).map(|_| char::from(b'a' + self.below(26))));
            }
            let is_failure = self.below(100) < failing_percent;
            self.grade(&task, is_failure);
        }
        self.calls - calls
    }

    /// Returns the run's hold.
    fn grade(&mut self, task: &str, is_failure: bool) -> u64 {
        self.now_ms += self.gap_ms;
        if self.due_ms.is_some_and(|due_ms| due_ms <= self.now_ms) {
            self.call();
        }
        let run = Kept {
            graded_ms: self.now_ms,
            is_failure,
            is_corrected_in_words: is_failure && self.corrects_in_words,
            is_held: is_failure || self.draws_passes,
            terms: Terms::of([task]),
        };
        if !run.is_held {
            self.runs.push(run);
            return 0;
        }
        let hold_ms = hold_ms(run.case(), &Vec::from_iter(self.runs.iter().map(Kept::case)));
        self.runs.push(run);
        self.due_ms = Some(self.due_ms.unwrap_or(u64::MAX).min(self.now_ms + hold_ms));
        if hold_ms == 0 {
            self.call();
        }
        hold_ms
    }

    fn call(&mut self) {
        self.calls += 1;
        self.due_ms = None;
        self.runs.iter_mut().for_each(|run| run.is_held = false);
    }
}

#[test]
fn the_first_three_failures_are_read_at_once() {
    let mut site = Site::new(0, 1);
    assert_eq!([(); 4].map(|()| site.grade(CLAIM, true) == 0), [true, true, true, false]);
}

#[test]
fn a_steady_pass_rate_makes_calls_rare_however_slow_the_grades_are() {
    for gap_ms in [250, 4_000, 10 * MINUTE_MS] {
        let mut later_calls = 0;
        for seed in 0..SEEDS {
            let mut site = Site::new(seed, gap_ms);
            site.has_suppliers = seed % 2 == 0;
            let first_calls = site.play(1_000, 15);
            let calls = site.play(1_000, 15);
            assert!((2..first_calls).contains(&calls), "{first_calls}, then {calls} at {gap_ms} ms, seed {seed}");
            later_calls += calls as u64;
        }
        assert!(later_calls <= 4 * SEEDS, "{later_calls} calls at {gap_ms} ms");
    }
}

#[test]
fn an_agent_that_never_fails_comes_to_rest() {
    let mut site = Site::new(0, 4_000);
    site.draws_passes = true;
    site.play(1_000, 0);
    assert!((2..=3).contains(&site.play(1_000, 0)));
}

#[test]
fn a_fall_gets_several_quick_calls_and_a_mended_rule_brings_rest_again() {
    let mut delays = Vec::new();
    for seed in 0..SEEDS {
        let mut site = Site::rested(seed);
        site.call();
        delays.push((1..=100).find(|_| site.play(1, 50) > 0).expect("the fall is noticed"));
        assert!(site.play(60, 50) >= 2, "seed {seed}");
        site.play(500, 15);
        assert!(site.play(400, 15) <= 3, "seed {seed}");
    }
    delays.sort_unstable();
    assert!(delays[delays.len() / 2] <= 30, "{delays:?}");
}

#[test]
fn the_first_failures_on_a_new_subject_are_read_at_once() {
    let parcel = "The driver left a wet parcel outside the gate overnight";
    let toaster = CLAIM.replace("kettle", "toaster");
    for (task, has_suppliers) in [(parcel, true), (toaster.as_str(), false)] {
        let mut site = Site::new(0, 4_000);
        site.has_suppliers = has_suppliers;
        site.play(1_000, 15);
        let holds = [(); 8].map(|()| {
            site.play(20, 10);
            site.grade(task, true)
        });
        assert_eq!(holds[..3], [0; 3], "{task}");
        assert!(holds[7] > MINUTE_MS, "{task}: {holds:?}");
    }
}

#[test]
fn corrections_in_words_are_read_at_once_until_they_are_routine_and_then_within_an_hour() {
    let mut site = Site::rested(0);
    site.corrects_in_words = true;
    for _ in 0..MAX_URGENT_CORRECTIONS {
        site.play(6, 0);
        assert_eq!(site.grade(CLAIM, true), 0);
    }
    assert!(site.play(1_000, 15) <= 4);
    site.call();
    assert!((1..=60 * MINUTE_MS).contains(&site.grade(CLAIM, true)));
    site.now_ms += DAY_MS;
    assert_eq!([(); 2].map(|()| site.grade(CLAIM, true)), [0; 2]);
}

#[test]
fn the_last_failures_of_a_quick_batch_wait_for_half_of_its_time_at_most() {
    let mut site = Site::new(0, 1_000);
    site.play(300, 50);
    site.call();
    assert!((MIN_PAUSE_MS..=150_000).contains(&site.grade(CLAIM, true)));
}
