//! A model on loopback, a few lines of HTTP/1.1, that chats and embeds: it can be away, and it counts what it was asked.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use serde_json::{Value, json};

/// How long it takes for an answer: long enough for a kill to meet it in the middle.
const THINKS: Duration = Duration::from_millis(200);

/// A model that answers every prompt for lessons with one that quotes the first long line of each run's steps.
pub struct Model {
    /// Where it is.
    pub address: SocketAddr,
    shared: Arc<Shared>,
}

type Script = dyn Fn(&Value) -> String + Send;

struct Shared {
    is_away: AtomicBool,
    is_thinking: AtomicBool,
    asked: AtomicUsize,
    ends: AtomicBool,
    bodies: Mutex<Vec<String>>,
    /// Makes the answer to a chat request.
    script: Mutex<Box<Script>>,
}

impl Model {
    /// A model that is there, or away.
    #[track_caller]
    pub fn new(is_away: bool) -> Self {
        let model = Self::scripted(lesson);
        model.away(is_away);
        model
    }

    /// A model that answers each chat request with what `script` makes of it.
    #[track_caller]
    pub fn scripted(script: fn(&Value) -> String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        let shared = Arc::new(Shared {
            is_away: false.into(),
            is_thinking: false.into(),
            asked: AtomicUsize::new(0),
            ends: AtomicBool::new(false),
            bodies: Mutex::default(),
            script: Mutex::new(Box::new(script)),
        });
        let held = Arc::clone(&shared);
        thread::spawn(move || {
            for stream in listener.incoming() {
                if held.ends.load(Ordering::SeqCst) {
                    break;
                }
                let held = Arc::clone(&held);
                thread::spawn(move || stream.ok().and_then(|stream| serve(stream, &held)));
            }
        });
        Self { address, shared }
    }

    /// Whether it is away from now on: it then closes each connection without a word.
    pub fn away(&self, is_away: bool) {
        self.shared.is_away.store(is_away, Ordering::SeqCst);
    }

    /// Whether it thinks about what it is asked from now on, and answers only when that ends.
    pub fn thinks(&self, is_thinking: bool) {
        self.shared.is_thinking.store(is_thinking, Ordering::SeqCst);
    }

    /// Has `script` answer the user's message of each chat request from now on.
    pub fn follow(&self, script: impl Fn(&str) -> String + Send + 'static) {
        let answer = move |request: &Value| script(request["messages"][1]["content"].as_str().unwrap_or_default());
        *self.shared.script.lock().expect("no script has panicked") = Box::new(answer);
    }

    /// The user's first message in each chat request so far.
    pub fn prompts(&self) -> Vec<String> {
        let prompt =
            |body: &str| Some(serde_json::from_str::<Value>(body).ok()?["messages"][1]["content"].as_str()?.to_owned());
        self.heard().lines().filter_map(prompt).collect()
    }

    /// Prompts that it answered.
    pub fn asked(&self) -> usize {
        self.shared.asked.load(Ordering::SeqCst)
    }

    /// All that it was ever sent.
    pub fn heard(&self) -> String {
        self.shared.bodies.lock().map(|bodies| bodies.join("\n")).unwrap_or_default()
    }
}

impl Drop for Model {
    fn drop(&mut self) {
        self.shared.ends.store(true, Ordering::SeqCst);
        // Wakes the thread that listens.
        let _ = TcpStream::connect(self.address);
    }
}

/// A fleet's site asks which of its users' replies are complaints. No script gets that question.
fn is_complaint_search(request: &Value) -> bool {
    request["messages"][1]["content"].as_str().is_some_and(|prompt| prompt.starts_with("REPLIES\n"))
}

/// Requests on one connection, until it ends.
fn serve(stream: TcpStream, shared: &Shared) -> Option<()> {
    let mut reader = BufReader::new(stream.try_clone().ok()?);
    let mut writer = stream;
    loop {
        let mut length = 0;
        loop {
            let mut line = String::new();
            if reader.read_line(&mut line).ok()? == 0 {
                return None;
            }
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().ok()?;
            }
            if line.trim().is_empty() {
                break;
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body).ok()?;
        if shared.is_away.load(Ordering::SeqCst) {
            return None;
        }
        let text = String::from_utf8(body).ok()?;
        let request: Value = serde_json::from_str(&text).ok()?;
        shared.bodies.lock().ok()?.push(text);
        let answer = match request["input"].as_array() {
            Some(texts) => json!({"data": texts.iter().enumerate().map(embedded).collect::<Vec<Value>>()}).to_string(),
            None => {
                thread::sleep(THINKS);
                while shared.is_thinking.load(Ordering::SeqCst) && !shared.ends.load(Ordering::SeqCst) {
                    thread::sleep(THINKS);
                }
                let content = if is_complaint_search(&request) {
                    json!({"complaints": []}).to_string()
                } else {
                    (shared.script.lock().ok()?)(&request)
                };
                let message = json!({"role": "assistant", "content": content});
                json!({"choices": [{"message": message, "finish_reason": "stop"}]}).to_string()
            }
        };
        let head =
            format!("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n", answer.len());
        writer.write_all(head.as_bytes()).ok()?;
        writer.write_all(answer.as_bytes()).ok()?;
        shared.asked.fetch_add(1, Ordering::SeqCst);
    }
}

/// How often each of some letters stands in a text, and where in the request it stands: two neighbours are near to each other, as
/// they are in the pairs by which a node finds out what an embedder's cosines mean.
fn embedded((index, text): (usize, &Value)) -> Value {
    const PLACES: usize = 16;
    let text = text.as_str().unwrap_or_default();
    let share = |letter: char| text.matches(letter).count() as f64 / text.len().max(1) as f64;
    let place = |at: usize| if at == index / 2 % PLACES { 0.2 } else { 0.0 };
    let vector: Vec<f64> = "etaoinsrhldcumfp".chars().map(share).chain((0..PLACES).map(place)).collect();
    json!({"index": index, "embedding": vector})
}

/// The same lesson for the same prompt.
fn lesson(request: &Value) -> String {
    let user = request["messages"][1]["content"].as_str().unwrap_or_default();
    let (mut run, mut step, mut quoted_of) = (0, 0, 0);
    let mut evidence = Vec::new();
    for line in user.lines() {
        if let Some(number) = line.strip_prefix("RUN ") {
            (run, step) = (number.parse().unwrap_or(0), 0);
        } else if let Some(number) = line.strip_prefix("step ") {
            step = number.parse().unwrap_or(0);
        } else if let Some(text) = line.strip_prefix("> ")
            && step > 0
            && quoted_of < run
            && text.len() > 12
        {
            quoted_of = run;
            let quote: String = text.chars().take(60).collect();
            evidence.push(json!({"run": run, "step": step, "quote": quote.trim()}));
        }
    }
    let task = user.lines().skip_while(|line| *line != "task:").nth(1).unwrap_or_default();
    let task: String = task.trim_start_matches("> ").chars().take(130).collect();
    json!({"lessons": [{
        "title": format!("Mind the record: {task}"),
        "applies_when": "A record of this kind is about to be changed.",
        "content": format!("Look at the record before the change is made. The task was: {task}"),
        "evidence": evidence,
    }]})
    .to_string()
}
