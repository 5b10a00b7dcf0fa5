//! The settings of `folklore gateway`.

use std::time::Duration;

/// The options with which a gateway runs.
pub struct GatewayOptions {
    pub bank: Option<String>,
    /// The project of requests that name none.
    pub project: String,
    /// Whether a call without a `Folklore-Task` header counts as an agent's task.
    pub assume_task: bool,
    /// The base URL at which the daemon reaches the model that judges finished runs.
    pub induce_url: Option<String>,
    /// How long a request waits for lessons.
    pub wait: Duration,
    /// After this time without a request, a run whose model has given its answer is over.
    pub idle: Duration,
    /// How long new requests are accepted after the gateway was told to stop.
    pub drain: Duration,
    /// How long open requests may go on after that.
    pub stop: Duration,
}
