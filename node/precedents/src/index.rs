//! The cases that count, in memory. It reads no clock and no file, so a backtest can use it without a site.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use folklore_protocol::BankId;
use folklore_scope::environment::{self, names_project};
use folklore_store::example::{Situation, agent::may_be_same};

use super::{
    accuracy,
    case::{Case, CaseAgent, CaseId, SituationHashes},
    disclosure::Disclosure,
    line::{Precedent, Wording},
    listing::Listing,
    search::{Task, search},
    shelf::{Row, Shelf, View},
    words::{excerpt, words},
};

const MAX_PRECEDENTS: usize = 6;
/// A precedent shows the rarest of its shared words, up to this size.
const MAX_WORDS_BYTES: usize = 72;

/// A case as the index takes it. Making one is most of the work of adding a case, and needs no lock.
pub struct IndexedCase {
    pub id: CaseId,
    pub agent: CaseAgent,
    pub graded_ms: u64,
    pub(crate) rows: Vec<Arc<Row>>,
}

impl IndexedCase {
    pub fn of(case: &Case) -> Arc<Self> {
        let rows = case.decisions.iter().map(|decision| Arc::new(Row::of(case, decision))).collect();
        Arc::new(Self { id: case.id, agent: case.agent.clone(), graded_ms: case.graded_ms, rows })
    }
}

/// The run that asks for precedents.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub bank: BankId,
    /// Its project's tags. Without any, the cases of every project apply. It gets those of only one environment.
    pub projects: &'a [String],
    /// Its work tags. Without any, the cases of every agent apply.
    pub work: &'a [String],
}

impl<'a> Reader<'a> {
    pub fn like(agent: &'a CaseAgent) -> Self {
        Self { bank: agent.bank, projects: agent.project.as_slice(), work: agent.work.as_slice() }
    }

    pub(crate) fn gets_cases_of(&self, agent: &CaseAgent) -> bool {
        let theirs = agent.project.as_slice();
        let is_for_any = !names_project(self.projects) || !names_project(theirs);
        let has_project = is_for_any || theirs.iter().all(|tag| self.projects.contains(tag));
        self.bank == agent.bank
            && has_project
            && environment::is_same(self.projects, theirs)
            && may_be_same(self.work, agent.work.as_slice())
    }
}

impl CaseAgent {
    /// Whether their cases are kept and measured together.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.bank == other.bank
            && self.project == other.project
            && self.work.is_some() == other.work.is_some()
            && (self.work == other.work || may_be_same(self.work.as_slice(), other.work.as_slice()))
    }
}

pub struct Query<'a> {
    pub reader: Reader<'a>,
    /// Without secrets, like the situations of cases.
    pub situation: &'a Situation,
    pub listing: &'a Listing,
    /// Whether a label that the reader's instructions lack may be put into a prompt.
    pub is_safe: &'a dyn Fn(&str) -> bool,
}

/// A shelf's new verdict, with the number of changes that it has covered.
pub(crate) struct Measurement {
    agent: CaseAgent,
    group: u32,
    changes: usize,
    weak_fields: BTreeSet<String>,
}

#[derive(Default)]
pub struct CaseIndex {
    cases: HashMap<CaseId, Arc<IndexedCase>>,
    shelves: Vec<Shelf>,
}

impl CaseIndex {
    /// Replaces any case with the same id.
    pub fn insert(&mut self, case: Arc<IndexedCase>) {
        self.remove(&case.id);
        for row in &case.rows {
            let group = row.context.group;
            let found = self.shelves.iter().position(|shelf| shelf.group == group && shelf.agent.is_same(&case.agent));
            let at = found.unwrap_or_else(|| {
                self.shelves.push(Shelf::new(case.agent.clone(), group));
                self.shelves.len() - 1
            });
            self.shelves[at].add(row.clone());
        }
        self.cases.insert(case.id, case);
    }

    pub(crate) fn remove(&mut self, id: &CaseId) {
        if self.cases.remove(id).is_some() {
            self.shelves.iter_mut().for_each(|shelf| shelf.remove(id));
            self.shelves.retain(|shelf| shelf.len > 0);
        }
    }

    pub(crate) fn has_cases_for(&self, reader: Reader<'_>) -> bool {
        self.shelves.iter().any(|shelf| reader.gets_cases_of(&shelf.agent))
    }

    /// The nearest first.
    pub fn precedents(&self, query: &Query<'_>) -> Vec<Precedent> {
        let context = SituationHashes::of(query.situation);
        let view = self.view(query.reader, context.group);
        if view.len() == 0 {
            return Vec::new();
        }
        let prompt = &query.situation.prompt;
        let own = words(prompt);
        let keys = Vec::from_iter(BTreeSet::from_iter(own.iter().map(|word| word.key)));
        let new = own.iter().filter(|word| !word.is_number && view.rows_with_word(word.key) == 0);
        let found = search(&view, &Task { words: &keys, new_words: new.count(), context, before: None });

        let disclosure = Disclosure::new(&view, query.listing, prompt, query.is_safe);
        let mut wording = Wording { view: &view, disclosure, reader: context };
        let precedents = found.groups.iter().filter_map(|group| {
            let mut bytes = 0;
            let ranges =
                found.words_of(group).filter_map(|key| Some(own.iter().find(|it| it.key == key)?.range.clone()));
            let fitting = ranges.take_while(|range| {
                let has_room = bytes < MAX_WORDS_BYTES;
                bytes += range.len() + 1;
                has_room
            });
            wording.precedent(&excerpt(prompt, fitting.collect()), &group.tallies)
        });
        precedents.take(MAX_PRECEDENTS).collect()
    }

    /// Measures the shelves that have changed enough, and stops or resumes their precedents.
    pub fn refresh(&mut self) {
        let measured = self.measure();
        self.apply(measured);
    }

    /// The slow half of [`Self::refresh`].
    pub(crate) fn measure(&self) -> Vec<Measurement> {
        let due = self.shelves.iter().filter(|shelf| accuracy::is_due(shelf.changes, shelf.len));
        let measure = |shelf: &Shelf| Measurement {
            agent: shelf.agent.clone(),
            group: shelf.group,
            changes: shelf.changes,
            weak_fields: accuracy::weak_fields(&self.view(Reader::like(&shelf.agent), shelf.group)),
        };
        due.map(measure).collect()
    }

    pub(crate) fn apply(&mut self, measured: Vec<Measurement>) {
        for Measurement { agent, group, changes, weak_fields } in measured {
            if let Some(shelf) = self.shelves.iter_mut().find(|shelf| shelf.group == group && shelf.agent == agent) {
                shelf.changes = shelf.changes.saturating_sub(changes);
                shelf.weak_fields = weak_fields;
            }
        }
    }

    /// The agents that get no precedents for some fields, with those fields.
    pub fn stopped(&self) -> Vec<(CaseAgent, BTreeSet<String>)> {
        let stopped = self.shelves.iter().filter(|shelf| !shelf.weak_fields.is_empty());
        stopped.map(|shelf| (shelf.agent.clone(), shelf.weak_fields.clone())).collect()
    }

    fn view(&self, reader: Reader<'_>, group: u32) -> View<'_> {
        View(self.shelves.iter().filter(|shelf| shelf.group == group && reader.gets_cases_of(&shelf.agent)).collect())
    }
}
