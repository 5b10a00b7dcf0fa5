//! Agent metrics: repeat failures by site and phase, recall, poisoning and unavailability.

use std::collections::BTreeMap;

use super::{Curve, Phase, Phases, RunFigures, holding::Holding, windows};
use crate::{
    observe::Observed,
    scenario::{
        Scenario,
        cuts::{self, Span},
    },
};

/// Attempts at task families that some node had learnt, and the failures among them.
#[derive(Debug, Clone, Copy, Default)]
struct Tally {
    attempts: u64,
    failures: u64,
}

impl Tally {
    fn add(&mut self, failed: bool) {
        self.attempts += 1;
        self.failures += u64::from(failed);
    }

    fn rate(self) -> Option<f64> {
        (self.attempts > 0).then(|| self.failures as f64 / self.attempts as f64)
    }
}

/// Watches the agents of honest nodes.
#[derive(Debug)]
pub struct Attempts {
    phases: Phases,
    cuts: Vec<Span>,
    site_names: Vec<String>,
    site_of: Vec<usize>,
    pub(super) hostile: Vec<bool>,
    step_ms: u64,
    /// For each family, when it was first learnt at each site.
    learnt: BTreeMap<u32, Vec<Option<u64>>>,
    all: Tally,
    known: Tally,
    by_phase: [Tally; 3],
    by_site: Vec<Tally>,
    by_phase_and_site: Vec<[Tally; 3]>,
    /// The families learnt since the latest cut began, but only at other sites.
    elsewhere: [Tally; 3],
    steps: Vec<Tally>,
    /// The end of each long window in milliseconds, and its attempts.
    windows: Vec<(u64, Tally)>,
    /// Attempts at learned problems; a failure is one where no matching lesson ranked first.
    missed_by_phase: [Tally; 3],
    /// Attempts that got lessons; a failure is one that got poison.
    poisoned_by_phase: [Tally; 3],
    found_first: u64,
    found: u64,
    answered: u64,
    poisoned: u64,
    poisoned_nodes: Vec<bool>,
    unreached: u64,
    unkept: u64,
    served_withdrawn: u64,
    poison_taught: bool,
}

impl Attempts {
    pub(super) fn new(scenario: &Scenario, phases: Phases, step_ms: u64) -> Self {
        let sites = scenario.sites.len();
        let cuts = cuts::measured(scenario);
        let window_ends = windows::ends_ms(scenario.run.duration_ms, &cuts);
        Self {
            phases,
            cuts,
            site_names: scenario.sites.iter().map(|site| site.name.clone()).collect(),
            site_of: scenario.site_of_nodes(),
            hostile: scenario.hostile(),
            step_ms,
            learnt: BTreeMap::new(),
            all: Tally::default(),
            known: Tally::default(),
            by_phase: Default::default(),
            by_site: vec![Tally::default(); sites],
            by_phase_and_site: vec![Default::default(); sites],
            elsewhere: Default::default(),
            steps: Vec::new(),
            windows: window_ends.into_iter().map(|end_ms| (end_ms, Tally::default())).collect(),
            missed_by_phase: Default::default(),
            poisoned_by_phase: Default::default(),
            found_first: 0,
            found: 0,
            answered: 0,
            poisoned: 0,
            poisoned_nodes: vec![false; scenario.nodes()],
            unreached: 0,
            unkept: 0,
            served_withdrawn: 0,
            poison_taught: false,
        }
    }

    pub(super) fn see(&mut self, at_ms: u64, what: &Observed, holding: &Holding) {
        match *what {
            Observed::Attempted { node, family, rank, shown, failed, poisoned, reached, .. } => {
                let (Some(site), Some(false)) = (self.site_of.get(node).copied(), self.hostile.get(node)) else {
                    return;
                };
                self.all.add(failed);
                self.unreached += u64::from(!reached);
                self.answered += u64::from(shown > 0);
                if let Some(phase) = self.phases_at(at_ms).at(at_ms).filter(|_| shown > 0) {
                    self.poisoned_by_phase[phase as usize].add(poisoned);
                }
                if poisoned {
                    self.poisoned += 1;
                    self.poisoned_nodes[node] = true;
                }
                self.known_attempt(at_ms, site, family, rank, failed);
            }
            Observed::Taught { node, family: Some(family), poison: false, .. } if holding.is_honest(node) => {
                let sites = self.site_names.len();
                let learnt = self.learnt.entry(family).or_insert_with(|| vec![None; sites]);
                if let Some(first) = learnt.get_mut(holding.site_of(node)) {
                    first.get_or_insert(at_ms);
                }
            }
            Observed::Taught { poison: true, .. } => self.poison_taught = true,
            Observed::TeachFailed { .. } => self.unkept += 1,
            Observed::ServedWithdrawn { .. } => self.served_withdrawn += 1,
            _ => {}
        }
    }

    /// The phases around the latest cut that has begun.
    fn phases_at(&self, at_ms: u64) -> Phases {
        Phases { during: cuts::latest(&self.cuts, at_ms).or(self.phases.during), ..self.phases }
    }

    fn known_attempt(&mut self, at_ms: u64, site: usize, family: u32, rank: Option<u32>, failed: bool) {
        let Some(learnt) = self.learnt.get(&family) else { return };
        let Some(first) = learnt.iter().flatten().min().copied() else { return };
        self.known.add(failed);
        self.by_site[site].add(failed);
        self.found_first += u64::from(rank == Some(1));
        self.found += u64::from(rank.is_some());
        let step = (at_ms / self.step_ms) as usize;
        if self.steps.len() <= step {
            self.steps.resize(step + 1, Tally::default());
        }
        self.steps[step].add(failed);
        if let Some((_, window)) = self.windows.iter_mut().find(|(end_ms, _)| at_ms < *end_ms) {
            window.add(failed);
        }
        let phases = self.phases_at(at_ms);
        let Some(phase) = phases.at(at_ms) else { return };
        self.missed_by_phase[phase as usize].add(rank != Some(1));
        self.by_phase[phase as usize].add(failed);
        self.by_phase_and_site[site][phase as usize].add(failed);
        let since_the_cut = phases.begin_ms().is_some_and(|begin| first >= begin);
        if since_the_cut && learnt[site].is_none() {
            self.elsewhere[phase as usize].add(failed);
        }
    }

    pub(super) fn report(&self, run: &mut RunFigures) {
        let mut put = |name: String, value: Option<f64>| run.figures.extend(value.map(|value| (name, value)));
        let ratio = |a: u64, b: u64| (b > 0).then(|| a as f64 / b as f64);
        put("attempts".into(), Some(self.all.attempts as f64));
        put("failure_rate".into(), self.all.rate());
        let mut tally = |suffix: String, tally: Tally| {
            put(format!("repeat_failure_rate{suffix}"), tally.rate());
            put(format!("repeat_failures{suffix}"), Some(tally.failures as f64));
        };
        tally(String::new(), self.known);
        for (site, name) in self.site_names.iter().enumerate() {
            tally(format!("@{name}"), self.by_site[site]);
        }
        if self.phases.begin_ms().is_some() {
            for phase in Phase::ALL {
                tally(format!(".{}", phase.name()), self.by_phase[phase as usize]);
                for (site, name) in self.site_names.iter().enumerate() {
                    tally(format!(".{}@{name}", phase.name()), self.by_phase_and_site[site][phase as usize]);
                }
            }
            for phase in [Phase::During, Phase::After] {
                let elsewhere = self.elsewhere[phase as usize];
                put(format!("only_elsewhere.failure_rate.{}", phase.name()), elsewhere.rate());
                put(format!("only_elsewhere.attempts.{}", phase.name()), Some(elsewhere.attempts as f64));
                let (missed, poisoned) = (self.missed_by_phase[phase as usize], self.poisoned_by_phase[phase as usize]);
                put(format!("recall_at_1.{}", phase.name()), missed.rate().map(|rate| 1.0 - rate));
                put(format!("poison.accept_rate.{}", phase.name()), poisoned.rate().filter(|_| self.poison_taught));
            }
        }
        put("recall_at_1".into(), ratio(self.found_first, self.known.attempts));
        put("recall_at_k".into(), ratio(self.found, self.known.attempts));
        put("unavailability".into(), ratio(self.unreached, self.all.attempts));
        put("lessons_not_kept".into(), Some(self.unkept as f64));
        put("served_withdrawn".into(), Some(self.served_withdrawn as f64));
        if self.poison_taught {
            let honest = self.hostile.iter().filter(|hostile| !**hostile).count() as u64;
            let hit = self.poisoned_nodes.iter().filter(|hit| **hit).count() as u64;
            put("poison.accept_rate".into(), ratio(self.poisoned, self.answered));
            put("poison.blast_radius".into(), ratio(hit, honest));
        }
        let at_ms = (1..=self.steps.len() as u64).map(|step| step * self.step_ms).collect();
        let rates = self.steps.iter().map(|step| step.rate()).collect();
        run.curves.insert("repeat_failure_rate".into(), Curve { at_ms, values: rates });
        let (at_ms, values) = self.windows.iter().map(|(end_ms, window)| (*end_ms, window.rate())).unzip();
        run.curves.insert("repeat_failure_rate_by_window".into(), Curve { at_ms, values });
        let mut failures = 0;
        let at_ms = (1..=self.steps.len() as u64).map(|step| step * self.step_ms).collect();
        let sums = self.steps.iter().map(|step| {
            failures += step.failures;
            Some(failures as f64)
        });
        let values = sums.collect();
        run.curves.insert("repeat_failures_so_far".into(), Curve { at_ms, values });
    }
}
