//! The queue's background tasks, which retry its messages and report them to the daemon, and its shutdown.

use std::{convert::Infallible, pin::pin, sync::Arc, time::Duration};

use folklore_client::{Client, DaemonCallError};
use folklore_events::{
    GatewayCall, GatewayReply, GatewayRequest, RunTag,
    gateways::{POLL, ROUTE},
};
use folklore_pacing::timing;
use futures::future::{join, join_all};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Queue, RETRY_INTERVAL};

/// The runs whose messages are posted at once.
const CONCURRENT_RUNS: usize = 8;
/// The pause while nothing waits, and after the daemon has refused a report.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long shutdown waits for the daemon to take the last messages.
const STOP_GRACE: Duration = Duration::from_secs(8);
/// How long it then waits for the disk, or for the daemon to note that this gateway has left.
const LEAVE_WAIT: Duration = Duration::from_secs(2);

async fn post(client: &Client, request: &GatewayRequest) -> Result<GatewayReply, DaemonCallError> {
    timeout(2 * POLL, client.try_post(ROUTE, request)).await.unwrap_or(Err(DaemonCallError::Unresponsive))
}

impl Queue {
    pub(super) async fn maintain(self: Arc<Self>) {
        self.closed.run_until_cancelled(join(self.retry(), self.keep_reporting())).await;
    }

    async fn retry(self: &Arc<Self>) {
        loop {
            let is_empty = self.flush_all().await;
            sleep(if is_empty { IDLE_INTERVAL } else { RETRY_INTERVAL }).await;
            let this = self.clone();
            if let Err(error) = tokio::task::spawn_blocking(move || this.adopt()).await {
                self.relay.warn(&error);
            }
        }
    }

    /// Returns whether nothing waits any more.
    async fn flush_all(&self) -> bool {
        let mut runs: Vec<RunTag> = self.state.lock().lanes.keys().copied().collect();
        // Runs that the daemon keeps refusing must not always come first.
        let start = getrandom::u32().unwrap_or_default() as usize % runs.len().max(1);
        runs.rotate_left(start);
        for group in runs.chunks(CONCURRENT_RUNS) {
            let flushes: Vec<_> = group.iter().map(|run| self.flush(*run)).collect();
            if !join_all(flushes).await.contains(&true) {
                break;
            }
        }
        self.waiting() == 0
    }

    /// Takes over the messages of the home's stopped gateways. Blocks.
    pub(super) fn adopt(&self) {
        let Some(disk) = &self.disk else { return };
        for id in disk.others().inspect_err(|error| self.relay.warn(error)).unwrap_or_default() {
            let mut damaged = 0;
            let adopted = disk.adopt(id, |waiting| match waiting {
                Some(waiting) => self.state.lock().push(waiting),
                None => damaged += 1,
            });
            match adopted {
                // The daemon goes on missing that gateway, and so warns graders.
                Ok(true) if damaged > 0 => self.relay.count_dropped(damaged),
                Ok(true) => self.state.lock().replaced.push(id),
                Ok(false) => {}
                Err(error) => self.relay.warn(&error),
            }
        }
    }

    async fn keep_reporting(&self) {
        loop {
            let mut pause = RETRY_INTERVAL;
            if let Some(client) = self.relay.running_client()
                && let Err(DaemonCallError::Status(_, Some(_))) = self.report_to(&client).await
            {
                pause = IDLE_INTERVAL;
            }
            sleep(pause).await;
        }
    }

    /// Reports the unsent runs whenever the daemon asks, and follows its lessons' changes, until a call fails.
    async fn report_to(&self, client: &Client) -> Result<Infallible, DaemonCallError> {
        let mut round = 0;
        // No daemon has this one, so the texts are confirmed after each restart.
        let mut revision = u64::MAX;
        loop {
            let (unsent, replaces) = {
                let state = self.state.lock();
                let unsent: Vec<RunTag> = state.lanes.keys().chain(state.expected.keys()).copied().collect();
                (unsent, state.replaced.clone())
            };
            let reported = replaces.len();
            let request = self.request(GatewayCall::Report { round, unsent, replaces, revision: Some(revision) });
            let reply = post(client, &request).await?;
            round = reply.round;
            self.state.lock().replaced.drain(..reported);
            if let Some(changed) = reply.revision {
                revision = changed;
                let lessons = self.standby.suspend(revision).await;
                if !lessons.is_empty() {
                    let request = self.request(GatewayCall::Confirm { lessons: lessons.iter().cloned().collect() });
                    let reply = post(client, &request).await;
                    self.standby.confirm(lessons, reply.as_ref().ok().map(|reply| &reply.current)).await;
                    reply?;
                }
            }
        }
    }

    /// Waits for the tasks that are still `sending`. What the daemon does not take in time stays on disk.
    pub async fn close(&self, sending: impl Future<Output = ()>) {
        let mut sending = pin!(sending);
        let deadline = Instant::now() + timing::interval(STOP_GRACE);
        let is_sent = timeout(STOP_GRACE, sending.as_mut()).await.is_ok();
        let delivery = async {
            while !self.flush_all().await {
                sleep(RETRY_INTERVAL).await;
            }
        };
        let is_delivered = is_sent && timeout_at(deadline, delivery).await.is_ok();
        self.closed.cancel();
        if is_delivered {
            self.leave().await;
        } else if is_sent || timeout(LEAVE_WAIT, sending).await.is_ok() {
            tracing::warn!(messages = self.waiting(), "the next gateway with this home delivers what still waits");
        } else {
            tracing::warn!("the gateway stopped before the daemon had all its events and receipts");
        }
        if let Some(disk) = &self.disk {
            disk.abandon_unsaved();
        }
    }

    /// If the daemon does not hear this, the files stay, and a successor tells it.
    async fn leave(&self) {
        let Some(client) = self.relay.running_client() else { return };
        let replaces = self.state.lock().replaced.clone();
        let request = self.request(GatewayCall::Leave { replaces });
        if let Ok(Ok(_)) = timeout(LEAVE_WAIT, client.try_post::<GatewayReply>(ROUTE, &request)).await
            && let Some(disk) = &self.disk
            && let Err(error) = disk.delete()
        {
            tracing::warn!(%error, "cannot delete the empty queue");
        }
    }
}
