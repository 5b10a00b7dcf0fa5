//! Finished runs that are asked of others: an asker, two holders, and storage played by the test.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use folklore_protocol::{
    Access, AuthorId, BankId, Effect, Event, Node, Outcome, RunDigest, TaskAnswer, Time,
    attempts::{Attempt, MAX_GIVEN_RUN_BYTES, TaskName, ToldTask},
    config::Config,
    message::{ITEMS_BUDGET_BYTES, Message},
};

const A: AuthorId = AuthorId([1; 32]);
const B: AuthorId = AuthorId([2; 32]);
const C: AuthorId = AuthorId([3; 32]);
const BANK: BankId = BankId([7; 32]);
const KEY: &str = "shop/7";

/// What came back to the asker.
#[derive(Debug)]
enum Came {
    Tasks(Vec<TaskAnswer>, Vec<AuthorId>),
    Run(Option<Vec<u8>>),
}

/// [`A`] asks, the others have runs. All are connected with [`A`].
struct World {
    nodes: BTreeMap<AuthorId, Node>,
    now: Time,
    wire: VecDeque<(AuthorId, AuthorId, Message)>,
    runs: BTreeMap<AuthorId, Vec<u8>>,
    /// Kinds of messages that are lost once.
    lose: BTreeSet<&'static str>,
    /// Those from whom nothing comes any more.
    mute: BTreeSet<AuthorId>,
    came: Vec<Came>,
    /// Questions that reached a holder's storage.
    looked: usize,
}

fn digest(of: AuthorId) -> RunDigest {
    of.0
}

fn told(of: AuthorId) -> ToldTask {
    let attempt = Attempt {
        run: digest(of),
        outcome: Outcome::Failure,
        reward_milli: None,
        judged_by: String::new(),
        agent: String::new(),
        attempt: None,
        steps: 1,
        size_bytes: 10,
    };
    ToldTask { task_key: KEY.into(), task: "t".into(), attempts: vec![attempt], more: 0 }
}

impl World {
    /// `bank`: which one [`C`] is in.
    fn new(bank: BankId, readers: &Access) -> Self {
        let node = |id: AuthorId| (id, Node::new(id, Config::default(), id.0));
        let mut world = Self {
            nodes: [node(A), node(B), node(C)].into(),
            now: Time(1_000),
            wire: VecDeque::new(),
            runs: [(B, vec![2; 10]), (C, vec![3; 10])].into(),
            lose: BTreeSet::new(),
            mute: BTreeSet::new(),
            came: vec![],
            looked: 0,
        };
        for (id, bank) in [(A, BANK), (B, BANK), (C, bank)] {
            world.handle(id, Event::BankOpened { bank, held: vec![] });
            world.handle(id, Event::RunReaders { bank, readers: readers.clone() });
        }
        for other in [B, C] {
            world.handle(A, Event::AddressLearned { peer: Some(other), address: "/there".into(), keep: true });
            world.connect(other);
        }
        world
    }

    fn connect(&mut self, other: AuthorId) {
        self.handle(A, Event::Connected { peer: other, dialled: None });
        self.handle(other, Event::Connected { peer: A, dialled: None });
        self.drain();
    }

    fn ask(&mut self, within_ms: u64) {
        let (names, deadline) = (vec![TaskName::of(KEY)], self.now + within_ms);
        self.handle(A, Event::AskAttempts { ask: 5, bank: BANK, names, deadline });
        self.drain();
    }

    fn fetch(&mut self, peer: AuthorId, within_ms: u64) {
        let deadline = self.now + within_ms;
        self.handle(A, Event::FetchAttempt { ask: 6, peer, bank: BANK, run: digest(peer), deadline });
        self.drain();
    }

    fn drain(&mut self) {
        while let Some((from, to, message)) = self.wire.pop_front() {
            if self.lose.remove(message.name()) || self.mute.contains(&from) {
                continue;
            }
            // As it travels.
            let message = Message::decode(&message.encode()).expect("a message reads back");
            self.handle(to, Event::Received { peer: from, message });
        }
    }

    /// Lets time pass until nothing is due before `until_ms` more have gone.
    fn pass(&mut self, until_ms: u64) {
        let end = self.now + until_ms;
        while let Some(at) = self.nodes.values().filter_map(Node::next_deadline).min().filter(|at| *at <= end) {
            self.now = at.max(self.now);
            [A, B, C].into_iter().for_each(|id| self.handle(id, Event::Tick));
            self.drain();
        }
        self.now = end;
    }

    fn handle(&mut self, at: AuthorId, event: Event) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let now = self.now;
            let node = self.nodes.get_mut(&at).expect("it is one of three");
            node.handle(event, now);
            let effects: Vec<Effect> = std::iter::from_fn(|| node.next_effect()).collect();
            for effect in effects {
                match effect {
                    Effect::Send { peer, message } => self.wire.push_back((at, peer, message)),
                    Effect::FindAttempts { effect_id, names, .. } => {
                        self.looked += 1;
                        assert_eq!(names, [TaskName::of(KEY)]);
                        events.push_back(Event::AttemptsFound { effect_id, tasks: vec![told(at)] });
                    }
                    Effect::LoadAttempt { effect_id, run, offset, budget_bytes, .. } => {
                        self.looked += 1;
                        assert_eq!(run, digest(at));
                        let rest = &self.runs[&at][offset as usize..];
                        let bytes = rest[..rest.len().min(budget_bytes)].to_vec();
                        let left = (rest.len() - bytes.len()) as u32;
                        events.push_back(Event::AttemptLoaded { effect_id, bytes, left });
                    }
                    Effect::AttemptsAnswered { ask: 5, answers, silent } => {
                        self.came.push(Came::Tasks(answers, silent));
                    }
                    Effect::AttemptFetched { ask: 6, run } => self.came.push(Came::Run(run)),
                    _ => {}
                }
            }
        }
    }

    /// The one thing that came: who answered, with how many runs, and who was silent.
    #[track_caller]
    fn tasks(&mut self) -> (Vec<(AuthorId, usize)>, Vec<AuthorId>) {
        let came = std::mem::take(&mut self.came);
        let [Came::Tasks(answers, silent)] = &came[..] else { panic!("{came:?}") };
        let runs = |answer: &TaskAnswer| answer.tasks.iter().map(|task| task.attempts.len()).sum();
        (answers.iter().map(|answer| (answer.peer, runs(answer))).collect(), silent.clone())
    }

    #[track_caller]
    fn run(&mut self) -> Option<Vec<u8>> {
        let mut came = std::mem::take(&mut self.came);
        match came.pop() {
            Some(Came::Run(run)) if came.is_empty() => run,
            other => panic!("{came:?} {other:?}"),
        }
    }
}

#[test]
fn all_who_share_the_bank_are_asked_and_who_is_silent_or_away_is_named() {
    let mut world = World::new(BANK, &Access::Anyone);
    world.ask(1_000);
    assert_eq!(world.tasks(), (vec![(B, 1), (C, 1)], vec![]));
    world.mute.insert(C);
    world.ask(1_000);
    assert!(world.came.is_empty(), "it is waited for");
    world.pass(1_000);
    assert_eq!(world.tasks(), (vec![(B, 1)], vec![C]));
    // Who is gone is not waited for, and named all the same.
    world.handle(A, Event::Disconnected { peer: C });
    world.ask(1_000);
    assert_eq!(world.tasks(), (vec![(B, 1)], vec![C]));
    world.handle(A, Event::Disconnected { peer: B });
    world.ask(1_000);
    assert_eq!(world.tasks(), (vec![], vec![B, C]));
}

#[test]
fn who_does_not_know_the_bank_is_not_asked_and_hears_nothing() {
    let mut world = World::new(BankId([8; 32]), &Access::Anyone);
    world.ask(1_000);
    assert_eq!(world.tasks(), (vec![(B, 1)], vec![]));
    let looked = world.looked;
    let question = Message::Attempts { bank: BankId([8; 32]), request: 1, names: vec![TaskName::of(KEY)] };
    world.handle(C, Event::Received { peer: A, message: question });
    let fetch = Message::AttemptFetch { bank: BankId([8; 32]), request: 1, run: digest(C), offset: 0 };
    world.handle(C, Event::Received { peer: A, message: fetch });
    assert!(world.wire.iter().all(|(_, _, message)| matches!(message, Message::Refusal { .. })), "{:?}", world.wire);
    assert_eq!((world.wire.len(), world.looked), (2, looked));
}

#[test]
fn who_may_not_read_the_bank_hears_the_same_as_where_there_is_no_run() {
    let mut world = World::new(BANK, &Access::Listed(vec![C]));
    world.ask(1_000);
    assert_eq!(world.tasks(), (vec![(B, 0), (C, 0)], vec![]));
    world.fetch(B, 1_000);
    assert_eq!((world.run(), world.looked), (None, 0));
}

#[test]
fn a_run_of_any_length_comes_whole_whatever_is_lost_or_turned_away() {
    for bytes in [1, ITEMS_BUDGET_BYTES, ITEMS_BUDGET_BYTES + 1, 200_000, MAX_GIVEN_RUN_BYTES] {
        let mut world = World::new(BANK, &Access::Anyone);
        let run: Vec<u8> = (0..bytes).map(|n| (n / 7) as u8).collect();
        world.runs.insert(B, run.clone());
        world.fetch(B, 1_000);
        assert!(world.run() == Some(run), "{bytes}");
    }
    for lost in ["attempt-fetch", "attempt-piece"] {
        let mut world = World::new(BANK, &Access::Anyone);
        world.runs.insert(B, vec![9; 100_000]);
        world.lose.insert(lost);
        world.fetch(B, 60_000);
        assert!(world.came.is_empty() && world.lose.is_empty(), "{lost}");
        world.pass(Config::default().request_timeout_ms);
        assert_eq!(world.run().map(|run| run.len()), Some(100_000), "{lost}");
    }
    let mut world = World::new(BANK, &Access::Anyone);
    world.handle(A, Event::FetchAttempt { ask: 6, peer: B, bank: BANK, run: digest(B), deadline: world.now + 60_000 });
    let Some((_, _, Message::AttemptFetch { request, .. })) = world.wire.pop_front() else { panic!("it is asked for") };
    world.handle(A, Event::Received { peer: B, message: Message::Busy { bank: BANK, request } });
    world.drain();
    assert!(world.came.is_empty(), "it rests");
    world.pass(Config::default().busy_pause_ms);
    assert_eq!(world.run(), Some(vec![2; 10]));
}

#[test]
fn a_run_that_does_not_come_in_time_or_whose_holder_goes_is_given_up() {
    let mut world = World::new(BANK, &Access::Anyone);
    world.mute.insert(B);
    world.fetch(B, 20_000);
    world.pass(19_000);
    assert!(world.came.is_empty());
    world.pass(1_000);
    assert_eq!(world.run(), None);
    world.fetch(B, 20_000);
    world.handle(A, Event::Disconnected { peer: B });
    assert_eq!(world.run(), None);
    world.fetch(B, 20_000);
    assert_eq!(world.run(), None, "it is not here");
}

#[test]
fn a_run_without_end_is_an_offence_and_takes_no_room() {
    let mut world = World::new(BANK, &Access::Anyone);
    let barred = |world: &World| world.nodes[&A].peers().get(&B).is_some_and(|peer| peer.barred_until().is_some());
    for n in 0.. {
        assert!(!barred(&world) && n < 100, "{n}");
        let deadline = world.now + 1_000;
        world.handle(A, Event::FetchAttempt { ask: 6, peer: B, bank: BANK, run: digest(B), deadline });
        let asked = world.wire.drain(..).find_map(|(_, _, message)| match message {
            Message::AttemptFetch { request, .. } => Some(request),
            _ => None,
        });
        let request = asked.expect("a question");
        let endless = Message::AttemptPiece { bank: BANK, request, bytes: vec![0; 100], left: u32::MAX };
        world.handle(A, Event::Received { peer: B, message: endless });
        assert_eq!(world.run(), None);
        if barred(&world) {
            break;
        }
    }
    // What turns out to be false elsewhere counts the same.
    let mut world = World::new(BANK, &Access::Anyone);
    (0..100).for_each(|_| world.handle(A, Event::Breach { peer: B }));
    assert!(barred(&world));
}

#[test]
fn an_answer_that_was_not_asked_for_changes_nothing() {
    let mut world = World::new(BANK, &Access::Anyone);
    world.mute.insert(C);
    world.ask(1_000);
    // From one who has answered, to no question, and of another kind.
    for request in [0, 1, 2, 3] {
        let tasks = vec![told(B)];
        world.handle(A, Event::Received { peer: B, message: Message::Attempted { bank: BANK, request, tasks } });
        let piece = Message::AttemptPiece { bank: BANK, request, bytes: vec![1], left: 0 };
        world.handle(A, Event::Received { peer: B, message: piece });
    }
    world.pass(1_000);
    assert_eq!(world.tasks(), (vec![(B, 1)], vec![C]));
}
