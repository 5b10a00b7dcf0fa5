//! [`Embedding`], which keeps the second embedder's vectors up to date.
//!
//! When one service replaces another, the previous service and its stored vectors serve queries during the migration.
//! Unused vectors are deleted afterwards.
//!
//! The work queue is implicit: it is the set of lessons with no vector in the [catalogue](folklore_store::catalogue).
//! It therefore survives a crash and cannot diverge from the store.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_models::{call::CallError, embed::Purpose};
use folklore_pacing::{Pacer, activity};
use folklore_protocol::LessonId;
use folklore_store::{
    catalogue::{Catalogue, Unembedded},
    search::{
        embed::{Embedder, EmbedderIdentity},
        recall::gate::Gate,
    },
    storage::bank::Store,
};
use parking_lot::Mutex;

use crate::{backend::EmbedderBackend, options::KEYS, texts::Texts};

/// How often it is looked whether new lessons wait.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// An idle daemon looks this often for refused lessons to try again, and for a hand-over that failed.
const MAX_SLEEP: Duration = Duration::from_secs(120);
/// First and longest wait after the service failed.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// Lessons that the service gave no usable vectors for are tried again after this.
const REFUSED_PAUSE: Duration = Duration::from_secs(3600);
/// How often, and after which pauses, it is looked whether the work has ended.
const STOP_LOOKS: u32 = 500;
const STOP_PAUSE: Duration = Duration::from_millis(10);
/// Refused lessons that are remembered with the reason; beyond, only counted as waiting.
const MAX_REFUSED: usize = 10_000;

/// How the second embedder fares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    /// What and where it is.
    pub service: String,
    /// What its vectors are kept under, once it has answered.
    pub identity: Option<EmbedderIdentity>,
    /// Whether it answers queries now.
    pub answers: bool,
    /// Lessons that wait for their vectors; `None` before it has answered at all.
    pub waiting: Option<usize>,
    /// Lessons that it gave no usable vectors for; they are tried again.
    pub failed: usize,
    /// What went wrong last, until something goes well.
    pub error: Option<String>,
    /// The one that answered before it, until it does.
    pub former: Option<Former>,
    /// Whether the hand-over to it has ended. Before that vectors on disk may be needed that no embedder in use made: of a service
    /// that was not reached since the start.
    pub has_taken_over: bool,
}

/// How the embedder fares that answered before the second was configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Former {
    /// What and where it is.
    pub service: String,
    /// Whether it answers queries now.
    pub answers: bool,
    /// Why it could not be asked, while it could not.
    pub error: Option<String>,
}

/// The second embedder at work. The work ends with this value.
pub struct Embedding {
    shared: Arc<Shared>,
    work: tokio::task::JoinHandle<()>,
}

struct Shared {
    backend: EmbedderBackend,
    former: Option<EmbedderBackend>,
    remember: Box<dyn Fn() -> Result<(), String> + Send + Sync>,
    catalogue: Arc<Catalogue>,
    texts_an_hour: u32,
    store: Store,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    error: Option<String>,
    former_error: Option<String>,
    /// Why it could not be noted which embedder answers.
    note_error: Option<String>,
    /// Whether the second embedder has taken over: the former one is asked no more.
    has_taken_over: bool,
    /// Lessons that the service gave no usable vectors for.
    refused: BTreeMap<LessonId, Instant>,
}

impl Embedding {
    /// Starts embedding the catalogue's lessons. `former` serves queries until `backend` takes over, which `remember`
    /// then records for the next start. Must be called in a runtime.
    pub fn start(
        backend: EmbedderBackend,
        former: Option<EmbedderBackend>,
        texts_an_hour: u32,
        store: Store,
        remember: Box<dyn Fn() -> Result<(), String> + Send + Sync>,
        catalogue: Arc<Catalogue>,
    ) -> Self {
        let state = Mutex::default();
        let shared = Arc::new(Shared { backend, former, remember, catalogue, texts_an_hour, store, state });
        let (second, former) = (Arc::clone(&shared).work(), Arc::clone(&shared).bring_back());
        let work = tokio::spawn(async move {
            tokio::join!(second, former);
        });
        Self { shared, work }
    }

    /// How it fares.
    pub fn progress(&self) -> Progress {
        let shared = &self.shared;
        let (embedding, answers_by) = (shared.catalogue.embedding(), shared.catalogue.answers_by());
        let state = shared.state.lock();
        let former = shared.former.as_ref().filter(|_| !state.has_taken_over).map(|former| Former {
            service: former.describe(),
            answers: former.identity().is_some_and(|identity| identity == answers_by),
            error: state.former_error.clone(),
        });
        Progress {
            service: shared.backend.describe(),
            identity: shared.backend.identity(),
            answers: embedding.as_ref().is_some_and(|e| e.answers),
            waiting: embedding.map(|e| e.waiting),
            failed: state.refused.len(),
            error: state.error.clone(),
            former,
            has_taken_over: state.has_taken_over,
        }
    }

    /// Ends the work and waits, for a moment at most, until nothing of it holds the catalogue any more.
    pub async fn stop(&self) {
        self.work.abort();
        for _ in 0..STOP_LOOKS {
            if Arc::strong_count(&self.shared) == 1 {
                return;
            }
            tokio::time::sleep(STOP_PAUSE).await;
        }
        tracing::warn!("the embedding worker did not stop in time");
    }
}

impl Drop for Embedding {
    fn drop(&mut self) {
        self.work.abort();
    }
}

/// How a catalogue takes an embedder in use.
type Take = fn(&Catalogue, Arc<dyn Embedder>, Gate) -> Vec<String>;

impl Shared {
    async fn work(self: Arc<Self>) {
        let mut pause = FIRST_PAUSE;
        while let Err(error) = Arc::clone(&self).begin(&self.backend, Catalogue::use_embedder).await {
            self.failed(&error);
            tokio::time::sleep(pause.max(self.backend.retry_delay())).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
        self.state.lock().error = None;
        let mut texts = Texts::read(self.store.clone(), self.texts_an_hour);
        let mut pacer = Pacer::new(LOOK_EVERY);
        loop {
            self.try_to_take_over().await;
            self.look_through(&mut texts).await;
            // At once, so that a node that stops now knows at its next start who answered.
            self.try_to_take_over().await;
            pacer.next_round(MAX_SLEEP).await;
        }
    }

    async fn try_to_take_over(self: &Arc<Self>) {
        if !self.state.lock().has_taken_over {
            let shared = Arc::clone(self);
            // When it fails it is tried again.
            let _ = tokio::task::spawn_blocking(move || shared.take_over()).await;
        }
    }

    /// Has the former embedder answer, unless the second does before it can be reached.
    async fn bring_back(self: Arc<Self>) {
        let Some(former) = &self.former else { return };
        let mut pause = FIRST_PAUSE;
        while !self.state.lock().has_taken_over {
            let begun = Arc::clone(&self).begin(former, Catalogue::use_former_embedder).await;
            self.state.lock().former_error = begun.clone().err();
            match begun {
                Ok(()) => return,
                Err(error) => tracing::warn!(error, "the previous embedder is unavailable"),
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// Ends the hand-over, once the second embedder answers.
    fn take_over(&self) {
        if !self.catalogue.embedding().is_some_and(|embedding| embedding.may_take_over) {
            return;
        }
        // Before the former's vectors go: what is remembered is then always what has some.
        if let Err(error) = (self.remember)() {
            // It is tried again in every round.
            if is_news(&mut self.state.lock().note_error, &error) {
                tracing::warn!(error, "cannot record the active embedder; keeping other embedders' vectors on disk");
            }
            return;
        }
        if let Some(left) = self.catalogue.retire_embedders() {
            left.iter().for_each(|error| tracing::warn!(error, "cannot delete unused vectors"));
            self.state.lock().has_taken_over = true;
        }
    }

    /// Asks a service for the first time: how long its vectors are, and where its cosines lie.
    async fn begin(self: Arc<Self>, backend: &EmbedderBackend, take: Take) -> Result<(), String> {
        let embedder = backend.open().await?;
        // Nobody waits for these, and they are many more than a query: a slow service may take as long for them as for lessons.
        let texts = Gate::texts();
        let vectors = async |purpose| -> Result<Vec<_>, String> {
            let vectors = backend.embed(&texts, purpose).await.map_err(|e| e.to_string())?;
            Ok(vectors.into_iter().map(Some).collect())
        };
        let documents = vectors(Purpose::Document).await?;
        let queries = if backend.tells_apart() { vectors(Purpose::Query).await? } else { documents.clone() };
        let gate = Gate::measured(&queries, &documents).map_err(|e| e.to_string())?;
        let begun = tokio::task::spawn_blocking(move || {
            for note in take(&self.catalogue, embedder, gate) {
                tracing::warn!("{note}");
            }
        });
        begun.await.map_err(|_| "internal error; see the daemon's log".to_owned())
    }

    /// Embeds whatever waits, once through, for as long as the service does its part.
    async fn look_through(self: &Arc<Self>, texts: &mut Texts) {
        let mut after = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let (shared, from) = (Arc::clone(self), after);
            let lessons = self.backend.batch().div_ceil(KEYS);
            let Ok((batch, last)) = tokio::task::spawn_blocking(move || {
                shared.catalogue.unembedded(from, lessons, |id| shared.was_refused(id))
            })
            .await
            else {
                return;
            };
            let Some(last) = last else { return };
            texts.wait_for(batch.len() * KEYS, |text| self.failed(text)).await;
            let embedded = match self.embed(&batch).await {
                Err(error) if is_about_the_texts(&error) => self.embed_singly(&batch, texts).await,
                embedded => embedded,
            };
            match embedded {
                Ok(()) => {
                    self.went_well();
                    // The new vectors may call for a rebuild of their index.
                    activity::note();
                    (after, pause) = (Some(last), FIRST_PAUSE);
                }
                Err(error) => {
                    self.failed(&error.to_string());
                    tokio::time::sleep(pause.max(self.backend.retry_delay())).await;
                    pause = (pause * 2).min(LONGEST_PAUSE);
                }
            }
        }
    }

    /// Embeds lessons one by one, so that a bad text does not hold up the others. It is bad if the service gives something usable
    /// for another text still: a page that wants a password, for one, comes with every answer, and is a failure of the service.
    async fn embed_singly(self: &Arc<Self>, batch: &[Unembedded], texts: &mut Texts) -> Result<(), CallError> {
        for lesson in batch {
            texts.wait_for(KEYS, |text| self.failed(text)).await;
            match self.embed(std::slice::from_ref(lesson)).await {
                Err(error) if is_about_the_texts(&error) => {
                    texts.wait_for(1, |text| self.failed(text)).await;
                    self.backend.probe().await?;
                    self.refused(lesson.id, &error);
                }
                embedded => embedded?,
            }
        }
        Ok(())
    }

    async fn embed(self: &Arc<Self>, batch: &[Unembedded]) -> Result<(), CallError> {
        let texts: Vec<&str> = batch.iter().flat_map(|lesson| &lesson.keys).map(String::as_str).collect();
        let vectors = self.backend.embed(&texts, Purpose::Document).await?;
        let made: Vec<(LessonId, Vec<Vec<f32>>)> =
            batch.iter().map(|lesson| lesson.id).zip(vectors.chunks(KEYS).map(<[_]>::to_vec)).collect();
        let Some(identity) = self.backend.identity() else { return Ok(()) };
        let shared = Arc::clone(self);
        let taken = tokio::task::spawn_blocking(move || shared.catalogue.embedded(&identity, &made)).await;
        if let Ok(Err(error)) = taken {
            return Err(CallError::BadAnswer { url: self.backend.describe(), reason: error.to_string() });
        }
        let mut state = self.state.lock();
        for lesson in batch {
            state.refused.remove(&lesson.id);
        }
        Ok(())
    }

    /// Whether a lesson was refused lately.
    fn was_refused(&self, id: &LessonId) -> bool {
        self.state.lock().refused.get(id).is_some_and(|at| at.elapsed() < REFUSED_PAUSE)
    }

    fn refused(&self, id: LessonId, error: &CallError) {
        tracing::warn!(lesson = %id, %error, "the service could not embed a lesson; will retry");
        let mut state = self.state.lock();
        state.error = Some(error.to_string());
        if state.refused.len() < MAX_REFUSED || state.refused.contains_key(&id) {
            state.refused.insert(id, Instant::now());
        }
    }

    /// Nothing is wrong any more, unless there are lessons that were refused.
    fn went_well(&self) {
        let mut state = self.state.lock();
        if state.refused.is_empty() {
            state.error = None;
        }
    }

    fn failed(&self, error: &str) {
        if is_news(&mut self.state.lock().error, error) {
            tracing::warn!(error, "the embedder failed; falling back to the built-in embedder");
        }
    }
}

/// Keeps what went wrong; says whether it is another thing than before.
fn is_news(kept: &mut Option<String>, error: &str) -> bool {
    let is_news = kept.as_deref() != Some(error);
    if is_news {
        *kept = Some(error.to_owned());
    }
    is_news
}

/// Whether an error may be due to the very texts that were sent, and not to the service or the way there.
fn is_about_the_texts(error: &CallError) -> bool {
    matches!(error, CallError::BadAnswer { .. } | CallError::Busy { status: 500, .. }) || error.may_be_too_large()
}

#[cfg(test)]
mod tests {
    use std::{io::Write, sync::atomic::AtomicUsize};

    use folklore_protocol::Keypair;
    use folklore_store::{
        search::embed::BuiltinEmbedder,
        storage::bank::{OpenOptions, Store},
    };

    use super::*;
    use crate::EmbedderOptions;
    use folklore_models::Provider;

    /// Keeps what is logged.
    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Vec<u8>>>);

    impl Write for Log {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn while_the_home_cannot_be_written_that_is_logged_once_and_not_every_second() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let catalogue = Arc::new(Catalogue::load(store.clone(), Keypair::from_seed(&[1; 32]).author()).unwrap());
        catalogue.use_embedder(Arc::new(BuiltinEmbedder::new()), Gate::BUILTIN);
        let options =
            EmbedderOptions { provider: Some(Provider::OpenAi), model: Some("m".into()), ..Default::default() };
        let (remote, _) = options.embedder(|_| None).unwrap().unwrap();
        let tries = AtomicUsize::new(0);
        let remember = move || match tries.fetch_add(1, std::sync::atomic::Ordering::Relaxed) {
            0..3 => Err("no space left".to_owned()),
            3..6 => Err("read-only".to_owned()),
            _ => Ok(()),
        };
        let shared = Shared {
            backend: remote.into(),
            former: None,
            remember: Box::new(remember),
            catalogue,
            texts_an_hour: 1,
            store,
            state: Mutex::default(),
        };
        let log = Log::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_writer(move || writer.clone()).finish();
        tracing::subscriber::with_default(subscriber, || (0..7).for_each(|_| shared.take_over()));
        assert!(shared.state.lock().has_taken_over);
        let log = String::from_utf8(log.0.lock().clone()).unwrap();
        assert_eq!((log.matches("no space left").count(), log.matches("read-only").count()), (1, 1), "{log}");
    }
}
