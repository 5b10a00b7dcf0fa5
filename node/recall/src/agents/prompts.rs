//! Infers an agent from its system prompt and tools, and from the prompts that this site has seen before.
//!
//! A [description](crate::kind_of_work) covers a prompt's first words. A new opening paragraph changes those,
//! so a run with an edited prompt gets the earlier tag beside its own, and with it the agent's rules, evidence and
//! cases. Notes on a customer change them too, and so do retrieved passages, so a prompt that differs in every run is
//! described by its fixed text. Prompts that begin alike may still be for different [jobs](crate::agents::jobs). Only hashes
//! are kept, without any names.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::PathBuf,
    slice,
    sync::LazyLock,
};

use folklore_config::private_files::FileError;
use folklore_privacy::PromptAndTools;
use folklore_stats::{CountsFile, short_hash};
use folklore_store::example::agent::may_be_same;
use regex::Regex;
use serde::{Deserialize, Serialize};

use super::{
    AgentName,
    jobs::{JobTag, Jobs, Sighting},
};
use crate::kind_of_work::{MAX_WORK_TAGS, description, has_prompt, have_other_tools, plain_words, tools_sketch};

const MAX_PROMPTS: usize = 128;
const CLAUSES_PER_END: usize = 48;
/// A shorter prompt, such as "You are a helpful assistant", is part of many agents' prompts.
const MIN_WORDS: usize = 8;
const MIN_KEPT_PERCENT: usize = 75;
/// A prompt's fixed text ends where this many other prompts, each used by a single run, go on in different ways.
/// Agents that share an opening go on differently too, but their prompts recur.
const MIN_VARIANTS: usize = 3;
/// A prompt's use is noted this seldom, so that most requests leave the file as it is.
const USE_INTERVAL_MS: u64 = 3_600_000;

static CLAUSE_END: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[.!?:;,।]\s|[\n。，：；！？]").expect("the pattern is valid"));

/// The hash of a clause's plain words, and their number.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Clause(String, usize);

/// The latest prompt that had a tag.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Prompt {
    clauses: Vec<Clause>,
    first_ms: u64,
    /// When it or an edit of it was last used.
    used_ms: u64,
    /// The hash of its run, until a second run has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    only_run: Option<String>,
    /// The first tag of its agent, from which the agent's name is generated. `None` stands for its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    first_tag: Option<String>,
    /// The tag of its fixed text, if the rest varies between runs.
    #[serde(rename = "opening_tag", skip_serializing_if = "Option::is_none")]
    fixed_tag: Option<String>,
    /// Only one of the prompts with like tags has their jobs.
    #[serde(skip_serializing_if = "Jobs::is_empty")]
    jobs: Jobs,
}

/// The clauses that a prompt shares with other runs' prompts, which differ after them or before them.
struct FixedText {
    clauses: Range<usize>,
    /// The tags of those other prompts.
    variants: Vec<String>,
}

type Prompts = BTreeMap<String, Prompt>;

impl Prompt {
    /// Agents that share a long paragraph differ before or after it, so both ends must be there.
    fn is_largely_in(&self, hashes: &BTreeSet<&str>) -> bool {
        let is_kept = |clause: &&Clause| hashes.contains(clause.0.as_str());
        if !self.clauses.first().into_iter().chain(self.clauses.last()).all(|clause| is_kept(&clause)) {
            return false;
        }
        let words: usize = self.clauses.iter().map(|clause| clause.1).sum();
        let kept: usize = self.clauses.iter().filter(is_kept).map(|clause| clause.1).sum();
        words >= MIN_WORDS && 100 * kept >= MIN_KEPT_PERCENT * words
    }
}

/// The system prompts that this site has seen, by their descriptions.
pub(super) struct KnownPrompts {
    file: CountsFile<Prompts>,
    is_for_import: bool,
}

impl KnownPrompts {
    pub fn open(path: PathBuf) -> Self {
        Self { file: CountsFile::open(path), is_for_import: false }
    }

    pub fn for_import() -> Self {
        Self { file: CountsFile::in_memory(Prompts::new()), is_for_import: true }
    }

    /// Notes a run's prompt, and returns the descriptions of its agent: its own, its first, and then its latest.
    pub fn note(&self, operator: &PromptAndTools, run: &str, now_ms: u64) -> Vec<String> {
        let tools = operator.tool_names();
        let Some(tag) = description(plain_words(operator.prompt()), &tools) else { return Vec::new() };
        let words = words_by_clause(operator.prompt());
        let clauses = Vec::from_iter(words.iter().map(|words| Clause(short_hash(&words.join(" ")), words.len())));
        let (fixed, versions) = self.file.read(|known| {
            let fixed = fixed_opening(known, &tag, &clauses).or_else(|| fixed_passage(known, &tag, &clauses));
            (fixed, earlier_versions(known, &tag, &clauses))
        });
        let fixed_tag =
            fixed.as_ref().and_then(|it| description(words[it.clauses.clone()].iter().flatten().copied(), &tools));

        let mut tags = Vec::from_iter(fixed_tag.clone());
        for further in [tag.clone()].into_iter().chain(versions) {
            add_unlike(&mut tags, further);
        }
        let prompt = Prompt {
            clauses: ends_of(&clauses),
            first_ms: now_ms,
            used_ms: now_ms,
            only_run: Some(short_hash(run)),
            fixed_tag,
            ..Prompt::default()
        };
        let has_job = fixed.is_none() && has_prompt(&tag);
        let recurs_since_ms = self.file.read(|known| {
            known.get(&tag).filter(|it| it.only_run.is_none() && it.clauses == prompt.clauses).map(|it| it.first_ms)
        });
        self.remember(tag.clone(), prompt, &tags, fixed.map(|it| it.variants).unwrap_or_default());
        if has_job {
            let prompt = short_hash(&String::from_iter(clauses.iter().map(|clause| clause.0.as_str())));
            let sighting = Sighting {
                clauses: &words,
                tools: &tools,
                prompt,
                run: short_hash(run),
                now_ms,
                is_logged: self.is_for_import,
            };
            match self.note_job(&tag, &sighting, recurs_since_ms) {
                JobTag { own: Some(own), is_apart: true } => return vec![own],
                JobTag { own: Some(own), is_apart: false } => add_unlike(&mut tags, own),
                JobTag { own: None, .. } => {}
            }
        }
        tags
    }

    /// `recurs_since_ms` is set if earlier runs had this very prompt. A home may have them from before it noted jobs.
    fn note_job(&self, tag: &String, sighting: &Sighting<'_>, recurs_since_ms: Option<u64>) -> JobTag {
        let (holder, unchanged) = self.file.read(|known| {
            let is_alike = |other: &String| may_be_same(slice::from_ref(other), slice::from_ref(tag));
            match known.iter().find(|(other, it)| !it.jobs.is_empty() && has_prompt(other) && is_alike(other)) {
                Some((holder, it)) => (holder.clone(), it.jobs.unchanged(sighting)),
                None => (tag.clone(), None),
            }
        });
        unchanged.unwrap_or_else(|| {
            self.file.update(|known| {
                let Some(Prompt { jobs, used_ms, .. }) = known.get_mut(&holder) else { return JobTag::default() };
                *used_ms = sighting.now_ms;
                if let Some(first_ms) = recurs_since_ms.filter(|_| jobs.is_empty()) {
                    *jobs = Jobs::established(sighting, first_ms);
                }
                jobs.note(sighting)
            })
        })
    }

    /// `related` are the descriptions of the prompt's run, and `variants` those of the others with its fixed text.
    fn remember(&self, tag: String, mut prompt: Prompt, related: &[String], variants: Vec<String>) {
        let now_ms = prompt.used_ms;
        let is_current = |it: &Prompt| {
            (&it.clauses, &it.fixed_tag) == (&prompt.clauses, &prompt.fixed_tag)
                && (it.only_run.is_none() || it.only_run == prompt.only_run)
                && now_ms.saturating_sub(it.used_ms) < USE_INTERVAL_MS
        };
        if self.file.read(|known| known.get(&tag).is_some_and(is_current)) {
            return;
        }
        self.file.update(|known| {
            if let Some(before) = known.get_mut(&tag) {
                prompt.jobs = std::mem::take(&mut before.jobs);
                prompt.first_ms = before.first_ms;
                prompt.first_tag.clone_from(&before.first_tag);
                if before.only_run != prompt.only_run {
                    prompt.only_run = None;
                }
            } else if prompt.fixed_tag.is_none() {
                prompt.first_tag = first_tag(known, related).cloned();
            }
            for variant in variants {
                known.entry(variant).and_modify(|it| it.fixed_tag.clone_from(&prompt.fixed_tag));
            }
            for version in related {
                known.entry(version.clone()).and_modify(|it| it.used_ms = now_ms);
            }
            known.insert(tag, prompt);
            if known.len() > MAX_PROMPTS
                && let Some(unused) = known.iter().min_by_key(|(_, it)| it.used_ms).map(|(tag, _)| tag.clone())
            {
                known.remove(&unused);
            }
        });
    }

    /// The generated name of the agent with this description. It stays the same through edits of the prompt.
    pub fn name_of(&self, tag: &String) -> String {
        self.file.read(|known| {
            let fixed = known.get(tag).and_then(|it| it.fixed_tag.as_ref());
            let first = fixed.or_else(|| first_tag(known, slice::from_ref(tag)));
            AgentName::generated(first.unwrap_or(tag)).to_string()
        })
    }

    /// The description of each known prompt or of its fixed text, and those of the jobs.
    pub fn tags(&self) -> Vec<String> {
        self.file.read(|known| {
            let prompts = known.iter().map(|(tag, it)| it.fixed_tag.as_ref().unwrap_or(tag));
            prompts.chain(known.values().flat_map(|it| it.jobs.own_tags())).cloned().collect()
        })
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.file.save()
    }
}

fn add_unlike(tags: &mut Vec<String>, further: String) {
    if tags.is_empty() || (tags.len() < MAX_WORK_TAGS && !may_be_same(tags, slice::from_ref(&further))) {
        tags.push(further);
    }
}

/// The first description that this site had of the agent with these `descriptions`.
fn first_tag<'a>(known: &'a Prompts, descriptions: &[String]) -> Option<&'a String> {
    let alike = known.iter().filter(|(tag, _)| may_be_same(slice::from_ref(*tag), descriptions));
    let (tag, earliest) = alike.min_by_key(|(_, it)| it.first_ms)?;
    Some(earliest.fixed_tag.as_ref().or(earliest.first_tag.as_ref()).unwrap_or(tag))
}

fn fixed_opening(known: &Prompts, tag: &str, clauses: &[Clause]) -> Option<FixedText> {
    // By the number of clauses that they share with this prompt: the other prompts, each with its next clause.
    let mut branches = BTreeMap::<usize, Vec<(&String, &Clause)>>::new();
    for (other, prompt) in known {
        if prompt.only_run.is_some() && other != tag && tools_sketch(other) == tools_sketch(tag) {
            let shared = prompt.clauses.iter().zip(clauses).take_while(|(one, other)| one == other).count();
            branches.entry(shared).or_default().extend(prompt.clauses.get(shared).map(|next| (other, next)));
        }
    }
    let (shared, variants) = branches.into_iter().find(|(shared, variants)| {
        let words: usize = clauses[..*shared].iter().map(|clause| clause.1).sum();
        let continuations = BTreeSet::from_iter(variants.iter().map(|(_, next)| &next.0));
        words >= MIN_WORDS && continuations.len() >= MIN_VARIANTS
    })?;
    Some(FixedText { clauses: 0..shared, variants: variants.into_iter().map(|(tag, _)| tag.clone()).collect() })
}

/// The instructions that follow a text which differs in every run, such as the passages retrieved for a question.
fn fixed_passage(known: &Prompts, tag: &String, clauses: &[Clause]) -> Option<FixedText> {
    // A prompt that has recurred by itself is an agent's, whatever boilerplate it shares with others.
    if known.get(tag).is_some_and(|it| it.only_run.is_none() && it.fixed_tag.is_none()) {
        return None;
    }
    // By the start and the end of a shared passage: the other prompts, each with its clause before that passage.
    let mut branches = BTreeMap::<(usize, usize), Vec<(&String, &Clause)>>::new();
    for (other, prompt) in known {
        let is_variant = prompt.only_run.is_some() && tools_sketch(other) == tools_sketch(tag);
        // Prompts with like tags are one agent's already, which keeps its name.
        if !is_variant || may_be_same(slice::from_ref(other), slice::from_ref(tag)) {
            continue;
        }
        for (passage, before) in shared_passages(clauses, &prompt.clauses) {
            // No more is kept of a long prompt's end.
            let start = passage.start.max(passage.end.saturating_sub(CLAUSES_PER_END));
            branches.entry((start, passage.end)).or_default().push((other, before));
        }
    }
    branches.retain(|_, variants| BTreeSet::from_iter(variants.iter().map(|(_, it)| &it.0)).len() >= MIN_VARIANTS);
    // Some runs share a retrieved passage too, but all share the instructions.
    let ((start, end), variants) = branches.into_iter().max_by_key(|(_, variants)| variants.len())?;
    Some(FixedText { clauses: start..end, variants: variants.into_iter().map(|(tag, _)| tag.clone()).collect() })
}

/// The passages of `own` that `other` has too, but not at its start. Each comes with the clause before it in `other`.
fn shared_passages<'a>(own: &[Clause], other: &'a [Clause]) -> Vec<(Range<usize>, &'a Clause)> {
    let positions = BTreeMap::from_iter(other.iter().enumerate().skip(1).map(|(at, clause)| (&clause.0, at)));
    let mut passages = Vec::new();
    let mut start = 1;
    while let Some(clause) = own.get(start) {
        let Some(&at) = positions.get(&clause.0) else {
            start += 1;
            continue;
        };
        let end = start + own[start..].iter().zip(&other[at..]).take_while(|(one, other)| one == other).count().max(1);
        if own[start..end].iter().map(|clause| clause.1).sum::<usize>() >= MIN_WORDS {
            passages.push((start..end, &other[at - 1]));
        }
        start = end;
    }
    passages
}

/// The tags of the prompts that this one is an edit of, or that are the same with other tools: the first, and then
/// the latest.
fn earlier_versions(known: &Prompts, tag: &str, clauses: &[Clause]) -> Vec<String> {
    let hashes: BTreeSet<&str> = clauses.iter().map(|clause| clause.0.as_str()).collect();
    let ends = ends_of(clauses);
    let mut versions = Vec::new();
    for (other, prompt) in known {
        let is_edit = prompt.is_largely_in(&hashes) && !have_other_tools(tag, other);
        if is_edit || (has_prompt(tag) && prompt.clauses == ends) {
            versions.push((prompt.first_ms, other.clone()));
        }
    }
    versions.sort();
    if let Some(later) = versions.get_mut(1..) {
        later.reverse();
    }
    versions.into_iter().map(|(_, tag)| tag).collect()
}

fn words_by_clause(prompt: &str) -> Vec<Vec<&str>> {
    let words = CLAUSE_END.split(prompt).map(|clause| Vec::from_iter(plain_words(clause)));
    words.filter(|words| !words.is_empty()).collect()
}

/// The clauses that are kept of a prompt.
fn ends_of(clauses: &[Clause]) -> Vec<Clause> {
    if clauses.len() <= 2 * CLAUSES_PER_END {
        return clauses.to_vec();
    }
    [&clauses[..CLAUSES_PER_END], &clauses[clauses.len() - CLAUSES_PER_END..]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLAIMS: &str = "You decide warranty claims for an online shop. Read each claim, and reply with one word.";
    const POEMS: &str = "Write short verses for greeting cards, and make every second line rhyme.";

    fn live() -> KnownPrompts {
        KnownPrompts { is_for_import: false, ..KnownPrompts::for_import() }
    }

    /// Eighty words that no other paragraph has.
    fn paragraph(name: &str) -> String {
        ('a'..='t').map(|it| format!("{name}{it} {it}{name} {name}{it}s {it}{name}s. ")).collect()
    }

    fn note(known: &KnownPrompts, prompt: &str, tools: &str, run: &str) -> Vec<String> {
        let tools = Vec::from_iter(tools.split_whitespace().map(|name| format!(r#"{{"name":"{name}"}}"#)));
        known.note(&PromptAndTools::new(prompt, tools.iter().map(String::as_str)).unwrap(), run, 1)
    }

    /// Whether the second agent, a prompt and a tool, gets the first one's tag.
    fn is_edit(agents: [(&str, &str); 2]) -> bool {
        let known = live();
        let [old, new] = agents.map(|(prompt, tools)| note(&known, prompt, tools, prompt));
        new[1..] == old[..]
    }

    #[test]
    fn the_same_prompt_with_other_tools_is_an_edit() {
        assert!(is_edit([(CLAIMS, "route"), (CLAIMS, "escalate")]));
    }

    #[test]
    fn an_opening_stands_for_prompts_that_vary_but_not_for_those_that_recur() {
        let known = live();
        let round = |round: &str| {
            ["one", "two", "three", "four", "five"].map(|name| {
                note(&known, &format!("{CLAIMS} {}", paragraph(name)), "find", &format!("{name} {round}")).remove(0)
            })
        };
        let first = round("first");
        assert_eq!(first[3], first[4]);
        assert!(first.iter().all(|tag| known.name_of(tag) == known.name_of(&first[4])));

        round("second");
        assert_eq!(BTreeSet::from_iter(round("third")).len(), 5);
    }

    #[test]
    fn instructions_stand_for_prompts_that_vary_before_them() {
        for after in ["", "question"] {
            let known = live();
            let established = format!("{}{CLAIMS}", paragraph("role"));
            let own = ["early", "late"].map(|run| note(&known, &established, "find", run));
            let tags = ["one", "two", "three", "four", "five"].map(|name| {
                let question = if after.is_empty() { String::new() } else { paragraph(&format!("{after}{name}")) };
                note(&known, &format!("{}{CLAIMS} {question}", paragraph(name)), "find", name).remove(0)
            });
            assert_eq!(tags[3], tags[4]);
            assert!(tags.iter().all(|tag| known.name_of(tag) == known.name_of(&tags[4])));
            assert_eq!(note(&known, &established, "find", "again"), own[1]);
        }
    }

    fn thrice(job: &str, minute: u64) -> [(&str, u64); 3] {
        [(job, minute); 3]
    }

    /// Runs the prompts in turn, each after a preamble and at its minute. Returns whether the last is the first's agent.
    fn ends_as_first_agent(runs: &[(&str, u64)]) -> bool {
        let known = live();
        let mut tags = Vec::new();
        for (number, (job, minute)) in (0_u64..).zip(runs) {
            let operator =
                PromptAndTools::new(&format!("{}{job}", paragraph("polite")), [r#"{"name":"find"}"#].into_iter())
                    .unwrap();
            tags.push(known.note(&operator, &number.to_string(), minute * 60_000 + number));
        }
        may_be_same(&tags[0], &tags[tags.len() - 1])
    }

    #[test]
    fn recurring_jobs_after_one_preamble_are_two_agents_while_both_are_in_use() {
        const BILLING: &str = "Look up what is owed, and send the right invoice to whoever asks for one before noon.";
        const AUDIT: &str = "Check old bills for mistakes, report them to your manager, and never write to a customer.";
        let both = [thrice(BILLING, 0), thrice(AUDIT, 1)].concat();
        assert!(!ends_as_first_agent(&both));
        assert!(ends_as_first_agent(&both[..5]), "the second job does not recur yet");
        assert!(ends_as_first_agent(&[&both[..], &[(BILLING, 2)]].concat()));
        assert!(ends_as_first_agent(&[&both[..], &[(AUDIT, 90)]].concat()), "the first job was rewritten");
        assert!(!ends_as_first_agent(&[&both[..], &[(BILLING, 600), (AUDIT, 1_500)]].concat()));

        let (reworded, longer) = (BILLING.replace("noon", "the evening"), format!("{BILLING} {AUDIT}"));
        for edit in [&reworded, &longer] {
            assert!(ends_as_first_agent(&[thrice(BILLING, 0), thrice(edit, 1)].concat()), "{edit}");
        }
        let closed = [BILLING, AUDIT].map(|job| format!("{job} Then say goodbye."));
        assert!(ends_as_first_agent(&[thrice(&closed[0], 0), thrice(&closed[1], 1)].concat()));
        let notes = ["one", "two", "three"].map(paragraph);
        let customers = notes.each_ref().map(|it| (it.as_str(), 2));
        assert!(ends_as_first_agent(&[&both[..], &customers, &[(AUDIT, 3)]].concat()), "a returning customer");
    }

    #[test]
    fn a_prompt_with_added_text_is_an_edit() {
        // With this paragraph the two tags differ. Tags that stay alike need no earlier one.
        let added = paragraph("brief");
        for new in [format!("{added}{CLAIMS}"), format!("{CLAIMS}\n{added}")] {
            assert!(is_edit([(CLAIMS, ""), (&new, "")]), "{new}");
            assert!(is_edit([(CLAIMS, "find"), (&new, "find")]), "{new}");
            assert!(!is_edit([(CLAIMS, "find"), (&new, "print")]), "{new}");
        }
    }

    #[test]
    fn shared_tools_or_boilerplate_make_no_edit() {
        let shared = paragraph("polite");
        let other = paragraph("rhyme");
        for (old, new) in [
            (CLAIMS.to_owned(), POEMS.to_owned()),
            (format!("{shared}{CLAIMS}"), format!("{other}{shared}{POEMS}")),
            (format!("{CLAIMS} {shared}"), format!("{POEMS} {other}{shared}")),
            ("You are a helpful assistant.".to_owned(), format!("You are a helpful assistant. {other}")),
        ] {
            assert!(!is_edit([(&old, ""), (&new, "")]), "{new}");
            assert!(!is_edit([(&old, "find"), (&new, "find")]), "{new}");
        }
    }
}
