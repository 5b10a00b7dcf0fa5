//! Runs under way that a bank shares: who hears of them, and whose are copied, at a whole daemon.

use crate::common;

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Instant,
};

use common::{Running, until};
use folklore_api::Ticket;
use folklore_config::UpOptions;
use folklore_net::{DialTarget, Network, NetworkConfig, NetworkEvent, NetworkHandle};
use folklore_protocol::{
    Access, AuthorId, BankId, Claim, Effect, Event, Keypair, Node, Policy, Record, Time,
    config::Config,
    message::{Item, Message},
    run_log::{RunAbout, RunHead, RunKey},
};
use serde_json::{Value, json};
use tokio::sync::mpsc::Receiver;

const SALT: [u8; 16] = [3; 16];
const FLEET: &str = "fleet";

/// A node that greets and answers as a node does, and beyond that says what the test wants.
struct Other {
    id: AuthorId,
    daemon: AuthorId,
    network: NetworkHandle,
    /// What the daemon said.
    heard: Arc<Mutex<Vec<Message>>>,
}

impl Other {
    async fn connect(key: &Keypair, bank: BankId, daemon: &Running) -> Self {
        let network = Network::start(NetworkConfig::new(key.seed())).expect("a network");
        let mut node = Node::new(key.author(), Config::default(), [9; 32]);
        node.handle(Event::BankOpened { bank, held: vec![] }, Time(0));
        network.handle.dial(DialTarget { peer: None, addresses: vec![daemon.address()] }).expect("it is dialled");
        let daemon = daemon.ready.node.parse().expect("its id");
        let other = Self { id: key.author(), daemon, network: network.handle, heard: Arc::default() };
        tokio::spawn(other.answer(node, network.events));
        other.hears("a greeting", |message| matches!(message, Message::Hello { .. })).await;
        other
    }

    /// Answers until the network ends.
    fn answer(&self, mut node: Node, mut events: Receiver<NetworkEvent>) -> impl Future<Output = ()> + use<> {
        let (network, heard, began) = (self.network.clone(), Arc::clone(&self.heard), Instant::now());
        async move {
            while let Some(event) = events.recv().await {
                let now = Time(began.elapsed().as_millis() as u64);
                match event {
                    NetworkEvent::Connected { peer, .. } => {
                        node.handle(Event::Connected { peer: AuthorId(peer), dialled: None }, now);
                    }
                    NetworkEvent::Frame { peer, bytes } => {
                        let message = Message::decode(&bytes).expect("a message");
                        node.handle(Event::Received { peer: AuthorId(peer), message: message.clone() }, now);
                        heard.lock().expect("nobody panicked").push(message);
                    }
                    _ => {}
                }
                while let Some(effect) = node.next_effect() {
                    if let Effect::Send { peer, message } = effect {
                        network.send(peer.0, message.encode()).ok();
                    }
                }
            }
        }
    }

    fn say(&self, message: &Message) {
        self.network.send(self.daemon.0, message.encode()).expect("it is sent");
    }

    /// Waits until the daemon has said something.
    async fn hears(&self, what: &str, wanted: impl Fn(&Message) -> bool) {
        until(what, async || self.heard.lock().expect("nobody panicked").iter().any(&wanted)).await;
    }

    /// Waits until the daemon has refused a message.
    async fn is_refused(&self) {
        self.hears("a refusal", |message| matches!(message, Message::Refusal { .. })).await;
    }

    /// The tasks of the runs that it was told of.
    fn tasks(&self) -> BTreeSet<String> {
        let about = |message: &Message| match message {
            Message::Run { about: Some(about), .. } => Some(about.task.clone()),
            _ => None,
        };
        self.heard.lock().expect("nobody panicked").iter().filter_map(about).collect()
    }
}

/// A word about a run of this number under way.
fn word(bank: BankId, n: u8) -> Message {
    let head = RunHead { run: RunKey([n; 16]), open: true, steps: 0, state: [0; 32], marks: vec![], given: vec![] };
    let about = RunAbout {
        name: format!("theirs-{n}"),
        task_key: "k".into(),
        task: "Ship a parcel".into(),
        domain: String::new(),
        agent: String::new(),
        tags: vec![],
        began_ms: 1,
        branch: None,
    };
    Message::Run { bank, head, about: Some(Box::new(about)) }
}

/// The nodes whose runs a daemon has copies of.
async fn copies(daemon: &Running) -> Vec<Value> {
    let runs = daemon.post("runs", &json!({})).await["runs"].clone();
    let runs = runs.as_array().expect("a list").clone();
    runs.into_iter().filter(|run| !run["copy_of"].is_null()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_are_told_to_the_readers_of_a_bank_and_copied_of_those_whom_it_did_not_shut_out() {
    let dir = tempfile::tempdir().expect("a directory");
    let daemon = Running::start(dir.path(), UpOptions::default()).await;
    let [owner, shut_out, guest] = [21, 22, 23].map(|n| Keypair::from_seed(&[n; 32]));
    let ticket = Ticket::new(owner.author(), SALT, FLEET, vec![]).expect("a ticket");
    let bank = ticket.bank().id;
    daemon.post("bank/join", &json!({"ticket": ticket.to_string()})).await;
    let begin = async |task: &str| {
        let begun = daemon.post("begin", &json!({"task": task, "bank": bank.to_string()})).await;
        assert_eq!(begun["shared"], true, "{begun}");
    };

    // While the bank is open, whoever shares it hears and is heard.
    let other = Other::connect(&shut_out, bank, &daemon).await;
    begin("Count the boxes of shelf 7").await;
    other.hears("the run", |message| matches!(message, Message::Run { .. })).await;
    let first = BTreeSet::from(["Count the boxes of shelf 7".to_owned()]);
    assert_eq!(other.tasks(), first);
    other.say(&word(bank, 1));
    until("its run is copied", async || copies(&daemon).await.len() == 1).await;

    // The owner lists readers, and revokes the other.
    let head = Other::connect(&owner, bank, &daemon).await;
    let readers = Access::Listed(vec![head.daemon]);
    let revoked = Claim::Revoked { author: other.id, keep_through_seq: 0, reason: "it lies".into() };
    for (seq, claim) in [(1, Claim::Policy(Policy { readers, ..Policy::default() })), (2, revoked)] {
        let record = Record::sign(&owner, bank, seq, 1, claim).expect("a record");
        head.say(&Message::Push { bank, hops: 0, item: Item { record: record.bytes().to_vec(), body: None } });
    }
    // What the engine says it holds it goes by.
    let held = async || {
        let banks = daemon.get("status").await["banks"].clone();
        let of_bank = |info: &&Value| info["id"] == json!(bank.to_string());
        banks.as_array().expect("a list").iter().find(of_bank).map(|info| info["records"] == json!(2))
    };
    until("both are held", async || held().await == Some(true)).await;
    until("its copy is gone", async || copies(&daemon).await.is_empty()).await;
    begin("Move the silver to the vault of the north").await;
    head.hears(
        "the second run",
        |message| matches!(message, Message::Run { about: Some(about), .. } if about.task.contains("silver")),
    )
    .await;
    other.say(&word(bank, 2));
    other.is_refused().await;
    // A newcomer is neither told nor heard until the owner lists it.
    let late = Other::connect(&guest, bank, &daemon).await;
    late.say(&word(bank, 3));
    late.is_refused().await;
    assert_eq!(late.tasks(), BTreeSet::new());
    let readers = Access::Listed(BTreeSet::from([head.daemon, late.id]).into_iter().collect());
    let record =
        Record::sign(&owner, bank, 3, 1, Claim::Policy(Policy { readers, ..Policy::default() })).expect("a record");
    head.say(&Message::Push { bank, hops: 0, item: Item { record: record.bytes().to_vec(), body: None } });
    late.hears("a run", |message| matches!(message, Message::Run { .. })).await;
    late.say(&word(bank, 3));
    until("the guest's run is copied", async || !copies(&daemon).await.is_empty()).await;
    assert_eq!(other.tasks(), first, "it may not read any more");
    let copy = copies(&daemon).await;
    assert_eq!((copy.len(), &copy[0]["copy_of"]), (1, &json!(late.id.to_string())), "{copy:?}");

    // The user may not want it either.
    let gone = daemon.post("runs/drop", &json!({"run": "theirs-3"})).await;
    assert_eq!((&gone["id"], &gone["copy_of"]), (&copy[0]["id"], &copy[0]["copy_of"]));
    late.say(&word(bank, 3));
    late.say(&word(bank, 4));
    until("another run is copied", async || !copies(&daemon).await.is_empty()).await;
    let copy = copies(&daemon).await;
    assert_eq!((copy.len(), &copy[0]["name"]), (1, &json!("theirs-4")), "{copy:?}");

    // Whoever takes it over twice, by its id, goes on with the one branch.
    let resume = async |run: &Value| daemon.post("resume", &json!({"run": run, "k": 0})).await["run"].clone();
    assert_eq!(resume(&copy[0]["id"]).await, "theirs-4@1");
    assert_eq!(resume(&copy[0]["id"]).await, "theirs-4@2");
    // Once that has ended, the copy is what it went on from and nothing to begin again with.
    daemon.post("end", &json!({"run": "theirs-4@2", "outcome": "unknown"})).await;
    let refused = daemon.post_text("resume", &json!({"run": "theirs-4", "k": 0})).await;
    assert!(refused.contains("error") && refused.contains("ended"), "{refused}");
    // An own run of that name that has ended does not stand in the way of the other node's, which is under way.
    let own = daemon.post("begin", &json!({"task": "Count the rats", "name": "theirs-5"})).await["run"].clone();
    daemon.post("end", &json!({"run": own, "outcome": "unknown"})).await;
    late.say(&word(bank, 5));
    until("the fifth run is copied", async || copies(&daemon).await.iter().any(|run| run["name"] == "theirs-5")).await;
    let taken = resume(&json!("theirs-5")).await;
    assert!(taken.as_str().is_some_and(|run| run.starts_with("theirs-5-") && run.ends_with("@1")), "{taken}");
    for peer in [head, other, late] {
        peer.network.shutdown().await;
    }
    daemon.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_bank_that_is_joined_does_not_become_the_one_that_lessons_go_to() {
    let dir = tempfile::tempdir().expect("a directory");
    let daemon = Running::start(dir.path(), UpOptions::default()).await;
    let owner = Keypair::from_seed(&[24; 32]).author();
    let ticket = Ticket::new(owner, SALT, FLEET, vec![]).expect("a ticket");
    daemon.post("bank/join", &json!({"ticket": ticket.to_string()})).await;
    let joined = daemon.post("bank/join", &json!({"ticket": format!("{owner}/commons")})).await;
    assert!(joined["bank"].is_string(), "{joined}");
    let banks = daemon.get("status").await["banks"].clone();
    let default: Vec<&Value> = banks
        .as_array()
        .expect("a list")
        .iter()
        .filter(|bank| bank["default"] == true)
        .map(|bank| &bank["id"])
        .collect();
    assert_eq!(default, [&json!(ticket.bank().id.to_string())], "{banks}");
    daemon.stop().await;
}
