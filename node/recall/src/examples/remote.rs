//! Both sides of a search for the examples of a bank or a shard that a node does not hold.
//!
//! It is an ordinary [`Search`] whose domain is the situation's group, so a holder that knows no examples finds nothing.

use std::time::Duration;

use folklore_pacing::timing;
use folklore_protocol::{BankId, LessonId, Record, Search, SearchHits, message::MAX_QUERY_BYTES};
use folklore_scope::environment;
use folklore_store::{
    catalogue::{ExampleQuery, RemoteHits},
    example::{Situation, SituationKey},
    run::elide,
};
use futures::future::join_all;

use crate::{Library, decisions::is_about_examples, kind_of_work::work_tags};

const HITS: u32 = 12;
const DEADLINE: Duration = Duration::from_millis(400);
/// A holder's time for its re-ranker.
const RERANK_WITHIN: Duration = Duration::from_millis(100);

impl Library {
    /// Adds the examples of those `banks` that are query-only here to `hits`. Returns whether all have answered.
    pub fn ask_for_examples(
        &self,
        banks: &[BankId],
        query: &ExampleQuery<'_>,
        within: Duration,
        hits: &mut RemoteHits,
    ) -> bool {
        let banks: Vec<BankId> = banks.iter().copied().filter(|it| self.catalogue.query_only(it).is_some()).collect();
        if banks.is_empty() {
            return true;
        }
        let search = to_search(query);
        let within_ms = within.min(timing::wait(DEADLINE)).as_millis() as u64;
        let searches = join_all(banks.iter().map(|bank| self.engine.search(*bank, search.clone(), within_ms)));
        let mut have_answered = true;
        for (bank, outcome) in banks.iter().zip(tokio::runtime::Handle::current().block_on(searches)) {
            let outcome = outcome.unwrap_or_default();
            have_answered &= !outcome.answers.is_empty();
            self.keep_example_switch(bank, outcome.answers.iter().flat_map(|(_, found)| &found.context));
            self.catalogue.add_answers(hits, bank, outcome.answers);
        }
        have_answered
    }

    fn keep_example_switch<'a>(&self, bank: &BankId, records: impl Iterator<Item = &'a Record>) {
        // A failed write is logged, and the next answer brings the records again.
        self.catalogue.store_context(bank, records.filter(|it| is_about_examples(it.claim())).collect());
    }
}

/// The first line of the text has the actions, separated by tabs.
fn to_search(ExampleQuery { situation, projects, template, work, .. }: &ExampleQuery<'_>) -> Search {
    let actions = situation.actions.join("\t");
    let mut search = Search::default();
    search.text =
        format!("{actions}\n{}", elide(&template.strip(&situation.prompt), MAX_QUERY_BYTES - actions.len() - 1));
    search.error_tags = vec![situation.key().tag()];
    search.error_tags.extend(work_tags(work).cloned());
    search.domain = Some(situation.group());
    search.project = projects.first().cloned();
    search.hits = HITS;
    search.injectable_only = true;
    search
}

/// A holder's answer. `None` if the search is for lessons.
pub(crate) fn serve(library: &Library, bank: &BankId, search: &Search) -> Option<SearchHits> {
    search.domain.as_deref().filter(|domain| Situation::is_group(domain))?;
    let key = SituationKey::in_tags(&search.error_tags)?;
    let (actions, prompt) = search.text.split_once('\n')?;
    if !library.has_examples(bank) {
        return Some(SearchHits::default());
    }
    let situation = Situation::after(actions.split_terminator('\t'), prompt);
    let is_of_environment = |tags: &[String]| environment::is_same(tags, search.project.as_slice());
    let mut query = ExampleQuery::new(std::slice::from_ref(bank), search.project.as_slice(), &situation, RERANK_WITHIN);
    query.key = key;
    query.admits = &is_of_environment;
    query.work = &search.error_tags;
    let nearest = library.catalogue.nearest_examples(&query, &RemoteHits::default()).examples;
    let ids: Vec<LessonId> = nearest.iter().take(search.hits as usize).map(|(it, _)| it.lesson.id()).collect();
    Some(library.catalogue.serve_search_after(bank, &Search::default(), &ids))
}
