//! Graded tasks: nodes run trials of lessons, and publish the results, by the daemon's rule.

mod curriculum;
mod view;

use std::collections::BTreeMap;

use folklore_protocol::{
    LessonId,
    results::{self, Arm as TrialArm, Evaluation, LessonResults},
};

use self::{curriculum::Curriculum, view::ResultsView};
use super::{Experiment, OWNER};
use crate::{
    agents::{Task, families::Families},
    observe::{Observed, Sample},
    scenario::{Giving, Scenario, TrialSetup},
    seeds,
};

/// A liar counts each run this many times.
const INFLATION: usize = 100;

/// The state of a run with `[trials]`.
pub(super) struct Trials<'a> {
    setup: &'a TrialSetup,
    curriculum: Curriculum,
    members: Vec<Member>,
    /// The graded runs of all nodes since the ageing lessons changed.
    runs_since_change: u64,
    /// For each ageing lesson, how many of those it took until the owner's node had a bad finding.
    caught_after_runs: BTreeMap<LessonId, u64>,
}

/// What one node has. Its totals survive crashes, as a daemon's do.
struct Member {
    view: ResultsView,
    totals: BTreeMap<LessonId, LessonResults>,
    graded_runs: u64,
}

impl<'a> Trials<'a> {
    /// `None` for a scenario without `[trials]`.
    pub fn of(scenario: &'a Scenario, seed: u64, nodes: usize, families: &Families, schedule: &[Task]) -> Option<Self> {
        let setup = scenario.options.trials.as_ref()?;
        let curriculum = if scenario.workload.tasks.is_some() || scenario.options.has_mix() {
            Curriculum::of_workload(setup, seed, families, schedule)
        } else {
            Curriculum::invented(setup, seed)
        };
        let member = |_| Member { view: ResultsView::default(), totals: BTreeMap::new(), graded_runs: 0 };
        Some(Self {
            setup,
            curriculum,
            members: (0..nodes).map(member).collect(),
            runs_since_change: 0,
            caught_after_runs: BTreeMap::new(),
        })
    }

    /// The lessons in trials are the first of those that all nodes hold from the start.
    pub fn lesson_count(&self) -> usize {
        self.curriculum.effects().len()
    }

    fn count(&mut self, node: usize, arms: &[(LessonId, TrialArm)], has_passed: bool) {
        let (times, has_passed) =
            if self.setup.liars.contains(&node) { (INFLATION, !has_passed) } else { (1, has_passed) };
        let member = &mut self.members[node];
        member.graded_runs += 1;
        for (lesson, arm) in arms {
            let totals = member.totals.entry(*lesson).or_default();
            (0..times).for_each(|_| totals.count(*arm, Some(has_passed)));
        }
    }
}

impl Experiment<'_> {
    /// One graded run: the draw for each lesson of its task, the outcome, and the record that may follow.
    pub(super) fn graded_run(&mut self, trials: &mut Trials<'_>, number: usize, node: usize) {
        let mut rng = seeds::of_attempt(self.seed, number);
        let task = trials.curriculum.task_for(&self.tasks[number], &mut rng);
        let has_changed = trials.setup.change_at_ms.is_some_and(|at_ms| self.world.now_ms() >= at_ms);
        let run_id = [self.seed.to_le_bytes(), (number as u64).to_le_bytes()].concat();
        let mut arms = Vec::new();
        for lesson in trials.curriculum.lessons_of(task) {
            let is_withheld = match trials.setup.give {
                Giving::Never => true,
                Giving::Always => false,
                Giving::InTrials => results::is_withheld(&run_id, &lesson, &self.evaluation(trials, node, &lesson)),
            };
            arms.push((lesson, if is_withheld { TrialArm::Withheld } else { TrialArm::Given }));
        }
        let given = arms.iter().filter(|(_, arm)| *arm == TrialArm::Given).map(|(lesson, _)| lesson);
        let has_passed = seeds::chance(&mut rng, trials.curriculum.pass_ppm(task, given.clone(), has_changed));
        self.world.timeline.mark(&[13, number as u64, u64::from(has_passed)]);
        self.observe(Observed::Attempted {
            node,
            task: number as u64,
            family: task as u32,
            rank: None,
            record: None,
            shown: given.count() as u32,
            failed: !has_passed,
            poisoned: false,
            reached: self.readable(node).is_some(),
        });
        self.observer.sample(self.world.now_ms(), Sample::Graded { has_passed });
        if trials.setup.give == Giving::InTrials {
            let is_misgraded = seeds::chance(&mut rng, self.misrate_ppm(node));
            trials.count(node, &arms, has_passed != is_misgraded);
            self.publish_results(trials, node, &arms);
            if has_changed {
                self.watch_ageing(trials);
            }
        }
    }

    fn publish_results(&mut self, trials: &mut Trials<'_>, node: usize, arms: &[(LessonId, TrialArm)]) {
        self.update_view(trials, node);
        let Member { view, totals, graded_runs } = &trials.members[node];
        let (me, roster, is_public) = (self.world.author(node), self.roster(node), self.options.bank.public);
        let is_urgent =
            |lesson: &LessonId| view.results.would_turn_bad(lesson, &me, &totals[lesson], &roster, is_public);
        if (results::is_graded_run_due(*graded_runs) || arms.iter().any(|(lesson, _)| is_urgent(lesson)))
            && let Some(claim) = view.results.unpublished(&me, totals, &roster, is_public).into_iter().next()
            && self.world.disk(node).allows(&self.bank, &me, &claim)
            && self.world.publish_later(node, self.bank, claim, None).is_some()
        {
            self.observer.sample(self.world.now_ms(), Sample::ResultsPublished);
        }
    }

    fn watch_ageing(&self, trials: &mut Trials<'_>) {
        trials.runs_since_change += 1;
        for (lesson, effect) in trials.curriculum.effects() {
            if effect.ages()
                && !trials.caught_after_runs.contains_key(&lesson)
                && self.evaluation(trials, OWNER, &lesson).finding.is_bad()
            {
                trials.caught_after_runs.insert(lesson, trials.runs_since_change);
            }
        }
    }

    /// What a node concludes about each lesson.
    pub(super) fn evaluations(&self, trials: &mut Trials<'_>, node: usize) -> Vec<Evaluation> {
        trials.curriculum.effects().iter().map(|(lesson, _)| self.evaluation(trials, node, lesson)).collect()
    }

    /// Reports what has become of each lesson on the owner's node.
    pub(super) fn sample_findings(&mut self, trials: &mut Trials<'_>) {
        if trials.setup.give != Giving::InTrials {
            return;
        }
        for (lesson, effect) in trials.curriculum.effects() {
            let is_stopped = self.evaluation(trials, OWNER, &lesson).is_stopped();
            let caught_after_runs = trials.caught_after_runs.get(&lesson).copied();
            self.observer.sample(self.world.now_ms(), Sample::Judged { effect, is_stopped, caught_after_runs });
        }
    }
}
