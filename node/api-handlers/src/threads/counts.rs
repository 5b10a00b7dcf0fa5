//! Lists and counts threads, for clients, `status`, `doctor` and the metrics.

use folklore_api::{self as api, ApiResult, Check, MAX_THREAD_PAGE};
use folklore_banks::{
    Space,
    stored_names::{given_key, thread_prefix},
    wait,
};
use folklore_formats::brief;
use folklore_protocol::{BankId, thread::ThreadKey};
use folklore_store::storage::{bank::BankInfo, runs::state::MAX_STATE_LOGS};

use super::{Threads, bad_cursor, can_share, page_size};

/// `doctor` announces the limit on state logs from this many on.
const MANY_STATE_LOGS: usize = MAX_STATE_LOGS / 5 * 4;

/// The shared threads of a bank that only this node is known to have.
#[derive(Default)]
struct Uncopied {
    all: u64,
    /// Without those that were written a moment ago.
    overdue: u64,
}

fn spaces(bank: BankId) -> [Space; 2] {
    [Space::local(bank), Space::shared(bank)]
}

impl Threads {
    pub fn list(&self, request: &api::ListThreadsRequest) -> ApiResult<api::ThreadList> {
        let bank = self.states.bank(request.bank.as_deref())?;
        let limit = page_size(request.limit, MAX_THREAD_PAGE)?;
        let before = request.cursor.as_deref().map(|cursor| parse_cursor(cursor).ok_or_else(bad_cursor)).transpose()?;
        let store = self.store()?;
        let prefix = thread_prefix(self.banks.view.environment);
        let newest_of_environment = |space| {
            let mut found = Vec::new();
            let mut before = before.clone();
            while found.len() <= limit {
                let page = store.newest(space, before.as_ref(), limit + 1);
                let Some((key, listing)) = page.last() else { break };
                before = Some((listing.updated_ms, key.clone()));
                found.extend(page.into_iter().filter(|(key, _)| given_key(key.as_str(), &prefix).is_some()));
            }
            found
        };
        let mut threads = spaces(bank.id).map(newest_of_environment).concat();
        threads.sort_by(|(a, first), (b, second)| (second.updated_ms, b).cmp(&(first.updated_ms, a)));
        let has_more = threads.len() > limit;
        threads.truncate(limit);
        let last = threads.last().filter(|_| has_more);
        let next = last.map(|(key, listing)| format!("{}-{key}", listing.updated_ms));
        let threads = threads.into_iter().map(|(key, listing)| api::ListedThread {
            key: key.as_str()[prefix.len()..].to_owned(),
            updated_ms: listing.updated_ms,
            digest: listing.summary.digest.to_string(),
        });
        Ok(api::ThreadList {
            threads: threads.collect(),
            next,
            total: spaces(bank.id).into_iter().map(|space| store.totals(space).threads).sum(),
            too_few_copies: self.uncopied(&bank)?.all,
        })
    }

    /// In a bank without other members, one copy is all that there can be.
    fn uncopied(&self, bank: &BankInfo) -> ApiResult<Uncopied> {
        let engine = &self.banks.engine;
        let totals = self.store()?.totals(Space::shared(bank.id));
        if !can_share(bank) || totals.bytes == 0 || wait(engine.bank_peers(bank.id))?.sharing.is_empty() {
            return Ok(Uncopied::default());
        }
        Ok(match wait(engine.thread_holders(bank.id))?.status {
            Some(status) => Uncopied { all: status.unconfirmed as u64, overdue: status.overdue as u64 },
            None => Uncopied { all: totals.threads, overdue: totals.threads },
        })
    }

    /// Over the visible banks. Also returns how many of those with too few copies are overdue.
    pub(crate) fn counts(&self) -> ApiResult<(api::ThreadCounts, u64)> {
        let mut counts = api::ThreadCounts::default();
        let mut overdue = 0;
        let Some(store) = self.banks.engine.threads() else { return Ok((counts, overdue)) };
        for bank in self.banks.all() {
            for totals in spaces(bank.id).map(|space| store.totals(space)) {
                counts.count += totals.threads;
                counts.bytes += totals.bytes;
            }
            let uncopied = self.uncopied(&bank)?;
            counts.too_few_copies += uncopied.all;
            overdue += uncopied.overdue;
        }
        Ok((counts, overdue))
    }

    /// The checks of `doctor`. A node without threads has none.
    pub(crate) fn checks(&self) -> ApiResult<Vec<Check>> {
        let mut checks = Vec::from_iter(self.check_state_logs());
        if self.banks.engine.threads().is_none() {
            return Ok(checks);
        }
        let mut problems = Vec::new();
        for bank in self.banks.all() {
            let overdue = self.uncopied(&bank)?.overdue;
            if overdue > 0 {
                problems.push(format!(
                    "{overdue} in bank {} with too few copies: no connected member has confirmed them. Check 'folklore \
                     peers', the members' disks, and that they run this release",
                    brief(&bank.name)
                ));
            }
            if self.is_retention_waiting(&bank)? {
                problems.push(format!(
                    "expired threads of bank {} are kept until its members can be asked: see 'folklore peers'",
                    brief(&bank.name)
                ));
            }
        }
        let count = self.counts()?.0.count;
        if count > 0 || !problems.is_empty() {
            let is_ok = problems.is_empty();
            problems.insert(0, format!("{count} stored"));
            checks.push(Check::new("threads", is_ok, problems.join("; ")));
        }
        Ok(checks)
    }

    fn check_state_logs(&self) -> Option<Check> {
        let count = Some(self.states.own_count()).filter(|count| *count >= MANY_STATE_LOGS)?;
        let detail = format!(
            "{count} of at most {MAX_STATE_LOGS} state logs, which clients of release 0.1.1 write: upgrade the Python \
             package, whose threads have no limit, or delete the threads that have finished"
        );
        Some(Check::new("state logs", false, detail))
    }
}

fn parse_cursor(cursor: &str) -> Option<(u64, ThreadKey)> {
    let (updated_ms, key) = cursor.split_once('-')?;
    Some((updated_ms.parse().ok()?, key.to_owned().try_into().ok()?))
}
