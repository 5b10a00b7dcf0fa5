//! Scans stored text for secrets that earlier redaction rules missed. Reports locations and kinds, never values.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use folklore_api::{ApiResult, Check};
use folklore_banks::archive;
use folklore_fixes::step::StepKind;
use folklore_privacy::{PrivacyReason, SUPPLIED_VALUE, is_automatic, mask_prompt, mask_step, private_values_of};
use folklore_protocol::{Claim, Lesson};
use folklore_run_log::{id_at, is_open_recorded_run};
use folklore_store::{
    lesson_class::{Classified, without_case_marker},
    redact::{Allow, Class, Classes, RULES_VERSION, redact},
    run::{Run, Step, digest_hex},
    storage::{bank::Store, runs::log::RunError},
};
use folklore_workspace::notes;
use serde_json::Value;

/// Locations listed in the report; the rest are only counted.
const MAX_NAMED: usize = 20;
/// The directories of a home whose files, each of JSON lines, hold conversations or parts of them.
const CONVERSATION_DIRS: [&str; 2] = ["hooks", "episodes"];

/// The matches of one redaction class.
#[derive(Default)]
struct Findings {
    kinds: BTreeMap<&'static str, usize>,
    places: usize,
    named: Vec<String>,
}

#[derive(Default)]
struct Audit {
    texts: u64,
    credentials: Findings,
    personal: Findings,
}

impl Audit {
    fn scan<'t>(&mut self, location: &dyn Fn() -> String, texts: impl IntoIterator<Item = &'t str>) {
        self.scan_for(Classes::ALL, location, texts, []);
    }

    fn scan_for<'t>(
        &mut self,
        classes: Classes,
        location: &dyn Fn() -> String,
        texts: impl IntoIterator<Item = &'t str>,
        supplied: impl IntoIterator<Item = PrivacyReason>,
    ) {
        let mut credentials = BTreeMap::new();
        let mut personal = BTreeMap::new();
        for reason in supplied {
            match reason.class() {
                Some(Class::Credential) => *credentials.entry(SUPPLIED_VALUE).or_default() += 1,
                Some(Class::Identity) => *personal.entry("long-number").or_default() += 1,
                // Only the conversation could show whether the value is private, and it may be gone.
                None => {}
            }
        }
        for text in texts {
            self.texts += 1;
            for fired in redact(text, classes).fired {
                let kinds = if fired.class == Class::Identity { &mut personal } else { &mut credentials };
                *kinds.entry(fired.rule).or_default() += fired.count;
            }
        }
        self.credentials.add(location, credentials);
        self.personal.add(location, personal);
    }

    fn lesson(&mut self, lesson: &Lesson, is_automatic: bool) {
        let fields = lesson.fields();
        let texts =
            [&fields.title, &fields.applies_when, &fields.not_when, &fields.content, &fields.task, &fields.domain];
        // An example keeps its run's values on purpose.
        let is_strict = (is_automatic || notes::is_note(&fields.tags)) && !fields.class().is_case();
        let supplied = private_values_of(fields, is_strict);
        let texts = texts.into_iter().chain(without_case_marker(&fields.tags)).map(String::as_str);
        self.scan_for(Classes::ALL, &|| format!("lesson {}", lesson.id()), texts, supplied);
    }

    /// Scans journals, queued events and episodes. A file may be renamed or deleted meanwhile.
    fn conversations(&mut self, home: &Path) {
        let entries =
            CONVERSATION_DIRS.iter().flat_map(|dir| walkdir::WalkDir::new(home.join(dir)).sort_by_file_name());
        for entry in entries.flatten().filter(|entry| entry.file_type().is_file()) {
            let Ok(bytes) = fs::read(entry.path()) else { continue };
            let mut texts = Vec::new();
            let mut supplied = Vec::new();
            for line in bytes.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice::<Value>) {
                read_turns(&line, &mut texts, &mut supplied);
            }
            let file = entry.path().strip_prefix(home).unwrap_or(entry.path());
            if id_at(file).is_some_and(is_open_recorded_run) {
                // Its scripts' calls may keep personal data, as its steps may.
                let location = || format!("run under way {}", file.display());
                self.scan_for(Classes::CREDENTIAL, &location, texts.iter().map(String::as_str), []);
                continue;
            }
            let location = || format!("conversation {}", file.display());
            self.scan_for(Classes::ALL, &location, texts.iter().map(String::as_str), supplied);
        }
    }

    fn steps<'s>(&mut self, location: &dyn Fn() -> String, steps: impl Iterator<Item = &'s Step>) {
        self.scan(location, steps.flat_map(|step| [&*step.think, &*step.action, &*step.observation]));
    }

    fn run(&mut self, location: &dyn Fn() -> String, run: &Run) {
        let outcome = &run.outcome;
        let texts = [&run.task_key, &run.task, &run.domain, &run.agent, &run.source].into_iter();
        let judged = outcome.reason.iter().chain(&outcome.judged_by).chain(&outcome.missing_answers);
        let all = texts.chain(judged).chain(outcome.expected.iter().flatten()).chain(&run.tags);
        self.scan(location, all.map(String::as_str));
        self.steps(location, run.steps.iter());
    }
}

/// Collects the prompts and steps at any depth of a record, and the values that the current rules would mask in them.
fn read_turns(record: &Value, texts: &mut Vec<String>, supplied: &mut Vec<PrivacyReason>) {
    let field = |name: &str| record.get(name).and_then(Value::as_str).map(str::to_owned);
    let mut prompts = Vec::from_iter(["text", "task"].into_iter().filter_map(field));
    match (field("action"), field("observation").unwrap_or_default()) {
        (Some(action), prompt) if StepKind::of(&action) == StepKind::Message => prompts.push(prompt),
        (Some(mut action), mut observation) => {
            texts.extend([action.clone(), observation.clone()]);
            supplied.extend(mask_step(&mut action, &mut observation));
        }
        (None, _) => {}
    }
    texts.extend(prompts.clone());
    supplied.extend(prompts.iter_mut().flat_map(mask_prompt));
    let nested =
        record.as_object().into_iter().flat_map(|it| it.values()).chain(record.as_array().into_iter().flatten());
    nested.for_each(|value| read_turns(value, texts, supplied));
}

impl Findings {
    /// Adds the number of matches of each kind in one place.
    fn add(&mut self, location: &dyn Fn() -> String, kinds: BTreeMap<&'static str, usize>) {
        if kinds.is_empty() {
            return;
        }
        self.places += 1;
        if self.named.len() < MAX_NAMED {
            let names: Vec<&str> = kinds.keys().copied().collect();
            self.named.push(format!("{}: {}", location(), names.join(", ")));
        }
        for (kind, count) in kinds {
            *self.kinds.entry(kind).or_default() += count;
        }
    }

    fn line(&self, texts: u64, advice: &str) -> String {
        if self.places == 0 {
            return format!("none in {texts} texts by rules version {RULES_VERSION}");
        }
        let kinds: Vec<String> = self.kinds.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
        let more = self.places - self.named.len();
        let more = if more > 0 { format!("; and {more} more places") } else { String::new() };
        format!("{} in {} places: {}{more}. {advice}", kinds.join(", "), self.places, self.named.join("; "))
    }
}

/// Reads all stored text, which takes seconds per hundred megabytes.
pub(super) fn scan(store: &Store, home: &Path) -> ApiResult<Vec<Check>> {
    let mut audit = Audit::default();
    let mut automatic = BTreeSet::new();
    for bank in store.banks() {
        let scan = |record: &folklore_protocol::Record| {
            let texts: Vec<&str> = match record.claim() {
                Claim::Taught { lesson_id, evidence } => {
                    if is_automatic(evidence) {
                        automatic.insert(*lesson_id);
                    }
                    vec![&evidence.judged_by, &evidence.induced_by, &evidence.agent]
                }
                claim if folklore_protocol::Extension::of(claim).is_some() => Vec::new(),
                Claim::Disputed { reason, .. } | Claim::Withdrawn { reason, .. } | Claim::Revoked { reason, .. } => {
                    vec![reason]
                }
                _ => Vec::new(),
            };
            audit.scan(&|| format!("record {}", record.id()), texts);
        };
        store.for_each_record(&bank.id, scan)?;
    }
    store.for_each_lesson(|lesson| audit.lesson(lesson, automatic.contains(&lesson.id())))?;
    audit.conversations(home);
    for digest in store.run_digests() {
        let Some(row) = store.run(&digest)? else { continue };
        // `doctor --verify` reports undecodable runs.
        if let Ok(run) = archive::decode(&row) {
            audit.run(&|| format!("run {}", digest_hex(&digest)), &run);
        }
    }
    for info in store.runs_here() {
        // Ended runs keep their names. Report the id, because the name itself may be the secret.
        audit.scan(&|| format!("the name of run {}", info.id), [info.name.as_str()]);
        if info.ended.is_some() || info.is_state() {
            continue;
        }
        // Look up by id, because a peer's run may have the same name as a local run.
        let checkpoint = match store.checkpoint_of(&info.id) {
            Ok(checkpoint) => checkpoint,
            // The run ended or advanced during the scan.
            Err(RunError::Unknown(_) | RunError::Moved(_)) => continue,
            Err(error) => return Err(error.into()),
        };
        let location = || format!("run {} under way", info.id);
        let texts = [&info.task_key, &info.domain, &info.agent];
        audit.scan(&location, texts.into_iter().chain(&info.tags).map(String::as_str));
        // An unshared open run may keep personal data.
        let classes = if info.shared { Classes::ALL } else { Classes::CREDENTIAL };
        let marks = checkpoint.uncertain.iter().map(|mark| &mark.what);
        let steps = checkpoint.steps.iter().map(|recorded| &recorded.step).chain(marks);
        let texts = steps.flat_map(|step| [&*step.think, &*step.action, &*step.observation]);
        audit.scan_for(classes, &location, texts.chain([info.task.as_str()]), []);
    }
    let allowed = match Allow::in_force().len() {
        0 => String::new(),
        n => format!(" ({n} values are allowed)"),
    };
    let advice =
        "Rotate any real secret, then withdraw the lesson and teach it again without the secret, or delete the file";
    let Audit { texts, credentials, personal } = audit;
    Ok(vec![
        Check::new("secrets", credentials.places == 0, format!("{}{allowed}", credentials.line(texts, advice))),
        // Informational: only a person can judge whether this data may be shared.
        Check::new("personal data", true, format!("{}{allowed}", personal.line(texts, "Check that it may be shared"))),
    ])
}
