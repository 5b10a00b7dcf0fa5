//! The row of `doctor` about precedents: how many cases a fleet's site has, and which agents get none.

use std::collections::BTreeSet;

use folklore_api::Check;
use folklore_formats::brief;
use folklore_precedents::{CaseAgent, SetAside};
use folklore_privacy::redacted;
use folklore_recall::wording::bank_argument;
use folklore_workspace::project;

use super::History;

const NAME: &str = "precedents";
const NAMED_PROJECTS: usize = 5;
const SUGGESTION: &str = "off. To keep each graded run's task and short answers, and tell agents how similar cases \
    were decided: add the lines '[precedents]' and 'enabled = true' to folklore.toml, then run 'folklore down' and \
    'folklore up --detach'";
const LIMITED: &str =
    "the retention limit on runs also applies to cases: 'folklore runs retention --keep-cases' keeps them a year";
const APPROVAL: &str = "approval is on, but precedents still change with each grade";
const NO_IMPORTS: &str = "imports make no cases while induction.window is 1";

impl History {
    /// Never fails. `None` if the site is in no fleet, or its operator has turned precedents off.
    pub fn check_precedents(&self, is_limited: bool) -> Option<Check> {
        let library = self.finder.ingest.library();
        let precedents = &library.precedents;
        let mut banks = self.banks.all();
        banks.retain(|bank| library.is_fleet_bank(&bank.id));
        let with_examples = banks.iter().filter(|bank| library.has_examples(&bank.id));
        let with_examples = BTreeSet::from_iter(with_examples.map(bank_argument));
        let mut parts = Vec::new();
        match precedents.settings.enabled {
            None if banks.iter().any(|bank| !library.has_examples(&bank.id)) => parts.push(SUGGESTION.to_owned()),
            Some(true) if !banks.is_empty() => {
                let count = precedents.select(|_| true).len();
                parts.push(if count == 1 { "1 case".to_owned() } else { format!("{count} cases") });
                let pooled = precedents.counted(&SetAside::default(), |_| true).len().saturating_sub(count);
                if pooled > 0 {
                    parts.push(format!("{pooled} more from other sites"));
                }
                parts.extend(self.agents_without_precedents());
                for bank in with_examples {
                    parts.push(format!("bank {bank} has examples on, and gives those in their place"));
                }
                if banks
                    .iter()
                    .any(|bank| library.decisions(bank).is_ok_and(|it| it.changes.approval.baseline().is_some()))
                {
                    parts.push(APPROVAL.to_owned());
                }
                if !self.lesson_writer.has_wide_window() {
                    parts.push(NO_IMPORTS.to_owned());
                }
            }
            _ => return None,
        }
        if is_limited {
            parts.push(LIMITED.to_owned());
        }
        Some(Check::new(NAME, true, parts.join("; ")))
    }

    fn agents_without_precedents(&self) -> Vec<String> {
        let precedents = &self.finder.ingest.library().precedents;
        let mut parts = Vec::new();
        if let Some(projects) = projects_of(&precedents.prose_writers()) {
            parts.push(format!("none for an agent in {projects} that writes prose (precedents.prose allows them)"));
        }
        if let Some(projects) = projects_of(precedents.stopped().iter().map(|(agent, _)| agent)) {
            parts.push(format!("disabled in {projects} where they predict no better than the commonest answer"));
        }
        parts
    }
}

/// Users paste the output of `doctor` into bug reports, and a caller's header names the project.
fn projects_of<'a>(agents: impl IntoIterator<Item = &'a CaseAgent>) -> Option<String> {
    let name = |agent: &CaseAgent| match project::main_name(agent.project.as_slice()) {
        name if name.is_empty() => "(none)".to_owned(),
        name => brief(&redacted(&name)),
    };
    let all = BTreeSet::from_iter(agents.into_iter().map(name));
    let named = Vec::from_iter(all.iter().take(NAMED_PROJECTS).map(String::as_str)).join(", ");
    match all.len() {
        0 => None,
        1 => Some(format!("project {named}")),
        2..=NAMED_PROJECTS => Some(format!("projects {named}")),
        count => Some(format!("projects {named} and {} more", count - NAMED_PROJECTS)),
    }
}
