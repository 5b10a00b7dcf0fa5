//! Sets up the log on stderr.

use std::io::{self, IsTerminal};

use tracing_subscriber::EnvFilter;

/// The target of what a command tells its user. It is shown at every level.
pub(super) const NOTES_TARGET: &str = "notes";
/// The start of the names of the crates whose log `-v` makes more detailed.
const OWN_CRATES: &str = "folklore_";

/// `FOLKLORE_LOG` overrides `verbose`. With `json`, each event is one JSON object on a line.
pub(super) fn init(verbose: u8, json: bool) {
    // Kademlia warns about an empty routing table, which is normal without a public bank.
    let filter = match verbose {
        0 => "warn,libp2p_kad=error".to_owned(),
        1 => format!("warn,libp2p_kad=error,{OWN_CRATES}=info"),
        2 => format!("info,libp2p_kad=error,{OWN_CRATES}=debug"),
        _ => "debug".to_owned(),
    };
    let filter = format!("{filter},{NOTES_TARGET}=info");
    let given = std::env::var("FOLKLORE_LOG").ok().and_then(|given| EnvFilter::try_new(given).ok());
    let filter = given.unwrap_or_else(|| EnvFilter::new(filter));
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
