//! Says when a model must compare an agent's mistakes, because sites have named them without seeing each other's.
//!
//! Whoever has shown a model all of an agent's mistakes publishes the hash of that set. The writer does so with each new
//! name, so a connected fleet needs no further call. After a heal, no hash fits the union. One site then asks, and its
//! hash stops all others.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_pacing::activity;
use folklore_protocol::BankId;
use folklore_recall::{Entry, MistakeId, SetDigest};

use super::{Ledger, MistakeAgent, Mistakes};

/// The mistakes of one agent that no model has seen side by side.
#[derive(Debug, Clone)]
pub struct OpenComparison {
    pub bank: BankId,
    pub digest: SetDigest,
    /// The latest first.
    pub names: Vec<(MistakeId, String)>,
    /// How many other sites ask before this one.
    pub turn: u32,
}

impl Ledger {
    /// It includes the names whose runs are erased, so that an erasure causes no call.
    fn digest_of(&self, agent: &MistakeAgent) -> SetDigest {
        let own = self.namings.iter().filter(|(_, naming)| agent.may_be(&MistakeAgent::of(naming)));
        SetDigest::of(&own.map(|(id, _)| *id).collect())
    }
}

impl Mistakes {
    /// Only the sites that have seen an agent's mistakes take turns, because those have a model.
    pub fn open_comparisons(&self, bank: &BankId) -> ApiResult<Vec<OpenComparison>> {
        let ledger = self.ledger(bank)?;
        let mut agents: Vec<&MistakeAgent> = Vec::new();
        for mistake in &ledger.mistakes {
            if !agents.contains(&&mistake.agent) {
                agents.push(&mistake.agent);
            }
        }
        let mut open: Vec<OpenComparison> = Vec::new();
        for agent in agents {
            let digest = ledger.digest_of(agent);
            let mut mistakes = Vec::from_iter(ledger.of_agent(agent));
            let sites = BTreeSet::from_iter(mistakes.iter().flat_map(|it| it.sightings.keys().copied()));
            let is_known = ledger.compared.contains(&digest) || open.iter().any(|it| it.digest == digest);
            if is_known || mistakes.len() < 2 || sites.len() < 2 || !sites.contains(&self.me) {
                continue;
            }
            mistakes.sort_by_cached_key(|it| std::cmp::Reverse(it.total().first_ms));
            let names = mistakes.iter().map(|it| (it.id, it.name())).collect();
            open.push(OpenComparison { bank: *bank, digest, names, turn: sites.range(..self.me).count() as u32 });
        }
        Ok(open)
    }

    /// Durably notes that nobody need ask about a set again.
    pub fn close_comparison(&self, bank: &BankId, digest: SetDigest) -> ApiResult<()> {
        self.journal.lock().add_fact(self.ledger_bank(bank), Entry::Compared(digest))?;
        activity::note();
        Ok(())
    }

    /// Notes that the writer was shown these mistakes, or has named them, in one call. It has no effect if another of the
    /// agent's has arrived meanwhile.
    pub fn note_compared(&self, bank: &BankId, agent: &MistakeAgent, seen: &BTreeSet<MistakeId>) -> ApiResult<()> {
        let ledger = self.ledger(bank)?;
        let digest = ledger.digest_of(agent);
        let has_seen_all = ledger.of_agent(agent).all(|it| !it.ids.is_disjoint(seen));
        if has_seen_all && ledger.of_agent(agent).count() > 1 && !ledger.compared.contains(&digest) {
            self.close_comparison(bank, digest)?;
        }
        Ok(())
    }
}
