//! Remembers which hosts the runs outside production call. Nothing is stored.
//!
//! Production's routines have production's addresses in their code, which no agent reads. Another environment gets such a
//! routine only if it calls those hosts anyway. A host that a task or a prompt merely names proves nothing, because
//! staging often replays production's tasks.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use folklore_scope::Host;
use folklore_store::memo::Memo;
use parking_lot::Mutex;

const MAX_ENVIRONMENTS: usize = 256;
/// The latest runs of an environment that are remembered, and the hosts of each.
const MAX_RUNS: usize = 512;
const MAX_HOSTS_OF_RUN: usize = 64;

struct RunHosts {
    agent: String,
    run: String,
    hosts: BTreeSet<Host>,
}

/// By environment, the runs that have called a host, the latest last.
pub struct EnvironmentHosts(Memo<String, Arc<Mutex<VecDeque<RunHosts>>>>);

impl Default for EnvironmentHosts {
    fn default() -> Self {
        Self(Memo::new(MAX_ENVIRONMENTS))
    }
}

impl EnvironmentHosts {
    /// Notes the exact hosts of a call. A visit to `test.shop.example` is none to `shop.example`.
    pub fn note_call(&self, environment: &str, agent: &str, run: &str, hosts: &[Host]) {
        if hosts.is_empty() {
            return;
        }
        let runs = self.runs_in(environment);
        let mut runs = runs.lock();
        let position = runs.iter().rposition(|it| it.run == run && it.agent == agent).unwrap_or_else(|| {
            if runs.len() == MAX_RUNS {
                runs.pop_front();
            }
            runs.push_back(RunHosts { agent: agent.to_owned(), run: run.to_owned(), hosts: BTreeSet::new() });
            runs.len() - 1
        });
        let known = &mut runs[position].hosts;
        let room = MAX_HOSTS_OF_RUN.saturating_sub(known.len());
        known.extend(hosts.iter().take(room).cloned());
    }

    /// The hosts that a run has called, and those that most runs of its agent have. So one run that strays to
    /// production's host does not send the others there.
    pub fn of_run(&self, environment: &str, agent: &str, run: Option<&str>) -> BTreeSet<Host> {
        let runs = self.runs_in(environment);
        let runs = runs.lock();
        let of_agent = Vec::from_iter(runs.iter().filter(|it| it.agent == agent));
        let mut counts = BTreeMap::<&Host, usize>::new();
        for host in of_agent.iter().flat_map(|it| &it.hosts) {
            *counts.entry(host).or_default() += 1;
        }
        counts.retain(|_, count| 2 * *count > of_agent.len());
        let own = of_agent.iter().filter(|it| Some(it.run.as_str()) == run).flat_map(|it| &it.hosts);
        counts.into_keys().chain(own).cloned().collect()
    }

    /// The hosts that any of an environment's latest runs has called.
    pub fn of_environment(&self, environment: &str) -> BTreeSet<Host> {
        self.runs_in(environment).lock().iter().flat_map(|it| &it.hosts).cloned().collect()
    }

    fn runs_in(&self, environment: &str) -> Arc<Mutex<VecDeque<RunHosts>>> {
        self.0.get_or_compute(environment.to_owned(), Arc::default)
    }
}
