//! The lessons whose terms weight a query: those that can be recalled in the searched banks.
//!
//! The index also has withdrawn lessons and other banks. Both differ between the members of a bank, whose scores would
//! then differ too.

use std::sync::OnceLock;

use folklore_protocol::LessonKind;

use super::{QueryOptions, state::Inner};
use crate::search::{
    index::{dense::SlotSet, lexical::Corpus},
    recall::TASK_KINDS,
};

/// The kinds of lessons that share term statistics.
#[derive(Clone, Copy)]
pub(super) enum Group {
    Tasks,
    Procedures,
    All,
}

impl Group {
    pub fn kinds(self) -> &'static [LessonKind] {
        match self {
            Self::Tasks => TASK_KINDS,
            Self::Procedures => &[LessonKind::Procedure],
            Self::All => &LessonKind::ALL,
        }
    }
}

/// One search's corpus for each [`Group`], built at its first use.
#[derive(Default)]
pub(super) struct TermCorpora([OnceLock<TermCorpus>; 3]);

impl TermCorpora {
    pub fn get(&self, inner: &Inner, options: &QueryOptions, group: Group) -> Corpus<'_> {
        self.0[group as usize].get_or_init(|| TermCorpus::of(inner, inner.searched(options, group.kinds()))).borrowed()
    }
}

/// An owned [`Corpus`], in the form that is cheapest to count.
pub(super) enum TermCorpus {
    All,
    Only(SlotSet),
    Without(SlotSet),
}

impl TermCorpus {
    pub fn of(inner: &Inner, slots: SlotSet) -> Self {
        match inner.ranker.len().saturating_sub(slots.len()) {
            0 => Self::All,
            rest if rest > slots.len() => Self::Only(slots),
            _ => {
                let mut rest = inner.of_kinds(&LessonKind::ALL);
                rest.subtract(&slots);
                Self::Without(rest)
            }
        }
    }

    pub fn borrowed(&self) -> Corpus<'_> {
        match self {
            Self::All => Corpus::All,
            Self::Only(slots) => Corpus::Only(slots),
            Self::Without(slots) => Corpus::Without(slots),
        }
    }
}
