//! Counts the copies of each shard, for `doctor`, the metrics and `/v1/health`.

use folklore_api::{ApiResult, BankHealth, Check, MemberState, ShardHealth};
use folklore_banks::{describe_gap, restore_remedy, wait};
use folklore_formats::brief;
use folklore_store::storage::bank::BankInfo;
use futures::future::join_all;

use super::Admin;

/// A node looks for no more holders than this of a shard that it only queries.
const MAX_COUNTED_ELSEWHERE: u64 = 3;

impl Admin {
    /// Adds the complete copies to the health of each shard. Only holders count, because other members know too few.
    pub(super) fn count_copies(&self, banks: &mut [BankHealth]) -> ApiResult<()> {
        let known = self.banks.all();
        let counts = banks.iter_mut().filter_map(|health| {
            let bank = known.iter().find(|bank| bank.name == health.name && bank.id.to_string() == health.id)?;
            Some(self.count_copies_of(bank, health))
        });
        wait(join_all(counts)).into_iter().collect()
    }

    /// The reachable holders of a shard, without those whose copy is incomplete.
    async fn complete_holders(&self, shard: &BankInfo, health: &BankHealth) -> Vec<String> {
        let reachable = health.members.iter().filter(|member| member.state.is_reachable());
        let mut holders: Vec<String> = reachable.map(|member| member.id.clone()).collect();
        if holders.is_empty() {
            return holders;
        }
        let replies = self.banks.check_other_copies(shard).await;
        // Holders copy from each other, so the others are judged by those that replied.
        let are_others_complete = replies.is_empty() || replies.values().any(|is_complete| *is_complete);
        holders.retain(|holder| {
            let reply = replies.iter().find(|(id, _)| id.to_string() == *holder);
            reply.map_or(are_others_complete, |(_, is_complete)| *is_complete)
        });
        holders
    }

    async fn count_copies_of(&self, bank: &BankInfo, health: &mut BankHealth) -> ApiResult<()> {
        let is_held = |shard: &BankInfo| self.banks.catalogue.query_only(&shard.id).is_none();
        let Some(name) = self.banks.shard(bank).filter(|_| bank.shards().iter().any(is_held)) else { return Ok(()) };
        let gap = self.banks.check_copy(bank).await?;
        let mut holders = self.complete_holders(bank, health).await;
        let incomplete = health.members.iter().filter(|member| member.state.is_reachable()).count() - holders.len();
        let mut wanted = self.banks.home.config().bank.shard_copies;
        if !is_held(bank) {
            wanted = wanted.min(MAX_COUNTED_ELSEWHERE);
        } else if gap.is_none() {
            holders.push(self.banks.me.to_string());
        }
        holders.sort();
        let copies = holders.len() as u64;
        let problem = if let Some(gap) = &gap {
            Some(describe_gap(gap, name))
        } else if copies >= wanted {
            // A holder that has been replaced is not missed.
            let missing = health.members.iter_mut().filter(|member| member.state == MemberState::Missing);
            missing.for_each(|member| member.state = MemberState::Away);
            None
        } else if incomplete > 0 && copies > 0 {
            Some("another holder is still downloading its copy".to_owned())
        } else if incomplete > 0 {
            Some(format!(
                "its holders' copies are incomplete, and 'folklore doctor' there says why. {}",
                restore_remedy(name)
            ))
        } else if copies == 0 {
            Some(format!("no holder can be reached. {}", restore_remedy(name)))
        } else {
            Some(format!(
                "add a holder with 'folklore bank join TICKET --shard {}/{}'; 'folklore bank invite {}' prints the ticket",
                name.index,
                name.count,
                brief(name.bank)
            ))
        };
        health.shard = Some(ShardHealth { copies, wanted_copies: wanted, holders, problem });
        Ok(())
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
