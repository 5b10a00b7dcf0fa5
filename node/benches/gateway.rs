//! The time that `folklore gateway` adds to the first token, with 10,000 lessons.
//!
//! `cargo bench -p folklore-node --bench gateway [-- LESSONS [CONVERSATIONS]]`
//!
//! Half of the lessons are fixes for errors in the benchmark's project. Each conversation has a system prompt of 16 KiB,
//! sends its task, fixes a new error and meets a known one. Every request also goes straight to the upstream, which
//! sends its first token at once and its last after 50 ms. The figures are quantiles of the differences.
#![allow(missing_docs, reason = "a benchmark")]

#[path = "../../store/benches/made/mod.rs"]
mod made;

mod daemon;

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use daemon::{Daemon, FAILING, error_and_fix, fill, recovery};
use folklore_node::home::Home;
use folklore_tests::figures::{Figure, Report};
use made::{Made, quantile};
use serde_json::{Value, json};

const WRITING: Duration = Duration::from_millis(50);
const CHUNKED_STREAM: &str = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\n\r\n";

/// The next line that starts with `start`, or `None` at the end of the connection.
fn line_with(reader: &mut impl BufRead, start: &str) -> Option<String> {
    reader.lines().map_while(Result::ok).find(|line| line.starts_with(start))
}

/// Answers each request with the number of lesson blocks in it.
fn upstream(mut stream: TcpStream) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let mut reader = BufReader::new(stream.try_clone().ok()?);
    loop {
        let mut body = vec![0; line_with(&mut reader, "content-length: ")?.split_once(' ')?.1.parse().ok()?];
        reader.by_ref().lines().map_while(Result::ok).find(String::is_empty)?;
        reader.read_exact(&mut body).ok()?;
        let chunk = |choice: Value| {
            let event = format!("data: {}\n\n", json!({"choices": [choice]}));
            format!("{:x}\r\n{event}\r\n", event.len())
        };
        stream.write_all(format!("{CHUNKED_STREAM}{}", chunk(json!({"delta": {"content": "I"}}))).as_bytes()).ok()?;
        thread::sleep(WRITING);
        let blocks = String::from_utf8_lossy(&body).matches("BEGIN FOLKLORE").count();
        let last = chunk(json!({"delta": {}, "finish_reason": "stop", "blocks": blocks}));
        stream.write_all(format!("{last}0\r\n\r\n").as_bytes()).ok()?;
    }
}

struct Client(String, BufReader<TcpStream>);

impl Client {
    fn connect(address: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        Self(address.to_owned(), BufReader::new(stream))
    }

    /// The time to the first token, and the lesson blocks that reached the upstream.
    fn ask(&mut self, body: &str) -> (Duration, u64) {
        let Self(host, reader) = self;
        let head = format!("POST /v1/chat/completions HTTP/1.1\r\nhost: {host}\r\ncontent-length: {}", body.len());
        let (request, start) = (format!("{head}\r\n\r\n{body}"), Instant::now());
        reader.get_mut().write_all(request.as_bytes()).unwrap();
        line_with(reader, "data: ").unwrap();
        let time = start.elapsed();
        let last: Value = serde_json::from_str(&line_with(reader, "data: ").unwrap()[6..]).unwrap();
        line_with(reader, "0").unwrap();
        (time, last["choices"][0]["blocks"].as_u64().unwrap())
    }
}

fn step(id: String, command: &str, result: &str) -> Vec<Value> {
    let function = json!({"name": "bash", "arguments": json!({"command": command}).to_string()});
    let result = json!({"exit_code": u8::from(!result.is_empty()), "output": result}).to_string();
    vec![
        json!({"role": "assistant", "tool_calls": [{"id": id, "type": "function", "function": function}]}),
        json!({"role": "tool", "tool_call_id": id, "content": result}),
    ]
}

fn main() {
    let mut numbers = std::env::args().filter_map(|arg| arg.parse().ok());
    let (lessons, conversations): (usize, usize) = (numbers.next().unwrap_or(10_000), numbers.next().unwrap_or(200));
    let (mut made, dir) = (Made::new(), tempfile::tempdir().unwrap());
    let data = dir.path().join("home");
    let (home, _) = Home::create(&data, "home").unwrap();
    fill(&home, lessons, |number| if number < lessons / 2 { recovery(number) } else { made.lesson(number) });
    let _daemon = Daemon::start(&data);

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || listener.incoming().flatten().for_each(|it| drop(thread::spawn(move || upstream(it)))));
    let mut command = Command::new(env!("CARGO_BIN_EXE_folklore"));
    command.args(["gateway", "--listen=127.0.0.1:0", "--project=example.com/app", "--wait-ms=60000", "--data"]);
    command.arg(&data).arg(format!("--upstream=http://{address}")).stdout(Stdio::piped());
    let mut gateway = Daemon(command.spawn().unwrap());
    let url = line_with(&mut BufReader::new(gateway.0.stdout.take().unwrap()), "http://").unwrap();
    let (mut direct, mut proxied) = (Client::connect(&address), Client::connect(&url["http://".len()..]));

    let (mut added, mut bare, mut missed) = (BTreeMap::<_, Vec<_>>::new(), Vec::new(), 0);
    for at in 0..conversations {
        let (error, fix) = error_and_fix(lessons + at);
        let mut messages = vec![json!({"role": "system", "content": "Be careful. ".repeat(1_365)})];
        let mut blocks = 0;
        for (label, turns, has_lesson) in [
            ("first prompt", vec![json!({"role": "user", "content": made.query(at)})], true),
            ("new error", step(format!("{at}a"), FAILING, &error), false),
            ("successful call", step(format!("{at}b"), &fix, ""), false),
            ("known error", step(format!("{at}c"), FAILING, &error_and_fix(at).0), true),
        ] {
            messages.extend(turns);
            let body =
                json!({"model": "m", "stream": true, "messages": messages, "tools": [{"name": "bash"}]}).to_string();
            let (baseline, (time, now)) = (direct.ask(&body).0, proxied.ask(&body));
            missed += usize::from(has_lesson && now == blocks);
            blocks = now;
            bare.push(baseline);
            for label in [label, "all requests"] {
                added.entry(label).or_default().push(time.saturating_sub(baseline));
            }
        }
    }
    // A lesson that came with the prompt is not given again.
    assert!(missed <= conversations / 10, "{missed} requests lack the expected lesson");

    let mut report = Report::new("gateway");
    for (label, times) in &mut added {
        for (name, share) in [("p50", 0.5), ("p95", 0.95)] {
            let ms = |times: &mut Vec<Duration>| quantile(times, share).as_secs_f64() * 1e3;
            let figure = Figure::new(format!("added to the first token, {label}, {name}"), ms(times), "ms");
            let figure = figure.on(format!("{lessons} lessons, {} requests", times.len()));
            report.add(figure.beside("a direct request", ms(&mut bare)).at_most(10.0));
        }
    }
    report.finish().expect("the figures are written");
}
