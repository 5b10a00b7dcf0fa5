//! Warns before this node's quota in a bank, or its disk, is used up.

use folklore_api::Check;
use folklore_formats::brief;
use folklore_os::file::free_space;
use folklore_protocol::{BankId, Voice};

use super::Admin;

/// The alert rules in `deploy/monitoring` have the same thresholds as the two warnings.
const QUOTA_WARNING_PERCENT: u64 = 60;
const SPARE_DISK_BYTES: u64 = 1 << 30;
/// The rest of a quota is kept for lessons and corrections.
const EXAMPLES_PERCENT: u64 = 75;

/// The records that this node may sign in one bank.
pub(super) struct Quota {
    used: u64,
    limit: u64,
    /// The option of `bank policy` that raises the limit.
    flag: &'static str,
}

impl Quota {
    pub fn used_percent(&self) -> u64 {
        (100 * self.used).checked_div(self.limit).unwrap_or(0)
    }

    fn check(&self, bank: &str, has_examples: bool) -> Option<Check> {
        let (ok, state) = match self.used_percent() {
            100.. => (false, "lessons and corrections are refused, and must be sent again"),
            EXAMPLES_PERCENT.. if has_examples => (false, "new tasks make no examples"),
            QUOTA_WARNING_PERCENT.. => (true, "warning"),
            _ => return None,
        };
        let Self { used, limit, flag } = self;
        let raised = (10 * limit).min(u64::from(u32::MAX));
        let detail = format!(
            "{state}: this node has used {used} of its {limit} records, and removing lessons frees none. The bank's \
             owner can run 'folklore bank policy {bank} {flag} {raised}'"
        );
        Some(Check::new(format!("quota {bank}"), ok, detail))
    }
}

impl Admin {
    pub(super) fn check_capacity(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        for bank in self.banks.all() {
            let has_examples = self.review.library.has_examples(&bank.id);
            checks.extend(self.quota(&bank.id).and_then(|quota| quota.check(&brief(&bank.name), has_examples)));
        }
        checks.extend(check_disk(self.free_bytes(), self.banks.store.upkeep().file_bytes));
        checks
    }

    /// `None` for the owner, who has no quota, and for a public bank's guest, whose quota the owner renews.
    pub(super) fn quota(&self, id: &BankId) -> Option<Quota> {
        let bank = self.banks.all().into_iter().find(|bank| bank.id == *id)?;
        let roster = self.banks.roster(&bank);
        let per_author = roster.policy().records_per_author;
        let (limit, flag) = match (roster.role(&self.banks.me).voice, roster.unvouched_quota(false)) {
            (Voice::Owner, _) => return None,
            (Voice::Unvouched, _) if bank.is_public() => return None,
            (Voice::Unvouched, Some(shared)) if shared < per_author => (shared, "--unvouched-quota"),
            _ => (per_author, "--author-quota"),
        };
        let limit = u64::from(limit);
        Some(Quota { used: limit.saturating_sub(self.banks.catalogue.quota_headroom(id) as u64), limit, flag })
    }

    /// The free space on the home's disk, or 0 if the file system does not tell.
    pub(super) fn free_bytes(&self) -> u64 {
        free_space(self.banks.home.dir()).unwrap_or(0)
    }
}

/// Erasing runs writes a new copy of the database, so the warning must come while that copy still fits.
/// The stores' own checks report a disk that is full.
fn check_disk(free_bytes: u64, store_bytes: u64) -> Option<Check> {
    if free_bytes == 0 || free_bytes >= 2 * store_bytes + SPARE_DISK_BYTES {
        return None;
    }
    let detail = format!(
        "warning: {} MiB are free, and compacting the database needs up to {} MiB. Enlarge the disk, or keep fewer \
         runs, as with 'folklore runs retention --max-age 7d'",
        free_bytes >> 20,
        store_bytes.div_ceil(1 << 20)
    );
    Some(Check::new("free space", true, detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_warns_before_it_refuses_anything() {
        for (used, has_examples, expected) in [
            (59, true, None),
            (60, true, Some(true)),
            (75, true, Some(false)),
            (99, false, Some(true)),
            (100, false, Some(false)),
        ] {
            let quota = Quota { used, limit: 100, flag: "--author-quota" };
            assert_eq!(quota.check("fleet", has_examples).map(|check| check.ok), expected, "{used}");
        }
    }

    #[test]
    fn the_disk_warns_while_a_compaction_still_fits() {
        assert!(check_disk(8 << 30, 4 << 30).is_some());
        assert!(check_disk(9 << 30, 4 << 30).is_none());
    }
}
