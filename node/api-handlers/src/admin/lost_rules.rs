//! Tells `review` and `doctor` which rules are still missing after the loss of one of their runs.

use folklore_api::{self as api, ApiResult, Check};
use folklore_banks::SiteNames;
use folklore_protocol::AuthorId;

use super::Admin;
use crate::relearning::Relearning;

impl Admin {
    /// Leaves out the banks that miss none.
    pub(super) fn lost_rules(&self) -> ApiResult<Vec<api::LostRules>> {
        let mut found = Vec::new();
        for relearning in Relearning::of_all_banks(&self.review, &self.ingest, &self.jobs.lesson_writer) {
            // A rule moves from the jobs to the proposals, so they are read in that order.
            let sites = self.relearning_sites(&relearning)?;
            let mut proposed = Vec::new();
            for proposal in self.jobs.teacher.fallbacks().proposals(&relearning.bank.id) {
                if !proposal.is_removal && relearning.is_brought_back_by(&proposal.id)? {
                    proposed.push(proposal.id.to_string());
                }
            }
            if !sites.is_empty() || !proposed.is_empty() {
                found.push(api::LostRules { bank: (&relearning.bank).into(), sites, proposed });
            }
        }
        Ok(found)
    }

    fn relearning_sites(&self, relearning: &Relearning<'_>) -> ApiResult<Vec<api::RelearningSite>> {
        let roster = self.banks.roster(&relearning.bank);
        let is_writer = |key: &AuthorId| {
            let role = roster.role(key);
            role.current_key == *key && !role.left && roster.may_write(key)
        };
        let names = SiteNames::new(&self.banks, &relearning.bank);
        let counts = relearning.pending()?.into_iter().filter(|(key, _)| is_writer(key));
        Ok(counts.map(|(key, rules)| api::RelearningSite { site: names.of(&key), rules }).collect())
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
