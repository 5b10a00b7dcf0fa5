//! The tasks of a run with `[trials]`, and what each lesson does to them. Nodes know none of this.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::LessonId;
use rand_chacha::ChaCha8Rng;

use crate::{
    agents::{Task, families::Families},
    observe::LessonEffect,
    scenario::TrialSetup,
    seeds, world,
};

/// The lessons for the invented tasks. Other tasks get lessons in the same proportion.
const LESSONS: usize = 60;
const TASKS: usize = 50;
const TASKS_PER_LESSON: usize = 2;
const MILLION: u32 = 1_000_000;
/// The pass rates without lessons are spread evenly from this to its complement.
const MIN_PASS_PPM: u32 = 100_000;

pub(super) struct Curriculum {
    /// By family, unless they are invented.
    tasks: BTreeMap<usize, GradedTask>,
    is_invented: bool,
    effects: BTreeMap<LessonId, LessonEffect>,
    /// The factor by which a helpful lesson multiplies the odds of passing, and a harmful one divides them.
    odds_ratio: f64,
}

struct GradedTask {
    pass_ppm: u32,
    lessons: Vec<LessonId>,
}

impl Curriculum {
    pub fn invented(setup: &TrialSetup, seed: u64) -> Self {
        Self { is_invented: true, ..Self::draw(setup, seed, 0..TASKS, |_| None) }
    }

    /// One task for each family in the schedule. If the task file records any pass, it gives the pass rates.
    pub fn of_workload(setup: &TrialSetup, seed: u64, families: &Families, schedule: &[Task]) -> Self {
        let scheduled: BTreeSet<usize> = schedule.iter().map(|task| task.family).collect();
        let pass_ppm = |family| families.get(family).map_or(0, |it| MILLION.saturating_sub(it.trap_ppm));
        let has_rewards = (0..families.len()).any(|family| pass_ppm(family) > 0);
        Self::draw(setup, seed, scheduled, |family| has_rewards.then(|| pass_ppm(family)))
    }

    fn draw(
        setup: &TrialSetup,
        seed: u64,
        ids: impl IntoIterator<Item = usize>,
        recorded_pass_ppm: impl Fn(usize) -> Option<u32>,
    ) -> Self {
        let mut rng = seeds::of_curriculum(seed);
        let mut tasks = Vec::new();
        for id in ids {
            let pass_ppm = match recorded_pass_ppm(id) {
                Some(ppm) => ppm.clamp(MIN_PASS_PPM, MILLION - MIN_PASS_PPM),
                None => MIN_PASS_PPM + seeds::below(&mut rng, (MILLION - 2 * MIN_PASS_PPM).into()) as u32,
            };
            tasks.push((id, GradedTask { pass_ppm, lessons: Vec::new() }));
        }
        let count = tasks.len();
        let mut effects = BTreeMap::new();
        for lesson in (0..(count * LESSONS / TASKS) as u64).map(|number| world::lesson(number).id()) {
            effects.insert(lesson, draw_effect(&mut rng, setup.change_at_ms.is_some()));
            let mut placed = 0;
            while placed < TASKS_PER_LESSON.min(count) {
                // Lessons come from failures, and so from hard tasks.
                let (_, task) = &mut tasks[seeds::below(&mut rng, count as u64) as usize];
                if !seeds::chance(&mut rng, task.pass_ppm) && !task.lessons.contains(&lesson) {
                    task.lessons.push(lesson);
                    placed += 1;
                }
            }
        }
        let odds_ratio = (f64::from(setup.effect_milli) / 1_000.0).exp();
        Self { tasks: tasks.into_iter().collect(), is_invented: false, effects, odds_ratio }
    }

    pub fn task_for(&self, scheduled: &Task, rng: &mut ChaCha8Rng) -> usize {
        if self.is_invented { seeds::below(rng, TASKS as u64) as usize } else { scheduled.family }
    }

    pub fn lessons_of(&self, task: usize) -> Vec<LessonId> {
        self.tasks[&task].lessons.clone()
    }

    pub fn effects(&self) -> Vec<(LessonId, LessonEffect)> {
        self.effects.iter().map(|(lesson, effect)| (*lesson, *effect)).collect()
    }

    /// The chance that a run passes with the `given` lessons, before or after the ageing ones have changed.
    pub fn pass_ppm<'a>(&self, task: usize, given: impl Iterator<Item = &'a LessonId>, has_changed: bool) -> u32 {
        let alone = f64::from(self.tasks[&task].pass_ppm);
        let mut odds = alone / (f64::from(MILLION) - alone);
        for lesson in given {
            match (self.effects[lesson], has_changed) {
                (LessonEffect::Helpful, _) | (LessonEffect::Reversed | LessonEffect::Obsolete, false) => {
                    odds *= self.odds_ratio;
                }
                (LessonEffect::Harmful, _) | (LessonEffect::Reversed, true) => odds /= self.odds_ratio,
                (LessonEffect::Neutral, _) | (LessonEffect::Obsolete, true) => {}
            }
        }
        (f64::from(MILLION) * odds / (1.0 + odds)).round() as u32
    }
}

/// Half of the lessons help at first, and a fifth harm.
fn draw_effect(rng: &mut ChaCha8Rng, has_ageing: bool) -> LessonEffect {
    match seeds::below(rng, 100) {
        0..5 if has_ageing => LessonEffect::Reversed,
        5..10 if has_ageing => LessonEffect::Obsolete,
        0..50 => LessonEffect::Helpful,
        50..80 => LessonEffect::Neutral,
        _ => LessonEffect::Harmful,
    }
}
