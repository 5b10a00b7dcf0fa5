//! Describes each member to the driver, and tells a partition from members that went away one by one.

use super::{PUBLISH_DELAY_MS, Presence, table::Row};
use crate::{
    model::{identity::AuthorId, time::Time},
    wire::{capabilities::Capabilities, presence::Profile},
};

/// The connections that a partition cuts time out within this time of each other.
const TOGETHER_MS: u64 = 30_000;

/// Whether and how this node reaches a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Contact {
    /// The member is a neighbour.
    Direct,
    /// A path leads to it through other members.
    Indirect,
    /// It announced that it was stopping.
    Stopped,
    /// It vanished alone, or is [intermittent](crate::Availability::Intermittent).
    Lost,
    /// It vanished together with others, as in a partition or the failure of a site.
    CutOff,
}

/// What this node knows about another full member of a bank. Times are by this node's clock.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct MemberPresence {
    /// The member's key.
    pub id: AuthorId,
    /// `None` if the member has published none, for example because its release is too old.
    pub profile: Option<Profile>,
    /// As the member announced them to its neighbours.
    pub capabilities: Capabilities,
    /// Whether and how it is reached.
    pub contact: Contact,
    /// When this node, or one that it has reached since, last had a path to the member.
    pub last_contact: Time,
    /// When this node learned of the member, or last found or lost the path to it.
    pub changed: Time,
}

impl Presence {
    pub(crate) fn members(&self, now: Time) -> Vec<MemberPresence> {
        let is_missed = |row: &Row| row.is_lost() && !row.is_intermittent();
        let missed: Vec<&Row> = self.table.others().map(|(_, row)| row).filter(|row| is_missed(row)).collect();
        let has_companion = |row: &Row| missed.iter().any(|other| vanished_together(row, other));
        let cut_off: Vec<&Row> = missed.iter().copied().filter(|row| has_companion(row)).collect();
        // A member without an entry cannot announce a stop, so it joins a split but is no evidence of one.
        let is_cut_off = |row: &Row| match row.entry() {
            Some(_) => has_companion(row),
            None => cut_off.iter().any(|other| is_simultaneous(row, other)),
        };
        let describe = |(id, row): (&AuthorId, &Row)| {
            let contact = if self.neighbours.contains_key(id) {
                Contact::Direct
            } else if row.reachable {
                Contact::Indirect
            } else if row.has_stopped() {
                Contact::Stopped
            } else if is_missed(row) && is_cut_off(row) {
                Contact::CutOff
            } else {
                Contact::Lost
            };
            MemberPresence {
                id: *id,
                profile: row.entry().map(|entry| entry.profile.clone()),
                capabilities: Capabilities(row.capabilities),
                contact,
                last_contact: if row.reachable { now } else { Time(row.last_contact_ms) },
                changed: Time(row.changed_ms),
            }
        };
        self.table.others().filter(|(_, row)| row.reachable || !row.dropped).map(describe).collect()
    }
}

fn is_simultaneous(one: &Row, other: &Row) -> bool {
    one.last_contact_ms.abs_diff(other.last_contact_ms) <= TOGETHER_MS
}

fn vanished_together(one: &Row, other: &Row) -> bool {
    let (Some(first), Some(second)) = (one.entry(), other.entry()) else { return false };
    let is_sequence = outlived(one, other) || outlived(other, one);
    first.author != second.author && is_simultaneous(one, other) && !is_sequence
}

/// Whether `later` stayed long enough to withdraw its link to `earlier`.
fn outlived(later: &Row, earlier: &Row) -> bool {
    let (Some(witness), Some(lost)) = (later.entry(), earlier.entry()) else { return false };
    lost.links_to(&witness.author)
        && !witness.links_to(&lost.author)
        && later.last_contact_ms >= earlier.last_contact_ms + PUBLISH_DELAY_MS
}
