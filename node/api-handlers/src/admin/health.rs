//! Judges how each bank is replicating. `doctor`, the metrics and `/v1/health` all report this one result.

use std::collections::BTreeSet;

use folklore_api::{ApiResult, BankHealth, BankState, MemberHealth, MemberState, NetworkHealth, PeerHealth, TimeMs};
use folklore_banks::{Members, Snapshot, local_bank::is_local, route_info, wait};
use folklore_protocol::{AuthorId, Availability, Contact, Time};
use folklore_sharing::MailboxReport;

use super::{
    Admin,
    advice::{self, advice_when_cut_off},
    fleet::{self, Fleet},
};

/// Two rounds of anti-entropy, with their jitter.
const IN_SYNC_SECONDS: u64 = 90;
const BEHIND_SECONDS: u64 = 300;
/// The general remedies for a bank that is cut off, such as a team's git remote, do not suit a shard.
const SHARD_REMEDY: &str = "Start or replace the shard's holders";

impl Admin {
    pub(crate) fn health(&self) -> ApiResult<NetworkHealth> {
        self.health_at(&self.snapshot()?)
    }

    /// Like [`Self::health`], without the copies of shards, so that it waits for no peer.
    pub fn replication_health(&self) -> ApiResult<NetworkHealth> {
        self.replication_health_at(&self.snapshot()?)
    }

    pub(super) fn health_at(&self, snapshot: &Snapshot) -> ApiResult<NetworkHealth> {
        let mut health = self.replication_health_at(snapshot)?;
        self.count_copies(&mut health.banks)?;
        Ok(health)
    }

    fn replication_health_at(&self, snapshot: &Snapshot) -> ApiResult<NetworkHealth> {
        let observed = wait(self.peers.engine.observations())?;
        let (now, tickets) = (self.peers.engine.clock.now(), self.banks.home.tickets()?);
        let remedy = advice::remedy(self.is_fleet_site());
        let mut banks = Vec::new();
        let mut duplicates = BTreeSet::new();
        for bank in self.banks.all().into_iter().filter(|bank| !is_local(bank)) {
            let opened = observed.opened_at(&bank.id).unwrap_or(now);
            let is_dialled =
                bank.is_public() || tickets.iter().any(|it| it.bank() == bank && !it.addresses().is_empty());
            let members = Members::at(&self.banks, bank, snapshot)?;
            let presence = &wait(self.peers.engine.presence(members.bank.id))?;
            if presence.has_clone {
                duplicates.insert(self.banks.me);
            }
            let mailbox = self.mailboxes.of_bank(&members.bank.id).map(|link| link.report());
            let fleet = Fleet {
                members: &members,
                presence,
                mailbox: mailbox.as_ref(),
                snapshot,
                observed: &observed,
                me: self.banks.me,
                now,
            };
            let expected = expected_peers(&fleet, is_dialled);
            let peers = self.peer_health(&fleet, &expected, opened);
            // A node that joined a bank relies on its members. They in turn come to its founder and to its servers.
            let needs_peer = is_dialled && presence.own_profile.availability() != Availability::AlwaysOn;
            let remedy = if self.banks.shard(&members.bank).is_some() { SHARD_REMEDY } else { remedy };
            let mut health = summarize(&fleet, peers, fleet.list(&expected), needs_peer, remedy);
            if let Some(report) = mailbox {
                count_mailbox(&mut health, report);
            }
            if health.state == BankState::QueryOnly {
                let declined = self.banks.engine.declined(&self.banks.catalogue, &members.bank.id);
                health.problem = declined.map(|declined| format!("incomplete: {declined}"));
            }
            banks.push(health);
        }
        // A stranger must not be able to raise an alarm.
        let members = snapshot.peers.iter().filter(|peer| !peer.banks.is_empty());
        duplicates.extend(members.filter_map(|peer| observed.duplicate(peer.id, self.banks.me, now)));
        let duplicate_identities = duplicates.iter().map(ToString::to_string).collect();
        Ok(NetworkHealth { node: self.banks.me.to_string(), banks, duplicate_identities, load: None })
    }

    fn peer_health(&self, fleet: &Fleet<'_>, ids: &[AuthorId], opened: Time) -> Vec<PeerHealth> {
        let Fleet { members, snapshot, .. } = fleet;
        let (bank, now, routes) = (&members.bank.id, self.peers.engine.clock.now(), self.network.routes());
        let health = |id: &AuthorId| {
            let view = snapshot.peers.binary_search_by_key(id, |peer| peer.id).ok().map(|at| &snapshot.peers[at]);
            let query_only = members.peers.query_only.contains(id);
            let connected = view.is_some_and(|peer| peer.greeted && (query_only || peer.banks.contains(bank)));
            let synced = view.and_then(|peer| peer.complete_as_of.get(bank).copied());
            let lag = (now - synced.unwrap_or(opened)) / 1000;
            let is_indirect = !connected && fleet.find(id).is_some_and(|it| it.contact == Contact::Indirect);
            PeerHealth {
                id: id.to_string(),
                connected,
                in_sync: connected && synced.is_some() && lag <= IN_SYNC_SECONDS,
                query_only,
                lag_seconds: (!query_only && !is_indirect && !members.is_query_only()).then_some(lag),
                route: routes.get(&id.0).filter(|_| connected).map(|route| route_info(route).0),
            }
        };
        let all = ids.iter().chain(&members.peers.query_only).filter(|id| **id != self.banks.me).map(health);
        // An absent query-only member is not missed.
        all.filter(|peer| peer.connected || !peer.query_only).collect()
    }
}

/// While no peer is connected, a bank with a mailbox is as healthy as that. Sleeping laptops are no fault.
fn count_mailbox(health: &mut BankHealth, report: MailboxReport) {
    if health.connected_peers > 0 {
        return;
    }
    health.lag_seconds = report.fetched.map(|time| TimeMs::now().0.saturating_sub(time.0) / 1000);
    health.state = match (&report.problem, report.fetched) {
        (Some(_), _) => BankState::CutOff,
        (None, Some(_)) => BankState::InSync,
        (None, None) => BankState::Syncing,
    };
    health.problem = report.problem.map(|problem| format!("cut off: {problem}"));
}

/// The current members that this node has reached. Until it meets one, a joining node expects the owner.
fn expected_peers(fleet: &Fleet<'_>, is_dialled: bool) -> Vec<AuthorId> {
    let Members { roster, peers, .. } = fleet.members;
    // Presence forgets members that have long been gone. A query-only node has none.
    let known = peers.sharing.iter().filter(|key| fleet.presence.members.is_empty() || fleet.find(key).is_some());
    let current = known.map(|key| roster.role(key).current_key);
    let met: BTreeSet<_> = current.filter(|key| roster.may_read(key) && !roster.role(key).left).collect();
    if met.is_empty() && is_dialled { vec![roster.owner()] } else { met.into_iter().collect() }
}

fn summarize(
    fleet: &Fleet<'_>,
    peers: Vec<PeerHealth>,
    others: Vec<MemberHealth>,
    needs_peer: bool,
    remedy: &str,
) -> BankHealth {
    let Fleet { members, snapshot, .. } = fleet;
    let missing_records = snapshot.banks.get(&members.bank.id).map_or(0, |view| view.missing as u64);
    let split_since = fleet::split_since(&others);
    let is_excused = |member: &MemberHealth| member.state == MemberState::Stopped || member.always_on == Some(false);
    let count = |test: fn(&PeerHealth) -> bool| peers.iter().filter(|it| !it.query_only && test(it)).count() as u64;
    let (known_peers, connected_peers) = (count(|_| true), count(|peer| peer.connected));
    let in_sync_peers = count(|peer| peer.in_sync);
    let lag_seconds = peers.iter().filter_map(|peer| peer.lag_seconds).min();
    let (state, problem) = match (members.refusal(), lag_seconds) {
        (Some(refusal), _) if connected_peers == 0 => (BankState::Refused, Some(refusal)),
        _ if known_peers == 0 => (BankState::Alone, None),
        _ if connected_peers == 0 && !needs_peer && others.iter().all(is_excused) => (BankState::Alone, None),
        _ if connected_peers == 0 => {
            let absent = snapshot.peers.iter().filter(|view| peers.iter().any(|it| it.id == view.id.to_string()));
            let advice = advice_when_cut_off(&Vec::from_iter(absent), remedy);
            let problem = format!(
                "cut off: 0 of {known_peers} peers connected, so new lessons stay on this node. {advice}. \
                 'folklore peers' shows each error, and 'folklore peers drop ID' forgets a peer that is gone for good"
            );
            (BankState::CutOff, Some(problem))
        }
        _ if split_since.is_some() => {
            (BankState::Behind, split_since.map(|since| fleet::describe_split(&others, since)))
        }
        (_, None) => (BankState::QueryOnly, None),
        (_, Some(lag)) if lag > BEHIND_SECONDS => {
            let problem = format!(
                "behind: no sync has completed for {lag} s, and {missing_records} records are missing. If that number \
                 does not fall, check the link and the disk"
            );
            (BankState::Behind, Some(problem))
        }
        _ if in_sync_peers > 0 && missing_records == 0 => (BankState::InSync, None),
        _ => (BankState::Syncing, None),
    };
    let (id, name) = (members.bank.id.to_string(), members.bank.name.clone());
    BankHealth {
        id,
        name,
        state,
        known_peers,
        connected_peers,
        in_sync_peers,
        missing_records,
        lag_seconds: lag_seconds.filter(|_| state != BankState::Alone),
        problem,
        peers,
        members: others,
        split_since,
        shard: None,
    }
}
