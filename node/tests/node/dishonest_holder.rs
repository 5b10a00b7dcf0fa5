//! A daemon process that is a query-only member of a bank whose only holder is played by the test.

use std::{sync::Arc, time::Instant};

use folklore_api::Ticket;
use folklore_net::{DialTarget, Network, NetworkConfig, NetworkEvent};
use folklore_protocol::{
    AuthorId, BankId, Capabilities, Claim, Effect, Event, Evidence, Keypair, Lesson, Node, QueryEffect, QueryEvent,
    QueryMessage, Record, Roster, SearchHits, TermStatistics, Time, UnverifiedRecord, Verdict, config::Config,
    message::Message,
};
use folklore_tests::{
    inputs::{Dice, lesson},
    planted::{found_in, secrets},
};
use parking_lot::Mutex;
use serde_json::json;

const OWNER: u8 = 1;
const REMOVED: u8 = 2;
const HOLDER: u8 = 3;

#[derive(Default)]
struct Script {
    answer: SearchHits,
    received: Vec<u8>,
}

fn key(n: u8) -> Keypair {
    Keypair::from_seed(&[n; 32])
}

async fn hold(bank: BankId, roster: Roster, port: u16, script: Arc<Mutex<Script>>) {
    let (mut network, began) = (Network::start(NetworkConfig::new(key(HOLDER).seed())).unwrap(), Instant::now());
    let mut node = Node::new(key(HOLDER).author(), Config::default(), [0; 32]);
    node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES);
    node.set_roster(bank, Arc::new(roster), Time(0));
    node.handle(Event::BankOpened { bank, held: Vec::new() }, Time(0));
    network.handle.dial(DialTarget { peer: None, addresses: vec![format!("/ip4/127.0.0.1/tcp/{port}")] }).unwrap();
    while let Some(event) = network.events.recv().await {
        let now = Time(began.elapsed().as_millis() as u64);
        if let NetworkEvent::Connected { peer, .. } = event {
            node.handle(Event::Connected { peer: AuthorId(peer), dialled: None }, now);
        } else if let NetworkEvent::Frame { peer, bytes } = event {
            script.lock().received.extend(&bytes);
            let peer = AuthorId(peer);
            match QueryMessage::decode(&bytes).transpose().unwrap() {
                Some(message) => node.handle_query(QueryEvent::Received { peer, message }, now),
                None => node.handle(Event::Received { peer, message: Message::decode(&bytes).unwrap() }, now),
            }
        }
        while let Some(Effect::Send { peer, message }) = node.next_effect() {
            network.handle.send(peer.0, message.encode()).unwrap();
        }
        while let Some(effect) = node.next_query_effect() {
            match effect {
                QueryEffect::Send { peer, message } => network.handle.send(peer.0, message.encode()).unwrap(),
                QueryEffect::Search { effect_id, .. } => {
                    node.handle_query(QueryEvent::Found { effect_id, hits: Some(script.lock().answer.clone()) }, now);
                }
                _ => {}
            }
        }
    }
}

#[test]
fn forged_answers_are_rejected_and_the_holder_sees_no_secret() {
    let (laptop, runtime) = (folklore_tests::Node::started("laptop"), tokio::runtime::Runtime::new().unwrap());
    let ticket = Ticket::new(key(OWNER).author(), [3; 16], "fleet", Vec::new()).unwrap();
    let (bank, script) = (ticket.bank().id, Arc::<Mutex<Script>>::default());
    let sign = |by, seq, claim| Record::sign(&key(by), bank, seq, 0, claim).unwrap();
    let removal = Claim::Revoked { author: key(REMOVED).author(), keep_through_seq: 0, reason: String::new() };
    let roster = Roster::new(key(OWNER).author()).with([&sign(OWNER, 1, removal)]);
    runtime.spawn(hold(bank, roster, laptop.peer_port(), script.clone()));
    laptop.json(["bank", "join", &ticket.to_string(), "--query-only"]);

    let [real, altered] =
        ["north", "south"].map(|it| Lesson::new(serde_json::from_value(lesson(it)).unwrap()).unwrap());
    let lesson_id = real.id();
    let taught = |by| sign(by, 2, Claim::Taught { lesson_id, evidence: Evidence::told("person") });
    let praise = |by| sign(by, 3, Claim::Rated { lesson_id, verdict: Verdict::Helped, run: None });
    let unsigned = |record: Record| {
        let bytes = [&record.bytes()[..record.bytes().len() - 64], &[7; 64]].concat();
        UnverifiedRecord::parse(&bytes).unwrap().assume_verified()
    };
    let answer = |lesson: &Lesson, records| {
        script.lock().answer.lessons = vec![(lesson.clone(), records)];
        laptop.recall(&json!({"task": lesson.task, "deadline_ms": 30_000}))
    };
    for result in [
        answer(&altered, vec![taught(OWNER)]),
        answer(&real, vec![unsigned(taught(OWNER))]),
        answer(&real, vec![taught(OWNER), unsigned(praise(4))]),
    ] {
        assert_eq!(result["peers"]["silent"], json!([key(HOLDER).author().to_string()]), "{result}");
        assert_eq!((&result["hits"], &result["unanswered"][0]["bank_name"]), (&json!([]), &json!("fleet")));
    }
    assert_eq!(answer(&real, vec![taught(REMOVED)])["hits"], json!([]));
    assert_eq!(answer(&real, vec![taught(OWNER), praise(REMOVED)])["hits"][0]["standing"]["helped"], 0);
    assert_eq!(answer(&real, vec![taught(OWNER), praise(4)])["hits"][0]["standing"]["helped"], 1);
    let withdrawal = sign(OWNER, 4, Claim::Withdrawn { lesson_id, reason: String::new() });
    assert_eq!(answer(&real, vec![taught(OWNER), withdrawal])["hits"], json!([]));
    assert_eq!(answer(&real, vec![taught(OWNER)])["hits"], json!([]), "a withdrawal, once seen, stays");

    // Inflated counts do not hide a lesson of another bank, and offering that lesson leaves no trace.
    let mut private = lesson("south");
    private["bank"] = laptop.json(["bank", "create", "private"])["id"].clone();
    assert_eq!(laptop.teach(&private), altered.id().to_string());
    let mut counts = TermStatistics::default();
    (counts.lessons, counts.eligible) = (u32::MAX, u32::MAX);
    script.lock().answer.statistics[0] = counts;
    let probe = sign(HOLDER, 1, Claim::Taught { lesson_id: altered.id(), evidence: Evidence::told("person") });
    assert_eq!(answer(&altered, vec![probe])["hits"][0]["source"], "local");
    laptop.run(["show", &altered.id().to_string(), "--bank", "fleet"]).code(4);

    let secrets = secrets(&mut Dice(25));
    for secret in &secrets {
        for lead in ["Vent the radiator with", "error: cannot log in with"] {
            let task = format!("{lead} {}", secret.text);
            laptop.recall(&json!({"task": task, "domain": task, "deadline_ms": 30_000}));
        }
    }
    let received = &script.lock().received;
    assert!(folklore_tests::files::find(received, b"Vent the radiator").is_some());
    assert_eq!(found_in(received, &secrets), None);
}
