//! Arms and baselines as the columns of one table.

use std::collections::BTreeMap;

use crate::{
    measure::{
        stats::Interval,
        summary::{Band, RunRow},
    },
    results::{Results, StudyResults},
    scenario::{Arm, Options, Scenario},
};

/// The options with which `results` were made.
pub(super) fn options(results: &Results) -> Options {
    Scenario::parse(&results.scenario, &results.file).map(|scenario| scenario.options).unwrap_or_default()
}

#[derive(Clone, Copy)]
pub(super) struct Column<'a> {
    pub name: &'a str,
    pub arm: Arm,
    results: &'a Results,
}

impl<'a> Column<'a> {
    /// Every arm, each followed by its baselines. No memory comes first.
    pub fn all(study: &'a StudyResults) -> Vec<Self> {
        let results = &study.results;
        let mut columns: Vec<_> = results.arms.iter().map(|&arm| Self { name: arm.name(), arm, results }).collect();
        for (name, results) in &study.baselines {
            columns.extend(Self::of_baseline(name, results));
        }
        columns.sort_by_key(|column| (column.name != "none", column.arm));
        columns
    }

    pub fn of_baseline(name: &'a str, results: &'a Results) -> Vec<Self> {
        results.arms.iter().map(|&arm| Self { name, arm, results }).collect()
    }

    pub fn rows(&self) -> impl Iterator<Item = &'a RunRow> {
        self.results.rows.iter().filter(|row| row.arm == self.arm)
    }

    pub fn curves(&self) -> impl Iterator<Item = (&'a String, &'a Band)> {
        self.results.bands.get(&self.arm).into_iter().flatten()
    }

    pub fn mean(&self, figure: &str) -> Option<&'a Interval> {
        self.results.mean(self.arm, figure)
    }

    pub fn means(&self) -> impl Iterator<Item = (&'a String, &'a Interval)> {
        self.results.means.get(&self.arm).into_iter().flatten()
    }

    pub fn curve(&self, name: &str) -> Option<&'a Band> {
        self.results.bands.get(&self.arm)?.get(name)
    }

    /// What it stands for, in plain words.
    pub fn label(&self) -> &'static str {
        let options = options(self.results);
        match (self.arm, options.mailbox.map(|mailbox| mailbox.enabled)) {
            (Arm::Isolated, _) if self.name == "none" => "no memory",
            (Arm::Isolated, _) if self.name == "file" => "a file of all lessons",
            (Arm::Isolated, _) => "no sharing",
            (Arm::Central, _) if options.central_cache => "a central server with caches",
            (Arm::Central, _) => "a central server",
            (Arm::Oracle, _) => "instant sharing",
            (Arm::Real, _) => "real daemons",
            (Arm::Folklore, _) if self.name == "clean" => "Folklore without poisoners",
            (Arm::Folklore, Some(false)) => "direct links alone",
            (Arm::Folklore, _) if !options.bank.defences => "Folklore without defences",
            (Arm::Folklore, Some(true)) => "Folklore and its mailbox",
            (Arm::Folklore, None) => "Folklore",
        }
    }

    /// Its label without an article, for a legend.
    pub fn short_label(&self) -> &'static str {
        let label = self.label();
        label.strip_prefix("a ").unwrap_or(label)
    }

    /// The CSS class of its colour. A baseline that is not built in takes its arm's.
    pub fn class(&self) -> &'a str {
        if ["cached", "direct", "undefended", "clean", "none"].contains(&self.name) {
            self.name
        } else {
            self.arm.name()
        }
    }

    /// Both columns' values for each seed that has the figure in both.
    pub fn pairs(&self, other: &Self, figure: &str) -> Vec<(f64, f64)> {
        let theirs: BTreeMap<_, _> = other.by_seed(figure).collect();
        self.by_seed(figure).filter_map(|(seed, value)| Some((value, *theirs.get(&seed)?))).collect()
    }

    fn by_seed(&self, figure: &str) -> impl Iterator<Item = (u64, f64)> {
        self.rows().filter_map(move |row| Some((row.seed, *row.figures.get(figure)?)))
    }
}
