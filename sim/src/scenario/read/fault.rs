//! Converts a `[[fault]]`, whose keys depend on its kind.

use toml::Value;

use super::BEFORE_THE_END;
use crate::scenario::{
    Fault,
    FaultKind::{self, *},
    Run, Site, defaults, nodes,
    place::{Result, ScenarioPosition},
    schema,
};

pub(super) fn read(table: &schema::Fault, place: &ScenarioPosition<'_>, run: &Run, sites: &[Site]) -> Result<Fault> {
    let at_ms = table.at.0;
    place.key("at").require(at_ms < run.duration_ms + run.settle_ms, BEFORE_THE_END)?;
    let kind = kind(table, place, sites)?;
    if must_end(&kind) && table.r#for.is_none() {
        return Err(place.missing("for"));
    }
    place.allow_only(&[&["kind", "at"], keys(&kind)].concat())?;
    Ok(Fault { at_ms, for_ms: table.r#for.map(|it| it.0), kind })
}

fn kind(table: &schema::Fault, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<FaultKind> {
    let node_set = |key: &str, selectors: &Option<Value>| {
        let selectors = place.required(key, selectors.as_ref())?;
        nodes::read(selectors, &place.key(key), sites)
    };
    let nodes = || node_set("nodes", &table.nodes);
    let groups = || match &table.groups {
        Some(groups) => nodes::read_groups(groups, &place.key("groups"), sites),
        None if sites.len() < 2 => Err(place.table_error("needs the key `groups`, since there is one site only")),
        None => Ok(nodes::by_site(sites)),
    };
    let every_ms = table.every.map_or(defaults::FAULT_EVERY_MS, |it| it.0);
    let identities = table.identities.map_or(defaults::IDENTITIES, |it| it.0);
    Ok(match table.kind.as_str().unwrap_or_default() {
        "drop-partition" => DropPartition { groups: groups()? },
        "hold-partition" => HoldPartition { groups: groups()? },
        "one-way" => OneWay { from: node_set("from", &table.from)?, to: node_set("to", &table.to)? },
        "bridge" => bridge(groups()?, node_set("bridge", &table.bridge)?),
        "isolate" => Isolate { nodes: nodes()? },
        "flapping" => Flapping {
            groups: groups()?,
            down_ms: place.required("down", table.down)?.0,
            up_ms: place.required("up", table.up)?.0,
        },
        "crash" => Crash { nodes: nodes()? },
        "pause" => Pause { nodes: nodes()? },
        "restart-lost-writes" => RestartLostWrites { nodes: nodes()? },
        "restore-old-copy" => RestoreOldCopy { nodes: nodes()?, age_ms: place.required("age", table.age)?.0 },
        "disk-full" => DiskFull { nodes: nodes()? },
        "clock-skew" => ClockSkew { nodes: nodes()?, by_ms: place.required("by", table.by)?.0 },
        "clock-drift" => ClockDrift { nodes: nodes()?, ppm: place.required("ppm", table.ppm)?.0 },
        "join" => Join { nodes: nodes()? },
        "leave" => Leave { nodes: nodes()? },
        "forge" => Forge { nodes: nodes()?, every_ms },
        "equivocate" => Equivocate { nodes: nodes()?, every_ms },
        "flood" => Flood { nodes: nodes()?, every_ms },
        "withhold" => Withhold { nodes: nodes()? },
        "stale-replay" => StaleReplay { nodes: nodes()?, every_ms },
        "poison" => Poison { nodes: nodes()?, every_ms },
        "sybil" => Sybil { nodes: nodes()?, identities, every_ms },
        _ => return Err(place.key("kind").must_be(format!("one of {}", FaultKind::NAMES.join(", ")))),
    })
}

/// The nodes of a bridge belong to no group.
fn bridge(mut groups: Vec<Vec<usize>>, bridge: Vec<usize>) -> FaultKind {
    for group in &mut groups {
        group.retain(|node| bridge.binary_search(node).is_err());
    }
    groups.retain(|group| !group.is_empty());
    Bridge { groups, bridge }
}

/// Without `for` a fault lasts to the end, but a dead node must come back for the run to show anything.
fn must_end(kind: &FaultKind) -> bool {
    matches!(
        kind,
        Crash { .. } | Pause { .. } | RestartLostWrites { .. } | RestoreOldCopy { .. } | HoldPartition { .. }
    )
}

/// The keys that a fault may have besides `kind` and `at`.
fn keys(kind: &FaultKind) -> &'static [&'static str] {
    match kind {
        DropPartition { .. } | HoldPartition { .. } => &["for", "groups"],
        OneWay { .. } => &["for", "from", "to"],
        Bridge { .. } => &["for", "groups", "bridge"],
        Flapping { .. } => &["for", "groups", "down", "up"],
        Isolate { .. } | Crash { .. } | Pause { .. } | RestartLostWrites { .. } | DiskFull { .. } | Withhold { .. } => {
            &["for", "nodes"]
        }
        RestoreOldCopy { .. } => &["for", "nodes", "age"],
        ClockSkew { .. } => &["for", "nodes", "by"],
        ClockDrift { .. } => &["for", "nodes", "ppm"],
        Join { .. } | Leave { .. } => &["nodes"],
        Forge { .. } | Equivocate { .. } | Flood { .. } | StaleReplay { .. } | Poison { .. } => {
            &["for", "nodes", "every"]
        }
        Sybil { .. } => &["for", "nodes", "identities", "every"],
    }
}
