//! Tells the statistics how conversations have ended, and how much text their model requests have carried.

use std::collections::HashSet;

use folklore_protocol::Outcome;

use super::Conversations;
use crate::{
    api::Answer,
    conversations::{
        event::{Event, Kind, Reply},
        session::Session,
    },
    privacy::run_policy::RunKind,
    stats::ended_runs::{EndedKind, EndedRun},
    workspace::project,
};

impl Conversations {
    pub(super) fn index_ended(&self, id: &str, session: &Session) {
        let run = EndedRun {
            kind: EndedKind::Conversation,
            id: id.to_owned(),
            at_ms: session.touched_ms,
            bank: self.bank_of(&session.origin),
            project: project::main_name(&session.projects()),
            outcome: session.outcome.unwrap_or(Outcome::Unknown),
            digest: None,
            given_examples: Vec::new(),
        };
        self.ingest.usage().ended.note(&self.run_key(session), run);
    }

    /// Indexes the ended conversations whose ids are not `known`.
    pub(crate) fn backfill_index(&self, known: &HashSet<&str>) -> Answer<()> {
        for (id, has_ended) in self.journals.states()? {
            if has_ended && !known.contains(id.as_str()) {
                self.journals.with(&id, |journal| {
                    if journal.exists() {
                        self.index_ended(&id, journal.session());
                    }
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    /// Counts the model request that follows a hook's event. A gateway sees its requests, and reports them itself.
    pub(super) fn count_request(&self, event: &Event, reply: &Reply) {
        if event.origin.kind() == RunKind::Gateway || event.kind == Kind::TurnEnd {
            return;
        }
        let usage = self.ingest.usage();
        let context = format!("{} {}", event.origin.run_id(), event.subagent.as_deref().unwrap_or_default());
        let bytes = usage.contexts.with(&context, |size| {
            if event.kind == Kind::Compacted {
                size.clear();
            }
            size.add(&event.id, reply.context.as_ref().map_or(0, String::len));
            size.bytes()
        });
        // An event with `missing` repeats one that was counted.
        if bytes > 0 && event.missing.is_empty() {
            usage.sent_to_model(self.bank_of(&event.origin), bytes);
        }
    }
}
