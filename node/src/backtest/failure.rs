//! What a failed call means for the calls after it.

use std::time::Duration;

use folklore_api::{ApiError, ApiResult};
use folklore_models::{Cause, call::CallError};
use folklore_pacing::timing;
use tokio::time::sleep;

use super::Observer;

/// A server that asks for a longer wait stops the backtest.
const MAX_WAIT: Duration = Duration::from_secs(15 * 60);
/// So does one that asks for more waits than this, and answers nothing between them.
const MAX_WAITS_IN_A_ROW: usize = 3;

/// Why a call or its grading has failed.
pub(super) struct Failure {
    pub reason: String,
    pub scope: Scope,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Scope {
    /// Other calls may succeed.
    Call,
    /// The server wants no call for this long.
    Wait(Duration),
    /// No call will succeed until the user has mended the key or the balance.
    Account,
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, scope: Scope::Call }
    }
}

impl Failure {
    /// `delay` is the wait that the server has asked for.
    pub fn of_call(error: &CallError, delay: Duration) -> Self {
        let scope = match error {
            CallError::Busy { .. } if !delay.is_zero() => Scope::Wait(delay),
            // Routers and firewalls also refuse a single text with this status.
            CallError::Refused { status: 403, .. } => Scope::Call,
            _ if error.cause() == Some(Cause::Account) => Scope::Account,
            _ => Scope::Call,
        };
        Self { reason: error.to_string().replace("; the request will be retried", ""), scope }
    }

    /// Returns once calls may go on, after `earlier_waits` that brought no answer. Fails if the backtest must stop.
    pub async fn wait_out(&self, earlier_waits: usize, observer: &mut dyn Observer) -> ApiResult<()> {
        let reason = &self.reason;
        match self.scope {
            Scope::Call => Ok(()),
            Scope::Account => Err(stopped(&format!("because the account is refused: {reason}"))),
            Scope::Wait(delay) => {
                let seconds = delay.as_secs_f64().ceil();
                if delay > MAX_WAIT || earlier_waits >= MAX_WAITS_IN_A_ROW {
                    return Err(stopped(&format!("because the server asks for a wait of {seconds} s: {reason}")));
                }
                observer.warn(&format!("waiting {seconds} s, as the server asks: {reason}"));
                sleep(timing::interval(delay)).await;
                Ok(())
            }
        }
    }
}

/// The error of a backtest that gives up.
pub(super) fn stopped(why: &str) -> ApiError {
    ApiError::failed(format!("stopped {why}. The answers so far are saved, and the same command resumes"))
}
