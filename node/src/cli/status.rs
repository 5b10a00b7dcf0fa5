//! `folklore status`: print the node's identity, banks, peers and health.

use folklore_api::{
    ApiResult, EmbeddingInfo, InductionInfo, NatKind, NetworkInfo, Status, StorageInfo, ThreadCounts, Traffic,
};

use super::{
    Context, bank, peers,
    reachability::warn_of_listening,
    words::{bytes, count, fields, indent, short_node, table, with_lines},
};

pub(super) async fn run(context: &mut Context) -> ApiResult<u8> {
    let code = context.get("status", text).await?;
    warn_of_listening(context)?;
    Ok(code)
}

pub(super) fn text(s: &Status) -> String {
    let Status { commit, wire_traffic, lessons_in_conflict, threads, reranking, .. } = s;
    let commit = commit.as_ref().map(|commit| format!("commit {commit}, ")).unwrap_or_default();
    let listening = if s.listening.is_empty() { "nowhere".to_owned() } else { s.listening.join("\n") };
    let about = fields(&[
        ("node", &s.node),
        ("version", &format!("{} ({commit}pid {})", s.version, s.pid)),
        ("data dir", &s.data),
        ("http", &s.http),
        ("listening", &listening),
        ("reachable", &reachable(&s.network)),
        ("relay", &s.network.relay.map(|r| relaying(r.reservations, r.circuits)).unwrap_or_default()),
        ("dht", &dht(&s.network)),
        ("private", if s.network.private { "a pre-shared key is in use; QUIC is off" } else { "" }),
        ("limits", &limits(&s.network)),
        ("embedder", &format!("{} {} ({} dimensions)", s.embedder.name, s.embedder.revision, s.embedder.dim)),
        ("re-ranker", &reranking.as_ref().map(ToString::to_string).unwrap_or_default()),
        ("service", &s.embedding.as_ref().map(embedding).unwrap_or_default()),
        ("jobs", &format!("{} queued, {} failed", s.jobs.waiting, s.jobs.failed)),
        ("grades", &s.undelivered_grades.summary().unwrap_or_default()),
        ("conflicts", &conflicts(*lessons_in_conflict)),
        ("model", &s.induction.as_ref().map(induction).unwrap_or_default()),
        ("traffic", &traffic(s.traffic, *wire_traffic)),
        ("secrets", &format!("rule set {}", s.redaction.rules_version)),
        ("database", &storage(&s.storage)),
        ("threads", &thread_counts(threads)),
        ("recovery", &s.recovery.as_ref().map(|lines| lines.join("\n")).unwrap_or_default()),
    ]);
    let owner = |id: &str| if id == s.node { "own".to_owned() } else { format!("of {}", short_node(id)) };
    let banks = table(s.banks.iter().map(|it| bank::row(it, false, owner(&it.owner))));
    let section = |rows: &str| indent(if rows.is_empty() { "none" } else { rows }, "  ");
    let peers = peers::listing(&s.peers, &s.network.dialing);
    format!("{about}\nbanks\n{}\npeers\n{}", section(&banks), section(&peers))
}

fn conflicts(lessons: u64) -> String {
    if lessons == 0 { String::new() } else { format!("{}: see 'folklore review'", count(lessons, "lesson")) }
}

fn thread_counts(threads: &ThreadCounts) -> String {
    if threads.bytes == 0 {
        return String::new();
    }
    format!("{}, {} on disk, {} with too few copies", threads.count, bytes(threads.bytes), threads.too_few_copies)
}

fn traffic(messages: Traffic, wire: Option<Traffic>) -> String {
    let both_ways = |it: Traffic| format!("{} in, {} out", bytes(it.bytes_in), bytes(it.bytes_out));
    match wire {
        Some(wire) => format!("{} (messages alone: {})", both_ways(wire), both_ways(messages)),
        None => both_ways(messages),
    }
}

/// Formats the status of the embedding service.
fn embedding(e: &EmbeddingInfo) -> String {
    let doing = match (e.answers, e.waiting) {
        (true, Some(0)) => "is active".to_owned(),
        (true, Some(n)) => format!("is active; {n} new lessons to embed"),
        (false, Some(n)) => format!("is indexing, {} to go; using {}", count(n, "lesson"), e.stand_in()),
        (_, None) => format!("has not responded yet; using {}", e.stand_in()),
    };
    let failed =
        if e.failed > 0 { format!("; {} could not be embedded", count(e.failed, "lesson")) } else { String::new() };
    let errors: String = e.error.iter().chain(&e.former_trouble()).map(|error| format!("\n{error}")).collect();
    format!("{} {doing}{failed}{errors}", e.service)
}

/// Formats the status of model-based induction.
fn induction(i: &InductionInfo) -> String {
    let mut lines = vec![match (&i.service, i.ended) {
        (Some(service), true) => format!("{service}, also for runs that end here"),
        (Some(service), false) => service.clone(),
        (None, _) => "none configured; jobs are from earlier requests".to_owned(),
    }];
    if i.waiting + i.failed > 0 {
        lines.push(format!("{} queued, {} failed: 'folklore jobs' shows them", count(i.waiting, "job"), i.failed));
    }
    let again = i.retry_in_s.map_or_else(String::new, |seconds| format!(" (again in {seconds} s)"));
    lines.extend(i.error.as_ref().map(|error| format!("{error}{again}")));
    lines.join("\n")
}

fn reachable(network: &NetworkInfo) -> String {
    let nat = match network.nat {
        NatKind::Unknown => "not tested",
        NatKind::Public => "yes, confirmed by dial-back",
        NatKind::Private => "no, behind a NAT",
    };
    let through = match network.relays.is_empty() {
        true => String::new(),
        false => format!("; through {}", network.relays.iter().map(|r| short_node(r)).collect::<Vec<_>>().join(" ")),
    };
    with_lines(format!("{nat}{through}"), network.external.iter().cloned())
}

fn relaying(reservations: u64, circuits: u64) -> String {
    format!("for {}, {}", count(reservations, "node"), count(circuits, "circuit"))
}

fn dht(network: &NetworkInfo) -> String {
    let dht = network.dht;
    if !dht.serving && dht.published == 0 {
        return String::new();
    }
    let banks = count(dht.published, "public bank");
    format!("{} known, {banks} announced, {} tracked for other nodes", count(dht.nodes, "node"), dht.kept)
}

/// Lists the limits that were reached, if any.
fn limits(network: &NetworkInfo) -> String {
    let hit = network.limit_hits.iter().filter(|(_, count)| **count > 0);
    let hit: Vec<String> = hit.map(|(name, times)| format!("{name} {}", count(*times, "time"))).collect();
    if hit.is_empty() { String::new() } else { format!("hit: {}", hit.join(", ")) }
}

/// Formats the database size, followed by any problems.
fn storage(s: &StorageInfo) -> String {
    let mut lines = vec![format!("{} on disk, {} of live data", bytes(s.file_bytes), bytes(s.live_bytes))];
    lines.extend(s.rewriting.then(|| "compaction in progress".to_owned()));
    lines.extend(s.rewrite_failed.as_ref().map(|reason| format!("the last compaction failed: {reason}")));
    lines.extend(s.stopped.clone());
    lines.extend(s.unreadable.iter().map(|value| format!("cannot be read: {value}")));
    lines.extend(s.verifying.map(|v| format!("verifying: {} of {}", v.done, v.total)));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_limits_that_were_reached_are_listed() {
        let limit_hits = [("peers".to_owned(), 2), ("dials".to_owned(), 0)].into();
        assert_eq!(limits(&NetworkInfo { limit_hits, ..NetworkInfo::default() }), "hit: peers 2 times");
    }
}
