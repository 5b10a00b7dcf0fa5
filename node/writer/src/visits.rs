//! The hosts that the runs of a call have visited.

use folklore_model_jobs::Transcript;
use folklore_scope::Host;

use super::{case::is_masked, input::JobInput};

/// The hosts that are kept of one call's runs, those with the most runs first.
const MAX_HOSTS: usize = 48;

pub(crate) struct Visit {
    pub host: Host,
    /// The host's name. The prompt hides an internal one, which gets a label such as `internal-3-1` instead.
    pub label: String,
    /// The numbers of the runs that went there.
    pub runs: Vec<usize>,
}

pub(crate) struct Visits {
    pub hosts: Vec<Visit>,
    /// The number of all runs.
    pub runs: usize,
}

impl Visits {
    pub fn of(input: &JobInput) -> Self {
        let others = input.job.others.iter().map(|run| (run.place.number, &run.transcript, &run.hidden_hosts));
        let mut runs = Vec::from_iter(others);
        if input.has_run() {
            runs.push((input.job.place.number, &input.transcript, &input.source.hidden_hosts));
        }
        runs.sort_by_key(|(number, ..)| *number);
        let mut hosts: Vec<Visit> = Vec::new();
        for (number, transcript, hidden) in &runs {
            // A label names its first run, so that it means the same host in a prompt with fewer runs.
            let labelled = hidden.iter().zip(1..).map(|(host, nth)| (host.clone(), format!("internal-{number}-{nth}")));
            for (host, label) in visited(transcript).map(|host| (host.clone(), host.to_string())).chain(labelled) {
                match hosts.iter_mut().find(|visit| visit.host == host) {
                    Some(visit) if visit.runs.contains(number) => {}
                    Some(visit) => visit.runs.push(*number),
                    None => hosts.push(Visit { host, label, runs: vec![*number] }),
                }
            }
        }
        hosts.sort_by_key(|visit| std::cmp::Reverse(visit.runs.len()));
        hosts.truncate(MAX_HOSTS);
        Self { hosts, runs: runs.len() }
    }

    /// The host with this label, or the domain with this name if a visited host is below it.
    pub fn named(&self, name: &str) -> Option<Host> {
        let labelled = self.hosts.iter().find(|visit| visit.label == name).map(|visit| visit.host.clone());
        labelled.or_else(|| Host::parse(name).filter(|host| self.count(host) > 0))
    }

    /// The number of runs that went to a host or its subdomains.
    pub fn count(&self, host: &Host) -> usize {
        let within = self.hosts.iter().filter(|visit| visit.host.and_parents().contains(host));
        std::collections::BTreeSet::from_iter(within.flat_map(|visit| &visit.runs)).len()
    }
}

/// A run that begins on a page has visited it, although no call has led there.
fn visited(transcript: &Transcript) -> impl Iterator<Item = Host> {
    let of_steps = transcript.steps.iter().flat_map(|step| {
        let action = if step.is_call() { step.action.as_str() } else { "" };
        Host::visited_by(action, &step.observation)
    });
    // The run's hidden hosts have what redaction has masked.
    let is_named = |host: &Host| !host.must_be_hidden() && !is_masked(&host.to_string());
    Host::visited_by("", &transcript.task).into_iter().chain(of_steps).filter(is_named)
}
