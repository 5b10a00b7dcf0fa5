//! Folklore's data model, wire format and sans-I/O node state machine.
//!
//! # Layout
//!
//! Each row depends only on the rows below it.
//!
//! | modules | role |
//! | --- | --- |
//! | `node` | dispatches events, messages and timers |
//! | `overlay` | chooses neighbours, from the address book and presence |
//! | `replication` | connects broadcast, fetch and reconcile for one bank |
//! | `membership`, `presence`, `broadcast`, `fetch`, `reconcile`, `query`, `routing`, `runs`, `threads` | independent sub-protocols |
//! | `context`, `replica` | state that sub-protocols share, per node and per bank |
//! | `outbox`, `event`, `query_event`, `thread_event`, `peers` | output queue, driver interface, address book |
//! | `wire` | messages and their limits |
//! | `duties` | which members judge a version, and which merge rival versions |
//! | `model`, `config` | ids, lessons, claims, records, policy, CRDT state, canonical encoding; settings |
//!
//! # Driving a node
//!
//! [`Node`] does no I/O, reads no clock and takes all randomness from its seed. Its driver (the daemon or the
//! simulator) must follow these rules:
//!
//! 1. After **every** [`Node::handle`], drain [`Node::next_effect`] until it returns `None`.
//! 2. Send [`Event::Tick`] at [`Node::next_deadline`]. Time must be monotonic.
//! 3. Answer each effect in this table exactly once, in any order. The event carries the effect's id (an [`EffectId`])
//!    or names the run. Only dials time out; the node waits indefinitely for the other answers.
//!
//!    | effect | answered by |
//!    | --- | --- |
//!    | [`Effect::Admit`] | [`Event::Admitted`]; `Stored` means durable |
//!    | [`Effect::Load`] | [`Event::Loaded`] |
//!    | [`Effect::Search`] | [`Event::Found`] |
//!    | [`Effect::Suggest`] | [`Event::Suggested`] |
//!    | [`Effect::RunHeard`], [`Effect::StoreSteps`] | [`Event::RunHeld`] |
//!    | [`Effect::LoadSteps`] | [`Event::StepsLoaded`] |
//!    | [`Effect::FindAttempts`] | [`Event::AttemptsFound`] |
//!    | [`Effect::LoadAttempt`] | [`Event::AttemptLoaded`] |
//!    | [`Effect::Dial`] | [`Event::Connected`] or [`Event::DialFailed`] |
//! 4. [`Effect::Send`] may be dropped: requests time out, and anti-entropy repairs lost broadcasts.
//! 5. Admit records with [`Usage::screen`]. Call [`Node::set_roster`] before opening a bank and before reporting a
//!    stored control record, and then send [`Event::PolicyChanged`].
//! 6. Drop a frame for which [`message::Message::is_unknown_kind`] holds, instead of reporting it as malformed.
//! 7. For routed queries, announce [`Capabilities::QUERIES`], try [`QueryMessage::decode`] on each frame first, and
//!    drain [`Node::next_query_effect`] after [`Node::next_effect`].
//! 8. Pass on a lesson's body only if its [`Disclosure`] is `Shared`. Report the others with [`Node::withhold_bodies`]
//!    and [`Node::set_bodies_wanted`]. A driver that also erases bodies announces [`Capabilities::ERASURE`].
//! 9. If storage cannot read what a peer requested, call [`Node::read_failed`] in place of the answer.
//! 10. For [threads](thread), announce [`Capabilities::THREADS`] besides `QUERIES`, and answer each
//!     [`QueryEffect::Thread`].
//!
//! ```
//! use folklore_protocol::{
//!     BankId, Claim, Effect, Event, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Node, Record, Time,
//!     config::Config,
//! };
//!
//! let key = Keypair::from_seed(&[1; 32]);
//! let bank = BankId::new(&key.author(), &[9; 16], "home");
//! let mut node = Node::new(key.author(), Config::default(), [7; 32]);
//! node.handle(Event::BankOpened { bank, held: vec![] }, Time(0));
//!
//! let lesson = Lesson::new(LessonDraft {
//!     kind: LessonKind::Pitfall,
//!     title: "Do not cancel before the refund is booked".into(),
//!     applies_when: "an order is paid".into(),
//!     not_when: String::new(),
//!     content: "Cancelling first loses the payment reference [step 4].".into(),
//!     task: "refund a paid order".into(),
//!     domain: "retail".into(),
//!     tags: vec![],
//! })?;
//! let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("person") };
//! let record = Record::sign(&key, bank, 1, 0, claim)?;
//! // ... stored and synced here, then:
//! node.handle(Event::Published { bank, items: vec![(record, Some(lesson.bytes().clone()))] }, Time(5));
//!
//! while let Some(effect) = node.next_effect() {
//!     match effect {
//!         Effect::Send { .. } | Effect::Dial { .. } => { /* the network's part */ }
//!         Effect::Admit { .. } | Effect::Load { .. } | Effect::Search { .. } | Effect::Suggest { .. } => {
//!             /* the store's part */
//!         }
//!         Effect::Disconnect { .. } | Effect::Answered { .. } => {}
//!         // This example shares no runs.
//!         Effect::RunHeard { .. } | Effect::StoreSteps { .. } | Effect::LoadSteps { .. } => {}
//!         Effect::FindAttempts { .. } | Effect::LoadAttempt { .. } => {}
//!         Effect::AttemptsAnswered { .. } | Effect::AttemptFetched { .. } => {}
//!     }
//! }
//! assert_eq!(node.held_len(&bank), 1);
//! assert_eq!(node.next_deadline(), None); // no peers yet
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod backlog;
mod broadcast;
pub mod config;
mod context;
pub mod duties;
mod event;
mod fetch;
mod membership;
mod model;
mod node;
mod outbox;
mod overlay;
mod peers;
mod presence;
mod query;
mod query_event;
mod reconcile;
mod replica;
mod replication;
mod routing;
mod runs;
mod survey;
mod thread_event;
mod threads;
mod wire;

pub use model::{canonical, results, rulebook};
pub use wire::{attempts, message, run_log};

/// Threads: the checkpoints of agent frameworks, and their replication.
pub mod thread {
    pub use crate::{
        model::thread::{
            Address, Content, ItemId, MAX_DATA_BYTES, MAX_DROPPED, MAX_REFS, Merge, Payload, Rank, Summary, Sweep,
            ThreadEntry, ThreadIndex, ThreadItem, ThreadKey,
        },
        thread_event::{StoreOutcome, ThreadEffect, ThreadEvent, ThreadStatus},
        wire::threads::{LogReply, LogRequest},
    };
}

pub use backlog::Backlog;
pub use event::{Admission, Effect, EffectId, Event, Incoming, PeerAnswer, TaskAnswer};
pub use model::{
    admission::{AuthorUsage, Usage},
    approval::{ApprovalPolicy, Baseline},
    bank::{
        Access, BankId, BankSalt, DEFAULT_RECORDS_PER_AUTHOR, MAX_BANK_NAME_BYTES, MAX_POLICY_KEYS,
        MAX_PRINCIPAL_NAME_BYTES, MAX_PRINCIPALS, PUBLIC_SALT, Policy, Principal,
    },
    claim::{
        CREDIT_PREFIX, Claim, Evidence, MAX_INJECTED, MAX_NAME_BYTES, MAX_REASON_BYTES, Outcome, RunDigest, Verdict,
    },
    extension::Extension,
    history::{History, IdPrefix},
    identity::{AuthorId, Keypair, Keys, ParseIdError, Signature, verify},
    known::{IdTree, Known, LEAF_IDS, NodeHash, Prefix, Root, ShortId, Subtree},
    lesson::{
        Lesson, LessonDraft, LessonError, LessonId, LessonKind, MAX_BODY_BYTES, MAX_CONDITION_BYTES, MAX_CONTENT_BYTES,
        MAX_DOMAIN_BYTES, MAX_TAG_BYTES, MAX_TAGS, MAX_TASK_BYTES, MAX_TITLE_BYTES,
    },
    record::{MAX_RECORD_BYTES, Record, RecordError, RecordFields, RecordId, UnverifiedRecord},
    roster::{Change, Curators, Denial, InvitationState, Role, Roster, Status, Voice},
    statement::{Invitation, InvitationId, Statement},
    tally::{LocalPolicy, Tally},
    time::Time,
    trust::{
        Assessment, Basis, Credibility, Disclosure, Discount, Fingerprint, Standing, State, Viewer, Vote, VoteKind,
    },
};
pub use node::Node;
pub use peers::{AddressGroup, DialTarget, NEIGHBOURS_PER_GROUP, Peer, Peers, Reach, WANTED_NEIGHBOURS};
pub use presence::{Contact, MemberPresence};
pub use query_event::{QueryEffect, QueryEvent, SearchHits, SearchOutcome, SurveyOutcome, SurveyReply};
pub use wire::{
    capabilities::Capabilities,
    presence::{Availability, Profile},
    query::{QueryMessage, RankedLesson, Search, TermStatistics},
};
