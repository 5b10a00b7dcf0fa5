//! Finds the stored lesson that a new one repeats. [`crate::sameness`] defines the comparisons.

use folklore_protocol::{BankId, Lesson, LessonId, State};

use super::{index::Index, keys::Key};
use crate::sameness::{Gist, adds_nothing, is_same_text};

/// The number of lessons that are read from disk and compared.
const CANDIDATES: usize = 8;

/// A recallable lesson with the same text. `hash` is the text hash of `lesson`.
pub(super) fn equal_by_hash(index: &Index, bank: &BankId, lesson: &Lesson, hash: &[u8; 32]) -> Option<Lesson> {
    let key = Key::of_hash(hash);
    let candidates: Vec<LessonId> = {
        let inner = index.read();
        let eligible = inner.recallable(Some(bank))?;
        if inner.slot(&lesson.id()).is_some_and(|slot| eligible.contains(slot)) {
            return Some(lesson.clone());
        }
        let slots = inner.keys.slots(key).filter(|slot| eligible.contains(*slot));
        slots.take(CANDIDATES).filter_map(|slot| inner.entries.id(slot)).collect()
    };
    candidates.iter().filter_map(|id| index.read_lesson(id)).find(|stored| is_same_text(stored, lesson))
}

/// A recallable near copy that this node may sign in place of `lesson`.
pub(super) fn same_as(index: &Index, bank: &BankId, lesson: &Lesson) -> Option<Lesson> {
    let nearest: Vec<LessonId> = {
        let inner = index.read();
        // Kinds are filtered afterwards, because a set of slots per kind takes linear time to build.
        let open = inner.recallable(Some(bank))?;
        let similar = inner.ranker.nearest_by_rare_words(&lesson.content, 4 * CANDIDATES, Some(open));
        // In a large bank, a lesson may have no rare word.
        let same_topic = inner
            .keys
            .slots(Key::topic(lesson))
            .rev()
            .take(CANDIDATES)
            .filter(|slot| open.contains(*slot) && !similar.contains(slot));
        let entries = similar.iter().copied().chain(same_topic).filter_map(|slot| inner.entries.get(slot as usize));
        entries.filter(|entry| entry.kind == lesson.kind).take(CANDIDATES).map(|entry| entry.id).collect()
    };
    let gist = Gist::of(lesson.fields());
    // Skip unreadable candidates: they must not block the new lesson.
    let mut stored = nearest.iter().filter_map(|id| index.read_lesson(id));
    let may_sign = |held: &Lesson| adds_nothing(held, lesson) || is_vouched_for(index, bank, held);
    stored.find(|held| held.id() == lesson.id() || (gist.same(&Gist::of(held)) && may_sign(held)))
}

/// Whether this node, several principals or a curator vouch for a lesson. A `helped` rating is not enough, because
/// its author could add one with a second key.
fn is_vouched_for(index: &Index, bank: &BankId, lesson: &Lesson) -> bool {
    let inner = index.read();
    let rated = inner.number(bank).and_then(|number| inner.state_and_standing(&index.store, number, &lesson.id()));
    rated.is_some_and(|(state, standing)| {
        standing.authors.contains(&index.me)
            || (state == State::Trusted && (standing.taught_by > 1 || standing.endorsed_by_curator))
    })
}
