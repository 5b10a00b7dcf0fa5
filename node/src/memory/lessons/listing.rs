//! `lessons`: filters, folds and sorts a bounded window of each bank. The catalogue indexes neither dates nor authors.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_fixes::tags::Tags;
use folklore_protocol::{AuthorId, BankId, Claim, Lesson, LessonId, Record, State};
use folklore_store::{
    bank::BankInfo,
    catalogue::{Listed, Wish},
    sameness::Advice,
};

use super::Lessons;
use crate::{
    api::{self, Answer, ApiError, LESSON_WINDOW, LessonOrder, LessonQuery, OtherBanks, TimeMs},
    banks::views::{to_author, to_summary},
    privacy::sanitize::redacted,
    recall::Audience,
    workspace::project,
};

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
}

impl Lessons {
    pub fn browse(&self, query: &LessonQuery) -> Answer<api::LessonPage> {
        if !(1..=api::MAX_LIST_LIMIT).contains(&query.limit) {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        let banks = self.banks.preferred(query.bank.as_deref())?;
        let (mut rows, total, unsearched) = self.read_rows(query, &banks)?;
        let projects: BTreeSet<_> = rows.iter().flat_map(|row| projects(&row.listed.lesson)).collect();
        let projects = projects.into_iter().take(MAX_FILTER_VALUES).map(redacted).collect();
        let authors: BTreeSet<_> = rows.iter().map(|row| &row.author).collect();
        let authors = authors.into_iter().take(MAX_FILTER_VALUES).cloned().collect();
        let (page, total): (Vec<_>, _) = match total {
            Some(total) => (rows.into_iter().map(|row| vec![row]).collect(), total),
            None => {
                let project =
                    query.project.as_deref().map(|name| self.project_tags(name, &banks).ok_or(name.to_lowercase()));
                rows.retain(|row| is_of_project(&row.listed.lesson, project.as_ref()) && self.passes(row, query));
                let groups = self.sorted(self.fold(rows), query.sort);
                let total = groups.len();
                (groups.into_iter().skip(query.offset).take(query.limit).collect(), total)
            }
        };
        let lessons = page.iter().map(|group| self.describe(group)).collect();
        let next = Some(query.offset.saturating_add(query.limit)).filter(|end| *end < total);
        Ok(api::LessonPage { lessons, total: total as u64, next, unsearched: unsearched as u64, projects, authors })
    }

    /// The rows to search and the number left out. In id order, the rows are already a page, of the given total.
    fn read_rows<'a>(
        &self,
        query: &LessonQuery,
        banks: &'a [BankInfo],
    ) -> Answer<(Vec<Row<'a>>, Option<usize>, usize)> {
        let options = Wish { kinds: query.kind.into_iter().collect(), domain: query.domain.clone(), ..Wish::default() };
        let (catalogue, mut rows, mut unsearched) = (&self.banks.catalogue, Vec::new(), 0);
        if query.sort == LessonOrder::Id {
            if query.needs_scan() {
                return Err(ApiError::bad_request("lessons in id order can be filtered only by bank, kind and domain"));
            }
            let options = Wish { bank: self.banks.search_filter(query.bank.as_deref())?, ..options };
            let (page, total) = catalogue.list(&options, query.offset, query.limit)?;
            for listed in page {
                let bank = banks.iter().find(|bank| catalogue.teaches(&bank.id, &listed.lesson.id()));
                rows.extend(bank.map(|bank| self.row(listed, bank)).transpose()?.flatten());
            }
            return Ok((rows, Some(total), 0));
        }
        let tags = query.project.as_deref().and_then(|name| self.project_tags(name, banks));
        let tags = tags.map_or(vec![None], |tags| tags.into_iter().map(Some).collect());
        for bank in banks {
            let mut ids = BTreeSet::new();
            for tag in &tags {
                let (found, older) = self.window(&bank.id, tag.as_deref(), &options, query.window)?;
                unsearched += older;
                for listed in found.into_iter().filter(|it| ids.insert(it.lesson.id())) {
                    rows.extend(self.row(listed, bank)?);
                }
            }
        }
        Ok((rows, None, unsearched))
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
        options: &Wish,
        window: usize,
    ) -> Answer<(Vec<Listed>, usize)> {
        let (catalogue, start, mut found) = (&self.banks.catalogue, window.saturating_mul(LESSON_WINDOW), Vec::new());
        let (end, mut total) = (start.saturating_add(LESSON_WINDOW), usize::MAX);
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
        let options = Wish { bank: Some(*bank), ..options.clone() };
        for offset in (start..end).step_by(BATCH) {
            if offset < total {
                let (batch, all) = catalogue.newest(&options, offset, BATCH);
                found.extend(batch);
                total = all;
            }
        }
        Ok((found, if start == end { 0 } else { total.saturating_sub(end) }))
    }

    fn recallable(&self, bank: &BankId, id: &LessonId) -> Answer<Option<Listed>> {
        let catalogue = &self.banks.catalogue;
        match catalogue.standing(id, Some(bank)) {
            None | Some((_, State::Withdrawn | State::Quarantined, _)) => Ok(None),
            Some(_) if catalogue.kept_back_by(id).is_some() => Ok(None),
            Some((_, state, standing)) => Ok(catalogue.lesson(id)?.map(|lesson| Listed { lesson, state, standing })),
        }
    }

    /// Dates a lesson by the earliest teaching that its author has not taken back.
    fn row<'a>(&self, listed: Listed, bank: &'a BankInfo) -> Answer<Option<Row<'a>>> {
        let (catalogue, id, roster) = (&self.banks.catalogue, listed.lesson.id(), self.banks.roster(bank));
        let (records, _) = catalogue.claims_page(&bank.id, &id, 0, DATED_CLAIMS)?;
        let is_in_force = |taught: &&Record| {
            let takes_back = |later: &Record| {
                matches!(later.claim(), Claim::Withdrawn { .. })
                    && later.author() == taught.author()
                    && later.seq() > taught.seq()
            };
            taught.claim().body().is_some()
                && listed.standing.authors.contains(&roster.role(&taught.author()).current_key)
                && !records.iter().any(takes_back)
        };
        let credit = |record: &Record| match record.claim() {
            Claim::Taught { evidence, .. } => evidence.credited_author().map(redacted),
            _ => None,
        };
        // The author's own record comes before that of a member who brought the lesson along from an earlier team.
        let origin = |record: &Record| (credit(record), record.fields().at_ms, record.author());
        let first = records.iter().filter(is_in_force).map(origin).min();
        let first = first.or_else(|| catalogue.teaching(&id, Some(&bank.id)).as_ref().map(origin));
        Ok(first.map(|(credited, at_ms, key)| {
            let signer = to_author(&roster, &key, &self.banks.me);
            let author = if credited.is_some() { api::Author { name: credited, own: false, ..signer } } else { signer };
            Row { listed, bank, date: TimeMs(at_ms), author }
        }))
    }

    fn passes(&self, row: &Row<'_>, query: &LessonQuery) -> bool {
        let Listed { lesson, state, standing } = &row.listed;
        let is_by = |wanted: &str| {
            let roster = self.banks.roster(row.bank);
            let me = &self.banks.me;
            let is_author =
                |(key, evidence): (&AuthorId, &folklore_protocol::Evidence)| match evidence.credited_author() {
                    Some(name) => {
                        is_called(&api::Author { name: Some(name.into()), node: String::new(), own: false }, wanted)
                    }
                    None => {
                        let own = key == me || roster.share_name(key, me);
                        is_called(&api::Author { own, ..to_author(&roster, key, me) }, wanted)
                    }
                };
            standing.authors.iter().zip(&standing.evidence).any(is_author)
        };
        let has_words = |words: &str| {
            let fields = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.task];
            let text = redacted(&fields.map(String::as_str).join("\n")).to_lowercase();
            words.to_lowercase().split_whitespace().all(|word| text.contains(word))
        };
        query.since.is_none_or(|since| row.date >= since)
            && query.until.is_none_or(|until| row.date < until)
            && query.state.is_none_or(|wanted| wanted == *state)
            && query.author.as_deref().is_none_or(is_by)
            && query.text.as_deref().is_none_or(has_words)
            && query.held.is_none_or(|held| held == self.held(lesson).is_some())
    }

    /// The danger for which a lesson waits for approval.
    pub(super) fn held(&self, lesson: &Lesson) -> Option<String> {
        self.review.approvals.holds(lesson).map(|danger| danger.to_string())
    }

    /// The correction that the bank's agents get in place of a lesson. A held or withdrawn one replaces nothing.
    pub(super) fn replaced_by(&self, bank: BankId, id: LessonId) -> Option<String> {
        let latest = self.episodes.selector(Audience::new(Some(bank), OtherBanks::None)).latest_version(id);
        (latest != id).then(|| latest.to_string())
    }

    /// Groups copies, newest group first. A group starts with the newest of the copies that agents can get.
    fn fold<'a>(&self, mut rows: Vec<Row<'a>>) -> Vec<Vec<Row<'a>>> {
        rows.sort_by_key(|row| Reverse(row.date));
        let (mut groups, mut by_advice) = (Vec::<Vec<Row<'a>>>::new(), BTreeMap::<_, Vec<usize>>::new());
        for row in rows {
            let known = by_advice.entry((Advice::of(&row.listed.lesson), row.bank.is_public())).or_default();
            match known.iter().find(|at| share_project(&groups[**at][0].listed.lesson, &row.listed.lesson)) {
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
            LessonOrder::Given => groups.sort_by_cached_key(|group| Reverse(self.given(group))),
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

    fn describe(&self, group: &[Row<'_>]) -> api::ListedLesson {
        let (Row { listed, bank, date, author }, (helped, hurt)) = (&group[0], ratings(group));
        api::ListedLesson {
            summary: to_summary(listed),
            bank: (*bank).into(),
            date: *date,
            author: author.clone(),
            project: projects(&listed.lesson).next().map(redacted),
            given: self.given(group),
            helped,
            hurt,
            held: self.held(&listed.lesson),
            replaced_by: self.replaced_by(bank.id, listed.lesson.id()),
            copies: ids(group).iter().filter(|id| **id != listed.lesson.id()).map(ToString::to_string).collect(),
        }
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

/// `filter` is a project's tags, or else a part of a name.
fn is_of_project(lesson: &Lesson, filter: Option<&Result<Vec<String>, String>>) -> bool {
    match filter {
        None => true,
        Some(Ok(tags)) => tags.iter().any(|tag| lesson.tags.contains(tag)),
        Some(Err(part)) if part.is_empty() => projects(lesson).next().is_none(),
        Some(Err(part)) => projects(lesson).any(|name| name.contains(part)),
    }
}

/// Accepts what `list` prints for an author, and a first name.
fn is_called(author: &api::Author, wanted: &str) -> bool {
    let (lower, node) = (wanted.to_lowercase(), wanted.trim_start_matches('…'));
    let name = author.name.as_deref().map(str::to_lowercase);
    name.is_some_and(|name| name == lower || name.split([' ', '@']).any(|part| part == lower))
        || author.own && ["me", "you"].contains(&lower.as_str())
        || node.len() >= MIN_NODE_CHARS && author.node.contains(node)
}
