//! The messages between a bank's holders and the nodes that query them.
//!
//! They share one message kind, which is sent only to peers that announce the `QUERIES` capability.

use serde::{Deserialize, Serialize};

use super::{
    limits::at_most,
    message::{MAX_FETCH, MAX_IDS, MAX_MESSAGE_BYTES, MAX_QUERY_BYTES, Member},
    presence::PresenceMessage,
    survey::SurveyMessage,
    threads::ThreadMessage,
    validate::check_members,
};
use crate::model::{
    bank::BankId,
    canonical::{self, DecodeError},
    lesson::{LessonId, LessonKind},
    record::RecordId,
    roster::ROSTER_BUCKETS,
};

const KIND: u8 = 27;

/// A search of one bank. The sender must have redacted its texts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Search {
    /// The task, or the error line of tool output.
    pub text: String,
    /// Whether the text comes from tool output.
    pub is_output: bool,
    /// The main error line.
    pub error: Option<String>,
    /// The tags of the error signatures to look up, best first.
    pub error_tags: Vec<String>,
    /// The maximum number of matches.
    pub hits: u32,
    /// Disables the relevance threshold.
    pub ungated: bool,
    /// Only these kinds; empty for all.
    pub kinds: Vec<LessonKind>,
    /// Only this domain.
    pub domain: Option<String>,
    /// Lessons to skip.
    pub exclude: Vec<LessonId>,
    /// Hashes of the tasks whose lessons to skip.
    pub exclude_tasks: Vec<u64>,
    /// Only lessons that may go into a prompt without review.
    pub injectable_only: bool,
    /// A project's tag, to get its corrections and pitfalls too.
    pub project: Option<String>,
    /// Whether the sender takes rivals and [context](crate::SearchHits::context). The holder sets this from the
    /// sender's capabilities, and it is not transmitted.
    #[serde(skip)]
    pub takes_context: bool,
}

/// A candidate for a project's briefing, with the numbers of members' reports by which a holder has ranked it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RankedLesson {
    /// The lesson.
    pub id: LessonId,
    /// Reports that it helped.
    pub helped: u32,
    /// Reports that it had nothing to do with the task.
    pub irrelevant: u32,
    /// Reports that it is wrong.
    pub wrong: u32,
}

impl RankedLesson {
    /// A lesson without reports.
    pub fn new(id: LessonId) -> Self {
        Self { id, helped: 0, irrelevant: 0, wrong: 0 }
    }
}

impl Search {
    /// The limit on `hits` and on the length of each list.
    pub const MAX_ITEMS: usize = 128;
    /// The size limit of a tag and of the domain, in bytes.
    pub const MAX_LABEL_BYTES: usize = 128;

    /// Whether it asks for a project's [ranking](crate::SearchHits::ranking), and for nothing else.
    pub fn is_for_ranking(&self) -> bool {
        self.hits == 0 && self.text.is_empty() && self.project.is_some()
    }

    pub(crate) fn check(&self) -> Result<(), DecodeError> {
        for text in self.error.iter().chain([&self.text]) {
            at_most("bytes of a query", text.len(), MAX_QUERY_BYTES)?;
        }
        for label in self.error_tags.iter().chain(&self.domain).chain(&self.project) {
            at_most("bytes of a label", label.len(), Self::MAX_LABEL_BYTES)?;
        }
        let lists = [self.error_tags.len(), self.kinds.len(), self.exclude.len(), self.exclude_tasks.len()];
        lists.into_iter().try_for_each(|len| at_most("filter values", len, Self::MAX_ITEMS))?;
        at_most("hits", self.hits as usize, Self::MAX_ITEMS)
    }
}

/// A holder's unverifiable counts over a group of lessons, with which hits from several banks are put on one scale.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TermStatistics {
    /// The number of lessons.
    pub lessons: u32,
    /// Those that pass the search's filters.
    pub eligible: u32,
    /// The total length of the lessons, in terms.
    pub length: u64,
    /// The hash of each query term, and the number of lessons that contain it.
    pub frequencies: Vec<(u32, u32)>,
}

impl TermStatistics {
    /// The limit on the length of `frequencies`.
    pub const MAX_TERMS: usize = 512;
}

/// A lesson's body and the records about it, not yet verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RawHit {
    pub body: Vec<u8>,
    pub records: Vec<Vec<u8>>,
}

/// Records about a lesson, not yet verified, and the number that the holder has in all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RawClaims {
    pub lesson: LessonId,
    pub total: u32,
    pub records: Vec<Vec<u8>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hits {
    pub hits: Vec<RawHit>,
    pub statistics: [TermStatistics; 2],
    /// The digest of the holder's control records.
    pub roster: u64,
    /// The holder is still downloading the bank, or is cut off from the other holders.
    pub behind: bool,
}

impl Hits {
    fn check(&self) -> Result<(), DecodeError> {
        for group in &self.statistics {
            at_most("terms", group.frequencies.len(), TermStatistics::MAX_TERMS)?;
        }
        at_most("hits", self.hits.len(), MAX_FETCH)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RosterPage {
    pub records: Vec<Vec<u8>>,
    pub more: bool,
    pub digest: u64,
    pub holders: Vec<Member>,
}

/// Variant order is part of the format, here and below.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    Search {
        within_ms: u32,
        search: Box<Search>,
    },
    /// Asks for the control records in the buckets whose hashes differ, after skipping `from` of them.
    Roster {
        buckets: Vec<u64>,
        from: u32,
        wants_holders: bool,
    },
    /// Asks the holder to fetch those of the sender's records that it lacks.
    Deliver {
        ids: Vec<RecordId>,
    },
    /// Asks for the claims about each lesson whose number of records differs from the given one.
    Refresh {
        lessons: Vec<(LessonId, u32)>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Response {
    Search(Box<Hits>),
    Roster(RosterPage),
    Deliver {
        missing: Vec<RecordId>,
    },
    Refresh {
        changed: Vec<RawClaims>,
        more: bool,
    },
    /// Answers `Search` for a member with the `CONTEXT` capability.
    SearchWithContext {
        found: Box<Hits>,
        context: Vec<Vec<u8>>,
        ranking: Option<Vec<RankedLesson>>,
    },
    /// Answers `Deliver` for such a member.
    DeliverWithRefusals {
        missing: Vec<RecordId>,
        declined: Vec<RecordId>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    Request(Request),
    Response(Response),
    Presence(PresenceMessage),
    Survey(SurveyMessage),
    Thread(ThreadMessage),
}

/// A request to a holder, or its response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryMessage {
    pub(crate) bank: BankId,
    pub(crate) request: u64,
    pub(crate) body: Body,
}

impl QueryMessage {
    /// The message type, for logs and metrics.
    pub fn name(&self) -> &'static str {
        match &self.body {
            Body::Request(Request::Search { .. }) => "search",
            Body::Response(Response::Search(_) | Response::SearchWithContext { .. }) => "hits",
            Body::Request(Request::Roster { .. }) | Body::Response(Response::Roster(_)) => "roster",
            Body::Request(Request::Deliver { .. })
            | Body::Response(Response::Deliver { .. } | Response::DeliverWithRefusals { .. }) => "deliver",
            Body::Request(Request::Refresh { .. }) | Body::Response(Response::Refresh { .. }) => "refresh",
            Body::Presence(_) => "presence",
            Body::Survey(_) => "survey",
            Body::Thread(_) => "thread",
        }
    }

    /// The bytes of a frame.
    pub fn encode(&self) -> Vec<u8> {
        canonical::encode(&(KIND, self))
    }

    /// Reads a frame, checking every limit. Returns `None` if it is a message of another kind.
    pub fn decode(frame: &[u8]) -> Option<Result<Self, DecodeError>> {
        frame.starts_with(&[canonical::FORMAT_VERSION, KIND]).then(|| {
            let (_, message) = canonical::decode::<(u8, Self), MAX_MESSAGE_BYTES>(frame)?;
            message.check().map(|()| message)
        })
    }

    fn check(&self) -> Result<(), DecodeError> {
        match &self.body {
            Body::Request(Request::Search { search, .. }) => search.check(),
            Body::Request(Request::Roster { buckets, .. }) => at_most("buckets", buckets.len(), ROSTER_BUCKETS),
            Body::Request(Request::Deliver { ids }) | Body::Response(Response::Deliver { missing: ids }) => {
                at_most("ids", ids.len(), MAX_IDS)
            }
            Body::Request(Request::Refresh { lessons }) => at_most("lessons", lessons.len(), MAX_FETCH),
            Body::Response(Response::Search(found)) => found.check(),
            Body::Response(Response::SearchWithContext { found, context, ranking }) => {
                at_most("lessons", ranking.as_ref().map_or(0, Vec::len), Search::MAX_ITEMS)?;
                at_most("records", context.len(), MAX_FETCH)?;
                found.check()
            }
            Body::Response(Response::DeliverWithRefusals { missing, declined }) => {
                at_most("ids", missing.len() + declined.len(), MAX_IDS)
            }
            Body::Response(Response::Roster(page)) => {
                at_most("records", page.records.len(), MAX_FETCH)?;
                check_members(&page.holders)
            }
            Body::Response(Response::Refresh { changed, .. }) => at_most("lessons", changed.len(), MAX_FETCH),
            Body::Presence(message) => message.check(),
            Body::Survey(message) => message.check(),
            Body::Thread(message) => message.check(),
        }
    }
}
