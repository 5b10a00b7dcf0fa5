//! Finds the fixed text that a program puts around its tasks, by comparing a prompt with others.

use foldhash::{HashMap, HashSet};

/// Prompts that share less text are not taken to have one template.
const MIN_SHARED_BYTES: usize = 16;
const LONG_BYTES: usize = 80;
/// A shorter template may be a sentence that some tasks happen to share.
const CERTAIN_BYTES: usize = 200;
/// The share of a template's prompts that must have a clause.
const MIN_SHARE: f32 = 0.8;
/// So few varying words are a name or a number, and the template has the subject.
const MAX_VALUE_WORDS: usize = 3;

type Clauses = HashSet<String>;

/// Some different prompts of a project.
#[derive(Debug, Default)]
pub struct Sample(Vec<Clauses>);

impl Sample {
    /// The number of prompts that it takes.
    pub const SIZE: usize = 16;

    /// Adds prompts until the sample is full.
    pub fn fill(&mut self, prompts: impl IntoIterator<Item = impl AsRef<str>>) {
        let mut prompts = prompts.into_iter();
        while self.0.len() < Self::SIZE
            && let Some(prompt) = prompts.next()
        {
            let clauses = clause_set(prompt.as_ref());
            if !self.0.contains(&clauses) {
                self.0.push(clauses);
            }
        }
    }

    /// The clauses that `prompt` shares with the prompts that are most like it. A project may have several templates.
    pub fn template_of(&self, prompt: &str) -> Template {
        let own = clause_set(prompt);
        let shared_with = |other: &Clauses| own.iter().filter(|it| other.contains(*it)).map(String::as_str).collect();
        let shared: Vec<Vec<&str>> = self.0.iter().filter(|it| **it != own).map(shared_with).collect();
        let template = Template::common_to(&shared, 1);
        // A short text that one prompt among several shares may be there by chance.
        if template.is_certain() || shared.len() == 1 { template } else { Template::common_to(&shared, 2) }
    }
}

/// The fixed clauses of a prompt.
#[derive(Debug, Default)]
pub struct Template(Clauses);

impl Template {
    /// The parts of a text that can be fixed or vary.
    pub fn clauses(text: &str) -> impl Iterator<Item = &str> {
        clauses(text).filter(|clause| has_word(clause)).map(str::trim)
    }

    /// The template of a text that has never varied.
    pub fn whole(text: &str) -> Self {
        Self(clause_set(text))
    }

    /// What a prompt has in common with those that are most like it, if they are at least `min_prompts`. Each element
    /// of `shared` has the clauses that it shares with one other prompt.
    pub fn common_to<'a>(shared: impl IntoIterator<Item = &'a Vec<&'a str>>, min_prompts: usize) -> Self {
        let bytes = |clauses: &[&str]| clauses.iter().map(|clause| clause.len()).sum::<usize>();
        let mut related = Vec::from_iter(shared);
        let most = related.iter().map(|it| bytes(it)).max().unwrap_or(0);
        related.retain(|it| bytes(it) >= MIN_SHARED_BYTES.max(most / 2));
        let mut counts: HashMap<&str, usize> = HashMap::default();
        for clause in related.iter().copied().flatten() {
            *counts.entry(clause).or_default() += 1;
        }
        counts.retain(|_, count| *count >= min_prompts && *count as f32 >= MIN_SHARE * related.len() as f32);
        let mut template = Self::default();
        template.extend(counts.into_keys());
        template
    }

    /// Makes some [clauses](Self::clauses) fixed.
    pub fn extend<'a>(&mut self, clauses: impl IntoIterator<Item = &'a str>) {
        self.0.extend(clauses.into_iter().filter(|clause| !clause.is_empty()).map(String::from));
    }

    /// Adds the clauses of another template.
    pub fn add(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Drops the clauses that `text` lacks.
    pub fn keep_shared(&mut self, text: &str) {
        let shared: HashSet<&str> = Self::clauses(text).collect();
        self.0.retain(|clause| shared.contains(clause.as_str()));
    }

    /// Whether a prompt has more than one clause, so that some could be fixed.
    pub(crate) fn may_be_in(prompt: &str) -> bool {
        clauses(prompt).nth(1).is_some()
    }

    /// Whether the subject of `prompt` may be in its fixed text, so that a fruitless search should try all of it.
    pub fn may_hold_subject(&self, prompt: &str) -> bool {
        let is_value = || self.strip(prompt).split_whitespace().count() <= MAX_VALUE_WORDS;
        !self.0.is_empty() && (!self.is_certain() || is_value())
    }

    /// Whether it is too long to be shared by chance.
    pub fn is_certain(&self) -> bool {
        self.0.iter().map(String::len).sum::<usize>() >= CERTAIN_BYTES
    }

    /// What varies in `prompt`, or all of it if nothing does.
    pub fn strip(&self, prompt: &str) -> String {
        let varying = self.varying(prompt);
        if varying.is_empty() { prompt.to_owned() } else { varying }
    }

    /// Like [`Self::strip`], but a short template stays. It hides no task from a reader, and may be a part of it.
    pub fn strip_if_long(&self, prompt: &str) -> String {
        let task = self.strip(prompt);
        if prompt.len() - task.len() < LONG_BYTES { prompt.to_owned() } else { task }
    }

    /// What varies in `prompt`, which may be nothing.
    pub fn varying(&self, prompt: &str) -> String {
        let mut varying = String::new();
        let mut is_fixed = false;
        for clause in clauses(prompt) {
            // Punctuation and line breaks go with the clause before them.
            if has_word(clause) {
                is_fixed = self.0.contains(clause.trim());
            }
            if !is_fixed {
                varying.push_str(clause);
            }
        }
        if has_word(&varying) { varying.trim().to_owned() } else { String::new() }
    }
}

/// Joined again, the parts are the text. A number such as 3.50 and a name such as main.rs stay whole.
fn clauses(text: &str) -> impl Iterator<Item = &str> {
    let marks = text.match_indices(['\n', '.', '?', '!', ':', ',', ';', '>', '。', '？', '！', '：', '，']);
    let is_in_word =
        |at: usize, mark: &str| matches!(mark, "." | ",") && text[at + 1..].starts_with(char::is_alphanumeric);
    let ends = marks.filter(move |(at, mark)| !is_in_word(*at, mark)).map(|(at, mark)| at + mark.len());
    let mut start = 0;
    ends.chain([text.len()]).map(move |end| &text[std::mem::replace(&mut start, end)..end]).filter(|it| !it.is_empty())
}

fn clause_set(text: &str) -> Clauses {
    Template::clauses(text).map(String::from).collect()
}

fn has_word(text: &str) -> bool {
    text.contains(char::is_alphanumeric)
}
