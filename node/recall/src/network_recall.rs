//! The steps that every recall shares: plan the searches, ask the holders, judge their answers, and cache what was used.
//!
//! Explicit recall and automatic injection differ only in their [`SearchPolicy`]. The cache stands in for silent banks.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_api::{AskedPeers, DEFAULT_DEADLINE_MS, Scope};
use folklore_banks::EngineHandle;
use folklore_fixes::tags::{TRIGGERS, Tags};
use folklore_privacy::redacted;
use folklore_protocol::{
    BankId, Lesson, LessonId, RankedLesson, Search, SearchOutcome, canonical::shorten, message::MAX_QUERY_BYTES,
};
use folklore_scope::{PATHS_TAG, TEAM_TAG};
use folklore_store::{
    catalogue::{Catalogue, Query, QueryOptions, RemoteHits},
    lesson_class::Classified,
    phrases::without_escapes,
    run::{clean, elide},
    storage::bank::BankInfo,
};
use futures::future::join_all;
use tracing::Instrument;

use super::serving::keep_context;

/// Half of the time that a hook waits for the daemon.
const HOOK_DEADLINE_MS: u64 = 400;
/// The re-ranker's time for a prompt: half of what a hook has left after the holders' deadline.
pub(crate) const RERANK_UNASKED: Duration = Duration::from_millis(HOOK_DEADLINE_MS / 2);
/// Its time for a caller that asks for lessons. That suffices to embed all hits of peers.
pub const RERANK_EXPLICIT: Duration = Duration::from_secs(2);

/// The names of a project that are ranked. With the main search and the team's ranking, that stays within the eight
/// searches that a holder serves at once for one peer.
const MAX_RANKED_NAMES: usize = 6;
/// The size of the search in the cache that stands in for a ranking.
const CACHED_RANKING_HITS: u32 = 8;

/// What a query is for. This decides which holders are asked, for what, and for how long.
#[derive(Clone, Copy)]
pub enum SearchPolicy<'a> {
    /// Any match, held lessons included. Asks for query-only banks, and with scope `network` for the others too.
    Explicit { scope: Scope, within_ms: u64 },
    /// Only lessons that may be injected, and only for query-only banks. A public bank never learns the project's tag,
    /// and gets a hook's queries only if the user opted in.
    Injection { project: Option<&'a String>, is_hook: bool },
}

/// One bank's part in a query.
struct BankSearch {
    bank: BankInfo,
    search: Search,
    /// With 0, nothing is sent and only the cache is searched.
    within_ms: u64,
    /// Whether its holders may see more of a failure than the error line.
    may_see_output: bool,
}

/// The searches of one query.
pub struct SearchPlan {
    searches: Vec<BankSearch>,
    /// The banks that are searched in this node's own copy.
    held: Vec<BankInfo>,
}

/// The responses to a query, before they are judged.
pub struct Responses {
    outcomes: Vec<(BankSearch, SearchOutcome)>,
    /// The held shards whose copy may lack records, and for which no complete holder has answered.
    incomplete: Vec<BankInfo>,
}

/// The candidates for a query, and their origin.
#[derive(Default)]
pub struct Gathered {
    pub hits: RemoteHits,
    /// A holder's candidates for the briefing, for each bank that has sent those for the project's main name. Those for
    /// its other names and for the team follow.
    pub(crate) rankings: BTreeMap<BankId, Vec<RankedLesson>>,
    pub peers: AskedPeers,
    /// Banks that have other members, none of which answered from a complete copy.
    pub unanswered: Vec<BankInfo>,
    /// Those of `unanswered` for which the cache stood in.
    cached: BTreeSet<BankId>,
    /// Those of `unanswered` for which only holders that are behind answered.
    behind: BTreeSet<BankId>,
}

impl SearchPlan {
    /// A search for each of `banks` that `policy` asks for. Blocks on the disk.
    pub fn new(
        catalogue: &Catalogue,
        mut banks: Vec<BankInfo>,
        query: &Query,
        options: &QueryOptions,
        policy: SearchPolicy<'_>,
    ) -> Self {
        let search = LazyCell::new(|| query.to_search(options));
        let plan = |bank: BankInfo| match (policy, catalogue.query_only(&bank.id)) {
            (SearchPolicy::Explicit { scope: Scope::Local, .. } | SearchPolicy::Injection { .. }, None) => None,
            (SearchPolicy::Explicit { within_ms, .. }, _) => {
                Some(BankSearch { bank, search: search.clone(), within_ms, may_see_output: false })
            }
            (SearchPolicy::Injection { project, is_hook }, Some(settings)) => {
                let mut search = search.clone();
                search.injectable_only = true;
                let project = if bank.is_public() { None } else { project };
                search.project = project.map(|tag| project_label(tag));
                let within_ms = match (is_hook, bank.is_public() && !settings.hook_queries) {
                    (true, true) => 0,
                    (true, false) => HOOK_DEADLINE_MS,
                    (false, _) => DEFAULT_DEADLINE_MS,
                };
                let may_see_output = !bank.is_public() && (!is_hook || settings.hook_queries);
                Some(BankSearch { bank, search, within_ms, may_see_output })
            }
        };
        banks.retain(|bank| !catalogue.has_left(&bank.id));
        let held = banks.iter().filter(|bank| catalogue.query_only(&bank.id).is_none()).cloned().collect();
        Self { searches: banks.into_iter().filter_map(plan).collect(), held }
    }

    /// Also asks for the lessons that have a phrase in the output of a failed call. The main search
    /// has only the error line, which is all that a public bank gets, and all that a hook sends unless the user opted in.
    pub(crate) fn add_phrase_searches(&mut self, output: &str, project: Option<&String>) {
        let search = LazyCell::new(|| {
            // A search for no hits is answered with the matches of phrases alone.
            let mut search = Search::default();
            let text = redacted(&clean(&without_escapes(output)));
            search.text = shorten(&elide(&text, MAX_QUERY_BYTES), MAX_QUERY_BYTES);
            search.injectable_only = true;
            search.project = project.map(|tag| project_label(tag));
            search
        });
        let allowed = self.searches.iter().filter(|main| main.may_see_output);
        let added: Vec<BankSearch> =
            allowed.map(|main| BankSearch { bank: main.bank.clone(), search: search.clone(), ..*main }).collect();
        self.searches.extend(added);
    }

    /// Also asks each bank that is told the project for the ranking of each of its `names`, the main one first, and for
    /// that of the team's lessons. Messages of their own leave the matches their room.
    pub(crate) fn add_ranking_searches(&mut self, names: &[String]) {
        let mut added = Vec::new();
        // A holder of several shards may be too busy for the last ones, so each shard's main name goes first.
        for tag in names.iter().take(MAX_RANKED_NAMES).map(String::as_str).chain([TEAM_TAG]) {
            for main in self.searches.iter().filter(|main| main.search.project.is_some()) {
                let mut search = Search::default();
                search.injectable_only = true;
                search.project = Some(project_label(tag));
                added.push(BankSearch { bank: main.bank.clone(), search, ..*main });
            }
        }
        self.searches.extend(added);
    }

    /// Waits for the holders no longer than a caller can who has only `time_left`. A fifth stays for the reply.
    pub(crate) fn fit_into(&mut self, time_left: Duration) {
        let limit_ms = u64::try_from((time_left - time_left / 5).as_millis()).unwrap_or(u64::MAX);
        for search in &mut self.searches {
            // With 0, the answer would not say that the holders were silent.
            search.within_ms = search.within_ms.min(limit_ms.max(1));
        }
    }

    /// Adds the searches of another query of the same banks.
    pub(crate) fn append(&mut self, other: Self) {
        self.searches.extend(other.searches);
    }

    /// Runs the searches concurrently.
    pub async fn ask(self, engine: &EngineHandle) -> Responses {
        let one = |part: BankSearch| async move {
            // The log gets only a prefix, because a bank's full id grants access to it.
            let span = tracing::info_span!("search", bank = %format!("{:.16}", part.bank.id.to_string()));
            let outcome = engine.search(part.bank.id, part.search.clone(), part.within_ms).instrument(span).await;
            // While the daemon stops, the search counts as unanswered.
            (part, outcome.unwrap_or_default())
        };
        let outcomes = join_all(self.searches.into_iter().map(one)).await;
        let is_answered = |bank: &BankInfo| outcomes.iter().any(|(part, it)| part.bank == *bank && it.is_complete);
        let mut incomplete = self.held;
        incomplete.retain(|bank| engine.has_incomplete_copy(&bank.id) && !is_answered(bank));
        Responses { outcomes, incomplete }
    }
}

impl Responses {
    /// Blocks on the disk.
    pub fn judge(self, catalogue: &Catalogue, query: &Query) -> Gathered {
        let behind = self.incomplete.iter().map(|bank| bank.id).collect();
        let mut gathered = Gathered { behind, unanswered: self.incomplete, ..Gathered::default() };
        let mut answered = BTreeSet::new();
        let mut silent = BTreeSet::new();
        let mut asked_for_ranking = BTreeSet::new();
        let mut projects = BTreeMap::<BankId, Vec<String>>::new();
        for (BankSearch { bank, mut search, within_ms, .. }, outcome) in self.outcomes {
            answered.extend(outcome.answers.iter().map(|(peer, _)| *peer));
            silent.extend(outcome.silent.iter().copied());
            let has_answer = !outcome.answers.is_empty();
            // A failed write is logged, and the next answer brings the records again.
            keep_context(catalogue, &bank.id, outcome.answers.iter().flat_map(|(_, found)| &found.context));
            let is_for_ranking = search.is_for_ranking();
            if is_for_ranking {
                let is_main_name = asked_for_ranking.insert(bank.id);
                if let Some(ranking) = outcome.answers.iter().find_map(|(_, found)| found.ranking.as_deref()) {
                    gathered.add_ranking(bank.id, ranking, is_main_name);
                }
            }
            catalogue.add_answers(&mut gathered.hits, &bank.id, outcome.answers);
            let is_secondary = search.hits == 0;
            if is_secondary && !is_for_ranking {
                continue;
            }
            if let Some(project) = &search.project {
                projects.entry(bank.id).or_default().push(project.clone());
            }
            // The main search of the same bank reports its state. Only a lost ranking is reported besides.
            if outcome.is_complete || (is_secondary && has_answer) {
                continue;
            }
            if catalogue.query_only(&bank.id).is_some() {
                if is_for_ranking {
                    search.hits = CACHED_RANKING_HITS;
                }
                catalogue.add_cached(&mut gathered.hits, &bank.id, query, &search);
                gathered.cached.insert(bank.id);
            }
            let is_listed = gathered.unanswered.contains(&bank);
            if within_ms > 0 && !is_listed && (outcome.has_holders || gathered.cached.contains(&bank.id)) {
                if has_answer {
                    gathered.behind.insert(bank.id);
                }
                gathered.unanswered.push(bank);
            }
        }
        for (bank, projects) in &projects {
            cache_for_unsent_text(catalogue, &gathered.hits, bank, projects);
        }
        gathered.peers = AskedPeers::of(&answered, &silent);
        gathered
    }
}

fn project_label(tag: &str) -> String {
    shorten(&redacted(tag), Search::MAX_LABEL_BYTES)
}

/// Commands, file names and the output of successful calls are never sent to a holder, so only cached lessons can match
/// them. They take at most half of the cache, which also keeps the lessons that agents were given and may still rate.
fn cache_for_unsent_text(catalogue: &Catalogue, hits: &RemoteHits, bank: &BankId, projects: &[String]) {
    let room = catalogue.query_only(bank).map_or(0, |settings| settings.cache_lessons.div_ceil(2));
    let is_needed = |lesson: &Lesson| {
        let tags = &lesson.tags;
        tags.has(PATHS_TAG) || lesson.class().is_fix() || (tags.has(TRIGGERS) && projects.iter().any(|it| tags.has(it)))
    };
    let lessons = hits.iter().filter(|hit| hit.bank == *bank).map(|hit| &hit.offer.lesson);
    let ids = lessons.filter(|lesson| is_needed(lesson)).take(room).map(|lesson| lesson.id());
    let new: Vec<LessonId> = ids.filter(|id| matches!(catalogue.lesson(id), Ok(None))).collect();
    catalogue.cache_used(hits, &new);
}

impl Gathered {
    /// Without the ranking for the main name, the others are dropped, so that the briefing ranks all hits itself.
    fn add_ranking(&mut self, bank: BankId, ranking: &[RankedLesson], is_main_name: bool) {
        if is_main_name {
            self.rankings.insert(bank, ranking.to_vec());
        } else if let Some(merged) = self.rankings.get_mut(&bank) {
            let known: BTreeSet<LessonId> = merged.iter().map(|it| it.id).collect();
            merged.extend(ranking.iter().filter(|it| !known.contains(&it.id)).copied());
        }
    }

    /// Says which banks did not answer or are behind, and what was searched instead.
    pub fn note(&self) -> Option<String> {
        let (behind, silent): (Vec<_>, Vec<_>) = self.unanswered.iter().partition(|it| self.behind.contains(&it.id));
        let (cached, copied): (Vec<_>, Vec<_>) = silent.into_iter().partition(|it| self.cached.contains(&it.id));
        let cases = [
            ("no answer", cached, "fell back to the offline cache and this node's lessons"),
            ("no answer", copied, "fell back to the local copy"),
            ("a partial answer", behind, "the holder is behind or cut off, so lessons and corrections may be missing"),
        ];
        let mut sentences = Vec::new();
        for (answer, banks, consequence) in cases.iter().filter(|(_, banks, _)| !banks.is_empty()) {
            // Another node chose the name of a joined bank, so it is redacted and quoted.
            let names: Vec<String> = banks.iter().map(|bank| format!("{:?}", redacted(&bank.name))).collect();
            let noun = if names.len() == 1 { "bank" } else { "banks" };
            sentences.push(format!("{answer} from {noun} {}: {consequence}", names.join(", ")));
        }
        (!sentences.is_empty()).then(|| sentences.join("; "))
    }
}
