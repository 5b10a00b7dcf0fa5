//! Finds the fixed text that a program puts around its tasks, by comparing a prompt with others.

use foldhash::HashSet;

/// Prompts that share less text are not taken to have one template.
const MIN_SHARED_BYTES: usize = 16;
/// A shorter template may be a sentence that some tasks happen to share.
const CERTAIN_BYTES: usize = 200;
/// The share of a template's prompts that must have a clause.
const MIN_SHARE: f32 = 0.8;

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
        let mut own = clause_set(prompt);
        let shared = |other: &Clauses| own.intersection(other).map(String::len).sum::<usize>();
        let mut related: Vec<(&Clauses, usize)> =
            self.0.iter().filter(|it| **it != own).map(|it| (it, shared(it))).collect();
        let others = related.len();
        let most = related.iter().map(|(_, bytes)| *bytes).max().unwrap_or(0);
        related.retain(|(_, bytes)| *bytes >= MIN_SHARED_BYTES.max(most / 2));
        let may_be_chance = most < CERTAIN_BYTES && related.len() == 1 && others > 1;
        if related.is_empty() || may_be_chance {
            return Template::default();
        }
        own.retain(|clause| {
            let count = related.iter().filter(|(other, _)| other.contains(clause)).count();
            count as f32 >= MIN_SHARE * related.len() as f32
        });
        Template(own)
    }
}

/// The fixed clauses of a prompt.
#[derive(Debug, Default)]
pub struct Template(Clauses);

impl Template {
    /// Whether a prompt has more than one clause, so that some could be fixed.
    pub(crate) fn may_be_in(prompt: &str) -> bool {
        clauses(prompt).nth(1).is_some()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it is too long to be shared by chance.
    pub fn is_certain(&self) -> bool {
        self.0.iter().map(String::len).sum::<usize>() >= CERTAIN_BYTES
    }

    /// What varies in `prompt`, or all of it if nothing does.
    pub fn strip(&self, prompt: &str) -> String {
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
        if has_word(&varying) { varying.trim().to_owned() } else { prompt.to_owned() }
    }
}

/// Joined again, the parts are the text.
fn clauses(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(['\n', '.', '?', '!', ':', ',', ';', '>', '。', '？', '！', '：', '，'])
}

fn clause_set(text: &str) -> Clauses {
    clauses(text).filter(|clause| has_word(clause)).map(|clause| clause.trim().to_owned()).collect()
}

fn has_word(text: &str) -> bool {
    text.contains(char::is_alphanumeric)
}
