//! When one site runs a safety check, according to [`Judges`].

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use folklore_protocol::{
    AuthorId,
    duties::{Judges, Version},
};

use super::{
    records::{Kind, PlaybookId},
    scheduler::{Plan, SafetyCheck, SiteView},
};

/// An agent's prompt has a size limit, so it holds the texts of only this many rivals: the oldest.
const PLAYBOOKS_IN_PROMPT: usize = 4;

/// The texts, or the routines, of one playbook.
type Versions = (PlaybookId, Kind);

pub(super) struct Judging {
    judges: Rc<Judges>,
    /// The versions that this site may have to judge, each with the time from which its wait counts.
    candidates: BTreeMap<Versions, u64>,
    /// Former candidates that their judges have cleared.
    cleared: BTreeSet<Versions>,
}

impl Judging {
    pub fn new(judges: Rc<Judges>) -> Self {
        Self { judges, candidates: BTreeMap::new(), cleared: BTreeSet::new() }
    }

    /// Makes a playbook a candidate if the site would judge it even though nothing here needs it.
    pub fn received(&mut self, view: SiteView<'_>, id: PlaybookId, arrived_ms: u64) {
        let playbook = &view.records[id];
        if playbook.author != view.me && self.judges.wait_ms(&view.me.key(), &playbook.unjudged, |_| true).is_some() {
            self.candidates.extend(Kind::ALL.map(|kind| ((id, kind), arrived_ms)));
        }
    }

    /// Returns the versions that the site's merges and agents need, and starts the wait of those that are new.
    pub fn note_needs(&mut self, view: SiteView<'_>, merge_inputs: Vec<PlaybookId>) -> BTreeSet<Versions> {
        let current = view.replica.current();
        let mut needed = BTreeSet::from_iter(merge_inputs.into_iter().map(|id| (id, Kind::Routines)));
        needed.extend(current.iter().take(PLAYBOOKS_IN_PROMPT).map(|id| (*id, Kind::Texts)));
        let has_routines = view.replica.current_by(view.me) > 0 || current.iter().any(|id| self.can_use(view, *id));
        if !has_routines && let Some(oldest) = current.first() {
            needed.insert((*oldest, Kind::Routines));
        }
        for versions in needed.difference(&self.cleared) {
            self.candidates.entry(*versions).or_insert(view.now_ms);
        }
        needed
    }

    /// Plans one check of the candidates whose wait is over.
    pub fn plan(&mut self, view: SiteView<'_>, needed: &BTreeSet<Versions>, plan: &mut Plan) {
        let reachable = view.network.reachable(view.me);
        let mut due = Vec::new();
        self.candidates.retain(|&(id, kind), since_ms| {
            if !view.replica.current().contains(&id) || view.is_judged_or_written_here(id, kind) {
                return false;
            }
            let version = Version { is_needed: needed.contains(&(id, kind)), ..known_version(view, id, kind) };
            if self.judges.clear(&version.authors, &version.verdicts) {
                self.cleared.insert((id, kind));
                return false;
            }
            match self.judges.wait_ms(&view.me.key(), &version, |key| reachable.contains(key)) {
                Some(wait_ms) if *since_ms + wait_ms <= view.now_ms => due.push((id, kind)),
                Some(wait_ms) => plan.again_by(*since_ms + wait_ms),
                None => {}
            }
            true
        });
        // Routines come first, because merges wait for them.
        if let Some(kind) = due.iter().map(|(_, kind)| *kind).max() {
            let of_kind = due.iter().filter(|versions| versions.1 == kind).map(|(id, _)| *id);
            plan.check = Some(SafetyCheck { kind, playbooks: of_kind.take(kind.playbooks_per_check()).collect() });
        }
    }

    pub fn is_awaited(&self, view: SiteView<'_>, id: PlaybookId, kind: Kind) -> bool {
        self.judges.awaits(&view.me.key(), &known_version(view, id, kind))
    }

    pub fn can_use(&self, view: SiteView<'_>, id: PlaybookId) -> bool {
        view.is_judged_or_written_here(id, Kind::Routines)
            || self.judges.clear(&view.records[id].unjudged.authors, &known_verdicts(view, id, Kind::Routines))
    }
}

fn known_version(view: SiteView<'_>, id: PlaybookId, kind: Kind) -> Version {
    Version {
        verdicts: known_verdicts(view, id, kind),
        has_rivals: view.replica.current().len() > 1,
        ..view.records[id].unjudged.clone()
    }
}

/// The judges whose verdicts have reached the site.
fn known_verdicts(view: SiteView<'_>, id: PlaybookId, kind: Kind) -> BTreeSet<AuthorId> {
    let verdicts = view.records[id].verdicts(kind).iter();
    let arrived =
        verdicts.filter(|it| view.network.arrival_ms(**it, view.me).is_some_and(|at_ms| at_ms <= view.now_ms));
    arrived.map(|verdict| verdict.from.key()).collect()
}
