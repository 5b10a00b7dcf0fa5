//! The inputs and outputs of routed queries, for drivers that announce
//! [`Capabilities::QUERIES`](crate::Capabilities::QUERIES).

use std::collections::BTreeMap;

use crate::{
    event::EffectId,
    model::{
        bank::BankId,
        identity::AuthorId,
        lesson::{Lesson, LessonId},
        record::{Record, RecordId},
        thread::ThreadKey,
        time::Time,
    },
    thread_event::{ThreadEffect, ThreadEvent},
    wire::query::{QueryMessage, RankedLesson, Search, TermStatistics},
};

/// A holder's result for a [`Search`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct SearchHits {
    /// Lessons and the records about them, both most important first. Hashes and signatures are verified, but the
    /// roster is not applied.
    pub lessons: Vec<(Lesson, Vec<Record>)>,
    /// For task lessons and for procedures.
    pub statistics: [TermStatistics; 2],
    /// Records that bear on the lessons without being about one of them: the replacements that led to them, their
    /// results and their pins. Most important first.
    pub context: Vec<Record>,
    /// The answer to a [search for it](Search::is_for_ranking): a briefing's candidates, best first within each of its
    /// sections. This is the holder's word, so it may order lessons, but must not make any trusted.
    pub ranking: Option<Vec<RankedLesson>>,
    /// Set by a holder: the rivals among `lessons`. A lesson is not sent if one of its rivals does not fit.
    pub rivals: BTreeMap<LessonId, Vec<LessonId>>,
    /// Set by a holder that may lack records without knowing which, because it is cut off from the other holders.
    /// In a [`SearchOutcome`], whether the holder said that it is behind.
    pub is_stale: bool,
    /// Set by a holder that knows its copy to be complete, even if it is empty and has never been synced.
    pub is_complete: bool,
}

impl SearchHits {
    /// The size limit of the context in an answer, and of one lesson's context in a refresh.
    pub const MAX_CONTEXT_BYTES: usize = 16 * 1024;
    /// The version in [`QueryEvent::ClaimsLoaded`] of a lesson that the member must drop from its cache, because the
    /// records that fit a response do not show that it is stopped or replaced.
    pub const UNCACHEABLE: u32 = u32::MAX;
}

/// The result of searching one bank's holders.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct SearchOutcome {
    /// Empty if the bank did not answer.
    pub answers: Vec<(AuthorId, SearchHits)>,
    /// Holders that were asked and were too slow, were busy or sent a forgery.
    pub silent: Vec<AuthorId>,
    /// Whether this node has met any holder of the bank, connected or not.
    pub has_holders: bool,
    /// Whether an answer came from a holder that is neither still downloading the bank nor cut off.
    pub is_complete: bool,
}

/// One member's reply to a survey.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SurveyReply {
    /// The member that replied. The roster is not applied.
    pub member: AuthorId,
    /// The hops from a neighbour to the member.
    pub route: Vec<AuthorId>,
    /// Signed by the member, or empty if it has nothing to report.
    pub payload: Vec<u8>,
}

/// The result of a [`QueryEvent::Survey`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct SurveyOutcome {
    /// At most one for each member.
    pub replies: Vec<SurveyReply>,
    /// Whether every member that was asked has replied. A member without a path to this node is not asked.
    pub is_complete: bool,
}

/// An input to [`Node::handle_query`](crate::Node::handle_query).
#[derive(Debug, Clone)]
#[non_exhaustive]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum QueryEvent {
    /// Opens a bank as a query-only member. [`Event::BankOpened`](crate::Event::BankOpened) makes it a full one.
    Opened { bank: BankId, held: Vec<RecordId> },
    /// Starts a search, which ends with [`QueryEffect::Finished`].
    Search { ask: u64, bank: BankId, search: Box<Search>, deadline: Time },
    /// A message arrived.
    Received { peer: AuthorId, message: QueryMessage },
    /// Answers [`QueryEffect::Search`]; `None` if the search failed.
    Found { effect_id: EffectId, hits: Option<SearchHits> },
    /// Answers [`QueryEffect::LoadClaims`] with each changed lesson's version, its most important records and its
    /// [context](SearchHits::context). A lesson without context has its number of records as its version.
    ClaimsLoaded { effect_id: EffectId, changed: Vec<(LessonId, u32, Vec<Record>)> },
    /// Answers [`QueryEffect::ListCached`].
    Cached { effect_id: EffectId, lessons: Vec<LessonId> },
    /// Answers [`QueryEffect::UpdateCached`], unless the write failed.
    Updated { effect_id: EffectId },
    /// Asks every reachable member, or only the one at the end of `route`. Ends with [`QueryEffect::Surveyed`].
    Survey { ask: u64, bank: BankId, route: Option<Vec<AuthorId>>, question: Vec<u8>, deadline: Time },
    /// Answers [`QueryEffect::AnswerSurvey`] with at most 56 KiB; `None` after a failure.
    SurveyAnswered { effect_id: EffectId, payload: Option<Vec<u8>> },
    /// An input of thread replication.
    Thread { bank: BankId, event: ThreadEvent },
}

/// An action that the driver must perform.
#[derive(Debug, Clone)]
#[non_exhaustive]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum QueryEffect {
    /// Send a message. It may be dropped.
    Send { peer: AuthorId, message: QueryMessage },
    /// Search the local replica for a peer. After the deadline, the result is discarded.
    Search { effect_id: EffectId, bank: BankId, search: Box<Search>, deadline: Time },
    /// Read the claims about each lesson whose version differs from the given one.
    LoadClaims { effect_id: EffectId, bank: BankId, lessons: Vec<(LessonId, u32)> },
    /// List the cached and own lessons of a query-only bank.
    ListCached { effect_id: EffectId, bank: BankId },
    /// Add verified records to the cached and own lessons that they are about, and keep those that are context.
    UpdateCached { effect_id: EffectId, bank: BankId, records: Vec<Record> },
    /// The result of a [`QueryEvent::Search`].
    Finished { ask: u64, outcome: SearchOutcome },
    /// Answer a question that the neighbour `peer` has asked or relayed.
    AnswerSurvey { effect_id: EffectId, bank: BankId, peer: AuthorId, question: Vec<u8> },
    /// The result of a [`QueryEvent::Survey`].
    Surveyed { ask: u64, outcome: SurveyOutcome },
    /// Work on the stored log of one thread.
    Thread { effect_id: EffectId, bank: BankId, key: ThreadKey, effect: ThreadEffect },
    /// Drop lessons from the cache of a query-only bank.
    Uncache { bank: BankId, lessons: Vec<LessonId> },
}
