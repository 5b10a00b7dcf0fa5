//! Limits the warnings that a client can cause with every request.

/// A repeated warning is logged the first time, the tenth, the hundredth and so on.
pub fn is_power_of_ten(count: u64) -> bool {
    count.checked_ilog10().is_some_and(|digits| 10_u64.pow(digits) == count)
}
