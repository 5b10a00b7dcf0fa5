//! Says whether an import's cases serve as precedents, or why not.

use std::collections::BTreeSet;

use folklore_precedents::{CaseAgent, CaseId, Reader};
use folklore_protocol::BankId;
use folklore_recall::Library;
use folklore_writer::ImportedCase;

const OFF: &str = "precedents are off at this site, so agents are not told how these cases were decided: turn them on \
                   as 'folklore doctor' says, and import the same again";
const PROSE: &str = "the cases are no precedents, because their agent writes prose: see the setting precedents.prose";
const NO_LABELS: &str = "the cases are no precedents, because none has a right answer that is short enough for a label";
const UNLISTED: &str = "; an answer counts as a label only if the agent's system prompt or schema lists it, or if it \
                        recurs across unlike tasks (--system names the prompt)";
const STOPPED: &str = "; agents get none for now where they predict no better than the commonest answer";

/// The cases that an import has offered for precedents.
#[derive(Default)]
pub(super) struct Offered {
    ids: BTreeSet<CaseId>,
    agents: BTreeSet<CaseAgent>,
    has_system_prompt: bool,
    /// Some runs would have been cases if the site kept any.
    pub has_other_runs: bool,
}

impl Offered {
    pub fn note(&mut self, cases: &[ImportedCase]) {
        for ImportedCase { case, system_prompt, .. } in cases {
            self.ids.insert(case.input.source.id().into());
            self.agents.insert(case.input.source.precedents_agent());
            self.has_system_prompt |= system_prompt.is_some();
        }
    }

    /// `None` if there were no cases, or if the bank is not meant to give precedents.
    pub fn remark(&self, library: &Library, bank: &BankId, dry_run: bool) -> Option<String> {
        if (self.ids.is_empty() && !self.has_other_runs) || !library.is_fleet_bank(bank) || library.has_examples(bank) {
            return None;
        }
        let precedents = &library.precedents;
        if !library.keeps_cases(bank) {
            return precedents.settings.enabled.is_none().then(|| OFF.to_owned());
        }
        if dry_run {
            return None;
        }
        if !self.agents.iter().any(|agent| precedents.serves(agent)) {
            return Some(PROSE.to_owned());
        }
        let mut remark = match precedents.select(|case| self.ids.contains(&case.indexed.id)).len() {
            0 => return Some(NO_LABELS.to_owned()),
            1 => "1 case now serves as a precedent".to_owned(),
            count => format!("{count} cases now serve as precedents"),
        };
        if self.agents.iter().any(|agent| precedents.is_stopped_for(Reader::like(agent))) {
            remark += STOPPED;
        } else if !self.has_system_prompt {
            remark += UNLISTED;
        }
        Some(remark)
    }
}
