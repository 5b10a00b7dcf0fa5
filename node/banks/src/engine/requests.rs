//! Outgoing requests to peers, and the callers that await them.

use folklore_protocol::{
    AuthorId, BankId, RunDigest, SearchOutcome, SurveyOutcome, TaskAnswer, Time, attempts::TaskName,
};
use tokio::sync::oneshot;

use super::{Command, Engine, EngineHandle, Stopped, TaskAnswers};

/// The reply channel of a pending request.
pub(super) enum Waiter {
    Search(oneshot::Sender<SearchOutcome>),
    Survey(oneshot::Sender<SurveyOutcome>),
    Tasks(oneshot::Sender<TaskAnswers>),
    Run(oneshot::Sender<Option<Vec<u8>>>),
}

impl EngineHandle {
    pub(super) async fn request<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands.send(command(reply)).await.map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)
    }

    /// Asks connected peers to list their runs of some tasks, and collects answers until the deadline.
    pub(crate) async fn ask_attempts(
        &self,
        bank: BankId,
        names: Vec<TaskName>,
        within_ms: u64,
    ) -> Result<TaskAnswers, Stopped> {
        self.request(|reply| Command::AskAttempts { bank, names, within_ms, reply }).await
    }

    /// Fetches the unverified bytes of a peer's run. Returns `None` if they do not arrive in time.
    pub(crate) async fn fetch_attempt(
        &self,
        peer: AuthorId,
        bank: BankId,
        run: RunDigest,
        within_ms: u64,
    ) -> Result<Option<Vec<u8>>, Stopped> {
        self.request(|reply| Command::FetchAttempt { peer, bank, run, within_ms, reply }).await
    }
}

impl Engine {
    /// Registers a pending request and returns its id and deadline.
    pub(super) fn register(&mut self, waiter: Waiter, within_ms: u64) -> (u64, Time) {
        self.next_request += 1;
        self.waiters.insert(self.next_request, waiter);
        (self.next_request, self.clock.now() + within_ms)
    }

    // Send errors below are ignored: the caller may have been cancelled.

    pub(super) fn attempts_answered(&mut self, ask: u64, answers: Vec<TaskAnswer>, silent: Vec<AuthorId>) {
        if let Some(Waiter::Tasks(reply)) = self.waiters.remove(&ask) {
            let _ = reply.send(TaskAnswers { answers, silent });
        }
    }

    pub(super) fn attempt_fetched(&mut self, ask: u64, run: Option<Vec<u8>>) {
        if let Some(Waiter::Run(reply)) = self.waiters.remove(&ask) {
            let _ = reply.send(run);
        }
    }
}
