//! Finds the runs and conversations on this node that a lesson was learned from.

use std::cmp::Reverse;

use folklore_protocol::{Claim, LessonId, RunDigest};
use folklore_store::run::{Run, digest_hex};

use super::History;
use crate::{
    api::{self, Answer, RunSummary, TimeMs},
    banks::archive,
    conversations::Conversations,
    learning::episodes::State,
    memory::{
        briefings::main_tag,
        inbox::{live_runs, run_of, to_view},
        runs::to_summary,
    },
    privacy::sanitize::{brief, redacted},
};

impl History {
    pub fn sources(&self, conversations: &Conversations, id: &LessonId) -> Answer<api::LessonSources> {
        let live = live_runs(&self.banks, conversations)?;
        let mut episodes = self.episodes.all()?;
        episodes.retain(|it| it.state == State::Answered(*id));
        let mut runs = self.cited_runs(id)?;
        runs.extend(episodes.iter().filter_map(|episode| run_of(episode, &live)).cloned());
        // The rules cite a conversation as it was at that moment, which is not stored, but they count its session.
        let recorded = conversations.all(None)?.into_iter();
        let was_seen =
            |origin: &_| self.finder.ingest.library().sightings.was_seen_in(&main_tag(origin), id, &origin.session);
        runs.extend(recorded.filter(|(origin, _)| was_seen(origin)).map(|(_, run)| run));
        runs.sort_by_key(|run| (Reverse(run.touched), run.id.clone()));
        runs.dedup_by(|a, b| a.id == b.id);
        runs.truncate(api::RUN_PAGE);
        let episodes = episodes.iter().take(api::RUN_PAGE).map(|it| to_view(&self.episodes, it, &live)).collect();
        Ok(api::LessonSources { runs, episodes })
    }

    /// The finished runs that a lesson's evidence names.
    fn cited_runs(&self, id: &LessonId) -> Answer<Vec<RunSummary>> {
        let (recorded, mut runs) = (self.banks.view.runs(&self.banks.store), Vec::new());
        for bank in self.banks.all().iter().filter(|bank| self.banks.catalogue.standing(id, Some(&bank.id)).is_some()) {
            for record in self.banks.catalogue.claims_page(&bank.id, id, 0, api::MAX_CLAIMS_LIMIT)?.0 {
                let Claim::Taught { evidence, .. } = record.claim() else { continue };
                let Some(key) = evidence.run_digest.map(|it| archive::run_in_bank(&bank.id, &it)) else { continue };
                if self.banks.store.run_outcome(&key).is_some() && runs.len() < api::RUN_PAGE {
                    let (summary, _) = self.archived(key)?;
                    let info = recorded.iter().find(|run| run.ended.is_some_and(|ended| ended.digest == key));
                    let task = summary.task.clone();
                    runs.push(info.map_or(summary, |info| RunSummary { task, ..to_summary(info.clone()) }));
                }
            }
        }
        Ok(runs)
    }

    /// A finished run by its storage key. An imported one has no other id, and no times.
    pub(super) fn archived(&self, key: RunDigest) -> Answer<(RunSummary, Run)> {
        let found = self.finder.load(key)?;
        let summary = RunSummary {
            name: redacted(&found.run.source),
            lease: 0,
            task: brief(&redacted(&found.run.task)),
            task_key: redacted(&found.run.task_key),
            bank: found.bank.id.to_string(),
            shared: !found.run.is_private(),
            agent: redacted(&found.run.agent),
            steps: u32::try_from(found.run.steps.len()).unwrap_or(u32::MAX),
            state: String::new(),
            uncertain: 0,
            began: TimeMs(0),
            touched: TimeMs(0),
            outcome: Some(found.run.outcome.status.into()),
            branch: None,
            id: digest_hex(&key),
            copy_of: None,
        };
        Ok((summary, found.run))
    }
}
