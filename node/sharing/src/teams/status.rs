//! Describes a mailbox: who was last heard from, and what has not been delivered.

use std::collections::BTreeMap;

use folklore_api::{ApiResult, MailboxStatus, TeamMember, TimeMs};
use folklore_banks::Banks;
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, Status};
use folklore_store::storage::bank::BankInfo;

use super::Upgrades;
use crate::mailbox::MailboxLink;

const MAX_TITLES: usize = 10;
/// The latest records that are read for their times. Check-ins date the members who have been silent for longer.
const RECENT_RECORDS: usize = 1_000;

pub(crate) fn describe(banks: &Banks, link: &MailboxLink, bank: &BankInfo) -> ApiResult<MailboxStatus> {
    let (undelivered, report) = (link.undelivered(bank)?, link.report());
    let recent = banks.store.records(&undelivered[undelivered.len().saturating_sub(RECENT_RECORDS)..])?;
    let titles = recent.iter().rev().filter_map(|(_, lesson)| Some(redacted(&lesson.as_ref()?.title)));
    let is_following = report.following.is_some();
    let upgrades = Upgrades::of(banks, link, bank);
    let mut warnings = Vec::from_iter(upgrades.warning);
    warnings.extend(report.warnings.iter().map(ToString::to_string));
    warnings.extend(banks.distrust_warning(bank));
    Ok(MailboxStatus {
        bank: bank.into(),
        public: bank.is_public(),
        remote: link.settings.location.url.clone(),
        refs: report.refs,
        lessons: banks.catalogue.lesson_count(&bank.id) as u64,
        fetched: report.fetched,
        received: report.received,
        sent: report.sent,
        undelivered: undelivered.len() as u64,
        undelivered_lessons: titles.take(MAX_TITLES).collect(),
        refused: report.refused,
        problem: report.problem,
        following: report.following,
        warnings,
        upgrades: upgrades.members,
        members: if bank.is_public() { Vec::new() } else { members(banks, bank, report.check_ins, is_following)? },
    })
}

fn members(
    banks: &Banks,
    bank: &BankInfo,
    mut heard: BTreeMap<AuthorId, TimeMs>,
    is_following: bool,
) -> ApiResult<Vec<TeamMember>> {
    // The team does not know a node that has never checked in.
    let is_follower = is_following && !heard.contains_key(&banks.me);
    let roster = banks.roster(bank);
    let older = banks.store.record_count(&bank.id).saturating_sub(RECENT_RECORDS);
    let ids = banks.store.record_ids_after(&bank.id, older);
    let recent = ids.iter().map(|id| banks.store.record(id));
    let recent: Vec<_> = recent.filter_map(Result::transpose).collect::<Result<_, _>>()?;
    for record in recent.iter().chain(roster.records()) {
        let time = heard.entry(roster.role(&record.author()).current_key).or_insert(TimeMs(0));
        *time = TimeMs(record.fields().at_ms).max(*time);
    }
    // A name has the best status among its keys.
    let ranks = ["owner", "member", "left", "removed", "follower"];
    let mut by_name: BTreeMap<String, Vec<(usize, AuthorId)>> = BTreeMap::new();
    for (key, role) in roster.roles().filter(|(key, role)| role.current_key == **key) {
        let rank = match role.status {
            _ if is_follower && *key == banks.me => 4,
            Status::Owner => 0,
            Status::Member => 1 + usize::from(role.left),
            Status::Removed => 3,
            _ => continue,
        };
        by_name.entry(roster.name(key).map_or_else(|| key.to_string(), redacted)).or_default().push((rank, *key));
    }
    let member = |(name, keys): (String, Vec<(usize, AuthorId)>)| TeamMember {
        name,
        status: ranks[keys.iter().map(|(rank, _)| *rank).min().unwrap_or_default()].into(),
        nodes: keys.iter().map(|(_, key)| key.to_string()).collect(),
        last_heard: keys.iter().filter_map(|(_, key)| heard.get(key)).max().copied(),
        this_node: keys.iter().any(|(_, key)| *key == banks.me),
        owner_nodes: keys.iter().filter(|(rank, _)| *rank == 0).map(|(_, key)| key.to_string()).collect(),
        owns_here: keys.contains(&(0, banks.me)),
    };
    Ok(by_name.into_iter().map(member).collect())
}
