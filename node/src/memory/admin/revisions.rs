//! Tells `doctor` which members run a release that knows no revisions.

use folklore_protocol::MemberPresence;
use folklore_store::{lesson_class::LessonMark, storage::bank::BankInfo};

use super::Admin;
use crate::{
    api::{ApiResult, Check},
    banks::{blocking::wait, engine::REVISIONS, names::SiteNames},
    privacy::sanitize::brief,
    recall::decisions::has_decisions,
};

impl Admin {
    /// It passes, because such a member keeps working. Only a bank with rules is checked.
    pub(super) fn check_revisions(&self, bank: &BankInfo) -> ApiResult<Option<Check>> {
        let catalogue = &self.banks.catalogue;
        let has_rule =
            || catalogue.tagged_ids(&[LessonMark::Rule.index_key()]).iter().any(|id| catalogue.teaches(&bank.id, id));
        if !has_decisions(bank) || (catalogue.rulebook(&bank.id, |it| it.is_empty()) && !has_rule()) {
            return Ok(None);
        }
        let roster = self.banks.roster(bank);
        let is_outdated = |member: &&MemberPresence| {
            let is_member = roster.may_read(&member.id) && !roster.role(&member.id).left;
            is_member && member.profile.is_some() && !member.capabilities.contains(REVISIONS)
        };
        let members = wait(self.peers.engine.presence(bank.id))?.members;
        let names = SiteNames::new(&self.banks, bank);
        let sites = members.iter().filter(is_outdated).map(|member| names.of(&member.id));
        let sites = Vec::from_iter(sites.map(|site| site.name.unwrap_or(site.node)));
        if sites.is_empty() {
            return Ok(None);
        }
        let detail = format!(
            "warning: upgrade {}. Release 0.1.7 gets removals and erasures, but its agents may get other versions of \
             a rule than this site's, and its operator's decisions do not overrule other sites' learning models",
            sites.join(", ")
        );
        Ok(Some(Check::new(format!("rules in {}", brief(&bank.name)), true, detail)))
    }
}
