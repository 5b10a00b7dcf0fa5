//! Sets up the log on stderr.

use std::io::{self, IsTerminal};

use tracing_subscriber::EnvFilter;

/// Log targets in a filter, and the crates that they also select. More specific targets come later, so that they win.
const ALIASES: [(&str, &str); 6] = [
    ("folklore_node=", "folklore_net="),
    ("folklore_node=", "folklore_models="),
    ("folklore_node::network=", "folklore_net="),
    ("folklore_node::network::", "folklore_net::"),
    ("folklore_node::service=", "folklore_models="),
    ("folklore_node::service::", "folklore_models::"),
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

/// Extends directives for `folklore_node` to the crates that it re-exports. The filter's own directives come last and win.
fn with_aliases(filter: &str) -> String {
    let mut directives = Vec::new();
    for (path, alias) in ALIASES {
        for directive in filter.split(',') {
            let directive = if directive.contains('=') { directive.to_owned() } else { format!("{directive}=trace") };
            directives.extend(directive.strip_prefix(path).map(|rest| format!("{alias}{rest},")));
        }
    }
    directives.concat() + filter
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
}
