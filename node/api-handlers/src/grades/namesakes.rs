//! Lists this node's runs of one name, and says whether it has erased one.

use std::collections::BTreeSet;

use folklore_api::{ApiResult, TimeMs};
use folklore_banks::{MAX_NAMESAKES, Namesake, Namesakes, RunQuery};
use folklore_event_handlers::NamedConversation;
use folklore_events::NameHash;
use folklore_sharing::{ErasureLog, run_name_hash};
use folklore_store::run::digest_hex;

use super::Grades;
use crate::run_names::{self, Asker, is_meant};

/// A run that has the name.
struct Named {
    id: String,
    began_ms: u64,
    kind: NamedKind,
}

enum NamedKind {
    Conversation(Box<NamedConversation>),
    /// `None` while it is open.
    Recorded {
        ended_ms: Option<u64>,
    },
}

impl Named {
    /// Whether a later run may have the name too. An id may be known before its run is recorded.
    fn is_reusable(&self, name: &NameHash) -> bool {
        match &self.kind {
            NamedKind::Conversation(conversation) => conversation.was_called(name),
            NamedKind::Recorded { .. } => true,
        }
    }
}

impl Grades {
    /// The runs that match `query` in the environment of this view, and began at least `min_age_ms` ago. Blocks.
    pub(super) fn namesakes(&self, query: &RunQuery, asker: Asker, min_age_ms: u64) -> ApiResult<Namesakes> {
        let now_ms = self.memory.ingest().now_ms();
        let mut named = self.all_named(query, asker)?;
        let count = named.len();
        named.retain(|run| now_ms.saturating_sub(run.began_ms) >= min_age_ms || !run.is_reusable(&query.name));
        named.sort_by_key(|run| std::cmp::Reverse(run.began_ms));
        let mut list = Namesakes {
            unlisted: u32::try_from(named.len().saturating_sub(MAX_NAMESAKES)).unwrap_or(u32::MAX),
            has_later: named.len() < count,
            ..Namesakes::default()
        };
        for Named { id, began_ms, kind } in named.into_iter().take(MAX_NAMESAKES) {
            let (touched_ms, opening) = match kind {
                NamedKind::Conversation(conversation) => match self.conversations.part_of(&conversation)? {
                    Some(part) => (part.touched_ms, Some(part.opening_mark)),
                    None => (self.conversations.touched_ms(&conversation)?, None),
                },
                NamedKind::Recorded { ended_ms } => (ended_ms.unwrap_or(now_ms), None),
            };
            let age_ms = now_ms.saturating_sub(began_ms);
            list.runs.push(Namesake { id, age_ms, idle_ms: now_ms.saturating_sub(touched_ms), opening });
        }
        // Only a grade that has waited can be for a run that was erased meanwhile.
        if min_age_ms > 0 {
            list.erased_age_ms = self.erased_age_ms(&query.name)?;
        }
        Ok(list)
    }

    /// A session with its branches is one run, and so is a conversation with its continuation.
    fn all_named(&self, query: &RunQuery, asker: Asker) -> ApiResult<Vec<Named>> {
        let banks = self.memory.banks();
        let mut sessions = BTreeSet::new();
        let found = self.conversations.all_named(query, |origin, bank| {
            is_meant(origin, query) && self.may_reach(origin, asker) && banks.view.shows(&banks.store, bank)
        })?;
        let mut conversations = Vec::from_iter(found.filter(|it| sessions.insert(it.session().to_owned())));

        // A member's query for a project selects no recorded run, although their projects do not matter.
        let for_recorded = query.for_recorded_runs(banks.view.environment);
        let mut named = Vec::new();
        let mut digests = BTreeSet::new();
        for run in run_names::recorded(banks, &for_recorded, asker) {
            digests.extend(run.ended.map(|ended| ended.digest));
            if let Some(at) = conversations.iter().position(|it| run_names::continues(&run, &it.id())) {
                if run_names::resolve(banks, &self.conversations, query, asker, |_| true)?.has_stale_continuation {
                    continue;
                }
                conversations.remove(at);
            }
            if self.is_gradable(&run, asker)? {
                let kind = NamedKind::Recorded { ended_ms: run.ended.map(|ended| ended.at_ms) };
                named.push(Named { id: run.id.to_string(), began_ms: run.began_ms, kind });
            }
        }
        for (digest, ended_ms) in self.all_finished(&for_recorded, asker)? {
            // The digest of a graded conversation leads both to it and to its stored copy.
            let is_copy = digest == query.name.0 && !conversations.is_empty();
            if digests.insert(digest) && !is_copy {
                let kind = NamedKind::Recorded { ended_ms: Some(ended_ms) };
                named.push(Named { id: digest_hex(&digest), began_ms: ended_ms, kind });
            }
        }
        for conversation in conversations {
            let id = conversation.id();
            let began_ms = conversation.began_ms;
            named.push(Named { id, began_ms, kind: NamedKind::Conversation(conversation.into()) });
        }
        Ok(named)
    }

    /// The time since this node has last erased a run of the name, in a bank and the environment of this view.
    fn erased_age_ms(&self, name: &NameHash) -> ApiResult<Option<u64>> {
        let banks = self.memory.banks();
        let hashes = Vec::from_iter(banks.all().iter().map(|it| run_name_hash(&it.id, banks.view.environment, name)));
        let erased = ErasureLog::of(banks.home.dir()).latest_of_names(&hashes)?;
        Ok(erased.map(|time| TimeMs::now().0.saturating_sub(time.0)))
    }
}
