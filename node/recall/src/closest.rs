//! Finds a project's lessons that are most like a text, so that an author can confirm or replace them.

use std::collections::BTreeSet;

use folklore_banks::{all_shards, wait};
use folklore_protocol::{BankId, Lesson};
use folklore_scope::environment;
use folklore_store::{
    catalogue::{Query, QueryOptions},
    lesson_class::LessonMark,
    sameness::Wording,
};

use super::{
    Candidate, Library, Selector, TextOrigin,
    conflicts::may_conflict,
    network_recall::{Gathered, SearchPlan, SearchPolicy},
    tag_cache::CANDIDATES,
};

/// A lesson that shares less of its terms with the text is about something else.
const MIN_OVERLAP: f32 = 0.3;

impl Library {
    /// Asks the holders of a query-only bank for the `limit` best matches of each text, however weak, and for the
    /// project's main lessons. Blocks.
    pub fn ask_for_closest(&self, bank: &BankId, project: Option<&String>, texts: &[String], limit: usize) -> Gathered {
        let (Some(info), Some((first, others))) = (self.bank_info(bank), texts.split_first()) else {
            return Gathered::default();
        };
        let options = QueryOptions { k: limit, min_score: Some(0.0), ..QueryOptions::default() };
        let plan_for = |query: &Query, project| {
            let policy = SearchPolicy::Injection { project, is_hook: false };
            SearchPlan::new(&self.catalogue, all_shards(&self.catalogue, &info), query, &options, policy)
        };
        let query = Query::new(first);
        let mut plan = plan_for(&query, project);
        for text in others {
            plan.append(plan_for(&Query::new(text), None));
        }
        wait(plan.ask(&self.engine)).judge(&self.catalogue, &query)
    }
}

impl Selector<'_> {
    /// Up to `limit` lessons of the audience's own environment that it may be given. `text` finds them, and those most like
    /// `wording` come first.
    pub fn closest(&self, text: &str, wording: &Wording, limit: usize) -> Vec<Candidate> {
        let mut found: Vec<Candidate> =
            self.triggered(text, TextOrigin::Prompt).into_iter().map(|it| it.candidate).collect();
        found.extend(self.ranked(text));
        found.extend(self.eligibility.remote.iter().filter_map(|hit| self.eligibility.remote_candidate(hit)));
        // In a bank of many projects, the best matches may all be other projects' lessons.
        for project in &self.eligibility.projects {
            for tag in [LessonMark::Fact.tag(), LessonMark::Decision.tag(), LessonMark::Instruction.tag()] {
                found.extend(self.eligibility.tagged(&[project, tag]));
            }
        }
        let mut ids = BTreeSet::new();
        found.retain(|it| ids.insert(it.lesson.id()) && self.eligibility.is_in_scope(&it.lesson));
        found.retain(|it| environment::is_same(&it.lesson.tags, &self.eligibility.audience.projects));
        let mut scored = Vec::new();
        for candidate in found {
            let known = Wording::of(&candidate.lesson);
            let bonus = if wording.shares_trigger(&known) { MIN_OVERLAP } else { 0.0 };
            scored.push((wording.overlap(&known) + bonus, candidate));
        }
        scored.retain(|(score, _)| *score >= MIN_OVERLAP);
        scored.sort_by(|(one, _), (other, _)| other.total_cmp(one));
        let is_given = |it: &Candidate| self.eligibility.is_valid(&it.lesson) && !self.eligibility.is_held(&it.lesson);
        scored.into_iter().map(|(_, candidate)| candidate).filter(is_given).take(limit).collect()
    }

    /// The project's rules that read like the opposite of `rule`.
    pub fn opposite_rules(&self, rule: &Lesson) -> Vec<Candidate> {
        let mut rules = self.eligibility.in_project(LessonMark::Instruction.tag());
        rules.retain(|it| self.eligibility.is_in_scope(&it.lesson) && may_conflict(rule, &it.lesson));
        rules.retain(|it| self.eligibility.is_valid(&it.lesson) && !self.eligibility.is_held(&it.lesson));
        rules
    }

    /// The best trusted matches of `text`, however weak.
    fn ranked(&self, text: &str) -> Vec<Candidate> {
        let mut found = Vec::new();
        for &bank in &self.eligibility.banks {
            let options =
                QueryOptions { k: CANDIDATES, bank: Some(bank), min_score: Some(0.0), ..QueryOptions::default() };
            let hits = self.library.catalogue.recall_each(text, &[options], &[]).pop().unwrap_or_default().hits;
            let trusted = hits.into_iter().filter(|hit| self.eligibility.trusts(bank, &hit.lesson.id()));
            found.extend(trusted.map(|hit| Candidate { lesson: hit.lesson, bank, standing: hit.standing }));
        }
        found
    }
}
