//! Tells the user who must upgrade, and what a difference of versions leaves wrong in a mailbox.

use folklore_api::{Check, Upgrade};
use folklore_banks::Banks;
use folklore_formats::brief;
use folklore_protocol::AuthorId;
use folklore_store::storage::bank::BankInfo;

use crate::mailbox::{MailboxLink, Standoff, Version};

/// The erased lessons that a warning names.
const MAX_NAMED_LESSONS: usize = 3;

pub struct Upgrades {
    pub(crate) members: Vec<Upgrade>,
    /// What stays wrong in the mailbox meanwhile.
    pub(crate) warning: Option<String>,
}

impl Upgrades {
    pub fn of(banks: &Banks, link: &MailboxLink, bank: &BankInfo) -> Self {
        let report = link.report();
        let roster = banks.roster(bank);
        let upgrade = |key: &AuthorId, version: Version, reasons: Vec<&str>| Upgrade {
            name: roster.name(key).map_or_else(|| key.to_string(), brief),
            node: key.to_string(),
            version: version.to_string(),
            reasons: reasons.into_iter().map(str::to_owned).collect(),
        };
        let mut members = Vec::new();
        for (key, version) in report.other_versions.iter().filter(|(_, version)| **version < Version::own()) {
            let mut reasons = Vec::new();
            if *version < Version::OLDEST_SUPPORTED {
                reasons.push("is no longer supported, and may ignore what owners and moderators decide");
            }
            if !report.standoff.is_empty() {
                reasons.push("may be undoing this machine's repairs of the mailbox");
            }
            if !reasons.is_empty() {
                members.push(upgrade(key, *version, reasons));
            }
        }
        if !report.standoff.is_empty() && report.other_versions.values().any(|version| *version > Version::own()) {
            members.push(upgrade(&banks.me, Version::own(), vec!["disagrees with a later version about the mailbox"]));
        }
        members.sort_by(|one, other| one.name.cmp(&other.name));
        let warning = (!report.standoff.is_empty()).then(|| warning(&report.standoff, &members));
        Self { members, warning }
    }

    /// The line for `doctor`, if there is anything to say. It fails only if the mailbox is affected.
    pub fn check(&self, bank: &BankInfo) -> Option<Check> {
        let findings: Vec<_> =
            self.warning.iter().cloned().chain(self.members.iter().map(Upgrade::to_string)).collect();
        let detail = format!("bank {}: {}", brief(&bank.name), findings.join(". "));
        (!findings.is_empty()).then(|| Check::new("versions", self.warning.is_none(), detail))
    }
}

fn warning(standoff: &Standoff, members: &[Upgrade]) -> String {
    let mut effects = Vec::new();
    if !standoff.erased.is_empty() {
        let mut ids: Vec<_> = standoff.erased.iter().take(MAX_NAMED_LESSONS).map(ToString::to_string).collect();
        if standoff.erased.len() > MAX_NAMED_LESSONS {
            ids.push(format!("{} more", standoff.erased.len() - MAX_NAMED_LESSONS));
        }
        effects.push(format!("still has erased text ({})", ids.join(", ")));
    }
    if standoff.others > 0 {
        effects.push(format!("lacks or has damaged {} of its texts, records and files", standoff.others));
    }
    let mut names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
    names.dedup();
    let remedy = if names.is_empty() {
        "Upgrade every machine and CI job that pushes to it; this machine tries again once a day".to_owned()
    } else {
        format!("Ask {} to upgrade folklore", names.join(", "))
    };
    let effects = effects.join(", and ");
    format!("the mailbox {effects}, because another member undoes each repair and this machine has stopped. {remedy}")
}
