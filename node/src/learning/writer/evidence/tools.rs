//! Remembers what the latest runs' steps do not show: the tools that they were offered, and their internal hosts.

use std::collections::{BTreeMap, VecDeque};

use folklore_store::example::agent::may_be_same;
use parking_lot::Mutex;

use crate::{privacy::sanitize::OperatorText, recall::kind_of_work::has_name, scope::Host};

const MAX_RUNS: usize = 4_096;
const MAX_HIDDEN_HOSTS: usize = 16;
const MAX_BYTES: usize = 32 * 1024 * 1024;

/// The tools that one run was offered.
#[derive(Debug, Clone, Default)]
pub(crate) struct RunTools {
    /// By their names, as JSON.
    pub definitions: BTreeMap<String, String>,
    /// The work tags of the agent that began the run.
    pub first_work: Vec<String>,
    pub successor: Option<Successor>,
    /// The internal hosts that their calls have visited.
    pub hidden_hosts: Vec<Host>,
}

/// The latest agent that has taken a run over.
#[derive(Debug, Clone)]
pub(crate) struct Successor {
    pub work: Vec<String>,
    pub tool_names: Vec<String>,
}

impl RunTools {
    /// An agent that keeps all tools so far has only loaded further ones, unless it has another name.
    pub fn add(&mut self, operator: &OperatorText, work: &[String]) {
        let offered = operator.tool_definitions();
        if self.first_work.is_empty() {
            self.first_work = work.to_vec();
        }
        let latest = self.successor.as_ref().map_or(&self.first_work, |it| &it.work);
        let has_other_name = has_name(work) && !may_be_same(latest, work);
        if has_other_name || self.definitions.keys().any(|name| !offered.contains_key(name)) {
            let tool_names = offered.keys().cloned().collect();
            self.successor = (!work.is_empty()).then(|| Successor { work: work.to_vec(), tool_names });
        } else if let Some(successor) = &mut self.successor {
            successor.tool_names = offered.keys().cloned().collect();
        }
        self.definitions.extend(offered);
    }

    fn bytes(&self) -> usize {
        self.definitions.values().map(String::len).sum()
    }
}

#[derive(Default)]
pub(crate) struct OfferedTools(Mutex<Latest>);

#[derive(Default)]
struct Latest {
    /// By the runs' names, the latest first.
    runs: VecDeque<(String, RunTools)>,
    bytes: usize,
}

impl OfferedTools {
    pub fn note(&self, run: &str, operator: &OperatorText, work: &[String]) {
        self.update(run, |tools| tools.add(operator, work));
    }

    pub fn note_hidden_hosts(&self, run: &str, hosts: impl Iterator<Item = Host>) {
        self.update(run, |RunTools { hidden_hosts, .. }| {
            for host in hosts {
                if hidden_hosts.len() < MAX_HIDDEN_HOSTS && !hidden_hosts.contains(&host) {
                    hidden_hosts.push(host);
                }
            }
        });
    }

    fn update(&self, run: &str, change: impl FnOnce(&mut RunTools)) {
        let mut latest = self.0.lock();
        let position = latest.runs.iter().position(|(name, _)| name == run);
        let mut tools = position.and_then(|at| latest.runs.remove(at)).map(|(_, tools)| tools).unwrap_or_default();
        latest.bytes -= tools.bytes();
        change(&mut tools);
        latest.bytes += tools.bytes();
        latest.runs.push_front((run.to_owned(), tools));
        while latest.runs.len() > MAX_RUNS || latest.bytes > MAX_BYTES {
            let Some((_, oldest)) = latest.runs.pop_back() else { break };
            latest.bytes -= oldest.bytes();
        }
    }

    /// Empty for a run that began before the daemon did.
    pub fn of(&self, run: &str) -> RunTools {
        self.0.lock().runs.iter().find(|(name, _)| name == run).map(|(_, tools)| tools.clone()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(agents: &[&str]) -> RunTools {
        let offered = OfferedTools::default();
        for names in agents {
            let tools = Vec::from_iter(names.split(' ').map(|name| format!(r#"{{"name": "{name}"}}"#)));
            let operator = OperatorText::new("", tools.iter().map(String::as_str)).unwrap();
            offered.note("run", &operator, &["for-agent:clerk".to_owned()]);
        }
        offered.of("run")
    }

    #[test]
    fn loading_tools_is_no_handoff() {
        let loaded = after(&["search", "search refund"]);
        assert!(loaded.successor.is_none());
        assert_eq!(loaded.definitions["refund"], r#"{"name":"refund"}"#);

        let handed = after(&["transfer", "launch crane"]);
        assert_eq!(handed.successor.unwrap().tool_names, ["crane", "launch"]);
        assert_eq!(handed.definitions.len(), 3);
    }
}
