//! What one site has on its disk. All of it survives a crash.

use std::collections::BTreeSet;

use super::records::{Kind, PlaybookId, Records, SiteId};

#[derive(Debug, Clone, Copy, Default)]
struct Status {
    is_replaced: bool,
    is_judged: [bool; 2],
}

pub(super) struct Replica {
    current: BTreeSet<PlaybookId>,
    /// The number of current playbooks by each author.
    current_by_author: Vec<u16>,
    /// By playbook, as far as any has been heard of.
    statuses: Vec<Status>,
}

impl Replica {
    pub fn new(sites: usize) -> Self {
        Self { current: BTreeSet::new(), current_by_author: vec![0; sites], statuses: Vec::new() }
    }

    /// Stores a playbook, which may arrive after the one that replaces it.
    pub fn receive(&mut self, id: PlaybookId, records: &Records) {
        if self.statuses.len() <= id.0 {
            self.statuses.resize(id.0 + 1, Status::default());
        }
        for input in &records[id].replaces {
            self.statuses[input.0].is_replaced = true;
            if self.current.remove(input) {
                self.current_by_author[records[*input].author.0] -= 1;
            }
        }
        if !self.statuses[id.0].is_replaced {
            self.current.insert(id);
            self.current_by_author[records[id].author.0] += 1;
        }
    }

    /// The playbooks that have arrived and that nothing here replaces, the oldest first.
    pub fn current(&self) -> &BTreeSet<PlaybookId> {
        &self.current
    }

    pub fn current_by(&self, author: SiteId) -> usize {
        self.current_by_author[author.0].into()
    }

    /// Whether this site's own model has checked these versions.
    pub fn is_judged(&self, id: PlaybookId, kind: Kind) -> bool {
        self.statuses[id.0].is_judged[kind as usize]
    }

    pub fn set_judged(&mut self, id: PlaybookId, kind: Kind) {
        self.statuses[id.0].is_judged[kind as usize] = true;
    }
}
