//! The checks of `folklore doctor`.

use std::{collections::BTreeMap, time::Duration};

use folklore_api::{self as api, ApiResult, BankState, Check, MemberState, NatKind};
use folklore_banks::Snapshot;
use folklore_config::RAISED_BY;
use folklore_formats::brief;
use folklore_ingest::SharedRule;
use folklore_net::DialError;
use folklore_privacy::redacted;
use folklore_sharing::{Upgrades, guest_quota};
use folklore_store::{
    search::index::dense::SpaceOnDisk,
    storage::{bank::BankInfo, runs::log::MAX_OPEN_RUNS},
};

use super::{
    Admin,
    advice::{limitation, remedy},
    fleet, recovery, secrets, shards,
};

/// The rules from prompts that the report quotes. The rest are only counted.
const MAX_SHARED_RULES: usize = 50;
/// A node counts as full for this long after it has turned a peer away.
const FULL_FOR: Duration = Duration::from_secs(300);

impl Admin {
    /// The report ends with `others`, the checks of parts outside the memory.
    pub fn doctor(&self, request: api::DoctorRequest, others: Vec<Check>) -> ApiResult<api::DoctorResponse> {
        let snapshot = &self.snapshot()?;
        let mut checks = Vec::new();
        if request.secrets {
            checks.extend(secrets::scan(&self.banks.store, self.banks.home.dir())?);
        }
        checks.push(self.check_identity()?);
        checks.extend(self.check_stores(snapshot, request.verify));
        checks.extend(self.check_banks());
        checks.extend(self.banks.all().iter().filter_map(|bank| self.check_trust(bank)));
        checks.extend(self.banks.all().iter().filter_map(|bank| guest_quota::check(&self.banks, bank)));
        checks.extend(self.banks.all().iter().filter_map(|bank| self.ingest.write_tokens().check(bank)));
        checks.extend(self.check_capacity());
        let info = self.peers.network_info(snapshot);
        if self.banks.home.config().network.no_listen {
            let relays = format!("no direct connections are accepted; reachable through {} relays", info.relays.len());
            checks.push(Check::new("listening", true, "off, as configured: this node dials its peers"));
            checks.push(Check::new("reachable", true, relays));
        } else {
            let advice = match self.mailboxes.all().is_empty() {
                true => remedy(self.is_fleet_site()),
                false => "Banks that sync through git need none",
            };
            checks.extend([self.check_listening(), check_reachable(&info, advice)]);
        }
        checks.extend(check_pre_shared_key(&info, snapshot));
        checks.extend(check_limits(&info.limit_hits, self.network.time_since_full()));
        checks.extend(self.check_embedder());
        checks.push(self.reranker.check(&self.banks.catalogue));
        checks.extend(self.check_jobs());
        checks.extend(self.check_load());
        checks.extend(self.check_window());
        checks.extend(self.check_playbook());
        checks.extend(self.induction.withheld_from_client().map(|detail| Check::new("client", true, detail)));
        checks.extend(self.check_shared_rules()?);
        checks.extend(self.review.check_leftovers()?);
        checks.extend(self.check_lost_rules()?);
        checks.extend(self.review.check_examples());
        checks.extend(self.check_open_runs());
        checks.extend(self.ingest.pooling().check());
        checks.extend(self.threads.checks()?);
        let health = self.health_at(snapshot)?;
        checks.push(check_peers(snapshot, &health));
        checks.extend(health.banks.iter().filter_map(check_replication));
        checks.extend(health.banks.iter().filter_map(check_members));
        let mut copies: Vec<Check> = health.banks.iter().filter_map(shards::check_copies).collect();
        copies.sort_by(|a, b| a.name.cmp(&b.name));
        checks.extend(copies);
        for link in self.mailboxes.all() {
            let Some(bank) = link.bank() else { continue };
            checks.extend(Upgrades::of(&self.banks, &link, &bank).check(&bank));
        }
        checks.extend(health.duplicate_identities.iter().map(|id| check_duplicate(id, &health.node)));
        checks.extend(others);
        Ok(api::DoctorResponse { ok: checks.iter().all(|c| c.ok), checks })
    }

    fn check_identity(&self) -> ApiResult<Check> {
        let private = self.banks.home.identity_exposure()? == 0;
        let detail = if private {
            format!("node {}, key private", self.banks.me)
        } else {
            "others on this machine can read the key: chmod 600 identity.key".into()
        };
        Ok(Check::new("identity", private, detail))
    }

    /// Checks the database file, unreadable values and startup recovery.
    pub(super) fn check_database(&self, snapshot: &Snapshot) -> Vec<Check> {
        let storage = self.storage();
        let mut checks = vec![Check::new("database", storage.rewrite_failed.is_none(), database_line(&storage))];
        if !storage.unreadable.is_empty() {
            let detail = format!("{}: restart the daemon to attempt recovery", storage.unreadable.join("; "));
            checks.push(Check::new("unreadable", false, detail));
        }
        let recovery = recovery::report(&self.banks.store, &self.opening, snapshot);
        let mut opened = recovery.as_ref().map_or_else(|| "opened cleanly".to_owned(), |r| r.lines.join("; "));
        let is_complete = recovery.is_none_or(|r| r.complete);
        // Peers refill only records and lessons, so runs and settings may still be lost after that.
        let has_loss = self.banks.store.still_lost().is_some();
        if has_loss {
            opened += &format!(
                ". {} has lost data: if no peer has it, restore a backup, or delete {} and restart",
                self.banks.home.database_file().display(),
                self.banks.home.store_dir().join("bank.lost").display()
            );
        } else if !is_complete && self.banks.store.may_lack() {
            opened += ". Without a peer, restore a backup if anything is missing, or restart to clear this";
        }
        checks.push(Check::new("bank", is_complete && !has_loss, opened));
        checks
    }

    fn check_banks(&self) -> Vec<Check> {
        let check = |bank: BankInfo| {
            let missing = self.banks.catalogue.awaited_bodies(&bank.id);
            let records = self.banks.store.record_count(&bank.id);
            let detail = match missing.first() {
                None => format!("{records} records, no lesson bodies missing"),
                Some(first) => format!(
                    "{records} records, {} bodies missing: they are requested at every sync. If no peer has them, give \
                     each one up, starting with 'folklore forget {first}'",
                    missing.len()
                ),
            };
            Check::new(format!("bank {}", brief(&bank.name)), missing.is_empty(), detail)
        };
        self.banks.all().into_iter().map(check).collect()
    }

    /// Informational: only the user can judge whether such a rule is personal.
    fn check_shared_rules(&self) -> ApiResult<Vec<Check>> {
        const NAME: &str = "shared prompt";
        let rules = self.jobs.ingest.shared_rules()?;
        let describe = |SharedRule { id, bank_name, words }: &SharedRule| {
            let detail = format!(
                "an earlier release put your words into bank {}: {:?}. If they are personal: folklore forget \
                 --everywhere {}",
                brief(bank_name),
                redacted(words),
                api::short_id(&id.to_string())
            );
            Check::new(NAME, true, detail)
        };
        let mut checks: Vec<Check> = rules.iter().take(MAX_SHARED_RULES).map(describe).collect();
        if rules.len() > MAX_SHARED_RULES {
            let more = rules.len() - MAX_SHARED_RULES;
            checks.push(Check::new(NAME, true, format!("and {more} more: folklore list --author me standing rule")));
        }
        Ok(checks)
    }

    /// Fails when so many runs are open that `begin` is refused.
    /// Distrust is the node working as intended, so the check passes.
    fn check_trust(&self, bank: &BankInfo) -> Option<Check> {
        Some(Check::new(format!("trust in {}", brief(&bank.name)), true, self.banks.distrust_warning(bank)?))
    }

    fn check_open_runs(&self) -> Option<Check> {
        let mut open = self.banks.store.runs_here();
        open.retain(|run| run.ended.is_none() && run.copy_of.is_none() && !run.is_state());
        let idlest = open.iter().min_by_key(|run| run.touched_ms).filter(|_| open.len() >= MAX_OPEN_RUNS)?;
        let detail = format!(
            "{MAX_OPEN_RUNS} runs are open, the limit, so 'folklore begin' is refused: end abandoned ones ('folklore \
             runs' lists them), starting with 'folklore end {}@{} --outcome unknown'",
            idlest.name, idlest.lease
        );
        Some(Check::new("runs", false, detail))
    }

    fn check_listening(&self) -> Check {
        let listening = self.network.listening();
        let mut detail =
            if listening.is_empty() { "nowhere: peers cannot reach this node".into() } else { listening.join(", ") };
        if let Some(warning) = self.banks.home.listening_warning() {
            detail += &format!("; warning: {warning}");
        }
        Check::new("listening", !listening.is_empty(), detail)
    }

    fn check_embedder(&self) -> Option<Check> {
        let embedding = self.embedders.external()?;
        let detail = match (&embedding.error, embedding.answers) {
            (Some(error), _) => format!("{}: {error}", embedding.service),
            (None, true) => format!("{} answers", embedding.service),
            (None, false) => format!("{} is still indexing; {} answers", embedding.service, embedding.stand_in()),
        };
        Some(Check::new("embedder", embedding.error.is_none(), detail))
    }

    /// Reported only if a job has failed.
    fn check_jobs(&self) -> Option<Check> {
        let (waiting, failed) = self.induction.jobs.counts();
        let detail =
            format!("{failed} failed, {waiting} queued: 'folklore jobs' shows why, and can retry or drop them");
        (failed > 0).then(|| Check::new("models", false, detail))
    }

    /// Disk usage of each embedder's vectors.
    pub(super) fn check_vectors(&self) -> Check {
        let spaces = match self.banks.catalogue.vectors_on_disk() {
            Ok(spaces) => spaces,
            Err(error) => return Check::new("vectors", false, error.to_string()),
        };
        let used = self.banks.catalogue.embedders();
        let awaited = self.awaited_embedder();
        let line = |space: &SpaceOnDisk| {
            let of = space.embedder.as_ref().map_or("an unknown embedder", |embedder| &embedder.name);
            let is_used = space.embedder.as_ref().is_some_and(|embedder| used.contains(embedder));
            let unused = match &awaited {
                _ if is_used => String::new(),
                Some(service) => format!(", kept until {service} has taken over"),
                None => {
                    let dir = space.dir.display();
                    format!(", not in use: to free the space, stop the node and remove {dir}")
                }
            };
            format!("{of} {}{unused}", mb(space.disk_bytes))
        };
        Check::new("vectors", true, spaces.iter().map(line).collect::<Vec<_>>().join("; "))
    }

    /// An embedding service that may still need currently unused vectors, which are expensive to recompute.
    fn awaited_embedder(&self) -> Option<String> {
        match &self.embedders.embedding {
            Some(embedding) => Some(embedding.progress()).filter(|p| !p.has_taken_over).map(|p| p.service),
            // The daemon may have been started without the configured embedder.
            None if !self.banks.home.names_embedder() => None,
            None => Some("the embedding service that the data directory names".into()),
        }
    }
}

fn check_reachable(info: &api::NetworkInfo, advice: &str) -> Check {
    let by_relay = info.relays.len();
    if let Some(limitation) = limitation(&info.announced).filter(|_| info.nat != NatKind::Private) {
        // Not a fault: a node that dials its peers, or syncs through git, needs no address.
        return Check::new("reachable", true, format!("this node has {limitation}. {advice}"));
    }
    let detail = match (info.nat, by_relay) {
        (NatKind::Public, _) => "publicly reachable".to_owned(),
        (NatKind::Private, 0) => "behind a NAT, and no relay known: name one with 'folklore up --via ADDR'".into(),
        (NatKind::Private, n) => format!("behind a NAT, reachable through {n} relays"),
        (NatKind::Unknown, 0) => "not tested: no node that tests it ('up --relay') is connected".into(),
        (NatKind::Unknown, n) => format!("not tested, reachable through {n} relays"),
    };
    Check::new("reachable", info.nat != NatKind::Private || by_relay > 0, detail)
}

/// Reported only if this node or a dialled peer uses a pre-shared key.
fn check_pre_shared_key(info: &api::NetworkInfo, snapshot: &Snapshot) -> Option<Check> {
    let dials = snapshot.dialing.iter().map(|dial| &dial.last_error);
    // A failure at an unverified address says nothing about the local key.
    let peers = snapshot.peers.iter().filter(|peer| !peer.is_hearsay);
    let mut errors = dials.chain(peers.map(|peer| &peer.last_error)).flatten();
    if let Some(error) = errors.find(|error| matches!(error, DialError::PreSharedKey(_))) {
        return Some(Check::new("pre-shared key", false, error.to_string()));
    }
    let rejected = info.limit_hits.get("failed_handshakes").copied().unwrap_or(0);
    let detail = format!("in use, QUIC is off with it; {rejected} inbound connections had another key or none");
    info.private.then(|| Check::new("pre-shared key", true, detail))
}

/// Reported only if a configurable limit was hit.
fn check_limits(hits: &BTreeMap<String, u64>, since_full: Option<Duration>) -> Option<Check> {
    let hit = |(name, setting): &(&str, &str)| {
        let count = hits.get(*name).filter(|count| **count > 0)?;
        Some(format!("network.{setting} {count} times"))
    };
    let hit: Vec<String> =
        [("inbound_peers", "limits.max_inbound_peers")].iter().chain(&RAISED_BY).filter_map(hit).collect();
    let is_full = since_full.is_some_and(|time| time < FULL_FOR);
    let remedy = if is_full {
        "this node is turning peers away. Raise the limit in folklore.toml, with max_inbound_peers below max_peers, or \
         add a holder"
    } else {
        "raise it in folklore.toml if that was no attack"
    };
    (!hit.is_empty()).then(|| Check::new("limits", !is_full, format!("hit {}: {remedy}", hit.join(", "))))
}

fn check_peers(snapshot: &Snapshot, health: &api::NetworkHealth) -> Check {
    let (known, connected) = (snapshot.peers.len(), snapshot.peers.iter().filter(|p| p.connected).count());
    let detail = match (known, connected) {
        (0, _) => "no address of a peer is known: 'folklore bank invite' and 'folklore bank join' connect nodes".into(),
        (_, 0) => format!("none of {known} known peers is connected; dialling continues"),
        _ => format!("{connected} connected, {known} in the address book"),
    };
    // Former members and query-only visitors are not missed.
    let is_isolated = |bank: &api::BankHealth| matches!(bank.state, BankState::CutOff | BankState::Refused);
    let alone = health.banks.iter().filter(|bank| bank.state == BankState::Alone);
    let excused: Vec<&String> = alone.flat_map(|bank| &bank.members).map(|member| &member.id).collect();
    let needs_peers = snapshot.peers.iter().any(|peer| peer.named && !excused.contains(&&peer.id.to_string()))
        || health.banks.iter().any(is_isolated);
    Check::new("peers", known == 0 || connected > 0 || !needs_peers, detail)
}

/// Reported only for a bank that is shared.
fn check_replication(bank: &api::BankHealth) -> Option<Check> {
    let peers = format!("{} connected", bank.connected_peers);
    let detail = match (&bank.problem, bank.state) {
        (Some(problem), _) => problem.clone(),
        (None, BankState::Alone) => return None,
        (None, BankState::QueryOnly) => format!("query-only, {peers}"),
        (None, BankState::InSync) if bank.connected_peers == 0 => {
            format!("in sync with its git remote {} s ago", bank.lag_seconds.unwrap_or_default())
        }
        (None, BankState::InSync) => format!("in sync {} s ago, {peers}", bank.lag_seconds.unwrap_or_default()),
        (None, _) => format!("syncing, {} records to fetch, {peers}", bank.missing_records),
    };
    // Most banks are called `home`.
    Some(Check::new(format!("sync {} ({:.8})", brief(&bank.name), bank.id), bank.problem.is_none(), detail))
}

/// Fails only for a split. One missing server is no fault of this node, and has its own alert.
fn check_members(bank: &api::BankHealth) -> Option<Check> {
    if bank.members.is_empty() || bank.state == BankState::QueryOnly {
        return None;
    }
    let mut detail = bank.census();
    if bank.count(MemberState::Missing) > 0 {
        detail += &format!("; warning: no contact with {}", fleet::names(&bank.members, MemberState::Missing));
    }
    let mut versions: BTreeMap<&str, usize> = BTreeMap::new();
    for member in &bank.members {
        *versions.entry(member.version.as_deref().unwrap_or("unknown")).or_default() += 1;
    }
    let versions: Vec<_> = versions.iter().map(|(version, count)| format!("{version} on {count}")).collect();
    detail += &format!("; version {}", versions.join(", "));
    Some(Check::new(format!("members {} ({:.8})", brief(&bank.name), bank.id), !bank.is_split(), detail))
}

fn check_duplicate(id: &str, me: &str) -> Check {
    let finding = if id == me {
        "this node keeps being displaced at its peers. Unless the link is faulty, a clone of this data directory is \
         running"
            .into()
    } else {
        format!(
            "two running nodes use the identity {id} and keep displacing each other, so a data directory was cloned"
        )
    };
    Check::new("duplicate identity", false, format!("{finding}: stop the copy and run 'folklore key reset' on it"))
}

fn database_line(storage: &api::StorageInfo) -> String {
    let mut line = format!("{} for {} of values", mb(storage.file_bytes), mb(storage.live_bytes));
    if storage.rewrites > 0 {
        line.push_str(&format!(", rewritten {} times", storage.rewrites));
    }
    if storage.resumed > 0 {
        line.push_str(&format!(", writes resumed {} times", storage.resumed));
    }
    if storage.rewriting {
        line.push_str(", being rewritten");
    }
    if let Some(reason) = &storage.rewrite_failed {
        line.push_str(&format!("; the last compaction failed: {reason}"));
    }
    line
}

fn mb(bytes: u64) -> String {
    format!("{:.1} MB", bytes as f64 / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_that_was_hit_is_named_by_the_setting_that_raises_it() {
        let hits = [("handshakes", 3), ("dials", 0), ("memory", 1), ("blocked", 9)];
        let hits = hits.map(|(name, count)| (name.to_owned(), count)).into();
        let check = check_limits(&hits, None).expect("two were hit");
        assert_eq!(
            check.detail,
            "hit network.limits.pending_inbound 3 times, network.limits.memory_mib 1 times: raise it in folklore.toml \
             if that was no attack"
        );
        assert_eq!(check_limits(&BTreeMap::from([("blocked".to_owned(), 9)]), None), None);
    }

    #[test]
    fn the_check_fails_only_while_peers_are_turned_away() {
        let hits = BTreeMap::from([("inbound_peers".to_owned(), 2)]);
        let is_ok = |since_full| check_limits(&hits, Some(since_full)).expect("one was hit").ok;
        assert_eq!([Duration::ZERO, FULL_FOR].map(is_ok), [false, true]);
    }
}
