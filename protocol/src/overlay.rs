//! The overlay keeps each bank connected with a bounded number of neighbours per node.
//!
//! As in HyParView (Leitão, Pereira, Rodrigues, DSN 2007), the address book is a passive view from which lost neighbours
//! are replaced. Links are never shuffled, because [`crate::presence`] shows a split directly: a node probes the members
//! to which no path leads, however many neighbours it has.
//!
//! [`dialling`] adds links and [`shedding`] removes them. Both read a [`view`] of each bank.

mod dialling;
pub(crate) mod shedding;
mod view;

pub(crate) use self::view::Bank;
use self::{dialling::Dialler, view::View};
use crate::{context::Context, model::time::Time};

/// A node with fewer neighbours in a bank dials more.
const MIN_NEIGHBOURS: usize = 5;
/// A node with more neighbours in a bank sheds some. A bank with no more other members than this is a full mesh.
const MAX_NEIGHBOURS: usize = 7;
/// A node insists on this many neighbours, even if they have too many. It may be unable to dial any others.
const ESSENTIAL_NEIGHBOURS: usize = 3;
/// The number of sites at which a node wants a neighbour, including its own.
const WANTED_SITES: usize = 3;
/// Batches changes of the address book, which comes from the driver one address at a time.
const BOOK_DELAY_MS: u64 = 10;
/// Batches changes of other members' links.
const PRESENCE_DELAY_MS: u64 = 500;

/// The earliest of the times at which a review is needed.
#[derive(Debug, Default)]
struct NextReview(Option<Time>);

impl NextReview {
    fn no_later_than(&mut self, at: Time) {
        self.0 = Some(self.0.map_or(at, |earlier| earlier.min(at)));
    }
}

#[derive(Debug, Default)]
pub(crate) struct Overlay {
    dialler: Dialler,
    next_review: NextReview,
    presence_revision: u64,
}

impl Overlay {
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.next_review.0
    }

    /// Schedules a review if the address book or presence has changed, and returns whether one is due.
    pub(crate) fn needs_review(&mut self, cx: &mut Context, presence_revision: u64) -> bool {
        if cx.peers.take_changed() {
            self.next_review.no_later_than(cx.now + BOOK_DELAY_MS);
        }
        if presence_revision != self.presence_revision {
            self.presence_revision = presence_revision;
            self.next_review.no_later_than(cx.now + PRESENCE_DELAY_MS);
        }
        self.next_review.0.is_some_and(|at| at <= cx.now)
    }

    pub(crate) fn review(&mut self, cx: &mut Context, banks: &[Bank<'_>]) {
        self.next_review = NextReview::default();
        let mut views = View::of_all(cx, banks);
        self.dialler.review(cx, &views, &mut self.next_review);
        shedding::review(cx, &mut views, &mut self.next_review);
    }

    /// Skips the pause before the next probe.
    pub(crate) fn probe_now(&mut self, now: Time) {
        self.dialler.next_probe = Some(now);
    }
}
