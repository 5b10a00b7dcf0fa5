//! Problems that a sync reports without failing.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Warning {
    #[error(
        "the mailbox lost {0} of its records: it was rewound, deleted or altered. Each member that can push restores \
         those that it holds"
    )]
    LostRecords(usize),
    #[error(
        "ignored truncated or altered records in {0} of the mailbox's files. Each member that can push restores those \
         that it holds"
    )]
    DamagedFiles(usize),
    #[error("a newer version wrote some of the mailbox's files: upgrade folklore")]
    NewerFiles,
    #[error("the mailbox keeps erased or damaged lessons until one of the bank's moderators syncs")]
    AwaitsCurator,
    /// The host has refused a CI job's force push.
    #[error("{0}")]
    NotRewritten(String),
    /// A problem with a merged lesson file. It is cleared once the file is in order.
    #[error("{0}")]
    LessonFile(String),
    /// A problem with a public bank's page. It is cleared once the page is in order.
    #[error("{0}")]
    Page(String),
}
