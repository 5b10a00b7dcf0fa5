//! How often each error has occurred, by project and by the tag of its cause.
//!
//! [`counted`] says which errors of a step count. They are kept in two tables, because text must expire and be erasable,
//! whereas learning must remember an error for as long as it recurs.
//!
//! | table | unit | holds text | kept | read by |
//! | --- | --- | --- | --- | --- |
//! | [`ErrorHistory`] | a conversation | no | until the table is full | requests for lessons, ranking, `cure` |
//! | [`ErrorOccurrences`] | a failed step or a query | one example | 90 days, or until its run is erased | `stats`, `cure` |

mod attribution;
pub(crate) mod counted;
pub(crate) mod example;
pub(crate) mod history;
pub(crate) mod occurrences;

pub(crate) use self::{
    counted::Occurrence,
    example::failed_tool,
    occurrences::{CountedError, ErrorOccurrences, ErrorSource, FailureContext, Scope},
};
