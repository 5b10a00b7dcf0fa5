//! Applies the [injected bugs](crate::plant) of a run.

use folklore_protocol::{Node, message::Message};

use crate::{
    disk::Disk,
    library::Library,
    plant::{self, Plant, PolicyBug},
};

/// The bugs that a run injects, usually none.
pub(crate) struct Bugs {
    plant: Option<Plant>,
    pub(crate) policy: Option<PolicyBug>,
    /// The number of replies that all nodes have tried to send.
    replies: u64,
}

impl Bugs {
    pub(super) fn new(plant: Option<Plant>) -> Self {
        Self { plant, policy: None, replies: 0 }
    }

    /// An empty disk for node `n`, with the faults that are injected there.
    pub(super) fn new_disk(&self, n: usize) -> Disk {
        let mut disk = Disk::default();
        disk.faults.mixes_bodies = self.plant == Some(Plant::AcceptWrongHash(n));
        disk.faults.files_twice = self.plant == Some(Plant::CountTwice(n));
        disk.faults.loses_tail = self.plant == Some(Plant::LoseTail(n));
        disk
    }

    pub(super) fn damage_at_restart(&self, disk: &mut Disk, library: &Library) {
        if self.plant == Some(Plant::BringBackWithdrawn) {
            disk.lose(library, |record| plant::is_withdrawal(record.claim()));
        }
    }

    /// The message that is sent in place of `message`. `None` if it is dropped.
    pub(super) fn tamper(&mut self, message: Message) -> Option<Message> {
        plant::said(self.plant, &mut self.replies, message)
    }

    pub(super) fn drops_dial(&self, node: &Node) -> bool {
        plant::drops_dial(self.policy, node)
    }

    pub(super) fn withholds_rosters(&self) -> bool {
        self.policy == Some(PolicyBug::ServeRemoved)
    }
}
