//! The doctor: what is looked at, and what it says.

use std::collections::BTreeMap;

use folklore_store::{index::dense::SpaceOnDisk, runs::log::MAX_OPEN_RUNS};

use super::{Memory, read_failed, teach::brief};
use crate::{
    api::{self, Answer, Check, NatKind},
    embedding::EmbedderOptions,
    engine::Snapshot,
    network::DialError,
    settings::RAISED_BY,
};

impl Memory {
    pub(super) fn examine(&self, request: api::DoctorRequest, snapshot: &Snapshot) -> Answer<api::DoctorResponse> {
        let mut checks = Vec::new();
        if request.secrets {
            checks.extend(self.look_for_secrets()?);
        }
        checks.push(self.check_identity()?);
        checks.extend(self.check_storage(snapshot));
        checks.extend(self.check_banks());
        let info = self.network_info(snapshot);
        checks.push(self.check_listening());
        checks.push(check_reachable(&info));
        checks.extend(check_pre_shared_key(&info, snapshot));
        checks.extend(check_limits(&info.limit_hits));
        checks.extend(self.check_embedder());
        checks.push(self.check_vectors());
        checks.extend(self.check_jobs());
        checks.extend(self.check_open_runs());
        checks.push(check_peers(snapshot));
        if request.verify {
            checks.push(self.check_hashes()?);
        }
        Ok(api::DoctorResponse { ok: checks.iter().all(|c| c.ok), checks })
    }

    fn check_identity(&self) -> Answer<Check> {
        let private = self.0.home.identity_exposure()? == 0;
        let detail = if private {
            format!("node {}, key private", self.me())
        } else {
            "others on this machine can read the key: chmod 600 identity.key".into()
        };
        Ok(Check::new("identity", private, detail))
    }

    /// Whether the bank can be written, its file, what of it cannot be read, and how it was opened.
    fn check_storage(&self, snapshot: &Snapshot) -> Vec<Check> {
        let storage = self.storage();
        let mut checks: Vec<Check> =
            storage.stopped.iter().map(|reason| Check::new("writing", false, reason)).collect();
        checks.push(Check::new("database", storage.rewrite_failed.is_none(), database_line(&storage)));
        if !storage.unreadable.is_empty() {
            let detail = format!("{}: restart to recover what can be", storage.unreadable.join("; "));
            checks.push(Check::new("unreadable", false, detail));
        }
        let recovery = self.recovery(snapshot);
        let opened = recovery.as_ref().map_or_else(|| "opened as it was left".to_owned(), |r| r.lines.join("; "));
        checks.push(Check::new("bank", recovery.is_none_or(|r| r.mended), opened));
        checks
    }

    fn check_banks(&self) -> Vec<Check> {
        let check = |bank: folklore_store::bank::BankInfo| {
            let missing = self.0.store.missing_bodies(&bank.id).len();
            let records = self.0.store.record_count(&bank.id);
            let detail = if missing == 0 {
                format!("{records} records, every body there")
            } else {
                format!("{records} records, {missing} bodies missing: they are asked for at every contact")
            };
            Check::new(format!("bank {}", brief(&bank.name)), missing == 0, detail)
        };
        self.0.store.banks().into_iter().map(check).collect()
    }

    /// Fails when so many runs are open that `begin` is refused.
    fn check_open_runs(&self) -> Option<Check> {
        let mut open = self.0.store.runs_here();
        open.retain(|run| run.ended.is_none() && run.copy_of.is_none());
        let idlest = open.iter().min_by_key(|run| run.touched_ms).filter(|_| open.len() >= MAX_OPEN_RUNS)?;
        let detail = format!(
            "{MAX_OPEN_RUNS} runs are open, the limit, so 'folklore begin' is refused: end abandoned ones ('folklore \
             runs' lists them), starting with 'folklore end {}@{} --outcome unknown'",
            idlest.name, idlest.lease
        );
        Some(Check::new("runs", false, detail))
    }

    fn check_listening(&self) -> Check {
        let listening = self.0.network.listening();
        let detail =
            if listening.is_empty() { "nowhere: peers cannot reach this node".into() } else { listening.join(", ") };
        Check::new("listening", !listening.is_empty(), detail)
    }

    fn check_embedder(&self) -> Option<Check> {
        let embedding = self.embedding()?;
        let detail = match (&embedding.error, embedding.answers) {
            (Some(error), _) => format!("{}: {error}", embedding.service),
            (None, true) => format!("{} answers", embedding.service),
            (None, false) => format!("{} is at work; {} answers", embedding.service, embedding.stand_in()),
        };
        Some(Check::new("embedder", embedding.error.is_none(), detail))
    }

    /// Nothing where no model was ever asked in vain.
    fn check_jobs(&self) -> Option<Check> {
        let (waiting, failed) = self.0.induction.jobs.counts();
        let detail =
            format!("{failed} given up, {waiting} waiting: 'folklore jobs' says why, and takes them up or drops them");
        (failed > 0).then(|| Check::new("models", false, detail))
    }

    /// What the vectors of each embedder take on disk.
    fn check_vectors(&self) -> Check {
        let spaces = match self.0.catalogue.vectors_on_disk() {
            Ok(spaces) => spaces,
            Err(error) => return Check::new("vectors", false, error.to_string()),
        };
        let used = self.0.catalogue.embedders();
        let awaited = self.awaited_embedder();
        let line = |space: &SpaceOnDisk| {
            let of = space.embedder.as_ref().map_or("an unknown embedder", |embedder| &embedder.name);
            let is_used = space.embedder.as_ref().is_some_and(|embedder| used.contains(embedder));
            let unused = match &awaited {
                _ if is_used => String::new(),
                Some(service) => format!(", kept until {service} has taken over"),
                None => {
                    let dir = space.dir.display();
                    format!(", not in use: unless it is to answer again, stop the node and remove {dir} to free it")
                }
            };
            format!("{of} {}{unused}", mb(space.disk_bytes))
        };
        Check::new("vectors", true, spaces.iter().map(line).collect::<Vec<_>>().join("; "))
    }

    /// The service that may still need vectors which nobody uses now, its own or those of the one before it: making them again
    /// costs as much as the first time.
    fn awaited_embedder(&self) -> Option<String> {
        match &self.0.embedding {
            Some(embedding) => Some(embedding.progress()).filter(|p| !p.has_taken_over).map(|p| p.service),
            // This start may do without the one that the home names.
            None if self.0.home.embedder_options().is_ok_and(|named| named == EmbedderOptions::default()) => None,
            None => Some("the embedding service that the home names".into()),
        }
    }

    /// Reads everything and checks it. Takes as long as the bank is large; `status` tells how far it is.
    fn check_hashes(&self) -> Answer<Check> {
        let _told = Told(self);
        let report = self.0.store.verify(|at| {
            *self.verifying() = Some(api::Verifying { done: at.done as u64, total: at.total as u64 });
        });
        let report = report.map_err(read_failed)?;
        Ok(Check::new("hashes and signatures", report.ok(), report.to_string()))
    }
}

fn check_reachable(info: &api::NetworkInfo) -> Check {
    let by_relay = info.relays.len();
    let detail = match (info.nat, by_relay) {
        (NatKind::Public, _) => "others dialled this node and got through".to_owned(),
        (NatKind::Private, 0) => "behind a NAT, and no relay known: name one with 'folklore up --via ADDR'".into(),
        (NatKind::Private, n) => format!("behind a NAT, reachable through {n} relays"),
        (NatKind::Unknown, 0) => "not tested: no node that tests it ('up --relay') is connected".into(),
        (NatKind::Unknown, n) => format!("not tested, reachable through {n} relays"),
    };
    Check::new("reachable", info.nat != NatKind::Private || by_relay > 0, detail)
}

/// Nothing where this node has no such key and nobody answered under one.
fn check_pre_shared_key(info: &api::NetworkInfo, snapshot: &Snapshot) -> Option<Check> {
    let dials = snapshot.dialing.iter().map(|dial| &dial.last_error);
    // What answers at an address that a peer told of says nothing of the key here.
    let peers = snapshot.peers.iter().filter(|peer| !peer.is_hearsay);
    let mut errors = dials.chain(peers.map(|peer| &peer.last_error)).flatten();
    if let Some(error) = errors.find(|error| matches!(error, DialError::PreSharedKey(_))) {
        return Some(Check::new("pre-shared key", false, error.to_string()));
    }
    let strangers = info.limit_hits.get("failed_handshakes").copied().unwrap_or(0);
    let detail = format!("in use, QUIC is off with it; {strangers} inbound connections had another key or none");
    info.private.then(|| Check::new("pre-shared key", true, detail))
}

/// Nothing where no bound was hit that a person can raise.
fn check_limits(hits: &BTreeMap<String, u64>) -> Option<Check> {
    let hit = |(name, setting): &(&str, &str)| {
        let count = hits.get(*name).filter(|count| **count > 0)?;
        Some(format!("{setting} {count} times"))
    };
    let hit: Vec<String> = RAISED_BY.iter().filter_map(hit).collect();
    let detail = format!("hit {}: raise it in network.json if that was no attack", hit.join(", "));
    (!hit.is_empty()).then(|| Check::new("limits", true, detail))
}

fn check_peers(snapshot: &Snapshot) -> Check {
    let (known, connected) = (snapshot.peers.len(), snapshot.peers.iter().filter(|p| p.connected).count());
    let detail = match (known, connected) {
        (0, _) => "none known: 'folklore bank invite' and 'folklore bank join' connect nodes".into(),
        (_, 0) => format!("none of {known} known peers is connected; they are dialled again and again"),
        _ => format!("{connected} of {known} known peers connected"),
    };
    Check::new("peers", known == 0 || connected > 0, detail)
}

/// Ends the word on how far a check has come, however it ends.
struct Told<'a>(&'a Memory);

impl Drop for Told<'_> {
    fn drop(&mut self) {
        *self.0.verifying() = None;
    }
}

/// The database file in words.
fn database_line(storage: &api::StorageInfo) -> String {
    let mut line = format!("{} for {} of values", mb(storage.file_bytes), mb(storage.live_bytes));
    if storage.rewrites > 0 {
        line.push_str(&format!(", rewritten {} times", storage.rewrites));
    }
    if storage.resumed > 0 {
        line.push_str(&format!(", writing was taken up again {} times", storage.resumed));
    }
    if storage.rewriting {
        line.push_str(", being rewritten");
    }
    if let Some(reason) = &storage.rewrite_failed {
        line.push_str(&format!("; the last rewrite came to nothing: {reason}"));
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
        let check = check_limits(&hits).expect("two were hit");
        assert_eq!(
            check.detail,
            "hit limits.pending_inbound 3 times, limits.memory_mib 1 times: raise it in network.json if that was no attack"
        );
        assert_eq!(check_limits(&BTreeMap::from([("blocked".to_owned(), 9)])), None);
    }
}
