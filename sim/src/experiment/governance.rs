//! The owner's actions: invitations and quotas at the start, and the scheduled policy changes.

use folklore_protocol::{Access, AuthorId, Claim, Invitation, Keypair, Policy, Statement};

use super::{Call, Experiment, OWNER};
use crate::{
    disk::Stored,
    library::Number,
    scenario::Action,
    seeds::{self, Purpose},
};

/// A removal or readmission. The checks use these instead of the roster that they test.
pub(super) struct Decree {
    pub node: usize,
    pub record: Number,
    /// The last sequence number that still counts, or `None` for a readmission.
    pub cut: Option<u64>,
}

impl Experiment<'_> {
    /// The secret in an invited node's ticket.
    pub(super) fn ticket(&self, node: usize) -> Option<Keypair> {
        let is_invited = node != OWNER && self.options.bank.invited.contains(&node);
        is_invited.then(|| Keypair::from_seed(&seeds::key(self.seed, node as u64, Purpose::Key, 1)))
    }

    /// Writes the quotas and invitations. A member starts with its ticket and its join; the protocol spreads the rest.
    pub(super) fn found_bank(&mut self) {
        let setup = &self.options.bank;
        if setup.defences {
            if setup.public {
                self.world.make_public(self.bank);
            }
            if let Some(records_per_author) = setup.author_quota {
                self.write_initial(OWNER, Claim::Policy(Policy { records_per_author, ..Policy::default() }));
            }
            if let Some(records) = setup.unvouched_quota {
                self.write_initial(OWNER, Statement::UnvouchedQuota(records).to_claim());
            }
        }
        for &node in &setup.invited {
            let Some(secret) = self.ticket(node) else { continue };
            let terms = Invitation::new(&secret, &format!("node {node}"));
            let invitation = self.write_initial(OWNER, Statement::Invited(terms).to_claim());
            self.world.storage.put(node, self.bank, &invitation);
            self.write_initial(node, Statement::join(&secret, &self.bank, &self.world.author(node)).to_claim());
        }
        self.world.bugs.policy = setup.plant;
        for (at, change) in self.options.changes.iter().enumerate() {
            self.call(change.at_ms, Call::Policy(at));
        }
    }

    fn write_initial(&mut self, node: usize, claim: Claim) -> Vec<Stored> {
        let items = self.world.sign(node, self.bank, [(claim, None)]);
        self.world.storage.put(node, self.bank, &items);
        for number in items.iter().filter_map(|(record, _)| self.world.library().number_of(&record.id())) {
            self.server.records.insert(number);
        }
        items
    }

    pub(super) fn change_policy(&mut self, at: usize) {
        if !self.is_ready_or_retries(OWNER, Call::Policy(at)) {
            return;
        }
        let change = &self.options.changes[at];
        let mut keys: Vec<AuthorId> = change.nodes.iter().map(|node| self.world.author(*node)).collect();
        keys.sort_unstable();
        // Each removal depends on the roster that the previous one left.
        let is_per_node = matches!(change.action, Action::Remove | Action::Purge | Action::Admit);
        for keys in keys.chunks(if is_per_node { 1 } else { usize::MAX }) {
            let claims = self.claims_for(change.action, keys).unwrap_or_default();
            for id in self.world.publish(OWNER, self.bank, claims.into_iter().map(|claim| (claim, None))) {
                if let Some(record) = self.world.library().number_of(&id)
                    && let Claim::Revoked { author, keep_through_seq, .. } = self.world.library().record(record).claim()
                    && let Some(node) = self.world.number_of(author)
                {
                    let cut = (change.action != Action::Admit).then_some(*keep_through_seq);
                    self.decrees.push(Decree { node, record, cut });
                }
            }
        }
    }

    /// The claims that the `bank` subcommands would write, from what the owner's node knows.
    fn claims_for(&self, action: Action, keys: &[AuthorId]) -> Option<Vec<Claim>> {
        let disk = self.world.disk(OWNER);
        let (roster, authors) = (disk.roster(&self.bank)?, disk.usage(&self.bank)?.authors());
        let mut known = self.world.node(OWNER).peers().sharing(&self.bank);
        known.extend(authors.keys());
        let close = (!self.options.bank.public).then_some(known.as_slice());
        let last_seq = |key: &AuthorId| authors.get(key).map_or(0, |usage| usage.highest_seq);
        let access = if keys.len() == self.scenario.nodes() { Access::Anyone } else { Access::Listed(keys.to_vec()) };
        let policy = roster.policy().clone();
        Some(match action {
            Action::Remove => roster.remove(keys.first()?, "", last_seq, close).claims,
            Action::Purge => roster.remove(keys.first()?, "", |_| 0, close).claims,
            Action::Admit => roster.admit(keys.first()?).claims,
            Action::Readers => vec![Claim::Policy(Policy { readers: access, ..policy })],
            Action::Writers => vec![Claim::Policy(Policy { writers: access, ..policy })],
            Action::Curators => vec![Claim::Policy(Policy { curators: keys.to_vec(), ..policy })],
        })
    }

    /// The cut of `member`, if the latest decree about it that has reached `node` is a removal.
    pub(super) fn known_removal(&self, node: usize, member: usize) -> Option<u64> {
        let on_disk = |record| self.world.disk(node).is_whole(&self.bank, record);
        // A killed process can store a record without reporting it, so an unreported decree leaves the question open.
        let arrived = |record| self.retractions[node].contains(record);
        let latest = self.decrees.iter().rfind(|it| it.node == member && (arrived(it.record) || on_disk(it.record)))?;
        latest.cut.filter(|_| arrived(latest.record))
    }
}
