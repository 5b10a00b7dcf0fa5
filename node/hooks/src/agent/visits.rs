//! Separates the steps that a conversation takes outside the checkout in which it began.
//!
//! They are recorded as a conversation of their own, so that no lesson of the first project is drawn from them.

use std::path::{Path, PathBuf};

use folklore_events::{EventKind, Visit};
use folklore_workspace::{Project, native};
use serde::{Deserialize, Serialize};

use super::report::Report;

/// The visits whose ends are reported. Others end when they have been idle.
const MAX_VISITS: usize = 4;

/// The project that an event is recorded under.
#[derive(Clone)]
pub(crate) struct EventProject {
    pub project: Project,
    pub visit: Option<Visit>,
}

/// Where a conversation has worked.
#[derive(Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Itinerary {
    /// The root of the checkout in which the conversation began.
    began_in: Option<PathBuf>,
    visited: Vec<Visited>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Visited {
    root: PathBuf,
    moved: bool,
    is_in_this_turn: bool,
}

impl Itinerary {
    /// Gives each report its place. The end of a turn or session is repeated for each place that waits for it.
    ///
    /// `current` is the project of `folder`, the client's working directory.
    pub fn assign(&mut self, reports: Vec<Report>, current: &Project, folder: &Path) -> Vec<(Report, EventProject)> {
        let mut here = EventProject { project: current.clone(), visit: None };
        let Some(first) = self.first_checkout(current) else {
            return reports.into_iter().map(|report| (report, here.clone())).collect();
        };
        let visit = |project, moved| EventProject { project, visit: Some(Visit { from: first.names(), moved }) };
        if current.root != first.root
            && let Some(other) = first.other_entered(folder)
        {
            here = visit(other, true);
        }
        let mut placed = Vec::new();
        for mut report in reports {
            // Once the assistant has worked elsewhere, its words may be about either project.
            if here.visit.is_some() || !self.visited.is_empty() {
                report.said.clear();
            }
            if matches!(report.kind, EventKind::TurnEnd | EventKind::SessionEnd) {
                let mut places: Vec<_> =
                    self.end(&report.kind).iter().map(|it| visit(Project::of(&it.root), it.moved)).collect();
                if here.visit.is_some() {
                    places.retain(|place| place.visit != here.visit || place.project.root != here.project.root);
                    places.push(EventProject { project: first.clone(), visit: None });
                }
                for place in places {
                    placed.push((Report::new(report.kind.clone(), report.subagent.clone()), place));
                }
                placed.push((report, here.clone()));
                continue;
            }
            let working_in = if here.visit.is_some() { &here.project } else { &first };
            let place = match reached(working_in, folder, &report) {
                // After a move, a step in the first project has parts of both.
                Some(other) if other.tags() == first.tags() => visit(here.project.clone(), false),
                Some(other) => visit(other, false),
                None => here.clone(),
            };
            self.note(&place);
            placed.push((report, place));
        }
        placed
    }

    fn first_checkout(&mut self, current: &Project) -> Option<Project> {
        let earlier = self.began_in.as_deref().filter(|root| *root != current.root).map(Project::of);
        let first = earlier.into_iter().chain([current.clone()]).find(Project::is_checkout)?;
        // The state is stored as JSON, which cannot hold a path that is not UTF-8.
        self.began_in = first.root.to_str().map(PathBuf::from);
        Some(first)
    }

    fn note(&mut self, EventProject { project, visit }: &EventProject) {
        let (Some(Visit { moved, .. }), Some(root)) = (visit, project.root.to_str()) else { return };
        let latest = Visited { root: root.into(), moved: *moved, is_in_this_turn: true };
        self.visited.retain(|it| it.root != latest.root || it.moved != latest.moved);
        self.visited.push(latest);
        self.visited.drain(..self.visited.len().saturating_sub(MAX_VISITS));
    }

    /// The visits that the end of a turn or session concerns.
    fn end(&mut self, kind: &EventKind) -> Vec<Visited> {
        let due =
            self.visited.iter().filter(|it| it.is_in_this_turn || *kind == EventKind::SessionEnd).cloned().collect();
        for visited in &mut self.visited {
            visited.is_in_this_turn = false;
        }
        due
    }
}

/// The project other than `own` that a step works in.
fn reached(own: &Project, folder: &Path, report: &Report) -> Option<Project> {
    let EventKind::Tool { action, observation } = &report.kind else { return None };
    // A refused call has no action, and is quoted in its observation.
    let action = if action.is_empty() { observation } else { action };
    match report.directory.as_deref().map(|directory| folder.join(native(directory))) {
        Some(directory) => own.other_entered(&directory).or_else(|| own.other_in(&directory, action)),
        None => own.other_in(folder, action),
    }
}
