//! Searches for a recall request, and puts the next best hits in place of those that its reader must not get.

use std::thread;

use folklore_api::{MAX_K, short_id};
use folklore_protocol::{LessonId, LessonKind};
use folklore_recall::{Approvals, CandidateStatus, Eligibility};
use folklore_store::{
    catalogue::{Catalogue, Hit, Query, QueryOptions, Recalled, RemoteHits},
    search::recall::{EmptyReason, TASK_KINDS},
};

/// With at least this many hits, a second thread helps to check them for danger.
const CONCURRENT_HITS: usize = 6;

/// Who reads the hits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    /// Gets only the lessons that are [eligible](Eligibility).
    Agent,
    /// Sees all but the stopped lessons, and with explanations those too.
    Person,
}

pub(super) struct Search<'a> {
    pub catalogue: &'a Catalogue,
    pub approvals: &'a Approvals,
    pub eligibility: &'a Eligibility<'a>,
    pub query: &'a Query,
    pub remote: &'a RemoteHits,
    /// Whether procedures are ranked apart, so that they do not compete with task lessons.
    pub is_step: bool,
    pub reader: Reader,
}

pub(super) struct Filtered {
    pub recalled: Recalled,
    /// The best matches that are not for the reader. Explanations show them to a person all the same.
    pub withheld: Vec<Withheld>,
}

/// A match that no agent gets for this query.
pub(super) struct Withheld {
    pub id: LessonId,
    /// [`CandidateStatus::Eligible`] for a fix that comes only at its own error.
    status: CandidateStatus,
}

impl Withheld {
    pub fn is_stopped(&self) -> bool {
        self.status == CandidateStatus::Stopped
    }

    /// An agent may read this, so it has neither the lesson's text nor the command that approves it.
    pub fn note(&self) -> String {
        let id = self.id.to_string();
        let id = short_id(&id);
        let reason = match &self.status {
            CandidateStatus::Stopped => format!("its results have stopped it, as `folklore show {id}` explains"),
            CandidateStatus::Held(danger) => format!("it is held for a person's review, because it {danger}"),
            CandidateStatus::Untrusted => "it is disputed, or no trusted member backs it".to_owned(),
            CandidateStatus::Invalid | CandidateStatus::Repeated => {
                "it has expired, has been replaced, or fixes no real error".to_owned()
            }
            CandidateStatus::Eligible => {
                return format!("lesson {id} matches, but is unconfirmed and comes only at its error");
            }
        };
        format!("lesson {id} matches, but no agent gets it: {reason}")
    }
}

impl Search<'_> {
    pub fn run(&self, mut options: QueryOptions) -> Filtered {
        let mut recalled = self.unfiltered(&options);
        let withheld = self.withheld(&recalled.hits);
        if withheld.is_empty() || (self.reader == Reader::Person && options.explain) {
            return Filtered { recalled, withheld };
        }
        // The next best may be withheld too, so look further once instead of searching again for each.
        let further = self.unfiltered(&QueryOptions { k: MAX_K, diversity: 0.0, explain: false, ..options.clone() });
        options.exclude.extend(withheld.iter().chain(&self.withheld(&further.hits)).map(|it| it.id));
        recalled = self.unfiltered(&options);
        recalled.hits.retain(|hit| self.check(hit).is_none());
        if recalled.hits.is_empty() {
            recalled.reason.get_or_insert(EmptyReason::Filtered);
        }
        Filtered { recalled, withheld }
    }

    fn unfiltered(&self, options: &QueryOptions) -> Recalled {
        let of_kinds = |kinds: &[LessonKind]| QueryOptions { kinds: kinds.to_vec(), ..options.clone() };
        let rankings = if self.is_step {
            vec![of_kinds(&[LessonKind::Procedure]), of_kinds(TASK_KINDS)]
        } else {
            vec![options.clone()]
        };
        let mut ranked = self.catalogue.recall_query(self.query, &rankings, self.remote);
        let mut recalled = ranked.pop().unwrap_or_default();
        if let Some(procedures) = ranked.pop().filter(|procedures| !procedures.hits.is_empty()) {
            recalled.hits.splice(0..0, procedures.hits);
            recalled.reason = None;
        }
        recalled
    }

    fn withheld(&self, hits: &[Hit]) -> Vec<Withheld> {
        self.judge_ahead(hits);
        hits.iter().filter_map(|hit| self.check(hit)).collect()
    }

    fn check(&self, hit: &Hit) -> Option<Withheld> {
        let id = hit.lesson.id();
        let status = self.eligibility.status_of(&id);
        let is_withheld = match self.reader {
            Reader::Agent => {
                status != CandidateStatus::Eligible || self.eligibility.waits_for_other_error(&hit.lesson, self.query)
            }
            Reader::Person => status == CandidateStatus::Stopped,
        };
        if is_withheld { Some(Withheld { id, status }) } else { None }
    }

    /// Fills the cache of dangers on two threads. Judging ten hits takes longer than finding them in most banks.
    fn judge_ahead(&self, hits: &[Hit]) {
        if hits.len() < CONCURRENT_HITS {
            return;
        }
        let approvals = self.approvals;
        let judge = |hits: &[Hit]| {
            for hit in hits {
                approvals.inherent_danger(&hit.lesson);
            }
        };
        let (first, second) = hits.split_at(hits.len().div_ceil(2));
        thread::scope(|scope| {
            // Without a helper, the checks judge these hits themselves.
            let _ = thread::Builder::new().spawn_scoped(scope, || judge(second));
            judge(first);
        });
    }
}
