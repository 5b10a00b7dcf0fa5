//! Pages of lessons and of their claims, and lookup by id prefix.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, LessonId, Record, RecordId};

use super::{FindError, Listed, QueryOptions, index::Index, rescan::matching_rule, state::Inner};
use crate::{search::index::dense::SlotSet, storage::error::ReadError};

pub(super) fn list(
    index: &Index,
    options: &QueryOptions,
    offset: usize,
    limit: usize,
) -> Result<(Vec<Listed>, usize), ReadError> {
    let (inner, reads) = (index.read(), index.store.watch_reads());
    let only = inner.only(options);
    let mut listed = SlotSet::default();
    inner
        .banks()
        .filter(|(number, _)| only.is_none_or(|only| only.contains(number)))
        .for_each(|(_, bank)| listed.add(&bank.listed));
    let matching = inner.filtered(&listed, &QueryOptions { exclude: Vec::new(), ..options.clone() }, &BTreeSet::new());
    let slots = inner.entries.ascending(LessonId([0; 32]), |slot| matching.contains(*slot));
    let page = slots.take(matching.len()).skip(offset).take(limit);
    let page = page.filter_map(|slot| load(index, &inner, slot, only)).collect();
    reads.check().map(|()| (page, matching.len()))
}

pub(super) fn newest(index: &Index, options: &QueryOptions, offset: usize, limit: usize) -> (Vec<Listed>, usize) {
    let inner = index.read();
    let eligible = inner.eligible(options, &BTreeSet::new());
    let slots = (0..inner.entries.len() as u32).rev().filter(|slot| eligible.contains(*slot));
    let page = slots.skip(offset).take(limit).filter_map(|slot| load(index, &inner, slot, inner.only(options)));
    (page.collect(), eligible.len())
}

/// Reads a lesson with its best view, unless it is quarantined or unreadable.
fn load(index: &Index, inner: &Inner, slot: u32, only: Option<&[u16]>) -> Option<Listed> {
    let entry = inner.entries.get(slot as usize).filter(|_| matching_rule(index, inner, slot).is_none())?;
    let (state, standing) = inner.best_view(&index.store, &entry, only)?;
    Some(Listed { lesson: index.read_lesson(&entry.id)?, state, standing })
}

pub(super) fn claims_page(
    index: &Index,
    bank: &BankId,
    id: &LessonId,
    offset: usize,
    limit: usize,
) -> Result<(Vec<Record>, usize), ReadError> {
    let (page, cached, total) = {
        let inner = index.read();
        let claims = inner.number(bank).map(|number| inner.claims_of(number, id)).unwrap_or_default();
        let page: Vec<RecordId> = claims.iter().skip(offset).take(limit).map(|(.., id)| *id).collect();
        let cached = inner.cache.get(bank, id).into_iter().flat_map(|entry| &entry.records);
        let cached: Vec<_> = cached.filter(|it| claims.iter().all(|(.., stored)| *stored != it.id())).collect();
        let rest = cached.iter().skip(offset.saturating_sub(claims.len())).take(limit - page.len());
        (page, rest.map(|record| Record::clone(record)).collect::<Vec<_>>(), claims.len() + cached.len())
    };
    let read: Result<Vec<Record>, ReadError> =
        page.iter().filter_map(|id| index.store.record(id).transpose()).chain(cached.into_iter().map(Ok)).collect();
    Ok((read?, total))
}

pub(super) fn find(index: &Index, prefix: &str) -> Result<LessonId, FindError> {
    let mut cached: Vec<_> = index.read().cache.ids().filter(|id| id.to_string().starts_with(prefix)).collect();
    match find_stored(index, prefix) {
        Ok(id) => cached.push(id),
        Err(FindError::None(_)) if !cached.is_empty() => {}
        error => return error,
    }
    cached.sort_unstable();
    cached.dedup();
    if let [id] = cached[..] { Ok(id) } else { Err(FindError::Several(prefix.into(), cached.len())) }
}

fn find_stored(index: &Index, prefix: &str) -> Result<LessonId, FindError> {
    if let Ok(id) = prefix.parse::<LessonId>() {
        return if index.read().is_known(&id) { Ok(id) } else { Err(FindError::None(prefix.into())) };
    }
    // Padding with zero bits gives the lowest id with this prefix.
    let zeros = LessonId([0; 32]).to_string();
    let lowest = format!("{prefix}{}", zeros.get(prefix.len()..).unwrap_or_default());
    let lowest = lowest.parse().map_err(|_| FindError::None(prefix.into()))?;
    let inner = index.read();
    let ids = inner.entries.ascending(lowest, |_| true).filter_map(|slot| inner.entries.id(slot));
    let has_prefix = |id: &LessonId| id.to_string().starts_with(prefix);
    let mut matching: Vec<LessonId> = ids.take_while(has_prefix).collect();
    if matching.is_empty() {
        // Lessons whose body is withheld or erased.
        let claimed = inner.banks().flat_map(|(_, bank)| bank.claims.lessons_from(lowest).take_while(has_prefix));
        matching.extend(claimed.collect::<BTreeSet<_>>());
    }
    match matching[..] {
        [] => Err(FindError::None(prefix.into())),
        [id] => Ok(id),
        _ => Err(FindError::Several(prefix.into(), matching.len())),
    }
}
