//! What the rounds of [pooling](crate::pooling) remember. All of it follows from the cases and the banks' records.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Instant,
};

use folklore_precedents::{CaseId, CaseVersion, SetAside};
use folklore_protocol::{AuthorId, BankId, LessonId};
use folklore_recall::RecordCursor;
use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct Pools {
    pub state: Mutex<State>,
    /// Why each bank's pool lacks cases of this site. `doctor` does not wait for a round.
    pub shortfalls: Mutex<BTreeMap<BankId, Vec<String>>>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The banks that have ever pooled.
    pub banks: BTreeMap<BankId, (Follower, Publisher)>,
    /// What the examples have been adjusted to.
    pub set_aside: SetAside,
    pub swept: Option<Instant>,
}

pub(crate) struct Follower {
    pub bank: BankId,
    pub is_pooling: bool,
    /// `None` if all records must be read.
    pub cursor: Option<RecordCursor>,
    pub own: HashMap<LessonId, Publication>,
    /// Grows whenever `own` or `is_pooling` changes.
    pub revision: u64,
    pub peers: HashMap<LessonId, Counted>,
    pub cases_of_sites: HashMap<AuthorId, usize>,
    /// The offered lessons whose bodies have not arrived.
    pub bodiless: HashSet<LessonId>,
    /// Those that may count later.
    pub deferred: HashSet<LessonId>,
}

/// One of this site's lessons whose erasure it has not requested.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Publication {
    pub version: CaseVersion,
    pub state: Sent,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sent {
    Current,
    Withdrawn,
    RemovedByCurator,
}

/// Another site's case that counts here.
pub(crate) struct Counted {
    pub site: AuthorId,
    pub pool_id: CaseId,
    pub graded_ms: u64,
}

#[derive(Default)]
pub(crate) struct Publisher {
    /// The revisions of the site's cases and of its follower when they were last compared.
    pub compared: Option<(u64, u64)>,
    /// The newest first.
    pub unsent: Vec<(CaseVersion, CaseId)>,
    /// The cases that no lesson can hold.
    pub unfit: HashSet<CaseVersion>,
    /// Why the unsent cases must wait.
    pub refusal: Option<String>,
    /// Whether a withdrawn case has yet to be erased.
    pub owes_erasure: bool,
    pub erased_at: Option<Instant>,
}
