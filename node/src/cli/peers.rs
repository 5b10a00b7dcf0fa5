//! `folklore peers`: list known peers and pending dials, or forget a peer.

use clap::{Args, Subcommand};

use super::{
    Context,
    words::{bytes, count, table, when},
};
use crate::api::{Answer, DialInfo, DropPeer, PeerInfo, PeersResponse, RouteKind, TimeMs};

#[derive(Debug, Args)]
pub(super) struct PeersArgs {
    #[command(subcommand)]
    command: Option<PeersCommand>,
}

#[derive(Debug, Subcommand)]
enum PeersCommand {
    /// Disconnect a peer and forget its addresses. It keeps its access and may reconnect
    Drop {
        /// Node id
        peer: String,
    },
}

pub(super) async fn run(args: PeersArgs, context: &mut Context) -> Answer<u8> {
    let Some(PeersCommand::Drop { peer }) = args.command else { return context.get("peers", text).await };
    context.post("peers/drop", &DropPeer { peer }, |dropped: &DropPeer| format!("dropped {}", dropped.peer)).await
}

fn text(response: &PeersResponse) -> String {
    if response.peers.is_empty() && response.dialing.is_empty() {
        return "no peers: 'folklore bank invite' at another node prints a ticket to join".to_owned();
    }
    listing(&response.peers, &response.dialing)
}

/// One row per peer, then one line per pending dial. Also used by `status`.
pub(super) fn listing(peers: &[PeerInfo], dialing: &[DialInfo]) -> String {
    let row = |peer: &PeerInfo| {
        vec![
            peer.id.clone(),
            state(peer),
            format!("last sync {}", when(peer.last_sync)),
            complete(peer),
            format!("{} in, {} out", bytes(peer.bytes_in), bytes(peer.bytes_out)),
            peer.addresses.join(" "),
        ]
    };
    let mut lines = Vec::from_iter((!peers.is_empty()).then(|| table(peers.iter().map(row))));
    for peer in peers.iter().filter(|p| !p.connected && (p.failed_attempts > 0 || p.last_error.is_some())) {
        lines.push(format!("{}: {}", peer.id, attempts(peer.failed_attempts, peer.next_attempt, &peer.last_error)));
    }
    for dial in dialing {
        let tried = attempts(dial.failed_attempts, dial.next_attempt, &dial.last_error);
        lines.push(format!("no response yet from {}: {tried}", dial.address));
    }
    lines.join("\n")
}

fn state(peer: &PeerInfo) -> String {
    if let Some(until) = peer.barred_until {
        return format!("banned until {until} for a protocol violation");
    }
    if !peer.connected {
        return "away".to_owned();
    }
    match peer.route {
        None => "connected".to_owned(),
        Some(RouteKind::Direct) => "connected directly".to_owned(),
        Some(RouteKind::HolePunched) => "connected by hole punching".to_owned(),
        Some(RouteKind::Relayed) => {
            let limits = peer.circuit.iter().flat_map(|circuit| {
                let size = circuit.limit_bytes.map(bytes);
                [size, circuit.limit_seconds.map(|s| format!("{s} s"))].into_iter().flatten()
            });
            let limits: Vec<String> = limits.collect();
            match limits.is_empty() {
                true => "connected by relay".to_owned(),
                false => format!("connected by relay ({} per circuit)", limits.join(" or ")),
            }
        }
    }
}

/// `tried 3 times, again at TIME: why`.
fn attempts(failed: u32, next: Option<TimeMs>, error: &Option<String>) -> String {
    let mut parts = Vec::new();
    if failed > 0 {
        parts.push(format!("tried {}", count(u64::from(failed), "time")));
    }
    parts.extend(next.map(|next| format!("{} at {next}", if failed > 0 { "again" } else { "to be tried" })));
    let parts = parts.join(", ");
    match error {
        Some(error) => format!("{parts}: {error}"),
        None => parts,
    }
}

/// The time up to which all banks shared with the peer are synced.
fn complete(peer: &PeerInfo) -> String {
    match peer.complete_as_of.values().min() {
        Some(at) => format!("complete as of {at}"),
        None => "not complete yet".to_owned(),
    }
}
