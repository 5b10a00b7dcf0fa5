//! `folklore sync`: exchange records with peers and git remotes now.

use std::time::Duration;

use clap::Args;
use folklore_api::{
    ApiResult, BankHealth, BankState, ErrorCode, MailboxStatus, PeersResponse, SyncRequest, SyncResponse, SyncedPeer,
};
use folklore_client as client;
use serde::Serialize;

use super::{
    Context, team,
    words::{count, table},
};

#[derive(Debug, Args)]
pub(super) struct SyncArgs {
    /// Node id [default: every peer]
    #[arg(value_name = "PEER")]
    peer: Option<String>,
    /// Wait until the sync completes, and fail on timeout
    #[arg(long)]
    wait: bool,
    /// Timeout for --wait in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    timeout: u32,
}

#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    peers: &'a SyncResponse,
    mailboxes: &'a [MailboxStatus],
}

pub(super) async fn run(args: SyncArgs, context: &mut Context) -> ApiResult<u8> {
    let mailboxes = if args.peer.is_none() { team::sync_all(context).await? } else { Vec::new() };
    // A mailbox is enough: there may never be a peer to wait for.
    let needs_no_peer = !mailboxes.is_empty() && !knows_peers(context).await?;
    let wait = args.wait && !needs_no_peer;
    let timeout_ms = wait.then(|| u64::from(args.timeout) * 1000);
    let request = SyncRequest { peer: args.peer, wait, timeout_ms };
    let allowed = Duration::from_millis(timeout_ms.unwrap_or_default());
    let answer = context.client()?.post_long("sync", &request, allowed).await?;
    let mut response: SyncResponse = client::typed(&answer)?;
    response.complete |= needs_no_peer;
    if mailboxes.is_empty() {
        context.show(&answer, text)?;
    } else {
        context.show_own(&Report { peers: &response, mailboxes: &mailboxes }, |_| {
            let peers = (!response.peers.is_empty()).then(|| text(&response));
            mailboxes.iter().map(team::synced).chain(peers).collect::<Vec<_>>().join("\n")
        })?;
    }
    let is_complete = team::exit_code(&mailboxes, context) == 0 && response.complete;
    if !response.complete {
        for refusal in super::bank::refusals(&context.client()?).await.unwrap_or_default() {
            context.out.note(&format!("folklore: {refusal}"));
        }
    }
    // A sync with all neighbours completes on each side of a split.
    let is_relevant = |bank: &BankHealth| match bank.state {
        BankState::QueryOnly => bank.problem.is_some(),
        state => bank.is_split() || (state == BankState::CutOff && !response.complete),
    };
    super::reachability::warn_about_health(is_relevant, context).await;
    Ok(if args.wait && !is_complete { ErrorCode::Failed.exit_code() } else { 0 })
}

async fn knows_peers(context: &Context) -> ApiResult<bool> {
    let known: PeersResponse = client::typed(&context.client()?.get("peers").await?)?;
    Ok(!known.dialing.is_empty() || known.peers.iter().any(|peer| peer.connected || peer.named))
}

fn text(response: &SyncResponse) -> String {
    if response.peers.is_empty() {
        return "no peers to sync with".to_owned();
    }
    let row = |peer: &SyncedPeer| {
        let state = match (peer.reached, peer.complete) {
            (false, _) => "not reached",
            (true, false) => "not complete",
            (true, true) => "complete",
        };
        let moved = format!("{} received, {} sent", count(peer.received, "record"), count(peer.sent, "record"));
        vec![peer.id.clone(), state.to_owned(), moved]
    };
    let rows = table(response.peers.iter().map(row));
    if response.missing.is_empty() {
        rows
    } else {
        format!("{rows}\nsync is incomplete with {}", response.missing.join(" "))
    }
}
