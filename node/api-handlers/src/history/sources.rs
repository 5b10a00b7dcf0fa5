//! Finds the runs and conversations on this node that a lesson was learned from, and the lessons of each.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashSet},
};

use folklore_api::{self as api, ApiResult, RunSummary, TimeMs};
use folklore_banks::archive;
use folklore_event_handlers::Conversations;
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_formats::brief;
use folklore_ingest::{Relation, SourceId};
use folklore_privacy::redacted;
use folklore_protocol::{Claim, LessonId, RunDigest};
use folklore_recall::kind_of_work::work_tags;
use folklore_run_log::EpisodeState;
use folklore_scope::environment::environment_of;
use folklore_store::{
    run::{Run, digest_hex},
    storage::runs::log::RunInfo,
};

use super::History;
use crate::{
    briefings::main_tag,
    inbox::{live_runs, run_of, to_view},
    runs::to_summary,
};

/// The lessons that came of a run.
pub(super) struct RunLessons {
    pub taught: BTreeSet<LessonId>,
    /// The rules that the writer wrote with the run in its prompt, and that do not rest on it.
    pub read_for: BTreeSet<LessonId>,
}

impl History {
    pub fn sources(&self, conversations: &Conversations, id: &LessonId) -> ApiResult<api::LessonSources> {
        let mut episodes = self.episodes.all()?;
        episodes.retain(|it| it.state == EpisodeState::Answered(*id));
        let versions = self.with_originals(id)?;
        let mut sources = Vec::new();
        for version in &versions {
            sources.extend(self.source_ids(version)?);
        }
        let is_named = |conversation: &str| {
            let source = SourceId::conversation(conversation);
            sources.iter().any(|ids| ids.contains(&source)) || episodes.iter().any(|it| it.conversation == conversation)
        };
        let live = live_runs(&self.banks, conversations, is_named)?;
        let mut runs = self.origins(sources, &live)?;
        runs.extend(episodes.iter().filter_map(|episode| run_of(episode, &live)).cloned());
        runs.extend(self.seen_in(conversations, id)?);
        runs.sort_by_key(|run| (Reverse(run.touched), run.id.clone()));
        runs.dedup_by(|a, b| a.id == b.id);
        runs.truncate(api::RUN_PAGE);
        let episodes = episodes.iter().take(api::RUN_PAGE).map(|it| to_view(&self.teacher, it, &live)).collect();
        let mut only_read = Vec::new();
        for bank in self.banks.all() {
            for version in &versions {
                only_read.extend(self.finder.ingest.sources().only_read(&bank.id, version)?);
            }
        }
        let only_read = self.origins(only_read, &live)?.into_iter().map(|run| run.id);
        let only_read = only_read.filter(|id| runs.iter().any(|run| run.id == *id)).collect();
        Ok(api::LessonSources { runs, only_read, episodes })
    }

    /// The runs that a lesson rests on. If this node has none of those, the others that its writer has read.
    pub fn teaching_runs(&self, conversations: &Conversations, id: &LessonId) -> ApiResult<Vec<RunSummary>> {
        let api::LessonSources { mut runs, only_read, .. } = self.sources(conversations, id)?;
        if runs.iter().any(|run| !only_read.contains(&run.id)) {
            runs.retain(|run| !only_read.contains(&run.id));
        }
        Ok(runs)
    }

    /// A lesson, and the versions that it restores, whose runs are its own.
    fn with_originals(&self, id: &LessonId) -> ApiResult<Vec<LessonId>> {
        let mut versions = vec![*id];
        for bank in self.banks.all() {
            let mut version = *id;
            while let Some(original) = self.finder.ingest.library().original_of(&bank.id, &version)?
                && !versions.contains(&original)
            {
                versions.push(original);
                version = original;
            }
        }
        Ok(versions)
    }

    /// The rules cite a conversation as it was at that moment, which is not stored, but they count its session.
    fn seen_in(&self, conversations: &Conversations, id: &LessonId) -> ApiResult<Vec<RunSummary>> {
        let sightings = &self.finder.ingest.library().sightings;
        // The ended conversations of a project in which the lesson was never seen need not be read.
        let ended = self.finder.ingest.usage().ended.newest_first();
        let mut projects: HashSet<&str> = ended.iter().map(|run| run.project.as_str()).collect();
        projects.retain(|project| sightings.was_seen(&format!("{PROJECT_PREFIX}{project}"), id));
        let unrelated = ended.iter().filter(|run| !projects.contains(run.project.as_str()));
        let unrelated: HashSet<&str> = unrelated.map(|run| run.id.as_str()).collect();
        let mut found = conversations.listing.list(None, |conversation, _| !unrelated.contains(conversation))?;
        found.retain(|(origin, _)| sightings.was_seen_in(&main_tag(origin), id, &origin.session));
        Ok(found.into_iter().map(|(_, run)| run).collect())
    }

    /// The runs that a lesson's evidence names, and the runs and conversations that a reflection wrote it from.
    fn source_ids(&self, id: &LessonId) -> ApiResult<Vec<Vec<SourceId>>> {
        let mut sources = Vec::new();
        for bank in self.banks.all().iter().filter(|bank| self.banks.catalogue.standing(id, Some(&bank.id)).is_some()) {
            sources.extend(self.finder.ingest.sources().writers(&bank.id, id));
            for record in self.banks.catalogue.claims_page(&bank.id, id, 0, api::MAX_CLAIMS_LIMIT)?.0 {
                let Claim::Taught { evidence, .. } = record.claim() else { continue };
                let Some(run) = evidence.run_digest else { continue };
                let source = SourceId::Run(archive::run_in_bank(&bank.id, &run));
                if sources.iter().all(|ids| !ids.contains(&source)) {
                    sources.push(vec![source]);
                }
            }
        }
        Ok(sources)
    }

    /// Those of `sources` that are still stored. Each has all the ids of one run.
    fn origins(&self, sources: Vec<Vec<SourceId>>, live: &[RunSummary]) -> ApiResult<Vec<RunSummary>> {
        let recorded = self.banks.view.runs(&self.banks.store);
        let mut runs = Vec::new();
        for ids in sources {
            // A conversation that has expired may still be stored as a run.
            let found = ids.iter().find_map(|source| self.find_source(source, live, &recorded).transpose());
            runs.extend(found.transpose()?);
            if runs.len() >= api::RUN_PAGE {
                break;
            }
        }
        Ok(runs)
    }

    /// `None` if the source is gone, or is in a bank that the caller cannot see.
    fn find_source(
        &self,
        source: &SourceId,
        live: &[RunSummary],
        recorded: &[RunInfo],
    ) -> ApiResult<Option<RunSummary>> {
        let SourceId::Run(key) = *source else {
            return Ok(live.iter().find(|run| SourceId::conversation(&run.id) == *source).cloned());
        };
        let Some(row) = self.banks.store.run(&key)? else { return Ok(None) };
        if self.banks.of_task(&row.task_key).is_err() {
            return Ok(None);
        }
        let (summary, _) = self.archived(key)?;
        let Some(info) = recorded.iter().find(|run| run.ended.is_some_and(|ended| ended.digest == key)) else {
            return Ok(Some(summary));
        };
        Ok(Some(RunSummary { task: summary.task, ..to_summary(info.clone()) }))
    }

    /// Tells those of [`Self::lesson_ids`] that a run has taught from those for which it was only read.
    pub(super) fn lessons_of(
        &self,
        summary: &RunSummary,
        finished: Option<(RunDigest, &Run)>,
    ) -> ApiResult<RunLessons> {
        let read_for = self.finder.ingest.sources().read_for(&source_of(summary, finished))?;
        let (read_for, taught) = self.lesson_ids(summary, finished)?.into_iter().partition(|id| read_for.contains(id));
        Ok(RunLessons { taught, read_for })
    }

    /// The lessons that may have words of a run or conversation. `finished` has a run's storage key.
    pub(super) fn lesson_ids(
        &self,
        summary: &RunSummary,
        finished: Option<(RunDigest, &Run)>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        let ingest = &self.finder.ingest;
        let banks = self.banks.all();
        let mut lessons = BTreeSet::new();
        for linked in ingest.sources().lessons_of(&source_of(summary, finished)) {
            if linked.relation == Relation::Wrote && banks.iter().any(|bank| bank.id == linked.bank) {
                lessons.insert(linked.lesson);
            }
        }
        if let Some((key, run)) = finished {
            let digest = run.digest();
            if let Some(bank) = banks.iter().find(|bank| archive::run_in_bank(&bank.id, &digest) == key) {
                lessons.extend(ingest.provenance(bank.id).lessons_of_stored(&digest)?);
            }
        }
        for name in [&summary.id, &summary.name] {
            for episode in self.episodes.of_conversation(name)? {
                if let EpisodeState::Answered(id) = episode.state
                    && banks.iter().any(|bank| bank.id == episode.bank)
                {
                    lessons.insert(id);
                }
            }
        }
        lessons.retain(|id| self.banks.store.has_lesson(id));
        Ok(lessons)
    }

    /// The start of a run's task.
    pub(super) fn title(&self, run: &Run) -> String {
        brief(&redacted(&self.finder.ingest.library().task_in(&run.task, &run.tags)))
    }

    /// A finished run by its storage key. An imported one has no other id, and no times.
    pub(super) fn archived(&self, key: RunDigest) -> ApiResult<(RunSummary, Run)> {
        let found = self.finder.load(key)?;
        let summary = RunSummary {
            name: redacted(&found.run.source),
            lease: 0,
            task: self.title(&found.run),
            task_key: redacted(&found.run.task_key),
            bank: found.bank.id.to_string(),
            shared: self.finder.ingest.library().shared_imports(&found.bank.id).allow(&found.run),
            agent: redacted(&found.run.agent),
            agent_tag: work_tags(&found.run.tags).next().cloned(),
            agent_name: None,
            environment: environment_of(&found.run.tags).map(String::from),
            steps: u32::try_from(found.run.steps.len()).unwrap_or(u32::MAX),
            state: String::new(),
            uncertain: 0,
            began: TimeMs(0),
            touched: TimeMs(0),
            outcome: Some(found.run.outcome.status.into()),
            branch: None,
            id: digest_hex(&key),
            copy_of: None,
            control: false,
        };
        Ok((summary, found.run))
    }
}

fn source_of(summary: &RunSummary, finished: Option<(RunDigest, &Run)>) -> SourceId {
    finished.map_or_else(|| SourceId::conversation(&summary.id), |(key, _)| SourceId::Run(key))
}
