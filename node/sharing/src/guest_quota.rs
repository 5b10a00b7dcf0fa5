//! Renews the quota that the guests of a public bank share, so that it bounds their rate and not their total.
//!
//! Records are never dropped and clocks are never trusted, so no rule on the records can free room. The owner's node
//! instead signs a higher quota, which every release obeys. It never touches a quota that a person has set.

use std::{sync::Arc, time::Duration};

use folklore_api::{ApiError, ApiResult, Check, PolicyUpdate};
use folklore_banks::Banks;
use folklore_formats::brief;
use folklore_pacing::timing;
use folklore_protocol::Voice;
use folklore_store::storage::bank::BankInfo;
use serde::{Deserialize, Serialize};
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use super::governance::Governance;

const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);
const RENEWAL_DAYS: u64 = 30;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// The room that guests have after a renewal, in records. It equals the default quota.
const ALLOWANCE: u32 = 100_000;
/// A quota is renewed with this much room left, so that no lesson is declined meanwhile.
const LOW_ROOM: u32 = ALLOWANCE / 10;

/// The latest renewal by this node. It is stored as JSON.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Renewal {
    quota: u32,
    at_ms: u64,
}

/// The guests' quota of one public bank.
#[derive(Clone, Copy)]
struct GuestQuota {
    used: u32,
    /// `None` while the bank has the default.
    signed: Option<u32>,
    renewal: Option<Renewal>,
}

impl GuestQuota {
    /// `None` unless the bank is public and this node owns it.
    fn of(banks: &Banks, bank: &BankInfo) -> Option<Self> {
        if !bank.is_public() || !banks.owns(bank) {
            return None;
        }
        let roster = banks.roster(bank);
        let mut guests = banks.catalogue.authors(&bank.id);
        guests.retain(|key, _| {
            roster.role(key).voice == Voice::Unvouched && banks.catalogue.revoked_after(&bank.id, key).is_none()
        });
        let used = guests.values().map(|usage| usage.records).sum::<u64>();
        let renewal = banks.store.setting(&setting(bank)).and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Some(Self { used: u32::try_from(used).unwrap_or(u32::MAX), signed: roster.unvouched_quota(false), renewal })
    }

    fn room(self) -> u32 {
        self.signed.unwrap_or(ALLOWANCE).saturating_sub(self.used)
    }

    fn is_automatic(self) -> bool {
        self.signed == self.renewal.map(|renewal| renewal.quota)
    }

    /// The quota to sign now, if one is due.
    fn renewed(self, now_ms: u64) -> Option<u32> {
        let has_waited = self.renewal.is_none_or(|last| now_ms.saturating_sub(last.at_ms) >= RENEWAL_DAYS * DAY_MS);
        let is_due = self.is_automatic() && has_waited && self.room() <= LOW_ROOM;
        is_due.then(|| self.used.saturating_add(ALLOWANCE))
    }
}

impl Governance {
    /// Runs until `stop`.
    pub async fn renew_guest_quotas(self: Arc<Self>, stop: CancellationToken) {
        while stop.run_until_cancelled(sleep(timing::interval(CHECK_INTERVAL))).await.is_some() {
            let this = self.clone();
            let renew_all = move || this.banks.all().iter().try_for_each(|bank| this.renew_guest_quota(bank));
            if let Ok(Err(error)) = spawn_blocking(renew_all).await {
                tracing::warn!(%error, "cannot renew the guests' quota");
            }
        }
    }

    fn renew_guest_quota(&self, bank: &BankInfo) -> ApiResult<()> {
        // With several owners, only the most senior one renews.
        if self.banks.roster(bank).owner() != self.banks.me {
            return Ok(());
        }
        let at_ms = self.ingest.now_ms();
        let Some(quota) = GuestQuota::of(&self.banks, bank).and_then(|quota| quota.renewed(at_ms)) else {
            return Ok(());
        };
        let bank_id = Some(bank.id.to_string());
        self.set_policy(&PolicyUpdate { bank: bank_id, unvouched_quota: Some(quota), ..PolicyUpdate::default() })?;
        tracing::info!(bank = brief(&bank.name), quota, "renewed the guests' quota");
        // If this is lost, the quota counts as a person's, and `doctor` says when it is full.
        let renewal = serde_json::to_vec(&Renewal { quota, at_ms }).map_err(|it| ApiError::failed(it.to_string()))?;
        Ok(self.banks.store.set_setting(&setting(bank), &renewal)?)
    }
}

/// Tells an owner that its bank declines its guests' lessons. A quota of 0 is meant to.
pub fn check(banks: &Banks, bank: &BankInfo) -> Option<Check> {
    let quota = GuestQuota::of(banks, bank).filter(|quota| quota.room() == 0 && quota.signed != Some(0))?;
    let outlook = if quota.is_automatic() {
        format!("This node renews it at most every {RENEWAL_DAYS} days")
    } else {
        "This node does not renew a quota that was set by hand".to_owned()
    };
    let detail = format!(
        "the guests' quota is full with {} records, so their new lessons are declined. {outlook}. Raise it with \
         'folklore bank policy --unvouched-quota N', or free a flooder's share with 'folklore bank remove NODE'",
        quota.used
    );
    Some(Check::new(format!("guests {}", brief(&bank.name)), false, detail))
}

fn setting(bank: &BankInfo) -> String {
    format!("guest-quota-renewal/{}", bank.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_quota_is_renewed_when_low_and_at_most_once_in_a_period() {
        let default = GuestQuota { used: 89_999, signed: None, renewal: None };
        assert_eq!(default.renewed(0), None);
        assert_eq!(GuestQuota { used: 90_000, ..default }.renewed(0), Some(190_000));

        let renewal = Some(Renewal { quota: 190_000, at_ms: 5 * DAY_MS });
        let full = GuestQuota { used: 190_000, signed: Some(190_000), renewal };
        assert_eq!(full.renewed(34 * DAY_MS), None);
        assert_eq!(full.renewed(35 * DAY_MS), Some(290_000));
    }

    #[test]
    fn a_quota_that_a_person_set_is_never_renewed() {
        let by_hand = GuestQuota { used: 500, signed: Some(500), renewal: None };
        assert_eq!(by_hand.renewed(u64::MAX), None);
        let after_renewal = GuestQuota { renewal: Some(Renewal { quota: 190_000, at_ms: 0 }), ..by_hand };
        assert_eq!(after_renewal.renewed(u64::MAX), None);
    }
}
