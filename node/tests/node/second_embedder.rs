//! A daemon with an embedding service as its second embedder: the built-in one answers until the service has made all
//! vectors, and whenever it is away, and says so.

use crate::common;

use std::{
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{Router, body::Bytes, extract::State, http::StatusCode, response::IntoResponse};
use common::Running;
use folklore_config::UpOptions;
use folklore_embedding::EmbedderOptions;
use folklore_models::Provider;
use folklore_store::search::embed::{BuiltinEmbedder, Embedder};
use serde_json::{Value, json};

/// Components of the service's vectors: another space than the built-in one's 256.
const DIM: usize = 257;
const BUILTIN: &str = "folklore-static";
const REMOTE: &str = "openai:meaning-1";

#[derive(Default)]
struct Service {
    is_down: AtomicBool,
    /// Whether every answer is the page of a network that wants a password.
    is_behind_a_portal: AtomicBool,
    texts: AtomicUsize,
    received: Mutex<Vec<String>>,
    /// How long an answer to several texts takes.
    pause: Mutex<Duration>,
    /// A text for which the answer is unusable.
    poison: Mutex<Option<String>>,
}

/// An embedding service that knows what texts mean: the built-in vectors with one component more.
struct Fake {
    url: String,
    service: Arc<Service>,
    task: tokio::task::JoinHandle<()>,
}

impl Fake {
    async fn new() -> Self {
        let service = Arc::new(Service::default());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let router = Router::new().fallback(answer).with_state(Arc::clone(&service));
        let task = tokio::spawn(async move { axum::serve(listener, router).await.expect("served") });
        Self { url, service, task }
    }

    fn options(&self, model: &str) -> UpOptions {
        let embedder = EmbedderOptions {
            provider: Some(Provider::OpenAi),
            url: Some(self.url.clone()),
            model: Some(model.into()),
            batch: Some(8),
            ..EmbedderOptions::default()
        };
        UpOptions { embedder, ..UpOptions::default() }
    }

    fn down(&self, is_down: bool) {
        self.service.is_down.store(is_down, Ordering::SeqCst);
    }

    fn texts(&self) -> usize {
        self.service.texts.load(Ordering::SeqCst)
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn answer(State(service): State<Arc<Service>>, body: Bytes) -> axum::response::Response {
    if service.is_down.load(Ordering::SeqCst) {
        return (StatusCode::SERVICE_UNAVAILABLE, "under repair").into_response();
    }
    if service.is_behind_a_portal.load(Ordering::SeqCst) {
        return "<html>welcome to the hotel's network</html>".into_response();
    }
    let body: Value = serde_json::from_slice(&body).expect("JSON");
    let texts: Vec<&str> = body["input"].as_array().expect("a list").iter().filter_map(Value::as_str).collect();
    service.received.lock().expect("not poisoned").extend(texts.iter().map(ToString::to_string));
    let poison = service.poison.lock().expect("not poisoned").clone();
    if poison.is_some_and(|poison| texts.iter().any(|text| text.contains(&poison))) {
        return "{\"data\": []}".into_response();
    }
    service.texts.fetch_add(texts.len(), Ordering::SeqCst);
    let pause = *service.pause.lock().expect("not poisoned");
    if texts.len() > 1 {
        tokio::time::sleep(pause).await;
    }
    let vectors = BuiltinEmbedder::new().embed(&texts).expect("the built-in embedder cannot fail");
    let wide = |vector: Option<Vec<f32>>| {
        let mut vector = vector.unwrap_or_else(|| vec![0.0; DIM - 1]);
        vector.push(0.1);
        // Vectors of two models have nothing to do with each other, though they are equally long.
        if body["model"] != "meaning-1" {
            vector.reverse();
        }
        vector
    };
    let data: Vec<Value> = vectors.into_iter().map(|vector| json!({"embedding": wide(vector)})).collect();
    json!({"data": data}).to_string().into_response()
}

fn lesson(n: usize) -> Value {
    const ROOMS: [&str; 5] = ["kitchen", "attic", "cellar", "garage", "workshop"];
    const THINGS: [&str; 4] = ["boiler", "freezer", "lathe", "window"];
    let (room, thing) = (ROOMS[n % 5], THINGS[n / 5 % 4]);
    json!({
        "kind": "pitfall",
        "title": format!("The {thing} in the {room} must be off before its cover is opened"),
        "applies_when": format!("Somebody repairs the {thing} that stands in the {room}."),
        "content": format!("Opening the cover of the {thing} while it runs breaks the {room} fuse."),
        "task": format!("Repair the {thing} in the {room}"),
        "domain": "house",
    })
}

const LESSONS: usize = 20;

async fn teach_all(node: &Running) {
    for n in 0..LESSONS {
        node.post("teach", &lesson(n)).await;
    }
}

/// A query in other words, and what the answer to it says.
async fn ask(node: &Running) -> Value {
    let answer = node.post("recall", &json!({"task": "mend the lathe down in the cellar", "k": 1})).await;
    let hit = &answer["hits"][0]["lesson"]["task"];
    assert_eq!(hit, "Repair the lathe in the cellar", "{answer}");
    answer
}

/// Waits for a state of the second embedder.
async fn embedding(node: &Running, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    for _ in 0..1200 {
        let status = node.get("status").await;
        if is_so(&status["embedding"]) {
            return status;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("waited in vain until {what}: {}", node.get("status").await["embedding"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_builtin_embedder_answers_until_the_service_is_there_and_whenever_it_is_not() {
    let fake = Fake::new().await;
    fake.down(true);
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    teach_all(&node).await;
    embedding(&node, "the failure is told", |e| e["error"].as_str().is_some_and(|e| e.contains("503"))).await;
    let answer = ask(&node).await;
    assert_eq!(answer["embedder"]["name"], BUILTIN);
    assert!(answer["note"].as_str().is_some_and(|note| note.contains("built-in") && note.contains("503")), "{answer}");

    fake.down(false);
    let status = embedding(&node, "it answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    assert_eq!((&status["embedder"]["name"], &status["embedder"]["dim"]), (&json!(REMOTE), &json!(DIM)));
    assert_eq!(status["jobs"], json!({"waiting": 0, "failed": 0}));
    let answer = ask(&node).await;
    assert_eq!((&answer["embedder"]["name"], &answer["note"]), (&json!(REMOTE), &Value::Null));
    // A lesson that comes now gets its vectors without a restart.
    let before = fake.texts();
    node.post(
        "teach",
        &json!({"kind": "pitfall", "title": "The shed's door opens outwards", "content": "Pull it.",
        "applies_when": "Somebody is in front of the shed.", "task": "Open the shed"}),
    )
    .await;
    for _ in 0..600 {
        if fake.texts() >= before + 2 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    embedding(&node, "the new one has its vectors", |e| e["waiting"] == 0).await;

    fake.down(true);
    let answer = ask(&node).await;
    assert_eq!(answer["embedder"]["name"], BUILTIN);
    assert!(answer["note"].as_str().is_some_and(|note| note.contains("built-in")), "{answer}");
    node.stop().await;

    // The vectors are kept: after a restart only what begins the work is asked for.
    fake.down(false);
    let before = fake.texts();
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    embedding(&node, "it answers again", |e| e["answers"] == true && e["waiting"] == 0).await;
    assert!(fake.texts() - before < 2 * LESSONS, "{} texts were embedded again", fake.texts() - before);
    assert_eq!(ask(&node).await["embedder"]["name"], REMOTE);
    node.stop().await;

    // Another model is another space: all is embedded again, and nothing is mixed.
    let before = fake.texts();
    let node = Running::start(home.path(), fake.options("meaning-2")).await;
    embedding(&node, "the other model answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    assert!(fake.texts() - before >= 2 * (LESSONS + 1), "only {} texts were embedded", fake.texts() - before);
    assert_eq!(ask(&node).await["embedder"]["name"], "openai:meaning-2");
    node.stop().await;
}

/// Waits until a home says which service answers: what the next start calls the former one.
async fn noted(home: &Path) {
    for _ in 0..600 {
        if home.join("answering.json").exists() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("waited in vain until it was noted who answers");
}

/// Directories of vectors below a home.
fn spaces(home: &Path) -> usize {
    let kinds = std::fs::read_dir(home.join("store/vectors")).expect("vectors").map(|entry| entry.expect("an entry"));
    let kinds = kinds.filter(|entry| entry.file_type().is_ok_and(|of| of.is_dir()));
    kinds.map(|kind| std::fs::read_dir(kind.path()).expect("spaces").count()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_takes_the_place_of_another_leaves_the_answers_to_it_until_it_has_all_vectors() {
    let (old, new) = (Fake::new().await, Fake::new().await);
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), old.options("meaning-1")).await;
    teach_all(&node).await;
    embedding(&node, "the old one answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    noted(home.path()).await;
    assert_eq!(ask(&node).await["embedder"]["name"], REMOTE);
    node.stop().await;

    // The new one gives nothing yet: the old one answers, by the vectors that it made, and each answer says so.
    new.down(true);
    let node = Running::start(home.path(), new.options("meaning-2")).await;
    let status = embedding(&node, "the old one answers again", |e| e["former"]["answers"] == true).await;
    assert_eq!((&status["embedder"]["name"], &status["embedding"]["answers"]), (&json!(REMOTE), &json!(false)));
    let (answer, before) = (ask(&node).await, old.texts());
    assert_eq!(answer["embedder"]["name"], REMOTE);
    let note = answer["note"].as_str().unwrap_or_default();
    assert!(note.contains("openai meaning-1") && note.contains("answered for openai meaning-2"), "{answer}");
    // What comes now gets no vectors of the old one, and is found all the same.
    let shed = json!({"kind": "pitfall", "title": "The shed's door opens outwards", "content": "Pull the shed's door.",
        "applies_when": "Somebody is in front of the shed.", "task": "Open the door of the shed"});
    node.post("teach", &shed).await;
    let answer = node.post("recall", &json!({"task": "open the door of the shed"})).await;
    assert_eq!(answer["hits"][0]["lesson"]["task"], "Open the door of the shed", "{answer}");
    assert_eq!(old.texts(), before + 1, "the old one is asked for the vectors of queries alone");
    assert_eq!(spaces(home.path()), 2);

    // From here on the new one answers, and of the old one nothing is left.
    new.down(false);
    embedding(&node, "the new one has taken over", |e| e["answers"] == true && e["former"] == Value::Null).await;
    let before = old.texts();
    let answer = ask(&node).await;
    assert_eq!((&answer["embedder"]["name"], &answer["note"]), (&json!("openai:meaning-2"), &Value::Null));
    assert_eq!((old.texts(), spaces(home.path())), (before, 2), "the built-in embedder's vectors and the new one's");
    let doctor = node.post("doctor", &json!({})).await.to_string();
    assert!(doctor.contains("openai:meaning-2") && !doctor.contains("openai:meaning-1"), "{doctor}");
    node.stop().await;
    let node = Running::start(home.path(), new.options("meaning-2")).await;
    let status = embedding(&node, "it answers after a restart", |e| e["answers"] == true).await;
    assert_eq!((&status["embedding"]["former"], old.texts()), (&Value::Null, before));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn where_neither_service_can_be_asked_the_builtin_embedder_answers_and_names_both() {
    let (old, new) = (Fake::new().await, Fake::new().await);
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), old.options("meaning-1")).await;
    teach_all(&node).await;
    embedding(&node, "the old one answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    noted(home.path()).await;
    let run = node.post("begin", &json!({"task": "mend the lathe down in the cellar"})).await;
    node.stop().await;

    old.down(true);
    new.down(true);
    let node = Running::start(home.path(), new.options("meaning-2")).await;
    embedding(&node, "both failures are told", |e| {
        e["error"].as_str().is_some() && e["former"]["error"].as_str().is_some_and(|e| e.contains("503"))
    })
    .await;
    let answer = ask(&node).await;
    let resumed = node.post("resume", &json!({"run": run["name"]})).await;
    assert_eq!(resumed["lessons"][0]["lesson"]["task"], "Repair the lathe in the cellar", "{resumed}");
    for answer in [answer, resumed] {
        assert_eq!(answer["embedder"]["name"], BUILTIN);
        let note = answer["note"].as_str().unwrap_or_default();
        assert!(note.contains("the built-in embedder answered for openai meaning-2"), "{answer}");
        assert!(note.contains("openai meaning-1") && note.contains("is unavailable: "), "{answer}");
    }
    // Its vectors are kept for when it is back.
    assert_eq!(spaces(home.path()), 2);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_in_place_of_every_answer_is_a_failure_of_the_service_and_of_no_lesson() {
    let fake = Fake::new().await;
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    embedding(&node, "it has begun", |e| e["waiting"] == 0).await;
    fake.service.is_behind_a_portal.store(true, Ordering::SeqCst);
    teach_all(&node).await;
    let told = |e: &Value| e["error"].as_str().is_some_and(|error| error.contains("127.0.0.1"));
    let status = embedding(&node, "the failure is told", told).await;
    assert_eq!((&status["embedding"]["failed"], &status["embedding"]["waiting"]), (&json!(0), &json!(LESSONS)));
    // Nothing waits for an hour, as a lesson does that was refused.
    fake.service.is_behind_a_portal.store(false, Ordering::SeqCst);
    embedding(&node, "all have their vectors", |e| e["answers"] == true && e["waiting"] == 0).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lesson_that_the_service_cannot_embed_holds_up_no_other_and_is_found_by_its_words() {
    let fake = Fake::new().await;
    *fake.service.poison.lock().expect("not poisoned") = Some("lathe in the cellar".into());
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    teach_all(&node).await;
    let status = embedding(&node, "all others have theirs", |e| e["waiting"] == 1 && e["failed"] == 1).await;
    assert!(status["embedding"]["error"].as_str().is_some_and(|e| e.contains("0 vectors")), "{status}");
    // One in twenty may wait: the service answers, and what waits is among the hits by its words.
    assert_eq!(status["embedding"]["answers"], true);
    let answer = node.post("recall", &json!({"task": "mend the lathe down in the cellar", "k": 5})).await;
    assert_eq!(answer["embedder"]["name"], REMOTE);
    let hits: Vec<&str> =
        answer["hits"].as_array().expect("hits").iter().filter_map(|h| h["lesson"]["task"].as_str()).collect();
    assert!(hits.contains(&"Repair the lathe in the cellar"), "{hits:?}");
    // Once the service has learnt better there is nothing left to do, after its hour; a restart does not wait for it.
    *fake.service.poison.lock().expect("not poisoned") = None;
    node.stop().await;
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    embedding(&node, "all have theirs", |e| e["answers"] == true && e["waiting"] == 0 && e["failed"] == 0).await;
    assert_eq!(ask(&node).await["embedder"]["name"], REMOTE);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_takes_seconds_for_a_batch_and_is_quick_with_a_query_is_used() {
    let fake = Fake::new().await;
    *fake.service.pause.lock().expect("not poisoned") = Duration::from_secs(3);
    let home = tempfile::tempdir().expect("a directory");
    let mut options = fake.options("meaning-1");
    options.embedder.batch = None;
    let node = Running::start(home.path(), options).await;
    teach_all(&node).await;
    embedding(&node, "it answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    assert_eq!(ask(&node).await["embedder"]["name"], REMOTE);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_more_texts_are_sent_in_an_hour_than_allowed() {
    let fake = Fake::new().await;
    let home = tempfile::tempdir().expect("a directory");
    let mut options = fake.options("meaning-1");
    options.embedder.texts_an_hour = Some(16);
    let node = Running::start(home.path(), options.clone()).await;
    teach_all(&node).await;
    let told = |e: &Value| e["error"].as_str().is_some_and(|error| error.contains("16 texts"));
    let status = embedding(&node, "the bound is told", told).await;
    let waiting = status["embedding"]["waiting"].as_u64().expect("a number");
    assert!((LESSONS as u64 - 8..LESSONS as u64).contains(&waiting), "{status}");
    assert_eq!(ask(&node).await["embedder"]["name"], BUILTIN);
    node.stop().await;
    // Nor by a daemon that is started again.
    let node = Running::start(home.path(), options).await;
    let status = embedding(&node, "the bound is told again", told).await;
    assert_eq!(status["embedding"]["waiting"], waiting, "{status}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_gets_the_sentences_around_a_secret_but_not_the_secret() {
    let fake = Fake::new().await;
    let home = tempfile::tempdir().expect("a directory");
    let node = Running::start(home.path(), fake.options("meaning-1")).await;
    teach_all(&node).await;
    embedding(&node, "it answers", |e| e["answers"] == true && e["waiting"] == 0).await;
    // The colon ends a sentence, which separates the value from its label.
    for label in ["password", "pass\u{200b}word"] {
        let task = format!("The boiler hums.\nMend the lathe in the cellar.\n{label}: Xk29-vQ7m-Lp4z");
        node.post("recall", &json!({"task": task})).await;
        let received = std::mem::take(&mut *fake.service.received.lock().expect("not poisoned"));
        assert!(received.iter().any(|text| text == "Mend the lathe in the cellar."), "{received:?}");
        assert!(!received.iter().any(|text| text.contains("vQ7m")), "{received:?}");
    }
    node.stop().await;
}
