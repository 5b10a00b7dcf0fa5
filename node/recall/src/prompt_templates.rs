//! Learns the fixed text of prompts from those that arrive. Only hashes are kept.
//!
//! Search scores each sentence of a prompt on its own, so a sentence that comes with every task would fetch the same
//! lesson for all of them. A sentence that some customers happen to share is no template: sites that have seen the
//! same agent must agree, whichever tasks each has had.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use folklore_config::private_files::FileError;
use folklore_stats::{CountsFile, short_hash};
use folklore_store::example::Template;
use serde::{Deserialize, Serialize};

/// A clause recurs once this many other prompts have had it.
const OTHER_PROMPTS: usize = 2;
const RECENT_PROMPTS: usize = 8;
const MAX_FIELD_NAME_BYTES: usize = 48;
const MAX_CLAUSES: usize = 8_192;
/// The clauses that are remembered from each end of a prompt, where templates put their fixed text.
const CLAUSES_PER_END: usize = 192;
/// Every prompt counts as having this clause, which therefore lists an agent's latest prompts.
const EVERY_PROMPT: &str = "";

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Clause {
    /// The hashes of the latest different prompts that had it.
    prompts: Vec<String>,
    last_ms: u64,
}

/// The recent clauses of each agent's prompts. An agent is named by a tag, or by an empty string outside a fleet.
pub struct Templates(CountsFile<BTreeMap<String, Clause>>);

impl Templates {
    pub(crate) fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// A prompt that is sent again counts once, so a repeated task stays a task.
    pub fn note(&self, agent: &str, prompt: &str, now_ms: u64) {
        let own = prompt_key(prompt);
        let mut clauses = outer_clauses(prompt);
        if clauses.len() == 1 {
            // The only clause is the task.
            clauses.clear();
        }
        let keys = Vec::from_iter(clauses.into_iter().chain([EVERY_PROMPT]).map(|it| key(agent, it)));
        self.0.update(|known| {
            if known.len() >= MAX_CLAUSES {
                evict(known);
            }
            for key in keys {
                let clause = known.entry(key).or_default();
                clause.last_ms = now_ms;
                clause.prompts.retain(|other| *other != own);
                clause.prompts.push(own.clone());
                clause.prompts.drain(..clause.prompts.len().saturating_sub(RECENT_PROMPTS));
            }
        });
    }

    /// The fixed text that one of `agents` has put into `prompt`: a long text that recurs as a whole, or a short one
    /// that all of the agent's latest prompts have had.
    pub fn of(&self, agents: &[String], prompt: &str) -> Template {
        let mut template = Template::default();
        for agent in agents {
            let shared = self.shared_clauses(agent, prompt);
            let long = Template::common_to(shared.values(), OTHER_PROMPTS);
            let latest = Vec::from_iter(shared.values().filter(|clauses| clauses.contains(&EVERY_PROMPT)));
            if long.is_certain() {
                template.add(&long);
            } else if latest.len() > OTHER_PROMPTS {
                template.extend(latest[0].iter().copied().filter(|it| latest.iter().all(|other| other.contains(it))));
            }
        }
        template
    }

    /// The task in `prompt`, as lessons get it.
    pub fn task(&self, agents: &[String], prompt: &str) -> String {
        self.of(agents, prompt).strip_if_long(prompt)
    }

    /// Like [`Self::task`], for people. The fields of a record or a form keep their names.
    pub(crate) fn title(&self, agents: &[String], prompt: &str) -> String {
        let template = self.of(agents, prompt);
        let task = template.strip_if_long(prompt);
        if task.len() == prompt.len() {
            return task;
        }
        let clauses = Vec::from_iter(Template::clauses(prompt));
        let is_fixed = |clause: &str| template.varying(clause).is_empty();
        let mut names = BTreeSet::new();
        for (name, value) in clauses.iter().zip(clauses.iter().skip(1)) {
            if name.ends_with(':') && name.len() <= MAX_FIELD_NAME_BYTES && is_fixed(name) && !is_fixed(value) {
                names.insert(*name);
            }
        }
        // A single label only announces the task.
        if names.len() < 2 {
            return task;
        }
        let mut others = Template::default();
        others.extend(clauses.into_iter().filter(|clause| is_fixed(clause) && !names.contains(clause)));
        others.strip(prompt)
    }

    /// A person's prompt without what they add to many tasks, such as "Run the tests when you are done."
    pub(crate) fn without_habits(&self, prompt: &str) -> String {
        let shared = self.shared_clauses("", prompt);
        let recurs = |clause: &&str| shared.values().filter(|other| other.contains(clause)).count() >= OTHER_PROMPTS;
        let mut habits = Template::default();
        habits.extend(outer_clauses(prompt).into_iter().filter(recurs));
        habits.varying(prompt)
    }

    /// For each other prompt of the agent, the clauses that it shares with this one.
    fn shared_clauses<'p>(&self, agent: &str, prompt: &'p str) -> BTreeMap<String, Vec<&'p str>> {
        let mut shared: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for clause in outer_clauses(prompt).into_iter().chain([EVERY_PROMPT]) {
            let key = key(agent, clause);
            for other in self.0.read(|known| known.get(&key).cloned()).unwrap_or_default().prompts {
                shared.entry(other).or_default().push(clause);
            }
        }
        shared.remove(&prompt_key(prompt));
        shared
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

fn outer_clauses(prompt: &str) -> Vec<&str> {
    let mut clauses = Vec::from_iter(Template::clauses(prompt));
    if clauses.len() > 2 * CLAUSES_PER_END {
        clauses.drain(CLAUSES_PER_END..clauses.len() - CLAUSES_PER_END);
    }
    clauses.sort_unstable();
    clauses.dedup();
    clauses
}

/// Ignores case, spacing and punctuation.
fn key(agent: &str, clause: &str) -> String {
    short_hash(&format!("{agent}{}", clause.replace(|it: char| !it.is_alphanumeric(), "").to_lowercase()))
}

/// Also ignores numbers, which differ between attempts at one task.
fn prompt_key(prompt: &str) -> String {
    short_hash(&prompt.replace(|it: char| !it.is_alphabetic(), "").to_lowercase())
}

/// Drops a quarter of the clauses: those that never recurred first, and the oldest first.
fn evict(known: &mut BTreeMap<String, Clause>) {
    let worth = |clause: &Clause| (clause.prompts.len() > 1, clause.last_ms);
    let mut all: Vec<_> = known.values().map(worth).collect();
    let (_, limit, _) = all.select_nth_unstable(MAX_CLAUSES / 4);
    known.retain(|_, clause| worth(clause) > *limit);
}

#[cfg(test)]
mod tests {
    use super::*;

    const TASKS: [&str; 3] = ["A card is lost.", "A transfer is late.", "A fee is wrong."];

    fn after(agent: &str, prompts: impl IntoIterator<Item = String>) -> Templates {
        let templates = Templates::open(tempfile::tempdir().unwrap().path().join("sentences.json"));
        prompts.into_iter().for_each(|prompt| templates.note(agent, &prompt, 1));
        templates
    }

    #[test]
    fn sites_agree_on_a_template_whatever_their_customers_repeat() {
        let prompt = |task: &str| format!("Name the queue: {task}");
        let repeating = TASKS.map(|task| format!("The app is down. {task}"));
        let quiet = after("router", TASKS.map(prompt));
        let busy = after("router", repeating.iter().map(String::as_str).chain(["Hello."]).map(prompt));
        let new = prompt("The app is down. Why?");
        for site in [quiet, busy] {
            assert_eq!(site.of(&["router".into()], &new).strip(&new), "The app is down. Why?");
            assert_eq!(site.of(&["other".into()], &new).strip(&new), new);
        }
    }

    #[test]
    fn a_long_template_is_known_from_two_prompts_among_others() {
        let rules: String = (1..9).map(|n| format!("Rule {n} says what the reply has. ")).collect();
        let prompt = |task: &str| format!("{rules}{task}");
        let site = after("router", [prompt(TASKS[0]), "Hello.".into(), prompt(TASKS[1])]);
        assert_eq!(site.task(&["router".into()], &prompt(TASKS[2])), TASKS[2]);
    }

    #[test]
    fn a_sentence_is_a_habit_only_if_other_tasks_had_it() {
        let attempt = |number: u32| format!("Attempt {number}. Rotate the keys. Keep the change small.");
        let templates = after("", (1..=5).map(attempt));
        assert_eq!(templates.without_habits(&attempt(6)), attempt(6));

        templates.note("", "Rename the button.\nKeep the change small.", 6);
        assert_eq!(templates.without_habits("Add a page. Keep the change small"), "Add a page.");
        assert_eq!(templates.without_habits("Keep the change small."), "");
    }
}
