//! Searches a request's receipt, and reports its new turns in the same call.
//!
//! A request that follows a reply of another gateway nearly always just continues its conversation. So the events of
//! the turns after that reply go with the search, and the daemon records them if the receipt confirms that guess.

use folklore_events::{Continuation, FoundReceipt};
use folklore_formats::turns::Turn;
use tokio::{
    sync::oneshot,
    time::{Instant, timeout_at},
};

use super::{
    browsing::Browser,
    call::Call,
    error::NoAnswer,
    events::{Channel, PendingText, Verdict},
    keys::ReplyKey,
    report::{self, Report, Unreported},
    tracker::Tracker,
};

/// Events that have gone to the daemon before their conversation was known.
pub(crate) struct Guess {
    channel: Channel,
    awaited: Vec<(usize, PendingText)>,
    browser: Browser,
    is_confirmed: bool,
}

impl Guess {
    /// Takes what the daemon has already out of `unreported`. Returns the replies to those events.
    pub fn apply_to(mut self, call: &Call<'_>, unreported: &mut Unreported) -> Vec<(usize, PendingText)> {
        unreported.batch.follow(&mut self.channel);
        if !self.is_confirmed || unreported.is_branch {
            return Vec::new();
        }
        unreported.new_from = call.outline.marks.len();
        unreported.browser = Some(self.browser);
        self.awaited
    }
}

impl Tracker {
    /// Whether the events of the call's new turns can be written without its receipt, and may overtake no others.
    pub fn can_guess(&self, call: &Call<'_>) -> bool {
        let latest = call.outline.replies.last().and_then(|reply| call.turn(reply.at));
        let has_whole_reply = matches!(latest, Some(Turn::Reply(reply)) if !reply.has_references);
        let has_own_history = call.conversation.is_none() && call.request.continues.is_none();
        let is_task = call.is_followed && !call.may_be_about_a_task();
        has_whole_reply && has_own_history && is_task && self.recorder.is_up_to_date()
    }

    /// Like [`Receipts::find`](super::receipts::Receipts::find), for a call that [allows a guess](Self::can_guess).
    pub async fn find_and_report(
        &self,
        call: &Call<'_>,
        keys: &[ReplyKey],
        deadline: Instant,
    ) -> (Result<Option<FoundReceipt>, NoAnswer>, Guess) {
        let text_deadline = self.recorder.deadline();
        let (mut guess, mut pending) = self.send_guess(call, keys, text_deadline);
        let mut answer = timeout_at(Instant::now() + self.recorder.settings.wait / 2, &mut pending).await;
        let mut found = Err(NoAnswer);
        if !matches!(answer, Ok(Ok(_))) {
            // A slow search for new lessons must not cost the request the texts that its conversation has.
            found = self.receipts.find(keys.iter().map(|it| it.key).collect(), deadline).await;
            if answer.is_err() {
                answer = timeout_at(text_deadline, &mut pending).await;
            }
        }
        if let Ok(Ok(verdict)) = answer {
            guess.is_confirmed = verdict.is_confirmed;
            found = Ok(verdict.found);
        }
        (found, guess)
    }

    fn send_guess(&self, call: &Call<'_>, keys: &[ReplyKey], deadline: Instant) -> (Guess, oneshot::Receiver<Verdict>) {
        let new_from = call.outline.fresh_from();
        let continuation = Continuation {
            keys: keys.iter().map(|it| it.key).collect(),
            latest_keys: keys.iter().take_while(|key| key.at + 1 == new_from).count(),
            after: call.outline.replies.last().map_or(0, |reply| reply.chain_before),
            run: call.labels.run_hash(),
            agent: call.agent_hash(),
        };
        // The receipt's session takes the place of this one.
        let mut channel = self.recorder.open(call.labels, 0);
        let unreported = Unreported::continued(channel.batch(), new_from);
        let Report { batch, awaited, browser } = report::write(self, call, unreported, deadline);
        let verdict = self.recorder.deliver_guess(batch, continuation);
        (Guess { channel, awaited, browser, is_confirmed: false }, verdict)
    }
}
