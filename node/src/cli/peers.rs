//! `folklore peers`: list each bank's members and this node's connections, or forget a peer.

use clap::{Args, Subcommand};
use folklore_api::{
    ApiResult, BankHealth, DialInfo, DropPeer, MemberHealth, MemberState, NetworkHealth, PeerInfo, PeersResponse,
    RouteKind, TimeMs,
};
use folklore_client::typed;
use serde::Serialize;
use serde_json::Value;

use super::{
    Context,
    words::{bytes, count, indent, short_hash, table, when},
};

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

pub(super) async fn run(args: PeersArgs, context: &mut Context) -> ApiResult<u8> {
    let Some(PeersCommand::Drop { peer }) = args.command else { return list(context).await };
    context.post("peers/drop", &DropPeer { peer }, |dropped: &DropPeer| format!("dropped {}", dropped.peer)).await
}

#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    peers: Value,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    banks: &'a [BankHealth],
}

async fn list(context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let answer = client.get("peers").await?;
    let NetworkHealth { mut banks, .. } = typed(&client.get("health").await?)?;
    banks.retain(|bank| bank.members.iter().any(|member| member.last_contact.is_some()));
    let response = typed(&answer)?;
    context.show_own(&Report { peers: typed(&answer)?, banks: &banks }, |_| text(response, &banks))
}

fn text(PeersResponse { mut peers, dialing }: PeersResponse, banks: &[BankHealth]) -> String {
    if peers.is_empty() && dialing.is_empty() && banks.is_empty() {
        return "no peers: 'folklore bank invite' at another node prints a ticket to join".to_owned();
    }
    if banks.is_empty() {
        return listing(&peers, &dialing);
    }
    peers.retain(|peer| peer.connected || peer.barred_until.is_some() || needs_explaining(peer, banks));
    let mut sections: Vec<String> = banks.iter().map(members).collect();
    if !peers.is_empty() || !dialing.is_empty() {
        sections.push(format!("connections\n{}", indent(&listing(&peers, &dialing), "  ")));
    }
    sections.join("\n\n")
}

/// Whether the row of a disconnected peer adds anything to the list of members.
fn needs_explaining(peer: &PeerInfo, banks: &[BankHealth]) -> bool {
    match banks.iter().flat_map(|bank| &bank.members).find(|member| member.id == peer.id) {
        Some(member) if member.state == MemberState::Reachable => false,
        Some(_) => peer.last_error.is_some(),
        None => true,
    }
}

fn members(bank: &BankHealth) -> String {
    let row = |member: &MemberHealth| {
        vec![
            if member.name.is_some() { member.label() } else { "-".to_owned() },
            member.state.in_words().to_owned(),
            member.version.clone().unwrap_or_else(|| "unknown".to_owned()),
            if member.state.is_reachable() { "now".to_owned() } else { when(member.last_contact) },
            member.id.clone(),
        ]
    };
    let header = ["member", "state", "version", "last contact", "node"].map(str::to_owned).to_vec();
    let rows = table([header].into_iter().chain(bank.members.iter().map(row)));
    let split = bank.split_since.map(|since| format!(" is split since {since}")).unwrap_or_default();
    format!("bank {} ({}){split}: {}\n{}", bank.name, short_hash(&bank.id), bank.census(), indent(&rows, "  "))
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
        // A node connects to only a few members, so the others are not away unless a dial failed.
        return if peer.failed_attempts > 0 { "away" } else { "not connected" }.to_owned();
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

#[cfg(test)]
mod tests {
    use folklore_api::CircuitInfo;

    use super::*;

    #[test]
    fn a_listing_shows_the_limits_of_a_relay_and_pending_dials() {
        let at = TimeMs(1_700_000_000_000);
        let peer = PeerInfo {
            id: "peer".into(),
            addresses: vec![],
            connected: true,
            last_sync: Some(at),
            complete_as_of: Default::default(),
            bytes_in: 2048,
            bytes_out: 100,
            route: Some(RouteKind::Relayed),
            circuit: Some(CircuitInfo { limit_bytes: Some(131_072), limit_seconds: Some(120) }),
            named: true,
            next_attempt: None,
            failed_attempts: 0,
            last_error: None,
            barred_until: None,
        };
        let last_error = Some("unreachable".into());
        let dial = DialInfo { address: "hub:1".into(), next_attempt: Some(at), failed_attempts: 3, last_error };
        let text = listing(&[peer], &[dial]);
        for part in [
            "connected by relay (128.00 KiB or 120 s per circuit)  last sync 2023-11-14T22:13:20.000Z",
            "no response yet from hub:1: tried 3 times, again at 2023-11-14T22:13:20.000Z: unreachable",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}
