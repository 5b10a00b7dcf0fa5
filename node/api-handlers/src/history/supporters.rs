//! Finds the runs and corrections that this node has behind each version of a rule.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, btree_map::Entry},
};

use folklore_api::{ApiResult, EXPECTED_ANSWER, SourceRun};
use folklore_banks::archive;
use folklore_event_handlers::Conversations;
use folklore_ingest::{Relation, SourceId};
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Claim, LessonId, Outcome, RunDigest};
use folklore_store::run::{digest_hex, shorten};

use super::{History, detail::answer_of, recent::unless_erased};

const MAX_TEXT_BYTES: usize = 2_000;

/// Where a run is stored: in a conversation's file, as a finished run, or both.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    conversation: Option<String>,
    digest: Option<RunDigest>,
}

/// Reads the runs for one request. A run that supports several versions is read once.
pub struct Supporters<'a> {
    history: &'a History,
    conversations: &'a Conversations,
    journals: BTreeMap<SourceId, Location>,
    ended_ms: BTreeMap<RunDigest, u64>,
    read: BTreeMap<Location, Option<SourceRun>>,
}

impl History {
    /// Only for a caller that may read conversations.
    pub fn supporters<'a>(&'a self, conversations: &'a Conversations) -> ApiResult<Supporters<'a>> {
        let ended = self.finder.ingest.usage().ended.newest_first();
        let digests = BTreeMap::from_iter(ended.iter().rev().filter_map(|row| Some((&row.id, row.digest?))));
        let ended_ms = ended.iter().filter_map(|row| Some((row.digest?, row.at_ms))).collect();
        let mut journals = BTreeMap::new();
        for id in conversations.listing.states()?.into_keys() {
            let digest = digests.get(&id).copied();
            journals.insert(SourceId::conversation(&id), Location { conversation: Some(id), digest });
        }
        Ok(Supporters { history: self, conversations, journals, ended_ms, read: BTreeMap::new() })
    }
}

impl Supporters<'_> {
    /// Up to `limit` runs that support a lesson, and the number of all.
    pub fn of(&mut self, bank: &BankId, id: &LessonId, limit: usize) -> ApiResult<(Vec<SourceRun>, usize)> {
        let sources = self.sources(bank, id)?.into_iter();
        let mut locations = Vec::from_iter(sources.filter_map(|(relation, ids)| Some((relation, self.locate(&ids)?))));
        locations.sort_by_cached_key(|(relation, location)| {
            let outcome = location.digest.and_then(|digest| self.history.banks.store.run_outcome(&digest));
            let ended_ms = location.digest.and_then(|digest| self.ended_ms.get(&digest).copied());
            (*relation == Relation::Confirmed, outcome == Some(Outcome::Success), Reverse(ended_ms), location.clone())
        });
        locations.dedup();
        let mut runs = Vec::new();
        for (_, location) in locations.iter().take(limit) {
            let run = match self.read.entry(location.clone()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(read(self.history, self.conversations, location)?),
            };
            runs.extend(run.clone());
        }
        Ok((runs, locations.len()))
    }

    fn sources(&self, bank: &BankId, id: &LessonId) -> ApiResult<Vec<(Relation, Vec<SourceId>)>> {
        let ingest = &self.history.finder.ingest;
        let mut sources = ingest.sources().supporters(bank, id);
        for record in ingest.catalogue().claims(bank, id)? {
            let Claim::Taught { evidence, .. } = record.claim() else { continue };
            let cited = evidence.run_digest.map(|run| SourceId::Run(archive::run_in_bank(bank, &run)));
            if let Some(cited) = cited.filter(|cited| sources.iter().all(|(_, ids)| !ids.contains(cited))) {
                sources.push((Relation::Wrote, vec![cited]));
            }
        }
        Ok(sources)
    }

    /// `None` if the run has expired or was erased.
    fn locate(&self, ids: &[SourceId]) -> Option<Location> {
        ids.iter().find_map(|source| match source {
            SourceId::Conversation(_) => self.journals.get(source).cloned(),
            SourceId::Run(digest) => {
                self.history.banks.store.run_outcome(digest)?;
                Some(Location { conversation: None, digest: Some(*digest) })
            }
        })
    }
}

fn read(history: &History, conversations: &Conversations, location: &Location) -> ApiResult<Option<SourceRun>> {
    let kept = &history.lesson_writer.intake.corrections;
    let mut found = None;
    if let Some(id) = &location.conversation
        && let Some((summary, shown)) = conversations.listing.get(id, history.banks.view.bank)?
    {
        found = Some(SourceRun {
            id: summary.id,
            task: summary.task,
            outcome: summary.outcome.unwrap_or(Outcome::Unknown),
            answer: shown.answer,
            expected: None,
            corrections: kept.of_conversation(id)?,
            reason: None,
        });
    }
    if let Some(digest) = location.digest
        && let Some(stored) = unless_erased(history.finder.load(digest))?
    {
        let mut run = SourceRun {
            id: digest_hex(&digest),
            task: history.title(&stored.run),
            outcome: stored.run.outcome.status.into(),
            answer: answer_of(&stored.run),
            expected: history.finder.ingest.examples().of_run(&digest).expected,
            corrections: kept.of_run(stored.bank.id, &stored.run)?,
            reason: stored.run.outcome.reason.clone(),
        };
        if let Some(conversation) = found {
            run.id = conversation.id;
            run.answer = conversation.answer.or(run.answer);
            run.corrections = [conversation.corrections, run.corrections].concat();
        }
        found = Some(run);
    }
    let Some(mut run) = found else { return Ok(None) };
    if let Some(expected) = &run.expected {
        // The writer got the right answer as a further correction.
        let restated = format!("{EXPECTED_ANSWER}{}", expected.trim());
        let others = run.corrections.iter().map(|text| text.trim().trim_end_matches(&restated).to_owned());
        run.corrections = others.filter(|text| !text.is_empty()).collect();
    }
    let single = [&mut run.answer, &mut run.expected, &mut run.reason].into_iter().flatten();
    for text in single.chain(&mut run.corrections) {
        *text = shorten(&redacted(text.trim()), MAX_TEXT_BYTES);
    }
    Ok(Some(run))
}
