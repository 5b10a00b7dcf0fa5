//! The lessons about a project that its team lacks: this node's own, and those of the team that it replaces.

use std::collections::BTreeSet;

use folklore_api::{self as api, ApiResult};
use folklore_config::JoinedMailbox;
use folklore_privacy::{LessonSource, Readers, redacted};
use folklore_protocol::{Evidence, Lesson, LessonId, Standing, State};
use folklore_scope::personal::is_personal;
use folklore_store::storage::bank::BankInfo;

use super::Teams;

const RECORDS_PER_READ: usize = 512;

#[derive(Default)]
pub(super) struct Earlier {
    pub shareable: Vec<(Lesson, Evidence)>,
    pub withheld: Vec<api::WithheldLesson>,
    /// This node's lessons in the earlier team that go along unasked.
    pub carried: Vec<(Lesson, Evidence)>,
}

impl Teams {
    /// Sorts the live lessons that have one of the project's current or former `tags`, and the earlier team's that
    /// have no project. With `keeps_own`, this node's lessons in the earlier team need no consent.
    pub(super) fn earlier_lessons(
        &self,
        team: &BankInfo,
        settings: &JoinedMailbox,
        tags: &[String],
        keeps_own: bool,
    ) -> ApiResult<Earlier> {
        let (catalogue, history) = (&self.banks.catalogue, self.mailboxes.history());
        let is_predecessor = |bank: &BankInfo| settings.predecessor == Some(bank.id.to_string());
        let predecessor = self.banks.store.banks().into_iter().find(is_predecessor);
        let former = history.former_tags(tags);
        let team_names = history.team_names(tags).unwrap_or_default();
        let mut ids: BTreeSet<_> =
            tags.iter().chain(&former).chain(&team_names).flat_map(|tag| catalogue.tagged_ids(&[tag])).collect();
        if let Some(bank) = &predecessor {
            ids.extend(self.lessons_without_project(bank)?);
        }
        let mut projects = settings.projects.clone();
        projects.extend(former.into_iter().map(|tag| vec![tag]));
        let readers = Readers::Team(projects);
        let mut earlier = Earlier::default();
        for id in ids {
            let in_team = catalogue.standing(&id, Some(&team.id)).map(|(_, _, standing)| standing);
            let before = predecessor.as_ref().and_then(|bank| Some((bank, self.live_standing(&id, bank)?)));
            if in_team.is_some() && before.is_none() {
                continue;
            }
            let Some(lesson) = catalogue.lesson(&id)? else { continue };
            // A rule from a prompt does not follow into a new team, even if an earlier release gave it to the old one.
            if before.is_some() && is_personal(&lesson) {
                continue;
            }
            match (in_team, before) {
                (Some(now), Some((_, before))) if !now.withdrawn && !now.authors.contains(&self.banks.me) => {
                    earlier.carried.extend(self.own_evidence(before).map(|evidence| (lesson, evidence)));
                }
                (Some(_), _) => {}
                (None, Some((_, before))) if keeps_own && before.authors.contains(&self.banks.me) => {
                    earlier.carried.extend(self.own_evidence(before).map(|evidence| (lesson, evidence)));
                }
                (None, Some((bank, before))) => {
                    earlier.shareable.extend(self.inherited_evidence(bank, before).map(|evidence| (lesson, evidence)));
                }
                (None, None) => self.sort_own(lesson, &readers, &mut earlier),
            }
        }
        Ok(earlier)
    }

    /// Reads the records, because the catalogue lists nothing of a bank that this node has left.
    fn lessons_without_project(&self, bank: &BankInfo) -> ApiResult<Vec<LessonId>> {
        let (store, mut ids) = (&self.banks.store, Vec::new());
        for records in store.record_ids(&bank.id).chunks(RECORDS_PER_READ) {
            let lessons = store.records(records)?.into_iter().filter_map(|(_, lesson)| lesson);
            ids.extend(lessons.filter(|it| LessonSource::of_tags(&it.tags) == LessonSource::Unknown).map(|it| it.id()));
        }
        Ok(ids)
    }

    /// Adds a lesson if this node has taught it. One bank from which it may be shared is enough.
    fn sort_own(&self, lesson: Lesson, readers: &Readers, earlier: &mut Earlier) {
        let taught_in = |bank: &BankInfo| {
            let (_, state, standing) = self.banks.catalogue.standing(&lesson.id(), Some(&bank.id))?;
            let evidence = self.own_evidence(standing).filter(|_| state == State::Trusted)?;
            Some((readers.admit(&LessonSource::of_stored(&lesson, &self.mailboxes.readers(bank))), evidence))
        };
        match self.banks.all().iter().filter_map(taught_in).min_by_key(|(verdict, _)| *verdict) {
            Some((Ok(()), evidence)) => earlier.shareable.push((lesson, evidence)),
            Some((Err(reason), _)) => {
                let source = reason.to_string();
                earlier.withheld.push(api::WithheldLesson { title: redacted(&lesson.title), source });
            }
            None => {}
        }
    }

    /// The standing of a lesson that agents would be given from `bank`.
    fn live_standing(&self, id: &LessonId, bank: &BankInfo) -> Option<Standing> {
        self.banks.catalogue.assess(&bank.id, id).filter(|it| it.injectable(false)).map(|it| it.standing)
    }

    fn own_evidence(&self, standing: Standing) -> Option<Evidence> {
        let at = standing.authors.iter().position(|author| *author == self.banks.me)?;
        standing.evidence.into_iter().nth(at)
    }

    /// A signature holds for one bank only, so another member's lesson names its author in the evidence.
    fn inherited_evidence(&self, bank: &BankInfo, standing: Standing) -> Option<Evidence> {
        if standing.authors.contains(&self.banks.me) {
            return self.own_evidence(standing);
        }
        let (author, evidence) = standing.authors.into_iter().zip(standing.evidence).next()?;
        let name = self.banks.roster(bank).name(&author).map_or_else(|| author.to_string(), str::to_owned);
        Some(evidence.crediting(&name))
    }
}
