//! Joins this node's review queue with what the other sites have reported, for `review` and the metrics.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiResult, BankHealth, MemberState, SiteBacklog};
use folklore_banks::SiteNames;
use folklore_ingest::WaitingBanks;
use folklore_protocol::{AuthorId, BankId};
use folklore_stats::{MAX_BANK_LABELS, QueueSample, ReviewSample, bank_label};
use folklore_store::storage::bank::BankInfo;

use super::Admin;

impl Admin {
    /// `unstored` has this node's waiting lessons. A caller who may not read them gets their number instead.
    pub fn review_queue(
        &self,
        request: &api::ReviewRequest,
        unstored: Option<Vec<api::ReviewItem>>,
    ) -> ApiResult<api::ReviewQueue> {
        let unlisted = if unstored.is_none() { self.waiting_counts()? } else { BTreeMap::new() };
        let mut lost_rules = self.lost_rules()?;
        let mut queue = self.review.queue(request, unstored.unwrap_or_default())?;
        let health = self.replication_health()?.banks;
        let mut unreached = BTreeMap::new();
        for bank in self.banks.within(self.banks.search_filter(request.bank.as_deref())?) {
            let is_fleet = self.mailboxes.is_fleet(&bank.id);
            queue.fleet |= is_fleet;
            queue.lost_rules.extend(lost_rules.extract_if(.., |it| it.bank.bank == bank.id.to_string()));
            if let Some(&waiting) = unlisted.get(&bank.id) {
                let site = SiteNames::new(&self.banks, &bank).of(&self.banks.me);
                let bank = (&bank).into();
                queue.sites.push(SiteBacklog { bank, site, waiting, held: 0, stale: false, last_contact: None });
            }
            let Some(health) = health_of(&health, &bank) else { continue };
            queue.sites.extend(self.other_sites(&bank, health)?);
            if !bank.is_public() && is_fleet {
                let away =
                    health.members.iter().filter(|it| !it.state.is_reachable() && it.state != MemberState::Mailbox);
                let names = SiteNames::new(&self.banks, &bank);
                let keys = away.filter_map(|member| member.id.parse::<AuthorId>().ok());
                unreached.extend(keys.map(|key| (key, names.of(&key))));
            }
        }
        queue.unreached_sites = distinct_names(&Vec::from_iter(unreached.into_values()));
        queue.unreached_sites.sort();
        Ok(queue)
    }

    pub(super) fn review_sample(&self, health: &[BankHealth]) -> ApiResult<ReviewSample> {
        let is_partial = !self.review.scan_briefly();
        let waiting = self.waiting_counts()?;
        let mut banks = Vec::new();
        for (bank, counts) in self.review.counts()? {
            let waiting = u64::from(waiting.get(&bank.id).copied().unwrap_or(0));
            banks.push(QueueSample {
                label: bank_label(&bank.name, &bank.id),
                kinds: [
                    ("waiting", waiting),
                    ("held", counts.held),
                    ("proposed", counts.proposed),
                    ("worse", counts.worse),
                    ("other", counts.other),
                ],
                sites: match health_of(health, &bank) {
                    Some(health) => self.other_sites(&bank, health)?,
                    None => Vec::new(),
                },
            });
        }
        // Labels are limited, and alerts need the banks in which something waits.
        banks.sort_by_key(|bank| bank.sites.is_empty() && bank.kinds.iter().all(|(_, count)| *count == 0));
        banks.truncate(MAX_BANK_LABELS);
        Ok(ReviewSample { banks, is_partial })
    }

    fn waiting_counts(&self) -> ApiResult<BTreeMap<BankId, u32>> {
        Ok(self.ingest.waiting().count_by_bank(&mut WaitingBanks::default())?)
    }

    fn other_sites(&self, bank: &BankInfo, health: &BankHealth) -> ApiResult<Vec<SiteBacklog>> {
        let names = SiteNames::new(&self.banks, bank);
        // Query-only members are only among the peers.
        let connected = health.peers.iter().filter(|peer| peer.connected).map(|peer| &peer.id);
        let reachable = health.members.iter().filter(|member| member.state.is_reachable()).map(|member| &member.id);
        let reached: BTreeSet<&String> = connected.chain(reachable).collect();
        let mut sites = Vec::new();
        for (key, backlog) in self.review.backlogs(bank)?.into_iter().filter(|(key, _)| *key != self.banks.me) {
            let site = names.of(&key);
            sites.push(SiteBacklog {
                bank: bank.into(),
                waiting: backlog.waiting,
                held: backlog.held,
                stale: !reached.contains(&site.node),
                last_contact: health.members.iter().find(|it| it.id == site.node).and_then(|it| it.last_contact),
                site,
            });
        }
        Ok(sites)
    }
}

/// Sites that share a name are told apart by their ids.
fn distinct_names(sites: &[api::Author]) -> Vec<String> {
    let label = |site: &api::Author| match &site.name {
        Some(name) if sites.iter().filter(|other| other.name == site.name).count() == 1 => name.clone(),
        Some(name) => format!("{name} ({})", site.node),
        None => site.node.clone(),
    };
    sites.iter().map(label).collect()
}

fn health_of<'a>(banks: &'a [BankHealth], bank: &BankInfo) -> Option<&'a BankHealth> {
    let id = bank.id.to_string();
    banks.iter().find(|health| health.id == id)
}
