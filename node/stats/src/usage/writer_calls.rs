//! Counts the calls of this node's own model. Each is saved before it is sent and when it ends, so no crash hides one.

use std::sync::Arc;

use folklore_api::TimeMs;
use folklore_formats::usage::UsageByModel;
use folklore_protocol::BankId;

use super::{Usage, ledger::OpenCall};
use crate::{agents::AgentKey, days::day_of};

/// A call that has been sent. It counts as cut off if it is dropped without [`Self::end`].
pub struct WriterCall {
    usage: Arc<Usage>,
    id: u64,
    bank: BankId,
    agent: Option<AgentKey>,
    has_ended: bool,
}

/// What a call has cost.
pub enum Billed {
    /// The provider has refused it, or was not reached.
    Nothing,
    Served(UsageByModel),
    /// No answer has arrived, although the model may have written one.
    CutOff,
}

impl WriterCall {
    /// `agent` is the one whose runs the call reads, and `prompt_tokens` an estimate.
    pub async fn begin(usage: &Arc<Usage>, bank: BankId, agent: Option<AgentKey>, prompt_tokens: u64) -> Self {
        let mut id = 0;
        let open = OpenCall { day: day_of(TimeMs::now()), bank, prompt_tokens };
        usage.update(|ledger| id = ledger.open_writer_call(open));
        let call = Self { usage: usage.clone(), id, bank, agent, has_ended: false };
        usage.save_now().await;
        call
    }

    /// Counts a try that was cut off, and is repeated.
    pub fn lost_try(&self) {
        self.usage.update(|ledger| ledger.count_cut_off(self.id));
    }

    pub async fn end(mut self, billed: &Billed) {
        self.has_ended = true;
        self.usage.update(|ledger| {
            match billed {
                Billed::Nothing => {}
                Billed::Served(tokens) => ledger.add_writer(TimeMs::now(), self.bank, self.agent.as_ref(), tokens),
                Billed::CutOff => ledger.count_cut_off(self.id),
            }
            ledger.open_writer_calls.remove(&self.id);
        });
        if let Billed::Served(tokens) = billed {
            self.usage.writer_spent.replace(None, tokens);
        }
        self.usage.save_now().await;
    }
}

impl Drop for WriterCall {
    fn drop(&mut self) {
        if !self.has_ended {
            self.usage.update(|ledger| ledger.cut_off(self.id));
        }
    }
}
