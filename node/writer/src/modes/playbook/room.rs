//! Keeps what a place holds within a limit.

use folklore_scope::Place;

use super::places;
use crate::{
    reflection::{Checked, KnownLesson, Note, Operation, Reflection},
    visits::Visits,
};

pub(super) struct Room<'a> {
    pub limit: usize,
    /// What the place holds after some operations.
    pub size_after: &'a dyn Fn(&[Operation]) -> usize,
}

impl Room<'_> {
    /// Refuses the last additions until the place is within its limit, or at least no larger than before. `problem`
    /// words the objection to a size.
    pub fn enforce(&self, checked: &mut Checked, problem: impl FnOnce(usize) -> String) {
        let size = (self.size_after)(&checked.operations);
        if size <= self.limit {
            return;
        }
        checked.problems.push(problem(size));
        checked.loses_statement = true;
        self.refuse_excess(checked);
    }

    /// Like [`Self::enforce`], for an answer that has its objection already.
    pub fn refuse_excess(&self, checked: &mut Checked) {
        let size_after = self.size_after;
        let before = size_after(&[]);
        while size_after(&checked.operations) > self.limit.max(before) {
            let operations = &checked.operations;
            let grows = |at: &usize| size_after(&operations[..=*at]) > size_after(&operations[..*at]);
            let Some(position) = (0..operations.len()).rfind(grows) else { break };
            checked.refuse(position);
        }
    }
}

/// The playbook's lessons at a place after some operations: the existing ones that stay, and the new ones.
///
/// A merge counts only the lessons that fit its prompt. It cannot add a lesson, and a later call merges the others.
pub(super) fn lessons_at<'a>(
    place: &Place,
    shown: &'a Reflection,
    operations: &'a [Operation],
) -> (Vec<&'a KnownLesson>, Vec<&'a Note>) {
    let mut kept = Vec::from_iter(shown.known.iter().filter(|it| it.track.is_some() && it.place.is_like(place)));
    if shown.input.source.is_merge() {
        kept.retain(|it| it.is_shown);
    }
    let mut written: Vec<&Note> = Vec::new();
    for operation in operations.iter().filter(|it| matches!(it, Operation::Write(_) | Operation::Retire(_))) {
        kept.retain(|it| !operation.subjects().contains(&it.id));
        if let Operation::Write(note) = operation
            && note.place.as_ref().is_some_and(|own| own.is_like(place))
        {
            written.push(note);
        }
    }
    (kept, written)
}

/// The characters of a place's text after some operations. A person's notes on a tool or a host take none of the
/// writer's room, because an imported file may be of any length.
pub(super) fn text_size(place: &Place, shown: &Reflection, operations: &[Operation]) -> usize {
    let (kept, written) = lessons_at(place, shown, operations);
    let takes_room = |it: &&KnownLesson| {
        it.routine.is_none() && !it.is_check && (it.place == Place::Agent || it.correction.is_none())
    };
    let kept = kept.into_iter().filter(takes_room).map(|it| &it.content);
    let written = written.into_iter().filter(|it| !it.is_routine() && !it.is_check).map(|it| &it.text);
    kept.chain(written).map(|text| text.chars().count()).sum()
}

/// The characters of the checks after some operations.
pub(super) fn checks_size(shown: &Reflection, operations: &[Operation]) -> usize {
    let (kept, written) = lessons_at(&Place::Agent, shown, operations);
    let kept = kept.into_iter().filter(|it| it.is_check).map(|it| &it.content);
    let written = written.into_iter().filter(|it| it.is_check).map(|it| &it.text);
    kept.chain(written).map(|text| text.chars().count()).sum()
}

/// Such as ` for host tides.example`, in an objection. Empty for the agent.
pub(super) fn whose(place: &Place, shown: &Reflection) -> String {
    match place {
        Place::Agent => String::new(),
        _ => format!(" for {}", places::label(place, &Visits::of(&shown.input))),
    }
}
