//! Keeps a lesson's history in one line while some of its versions are held.

use folklore_api::ApiResult;
use folklore_fixes::tags::PROPOSES_PREFIX;
use folklore_protocol::{BankId, LessonDraft, LessonId, MAX_TAGS};
use folklore_recall::{Fallbacks, Recipients, proposal_tag};

use super::{Replaced, Teacher};

impl Teacher {
    pub fn fallbacks(&self) -> Fallbacks<'_> {
        Fallbacks::new(self.0.ingest.library(), &self.0.approvals)
    }

    /// The held versions that a rewrite of `named` makes obsolete, although its author has not named them.
    /// A held merge stays while another of its parts is in use, because that part would go with it.
    pub fn outdated_held_versions(&self, bank: &BankId, named: &[LessonId]) -> Vec<Replaced> {
        let ingest = &self.0.ingest;
        let Some(first) = named.first() else { return Vec::new() };
        let bank = ingest.shard_of(bank, first);
        let mut held = self.fallbacks().held_versions(&bank);
        let mut replaced = named.to_vec();
        replaced.extend(held.extract_if(.., |it| named.contains(&it.id)).flat_map(|it| it.earlier));
        held.retain(|it| {
            it.earlier.iter().any(|old| replaced.contains(old))
                && it.earlier.iter().all(|old| replaced.contains(old) || !ingest.catalogue().teaches(&bank, old))
                && !ingest.library().is_pinned(&bank, &it.id, Recipients::ThisNode)
        });
        held.iter().map(|it| Replaced { id: it.id, bank }).collect()
    }

    /// A proposal gets no claims, so its tags must name the `further` lessons that it replaces, as far as they fit.
    pub(super) fn propose_further(&self, fields: &mut LessonDraft, further: &[Replaced]) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        if !fields.tags.iter().any(|tag| tag.starts_with(PROPOSES_PREFIX)) {
            return Ok(());
        }
        for old in further.iter().filter(|old| ingest.library().has_fallbacks(&old.bank)) {
            // A writer that repeats a held text must arrive at the same lesson.
            let is_repeated = ingest.catalogue().lesson(&old.id)?.is_some_and(|it| it.content == fields.content);
            if !is_repeated && fields.tags.len() < MAX_TAGS {
                fields.tags.push(proposal_tag(&old.id));
            }
        }
        Ok(())
    }
}
