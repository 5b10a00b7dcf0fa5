//! Classifies the result of posting an event.

use folklore_events::EventReply;
use reqwest::StatusCode;

use crate::{Client, DaemonCallError};

/// The result of one attempt. A string is the reason to show to the user.
pub(crate) enum Outcome {
    Answered(EventReply),
    /// No daemon has seen the event. The sender should start one and try again.
    NeedsStart,
    /// The daemon is away, slow, failing or due for an upgrade. It may have recorded the event.
    Outage(String),
    /// The daemon works, but has failed to record the event, as on a full disk.
    NotStored(String),
    /// Another token may succeed.
    Denied(String),
    /// The event itself is unacceptable.
    Invalid(String),
}

impl Outcome {
    pub fn late(client: &Client) -> Self {
        Self::Outage(format!("{client} did not answer in time"))
    }

    /// No refusal of a local daemon is final: it decides about the event when it reads the spool.
    pub fn of_local_error(client: &Client, error: DaemonCallError) -> Self {
        match error {
            DaemonCallError::Status(_, Some(error)) => Self::Outage(error.message),
            DaemonCallError::Status(status, None) => Self::Outage(status.to_string()),
            DaemonCallError::Transport(error) if error.is_connect() => Self::NeedsStart,
            DaemonCallError::Transport(_) | DaemonCallError::Unresponsive => Self::late(client),
        }
    }

    pub fn of_remote_error(client: &Client, error: DaemonCallError) -> Self {
        // The daemon will take the event once it is upgraded.
        if error.is_unknown_request() {
            return Self::Outage(client.explain(error).message);
        }
        match error {
            DaemonCallError::Status(StatusCode::UNAUTHORIZED, _) => Self::Denied(client.explain(error).message),
            DaemonCallError::Status(status, Some(error)) => match status {
                // A token for another bank is told that the event's bank does not exist.
                StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => Self::Denied(error.message),
                StatusCode::REQUEST_TIMEOUT => Self::Outage(error.message),
                _ if status.is_client_error() => Self::Invalid(error.message),
                _ => Self::Outage(error.message),
            },
            // A proxy may answer with any status while the daemon restarts, but not with the daemon's JSON.
            DaemonCallError::Status(status, None) => {
                let reason = format!("{client} answered {status}");
                if status == StatusCode::PAYLOAD_TOO_LARGE { Self::Invalid(reason) } else { Self::Outage(reason) }
            }
            DaemonCallError::Transport(_) | DaemonCallError::Unresponsive => {
                Self::Outage(client.explain(error).message)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use folklore_api::ApiError;
    use folklore_config::{DaemonNotice, Home};
    use tokio::net::TcpSocket;

    use super::*;

    /// A client, and the socket that reserves its port without listening.
    fn client_without_daemon(dir: &Path) -> (Client, TcpSocket) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let (home, _) = Home::create(dir, "home").unwrap();
        let notice = DaemonNotice { pid: 7, http: socket.local_addr().unwrap(), token: "t".into() };
        home.write_daemon(&home.lock().unwrap(), &notice).unwrap();
        (Client::find(dir).unwrap(), socket)
    }

    async fn no_connection(client: &Client) -> DaemonCallError {
        client.try_get::<()>("status").await.unwrap_err()
    }

    fn from_daemon(status: u16, message: &str) -> DaemonCallError {
        DaemonCallError::Status(StatusCode::from_u16(status).unwrap(), Some(ApiError::failed(message)))
    }

    fn from_proxy(status: u16) -> DaemonCallError {
        DaemonCallError::Status(StatusCode::from_u16(status).unwrap(), None)
    }

    fn describe(outcome: Outcome) -> String {
        match outcome {
            Outcome::Answered(_) => "answered".into(),
            Outcome::NeedsStart => "needs start".into(),
            Outcome::Outage(reason) => format!("outage: {reason}"),
            Outcome::NotStored(reason) => format!("not stored: {reason}"),
            Outcome::Denied(reason) => format!("denied: {reason}"),
            Outcome::Invalid(reason) => format!("invalid: {reason}"),
        }
    }

    #[tokio::test]
    async fn no_local_failure_drops_the_event() {
        let dir = tempfile::tempdir().unwrap();
        let (client, _socket) = client_without_daemon(dir.path());
        for (error, expected) in [
            (no_connection(&client).await, "needs start"),
            (DaemonCallError::Unresponsive, "outage: the daemon (pid 7) did not answer in time"),
            (from_daemon(400, "unknown field"), "outage: unknown field"),
            (from_daemon(401, "wrong token"), "outage: wrong token"),
            (from_daemon(404, "no such bank"), "outage: no such bank"),
            (from_daemon(500, "full disk"), "outage: full disk"),
            (from_proxy(413), "outage: 413 Payload Too Large"),
        ] {
            assert_eq!(describe(Outcome::of_local_error(&client, error)), expected);
        }
    }

    #[tokio::test]
    async fn a_remote_failure_is_classified_by_its_status_and_by_who_answered() {
        let dir = tempfile::tempdir().unwrap();
        let (client, _socket) = client_without_daemon(dir.path());
        for (error, start) in [
            (no_connection(&client).await, "outage"),
            (DaemonCallError::Unresponsive, "outage"),
            (from_daemon(400, "unknown field"), "outage"),
            (from_daemon(400, "empty id"), "invalid: empty id"),
            (from_daemon(401, "wrong token"), "denied"),
            (from_daemon(403, "read only"), "denied: read only"),
            (from_daemon(404, "no such bank"), "denied: no such bank"),
            (from_daemon(408, "slow body"), "outage: slow body"),
            (from_daemon(413, "too long"), "invalid: too long"),
            (from_daemon(503, "stopping"), "outage: stopping"),
            (from_proxy(200), "outage"),
            (from_proxy(400), "outage"),
            (from_proxy(401), "denied"),
            (from_proxy(403), "outage"),
            (from_proxy(404), "outage"),
            (from_proxy(413), "invalid"),
            (from_proxy(502), "outage: the daemon (pid 7) answered 502 Bad Gateway"),
        ] {
            let case = format!("{error:?}");
            let outcome = describe(Outcome::of_remote_error(&client, error));
            assert!(outcome.starts_with(start), "{case} gave {outcome}");
        }
    }
}
