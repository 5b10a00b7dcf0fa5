//! What a run's log has of its setup. That is no text of its system prompt or of its tools' definitions.

use folklore_recall::kind_of_work::has_name;
use folklore_scope::{Host, ToolFingerprints};
use folklore_store::example::agent::may_be_same;
use serde::{Deserialize, Serialize};

const MAX_HIDDEN_HOSTS: usize = 16;

/// The agents that have worked on a run, their tools, and the hosts that its steps do not show.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoggedSetup {
    /// The tools of the latest agent.
    pub offered: ToolFingerprints,
    /// The tools that only earlier agents had.
    earlier_tools: ToolFingerprints,
    /// The work tags of the latest agent.
    pub(crate) work: Vec<String>,
    /// The work tags of the agent that began the run.
    pub first_work: Vec<String>,
    /// The work tags of the latest agent that has taken the run over.
    pub successor: Option<Vec<String>>,
    /// The internal hosts that its calls have visited, as keyed hashes.
    pub hidden_hosts: Vec<Host>,
}

impl LoggedSetup {
    /// An agent that keeps all tools so far has only loaded further ones, unless it has another name.
    pub(crate) fn add_agent(&mut self, offered: &ToolFingerprints, work: &[String]) {
        if self.first_work.is_empty() {
            self.first_work = work.to_vec();
        }
        let latest = self.successor.as_ref().unwrap_or(&self.first_work);
        let has_other_name = has_name(work) && !may_be_same(latest, work);
        self.earlier_tools = self.all_tools().without(offered);
        if has_other_name || self.earlier_tools != ToolFingerprints::default() {
            self.successor = if work.is_empty() { None } else { Some(work.to_vec()) };
        }
        self.offered = offered.clone();
        self.work = work.to_vec();
    }

    pub(crate) fn add_hidden_host(&mut self, host: Host) {
        if self.hidden_hosts.len() < MAX_HIDDEN_HOSTS && !self.hidden_hosts.contains(&host) {
            self.hidden_hosts.push(host);
        }
    }

    /// The tools of all its agents.
    pub fn all_tools(&self) -> ToolFingerprints {
        let mut tools = self.offered.clone();
        tools.add_missing(self.earlier_tools.clone());
        tools
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(agents: &[&str]) -> LoggedSetup {
        let mut setup = LoggedSetup::default();
        for names in agents {
            let definitions = names.split(' ').map(|name| (name.to_owned(), "{}".to_owned())).collect();
            setup.add_agent(&ToolFingerprints::of(&definitions), &["for-agent:clerk".to_owned()]);
        }
        setup
    }

    #[test]
    fn loading_tools_is_no_handoff() {
        assert!(after(&["search", "search refund"]).successor.is_none());

        let handed = after(&["transfer", "launch crane"]);
        assert!(handed.successor.is_some());
        assert!(handed.offered.has_name("crane") && !handed.offered.has_name("transfer"));
        assert!(handed.all_tools().has_name("transfer"));
    }
}
