//! Starts surveys about runs, and answers those of other members.

use std::sync::{Arc, Weak};

use folklore_api::ApiResult;
use folklore_protocol::{
    AuthorId, BankId, Contact, EffectId, QueryEvent, SurveyOutcome, SurveyReply, canonical,
    message::{ITEMS_BUDGET_BYTES, MAX_MESSAGE_BYTES},
    run_log::{RunHead, RunKey},
};
use folklore_store::{
    catalogue::Catalogue,
    storage::{bank::Store, runs::log::RunId},
};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    Adviser, Command, Engine, EngineHandle, RunTransfers, Stopped, TaskNames, TaskResult,
    finished_runs::{list_tasks, may_read_runs, shared_imports},
};
use crate::{
    grade_questions::GradeReceiver,
    handovers::branch_id,
    run_questions::{ListedBranch, RunFilter, RunListing, RunQuestion},
    threads::ThreadStore,
};

/// `None` if the reply is empty or malformed.
pub fn decode_reply<T: Serialize + DeserializeOwned>(reply: &SurveyReply) -> Option<T> {
    canonical::decode::<T, MAX_MESSAGE_BYTES>(&reply.payload).ok()
}

impl EngineHandle {
    /// Without a receiver, questions about grades get no reply.
    pub fn set_grade_receiver(&self, receiver: &Arc<dyn GradeReceiver>) {
        *self.grade_receiver.lock() = Some(Arc::downgrade(receiver));
    }

    /// Asks every member that can be reached, over any number of hops.
    pub async fn survey(&self, bank: BankId, question: &RunQuestion, within_ms: u64) -> Result<SurveyOutcome, Stopped> {
        let question = canonical::encode(question);
        self.request(|reply| Command::Survey { bank, route: None, question, within_ms, reply }).await
    }

    /// Asks the member at the end of `route`. `None` if it has nothing to report, or does not answer in time.
    pub async fn ask_member<T: Serialize + DeserializeOwned>(
        &self,
        bank: BankId,
        route: &[AuthorId],
        question: &RunQuestion,
        within_ms: u64,
    ) -> Result<Option<T>, Stopped> {
        let question = canonical::encode(question);
        let command = |reply| Command::Survey { bank, route: Some(route.to_vec()), question, within_ms, reply };
        let replies = self.request(command).await?.replies;
        Ok(replies.iter().find(|reply| Some(&reply.member) == route.last()).and_then(decode_reply))
    }

    /// The members whose silence is worth reporting: all that have not announced a stop.
    pub async fn expected_members(&self, bank: BankId) -> Result<Vec<AuthorId>, Stopped> {
        let members = self.presence(bank).await?.members.into_iter();
        Ok(members.filter(|member| member.contact != Contact::Stopped).map(|member| member.id).collect())
    }

    /// The members that must confirm the end of a local run, or `None` if they are not known.
    pub(crate) async fn run_holders(&self, bank: BankId, run: RunKey) -> Result<Option<Vec<AuthorId>>, Stopped> {
        self.request(|reply| Command::RunHolders(bank, run, reply)).await
    }
}

impl Engine {
    pub(super) fn enable_surveys(&mut self, bank: BankId) {
        let is_private = self.store.banks().iter().any(|info| info.id == bank && !info.is_public());
        if is_private && let Some(identity) = &self.identity {
            self.node.enable_surveys(bank, identity.key.clone());
        }
    }

    pub(super) fn run_holders(&self, bank: &BankId, run: &RunKey) -> Option<Vec<AuthorId>> {
        // Any member may have copied a run before this node restarted.
        if self.restored_runs.contains(run) && !self.bank_peers(bank).sharing.is_empty() {
            return None;
        }
        self.node.run_holders(bank, run)
    }

    pub(super) fn answer_survey(&self, effect_id: EffectId, bank: BankId, peer: AuthorId, question: Vec<u8>) {
        let responder = Responder {
            me: self.node.id(),
            bank,
            peer,
            now_ms: self.clock.now().0,
            task_names: Arc::clone(&self.task_names),
            transfers: Arc::clone(&self.transfers),
            adviser: self.adviser(),
            threads: self.thread_store(),
            grades: self.grade_receiver.lock().as_ref().and_then(Weak::upgrade),
        };
        let result = move |payload| TaskResult::Query(QueryEvent::SurveyAnswered { effect_id, payload });
        self.spawn_task(Some(result(None)), move |store, catalogue| {
            let Ok(question) = canonical::decode::<RunQuestion, MAX_MESSAGE_BYTES>(&question) else {
                return vec![result(None)];
            };
            let reads = store.watch_reads();
            let payload = responder.answer(store, catalogue, question);
            let payload = payload.inspect_err(|error| tracing::warn!(%error, "cannot answer a question about runs"));
            vec![result(if reads.check().is_ok() { payload.ok() } else { None })]
        });
    }
}

struct Responder {
    me: AuthorId,
    bank: BankId,
    /// The neighbour that gets the reply.
    peer: AuthorId,
    now_ms: u64,
    task_names: Arc<TaskNames>,
    transfers: Arc<RunTransfers>,
    adviser: Option<Arc<dyn Adviser>>,
    threads: Option<Arc<ThreadStore>>,
    grades: Option<Arc<dyn GradeReceiver>>,
}

impl Responder {
    /// Empty if there is nothing to report.
    fn answer(&self, store: &Store, catalogue: &Catalogue, question: RunQuestion) -> ApiResult<Vec<u8>> {
        let Self { bank, peer, .. } = *self;
        if !may_read_runs(store, catalogue, &bank, &peer) {
            return Ok(Vec::new());
        }
        let imports = || shared_imports(self.adviser.as_deref(), &bank);
        let payload = match question {
            RunQuestion::Runs(filter) => {
                let listing = self.list(store, &filter);
                (!listing.runs.is_empty()).then(|| canonical::encode(&listing))
            }
            RunQuestion::Head(branch) => {
                let described = self.local_id(store, branch).and_then(|id| store.shared_run(&id));
                described.map(|(_, head, about)| canonical::encode(&(head, about)))
            }
            RunQuestion::Steps { branch, from, offset } => match self.local_id(store, branch) {
                Some(id) => {
                    Some(canonical::encode(&store.shared_step_pieces(bank, &id, from, offset, ITEMS_BUDGET_BYTES)?))
                }
                None => None,
            },
            RunQuestion::DeleteCopy(run) => {
                let head = RunHead { run, open: false, steps: 0, state: [0; 32], marks: Vec::new(), given: Vec::new() };
                store.hear_run(peer, bank, &head, None, self.now_ms)?;
                Some(canonical::encode(&true))
            }
            RunQuestion::Attempts(names) => {
                let tasks = list_tasks((store, catalogue), &self.task_names, &peer, &bank, imports(), names);
                (!tasks.is_empty()).then(|| canonical::encode(&tasks))
            }
            RunQuestion::Attempt { run, offset, bytes } => {
                let budget = ITEMS_BUDGET_BYTES.min(bytes as usize);
                let (piece, left) =
                    self.transfers.piece((store, catalogue), &peer, (bank, run), imports(), offset, budget);
                (!piece.is_empty()).then(|| canonical::encode(&(piece, left)))
            }
            RunQuestion::Thread { key, digest } => match &self.threads {
                Some(threads) => threads.last_entry(bank, &key, digest)?.as_ref().map(canonical::encode),
                None => None,
            },
            RunQuestion::Grade(question) => self.grades.as_ref().ok_or(Stopped)?.answer(bank, question)?,
        };
        Ok(payload.unwrap_or_default())
    }

    fn local_id(&self, store: &Store, branch: RunId) -> Option<RunId> {
        let mut open = store.runs_here().into_iter().filter(|run| run.bank == self.bank && run.ended.is_none());
        open.find(|run| branch_id(&self.me, run) == branch).map(|run| run.id)
    }

    fn list(&self, store: &Store, filter: &RunFilter) -> RunListing {
        let mut listing = RunListing::default();
        let mut bytes = 0;
        let shared = store.runs_here().into_iter().filter(|run| run.shared && run.bank == self.bank);
        for run in shared.filter(|run| filter.matches(&self.me, run)) {
            let is_open = run.ended.is_none();
            let listed = ListedBranch::new(run);
            bytes += canonical::encode(&listed).len();
            if bytes > ITEMS_BUDGET_BYTES {
                // The store lists open runs first.
                listing.is_truncated = is_open;
                break;
            }
            listing.runs.push(listed);
        }
        listing
    }
}
