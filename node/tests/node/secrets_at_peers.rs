//! What a peer is sent holds no planted credentials or identity data. The peer is one that the test plays, for what goes over the
//! wire is encrypted and only the peer can read it.

use crate::common;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use common::{Running, until};
use folklore_api::Ticket;
use folklore_config::UpOptions;
use folklore_net::{DialTarget, Network, NetworkConfig, NetworkEvent, NetworkHandle};
use folklore_protocol::{
    Admission, AuthorId, BankId, Effect, Event, Keypair, Node, Time, config::Config, message::Message,
};
use folklore_tests::{
    inputs::Dice,
    planted::{SecretSearch, secrets},
};
use serde_json::json;
use tokio::sync::mpsc::Receiver;

/// How often the peer's node looks at its deadlines.
const TICK: Duration = Duration::from_millis(100);

/// What the peer was sent: each frame as it was encoded, under the name of its message.
type Heard = Arc<Mutex<Vec<(&'static str, Vec<u8>)>>>;

/// A peer that takes all it is offered and keeps what was said to it.
struct Peer {
    daemon: AuthorId,
    network: NetworkHandle,
    heard: Heard,
}

impl Peer {
    async fn connect(bank: BankId, daemon: &Running) -> Self {
        let key = Keypair::from_seed(&[9; 32]);
        let network = Network::start(NetworkConfig::new(key.seed())).expect("a network");
        let mut node = Node::new(key.author(), Config::default(), [9; 32]);
        node.handle(Event::BankOpened { bank, held: vec![] }, Time(0));
        network.handle.dial(DialTarget { peer: None, addresses: vec![daemon.address()] }).expect("it is dialled");
        let heard = Heard::default();
        tokio::spawn(listen(node, network.handle.clone(), network.events, Arc::clone(&heard)));
        let peer = Self { daemon: daemon.ready.node.parse().expect("its id"), network: network.handle, heard };
        until("a greeting", async || peer.count("hello") > 0).await;
        peer
    }

    /// How many messages of a kind it was sent.
    fn count(&self, name: &str) -> usize {
        self.heard.lock().expect("nobody panicked").iter().filter(|(kind, _)| *kind == name).count()
    }

    /// Whether a message of a kind has a text in it.
    fn was_told(&self, name: &str, text: &str) -> bool {
        let heard = self.heard.lock().expect("nobody panicked");
        heard.iter().any(|(kind, frame)| *kind == name && folklore_tests::files::find(frame, text.as_bytes()).is_some())
    }
}

async fn listen(mut node: Node, network: NetworkHandle, mut events: Receiver<NetworkEvent>, heard: Heard) {
    let began = Instant::now();
    loop {
        let event = match tokio::time::timeout(TICK, events.recv()).await {
            Ok(Some(event)) => Some(event),
            Ok(None) => return,
            Err(_) => None,
        };
        let now = Time(began.elapsed().as_millis() as u64);
        match event {
            None => node.handle(Event::Tick, now),
            Some(NetworkEvent::Connected { peer, .. }) => {
                node.handle(Event::Connected { peer: AuthorId(peer), dialled: None }, now);
            }
            Some(NetworkEvent::Frame { peer, bytes }) => {
                let message = Message::decode(&bytes).expect("a message");
                heard.lock().expect("nobody panicked").push((message.name(), bytes));
                node.handle(Event::Received { peer: AuthorId(peer), message }, now);
            }
            Some(_) => {}
        }
        while let Some(effect) = node.next_effect() {
            let answer = match effect {
                Effect::Send { peer, message } => {
                    network.send(peer.0, message.encode()).ok();
                    continue;
                }
                // It keeps nothing, and asks for the rest as if it did.
                Effect::Admit { effect_id, items, .. } => {
                    Event::Admitted { effect_id, results: vec![Admission::Stored; items.len()] }
                }
                Effect::Load { effect_id, ids, .. } => Event::Loaded { effect_id, items: vec![], absent: ids },
                Effect::Search { effect_id, .. } => Event::Found { effect_id, items: vec![] },
                Effect::Suggest { effect_id, .. } => Event::Suggested { effect_id, ids: vec![] },
                Effect::RunHeard { peer, bank, head, .. } => {
                    Event::RunHeld { peer, bank, run: head.run, have: Some(0) }
                }
                Effect::StoreSteps { peer, bank, head, from, steps } => {
                    let have = from.saturating_sub(1) + steps.len() as u32;
                    Event::RunHeld { peer, bank, run: head.run, have: Some(have) }
                }
                _ => continue,
            };
            node.handle(answer, now);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn planted_secrets_are_in_nothing_that_a_peer_is_sent() {
    let secrets = secrets(&mut Dice(2027));
    let dir = tempfile::tempdir().expect("a directory");
    let daemon = Running::start(dir.path(), UpOptions::default()).await;
    let owner = Keypair::from_seed(&[21; 32]).author();
    let ticket = Ticket::new(owner, [3; 16], "fleet", vec![]).expect("a ticket");
    let bank = ticket.bank().id;
    daemon.post("bank/join", &json!({"ticket": ticket.to_string()})).await;
    let named = bank.to_string();
    let peer = Peer::connect(bank, &daemon).await;

    for (n, secret) in secrets.iter().enumerate() {
        let with = |words: &str| format!("{words} {n} with {}", secret.text);
        let short = |words: &str| if secret.text.len() < 60 { with(words) } else { words.to_owned() };
        let lesson = json!({"bank": named, "kind": "pitfall", "title": short("Lesson"), "content": with("Open valve"),
            "task": with("Heat boiler"), "applies_when": with("Cold wing"), "not_when": with("Warm wing"),
            "evidence": {"outcome": "failure", "agent": short("agent"), "judged_by": short("judge")}});
        let taught = daemon.post("teach", &lesson).await;
        let withdrawn = json!({"id": taught["id"], "reason": with("Withdrawn since")});
        if n % 4 == 0 {
            daemon.post("withdraw", &withdrawn).await;
        }
        let begun =
            json!({"bank": named, "task": with("Vent radiator"), "agent": short("clerk"), "tags": [short("tag")]});
        let begun = daemon.post("begin", &begun).await;
        assert_eq!(begun["shared"], true, "{begun}");
        let step = |n: u32| {
            json!({"run": begun["run"], "n": n, "think": with("Think"), "action": with("Turn key"),
            "observation": with("See steam")})
        };
        daemon.post("step", &step(1)).await;
        let mut started = step(2);
        started["started"] = json!(true);
        daemon.post("step", &started).await;
        let asked = json!({"task": with("Which fuse blew"), "scope": "network", "bank": named});
        daemon.post("recall", &asked).await;
    }
    // The lessons above share all their words, so no query is near to one of them more than to the others.
    let manifold = json!({"bank": named, "kind": "pitfall", "title": "The copper manifold leaks",
        "content": format!("Solder copper manifold with {}", secrets[0].text), "task": "Mend a copper manifold"});
    daemon.post("teach", &manifold).await;
    let ask = Message::Ask { bank, request: 900, query: "mend the copper manifold".into(), hits: 8 };
    peer.network.send(peer.daemon.0, ask.encode()).expect("it is sent");

    // Only what was sent can be searched: of each kind of message what stands around a secret.
    let wanted = [
        ("push", "Open valve"),
        ("push", "Withdrawn since"),
        ("answer", "Solder copper manifold"),
        ("ask", "Which fuse blew"),
        ("run", "Vent radiator"),
        ("run-steps", "See steam"),
    ];
    for (kind, text) in wanted {
        until(&format!("'{text}' in a message '{kind}'"), async || peer.was_told(kind, text)).await;
    }
    until("every query", async || peer.count("ask") >= secrets.len()).await;
    until("steps of every run", async || peer.count("run-steps") >= secrets.len()).await;
    let search = SecretSearch::new(&secrets);
    let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
    for (kind, frame) in peer.heard.lock().expect("nobody panicked").iter() {
        assert_eq!(search.find(frame), None, "in a message '{kind}'");
        *kinds.entry(*kind).or_default() += 1;
    }
    println!("searched {kinds:?}");
    peer.network.shutdown().await;
    daemon.stop().await;
}
