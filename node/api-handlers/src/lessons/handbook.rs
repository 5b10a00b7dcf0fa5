//! A project's handbook: the lessons that its agents can get from one bank, their changes, and its pass rate.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashSet},
};

use folklore_api::{self as api, ApiResult, MAX_TRAIL_SITES, OtherBanks, SetAsideReason, TimeMs};
use folklore_banks::{Shards, SiteNames};
use folklore_event_handlers::Conversations;
use folklore_fixes::tags::Tags;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Lesson, LessonId, results::PassRate};
use folklore_recall::{Audience, Parties, Recipients};
use folklore_scope::{PLACED_TAG, TEAM_TAG, environment};
use folklore_store::{
    catalogue::QueryOptions,
    lesson_class::{Classified, LessonMark},
    phrases,
};
use folklore_workspace::project;

use super::{
    Lessons,
    changes::ChangeReader,
    playbooks::PlaybookReader,
    timeline::{Event, Timeline},
};

const MAX_RULES: usize = 500;
const CHANGES_PER_PAGE: usize = 25;
const MAX_MARKS: usize = 200;
/// No index lists a bank's projects or its lessons without one, so this many of its newest lessons are read.
const MAX_SURVEYED: usize = 2_000;
/// A project's past versions that are looked up. Those of a current lesson are found in any case.
const MAX_PAST_VERSIONS: usize = 20_000;

/// Lessons of one bank, oldest first.
#[derive(Default)]
struct Contents {
    current: Vec<LessonId>,
    past: Vec<LessonId>,
}

impl Lessons {
    pub fn handbooks(&self, request: &api::HandbooksRequest) -> ApiResult<api::HandbookList> {
        let main = self.banks.resolve(request.bank.as_deref())?.id;
        let mut list = api::HandbookList { fleet: self.mailboxes.is_fleet(&main), ..Default::default() };
        let mut listed = BTreeSet::new();
        for bank in self.banks.preferred(request.bank.as_deref())? {
            let shards = Shards::of(&self.banks.store, &bank.id);
            let is_wanted = bank.id == main || !(bank.is_public() || self.banks.catalogue.has_left(&bank.id));
            if !is_wanted || !listed.insert(shards.whole_id()) {
                continue;
            }
            let eligibility = self
                .teacher
                .eligibility(Audience::new(Some(bank.id), OtherBanks::None))
                .in_any_environment()
                .with_all_routines();
            let grades = self.ingest.usage().ended.totals_in(shards.ids(), TimeMs(self.ingest.now_ms()));
            let names = self.past_rules(&shards)?.into_keys().chain(grades.keys().cloned());
            let mut rules: BTreeMap<String, usize> = names.map(|name| (name, 0)).collect();
            let (lessons, is_partial) = self.survey(&shards);
            list.partial |= is_partial;
            for lesson in lessons {
                let mut names = Vec::from_iter(lesson.tags.project_names());
                if names.is_empty() {
                    names.push("");
                }
                for name in names {
                    *rules.entry(name.to_owned()).or_default() +=
                        usize::from(eligibility.obstacle(&lesson, None).is_none());
                }
            }
            for (name, rules) in rules {
                let counts = grades.get(&name).copied().unwrap_or_default();
                let (shared_name, environment) = environment::split(&name);
                list.projects.push(api::HandbookSummary {
                    name: redacted(&name),
                    shared_name: redacted(shared_name),
                    environment: environment.map(String::from),
                    bank: bank.id.to_string(),
                    rules,
                    counts,
                });
            }
        }
        Ok(list)
    }

    /// `may_approve` shows the playbooks' lines that wait in `review`.
    pub fn handbook(
        &self,
        conversations: &Conversations,
        request: &api::HandbookRequest,
        may_approve: bool,
    ) -> ApiResult<api::Handbook> {
        let catalogue = &*self.banks.catalogue;
        let bank = self.banks.resolve(request.bank.as_deref())?;
        let shards = Shards::of(&self.banks.store, &bank.id);
        let projects = if request.project.is_empty() { Vec::new() } else { project::tags(&request.project, &[]) };
        let audience = Audience { projects: projects.clone(), ..Audience::new(Some(bank.id), OtherBanks::None) };
        let eligibility = &self.teacher.eligibility(audience).with_all_routines();
        let tags = eligibility.projects();

        let (surveyed, is_partial) = self.survey(&shards);
        let is_general = |lesson: &&Lesson| !lesson.tags.has_project() || lesson.tags.has(TEAM_TAG);
        let mut general = Vec::from_iter(surveyed.iter().rev().filter(is_general).map(Lesson::id));
        let mut own = if tags.is_empty() {
            Contents { current: general.clone(), past: self.past_rules(&shards)?.remove("").unwrap_or_default() }
        } else {
            self.contents(&shards, tags)
        };
        general.retain(|id| !own.current.contains(id));

        let names = &SiteNames::new(&self.banks, &bank);
        let seeds = [newest(&own.past, MAX_PAST_VERSIONS), newest(&own.current, MAX_SURVEYED)].concat();
        let timeline = &self.timelines.get(&self.banks.store, catalogue, &shards, seeds)?;
        let reader = ChangeReader { catalogue, library: self.ingest.library(), timeline, names, eligibility };
        let conflicts = self.banks.within(Some(bank.id)).iter().flat_map(|it| self.review.in_conflict(it)).collect();

        let playbook_reader = PlaybookReader {
            lessons: self,
            conversations,
            bank: bank.id,
            shards: &shards,
            project: &request.project,
            tags: &projects,
            waiting: if may_approve { self.waiting_lines(&shards)? } else { Vec::new() },
        };
        // The parts of tools and hosts are listed by place, so that any number of them leaves room for the others.
        let placed = catalogue.tagged_ids(&[PLACED_TAG]);
        let places = playbook_reader.places(&placed)?;
        let placed = HashSet::<LessonId>::from_iter(placed);
        own.current.retain(|id| !placed.contains(id));
        general.retain(|id| !placed.contains(id));

        let mut rules = self.rules(reader, newest(&own.current, MAX_RULES), &conflicts)?;
        let listed = newest(&general, MAX_RULES.saturating_sub(own.current.len()));
        let of_general = &Timeline::of_lessons(catalogue, &shards, listed.to_vec())?;
        for rule in self.rules(ChangeReader { timeline: of_general, ..reader }, listed, &conflicts)? {
            rules.push(api::HandbookRule { general: true, ..rule });
        }
        rules.sort_by_cached_key(|it| {
            (it.left_out.is_some(), it.general, !it.pinned, Reverse(it.runs), it.title.clone())
        });

        let mut place = None;
        if let Some(id) = &request.place {
            place = playbook_reader.parts_of(&places, id)?;
            let parts = places.own_parts(id);
            let timeline = &Timeline::of_lessons(catalogue, &shards, parts.clone())?;
            rules.extend(self.rules(ChangeReader { timeline, ..reader }, &parts, &conflicts)?);
        }

        let is_project = |name: &str| name == request.project || tags.iter().any(|tag| project::name_in(tag) == name);
        let grades = self.ingest.usage().ended.trend_of(shards.ids(), is_project, TimeMs(self.ingest.now_ms()));
        let events = timeline.events();
        let page = events.iter().skip(request.offset).take(CHANGES_PER_PAGE);
        Ok(api::Handbook {
            project: project::main_name(tags),
            environment: playbook_reader.environment().map(String::from),
            bank: bank.id.to_string(),
            fleet: self.mailboxes.is_fleet(&bank.id),
            total_rules: rules.len() + (own.current.len() + general.len()).saturating_sub(MAX_RULES),
            rules,
            playbooks: playbook_reader.playbooks(newest(&own.current, MAX_RULES))?,
            places: playbook_reader.summaries(&places),
            place,
            marks: marks(&self.times_in_force(&shards, &events)?, &grades),
            grades,
            changes: page.map(|event| reader.change(event)).collect::<ApiResult<_>>()?,
            total_changes: events.len(),
            partial: is_partial || places.is_partial || own.past.len() > MAX_PAST_VERSIONS,
        })
    }

    /// When each change took effect. For one that needed approval, that is when it got it.
    pub(super) fn times_in_force(&self, shards: &Shards, events: &[Event<'_>]) -> ApiResult<Vec<u64>> {
        let library = self.ingest.library();
        let mut times_ms = Vec::new();
        for shard in shards.ids().iter().filter_map(|shard| library.bank_info(shard)) {
            let decisions = library.decisions(&shard)?;
            let freeze = library.freeze(&shard.id)?;
            for Event { version, record, .. } in events.iter().filter(|event| event.record.bank() == shard.id) {
                if freeze.as_ref().is_some_and(|freeze| freeze.is_proposed(&version.id)) {
                    continue;
                }
                let approvals = decisions.changes.approval.approvals_of(&version.id).into_iter().flatten();
                let approved_ms =
                    approvals.filter_map(|id| Some(self.banks.store.record(id).ok()??.fields().at_ms)).min();
                times_ms.push(record.fields().at_ms.max(approved_ms.unwrap_or(0)));
            }
        }
        Ok(times_ms)
    }

    /// A bank's newest current lessons, and whether it may have others.
    fn survey(&self, shards: &Shards) -> (Vec<Lesson>, bool) {
        let catalogue = &self.banks.catalogue;
        let (listed, total) = catalogue.newest(
            &QueryOptions { bank: Some(shards.whole_id()), ..QueryOptions::default() },
            0,
            MAX_SURVEYED,
        );
        let is_partial = total > MAX_SURVEYED || shards.ids().iter().any(|shard| catalogue.query_only(shard).is_some());
        (listed.into_iter().map(|it| it.lesson).collect(), is_partial)
    }

    /// The lessons with any of `tags`.
    fn contents(&self, shards: &Shards, tags: &[String]) -> Contents {
        let catalogue = &self.banks.catalogue;
        let mut contents = Contents::default();
        let mut seen = HashSet::new();
        for tag in tags {
            let past = shards.ids().iter().flat_map(|shard| catalogue.withdrawn_tagged_ids(shard, &[tag]));
            contents.past.extend(past.filter(|id| seen.insert(*id)));
            let others = catalogue.tagged_ids(&[tag]).into_iter().filter(|id| seen.insert(*id));
            contents.current.extend(others.filter(|id| catalogue.teaches(&shards.holding(catalogue, id), id)));
        }
        contents
    }

    /// The replaced and removed rules by their project's name. One rule is read for each project.
    fn past_rules(&self, shards: &Shards) -> ApiResult<BTreeMap<String, Vec<LessonId>>> {
        let catalogue = &self.banks.catalogue;
        let mut by_project: BTreeMap<String, Vec<LessonId>> = BTreeMap::new();
        let mut seen = HashSet::new();
        for shard in shards.ids() {
            for id in catalogue.withdrawn_tagged_ids(shard, &[LessonMark::Rule.tag()]) {
                if !seen.contains(&id)
                    && let Some(rule) = catalogue.lesson(&id)?
                {
                    let project = rule.tags.projects().next();
                    let ids = project.map_or_else(
                        || vec![id],
                        |tag| catalogue.withdrawn_tagged_ids(shard, &[tag, LessonMark::Rule.tag()]),
                    );
                    seen.extend(ids.iter().copied());
                    by_project.entry(project::main_name(&rule.tags)).or_default().extend(ids);
                }
            }
        }
        Ok(by_project)
    }

    fn rules(
        &self,
        reader: ChangeReader<'_>,
        ids: &[LessonId],
        conflicts: &Parties,
    ) -> ApiResult<Vec<api::HandbookRule>> {
        let mut rules = Vec::new();
        for id in ids {
            let Some((lesson, version)) = reader.readable(id)?.zip(reader.timeline.version(id)) else { continue };
            let bank = version.teaching.bank();
            let mut versions = reader.timeline.ancestors(id);
            versions.push(version);
            let authors = BTreeSet::from_iter(versions.iter().map(|it| it.teaching.author()));
            let mut users = self.sites(&bank, id)?;
            users.retain(|site| site.counts && site.results.uses() > 0);
            let rates = users.iter().map(|site| site.results.all.total());
            let routine = self.ingest.library().routine_record(&bank, &lesson);
            let suspension = routine.as_ref().filter(|it| it.state == api::RoutineState::Suspended);
            let obstacle = reader.eligibility.obstacle(&lesson, None).map(|(reason, detail)| left_out(reason, &detail));
            rules.push(api::HandbookRule {
                id: id.to_string(),
                title: redacted(&lesson.title),
                text: redacted(&lesson.content),
                description: routine.is_some().then(|| redacted(&lesson.task)),
                applies_when: redacted(&phrases::condition(&lesson)),
                not_when: redacted(&lesson.not_when),
                writing: reader.writing(&version.teaching),
                runs: version.runs,
                versions: versions.len(),
                sites: authors.iter().take(MAX_TRAIL_SITES).map(|author| reader.names.of(author)).collect(),
                used_at: users.iter().take(MAX_TRAIL_SITES).map(|site| reader.names.of(&site.member)).collect(),
                uses: users.iter().map(|site| site.results.uses()).sum(),
                results: api::GradedRuns {
                    passed: rates.clone().map(|rate| rate.passed).sum(),
                    runs: rates.map(|rate| rate.runs).sum(),
                },
                earlier_results: if lesson.class().is_rule() {
                    self.ingest.library().earlier_runs(&bank, id).all.into()
                } else {
                    PassRate::default().into()
                },
                warnings: self.warnings(&bank, &lesson),
                pinned: self.ingest.library().is_pinned(&bank, id, Recipients::ThisNode),
                general: false,
                conflicts: conflicts
                    .get(id)
                    .into_iter()
                    .flat_map(|party| &party.others)
                    .map(ToString::to_string)
                    .collect(),
                left_out: obstacle.or_else(|| suspension.map(|it| it.summary.clone())),
                routine,
            });
        }
        Ok(rules)
    }

    fn warnings(&self, bank: &BankId, lesson: &Lesson) -> Vec<String> {
        let library = self.ingest.library();
        let id = lesson.id();
        let mut warnings = Vec::from_iter(library.regressions(bank).get(&id).map(|it| it.warning(&id)));
        if self.record(bank, lesson).is_some_and(|record| record.is_often_wrong) {
            warnings.push(
                "It is often wrong, so agents are told to weigh it against precedents and their own judgement.".into(),
            );
        }
        warnings
    }
}

fn newest(ids: &[LessonId], limit: usize) -> &[LessonId] {
    &ids[ids.len().saturating_sub(limit)..]
}

fn left_out(reason: SetAsideReason, detail: &str) -> String {
    match reason {
        SetAsideReason::Held => format!("It is pending review until a person approves it, because it {detail}."),
        SetAsideReason::Stopped => format!("It is disabled, because its results show that it hurts. {detail}"),
        SetAsideReason::Expired => format!("It expired after {}.", redacted(detail)),
        SetAsideReason::Replaced | SetAsideReason::Folded => {
            format!("Agents get {} in its place.", api::short_id(detail))
        }
        SetAsideReason::Disputed => "It is disputed, or was rated harmful.".into(),
        SetAsideReason::Quarantined => "It is pending review until a moderator endorses it.".into(),
        SetAsideReason::Untrusted => "Its source is not trusted at this site.".into(),
        _ => "It does not apply at this site.".into(),
    }
}

fn marks(times_ms: &[u64], grades: &api::PassRateTrend) -> Vec<api::ChangeMark> {
    let Some(first) = grades.trend.first() else { return Vec::new() };
    marks_from(times_ms, first.start, grades.step_seconds)
}

/// Counts the changes in each step of a trend that begins at `start`.
pub(super) fn marks_from(times_ms: &[u64], start: TimeMs, step_seconds: u64) -> Vec<api::ChangeMark> {
    let step_ms = step_seconds * 1000;
    let mut steps: BTreeMap<u64, usize> = BTreeMap::new();
    for at_ms in times_ms.iter().copied().filter(|at_ms| *at_ms >= start.0) {
        *steps.entry(at_ms - at_ms % step_ms).or_default() += 1;
    }
    let older = steps.len().saturating_sub(MAX_MARKS);
    steps.into_iter().skip(older).map(|(at_ms, changes)| api::ChangeMark { at: TimeMs(at_ms), changes }).collect()
}
