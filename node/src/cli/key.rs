//! `folklore key`: manages the node's key.

use clap::Subcommand;
use folklore_api::{ApiError, ApiResult};
use folklore_config::{Home, HomeError};
use folklore_sharing::rotation;
use serde::Serialize;

use super::Context;

#[derive(Debug, Subcommand)]
pub(super) enum KeyCommand {
    /// Replace the key, and with it the node id, keeping all banks, roles and lessons. The daemon must be stopped
    Rotate,
    /// Give a copied data directory a new identity, keeping its lessons. The original keeps its key and roles,
    /// including the ownership of banks. The daemon must be stopped
    Reset,
}

#[derive(Serialize)]
struct Rotated {
    node: String,
    previous: String,
}

pub(super) fn run(command: KeyCommand, context: &mut Context) -> ApiResult<u8> {
    let home = Home::open(&context.data()?)?;
    let lock = home.lock().map_err(|error| match error {
        HomeError::Served { .. } => ApiError::failed("the daemon is using the key: run 'folklore down' first"),
        other => other.into(),
    })?;
    let previous = home.node()?.to_string();
    let advice = match command {
        KeyCommand::Rotate => {
            rotation::rotate(&home, &lock)?;
            "Start the daemon so that peers retire the old key. Back up the data directory, and reissue unused \
             tickets."
                .into()
        }
        KeyCommand::Reset => format!(
            "Start the daemon and run 'folklore doctor': a closed bank may need a new ticket.\n\
             Every copied bank, except hooks-local, is shared with the original until 'folklore bank leave'.\n\
             The old key is in {}; delete it if the original still exists.",
            rotation::reset(&home, &lock)?.display()
        ),
    };
    context.show_own(&Rotated { node: home.node()?.to_string(), previous }, |Rotated { node, previous }| {
        format!("this node is now {node} (was {previous})\n{advice}")
    })
}
