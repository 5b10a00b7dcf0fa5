//! Links lessons to the runs and conversations that wrote or confirmed them, and decides what a lesson still rests on.
//!
//! The links are settings of the store. They hold only hashes, and are never replicated.

use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Claim, History, LessonId, RunDigest, canonical};
use folklore_recall::Recipients;
use folklore_store::{
    lesson_class::Classified,
    storage::{bank::MAX_SETTING_BYTES, jobs::Settings},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{commit::Ingest, error::Result};
use crate::source_id::SourceId;

/// The confirmations of a lesson that get a link. Later ones show only in its published count.
const MAX_CONFIRMATIONS: usize = 24;
/// The lessons that are listed for one source. The oldest give way.
const MAX_LESSONS: usize = 1_000;
/// The ids under which one source is known.
const MAX_IDS: usize = 8;

/// What a source did for a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relation {
    Wrote,
    Confirmed,
}

/// A lesson that a source wrote or confirmed.
pub struct LinkedLesson {
    pub bank: BankId,
    pub lesson: LessonId,
    pub relation: Relation,
    /// The source was corrected or relabelled since, or was only read beside those that support the lesson.
    pub is_taken_back: bool,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Link {
    /// One source has several ids if it is a conversation that was also stored as a run.
    ids: Vec<SourceId>,
    relation: Relation,
    /// The source does not support the lesson: it was corrected or relabelled, or only read beside those that do.
    is_taken_back: bool,
}

impl Link {
    fn new(ids: &[SourceId], relation: Relation) -> Self {
        Self { ids: ids.iter().copied().take(MAX_IDS).collect(), relation, is_taken_back: false }
    }

    fn is_of(&self, ids: &[SourceId]) -> bool {
        self.ids.iter().any(|id| ids.contains(id))
    }
}

/// The links of this node. A parameter `ids` names one source.
pub struct LessonSources<'a>(pub(super) &'a Ingest);

impl LessonSources<'_> {
    /// Notes that a source supports a lesson. A link to a new writer replaces the lesson's earlier links.
    pub fn link(&self, bank: &BankId, lesson: &LessonId, ids: &[SourceId], relation: Relation) -> Result<()> {
        self.update(bank, lesson, |links| {
            if relation == Relation::Wrote {
                links.clear();
            }
            if let Some(link) = links.iter_mut().find(|link| link.is_of(ids)) {
                link.is_taken_back = false;
            } else if links.iter().filter(|link| link.relation == Relation::Confirmed).count() < MAX_CONFIRMATIONS {
                links.push(Link::new(ids, relation));
            }
        })
    }

    /// Links a new rule to the runs that support it, and to the `others` that its writer has read.
    pub fn link_rule(
        &self,
        bank: &BankId,
        rule: &LessonId,
        supporters: &[Vec<SourceId>],
        others: &[Vec<SourceId>],
    ) -> Result<()> {
        self.update(bank, rule, |links| {
            *links = supporters.iter().map(|ids| Link::new(ids, Relation::Wrote)).collect();
            links.extend(others.iter().map(|ids| Link { is_taken_back: true, ..Link::new(ids, Relation::Wrote) }));
        })
    }

    /// Links the source of a lesson that is known from elsewhere, such as the lesson's evidence. Other links stay.
    pub fn ensure_writer(&self, bank: &BankId, lesson: &LessonId, ids: &[SourceId]) -> Result<()> {
        self.update(bank, lesson, |links| add_writer(links, ids))
    }

    /// Notes that a linked source no longer supports a lesson.
    pub fn take_back(&self, bank: &BankId, lesson: &LessonId, ids: &[SourceId]) -> Result<()> {
        self.update(bank, lesson, |links| take_back(links, ids))
    }

    /// Moves the links of a run to the longer version that replaces it.
    pub(crate) fn continue_run(&self, old: RunDigest, new: RunDigest) -> Result<()> {
        let old = SourceId::Run(old);
        for LinkedLesson { bank, lesson, .. } in self.lessons_of(&old) {
            self.update(&bank, &lesson, |links| {
                for id in links.iter_mut().flat_map(|link| &mut link.ids).filter(|id| **id == old) {
                    *id = SourceId::Run(new);
                }
            })?;
        }
        Ok(())
    }

    /// The sources that a lesson was written from, each with its ids.
    pub fn writers(&self, bank: &BankId, lesson: &LessonId) -> Vec<Vec<SourceId>> {
        let links = self.links(bank, lesson).into_iter();
        links.filter(|link| link.relation == Relation::Wrote).map(|link| link.ids).collect()
    }

    /// Those of a rule's [`Self::writers`] that it does not rest on. Any other lesson has only one writer.
    pub fn only_read(&self, bank: &BankId, lesson: &LessonId) -> Result<Vec<Vec<SourceId>>> {
        if !self.is_rule(lesson)? {
            return Ok(Vec::new());
        }
        let links = self.links(bank, lesson).into_iter();
        Ok(links.filter(|link| link.relation == Relation::Wrote && link.is_taken_back).map(|link| link.ids).collect())
    }

    /// The rules for which a source was [only read](Self::only_read).
    pub fn read_for(&self, source: &SourceId) -> Result<Vec<LessonId>> {
        let mut rules = Vec::new();
        for linked in self.lessons_of(source) {
            if linked.relation == Relation::Wrote && linked.is_taken_back && self.is_rule(&linked.lesson)? {
                rules.push(linked.lesson);
            }
        }
        Ok(rules)
    }

    fn is_rule(&self, lesson: &LessonId) -> Result<bool> {
        Ok(self.0.catalogue().lesson(lesson)?.is_some_and(|it| it.class().is_rule()))
    }

    /// The sources that wrote or confirmed a lesson and still support it, each with its ids.
    pub fn supporters(&self, bank: &BankId, lesson: &LessonId) -> Vec<(Relation, Vec<SourceId>)> {
        let links = self.links(bank, lesson).into_iter();
        links.filter(|link| !link.is_taken_back).map(|link| (link.relation, link.ids)).collect()
    }

    /// The lessons that a source wrote or confirmed, in any bank and state.
    pub fn lessons_of(&self, source: &SourceId) -> Vec<LinkedLesson> {
        let listed: Vec<(BankId, LessonId)> = self.read(&source_setting(source));
        let linked = |(bank, lesson)| {
            let link = self.links(&bank, &lesson).into_iter().find(|link| link.ids.contains(source))?;
            Some(LinkedLesson { bank, lesson, relation: link.relation, is_taken_back: link.is_taken_back })
        };
        listed.into_iter().filter_map(linked).collect()
    }

    /// Those of [`Self::lessons_of`] that rest on the source.
    pub fn supported_by(&self, source: &SourceId) -> Vec<LessonId> {
        let mut listed: Vec<(BankId, LessonId)> = self.read(&source_setting(source));
        let supports = |link: &Link| !link.is_taken_back && link.ids.contains(source);
        listed.retain(|(bank, lesson)| self.links(bank, lesson).iter().any(supports));
        listed.into_iter().map(|(_, lesson)| lesson).collect()
    }

    /// Whether this node must go on teaching a lesson without the support of a linked source.
    pub fn has_other_support(&self, bank: &BankId, lesson: &LessonId, ids: &[SourceId]) -> Result<bool> {
        let mut links = self.links(bank, lesson);
        take_back(&mut links, ids);
        self.is_supported(bank, lesson, &links)
    }

    /// Like [`Self::has_other_support`], for a source that wrote the lesson and may have no link.
    pub(crate) fn outlasts_writer(&self, bank: &BankId, lesson: &LessonId, ids: &[SourceId]) -> Result<bool> {
        let mut links = self.links(bank, lesson);
        add_writer(&mut links, ids);
        take_back(&mut links, ids);
        self.is_supported(bank, lesson, &links)
    }

    fn is_supported(&self, bank: &BankId, lesson: &LessonId, links: &[Link]) -> Result<bool> {
        // Without a link to its writer, the lesson comes from a source that was never corrected.
        if links.iter().any(|link| !link.is_taken_back) || links.iter().all(|link| link.relation != Relation::Wrote) {
            return Ok(true);
        }
        let catalogue = self.0.catalogue();
        let me = self.0.author();
        let Some((.., standing)) = catalogue.standing(lesson, Some(&self.0.shard_of(bank, lesson))) else {
            return Ok(false);
        };
        let is_taught_by_person = standing.evidence.iter().any(|evidence| !is_automatic(evidence));
        // A member withdraws only its own claim, but a curator withdraws the lesson for all of its authors.
        let overrules_others = standing.authors.iter().any(|author| *author != me) && self.0.library().curates(bank);
        // A rule also rests on the runs behind its earlier versions, which may be another site's.
        let has_earlier_runs = catalogue
            .lesson(lesson)?
            .is_some_and(|it| it.class().is_rule() && it.tags.iter().any(|tag| History::is_tag(tag)));
        Ok(standing.helped > 0
            || has_earlier_runs
            || standing.endorsed > 0
            || is_taught_by_person
            || overrules_others
            || self.published_runs(bank, lesson)? > links.len()
            || self.0.library.is_pinned(bank, lesson, Recipients::ThisNode))
    }

    /// A lower bound on the lesson's writer and confirmations on this node, which includes those without a link.
    fn published_runs(&self, bank: &BankId, lesson: &LessonId) -> Result<usize> {
        let mut runs = 0;
        for record in self.0.catalogue().claims(bank, lesson)?.iter().filter(|it| it.author() == self.0.author()) {
            match record.claim() {
                // The first claim counts the runs that the lesson was extracted from together, as for a contrast.
                Claim::Taught { evidence, .. } if runs == 0 && evidence.run_digest.is_some() => runs = 1,
                Claim::Taught { evidence, .. } => runs = evidence.attempts.max(1) as usize,
                Claim::Withdrawn { .. } => runs = 0,
                _ => {}
            }
        }
        Ok(runs)
    }

    /// Changes a lesson's links, and lists the lesson for each of their sources.
    fn update(&self, bank: &BankId, lesson: &LessonId, change: impl FnOnce(&mut Vec<Link>)) -> Result<()> {
        let _updating = self.0.linking.lock();
        let before = self.links(bank, lesson);
        let mut links = before.clone();
        change(&mut links);
        if links == before {
            return Ok(());
        }
        let mut settings: Settings = vec![(lesson_setting(bank, lesson), canonical::encode(&links))];
        for source in links.iter().flat_map(|link| &link.ids) {
            let name = source_setting(source);
            let mut listed: Vec<(BankId, LessonId)> = self.read(&name);
            if !listed.contains(&(*bank, *lesson)) && settings.iter().all(|(other, _)| *other != name) {
                listed.drain(..listed.len().saturating_sub(MAX_LESSONS - 1));
                listed.push((*bank, *lesson));
                settings.push((name, canonical::encode(&listed)));
            }
        }
        self.0.write_settings(bank, &settings)
    }

    fn links(&self, bank: &BankId, lesson: &LessonId) -> Vec<Link> {
        self.read(&lesson_setting(bank, lesson))
    }

    fn read<T: Serialize + DeserializeOwned>(&self, name: &str) -> Vec<T> {
        let bytes = self.0.store.setting(name);
        bytes.and_then(|bytes| canonical::decode::<Vec<T>, MAX_SETTING_BYTES>(&bytes).ok()).unwrap_or_default()
    }
}

fn add_writer(links: &mut Vec<Link>, ids: &[SourceId]) {
    match links.iter_mut().find(|link| link.is_of(ids)) {
        Some(link) => link.relation = Relation::Wrote,
        None => links.push(Link::new(ids, Relation::Wrote)),
    }
}

fn take_back(links: &mut [Link], ids: &[SourceId]) {
    for link in links.iter_mut().filter(|link| link.is_of(ids)) {
        link.is_taken_back = true;
    }
}

fn lesson_setting(bank: &BankId, lesson: &LessonId) -> String {
    format!("sources-of:{}", &blake3::hash(format!("{bank} {lesson}").as_bytes()).to_hex()[..32])
}

fn source_setting(source: &SourceId) -> String {
    format!("lessons-of:{source}")
}
