//! A common beat for the background tasks that poll each second, so that they wake the daemon together.

use std::{
    sync::LazyLock,
    time::{Duration, Instant},
};

static FIRST_TICK: LazyLock<Instant> = LazyLock::new(Instant::now);

/// At most a second.
pub(crate) fn until_next_tick() -> Duration {
    let since_last = Duration::from_nanos(FIRST_TICK.elapsed().subsec_nanos().into());
    Duration::from_secs(1).saturating_sub(since_last)
}
