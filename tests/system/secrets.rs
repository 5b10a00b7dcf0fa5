//! Planted credentials and identity data appear nowhere: not in the homes, not in what models are sent, not in the logs, not in answers
//! and metrics. But for one place: a run under way that is not shared keeps the identity data in its task and steps, for whoever
//! resumes it. What a peer is sent is looked through in `node/tests/secrets_at_peers.rs`, by a peer that can read it.

use std::{fs, path::Path};

use folklore_tests::{
    Node, PATIENCE,
    files::{contains, contents, find},
    inputs::{Dice, hotel_file, hotel_run, lesson, write},
    model::Model,
    node::{join, same_root, text},
    planted::{self, CREDENTIAL_KINDS, IDENTITY_KINDS, OF_EACH, Secret, SecretSearch, found_in, secrets},
    until,
};
use serde_json::{Value, json};

/// A lesson with the secret in every text field, but in no field whose bound it would break.
fn lesson_with(secret: &Secret, n: usize) -> Value {
    let mut lesson = lesson(&format!("word{n}"));
    let fields: &[&str] = if secret.text.len() < 120 {
        &["title", "applies_when", "not_when", "content", "task"]
    } else {
        &["applies_when", "not_when", "content", "task"]
    };
    for field in fields {
        lesson[*field] = json!(format!("{} It used {} for it.", text(&lesson[*field]), secret.text));
    }
    if secret.text.len() < 60 {
        lesson["tags"] = json!(["heating", secret.text]);
        lesson["domain"] = json!(secret.text);
    }
    lesson["evidence"] = json!({"outcome": "failure", "agent": "boiler agent", "judged_by": "foreman"});
    if secret.text.len() < 60 {
        lesson["evidence"]["agent"] = json!(secret.text);
        lesson["evidence"]["judged_by"] = json!(secret.text);
    }
    lesson
}

/// A run with the secret in the task and in every part of its steps, also in what a lesson quotes.
fn run_with(secret: &Secret, n: u64) -> Value {
    let mut run = hotel_run(n);
    let more = |value: &mut Value| *value = json!(format!("{} {}", value.as_str().unwrap_or_default(), secret.text));
    more(&mut run["info"]["task"]["instruction"]);
    for message in run["traj"].as_array_mut().expect("messages") {
        more(&mut message["content"]);
        for call in message["tool_calls"].as_array_mut().into_iter().flatten() {
            let arguments: Value =
                serde_json::from_str(call["function"]["arguments"].as_str().expect("JSON")).expect("JSON");
            let mut arguments = arguments;
            arguments["note"] = json!(secret.text);
            call["function"]["arguments"] = json!(arguments.to_string());
        }
    }
    run["info"]["task"]["actions"][0]["kwargs"]["note"] = json!(secret.text);
    run
}

/// A coding trajectory with the secret in thoughts, commands and output.
fn trajectory_with(secret: &Secret, n: usize) -> Value {
    let mut messages = vec![
        json!({"role": "system", "content": "You fix bugs with a shell."}),
        json!({"role": "user", "content": format!("<pr_description>\nThe boiler tool number {n} crashes when it logs in with {}\n</pr_description>", secret.text)}),
    ];
    for step in 0..4 {
        let command = format!(
            "THOUGHT: Try it with {}.\n\n```bash\nboiler login --step {step} '{}' && pytest tests/test_login_{n}.py\n```",
            secret.text, secret.text
        );
        messages.push(json!({"role": "assistant", "content": command}));
        let output = format!(
            "<returncode>1</returncode>\n<output>\nE   LoginError: {} was refused at step {step}\n1 failed\n</output>",
            secret.text
        );
        messages.push(json!({"role": "user", "content": output}));
    }
    json!({
        "instance_id": format!("boiler__login-{n}"),
        "trajectory_format": "mini-swe-agent-1",
        "info": {"exit_status": "Submitted", "submission": format!("+ token = '{}'", secret.text)},
        "messages": messages,
    })
}

/// Requires that no part of a secret is in any file below `path`. Returns how many files and bytes were searched.
#[track_caller]
fn nowhere_in(path: &Path, secrets: &[Secret]) -> (usize, u64) {
    let search = SecretSearch::new(secrets);
    let (mut searched, mut bytes) = (0, 0);
    for (file, content) in contents(path).expect("the directory can be read") {
        assert_eq!(search.find(&content), None, "in {}", file.display());
        searched += 1;
        bytes += content.len() as u64;
    }
    (searched, bytes)
}

/// What the door shows at `/metrics`.
fn metrics(node: &Node) -> String {
    let (address, token) = (node.http().address, node.http().token());
    let request = format!(
        "GET /metrics HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
    );
    String::from_utf8_lossy(&node.http().raw(request.as_bytes()).expect("an answer")).into_owned()
}

#[test]
fn planted_secrets_are_neither_on_disk_nor_at_a_model_nor_in_logs_nor_in_answers() {
    plant_and_search(1);
}

#[test]
#[ignore = "takes a minute"]
fn manual_several_planted_secrets_of_each_kind_are_found_nowhere() {
    plant_and_search(OF_EACH);
}

fn plant_and_search(of_each: usize) {
    let mut secrets = secrets(&mut Dice(2026));
    assert_eq!(secrets.len(), OF_EACH * (CREDENTIAL_KINDS + IDENTITY_KINDS));
    secrets.truncate(of_each * (CREDENTIAL_KINDS + IDENTITY_KINDS));
    let (model, embedder) = (Model::new(false), Model::new(false));
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    for node in [&mut a, &mut b] {
        node.env.push(("FOLKLORE_LOG".into(), "trace".into()));
        node.up_args.extend(["-v", "-v", "-v"].map(Into::into));
    }
    let url = format!("http://{}", embedder.address);
    b.up_args.extend(["--embedder", "openai", "--embedder-model", "m", "--embedder-url", &url].map(Into::into));
    a.up();
    b.up();
    let bank = join(&a, &b);

    // Taught, with a secret in every field.
    let mut ids = Vec::new();
    for (n, secret) in secrets.iter().enumerate() {
        let ran = a.run_with(["teach"], &lesson_with(secret, n).to_string()).ok();
        let answer = ran.json();
        assert!(
            answer["redacted"].as_array().is_some_and(|rules| !rules.is_empty()),
            "the {} was not noticed: {answer}",
            secret.what
        );
        ids.push(text(&answer["id"]));
    }
    // Taught badly: what is refused is not to be found either.
    for secret in &secrets {
        let (code, answer) =
            a.http().post("teach", &json!({"kind": "pitfall", "title": "t", "content": "c", secret.text.as_str(): 1}));
        assert_eq!(code, 400, "{answer}");
        a.http()
            .raw(
                format!(
                    "POST /v1/teach HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n{}",
                    a.http().address,
                    secret.text
                )
                .as_bytes(),
            )
            .ok();
    }

    // Under way, with a secret in every field, ended and left open. Identity data stays with an open run: it has values of its own,
    // and is at B, which asks an embedding service.
    let persons: Vec<Secret> = planted::secrets(&mut Dice(2027)).into_iter().filter(Secret::is_identity).collect();
    assert_eq!(persons.len(), OF_EACH * IDENTITY_KINDS);
    let (mut ended, mut open, mut resumed) = (Vec::new(), Vec::new(), Vec::new());
    for (n, secret) in secrets.iter().filter(|secret| !secret.is_identity()).chain(&persons).enumerate() {
        let stays = secret.is_identity();
        let text_of = |what: &str| format!("{what} {n}: {}", secret.text);
        let post = |verb: &str, request: Value| {
            let (code, answer) = if stays { &b } else { &a }.http().post(verb, &request);
            assert_eq!(code, 200, "{}: {answer}", secret.what);
            answer
        };
        let begun = post(
            "begin",
            json!({"task": text_of("log the boiler in"), "task_key": text_of("key"), "domain": text_of("plant"),
                "agent": text_of("clerk"), "tags": [text_of("tag")]}),
        );
        let step = json!({"run": begun["run"], "n": 1, "think": text_of("think"), "action": text_of("do"),
            "observation": text_of("see")});
        let mut mark = step.clone();
        mark["started"] = json!(true);
        assert_eq!(post("step", mark)["redacted"] == json!([]), stays, "{}", secret.what);
        post("step", step.clone());
        let mut next = step;
        (next["n"], next["started"]) = (json!(2), json!(true));
        post("step", next);
        let mut held = post("resume", json!({"run": begun["name"]}));
        if stays {
            assert_eq!(held["task"], text_of("log the boiler in"));
            for told in [&held["steps"][0], &held["uncertain"][0]] {
                assert_eq!(told["observation"], text_of("see"), "{held}");
            }
            for kept in ["task", "steps", "uncertain"] {
                held[kept] = Value::Null;
            }
        }
        let prompt = post("refine", json!({"run": begun["name"]}));
        for answer in [&held, &prompt] {
            assert_eq!(found_in(answer.to_string().as_bytes(), std::slice::from_ref(secret)), None);
        }
        if n % 2 == 0 {
            post(
                "end",
                json!({"run": held["run"], "outcome": "failure", "reason": text_of("because"),
                "judged_by": text_of("judge")}),
            );
        }
        if stays {
            let of_its_kind = if n % 2 == 0 { &mut ended } else { &mut open };
            of_its_kind.push(secret.clone());
            resumed.extend((n % 2 != 0).then(|| text(&held["name"])));
        }
    }
    assert!(ended.len() > 2 && open.len() > 2);

    // Imported, in three formats, whole and broken.
    let dir = a.scratch().join("in");
    let mut paths = Vec::new();
    let runs: Vec<Value> = secrets.iter().zip(200..).map(|(secret, n)| run_with(secret, n)).collect();
    let tau = Value::from(runs).to_string();
    paths.push(write(&dir, "desk.json", tau.as_bytes()));
    paths.push(write(&dir, "cut.json", &tau.as_bytes()[..tau.len() / 2]));
    let outcomes: Vec<Value> =
        (0..secrets.len()).map(|n| json!({"instance_id": format!("boiler__login-{n}"), "resolved": false})).collect();
    let outcomes = write(a.scratch(), "outcomes.json", Value::from(outcomes).to_string().as_bytes());
    for (n, secret) in secrets.iter().enumerate() {
        paths.push(write(&dir, &format!("login-{n}.traj.json"), trajectory_with(secret, n).to_string().as_bytes()));
    }
    let bank_lines: Vec<String> = secrets.iter().enumerate().map(|(n, secret)| json!({
        "task_id": format!("bank-{n}"), "query": format!("log the boiler in with {}", secret.text), "think_list": [format!("I use {}", secret.text)],
        "action_list": [format!("login({:?})", secret.text)], "status": "fail", "memory_items": [secret.text], "template_id": n,
    }).to_string()).collect();
    paths.push(write(&dir, "bank.jsonl", bank_lines.join("\n").as_bytes()));
    let unknown: Vec<String> =
        secrets.iter().map(|secret| json!({secret.text.as_str(): secret.text}).to_string()).collect();
    paths.push(write(&dir, "unknown.jsonl", unknown.join("\n").as_bytes()));
    let odd: Vec<String> = secrets
        .iter()
        .map(|secret| json!({"task_id": secret.text, "reward": secret.text, "traj": secret.text}).to_string())
        .collect();
    paths.push(write(&dir, "odd.json", format!("[{}]", odd.join(",")).as_bytes()));
    paths.push(hotel_file(&dir, &format!("{}.json", secrets[0].text), 300..301));
    let args = ["import".into(), "--outcomes".into(), outcomes.into_os_string()]
        .into_iter()
        .chain(paths.into_iter().map(Into::into));
    let imported = a.run::<std::ffi::OsString>(args).code(6).json();
    assert!(imported["lessons"].as_u64() > Some(secrets.len() as u64), "{imported}");
    assert!(imported["redacted"].as_array().map(Vec::len) >= Some(CREDENTIAL_KINDS), "{}", imported["redacted"]);

    // Drawn by a model, which is sent the runs, and asked about by an agent's own.
    let drawn: Vec<Value> = secrets.iter().zip(400..).map(|(secret, n)| run_with(secret, n)).collect();
    let drawn = write(&dir, "drawn.json", Value::from(drawn).to_string().as_bytes());
    let args = ["import", "--induce", "openai", "--model", "m", "--base-url", &format!("http://{}", model.address)];
    let args = args.map(Into::into).into_iter().chain([drawn.into_os_string()]);
    let queued = a.run::<std::ffi::OsString>(args).ok().json();
    assert_eq!(queued["queued"], secrets.len(), "{queued}");
    until("the model has seen all runs", PATIENCE * 4, || a.jobs()["jobs"].as_array()?.is_empty().then_some(()));
    assert!(model.asked() >= secrets.len(), "{}", model.asked());
    let heard = model.heard();
    assert!(heard.contains("update_booking_room"), "what stood around the secrets was sent");
    assert_eq!(found_in(heard.as_bytes(), &secrets), None, "in what the model was sent");

    // Said about lessons, and asked, also over the network.
    let digest = "ab".repeat(32);
    a.json(["rate", &ids[0], "helped", "--run", &digest]);
    let mut answers = String::new();
    for (n, (secret, id)) in secrets.iter().zip(&ids).enumerate() {
        let task = format!("log the boiler in with {}", secret.text);
        let post = |node: &Node, verb: &str, request: Value| {
            let (code, answer) = node.http().post(verb, &request);
            assert_eq!(code, 200, "{}: {verb}: {answer}", secret.what);
            answer.to_string()
        };
        answers += &post(&a, "show", json!({"id": id}));
        answers += &post(&a, "withdraw", json!({"id": id, "reason": format!("it leaked {}", secret.text)}));
        for node in [&a, &b] {
            for scope in ["local", "network"] {
                answers += &post(node, "recall", json!({"task": task, "k": 8, "scope": scope, "explain": true}));
            }
            // No run has these words, and what is said then repeats nothing either.
            answers += &node.http().post("attempts", &json!({"task": task})).1.to_string();
        }
        // The command itself for one of each kind: its own texts and errors go to the same places.
        if n >= CREDENTIAL_KINDS + IDENTITY_KINDS {
            continue;
        }
        for node in [&a, &b] {
            answers += &node.run(["recall", &task, "--scope", "network", "--format", "prompt"]).ok().stdout;
        }
        a.run(["rate", &secret.text, "hurt"]);
        a.run(["show", &secret.text]);
        a.run(["bank", "join", &secret.text]);
    }
    for node in [&a, &b] {
        for verb in ["status", "jobs", "peers"] {
            answers += &node.http().get(verb).1.to_string();
        }
        answers += &node.http().post("runs", &json!({"all": true})).1.to_string();
        answers += &serde_json::Value::from(node.lessons()).to_string();
    }
    assert!(answers.len() > 100_000, "{} bytes of answers say little", answers.len());
    assert_eq!(found_in(answers.as_bytes(), &secrets), None, "in what the nodes answered");
    assert_eq!(found_in(answers.as_bytes(), &persons), None, "of runs, in what the nodes answered");
    same_root(&a, &b, &bank);
    let lessons = b.lessons().len();
    assert!(lessons > secrets.len(), "{lessons}");
    // What stood around the secrets is there, or searching for them would show nothing.
    for (node, around) in [(&a, "boiler login --step 2"), (&b, "used")] {
        assert!(contains(node.data(), around), "{around}");
    }

    // The texts of the bank, and what was asked at B, which looks for lessons when a run is resumed.
    for run in &resumed {
        let (code, held) = b.http().post("resume", &json!({"run": run}));
        assert_eq!(code, 200, "{held}");
    }
    let embedded = embedder.heard();
    assert!(
        embedded.contains("log the boiler in with") && embedded.contains("valve sticks"),
        "{} bytes",
        embedded.len()
    );
    let everything = [&secrets[..], &persons].concat();
    assert_eq!(found_in(embedded.as_bytes(), &everything), None, "in what the embedding service was sent");
    for node in [&a, &b] {
        let metrics = metrics(node);
        assert!(metrics.contains("folklore_"), "{metrics}");
        assert_eq!(found_in(metrics.as_bytes(), &everything), None, "in the metrics");
    }
    // What a run had is no more in the database once that is written anew, as it is when something is forgotten.
    let forgotten = b.teach(&lesson("forgotten"));
    assert_eq!(b.json(["forget", &forgotten])["erased"], true);
    let on_disk = [&secrets[..], &ended].concat();
    let b_has = contents(b.data()).expect("a home");
    assert!(
        b_has.into_iter().any(|(_, content)| found_in(&content, &open).is_some()),
        "what is open is found by this search"
    );
    let mut all = (0, 0);
    for node in [&mut a, &mut b] {
        // While it runs, after a crash, and after a clean end.
        let mut look = |node: &Node| {
            let (files, bytes) = nowhere_in(node.data(), &on_disk);
            all = (all.0 + files, all.1 + bytes);
            let log = fs::read(node.log()).expect("a log");
            assert!(log.len() > 10_000, "the log says little, so searching it shows nothing");
            assert_eq!(found_in(&log, &everything), None, "in the log");
        };
        let token = node.http().token().to_owned();
        look(node);
        node.kill();
        look(node);
        node.up();
        let later = node.http().token().to_owned();
        node.stop();
        look(node);
        let log = fs::read(node.log()).expect("a log");
        for token in [token, later] {
            assert!(token.len() >= 16, "a short token");
            assert_eq!(find(&log, token.as_bytes()), None, "the door's token is in the log");
        }
        let key = fs::read(node.data().join("identity.key")).expect("the key");
        assert_eq!(find(&log, key.trim_ascii()), None, "the node's key is in the log");
    }
    println!(
        "{} secrets of {} kinds, {lessons} lessons at B; searched {} files, {} MiB",
        secrets.len(),
        secrets.len() / of_each,
        all.0,
        all.1 >> 20
    );
}
