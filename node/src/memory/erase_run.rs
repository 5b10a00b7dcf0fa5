//! Erases one finished run on request.

use std::collections::BTreeSet;

use folklore_protocol::{Claim, RunDigest};
use folklore_store::run::digest_hex;

use super::{
    jobs::episodes::imported_conversation,
    run_finder::{RunFinder, is_id},
};
use crate::{
    api::{Answer, DropRunResponse, DroppedRun, ErrorCode},
    episodes::Episodes,
    runs::archive,
};

/// Finds a finished run by its name, its id or a prefix of its digest. An open run of that name hides it.
pub(super) fn find(finder: &RunFinder, text: &str) -> Answer<Option<RunDigest>> {
    let mut named = finder.banks.view.runs(&finder.store);
    named.retain(|run| run.name == text || run.id.to_string() == text);
    match &named[..] {
        [run] => Ok(run.ended.map(|ended| ended.digest)),
        [] if is_id(text) => match finder.by_id(text) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?.digest)),
        },
        _ => Ok(None),
    }
}

pub(super) fn erase(finder: &RunFinder, episodes: &Episodes, name: String, digest: RunDigest) -> Answer<DroppedRun> {
    let (store, found) = (&finder.store, finder.load(digest)?);
    let (source, mut lessons) = (Some(found.run.digest()), BTreeSet::new());
    store.for_each_record(&found.bank.id, |record| {
        if let Claim::Taught { lesson_id, evidence } = record.claim()
            && evidence.run_digest == source
        {
            lessons.insert(*lesson_id);
        }
    })?;
    let steps = u32::try_from(found.run.steps.len()).unwrap_or(u32::MAX);
    let runs = finder.banks.view.runs(store).into_iter().filter(|run| run.ended.is_some_and(|it| it.digest == digest));
    let imported = imported_conversation(&found.run, &digest_hex(&found.run.digest()));
    runs.map(|run| run.name).chain([imported]).try_for_each(|name| episodes.erase_conversation(&name))?;
    let mut left = archive::erase(store, &[digest])?;
    left.extend(finder.ingest.usage().erase_errors(&finder.banks.home, &found.run.task_key));
    Ok(DroppedRun {
        run: DropRunResponse { name, id: digest_hex(&digest), copy_of: String::new(), steps },
        lessons: lessons.iter().filter(|id| store.has_lesson(id)).map(ToString::to_string).collect(),
        left,
    })
}
