//! Integration of an external embedding service.
//!
//! Lessons are embedded in the background and queries on demand. Until nearly all lessons are embedded, or while the
//! service is unreachable, recall falls back to the built-in embedder and reports that it did.
//!
//! When one service replaces another, the previous service and its stored vectors serve queries during the migration.
//! Unused vectors are deleted afterwards.
//!
//! The work queue is implicit: it is the set of lessons with no vector in the [catalogue](folklore_store::catalogue).
//! It therefore survives a crash and cannot diverge from the store.

mod texts;

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::LessonId;
use folklore_store::{
    bank::Store,
    catalogue::{Catalogue, Unembedded},
    embed::{EmbedError, Embedder, EmbedderIdentity},
    recall::gate::Gate,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

use texts::Texts;

use crate::{
    json,
    service::{CallError, EmbedConfig, Patience, Provider, Purpose, RemoteEmbedder, Secret, embed::DEFAULT_BATCH},
};

/// Texts sent in an hour when the configuration does not say: a stranger who floods the bank costs no more than this.
pub const DEFAULT_TEXTS_AN_HOUR: u32 = 50_000;
/// How often it is looked whether new lessons wait.
const LOOK_EVERY: Duration = Duration::from_secs(1);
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
/// All that a query may wait for its vectors, those of what peers offered included.
const QUERY_TIME: Duration = Duration::from_secs(3);
/// Holds the key of the service that answered before the one configured, where that is at another address.
const FORMER_KEY: &str = "FOLKLORE_FORMER_EMBEDDER_KEY";
/// What a service is asked for first, and again when it gives nothing usable for a lesson: whether it does for this tells
/// whose fault that is.
const GREETING: &str = "folklore";
/// After a query failed the service is left alone for this long, so that not every recall waits for it.
const QUERY_REST: Duration = Duration::from_secs(10);

/// A second embedder as `embedder.json` in the home, or the command line, names it.
///
/// ```json
/// {"provider": "openai", "url": "http://127.0.0.1:11434", "model": "qwen3-embedding:0.6b", "dim": 512, "revision": "1",
///  "batch": 32, "texts_an_hour": 50000, "query_prefix": "Instruct: Find lessons for this task\nQuery: "}
/// ```
///
/// The key is taken from the environment, never from a file that is copied about: `FOLKLORE_EMBEDDER_KEY`, else
/// `OPENAI_API_KEY` or `GEMINI_API_KEY`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EmbedderOptions {
    /// The interface; none: no second embedder.
    pub provider: Option<Provider>,
    /// Base address of the service; none: that of the interface's author.
    pub url: Option<String>,
    /// The model's name there.
    pub model: Option<String>,
    /// Components asked for; none: what the model gives.
    pub dim: Option<usize>,
    /// Tells apart what goes by one name.
    pub revision: Option<String>,
    /// Texts of one request.
    pub batch: Option<usize>,
    /// Most texts sent in an hour, queries apart.
    pub texts_an_hour: Option<u32>,
    /// What a model wants to stand before what is looked for, if it does.
    pub query_prefix: Option<String>,
    /// What it wants to stand before what is found. Other vectors come of another prefix, and are kept apart.
    pub document_prefix: Option<String>,
}

impl EmbedderOptions {
    /// Reads the text of `embedder.json`.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        let options: Self = json::read(text).map_err(|error| error.to_string())?;
        match options.provider {
            Some(_) => Ok(options),
            None => Err("it names no provider: openai or gemini".into()),
        }
    }

    /// These, where they say something, on top of `file`. What `file` says of another provider's service is no default for this
    /// one: texts and a key would go to its address.
    pub fn over(self, file: Self) -> Self {
        let provider = self.provider.or(file.provider);
        let same = provider == file.provider;
        Self {
            provider,
            url: self.url.or(file.url.filter(|_| same)),
            model: self.model.or(file.model.filter(|_| same)),
            dim: self.dim.or(file.dim.filter(|_| same)),
            revision: self.revision.or(file.revision.filter(|_| same)),
            batch: self.batch.or(file.batch.filter(|_| same)),
            texts_an_hour: self.texts_an_hour.or(file.texts_an_hour),
            query_prefix: self.query_prefix.or(file.query_prefix.filter(|_| same)),
            document_prefix: self.document_prefix.or(file.document_prefix.filter(|_| same)),
        }
    }

    /// The embedder they name and how many texts it is sent in an hour, if they name one. `variable` reads the environment.
    ///
    /// # Errors
    /// When they are not valid, in words for the user.
    pub fn embedder(self, variable: impl Fn(&str) -> Option<String>) -> Result<Option<(RemoteEmbedder, u32)>, String> {
        let Some(provider) = self.provider else {
            return if self == Self::default() {
                Ok(None)
            } else {
                Err("an embedding model or URL needs a provider: --embedder openai or gemini".into())
            };
        };
        let key = key_in(&provider.key_variables(), variable);
        let a_lesson = u32::try_from(KEYS).unwrap_or(u32::MAX);
        let texts_an_hour = self.texts_an_hour.unwrap_or(DEFAULT_TEXTS_AN_HOUR).max(a_lesson);
        Ok(Some((self.service(provider, key)?, texts_an_hour)))
    }

    fn service(self, provider: Provider, key: Option<Secret>) -> Result<RemoteEmbedder, String> {
        RemoteEmbedder::new(EmbedConfig {
            provider,
            url: self.url.unwrap_or_else(|| provider.default_url().into()),
            model: self.model.ok_or("an embedding service needs a model: --embedder-model NAME")?,
            revision: self.revision.unwrap_or_else(|| "1".into()),
            dim: self.dim,
            key,
            batch: self.batch.unwrap_or(DEFAULT_BATCH),
            query_prefix: self.query_prefix.unwrap_or_default(),
            document_prefix: self.document_prefix.unwrap_or_default(),
        })
    }

    /// The embedder that `before` names, if its vectors are not of the space that these name: the one to answer until
    /// that is filled. A key that may be meant for the new service is not sent to another address.
    pub fn former(&self, before: Self, variable: impl Fn(&str) -> Option<String>) -> Option<RemoteEmbedder> {
        let provider = before.provider?;
        let space =
            |of: &Self| (of.provider, of.model.clone(), of.revision.clone(), of.dim, of.document_prefix.clone());
        if space(self) == space(&before) {
            return None;
        }
        let address = |of: &Self| of.url.clone().or_else(|| Some(of.provider?.default_url().to_owned()));
        let mut names = vec![FORMER_KEY];
        if address(self) == address(&before) {
            names.extend(provider.key_variables());
        } else if self.provider != before.provider {
            names.extend(provider.key_variables().last());
        }
        let service = before.service(provider, key_in(&names, variable));
        service.inspect_err(|error| tracing::warn!(error, "the previous embedder is unavailable")).ok()
    }
}

/// The first key that there is in these variables.
fn key_in(names: &[&str], variable: impl Fn(&str) -> Option<String>) -> Option<Secret> {
    names.iter().find_map(|name| variable(name).filter(|key| !key.is_empty())).map(Secret::new)
}

/// Texts that are embedded of a lesson: its task and its text.
const KEYS: usize = 2;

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

/// The embedders that are services.
pub struct Services {
    /// The one configured.
    pub second: RemoteEmbedder,
    /// Most texts that it is sent in an hour, queries apart.
    pub texts_an_hour: u32,
    /// Where it is kept how many were.
    pub store: Store,
    /// The one that answered before it.
    pub former: Option<RemoteEmbedder>,
    /// Notes, for the next start, that the second is now the one that answers. What it returns is why it could not.
    pub remember: Box<dyn Fn() -> Result<(), String> + Send + Sync>,
}

/// The second embedder at work. The work ends with this value.
pub struct Embedding {
    shared: Arc<Shared>,
    work: tokio::task::JoinHandle<()>,
}

struct Shared {
    remote: Arc<RemoteEmbedder>,
    former: Option<Arc<RemoteEmbedder>>,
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
    /// Sets the services to work on a catalogue. Must be called in a runtime.
    pub fn start(services: Services, catalogue: Arc<Catalogue>) -> Self {
        let Services { second, texts_an_hour, store, former, remember } = services;
        let (remote, former, state) = (Arc::new(second), former.map(Arc::new), Mutex::default());
        let shared = Arc::new(Shared { remote, former, remember, catalogue, texts_an_hour, store, state });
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
            service: shared.remote.describe(),
            identity: shared.remote.identity(),
            answers: embedding.as_ref().is_some_and(|e| e.answers),
            waiting: embedding.map(|e| e.waiting),
            failed: state.refused.len(),
            error: state.error.clone(),
            former,
            has_taken_over: state.has_taken_over,
        }
    }
}

impl Embedding {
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
        while let Err(error) = Arc::clone(&self).begin(Arc::clone(&self.remote), Catalogue::use_embedder).await {
            self.failed(&error);
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
        self.state.lock().error = None;
        let mut texts = Texts::read(self.store.clone(), self.texts_an_hour);
        loop {
            self.try_to_take_over().await;
            self.look_through(&mut texts).await;
            // At once, so that a node that stops now knows at its next start who answered.
            self.try_to_take_over().await;
            tokio::time::sleep(LOOK_EVERY).await;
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
            let begun = Arc::clone(&self).begin(Arc::clone(former), Catalogue::use_former_embedder).await;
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
            // It is tried again every second.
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
    async fn begin(self: Arc<Self>, remote: Arc<RemoteEmbedder>, take: Take) -> Result<(), String> {
        remote.embed(&[GREETING], Purpose::Document, Patience::BACKGROUND).await.map_err(|e| e.to_string())?;
        // Nobody waits for these, and they are many more than a query: a slow service may take as long for them as for lessons.
        let texts = Gate::texts();
        let vectors = async |purpose| -> Result<Vec<_>, String> {
            let vectors = remote.embed(&texts, purpose, Patience::BACKGROUND).await.map_err(|e| e.to_string())?;
            Ok(vectors.into_iter().map(Some).collect())
        };
        let documents = vectors(Purpose::Document).await?;
        let queries = if remote.tells_apart() { vectors(Purpose::Query).await? } else { documents.clone() };
        let gate = Gate::measured(&queries, &documents).map_err(|e| e.to_string())?;
        let handle = Handle::current();
        let begun = tokio::task::spawn_blocking(move || -> Result<(), String> {
            let embedder = Waited::new(remote, handle)?;
            for note in take(&self.catalogue, Arc::new(embedder), gate) {
                tracing::warn!("{note}");
            }
            Ok(())
        });
        begun.await.map_err(|_| "internal error; see the daemon's log".to_owned())?
    }

    /// Embeds whatever waits, once through, for as long as the service does its part.
    async fn look_through(self: &Arc<Self>, texts: &mut Texts) {
        let mut after = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let (shared, from) = (Arc::clone(self), after);
            let lessons = self.remote.batch().div_ceil(KEYS);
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
                    (after, pause) = (Some(last), FIRST_PAUSE);
                }
                Err(error) => {
                    self.failed(&error.to_string());
                    tokio::time::sleep(pause).await;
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
                    self.remote.embed(&[GREETING], Purpose::Document, Patience::BACKGROUND).await?;
                    self.refused(lesson.id, &error);
                }
                embedded => embedded?,
            }
        }
        Ok(())
    }

    async fn embed(self: &Arc<Self>, batch: &[Unembedded]) -> Result<(), CallError> {
        let texts: Vec<&str> = batch.iter().flat_map(|lesson| &lesson.keys).map(String::as_str).collect();
        let vectors = self.remote.embed(&texts, Purpose::Document, Patience::BACKGROUND).await?;
        let made: Vec<(LessonId, Vec<Vec<f32>>)> =
            batch.iter().map(|lesson| lesson.id).zip(vectors.chunks(KEYS).map(<[_]>::to_vec)).collect();
        let Some(identity) = self.remote.identity() else { return Ok(()) };
        let shared = Arc::clone(self);
        let taken = tokio::task::spawn_blocking(move || shared.catalogue.embedded(&identity, &made)).await;
        if let Ok(Err(error)) = taken {
            return Err(CallError::BadAnswer { url: self.remote.describe(), reason: error.to_string() });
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
            tracing::warn!(error, "the embedding service failed; falling back to the built-in embedder");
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
    matches!(error, CallError::BadAnswer { .. }) || error.may_be_too_large()
}

/// The service as an [`Embedder`]: blocks the calling thread, which must be none of the runtime's own, for at most
/// [`QUERY_TIME`].
struct Waited {
    remote: Arc<RemoteEmbedder>,
    identity: EmbedderIdentity,
    handle: Handle,
    /// Until when queries do not ask, and why.
    rest: Mutex<Option<(Instant, String)>>,
}

impl Waited {
    fn new(remote: Arc<RemoteEmbedder>, handle: Handle) -> Result<Self, String> {
        let identity = remote.identity().ok_or("the service's vector dimension is not known yet")?;
        Ok(Self { remote, identity, handle, rest: Mutex::default() })
    }
}

impl Embedder for Waited {
    fn identity(&self) -> &EmbedderIdentity {
        &self.identity
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.ask(texts, Purpose::Query)
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.ask(texts, Purpose::Document)
    }
}

impl Waited {
    fn ask(&self, texts: &[&str], purpose: Purpose) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        if let Some((until, why)) = &*self.rest.lock()
            && Instant::now() < *until
        {
            return Err(EmbedError::Unavailable(why.clone()));
        }
        let asked = self.remote.embed(texts, purpose, Patience::QUERY);
        let answer = self.handle.block_on(async { tokio::time::timeout(QUERY_TIME, asked).await });
        let failed = match answer {
            Ok(Ok(vectors)) => {
                *self.rest.lock() = None;
                return Ok(vectors.into_iter().map(Some).collect());
            }
            Ok(Err(error @ CallError::BadAnswer { .. })) => EmbedError::BadAnswer(error.to_string()),
            // This text, as one that is too long for the model: the next may be taken.
            Ok(Err(error @ CallError::Refused { status: 400 | 413 | 422, .. })) => {
                return Err(EmbedError::Unavailable(error.to_string()));
            }
            Ok(Err(error)) => EmbedError::Unavailable(error.to_string()),
            Err(_) => EmbedError::Unavailable(format!("{} did not answer in time", self.remote.describe())),
        };
        *self.rest.lock() = Some((Instant::now() + QUERY_REST, failed.to_string()));
        Err(failed)
    }
}

#[cfg(test)]
mod tests {
    use std::{io::Write, sync::atomic::AtomicUsize};

    use folklore_protocol::Keypair;
    use folklore_store::{
        bank::{OpenOptions, Store},
        embed::BuiltinEmbedder,
    };

    use super::*;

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
            remote: Arc::new(remote),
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

    #[test]
    fn a_former_embedder_gets_no_key_that_is_meant_for_another_address() {
        let of = |provider, url: Option<&str>, model: &str| EmbedderOptions {
            provider: Some(provider),
            url: url.map(str::to_owned),
            model: Some(model.into()),
            ..EmbedderOptions::default()
        };
        let keys = |now: &EmbedderOptions, before: EmbedderOptions| {
            let asked = std::cell::RefCell::new(Vec::new());
            let former = now.former(before, |name| {
                asked.borrow_mut().push(name.to_owned());
                None
            });
            former.map(|_| asked.into_inner())
        };
        use Provider::{Gemini, OpenAi};
        let now = of(OpenAi, Some("http://127.0.0.1:1"), "new");
        assert_eq!(keys(&now, EmbedderOptions::default()), None);
        assert_eq!(keys(&now, of(OpenAi, Some("http://127.0.0.1:2"), "new")), None, "the same vectors from elsewhere");
        let elsewhere = keys(&now, of(OpenAi, Some("http://127.0.0.1:2"), "old"));
        assert_eq!(elsewhere, Some(vec![FORMER_KEY.to_owned()]));
        let there = keys(&now, of(OpenAi, Some("http://127.0.0.1:1"), "old")).unwrap();
        assert_eq!(there, [FORMER_KEY, "FOLKLORE_EMBEDDER_KEY", "OPENAI_API_KEY"]);
        assert_eq!(keys(&now, of(Gemini, None, "old")).unwrap(), [FORMER_KEY, "GEMINI_API_KEY"]);
    }

    #[test]
    fn what_the_file_says_of_one_service_is_not_taken_for_another() {
        let json =
            r#"{"provider":"openai","url":"http://127.0.0.1:1","model":"m","dim":8,"revision":"2","texts_an_hour":9}"#;
        let file = EmbedderOptions::parse(json.as_bytes()).unwrap();
        let named = |provider| EmbedderOptions { provider, ..EmbedderOptions::default() };
        let other = named(Some(Provider::Gemini)).over(file.clone());
        assert_eq!(other, EmbedderOptions { texts_an_hour: Some(9), ..named(Some(Provider::Gemini)) });
        for same in [named(None), named(Some(Provider::OpenAi))] {
            assert_eq!(same.over(file.clone()), file);
        }
    }
}
