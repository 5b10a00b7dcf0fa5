//! Sets up the log on stderr.

use std::io::{self, IsTerminal};

use tracing_subscriber::EnvFilter;

/// The target of what a command tells its user. It is shown at every level.
pub(super) const NOTES_TARGET: &str = "notes";
/// The crates that `folklore_node` re-exports. A directive for all of it selects them too.
const REEXPORTED_CRATES: [&str; 2] = ["folklore_net", "folklore_models"];
/// The modules of `folklore_node` as a filter may name them, and the targets under which they log.
const MODULE_TARGETS: [(&str, &str); 21] = [
    ("network", "folklore_net"),
    ("service", "folklore_models"),
    ("access", "folklore_node::interfaces::access"),
    ("client", "folklore_node::interfaces::client"),
    ("engine", "folklore_node::banks::engine"),
    ("episodes", "folklore_node::learning::episodes"),
    ("gateway", "folklore_node::interfaces::gateway"),
    ("hooks", "folklore_node::interfaces::hooks"),
    ("http", "folklore_node::interfaces::http"),
    ("induction", "folklore_node::learning::induction"),
    ("ingest", "folklore_node::learning::ingest"),
    ("install", "folklore_node::interfaces::install"),
    ("mailbox", "folklore_node::sharing::mailbox"),
    ("mcp", "folklore_node::interfaces::mcp"),
    ("metrics", "folklore_node::stats::metrics"),
    ("notes", "folklore_node::workspace::notes"),
    ("project", "folklore_node::workspace::project"),
    ("sanitize", "folklore_node::privacy::sanitize"),
    ("scan", "folklore_node::learning::scan"),
    ("transfer", "folklore_node::sharing::transfer"),
    ("usage", "folklore_node::stats::usage"),
];

/// `FOLKLORE_LOG` overrides `verbose`. With `json`, each event is one JSON object on a line.
pub(super) fn init(verbose: u8, json: bool) {
    let own = |level: &str| {
        ["folklore_node", "folklore_store", "folklore_protocol"].map(|name| format!("{name}={level}")).join(",")
    };
    // Kademlia warns about an empty routing table, which is normal without a public bank.
    let filter = match verbose {
        0 => "warn,libp2p_kad=error".to_owned(),
        1 => format!("warn,libp2p_kad=error,{}", own("info")),
        2 => format!("info,libp2p_kad=error,{}", own("debug")),
        _ => "debug".to_owned(),
    };
    let filter = format!("{filter},{NOTES_TARGET}=info");
    let given = std::env::var("FOLKLORE_LOG").ok().and_then(|given| EnvFilter::try_new(with_aliases(&given)).ok());
    let filter = given.unwrap_or_else(|| EnvFilter::new(with_aliases(&filter)));
    // sled logs all written bytes, including the text of active runs, and rmcp logs requests before redaction.
    let quiet = ["sled=warn", "rmcp=error"].into_iter().filter_map(|directive| directive.parse().ok());
    let filter = quiet.fold(filter, EnvFilter::add_directive);
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        // Otherwise a failed log write (full disk, closed pipe) would panic the logging thread.
        .log_internal_errors(false);
    // Fails harmlessly if a subscriber is already set, as in tests.
    let _ = if json { builder.json().flatten_event(true).try_init() } else { builder.try_init() };
}

/// Adds a directive for each target that the filter names by another path. More specific directives come later, and the
/// filter's own come last, so that they win.
fn with_aliases(filter: &str) -> String {
    let given: Vec<_> = filter.split(',').map(|it| it.split_once('=').unwrap_or((it, "trace"))).collect();
    let mut added = Vec::new();
    for (_, level) in given.iter().filter(|(target, _)| *target == "folklore_node") {
        added.extend(REEXPORTED_CRATES.map(|name| format!("{name}={level},")));
    }
    for (target, level) in given {
        let Some(path) = target.strip_prefix("folklore_node::") else { continue };
        let (module, below) = path.split_at(path.find("::").unwrap_or(path.len()));
        if let Some((_, actual)) = MODULE_TARGETS.iter().find(|(name, _)| *name == module) {
            added.push(format!("{actual}{below}={level},"));
        }
    }
    added.concat() + filter
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled, subscriber::with_default};

    use super::*;

    #[test]
    fn a_filter_for_the_node_covers_the_network_and_the_model_clients() {
        for (filter, expected) in [
            ("warn", [false, false]),
            ("folklore_node=debug", [true, true]),
            ("folklore_node", [true, true]),
            ("folklore_node::network::swarm=debug", [true, false]),
            ("folklore_node::service=debug", [false, true]),
            ("folklore_node::network=warn,folklore_node=debug", [false, true]),
            ("folklore_models=warn,folklore_node=debug", [true, false]),
        ] {
            let subscriber = tracing_subscriber::fmt().with_env_filter(with_aliases(filter)).finish();
            let shown = with_default(subscriber, || {
                [
                    enabled!(target: "folklore_net::swarm", Level::DEBUG),
                    enabled!(target: "folklore_models::call", Level::DEBUG),
                ]
            });
            assert_eq!(shown, expected, "{filter}");
        }
    }

    #[test]
    fn a_filter_may_name_a_module_without_its_part() {
        for (filter, expected) in [
            ("folklore_node::engine=debug", true),
            ("folklore_node::engine::storage", true),
            ("folklore_node::banks::engine=debug", true),
            ("folklore_node=debug,folklore_node::engine=warn", false),
            ("folklore_node::http=debug", false),
        ] {
            let subscriber = tracing_subscriber::fmt().with_env_filter(with_aliases(filter)).finish();
            let shown =
                with_default(subscriber, || enabled!(target: "folklore_node::banks::engine::storage", Level::DEBUG));
            assert_eq!(shown, expected, "{filter}");
        }
    }
}
