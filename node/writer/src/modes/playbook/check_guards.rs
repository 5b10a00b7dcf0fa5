//! Keeps the playbook's checks, which feedback has taught, within their room and from losing a line.

use folklore_ingest::lines;
use folklore_run_log::Inquiry;

use super::{
    MAX_CHECK_CHARS,
    room::{self, Room},
};
use crate::{
    input::JobInput,
    reflection::{Change, Checked, KnownLesson, Note, Operation, Reflection},
};

/// A model counts characters badly, so the checks are refused only well above the size that it is told.
const REFUSED_CHECK_CHARS: usize = MAX_CHECK_CHARS + MAX_CHECK_CHARS / 4;
pub(super) const KEEP_CHECK: &str = "only feedback can take anything out of a check: keep all of its lines";

/// Whether a job may drop a check or some of its lines. One that only saves turns may not.
pub(super) fn may_cut_checks(input: &JobInput) -> bool {
    input.has_feedback() || matches!(input.source.inquiry, Some(Inquiry::Merge { .. } | Inquiry::Revision { .. }))
}

/// Whether a note is a check. The next version of a part keeps that part's kind, and so its room.
pub(super) fn is_check(note: &Note, change: &Change<'_>, input: &JobInput) -> Result<bool, String> {
    let checks = Vec::from_iter(change.old.iter().filter(|old| old.is_check));
    let has_other_part = change.old.iter().any(|old| old.track.is_some() && !old.is_check);
    if checks.is_empty() {
        return Ok(change.value["kind"] == "check" && input.has_feedback() && !has_other_part);
    }
    if has_other_part {
        return Err("merge a check only with other checks".into());
    }
    let old_lines: usize = checks.iter().map(|old| old.content.lines().count()).sum();
    if note.text.lines().count() < old_lines && !may_cut_checks(input) {
        return Err(KEEP_CHECK.into());
    }
    Ok(true)
}

/// Leaves the checks as they are if a merge's answer has lost one of their lines.
pub(super) fn refuse_lossy_merge(reflection: &Reflection, checked: &mut Checked) {
    if loses_check_lines(&reflection.known, &checked.operations) {
        checked.problems.push(KEEP_CHECK.into());
        refuse_all(checked, |operation| !changed_checks(&reflection.known, operation).is_empty());
    }
}

/// Whether a merge's answer has lost a line of a check. It may reword lines, and join those that two checks share, so
/// only their number can tell.
fn loses_check_lines(known: &[KnownLesson], operations: &[Operation]) -> bool {
    let mut written_lines = 0;
    let mut most_replaced_lines = 0;
    let mut has_gain = false;
    let mut retires_check = false;
    for operation in operations {
        let Some(old_lines) = changed_checks(known, operation).iter().map(|it| it.content.lines().count()).max() else {
            continue;
        };
        if let Operation::Write(note) = operation {
            let new_lines = note.text.lines().count();
            written_lines += new_lines;
            most_replaced_lines = most_replaced_lines.max(old_lines);
            has_gain |= new_lines > old_lines;
        } else {
            retires_check = true;
        }
    }
    written_lines < most_replaced_lines || (retires_check && !has_gain)
}

pub(super) fn fit_checks(reflection: &Reflection, checked: &mut Checked) {
    if !checked.operations.iter().any(|it| matches!(it, Operation::Write(note) if note.is_check)) {
        return;
    }
    let size_after = |operations: &[Operation]| room::checks_size(reflection, operations);
    let room = Room { limit: REFUSED_CHECK_CHARS, size_after: &size_after };
    let count = checked.operations.len();
    room.enforce(checked, |size| {
        format!(
            "the checks would have {size} characters: join those with one cause, and shorten all to {MAX_CHECK_CHARS}"
        )
    });
    if checked.operations.len() < count {
        // A line that one operation takes out may have moved into a refused one.
        refuse_all(checked, |operation| cuts_check(&reflection.known, operation));
        room.refuse_excess(checked);
    }
}

/// The existing checks that an operation replaces or retires.
fn changed_checks<'k>(known: &'k [KnownLesson], operation: &Operation) -> Vec<&'k KnownLesson> {
    if !matches!(operation, Operation::Write(_) | Operation::Retire(_)) {
        return Vec::new();
    }
    known.iter().filter(|it| it.is_check && operation.subjects().contains(&it.id)).collect()
}

/// Whether an operation drops or rewords a line of an existing check.
fn cuts_check(known: &[KnownLesson], operation: &Operation) -> bool {
    let written = if let Operation::Write(note) = operation { note.text.as_str() } else { "" };
    let is_dropped = |line: &str| !written.lines().any(|other| lines::is_same(line, other));
    changed_checks(known, operation).iter().any(|old| old.content.lines().any(is_dropped))
}

fn refuse_all(checked: &mut Checked, is_faulty: impl Fn(&Operation) -> bool) {
    while let Some(position) = checked.operations.iter().position(&is_faulty) {
        checked.refuse(position);
    }
}
