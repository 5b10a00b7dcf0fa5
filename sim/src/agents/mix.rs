//! How often the agents of a site draw each problem family.

use std::collections::BTreeMap;

use crate::{agents::families::Families, scenario::Workload};

/// An error lists at most this many domains.
const MAX_LISTED: usize = 20;

/// A probability distribution over families.
pub(super) struct Mix {
    /// Each family with the sum of the weights up to and including its own. The last sum is 1.
    cumulative: Vec<(usize, f64)>,
}

impl Mix {
    /// Within each of the `shares`, and within the rest, families follow Zipf's law in the given `order`.
    pub fn new(shares: &BTreeMap<String, u32>, order: &[usize], families: &Families, workload: &Workload) -> Self {
        let mut cumulative = Vec::new();
        let mut total = 0.0;
        for (share_ppm, mut group) in groups(shares, order, families) {
            group.truncate(workload.families.unwrap_or(group.len()));
            let weights = (1..=group.len()).map(|rank| (rank as f64).powf(-workload.zipf));
            let scale = f64::from(share_ppm) / weights.clone().sum::<f64>();
            for (family, weight) in group.into_iter().zip(weights) {
                total += scale * weight;
                cumulative.push((family, total));
            }
        }
        cumulative.iter_mut().for_each(|(_, sum)| *sum /= total);
        Self { cumulative }
    }

    /// The family for a uniform draw from (0, 1].
    pub fn family(&self, drawn: f64) -> usize {
        let place = self.cumulative.partition_point(|(_, sum)| *sum < drawn);
        self.cumulative.get(place).map_or(0, |(family, _)| *family)
    }
}

/// The families of each share and of the rest, without the groups that are never drawn.
fn groups(shares: &BTreeMap<String, u32>, order: &[usize], families: &Families) -> Vec<(u32, Vec<usize>)> {
    let named = |name: &str| order.iter().copied().filter(|it| is_named(families, *it, name)).collect();
    let mut groups: Vec<(u32, Vec<usize>)> = shares.iter().map(|(name, ppm)| (*ppm, named(name))).collect();
    let rest = order.iter().copied().filter(|it| !shares.keys().any(|name| is_named(families, *it, name)));
    groups.push((shares.values().copied().fold(1_000_000, u32::saturating_sub), rest.collect()));
    groups.retain(|(share_ppm, group)| *share_ppm > 0 && !group.is_empty());
    groups
}

fn is_named(families: &Families, family: usize, name: &str) -> bool {
    families.get(family).is_some_and(|family| family.name == name || family.domain == name)
}

/// Says why tasks cannot be drawn in these shares.
pub(super) fn check(shares: &BTreeMap<String, u32>, families: &Families) -> Result<(), String> {
    let all: Vec<usize> = (0..families.len()).collect();
    if let Some(name) = shares.keys().find(|name| !all.iter().any(|it| is_named(families, *it, name))) {
        let mut domains: Vec<&str> = all.iter().filter_map(|it| Some(families.get(*it)?.domain.as_str())).collect();
        domains.sort_unstable();
        domains.dedup();
        domains.truncate(MAX_LISTED);
        return Err(format!("no domain or family is named `{name}`; the domains include {}", domains.join(", ")));
    }
    if groups(shares, &all, families).is_empty() {
        return Err("every task has a share of 0; raise one".into());
    }
    Ok(())
}
