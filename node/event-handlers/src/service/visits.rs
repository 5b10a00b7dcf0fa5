//! Keeps what a conversation saw in another project out of the lessons of the project in which it began.
//!
//! The steps themselves are in a file of their own, but the agent remembers them, and may repeat them when it teaches.

use std::{collections::BTreeSet, time::Duration};

use folklore_api::ApiResult;
use folklore_events::{Origin, project_key};
use folklore_fixes::step::PROMPT_ACTION;
use folklore_privacy::{is_function_word, is_listed, pieces};
use folklore_store::run::Run;

use super::Listing;

/// How long after its last step a visit may still be the subject of a lesson.
const REMEMBERED_FOR: Duration = Duration::from_secs(12 * 3600);
/// A shorter word occurs in unrelated texts by chance.
const MIN_NAME_CHARS: usize = 4;

/// What is compared of a conversation or a visit.
struct Trace {
    origin: Origin,
    names: BTreeSet<String>,
    touched_ms: u64,
    is_in_turn: bool,
}

impl Listing {
    /// The other project that a lesson about `projects` may come from, if a running conversation has worked in one.
    ///
    /// That is so if the agent's latest step was there, or if `text` has a name that occurred only there.
    pub fn visit_behind(&self, projects: &[String], text: &str) -> ApiResult<Option<String>> {
        if projects.is_empty() {
            return Ok(None);
        }
        // The hook of the latest step may have given up on the daemon.
        self.recorder.replay(None)?;
        let key = project_key(projects);
        if !self.run_log.has_prefix(&key)? {
            return Ok(None);
        }
        let files = self.run_log.files()?;
        let names = names_in(text);
        for file in files.iter().filter(|file| file.id.starts_with(&key) && file.idle < REMEMBERED_FOR) {
            let visit = self.trace(&file.id)?;
            let Some(first) = self.first_origin(&visit.origin) else { continue };
            // An agent that has moved into a fork teaches about that fork.
            if !visit.origin.is_mixed() && visit.origin.projects().iter().take(2).eq(projects) {
                continue;
            }
            let first_id = first.run_id();
            let first_file = files.iter().find(|other| other.id == first_id);
            if file.ended && first_file.is_none_or(|first| first.ended) {
                continue;
            }
            let own = self.trace(&first_id)?;
            let is_still_there = visit.is_in_turn && visit.touched_ms >= own.touched_ms;
            if is_still_there || names.iter().any(|name| visit.names.contains(name) && !own.names.contains(name)) {
                return Ok(Some(visit.origin.project));
            }
        }
        Ok(None)
    }

    /// The conversation from which a visit was made.
    fn first_origin(&self, visit: &Origin) -> Option<Origin> {
        let (project, aliases) = visit.visit.as_ref()?.from.split_first()?;
        let mut origin = Origin { project: project.clone(), aliases: aliases.to_vec(), visit: None, ..visit.clone() };
        self.routing.route_to_team(&mut origin);
        Some(origin)
    }

    fn trace(&self, id: &str) -> ApiResult<Trace> {
        self.run_log.with(id, |file| {
            let session = file.session();
            Ok(Trace {
                names: names_in_steps(&session.recent_run(), &session.origin.project),
                origin: session.origin.clone(),
                touched_ms: session.touched_ms,
                is_in_turn: session.unlearned > 0,
            })
        })
    }
}

/// The user's words are left out, because they may be about either project.
fn names_in_steps(run: &Run, project: &str) -> BTreeSet<String> {
    let calls = run.steps.iter().filter(|step| step.action != PROMPT_ACTION);
    let texts = calls.flat_map(|step| [step.action.as_str(), step.observation.as_str()]);
    texts.chain([project]).flat_map(names_in).collect()
}

/// The words and identifiers of a text that are not in the common vocabulary, in lower case.
fn names_in(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_alphanumeric()).chain(pieces(text)).map(str::to_lowercase);
    words.filter(|word| word.chars().count() >= MIN_NAME_CHARS && !is_listed(word) && !is_function_word(word)).collect()
}
