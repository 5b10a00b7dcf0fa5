//! From a failure and a reference solution: the kind of mistake, without the values that were right this time.

use super::reference::{Reference, pitfall};
use super::trace::{Call, Origin, Trace, ids, is_field_name, is_id};
use super::{MAX_LISTED, distinct, listed, procedure, restrictions};
use crate::learn::draft::Advice;
use crate::learn::verdict::Difference;
use folklore_protocol::LessonKind;

/// A pitfall for each kind of mistake in the run.
pub(super) fn advice(trace: &Trace<'_>, reference: &Reference<'_>) -> Vec<Advice> {
    let rules = [unexpected_change, wrong_argument, skipped_records, skipped_entries];
    rules.iter().filter_map(|rule| rule(trace, reference)).collect()
}

/// The failed attempt's mistake, with the way in which the successful attempt avoided it.
pub(super) fn contrast(ok: &Trace<'_>, failed: &Trace<'_>) -> Option<Advice> {
    let reference = Reference::of_success(ok, failed.run);
    let mut advice = skipped_lookup(ok, failed, &reference)
        .or_else(|| advice(failed, &reference).into_iter().next())
        .or_else(|| restrictions::rejected(failed, Some(&reference)).into_iter().next())?;
    advice.kind = LessonKind::Contrast;
    let write = ok.writes().find(|call| advice.evidence.contains(&call.citation));
    if let Some((line, lookups)) = write.and_then(|call| procedure::preparation(ok, call)) {
        advice.lines.push(line);
        advice.evidence.extend(lookups.iter().map(|call| call.citation.clone()));
    } else if let Some(declined) = restrictions::declined(ok) {
        advice.lines.extend(declined.lines);
        advice.evidence.extend(declined.evidence);
    }
    Some(advice)
}

/// The run used a tool that the reference does not use at all.
fn unexpected_change(trace: &Trace<'_>, reference: &Reference<'_>) -> Option<Advice> {
    let mut unexpected = reference.comparison.unexpected.iter().filter_map(|&step| trace.call_at(step));
    let call = unexpected.find(|call| reference.calls_of(call.tool).next().is_none())?;
    let tool = call.tool;
    let unused = |other: &&Call<'_>| trace.writes().all(|made| made.tool != other.tool);
    let instead: Vec<_> = reference.missing().filter(unused).collect();
    if instead.len() == 1 || instead.iter().any(|other| other.shares_id(call)) {
        let others = listed(instead.iter().map(|call| call.tool), " then ");
        let title = format!("Before `{tool}`, check whether the request needs {others} instead");
        let line = format!("{title}. `{tool}` succeeds even when it is the wrong operation for the request.");
        return Some(pitfall(title, line, &[&[call], instead.as_slice()].concat()));
    }
    if !instead.is_empty() {
        return None;
    }
    let record = trace.record_of(call)?;
    // One run does not show which field ruled the change out, so the advice gives no values.
    let fields = listed(record.categories().map(|(name, _)| name), ", ");
    if fields.is_empty() {
        return None;
    }
    let title = format!("Before `{tool}`, check that the change is allowed: the tool does not");
    let line = format!(
        "Before `{tool}`, check the result of `{}` (such as {fields}) against the policy and the user's conditions, and \
         make no change unless both are met. The tool also accepts changes that must not be made.",
        record.tool
    );
    Some(pitfall(title, line, &[call, record]))
}

/// The run used the right tool with an incomplete list or the wrong one of several candidates.
fn wrong_argument(trace: &Trace<'_>, reference: &Reference<'_>) -> Option<Advice> {
    reference.comparison.changed.iter().take(MAX_LISTED).find_map(|(step, index, differences)| {
        let call = trace.call_at(*step)?;
        let expected = reference.calls.get(*index)?.as_ref()?;
        // On the wrong record every other argument differs too, so only the record's id counts.
        let record = trace.record_of(call);
        let id = differences.iter().find(|d| record.is_some_and(|record| record.arguments.contains_key(&d.argument)));
        let differences = id.map_or(differences.as_slice(), std::slice::from_ref);
        let (title, line) = differences.iter().take(MAX_LISTED).find_map(|difference| {
            incomplete_list(call, difference).or_else(|| wrong_candidate(trace, call, difference))
        })?;
        Some(pitfall(title, line, &[call, expected]))
    })
}

fn incomplete_list(call: &Call<'_>, difference: &Difference) -> Option<(String, String)> {
    let (made, wanted) = (difference.made.as_ref()?.as_array()?, difference.wanted.as_ref()?.as_array()?);
    (made.len() < wanted.len() && made.iter().all(|item| wanted.contains(item))).then(|| {
        let title =
            format!("When calling `{}`, pass the complete `{}` list in one call", call.tool, difference.argument);
        let line = format!("{title}. Collect every entry first: the tool accepts a partial list without an error.");
        (title, line)
    })
}

fn wrong_candidate(trace: &Trace<'_>, call: &Call<'_>, difference: &Difference) -> Option<(String, String)> {
    let tool = call.tool;
    let name = &difference.argument;
    let (made, wanted) = (ids(name, difference.made.as_ref()?), ids(name, difference.wanted.as_ref()?));
    let right = trace.origin(wanted.iter().find(|id| !made.contains(id))?, usize::MAX)?;
    let wrong = trace.origin(made.iter().find(|id| !wanted.contains(id))?, usize::MAX);
    let fields = wrong.map(|wrong| differing_fields(&right, &wrong)).unwrap_or_default();
    let by = if fields.is_empty() { String::new() } else { format!(" Candidates differ in {fields}.") };
    let title = format!("When choosing `{name}` for `{tool}`, compare all candidates from `{}`", right.call.tool);
    let line = format!(
        "When choosing `{name}` for `{tool}`, check every candidate from {} against all of the user's conditions, and \
         ask if several fit.{by} The tool accepts a wrong choice without an error.",
        right.describe()
    );
    Some((title, line))
}

fn differing_fields(right: &Origin<'_>, wrong: &Origin<'_>) -> String {
    let differs = |name: &str, value| wrong.entry.and_then(|entry| entry.get(name)).is_some_and(|other| other != value);
    let fields = right.entry.into_iter().flatten().filter(|(name, value)| is_field_name(name) && !is_id(name, value));
    listed(fields.filter(|(name, value)| differs(name, *value)).map(|(name, _)| name), ", ")
}

/// The request covered several records and the run changed only some.
fn skipped_records(trace: &Trace<'_>, reference: &Reference<'_>) -> Option<Advice> {
    reference.missing().take(MAX_LISTED).find_map(|due| {
        let call = trace.writes().find(|call| call.tool == due.tool)?;
        let record = trace.record_of(call).filter(|record| !record.shares_id(due))?;
        let id = record.arguments.keys().find_map(|name| due.arguments.get(name))?;
        let title = format!("When a request covers several records, call `{}` for each", call.tool);
        let list = trace.origin(id, usize::MAX)?.describe();
        let line =
            format!("{title}. List them with {list} and check every one with `{}` before finishing.", record.tool);
        Some(pitfall(title, line, &[call, due]))
    })
}

/// A record needed one call for each of several entries and the run made fewer.
fn skipped_entries(trace: &Trace<'_>, reference: &Reference<'_>) -> Option<Advice> {
    reference.missing().take(MAX_LISTED).find_map(|due| {
        let call = trace.writes().find(|call| call.tool == due.tool)?;
        let record = trace.record_of(call).filter(|record| record.shares_id(due))?;
        let (name, id) =
            due.arguments.iter().find(|(name, id)| is_id(name, id) && call.arguments.get(*name) != Some(id))?;
        let list = trace.origin(id, call.step).filter(|origin| origin.call.step == record.step)?.describe();
        let advice = format!("call `{}` once for each that the request covers", call.tool);
        let title = format!("When a record has more than one `{name}`, {advice}");
        let line = format!("When {list} lists several entries, {advice}. One call for all is accepted but wrong.");
        Some(pitfall(title, line, &[call, due]))
    })
}

/// The change that the failed attempt got wrong depended on a lookup that it never made.
fn skipped_lookup(ok: &Trace<'_>, failed: &Trace<'_>, reference: &Reference<'_>) -> Option<Advice> {
    // An attempt whose every call was rejected was stuck before it could skip anything.
    if !failed.calls.is_empty() && failed.calls.iter().all(|call| !call.succeeded) {
        return None;
    }
    let changed = reference.comparison.changed.iter().filter_map(|(_, at, _)| reference.calls.get(*at)?.as_ref());
    changed.chain(reference.missing()).take(MAX_LISTED).find_map(|call| {
        let (_, lookups) = procedure::preparation(ok, call)?;
        let tools = lookups.iter().map(|lookup| lookup.tool);
        let skipped = distinct(tools.filter(|tool| failed.calls.iter().all(|made| made.tool != *tool)));
        skipped.first()?;
        let title = format!("When a request may need `{}`, do not skip {}", call.tool, listed(skipped, ", "));
        let line = format!("{title}. An attempt that did so failed.");
        Some(pitfall(title, line, &[call]))
    })
}
