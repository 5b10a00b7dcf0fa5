//! Tries a new routine in the engine. Its calls are answered from a recorded run, so none is made.

use std::{collections::BTreeSet, sync::LazyLock};

use folklore_model_jobs::{Transcript, shortened, tool_of};
use folklore_privacy::{JsTokenKind, tokens};
use folklore_script_engine::{Call, Engine, Gate, Permission, Program, Progress, Routine};
use folklore_scripts::{is_inner, source};
use folklore_store::run::clean;
use regex::Regex;
use serde_json::{Map, Value};

use super::{case::is_masked, input::JobInput, reflection::Note};

/// The name under which the tried routine is called, and which the engine's errors have.
const CALL_NAME: &str = "routine";
const MAX_ERROR_BYTES: usize = 400;
const MAX_ACKNOWLEDGEMENT_BYTES: usize = 40;
/// What [`folklore_store::run::elide`] leaves in a text that it has cut.
const CUT_MARK: &str = " bytes elided, blake3 ";

struct RecordedCall<'a> {
    tool: &'a str,
    arguments: Value,
    result: &'a str,
    /// Its tool may have only acknowledged it because a further call came in the same turn, as a browser does.
    may_be_deferred: bool,
    is_used: bool,
}

struct RecordedRun<'a> {
    calls: Vec<RecordedCall<'a>>,
    /// The position after the call that gave the last answer.
    next: usize,
}

/// Why a routine does not load, or fails or warns on its example. The replay ends without a verdict where the records do.
pub(crate) fn failure(mut engine: Engine, input: &JobInput, note: &Note) -> Option<String> {
    let routine = Routine { call_name: CALL_NAME.into(), name: note.title.clone(), code: note.text.clone() };
    let mut program = Program { routines: vec![routine], ..Program::default() };
    let mut run = RecordedRun { calls: Vec::new(), next: 0 };
    let mut gate = Gate::default();
    if let Some(example) = &note.example {
        let others = input.job.others.iter().map(|other| (other.place.number, &other.transcript));
        let mut runs = others.chain([(input.job.place.number, &input.transcript)]);
        if let Some((_, transcript)) = runs.find(|(number, _)| *number == example.run) {
            run.calls = (0..transcript.steps.len()).filter_map(|at| RecordedCall::of(transcript, at)).collect();
        }
        program.code = source::prepared(&format!("return yield* {CALL_NAME}({});", example.options));
        gate = example.tools.iter().map(|tool| (tool.clone(), Permission::AnyArguments)).collect();
    }
    let mut progress = engine.start(&program, gate);
    let mut last_tools = BTreeSet::new();
    loop {
        if let Some(warning) = engine.uses().iter().flat_map(|it| &it.warnings).next() {
            return Some(describe(&format!("warn: {warning}"), &last_tools));
        }
        match progress {
            Progress::Returned(_) => return None,
            Progress::Stopped { reason, .. } => return Some(describe(&reason.to_string(), &last_tools)),
            Progress::Calls(_) if has_unrecorded_spelling(&note.text) => return None,
            Progress::Calls(calls) => {
                let results = calls.iter().map(|call| run.answer(call)).collect::<Option<Vec<String>>>()?;
                if run.calls[..run.next].last().is_some_and(|last| last.may_be_deferred) {
                    return None;
                }
                last_tools = calls.into_iter().map(|call| call.tool).collect();
                progress = engine.resume(&Vec::from_iter(results.iter().map(String::as_str)));
            }
        }
    }
}

/// Whether the code has a word in a spelling that no record keeps, such as one with a joiner. It would miss that word in
/// the records, and find it on the real page. A mere separator or byte order mark is no word.
fn has_unrecorded_spelling(code: &str) -> bool {
    let literals =
        tokens(code).into_iter().filter(|token| matches!(token.kind, JsTokenKind::String | JsTokenKind::Pattern));
    let mut words = literals.flat_map(|token| Vec::from_iter(token.text.split_whitespace().map(String::from)));
    words.any(|word| clean(&word) != word && clean(&word).contains(|c: char| !c.is_ascii() || c.is_alphabetic()))
}

fn describe(reason: &str, last_tools: &BTreeSet<String>) -> String {
    let reason = shortened(reason, MAX_ERROR_BYTES);
    if last_tools.is_empty() {
        return format!("it fails before its first call: {reason:?}");
    }
    let tools = Vec::from_iter(last_tools.iter().map(String::as_str)).join(" and ");
    format!("with its example, it fails on the recorded result of {tools}: {reason:?}")
}

impl<'a> RecordedCall<'a> {
    fn of(transcript: &'a Transcript, position: usize) -> Option<Self> {
        let step = &transcript.steps[position];
        let tool = tool_of(step)?;
        let arguments = serde_json::from_str(&step.action[tool.len()..]).ok()?;
        let result = step.observation.as_str();
        let shares_turn =
            is_inner(step) || transcript.parallel_calls.contains(&(transcript.earlier_steps + position + 1));
        let may_be_deferred =
            shares_turn && result.len() <= MAX_ACKNOWLEDGEMENT_BYTES && !result.starts_with(['{', '[']);
        Some(Self { tool, arguments: comparable(arguments), result, may_be_deferred, is_used: false })
    }
}

impl RecordedRun<'_> {
    /// A record answers once, because the same call may find another state later. One without arguments reads nothing
    /// but that state, so no earlier record answers it.
    fn answer(&mut self, call: &Call) -> Option<String> {
        let arguments = comparable(call.parsed_arguments.clone());
        let earlier = if call.arguments.get() == "{}" { 0..0 } else { 0..self.next };
        let position = (self.next..self.calls.len()).chain(earlier).find(|at| {
            let recorded = &self.calls[*at];
            !recorded.is_used && recorded.tool == call.tool && recorded.arguments == arguments
        })?;
        self.calls[position].is_used = true;
        self.next = position + 1;
        whole_result(self.calls[position].result)
    }
}

/// Arguments without nulls, and with the JSON objects that their strings hold, whose spacing and order mean nothing.
fn comparable(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let given = fields.into_iter().filter(|(_, value)| !value.is_null());
            Value::Object(given.map(|(name, value)| (name, comparable(value))).collect())
        }
        Value::String(text) => match serde_json::from_str::<Map<String, Value>>(&text) {
            Ok(fields) => Value::Object(fields),
            Err(_) => Value::String(text),
        },
        other => other,
    }
}

/// A result in the form that its tool gave it. `None` if it was cut, or if masking has broken its JSON for good.
fn whole_result(result: &str) -> Option<String> {
    static MASKED_NUMBER: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"([:\[,]\s*)(?:redacted[-_][0-9]+|\[REDACTED:[\w-]*\])").expect("the pattern is valid")
    });
    let is_json = |text: &str| serde_json::from_str::<Value>(text).is_ok();
    if result.contains(CUT_MARK) {
        return None;
    }
    if !result.starts_with(['{', '[']) || !is_masked(result) || is_json(result) {
        return Some(result.to_owned());
    }
    Some(MASKED_NUMBER.replace_all(result, "${1}0").into_owned()).filter(|mended| is_json(mended))
}
