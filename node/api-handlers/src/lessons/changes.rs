//! A rule's history: what each change did to its words, and who made it.

use folklore_api::{
    self as api, ApiError, ApiResult, MAX_SOURCE_RUNS, OtherBanks, RuleChangeKind, SetAsideReason, Span, SpanOp,
    VersionStatus, WriterKind,
};
use folklore_banks::{Shards, SiteNames};
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Claim, Disclosure, Lesson, LessonId, Record};
use folklore_recall::{Audience, Eligibility, LessonAuthor, Library, RETIRED, is_retraction, restored_from};
use folklore_store::{catalogue::Catalogue, lesson_class::Classified, phrases};
use folklore_workspace::project;

use super::{
    Lessons,
    timeline::{Event, Timeline},
};

const DEFAULT_VERSIONS: usize = 20;
const MAX_VERSIONS: usize = 100;
const DEFAULT_RUNS: usize = 5;
/// The earlier versions that are read to find a text to compare with.
const MAX_COMPARED: usize = 200;

/// Finds up to so many runs behind a version, and the number of all.
pub type SupporterLookup<'a> = &'a mut dyn FnMut(&BankId, &LessonId, usize) -> ApiResult<(Vec<api::SourceRun>, usize)>;

impl Lessons {
    /// A caller that may not read runs has no `supporters`.
    pub fn history(
        &self,
        request: &api::RuleHistoryRequest,
        mut supporters: Option<SupporterLookup<'_>>,
    ) -> ApiResult<api::RuleHistory> {
        let limit = request.limit.unwrap_or(DEFAULT_VERSIONS);
        let runs = request.runs.unwrap_or(DEFAULT_RUNS);
        if !(1..=MAX_VERSIONS).contains(&limit) || runs > MAX_SOURCE_RUNS {
            return Err(ApiError::bad_request(format!(
                "limit is 1 to {MAX_VERSIONS}, and runs 0 to {MAX_SOURCE_RUNS}"
            )));
        }
        let id = self.resolve(&request.id)?;
        let bank = self.banks.of_lesson(&id, request.bank.as_deref())?;
        let shards = Shards::of(&self.banks.store, &bank.id);
        let timeline = Timeline::of_rule(&self.banks.catalogue, &shards, id)?;
        let reader = ChangeReader {
            catalogue: &self.banks.catalogue,
            library: self.ingest.library(),
            timeline: &timeline,
            names: &SiteNames::new(&self.banks, &bank),
            eligibility: &self
                .teacher
                .eligibility(Audience::new(Some(bank.id), OtherBanks::None))
                .in_any_environment()
                .with_all_routines(),
        };
        let events = timeline.events();
        let from = request.from.as_deref().map(|from| self.resolve(from)).transpose()?;
        let (page, rest) = page(&events, from, limit)?;
        let mut changes = Vec::new();
        for event in page {
            let found = match &mut supporters {
                Some(_) if event.is_removal() => Some((Vec::new(), 0)),
                Some(supporters) => Some(supporters(&event.record.bank(), &event.version.id, runs)?),
                None => None,
            };
            let (sources, total) = found.unzip();
            changes.push(api::SourcedChange {
                change: reader.change(event)?,
                sources,
                total_sources: total.unwrap_or(0),
            });
        }
        let newest = events.iter().find_map(|event| reader.readable(&event.version.id).transpose()).transpose()?;
        Ok(api::RuleHistory {
            rule: self.ingest.catalogue().rule_id(&timeline.shard_of(&id), &id).0.to_string(),
            project: newest.map(|lesson| redacted(&project::main_name(&lesson.tags))).unwrap_or_default(),
            changes,
            total: events.len(),
            next: rest.first().map(|event| event.version.id.to_string()),
        })
    }
}

/// The events of `limit` versions, and those after them. A later page begins with a teaching, which an id can name.
fn page<'a>(
    events: &'a [Event<'a>],
    from: Option<LessonId>,
    limit: usize,
) -> ApiResult<(&'a [Event<'a>], &'a [Event<'a>])> {
    let start = from.map_or(Some(0), |from| events.iter().rposition(|event| event.version.id == from));
    let events = &events[start.ok_or_else(|| ApiError::bad_request("`from` is no version of this lesson"))?..];
    let end = (0..events.len()).filter(|at| !events[*at].is_removal()).nth(limit);
    Ok(events.split_at(end.unwrap_or(events.len())))
}

/// Describes the events of one timeline.
#[derive(Clone, Copy)]
pub(super) struct ChangeReader<'a> {
    pub catalogue: &'a Catalogue,
    pub library: &'a Library,
    pub timeline: &'a Timeline<'a>,
    pub names: &'a SiteNames<'a>,
    pub eligibility: &'a Eligibility<'a>,
}

impl ChangeReader<'_> {
    pub fn change(&self, event: &Event<'_>) -> ApiResult<api::RuleChange> {
        let id = event.version.id;
        let lesson = self.readable(&id)?;
        let parents = if event.is_removal() { Vec::new() } else { self.timeline.parents(&id) };
        let restores = original(event.record);
        let mut change = api::RuleChange {
            id: id.to_string(),
            title: lesson.as_ref().map(|lesson| redacted(&lesson.title)).unwrap_or_default(),
            is_routine: lesson.as_ref().is_some_and(|lesson| lesson.class().is_routine()),
            kind: match parents.len() {
                _ if event.is_removal() => RuleChangeKind::Removed,
                _ if restores.is_some() => RuleChangeKind::Restored,
                0 => RuleChangeKind::Added,
                1 => RuleChangeKind::Rewritten,
                _ => RuleChangeKind::Merged,
            },
            writing: self.writing(event.record),
            replaces: parents.iter().map(ToString::to_string).collect(),
            restores: restores.map(|id| id.to_string()),
            reason: self.library.shown_reason(event.record),
            status: lesson.as_ref().map_or(VersionStatus::Past, |lesson| self.status(lesson)),
            unapproved: self.library.is_proposed(&event.record.bank(), &id),
            erased: lesson.is_none(),
            runs: event.version.runs,
            diff: Vec::new(),
            compared_with: None,
        };
        match lesson {
            Some(lesson) if event.is_removal() => change.diff = Span::between(&redacted(&lesson.content), ""),
            Some(lesson) => self.compare(&mut change, &lesson, &parents)?,
            None => {}
        }
        Ok(change)
    }

    /// Fills in how a version differs from the earlier ones.
    fn compare(&self, change: &mut api::RuleChange, lesson: &Lesson, parents: &[LessonId]) -> ApiResult<()> {
        let mut bases = Vec::new();
        for parent in parents {
            bases.extend(self.readable(parent)?);
        }
        for old in self.timeline.ancestors(&lesson.id()).iter().take(MAX_COMPARED) {
            if !bases.is_empty() {
                break;
            }
            bases.extend(self.readable(&old.id)?);
        }
        let diffs = bases.iter().map(|old| (old.id().to_string(), differences(old, lesson)));
        let shared =
            |diff: &[Span]| diff.iter().filter(|it| it.op == SpanOp::Same).map(|it| it.text.len()).sum::<usize>();
        let (base, diff) = diffs.max_by_key(|(_, diff)| shared(diff)).unzip();
        change.diff = diff.unwrap_or_else(|| Span::between("", &redacted(&lesson.content)));
        change.replaces.sort_by_key(|id| Some(id) != base.as_ref());
        change.compared_with = base;
        Ok(())
    }

    /// A lesson, unless it has a secret or its erasure was requested. The body outlasts that request for a moment.
    pub fn readable(&self, id: &LessonId) -> ApiResult<Option<Lesson>> {
        let assessment = self.catalogue.assess(&self.timeline.shard_of(id), id);
        if assessment.is_none_or(|it| it.disclosure == Disclosure::Erased) || self.catalogue.kept_back_by(id).is_some()
        {
            return Ok(None);
        }
        Ok(self.catalogue.lesson(id)?)
    }

    fn status(&self, lesson: &Lesson) -> VersionStatus {
        use SetAsideReason::{Held, Quarantined, Untrusted};
        match self.eligibility.obstacle(lesson, None) {
            None => VersionStatus::Current,
            Some((Held | Quarantined | Untrusted, _)) => VersionStatus::Waiting,
            Some(_) => VersionStatus::Past,
        }
    }

    pub fn writing(&self, record: &Record) -> api::Writing {
        let (writer, model) = match self.library.writer(record) {
            _ if original(record).is_some() => (WriterKind::Person, None),
            Some(LessonAuthor::Model(name)) => (WriterKind::Model, Some(redacted(name))),
            Some(writer) => (writer.kind(), None),
            None => (remover(record.claim()), None),
        };
        api::Writing { at: api::TimeMs(record.fields().at_ms), site: self.names.of(&record.author()), writer, model }
    }
}

/// The version that a person has gone back to with this record.
fn original(record: &Record) -> Option<LessonId> {
    let Claim::Taught { evidence, .. } = record.claim() else { return None };
    restored_from(evidence)
}

/// Compares the advice, and below it each other field that agents read and that has changed.
fn differences(old: &Lesson, new: &Lesson) -> Vec<Span> {
    let mut before = old.content.clone();
    let mut after = new.content.clone();
    // A title often repeats the advice's first words.
    let titles = if before == after { [old.title.clone(), new.title.clone()] } else { Default::default() };
    let conditions = if before == after {
        [old.applies_when.clone(), new.applies_when.clone()]
    } else {
        [phrases::condition(old), phrases::condition(new)]
    };
    let exceptions = [old.not_when.clone(), new.not_when.clone()];
    let descriptions = if new.class().is_routine() { [old.task.clone(), new.task.clone()] } else { Default::default() };
    for (label, [was, is]) in
        [("Title", titles), ("Description", descriptions), ("Applies when", conditions), ("Not when", exceptions)]
    {
        if was != is {
            before += &format!("\n{label}: {was}");
            after += &format!("\n{label}: {is}");
        }
    }
    Span::between(&redacted(&before), &redacted(&after))
}

/// A withdrawal has no evidence, but the automatic ones have fixed reasons.
fn remover(claim: &Claim) -> WriterKind {
    let Claim::Withdrawn { lesson_id, reason } = claim else { return WriterKind::Person };
    if reason == RETIRED {
        WriterKind::Model
    } else if is_retraction(reason) || *claim == Claim::ending(*lesson_id) {
        WriterKind::Folklore
    } else {
        WriterKind::Person
    }
}
