//! Removes the switches that the `fleet` commands used to write, and whose behaviour is now always on.

use folklore_api::ApiResult;
use folklore_config::{Change, Home, TomlEdit};

/// A switch that is off stays, so that each start warns of it. So does a file outside the home, which other nodes may
/// share.
pub(super) fn remove(home: &Home) -> ApiResult<()> {
    let changes = Vec::from_iter(home.config().sources.redundant_keys().into_iter().map(Change::Unset));
    if changes.is_empty() {
        return Ok(());
    }
    TomlEdit::prepare_in(home.dir(), &changes)?.write()
}
