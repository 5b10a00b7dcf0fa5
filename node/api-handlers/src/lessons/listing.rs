//! `lessons`: filters, folds and sorts a bounded window of each bank. The catalogue indexes neither dates nor authors.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_api::{self as api, ApiError, ApiResult, LESSON_WINDOW, LessonOrder, LessonQuery, OtherBanks, TimeMs};
use folklore_banks::{SiteNames, to_author, to_summary};
use folklore_fixes::tags::Tags;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Claim, Lesson, LessonId, Record, Standing, State};
use folklore_recall::{Audience, LessonAuthor, Parties, Recipients, evidence_in, examples};
use folklore_scope::personal::PERSONAL_TAG;
use folklore_scripts::routine::{call_name, call_name_of};
use folklore_store::{
    catalogue::{Listed, QueryOptions},
    example::{Example, agent::may_be_same},
    lesson_class::{Classified, LessonMark},
    sameness::Advice,
    storage::bank::BankInfo,
};
use folklore_workspace::project;

use super::Lessons;

/// Lessons that are read under one hold of the catalogue's lock.
const BATCH: usize = 250;
/// The records of a lesson that are searched for its first teaching.
const DATED_CLAIMS: usize = 32;
const MAX_FILTER_VALUES: usize = 200;
const MIN_NODE_CHARS: usize = 6;

/// A lesson in one bank.
struct Row<'a> {
    listed: Listed,
    bank: &'a BankInfo,
    date: TimeMs,
    author: api::Author,
    writer: api::WriterKind,
}

/// The rows that were read for a query.
struct Rows<'a> {
    rows: Vec<Row<'a>>,
    /// Set if `rows` is already the requested page: the number of lessons on all pages.
    total: Option<usize>,
    /// The number of lessons that are older than the window.
    unsearched: usize,
}

/// How a query selects lessons by project.
enum ProjectFilter {
    /// The tags of the project that has exactly the given name.
    Tags(Vec<String>),
    /// A part of a name, in lower case. If empty, it selects the lessons without a project.
    NamePart(String),
}

impl Lessons {
    pub fn browse(&self, query: &LessonQuery) -> ApiResult<api::LessonPage> {
        if !(1..=api::MAX_LIST_LIMIT).contains(&query.limit) {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        if query.answer.is_some() && !query.examples {
            return Err(ApiError::bad_request("only examples have an answer: set `examples` too"));
        }
        self.teacher.fallbacks().refresh();
        let banks = self.banks.preferred(query.bank.as_deref())?;
        let options = QueryOptions {
            kinds: query.kind.into_iter().collect(),
            domain: query.domain.clone(),
            ..QueryOptions::default()
        };
        let Rows { mut rows, total, unsearched } = match query.sort {
            _ if query.examples => self.example_rows(query, &banks)?,
            LessonOrder::Id => self.rows_by_id(query, options, &banks)?,
            _ => self.rows_in_window(query, &options, &banks)?,
        };
        self.name_authors(&mut rows, &banks);
        let projects: BTreeSet<_> = rows.iter().flat_map(|row| projects(&row.listed.lesson)).collect();
        let projects = projects.into_iter().take(MAX_FILTER_VALUES).map(redacted).collect();
        let authors: BTreeSet<_> = rows.iter().map(|row| &row.author).collect();
        let authors = authors.into_iter().take(MAX_FILTER_VALUES).cloned().collect();
        let (page, total): (Vec<_>, _) = match total {
            Some(total) => (rows.into_iter().map(|row| vec![row]).collect(), total),
            None => {
                let project = query.project.as_deref().map(|name| match self.project_tags(name, &banks) {
                    Some(tags) => ProjectFilter::Tags(tags),
                    None => ProjectFilter::NamePart(name.to_lowercase()),
                });
                rows.retain(|row| is_of_project(&row.listed.lesson, project.as_ref()) && self.passes(row, query));
                let groups =
                    if query.examples { rows.into_iter().map(|row| vec![row]).collect() } else { self.fold(rows) };
                let groups = self.sorted(groups, query.sort);
                let total = groups.len();
                (groups.into_iter().skip(query.offset).take(query.limit).collect(), total)
            }
        };
        let conflicts = banks.iter().map(|bank| (bank.id, self.review.in_conflict(bank))).collect();
        let lessons = page.iter().map(|group| self.describe(group, &conflicts)).collect();
        let next = Some(query.offset.saturating_add(query.limit)).filter(|end| *end < total);
        Ok(api::LessonPage { lessons, total: total as u64, next, unsearched: unsearched as u64, projects, authors })
    }

    /// One page in id order, which the catalogue serves without a scan.
    fn rows_by_id<'a>(&self, query: &LessonQuery, options: QueryOptions, banks: &'a [BankInfo]) -> ApiResult<Rows<'a>> {
        let catalogue = &self.banks.catalogue;
        if query.needs_scan() {
            return Err(ApiError::bad_request("lessons in id order can be filtered only by bank, kind and domain"));
        }
        let options = QueryOptions { bank: self.banks.catalogue_filter(query.bank.as_deref())?, ..options };
        let (page, total) = catalogue.list(&options, query.offset, query.limit)?;
        let mut rows = Vec::new();
        for listed in page {
            let id = listed.lesson.id();
            if let Some(bank) = banks.iter().find(|bank| catalogue.teaches(&bank.id, &id)) {
                rows.extend(self.row(listed, bank)?);
            }
        }
        Ok(Rows { rows, total: Some(total), unsearched: 0 })
    }

    /// One page of the current examples, the latest to arrive first. With a filter or another order, one window.
    /// A search by words or by answer has a single window.
    fn example_rows<'a>(&self, query: &LessonQuery, banks: &'a [BankInfo]) -> ApiResult<Rows<'a>> {
        let of_bank =
            |bank: &'a BankInfo| self.banks.catalogue.example_ids(&bank.id).into_iter().rev().map(move |id| (bank, id));
        let mut all: Vec<_> = banks.iter().flat_map(of_bank).collect();
        let is_search = query.text.is_some() || query.answer.is_some();
        if is_search {
            all = self.matching_examples(all, query)?;
        }
        let has_other_filter = LessonQuery { text: None, answer: None, ..query.clone() }.needs_scan();
        // Rare words are checked again after redaction, so that a search cannot confirm a masked value.
        let has_rare_words = query.text.is_some() && all.len() <= api::MAX_LIST_LIMIT;
        let is_page = !has_other_filter && !has_rare_words && query.sort == LessonOrder::Newest;
        let (start, count) = if is_page {
            (query.offset, query.limit)
        } else if is_search {
            (query.window.saturating_mul(all.len()), all.len())
        } else {
            (query.window.saturating_mul(LESSON_WINDOW), LESSON_WINDOW)
        };
        let mut rows = Vec::new();
        for &(bank, id) in all.iter().skip(start).take(count) {
            if let Some(listed) = self.recallable(&bank.id, &id)? {
                rows.extend(self.row(listed, bank)?);
            }
        }
        let unsearched = if is_page { 0 } else { all.len().saturating_sub(start.saturating_add(count)) };
        Ok(Rows { rows, total: is_page.then_some(all.len()), unsearched })
    }

    /// Compares only the stored texts, because reading claims and redacting cost far more.
    fn matching_examples<'a>(
        &self,
        examples: Vec<(&'a BankInfo, LessonId)>,
        query: &LessonQuery,
    ) -> ApiResult<Vec<(&'a BankInfo, LessonId)>> {
        let words = query.text.as_deref().unwrap_or_default().to_lowercase();
        let ids: Vec<_> = examples.iter().map(|&(_, id)| id).collect();
        let mut matching = BTreeSet::new();
        self.banks.store.for_each_lesson_among(&ids, |lesson| {
            let text = searched_text(lesson).to_lowercase();
            if words.split_whitespace().all(|word| text.contains(word))
                && query.answer.as_deref().is_none_or(|answer| has_answer(lesson, answer.trim()))
            {
                matching.insert(lesson.id());
            }
        })?;
        Ok(examples.into_iter().filter(|(_, id)| matching.contains(id)).collect())
    }

    /// The query's window of each bank, still to be filtered, folded and sorted.
    fn rows_in_window<'a>(
        &self,
        query: &LessonQuery,
        options: &QueryOptions,
        banks: &'a [BankInfo],
    ) -> ApiResult<Rows<'a>> {
        let mut rows = Vec::new();
        let mut unsearched = 0;
        let tags = query.project.as_deref().and_then(|name| self.project_tags(name, banks));
        // The few routines may be older than a window of all lessons.
        let tags = if query.routines { Some(vec![LessonMark::Routine.tag().to_owned()]) } else { tags };
        let tags = tags.map_or(vec![None], |tags| tags.into_iter().map(Some).collect());
        for bank in banks {
            let mut ids = BTreeSet::new();
            for tag in &tags {
                let (found, older) = self.window(&bank.id, tag.as_deref(), options, query.window)?;
                unsearched += older;
                for listed in found.into_iter().filter(|it| ids.insert(it.lesson.id())) {
                    rows.extend(self.row(listed, bank)?);
                }
            }
        }
        Ok(Rows { rows, total: None, unsearched })
    }

    /// The tags of the project that has or had exactly this name, if it has lessons in `banks`.
    fn project_tags(&self, name: &str, banks: &[BankInfo]) -> Option<Vec<String>> {
        let catalogue = &self.banks.catalogue;
        let is_visible = |id: &LessonId| banks.iter().any(|bank| catalogue.teaches(&bank.id, id));
        let has_lessons = |tag: &String| catalogue.tagged_ids(&[tag]).iter().any(is_visible);
        let mut candidates = project::tags(name, &[]).into_iter().map(|tag| self.mailboxes.history().synonyms(&tag));
        candidates.find(|tags| tags.iter().any(has_lessons))
    }

    /// One window of a bank's recallable lessons, or of those with `tag`, newest first, and the number of older ones.
    pub(super) fn window(
        &self,
        bank: &BankId,
        tag: Option<&str>,
        options: &QueryOptions,
        window: usize,
    ) -> ApiResult<(Vec<Listed>, usize)> {
        let catalogue = &self.banks.catalogue;
        let start = window.saturating_mul(LESSON_WINDOW);
        let end = start.saturating_add(LESSON_WINDOW);
        let mut found = Vec::new();
        if let Some(tag) = tag {
            let mut ids = catalogue.tagged_ids(&[tag]);
            ids.retain(|id| catalogue.teaches(bank, id));
            for id in ids.iter().rev().skip(start).take(LESSON_WINDOW) {
                found.extend(self.recallable(bank, id)?);
            }
            found.retain(|Listed { lesson, .. }| {
                options.kinds.iter().all(|kind| *kind == lesson.kind)
                    && options.domain.iter().all(|domain| *domain == lesson.domain)
            });
            return Ok((found, ids.len().saturating_sub(end)));
        }
        let options = QueryOptions { bank: Some(*bank), ..options.clone() };
        let mut older = 0;
        for offset in (start..end).step_by(BATCH) {
            let (batch, total) = catalogue.newest(&options, offset, BATCH);
            found.extend(batch);
            older = total.saturating_sub(end);
            if offset.saturating_add(BATCH) >= total {
                break;
            }
        }
        Ok((found, older))
    }

    pub(super) fn recallable(&self, bank: &BankId, id: &LessonId) -> ApiResult<Option<Listed>> {
        let catalogue = &self.banks.catalogue;
        match catalogue.standing(id, Some(bank)) {
            None | Some((_, State::Withdrawn | State::Quarantined, _)) => Ok(None),
            Some(_) if catalogue.kept_back_by(id).is_some() => Ok(None),
            Some((_, state, standing)) => Ok(catalogue.lesson(id)?.map(|lesson| Listed { lesson, state, standing })),
        }
    }

    fn row<'a>(&self, listed: Listed, bank: &'a BankInfo) -> ApiResult<Option<Row<'a>>> {
        let Some(first) = self.first_teaching(bank, &listed.lesson.id(), &listed.standing)? else { return Ok(None) };
        let mut author = to_author(&self.banks.roster(bank), &first.author(), &self.banks.me);
        if let Some(credited) = credited_author(&first) {
            author = api::Author { name: Some(credited), own: false, ..author };
        }
        let writer =
            evidence_in(&first).map_or(LessonAuthor::Unknown, |it| LessonAuthor::of(it, &listed.lesson.tags)).kind();
        Ok(Some(Row { listed, bank, date: TimeMs(first.fields().at_ms), author, writer }))
    }

    /// The earliest teaching that its author has not taken back, or else any teaching.
    pub(super) fn first_teaching(
        &self,
        bank: &BankInfo,
        id: &LessonId,
        standing: &Standing,
    ) -> ApiResult<Option<Record>> {
        let catalogue = &self.banks.catalogue;
        let roster = self.banks.roster(bank);
        let (records, _) = catalogue.claims_page(&bank.id, id, 0, DATED_CLAIMS)?;
        let is_in_force = |taught: &&Record| {
            let takes_back = |later: &Record| {
                matches!(later.claim(), Claim::Withdrawn { .. })
                    && later.author() == taught.author()
                    && later.seq() > taught.seq()
            };
            standing.authors.contains(&roster.role(&taught.author()).current_key) && !records.iter().any(takes_back)
        };
        // The author's own record comes before that of a member who brought the lesson along from an earlier team.
        let order = |record: &&Record| (credited_author(record), record.fields().at_ms, record.author());
        let teachings = || records.iter().filter(|record| record.claim().body().is_some());
        let first = teachings().filter(is_in_force).min_by_key(order).cloned();
        let first = first.or_else(|| catalogue.teaching(id, Some(&bank.id)));
        Ok(first.or_else(|| teachings().min_by_key(order).cloned()))
    }

    /// Gives the authors that have no name in their bank the one that their node announces.
    fn name_authors(&self, rows: &mut [Row<'_>], banks: &[BankInfo]) {
        for bank in banks {
            let names = SiteNames::new(&self.banks, bank);
            for row in rows.iter_mut().filter(|row| row.bank.id == bank.id && row.author.name.is_none()) {
                row.author.name = row.author.node.parse().ok().and_then(|key| names.of(&key).name);
            }
        }
    }

    fn passes(&self, row: &Row<'_>, query: &LessonQuery) -> bool {
        let Listed { lesson, state, .. } = &row.listed;
        let has_words = |words: &str| {
            let text = redacted(&format!("{}\n{}", searched_text(lesson), self.call_names(row))).to_lowercase();
            words.to_lowercase().split_whitespace().all(|word| text.contains(word))
        };
        query.since.is_none_or(|since| row.date >= since)
            && query.until.is_none_or(|until| row.date < until)
            && query.state.is_none_or(|wanted| wanted == *state)
            && query
                .author
                .as_deref()
                .is_none_or(|wanted| is_called(&row.author, wanted) || self.has_author(row, wanted))
            && query.agent.as_deref().is_none_or(|name| self.ingest.library().agents.is_called(&lesson.tags, name))
            && query.text.as_deref().is_none_or(has_words)
            && query.held.is_none_or(|held| held == self.held(lesson).is_some())
            && (!query.routines || lesson.class().is_routine())
            && query.suspended.is_none_or(|wanted| wanted == self.ingest.library().is_suspended(&row.bank.id, lesson))
    }

    /// The call names of a routine and of its earlier versions, which older runs show. Empty for any other lesson.
    fn call_names(&self, Row { listed, bank, .. }: &Row<'_>) -> String {
        let lesson = &listed.lesson;
        if !lesson.class().is_routine() {
            return String::new();
        }
        let mut versions = self.banks.catalogue.earlier_versions(&bank.id, &lesson.id());
        versions.push(lesson.id());
        Vec::from_iter(versions.iter().map(|id| call_name_of(&lesson.title, id))).join(" ")
    }

    /// Whether one of the lesson's authors is called `wanted`. A credited author takes the place of the signer.
    fn has_author(&self, row: &Row<'_>, wanted: &str) -> bool {
        let standing = &row.listed.standing;
        let roster = self.banks.roster(row.bank);
        let me = &self.banks.me;
        standing.authors.iter().zip(&standing.evidence).any(|(key, evidence)| {
            let author = match evidence.credited_author() {
                Some(name) => api::Author { name: Some(name.into()), node: String::new(), own: false },
                None => api::Author { own: key == me || roster.share_name(key, me), ..to_author(&roster, key, me) },
            };
            is_called(&author, wanted)
        })
    }

    /// The danger for which a lesson waits for approval.
    pub(super) fn held(&self, lesson: &Lesson) -> Option<String> {
        if let Some(example) = Example::of(lesson) {
            // Only an example's answer can be dangerous.
            examples::danger_of(&example)?;
        }
        self.review.approvals.holds(lesson).map(|danger| danger.to_string())
    }

    /// The correction that the bank's agents get in place of a lesson. A held or withdrawn one replaces nothing.
    pub(super) fn replaced_by(&self, bank: BankId, id: LessonId) -> Option<String> {
        let audience = Audience { gets_exceptions: true, ..Audience::new(Some(bank), OtherBanks::None) };
        let latest = self.teacher.eligibility(audience).latest_version(id);
        (latest != id).then(|| latest.to_string())
    }

    /// Groups copies, newest group first. A group starts with the newest of the copies that agents can get.
    fn fold<'a>(&self, mut rows: Vec<Row<'a>>) -> Vec<Vec<Row<'a>>> {
        rows.sort_by_key(|row| Reverse(row.date));
        let mut groups = Vec::<Vec<Row<'a>>>::new();
        let mut by_advice = BTreeMap::<_, Vec<usize>>::new();
        for row in rows {
            let known = by_advice.entry((Advice::of(&row.listed.lesson), row.bank.is_public())).or_default();
            let own = &row.listed.lesson;
            let is_copy = |other: &Lesson| share_project(other, own) && may_be_same(&other.tags, &own.tags);
            match known.iter().find(|at| is_copy(&groups[**at][0].listed.lesson)) {
                Some(at) => groups[*at].push(row),
                None => {
                    known.push(groups.len());
                    groups.push(vec![row]);
                }
            }
        }
        for group in groups.iter_mut().filter(|group| group.len() > 1) {
            let is_given = |Row { listed, bank, .. }: &Row<'_>| {
                listed.state != State::Disputed
                    && self.held(&listed.lesson).is_none()
                    && self.replaced_by(bank.id, listed.lesson.id()).is_none()
            };
            let first = group.iter().position(is_given).unwrap_or(0);
            group.swap(0, first);
        }
        groups.sort_by_key(|group| Reverse(group[0].date));
        groups
    }

    fn sorted<'a>(&self, mut groups: Vec<Vec<Row<'a>>>, order: LessonOrder) -> Vec<Vec<Row<'a>>> {
        match order {
            LessonOrder::Newest | LessonOrder::Id => {}
            LessonOrder::Oldest => groups.reverse(),
            LessonOrder::Given => {
                groups.sort_by_cached_key(|group| Reverse(self.given(group) + self.given_elsewhere(group)))
            }
            LessonOrder::Helped => groups.sort_by_cached_key(|group| Reverse(ratings(group).0)),
            LessonOrder::Hurt => groups.sort_by_cached_key(|group| Reverse(ratings(group).1)),
            LessonOrder::Project => groups.sort_by_cached_key(|group| {
                let name = projects(&group[0].listed.lesson).next();
                (name.is_none(), name.map(str::to_owned))
            }),
            LessonOrder::Author => groups.sort_by_cached_key(|group| {
                let api::Author { name, node, .. } = &group[0].author;
                (name.is_none(), name.as_deref().map(str::to_lowercase), node.clone())
            }),
        }
        groups
    }

    fn given(&self, group: &[Row<'_>]) -> u64 {
        ids(group).iter().map(|id| self.ingest.usage().times_given(id)).sum()
    }

    fn given_elsewhere(&self, group: &[Row<'_>]) -> u64 {
        let mut uses = 0;
        for Row { listed, bank, .. } in group {
            let sites = self.sites(&bank.id, &listed.lesson.id());
            let sites = sites.inspect_err(|error| tracing::warn!(%error, "cannot read a lesson's results"));
            let others = sites.into_iter().flatten().filter(|site| site.member != self.banks.me);
            uses += others.map(|site| site.results.uses()).sum::<u64>();
        }
        uses
    }

    /// The conflict of a lesson, or else of one of its copies.
    fn conflict(&self, group: &[Row<'_>], conflicts: &BTreeMap<BankId, Parties>) -> Option<api::Conflict> {
        group.iter().find_map(|Row { listed, bank, .. }| {
            let id = listed.lesson.id();
            Some(self.review.describe_conflict(bank, &id, conflicts.get(&bank.id)?.get(&id)?))
        })
    }

    fn describe(&self, group: &[Row<'_>], conflicts: &BTreeMap<BankId, Parties>) -> api::ListedLesson {
        let Row { listed, bank, date, author, writer } = &group[0];
        let (helped, hurt) = ratings(group);
        api::ListedLesson {
            summary: to_summary(listed),
            bank: (*bank).into(),
            date: *date,
            author: author.clone(),
            writer: *writer,
            project: projects(&listed.lesson).next().map(redacted),
            agent_name: self.ingest.library().agents.name_of(&listed.lesson.tags),
            call_name: listed.lesson.class().is_routine().then(|| redacted(&call_name(&listed.lesson))),
            suspended: self.ingest.library().is_suspended(&bank.id, &listed.lesson),
            given: self.given(group),
            given_elsewhere: self.given_elsewhere(group),
            helped,
            hurt,
            held: self.held(&listed.lesson),
            stopped: self.ingest.library().is_stopped(&bank.id, &listed.lesson.id(), Recipients::ThisNode),
            conflict: self.conflict(group, conflicts),
            personal: group.iter().all(|row| row.listed.lesson.tags.has(PERSONAL_TAG)),
            replaced_by: self.replaced_by(bank.id, listed.lesson.id()),
            copies: ids(group).iter().filter(|id| **id != listed.lesson.id()).map(ToString::to_string).collect(),
        }
    }
}

fn searched_text(lesson: &Lesson) -> String {
    [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.task].map(String::as_str).join("\n")
}

fn has_answer(lesson: &Lesson, answer: &str) -> bool {
    Example::of(lesson).is_some_and(|example| example.answer_text().trim() == answer)
}

fn credited_author(record: &Record) -> Option<String> {
    match record.claim() {
        Claim::Taught { evidence, .. } => evidence.credited_author().map(redacted),
        _ => None,
    }
}

fn ids(group: &[Row<'_>]) -> BTreeSet<LessonId> {
    group.iter().map(|row| row.listed.lesson.id()).collect()
}

/// The sums of `helped` and of `hurt`.
fn ratings(group: &[Row<'_>]) -> (u64, u64) {
    let standings = group.iter().map(|row| &row.listed.standing);
    standings.fold((0, 0), |(helped, hurt), it| (helped + u64::from(it.helped), hurt + u64::from(it.hurt)))
}

/// The names of a lesson's project.
pub(super) fn projects(lesson: &Lesson) -> impl Iterator<Item = &str> {
    lesson.tags.project_names()
}

/// Whether two lessons belong to the same project, or both to none.
pub(super) fn share_project(one: &Lesson, other: &Lesson) -> bool {
    projects(one).any(|name| projects(other).any(|it| it == name)) || projects(one).chain(projects(other)).count() == 0
}

fn is_of_project(lesson: &Lesson, filter: Option<&ProjectFilter>) -> bool {
    match filter {
        None => true,
        Some(ProjectFilter::Tags(tags)) => tags.iter().any(|tag| lesson.tags.contains(tag)),
        Some(ProjectFilter::NamePart(part)) if part.is_empty() => projects(lesson).next().is_none(),
        Some(ProjectFilter::NamePart(part)) => projects(lesson).any(|name| name.contains(part)),
    }
}

/// Accepts what `list` prints for an author, and a first name.
fn is_called(author: &api::Author, wanted: &str) -> bool {
    let lower = wanted.to_lowercase();
    let node = wanted.trim_start_matches('…');
    let name = author.name.as_deref().map(str::to_lowercase);
    let is_name = name.is_some_and(|name| name == lower || name.split([' ', '@']).any(|part| part == lower));
    let is_self = author.own && ["me", "you", "this node"].contains(&lower.as_str());
    let is_node = node.len() >= MIN_NODE_CHARS && author.node.contains(node);
    is_name || is_self || is_node
}
