//! Remembers the hosts that each agent's latest runs have visited. Nothing is stored.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use folklore_scope::Host;
use folklore_store::memo::Memo;
use parking_lot::Mutex;

const MAX_AGENTS: usize = 1_024;
/// The runs of an agent that are counted, and the forms of hosts that are kept of each.
const COUNTED_RUNS: usize = 32;
const MAX_HOSTS_OF_RUN: usize = 64;
/// Fewer runs do not show which hosts an agent usually visits.
const MIN_COUNTED_RUNS: usize = 4;

/// The hosts of an agent's runs by the runs' ids, the latest last.
type Visits = VecDeque<(String, BTreeSet<Host>)>;

pub struct RunPlaces {
    visits: Memo<String, Arc<Mutex<Visits>>>,
}

impl Default for RunPlaces {
    fn default() -> Self {
        Self { visits: Memo::new(MAX_AGENTS) }
    }
}

impl RunPlaces {
    /// Notes a call of a run, and the hosts that it has visited.
    pub fn note_call(&self, agent: String, run: &str, hosts: &[Host]) {
        let visits = self.visits.get_or_compute(agent, Arc::default);
        let mut visits = visits.lock();
        let at = visits.iter().rposition(|(id, _)| id == run).unwrap_or_else(|| {
            if visits.len() == COUNTED_RUNS {
                visits.pop_front();
            }
            visits.push_back((run.to_owned(), BTreeSet::new()));
            visits.len() - 1
        });
        let (_, visited) = &mut visits[at];
        let room = MAX_HOSTS_OF_RUN.saturating_sub(visited.len());
        visited.extend(hosts.iter().take(room).cloned());
    }

    /// The hosts that most of an agent's runs visit. `None` if too few runs were counted.
    pub fn usual_hosts(&self, agent: String) -> Option<Vec<Host>> {
        let visits = self.visits.get_or_compute(agent, Arc::default);
        let visits = visits.lock();
        if visits.len() < MIN_COUNTED_RUNS {
            return None;
        }
        let mut counts = BTreeMap::<&Host, usize>::new();
        for host in visits.iter().flat_map(|(_, hosts)| hosts) {
            *counts.entry(host).or_default() += 1;
        }
        counts.retain(|_, count| is_usual(*count, visits.len()));
        Some(counts.into_keys().cloned().collect())
    }
}

/// Whether a host is usual if `visits` of `runs` went there. An agent that divides its work between two hosts has none.
pub fn is_usual(visits: usize, runs: usize) -> bool {
    visits > 0 && 4 * visits >= 3 * runs
}
