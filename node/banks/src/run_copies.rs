//! Finds and reads the copies of open runs, here and at the other members of a bank. All functions block.

use std::time::{Duration, Instant};

use folklore_api::ApiResult;
use folklore_protocol::{
    AuthorId, BankId,
    run_log::{MAX_RUN_STEP_BYTES, MAX_RUN_STEPS, RunAbout, RunHead, RunKey, StepPiece},
};
use folklore_store::storage::{
    bank::BankInfo,
    runs::{
        MAX_RUN_BYTES,
        log::{Checkpoint, RunId, RunInfo},
    },
};
use futures::future::try_join_all;

use super::{
    blocking::wait,
    engine::decode_reply,
    handovers::branch_id,
    run_questions::{RunFilter, RunListing, RunQuestion},
    service::Banks,
};

/// How long a node that has just started waits for its first sync.
const FIRST_SYNC_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(25);
const CONFIRMATION_TIMEOUT_MS: u64 = 2_000;
const PIECE_TIMEOUT_MS: u64 = 10_000;
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// One branch of a run as one node has it: the original, or a copy.
#[derive(Debug, Clone)]
pub struct RunCopy {
    pub branch: RunId,
    /// The node that writes the branch.
    pub node: AuthorId,
    pub info: RunInfo,
    /// The hops to the member that has it. Empty if that is this node.
    pub route: Vec<AuthorId>,
}

impl RunCopy {
    pub fn local(me: AuthorId, info: RunInfo) -> Self {
        Self { branch: branch_id(&me, &info), node: info.copy_of.unwrap_or(me), info, route: Vec::new() }
    }

    pub fn is_own(&self) -> bool {
        self.info.copy_of.is_none()
    }

    pub fn is_original(&self) -> bool {
        self.is_own() || self.route.last() == Some(&self.node)
    }

    /// Between two steps, announced actions are only ever added.
    pub fn progress(&self) -> (u32, usize) {
        (self.info.steps, self.info.uncertain)
    }

    /// The run's tags, which a member's listing leaves out. `None` if the member does not deliver them.
    pub fn tags(&self, banks: &Banks) -> ApiResult<Option<Vec<String>>> {
        if self.route.is_empty() {
            return Ok(Some(self.info.tags.clone()));
        }
        Ok(self.head(banks)?.map(|(_, about)| about.tags))
    }

    fn head(&self, banks: &Banks) -> ApiResult<Option<(RunHead, RunAbout)>> {
        let question = RunQuestion::Head(self.branch);
        Ok(wait(banks.engine.ask_member(self.info.bank, &self.route, &question, PIECE_TIMEOUT_MS))?)
    }

    /// Reads or downloads the steps. `None` if the member does not deliver them, or they are invalid.
    pub fn read(&self, banks: &Banks) -> ApiResult<Option<Checkpoint>> {
        if self.route.is_empty() {
            return Ok(Some(banks.store.checkpoint_of(&self.info.id)?));
        }
        let Some((head, about)) = self.head(banks)? else { return Ok(None) };
        let Some(steps) = self.download_steps(banks, head.steps.min(MAX_RUN_STEPS) as usize)? else { return Ok(None) };
        Ok(Checkpoint::from_peer(self.info.clone(), &head, about, &steps))
    }

    fn download_steps(&self, banks: &Banks, count: usize) -> ApiResult<Option<Vec<Vec<u8>>>> {
        let deadline = Instant::now() + DOWNLOAD_TIMEOUT;
        let mut steps = Vec::new();
        let mut partial = Vec::new();
        let mut total = 0;
        while steps.len() < count {
            let question =
                RunQuestion::Steps { branch: self.branch, from: steps.len() as u32 + 1, offset: partial.len() as u32 };
            let reply = wait(banks.engine.ask_member(self.info.bank, &self.route, &question, PIECE_TIMEOUT_MS))?;
            let pieces: Vec<StepPiece> = reply.unwrap_or_default();
            let received: usize = pieces.iter().map(|piece| piece.bytes.len()).sum();
            total += received;
            if received == 0 || total > MAX_RUN_BYTES || partial.len() > MAX_RUN_STEP_BYTES || Instant::now() > deadline
            {
                return Ok(None);
            }
            for piece in pieces {
                partial.extend(piece.bytes);
                if piece.left == 0 {
                    steps.push(std::mem::take(&mut partial));
                }
            }
        }
        // The run may have advanced since its head was read.
        steps.truncate(count);
        Ok(Some(steps))
    }
}

/// What the other members have.
#[derive(Debug, Default)]
pub struct RemoteCopies {
    pub copies: Vec<RunCopy>,
    pub answered: Vec<AuthorId>,
    /// Whether every member that seemed reachable answered in full.
    pub is_complete: bool,
}

/// Asks all reachable members. Only writers are believed.
pub fn find_remote(banks: &Banks, bank: &BankInfo, filter: RunFilter, within_ms: u64) -> ApiResult<RemoteCopies> {
    let outcome = wait(banks.engine.survey(bank.id, &RunQuestion::Runs(filter), within_ms))?;
    let roster = banks.roster(bank);
    let answered = outcome.replies.iter().map(|reply| reply.member).collect();
    let mut found = RemoteCopies { copies: Vec::new(), answered, is_complete: outcome.is_complete };
    for reply in outcome.replies.iter().filter(|reply| roster.may_write(&reply.member)) {
        let Some(listing) = decode_reply::<RunListing>(reply) else { continue };
        found.is_complete &= !listing.is_truncated;
        for info in listing.runs.into_iter().filter_map(|run| run.into_info(bank.id, reply.member)) {
            let copy = RunCopy { route: reply.route.clone(), ..RunCopy::local(banks.me, info) };
            // This node knows its own runs better than any copy does.
            if copy.node != banks.me && roster.may_write(&copy.node) && !banks.store.has_dropped_copy(&copy.branch) {
                found.copies.push(copy);
            }
        }
    }
    Ok(found)
}

/// Waits briefly until the bank has synced once. An agent that restarts together with its node would otherwise resume
/// its run a moment before the news of a takeover arrives.
pub fn await_first_sync(banks: &Banks, bank: &BankId) -> ApiResult<()> {
    let deadline = Instant::now() + FIRST_SYNC_WAIT;
    let members = wait(banks.engine.bank_peers(*bank))?.sharing;
    while !members.is_empty() && Instant::now() < deadline {
        let mut peers = wait(banks.engine.snapshot())?.peers;
        let has_synced = peers.iter().any(|peer| peer.complete_as_of.contains_key(bank));
        peers.retain(|peer| members.contains(&peer.id));
        let may_sync = peers.iter().any(|peer| peer.connected || (peer.failures == 0 && !peer.addresses.is_empty()));
        if has_synced || !may_sync {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Whether every member that may have copied a local run, which has ended, confirms that its copy is gone.
pub fn confirm_deletion(banks: &Banks, run: &RunInfo) -> ApiResult<bool> {
    let key = RunKey(run.id.0);
    let Some(holders) = wait(banks.engine.run_holders(run.bank, key))? else { return Ok(false) };
    let question = RunQuestion::DeleteCopy(key);
    let routes = holders.iter().map(std::slice::from_ref);
    let asking =
        routes.map(|route| banks.engine.ask_member::<bool>(run.bank, route, &question, CONFIRMATION_TIMEOUT_MS));
    Ok(wait(try_join_all(asking))?.iter().all(|reply| *reply == Some(true)))
}
