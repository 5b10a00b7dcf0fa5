//! Tells `review` and `doctor` which rules are still missing after the loss of one of their runs.

use std::collections::BTreeSet;

use folklore_protocol::AuthorId;

use super::Admin;
use crate::{
    api::{self, ApiResult, Check},
    banks::names::SiteNames,
    memory::lost_rules::Losses,
    recall::rules::RULE_TAG,
};

impl Admin {
    /// Leaves out the banks that miss none.
    pub(super) fn lost_rules(&self) -> ApiResult<Vec<api::LostRules>> {
        let lesson_writer = &self.jobs.lesson_writer;
        // Other nodes need not read all their records for this.
        let may_have_had_rules = self.banks.catalogue.has_tagged(&[RULE_TAG])
            || lesson_writer.intake.has_evidence()
            || !self.banks.store.forgotten().is_empty();
        if !may_have_had_rules {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for losses in Losses::of_all_banks(&self.review, &self.ingest)? {
            // A rule moves from the jobs to the proposals, so they are read in that order.
            let sites = self.relearning_sites(&losses)?;
            let mut proposed = Vec::new();
            for proposal in self.jobs.teacher.fallbacks().proposals(&losses.bank.id) {
                if losses.is_brought_back_by(&proposal)? {
                    proposed.push(proposal.id.to_string());
                }
            }
            if !sites.is_empty() || !proposed.is_empty() {
                found.push(api::LostRules { bank: (&losses.bank).into(), sites, proposed });
            }
        }
        Ok(found)
    }

    fn relearning_sites(&self, losses: &Losses<'_>) -> ApiResult<Vec<api::RelearningSite>> {
        let lesson_writer = &self.jobs.lesson_writer;
        let mut counts = losses.unacknowledged()?;
        let published = self.review.lineage.read(&self.banks)?.relearning().in_bank(&losses.bank.id);
        for (site, rules) in published {
            let count = counts.entry(site).or_default();
            *count = rules.max(*count);
        }
        // A rule is queued before it counts as relearned, so one of two readings has it.
        let unqueued = losses.pending_here(lesson_writer, &BTreeSet::new())?;
        let pending = losses.pending_here(lesson_writer, &lesson_writer.rules_being_relearned())?;
        counts.insert(self.banks.me, unqueued.max(pending));
        let roster = self.banks.roster(&losses.bank);
        let is_writer = |key: &AuthorId| {
            let role = roster.role(key);
            role.current_key == *key && !role.left && roster.may_write(key)
        };
        counts.retain(|key, rules| *rules > 0 && is_writer(key));
        let names = SiteNames::new(&self.banks, &losses.bank);
        Ok(counts.into_iter().map(|(key, rules)| api::RelearningSite { site: names.of(&key), rules }).collect())
    }

    /// It passes while only other sites have work left, because their own check fails.
    pub(super) fn check_lost_rules(&self) -> ApiResult<Vec<Check>> {
        let check = |lost: &api::LostRules| {
            let is_ok = lost.proposed.is_empty() && lost.sites.iter().all(|it| !it.site.own);
            Check::new("lost rules", is_ok, format!("{}: {}", lost.heading(), lost.reasons().join("; ")))
        };
        Ok(self.lost_rules()?.iter().map(check).collect())
    }
}
