//! What every step passes on its way into a run: it loses its typed passwords, and brings the calls of its script.
//!
//! The route then redacts the step and those calls as its run's kind demands, and stores them.

use folklore_api::{ApiResult, script_id_in};
use folklore_formats::page::{self, Page, passwords_typed_into};
use folklore_privacy::{TypedPassword, is_local_work, mask_pending_script, typed_by_script};
use folklore_protocol::BankId;
use folklore_stats::RunKey;
use folklore_store::run::Step;

use super::LiveRun;
use crate::session::LogEntry;

/// The password fields that are kept of one page.
const MAX_FIELDS: usize = 32;

/// What a route knows about a new step, beside its texts.
#[derive(Default)]
pub struct StepFacts<'a> {
    pub n: u32,
    pub subagent: Option<&'a str>,
    /// The run that takes the calls of the script whose result the step has, and that run's bank. `None` for a step
    /// that only quotes such a result.
    pub script_taker: Option<(&'a RunKey, BankId)>,
    /// Those of the page in its result, if the route has read the page and taken it out.
    pub password_fields: &'a [String],
    /// Those that the route has masked already.
    pub passwords: &'a [TypedPassword],
}

/// Follows an agent from page to page, and collects what it types into their password fields.
struct Typing {
    fields: Vec<String>,
    passwords: Vec<String>,
}

impl Typing {
    fn act(&mut self, action: &str) {
        self.passwords.extend(passwords_typed_into(&self.fields, action));
    }

    /// Returns whether any call has shown a page. The calls after that get the names of their elements.
    fn follow_script(&mut self, calls: &mut [Step]) -> bool {
        let mut latest: Option<Page> = None;
        for call in calls {
            if let Some(page) = &latest {
                call.action = page.named(&call.action);
            }
            self.act(&call.action);
            if let Some((page, _)) = Page::find(&call.observation) {
                self.fields = page.password_fields();
                latest = Some(page);
            }
        }
        latest.is_some()
    }

    /// `stated` are the fields that the route has found.
    fn read_result(&mut self, step: &Step, stated: &[String]) {
        if !stated.is_empty() {
            self.fields = stated.to_vec();
        } else if is_local_work(&step.action) {
            // A test's output or a file may quote a page.
        } else if let Some((page, _)) = Page::find(&step.observation) {
            self.fields = page.password_fields();
        } else if page::is_described_in(&step.observation) {
            self.fields.clear();
        }
    }

    /// The values in a script's code that none of its `calls` shows to be harmless.
    fn untyped_values(&self, action: &str, calls: &[Step]) -> Vec<String> {
        let mut values = typed_by_script(action);
        values.retain(|value| {
            let is_typed = calls.iter().any(|call| call.action.contains(value.as_str()));
            !is_typed || self.passwords.iter().any(|password| password.contains(value.as_str()))
        });
        values
    }
}

impl LiveRun<'_> {
    /// Masks the typed passwords in a new step. Returns the calls of its script, which lose nothing else.
    pub fn record(&mut self, step: &mut Step, facts: &StepFacts<'_>) -> ApiResult<Vec<Step>> {
        let StepFacts { n, subagent, script_taker, password_fields, passwords } = *facts;
        let mut typing = self.typing(subagent);
        typing.act(&step.action);

        let script = script_id_in(&step.observation);
        // The bank may have refused the step that has brought the calls.
        let has_calls = script.is_some_and(|id| self.session().in_bank.script(id).is_some());
        let mut calls = match script_taker {
            Some((run, bank)) if script.is_some() => self.take_script(run, &bank, &step.observation),
            _ => Vec::new(),
        };
        if !typing.follow_script(&mut calls) {
            typing.read_result(step, password_fields);
        }

        let mut typed = passwords.to_vec();
        typed.extend(typing.passwords.iter().flat_map(|password| TypedPassword::spellings_of(password)));
        if !has_calls {
            for value in typing.untyped_values(&step.action, &calls) {
                typed.extend(TypedPassword::spellings_of(&value).into_iter().map(TypedPassword::for_one_step));
            }
        }
        self.add_passwords(n, typed)?;
        self.set_password_fields(subagent, typing.fields)?;
        for step in calls.iter_mut().chain([step]) {
            self.mask(n, step);
        }
        Ok(calls)
    }

    /// Follows the pages in steps that have not passed [`Self::record`] here, such as those of a run that is taken over.
    pub(super) fn follow_pages<'s>(&mut self, steps: impl IntoIterator<Item = &'s Step>) -> ApiResult<()> {
        let mut typing = self.typing(None);
        for step in steps {
            typing.read_result(step, &[]);
        }
        self.set_password_fields(None, typing.fields)
    }

    /// Masks a call that has no result yet. `n` is the number of the run's next step.
    pub fn announce(&mut self, n: u32, call: &mut Step) -> ApiResult<()> {
        let typed = passwords_typed_into(&self.session().context(None).password_fields, &call.action);
        self.add_passwords(n, typed.iter().flat_map(|password| TypedPassword::spellings_of(password)).collect())?;
        self.mask(n, call);
        mask_pending_script(&mut call.action);
        Ok(())
    }

    /// Masks step `n` as [`Self::record`] has.
    pub fn mask(&self, n: u32, step: &mut Step) {
        for text in [&mut step.think, &mut step.action, &mut step.observation] {
            self.session().passwords.mask(n, text);
        }
    }

    /// Takes all that the script with this `result` has left: counts its routines' calls, and returns its own.
    fn take_script(&self, run: &RunKey, bank: &BankId, result: &str) -> Vec<Step> {
        let ingest = &self.runs.ingest;
        let report = ingest.library().scripts.take_report(result, ingest.store(), bank);
        ingest.results().count_script(run, bank, &report);
        report.steps
    }

    fn typing(&self, subagent: Option<&str>) -> Typing {
        Typing { fields: self.session().context(subagent).password_fields.clone(), passwords: Vec::new() }
    }

    fn set_password_fields(&mut self, subagent: Option<&str>, mut ids: Vec<String>) -> ApiResult<()> {
        ids.truncate(MAX_FIELDS);
        if ids == self.session().context(subagent).password_fields {
            return Ok(());
        }
        self.needs_sync = true;
        self.append(vec![LogEntry::PasswordFields { ids }.of(subagent)])
    }

    fn add_passwords(&mut self, n: u32, mut passwords: Vec<TypedPassword>) -> ApiResult<()> {
        passwords.retain(|password| !self.session().passwords.masks(n, password));
        if passwords.is_empty() {
            return Ok(());
        }
        self.needs_sync = true;
        self.append(vec![LogEntry::Typed { n, passwords }])
    }
}
