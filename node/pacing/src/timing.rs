//! Lets tests shorten the program's intervals, extend its deadlines and lower its size limits.
//!
//! Each function reads a whole factor from a variable. Release builds ignore these variables, which are no settings.

use std::{env, sync::LazyLock, time::Duration};

const MAX_FACTOR: u32 = 100;

/// A pause between background jobs, which a test would otherwise wait through.
pub fn interval(normal: Duration) -> Duration {
    normal / factor("FOLKLORE_TEST_SPEEDUP")
}

/// A wait after which the program goes on without the result. A busy test machine would often miss it.
pub fn wait(normal: Duration) -> Duration {
    normal * factor("FOLKLORE_TEST_WAIT_FACTOR")
}

/// A limit after which a command gives up altogether. It has its own factor, so that a test can let a [`wait`] expire
/// without racing this limit.
pub fn limit(normal: Duration) -> Duration {
    normal * factor("FOLKLORE_TEST_LIMIT_FACTOR")
}

/// A number of items or bytes that a test would need long to reach.
pub fn size(normal: usize) -> usize {
    static DIVISOR: LazyLock<u32> = LazyLock::new(|| factor("FOLKLORE_TEST_SIZE_DIVISOR"));
    normal.div_ceil(*DIVISOR as usize)
}

fn factor(variable: &str) -> u32 {
    if !cfg!(debug_assertions) {
        return 1;
    }
    let given = env::var(variable).ok().and_then(|text| text.parse::<u32>().ok());
    given.map_or(1, |factor| factor.clamp(1, MAX_FACTOR))
}
