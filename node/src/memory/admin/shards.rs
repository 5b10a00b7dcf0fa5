//! Counts the copies of each shard, for `doctor`, the metrics and `/v1/health`.

use folklore_store::bank::BankInfo;

use super::Admin;
use crate::{
    api::{BankHealth, Check, MemberState, ShardHealth},
    privacy::sanitize::brief,
};

/// A node looks for no more holders than this of a shard that it only queries.
const MAX_COUNTED_ELSEWHERE: u64 = 3;

impl Admin {
    /// Adds the copies to the health of a shard. Only holders count them, because other members know too few.
    pub(super) fn count_copies(&self, bank: &BankInfo, health: &mut BankHealth) {
        let is_held = |shard: &BankInfo| self.banks.catalogue.query_only(&shard.id).is_none();
        let Some(name) = bank.shard().filter(|_| bank.shards().iter().any(is_held)) else { return };
        let reachable = health.members.iter().filter(|member| member.state.is_reachable());
        let mut holders: Vec<String> = reachable.map(|member| member.id.clone()).collect();
        let mut wanted = self.banks.home.config().bank.shard_copies;
        let is_downloading = is_held(bank) && health.connected_peers > 0 && health.in_sync_peers == 0;
        if !is_held(bank) {
            wanted = wanted.min(MAX_COUNTED_ELSEWHERE);
        } else if !is_downloading {
            holders.push(self.banks.me.to_string());
        }
        holders.sort();
        let copies = holders.len() as u64;
        let problem = if copies >= wanted {
            // A holder that has been replaced is not missed.
            let missing = health.members.iter_mut().filter(|member| member.state == MemberState::Missing);
            missing.for_each(|member| member.state = MemberState::Away);
            None
        } else if is_downloading {
            Some("this node is still downloading its copy".to_owned())
        } else {
            Some(format!(
                "add a holder with 'folklore bank join TICKET --shard {}/{}'; 'folklore bank invite {}' prints the ticket",
                name.index,
                name.count,
                brief(name.bank)
            ))
        };
        health.shard = Some(ShardHealth { copies, wanted_copies: wanted, holders, problem });
    }
}

pub(super) fn check_copies(bank: &BankHealth) -> Option<Check> {
    let shard = bank.shard.as_ref()?;
    let label = |id: &String| match bank.members.iter().find(|member| member.id == *id) {
        Some(member) => member.label(),
        None => "this node".to_owned(),
    };
    let mut detail = format!("{} of {} copies", shard.copies, shard.wanted_copies);
    if !shard.holders.is_empty() {
        detail += &format!(" ({})", shard.holders.iter().map(label).collect::<Vec<_>>().join(", "));
    }
    if let Some(problem) = &shard.problem {
        detail += &format!(": {problem}");
    }
    Some(Check::new(format!("shard {}", brief(&bank.name)), shard.problem.is_none(), detail))
}
