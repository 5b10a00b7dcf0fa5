//! Recognises a system prompt as an edit of an earlier one, although their [work tags](super::kind_of_work) differ.
//!
//! A tag covers only a prompt's start, so a new opening paragraph changes it. The run then gets the earlier tag beside
//! its own, and with it the agent's rules, evidence and cases. Only hashes of clauses are kept, without any names.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    slice,
    sync::LazyLock,
};

use folklore_store::example::agent::may_be_same;
use regex::Regex;
use serde::{Deserialize, Serialize};

use super::kind_of_work::{MAX_WORK_TAGS, have_other_tools, plain_words};
use crate::{
    config::private_files::FileError,
    stats::counts_file::{CountsFile, short_hash},
};

const MAX_PROMPTS: usize = 128;
const CLAUSES_PER_END: usize = 48;
/// A shorter prompt, such as "You are a helpful assistant", is part of many agents' prompts.
const MIN_WORDS: usize = 8;
const MIN_KEPT_PERCENT: usize = 75;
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
}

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

/// The system prompts that this site has seen, by their work tags.
pub(crate) struct PromptEdits(CountsFile<BTreeMap<String, Prompt>>);

impl PromptEdits {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// Notes a prompt with its tag, and returns the tags of its earlier versions: the first, and then the latest.
    pub fn note(&self, tag: &str, prompt: &str, now_ms: u64) -> Vec<String> {
        let mut clauses = clauses(prompt);
        let earlier = self.earlier_tags(tag, &clauses);
        if clauses.len() > 2 * CLAUSES_PER_END {
            clauses.drain(CLAUSES_PER_END..clauses.len() - CLAUSES_PER_END);
        }
        let is_current = |it: &Prompt| it.clauses == clauses && now_ms.saturating_sub(it.used_ms) < USE_INTERVAL_MS;
        if self.0.read(|known| known.get(tag).is_some_and(is_current)) {
            return earlier;
        }
        self.0.update(|known| {
            let first_ms = known.get(tag).map_or(now_ms, |it| it.first_ms);
            known.insert(tag.to_owned(), Prompt { clauses, first_ms, used_ms: now_ms });
            for tag in &earlier {
                known.entry(tag.clone()).and_modify(|it| it.used_ms = now_ms);
            }
            if known.len() > MAX_PROMPTS
                && let Some(unused) = known.iter().min_by_key(|(_, it)| it.used_ms).map(|(tag, _)| tag.clone())
            {
                known.remove(&unused);
            }
        });
        earlier
    }

    fn earlier_tags(&self, tag: &str, clauses: &[Clause]) -> Vec<String> {
        let hashes: BTreeSet<&str> = clauses.iter().map(|clause| clause.0.as_str()).collect();
        let mut versions: Vec<(u64, String)> = self.0.read(|known| {
            let edited = known.iter().filter(|(other, it)| it.is_largely_in(&hashes) && !have_other_tools(tag, other));
            edited.map(|(other, it)| (it.first_ms, other.clone())).collect()
        });
        versions.sort();
        if let Some(later) = versions.get_mut(1..) {
            later.reverse();
        }
        let mut tags = vec![tag.to_owned()];
        for (_, version) in versions {
            if tags.len() < MAX_WORK_TAGS && !may_be_same(&tags, slice::from_ref(&version)) {
                tags.push(version);
            }
        }
        tags.split_off(1)
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

fn clauses(prompt: &str) -> Vec<Clause> {
    let words = CLAUSE_END.split(prompt).map(|clause| Vec::from_iter(plain_words(clause)));
    words.filter(|words| !words.is_empty()).map(|words| Clause(short_hash(&words.join(" ")), words.len())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{privacy::sanitize::OperatorText, recall::kind_of_work::work_tag};

    const CLAIMS: &str = "You decide warranty claims for an online shop. Read each claim, and reply with one word.";
    const POEMS: &str = "Write short verses for greeting cards, and make every second line rhyme.";

    /// Eighty words that no other paragraph has.
    fn paragraph(name: &str) -> String {
        ('a'..='t').map(|it| format!("{name}{it} {it}{name} {name}{it}s {it}{name}s. ")).collect()
    }

    /// Whether the second agent, a prompt and a tool, gets the first one's tag.
    fn is_edit(agents: [(&str, &str); 2]) -> bool {
        let home = tempfile::tempdir().unwrap();
        let edits = PromptEdits::open(home.path().join("prompts.json"));
        let [(old, _), (_, earlier)] = agents.map(|(prompt, tool)| {
            let tools = Vec::from_iter(tool.split_whitespace().map(|name| format!(r#"{{"name":"{name}"}}"#)));
            let tag = work_tag(&OperatorText::new(prompt, tools.iter().map(String::as_str)).unwrap()).unwrap();
            let earlier = edits.note(&tag, prompt, 1);
            (tag, earlier)
        });
        earlier == [old]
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
