//! When one site merges rival playbooks, according to [`MergeTree`] and [`merge_wait_ms`].

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    rc::{Rc, Weak},
};

use folklore_protocol::{
    AuthorId,
    duties::{MAX_FAN_IN, MergeTree, merge_wait_ms},
};

use super::{
    Setup,
    records::{PlaybookId, SiteId},
    scheduler::{Plan, SiteView},
};

/// Lets the sites that have seen the same authors share one tree, which saves only time and memory.
pub(super) struct TreeCache {
    members: BTreeSet<AuthorId>,
    fan_in: usize,
    trees: RefCell<BTreeMap<Vec<bool>, Weak<MergeTree>>>,
}

impl TreeCache {
    pub fn new(setup: &Setup) -> Self {
        let members = SiteId::all(setup.sites).map(SiteId::key).collect();
        Self { members, fan_in: setup.fan_in, trees: RefCell::default() }
    }

    fn tree(&self, is_author: &[bool]) -> Rc<MergeTree> {
        let mut trees = self.trees.borrow_mut();
        if let Some(tree) = trees.get(is_author).and_then(Weak::upgrade) {
            return tree;
        }
        let authors = SiteId::all(is_author.len()).filter(|site| is_author[site.0]).map(SiteId::key).collect();
        let tree = Rc::new(MergeTree::new(&self.members, &authors, self.fan_in));
        trees.insert(is_author.to_vec(), Rc::downgrade(&tree));
        tree
    }
}

/// A due group of the tree.
struct Group {
    /// The authors of its current playbooks, in key order.
    authors: Vec<SiteId>,
    grew_ms: u64,
    /// The site's turn does not come before this time. It is computed again when it has passed.
    not_before_ms: u64,
}

/// A merge whose turn has come.
pub(super) struct Turn {
    pub inputs: Vec<PlaybookId>,
    is_first_author: bool,
}

pub(super) struct Merging {
    fan_in: usize,
    trees: Rc<TreeCache>,
    /// By site, whether it has been seen as an author since the conflict began.
    is_author: Vec<bool>,
    /// `None` after `is_author` has changed.
    tree: Option<Rc<MergeTree>>,
    /// In key order.
    groups: Vec<Group>,
    are_groups_stale: bool,
    /// How often in a row this site has merged out of turn.
    collisions: u32,
}

impl Merging {
    pub fn new(setup: &Setup, trees: Rc<TreeCache>) -> Self {
        Self {
            fan_in: setup.fan_in,
            trees,
            is_author: vec![false; setup.sites],
            tree: None,
            groups: Vec::new(),
            are_groups_stale: false,
            collisions: 0,
        }
    }

    pub fn received(&mut self, view: SiteView<'_>, id: PlaybookId) {
        let author = view.records[id].author;
        if view.replica.current_by(author) > 0 && !self.is_author[author.0] {
            self.is_author[author.0] = true;
            self.tree = None;
        }
        self.are_groups_stale = true;
    }

    pub fn restarted(&mut self, view: SiteView<'_>) {
        self.forget_merged_authors(view);
        self.groups.clear();
        self.are_groups_stale = true;
        self.collisions = 0;
    }

    fn forget_merged_authors(&mut self, view: SiteView<'_>) {
        self.is_author = SiteId::all(self.is_author.len()).map(|site| view.replica.current_by(site) > 0).collect();
        self.tree = None;
    }

    /// Has every turn computed again.
    pub fn forget_turns(&mut self) {
        for group in &mut self.groups {
            group.not_before_ms = 0;
        }
    }

    /// Finds the due groups after playbooks have arrived.
    pub fn update_groups(&mut self, view: SiteView<'_>) {
        if !std::mem::take(&mut self.are_groups_stale) {
            return;
        }
        if view.replica.current().len() == 1 {
            // The conflict is over, as far as this site knows.
            self.forget_merged_authors(view);
        }
        let tree = self.tree.get_or_insert_with(|| self.trees.tree(&self.is_author));
        let due = tree.due(&mut |group| authors_of_rivals(view, group));
        self.groups = due.into_iter().map(|authors| self.continued_group(authors, view.now_ms)).collect();
    }

    /// A group keeps its timer unless it has gained an author.
    fn continued_group(&self, authors: Vec<SiteId>, now_ms: u64) -> Group {
        let before = self.groups.partition_point(|group| group.authors.first() <= authors.first());
        match self.groups[..before].last() {
            Some(old) if old.authors == authors => Group { authors, ..*old },
            Some(old) if authors.iter().all(|author| old.authors.contains(author)) => {
                Group { authors, grew_ms: old.grew_ms, not_before_ms: 0 }
            }
            _ => Group { authors, grew_ms: now_ms, not_before_ms: 0 },
        }
    }

    /// Returns the merges whose turn has come, and has `plan` wake the site for the others.
    pub fn turns(&mut self, view: SiteView<'_>, plan: &mut Plan) -> Vec<Turn> {
        let mut turns = Vec::new();
        for group in &mut self.groups {
            if group.not_before_ms <= view.now_ms {
                group.not_before_ms = earliest_turn_ms(view, group, self.collisions);
            }
            if group.not_before_ms <= view.now_ms {
                let inputs = view.merge_inputs(self.fan_in, |author| group.authors.contains(&author));
                turns.push(Turn { inputs, is_first_author: group.authors.first() == Some(&view.me) });
            } else {
                plan.again_by(group.not_before_ms);
            }
        }
        turns
    }

    /// Notes that the site starts this merge.
    pub fn take(&mut self, turn: &Turn) {
        self.collisions = if turn.is_first_author { 0 } else { self.collisions + 1 };
        self.forget_turns();
    }
}

/// The members of `group` that have current playbooks, if there are at least two playbooks.
fn authors_of_rivals(view: SiteView<'_>, group: &BTreeSet<AuthorId>) -> Option<Vec<SiteId>> {
    let mut authors = Vec::with_capacity(MAX_FAN_IN);
    authors.extend(group.iter().map(SiteId::of).filter(|author| view.replica.current_by(*author) > 0));
    let playbooks: usize = authors.iter().map(|author| view.replica.current_by(*author)).sum();
    (playbooks > 1).then_some(authors)
}

/// The time of the site's turn, or an earlier time that is still in the future.
///
/// [`merge_wait_ms`] reads every reachable member, which is too slow for each group at each of 1,000 sites. Reachable
/// members outside a group can only delay the turn, so they are left out until the turn would have come without them.
fn earliest_turn_ms(view: SiteView<'_>, group: &Group, collisions: u32) -> u64 {
    let reachable = view.network.reachable(view.me);
    let authors = BTreeSet::from_iter(group.authors.iter().map(|author| author.key()));
    let turn_ms = |reachable| group.grew_ms + merge_wait_ms(&view.me.key(), &authors, reachable, collisions);
    let reachable_authors = authors.intersection(reachable).copied().collect();
    let bound_ms = turn_ms(&reachable_authors);
    if bound_ms > view.now_ms {
        return bound_ms;
    }
    let exact_ms = turn_ms(reachable);
    debug_assert!(exact_ms >= bound_ms, "a further reachable member has brought a turn forward");
    exact_ms
}
