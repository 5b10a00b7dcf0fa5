//! Validates the lessons that a model proposes.
//!
//! Each lesson must quote at least one step verbatim, ignoring white space. The quotations are appended to its content
//! as evidence. The usual size limits apply. A lesson that repeats one recalled into the run does not count as new.

use std::collections::BTreeSet;

use folklore_api::Ask;
use folklore_fixes::lesson_text::{JUDGED_LINE, PROOF_LINE};
use folklore_protocol::{
    Lesson, LessonDraft, LessonKind, MAX_CONDITION_BYTES, MAX_CONTENT_BYTES, MAX_DOMAIN_BYTES, MAX_TAG_BYTES, MAX_TAGS,
    MAX_TITLE_BYTES,
    canonical::{Lines, normalise, shorten},
};
use folklore_store::{
    learn::{self, Draft, Given},
    redact::{Classes, redact},
    run::{self, Run, RunOutcome, RunStatus},
    storage::runs::log::MAX_STEP_BYTES,
};

use super::{
    answer::{ToldEvidence, ToldLesson, ToldLessons, ToldVerdict},
    placeholder::{invented_option, is_placeholder},
    prompt::max_entries,
    quotation,
    trace::{self, succeeded},
};

/// The quotations that a lesson keeps.
const MAX_QUOTES: usize = 4;
/// The part of a judge's reason that is appended to a lesson.
const MAX_JUDGED_BYTES: usize = 600;
/// Precedes a model's name in `judged_by`, to tell its label from a benchmark's or a person's. Runs store it.
const JUDGED_BY: &str = "judged by ";
/// Shorter content cannot hold any advice.
const MIN_CONTENT_BYTES: usize = 30;
/// The most content that a model may write. It is far below a lesson's limit, because agents read it during a task.
const MAX_WRITTEN_BYTES: usize = 3_000;

/// The result of validating an answer.
#[derive(Debug, Default)]
pub struct Checked {
    /// The valid lessons.
    pub drafts: Vec<Draft>,
    /// A message for the model about each invalid lesson.
    pub problems: Vec<String>,
    /// The number of lessons that repeat one that was recalled into the run.
    pub relearned: usize,
    /// The model's reason for giving no lesson, if it stated one.
    pub none: Option<String>,
}

/// Checks the lessons of an answer against the runs that the prompt showed. `by` names the model.
#[must_use]
pub(crate) fn lessons(told: ToldLessons, ask: Ask, runs: &[&Run], by: &str, given: Given<'_>) -> Checked {
    let mut out = Checked { none: told.none.filter(|why| !why.trim().is_empty()), ..Checked::default() };
    if told.lessons.len() > max_entries(ask) {
        out.problems.push(format!("{} lessons where at most {} are wanted", told.lessons.len(), max_entries(ask)));
    }
    for (at, lesson) in told.lessons.into_iter().take(max_entries(ask)).enumerate() {
        match draft(lesson, ask, runs, by) {
            Ok(draft) if learn::is_relearned(&draft.fields, runs, given) => out.relearned += 1,
            Ok(draft) if out.drafts.iter().any(|old| old.fields.title == draft.fields.title) => {
                out.problems.push(format!("lesson {}: its title is that of an earlier one", at + 1));
            }
            Ok(draft) => out.drafts.push(draft),
            Err(problem) => out.problems.push(format!("lesson {}: {problem}", at + 1)),
        }
    }
    out
}

/// Parses a model's answer and checks its lessons against the runs.
pub fn answer(text: &str, ask: Ask, runs: &[&Run], by: &str, injected: Given<'_>) -> Checked {
    match super::answer::lessons(text) {
        Ok(parsed) => lessons(parsed, ask, runs, by, injected),
        Err(problem) => Checked { problems: vec![problem], ..Checked::default() },
    }
}

fn draft(told: ToldLesson, ask: Ask, runs: &[&Run], by: &str) -> Result<Draft, String> {
    let first = runs.first().ok_or("there is no run")?;
    // Normalising comes first, because invisible characters could hide a secret from redaction.
    let clean = |text: &str, lines| redact(&normalise(text, lines), Classes::ALL).text.into_owned();
    let title = clean(&told.title, Lines::One);
    let content = clean(&told.content, Lines::Many);
    let applies_when = clean(&told.applies_when, Lines::Many);
    let not_when = clean(&told.not_when, Lines::Many);
    for (name, text, most) in [
        ("title", &title, MAX_TITLE_BYTES),
        ("applies_when", &applies_when, MAX_CONDITION_BYTES),
        ("not_when", &not_when, MAX_CONDITION_BYTES),
        ("content", &content, MAX_WRITTEN_BYTES),
    ] {
        if text.len() > most {
            return Err(format!("its {name} has {} bytes, the limit is {most}", text.len()));
        }
        if is_placeholder(text, runs) {
            return Err(format!("its {name} is a placeholder or copies the instructions: write about this run"));
        }
        if let Some(option) = invented_option(text, runs) {
            return Err(format!("{option} is not in the run: advise only what the steps show"));
        }
    }
    if title.is_empty() || applies_when.is_empty() {
        return Err("it needs a title and an applies_when".into());
    }
    if content.len() < MIN_CONTENT_BYTES {
        return Err(format!("its content has {} bytes, too few to say what to do", content.len()));
    }
    // A trace's procedure is general by design, and a quotation would give away the trace's results.
    let content = if trace::is_decomposition(ask, runs) {
        content
    } else {
        let proof = proof(&told.evidence, ask, runs)?;
        if !is_about(&[&title, &applies_when, &content], runs, &told.evidence) {
            return Err("it would fit any task: it names nothing that the task or the quoted steps name".into());
        }
        [vec![content, proof], verdict_lines(runs)].concat().join("\n")
    };
    let kind = match (ask, first.outcome.status) {
        (Ask::Contrast, _) => LessonKind::Contrast,
        (Ask::Procedures, _) => LessonKind::Procedure,
        (Ask::Lessons, RunStatus::Success) => LessonKind::Strategy,
        (Ask::Lessons | Ask::Judge, _) => LessonKind::Pitfall,
    };
    let task = if ask == Ask::Procedures { title.clone() } else { learn::task::general(first) };
    let mut tags: Vec<String> = first.tags.iter().map(|tag| shorten(tag, MAX_TAG_BYTES)).collect();
    tags.sort();
    tags.dedup();
    tags.truncate(MAX_TAGS);
    let fields = LessonDraft {
        kind,
        title,
        applies_when,
        not_when,
        content: shorten(&content, MAX_CONTENT_BYTES),
        task,
        domain: shorten(&first.domain, MAX_DOMAIN_BYTES),
        tags,
    };
    Lesson::new(fields.clone()).map_err(|error| error.to_string())?;
    let mut evidence = learn::evidence(runs);
    evidence.induced_by = by.to_owned();
    if ask == Ask::Contrast {
        // Like a contrast from the rules, it depends only on the first success and the first failure that it quotes.
        let quoted = || told.evidence.iter().filter_map(|one| runs.get(one.run.unwrap_or(1).checked_sub(1)?));
        let pair = [quoted().find(|run| succeeded(run)), quoted().find(|run| !succeeded(run))];
        let digests: Vec<_> = pair.into_iter().flatten().map(|run| run.digest()).collect();
        evidence.run_digest = Some(learn::digest_together(&digests));
    }
    Ok(Draft { fields, evidence: evidence.normalised() })
}

/// A line with the reason for each label that a model gave, because the lesson depends on those labels.
fn verdict_lines(runs: &[&Run]) -> Vec<String> {
    let line = |(at, run): (usize, &&Run)| {
        let outcome = &run.outcome;
        if !is_verdict(outcome) {
            return None;
        }
        let reason = shorten(&normalise(outcome.reason.as_ref()?, Lines::One), MAX_JUDGED_BYTES);
        let pointer = if runs.len() > 1 { format!("[run {} judge]", at + 1) } else { "[judge]".to_owned() };
        Some(format!("{}{}: {reason} {pointer}.", JUDGED_LINE, outcome.status))
    };
    runs.iter().enumerate().filter_map(line).collect()
}

/// Verifies the quotations, and lists them on one line.
fn proof(told: &[ToldEvidence], ask: Ask, runs: &[&Run]) -> Result<String, String> {
    let mut shown = Vec::new();
    let mut quotes_success = false;
    let mut quotes_failure = false;
    for one in told {
        let number = one.run.unwrap_or(1);
        let run =
            number.checked_sub(1).and_then(|at| runs.get(at)).ok_or_else(|| format!("there is no run {number}"))?;
        let quote = quotation::verify(&one.quote, one.step, run)?;
        quotes_success |= succeeded(run);
        quotes_failure |= !succeeded(run);
        let pointer = if runs.len() > 1 {
            format!("[run {number} ({}) step {}]", run.outcome.status, one.step)
        } else {
            format!("[step {}]", one.step)
        };
        shown.push(format!("`{}` {pointer}", quote.replace('`', "'")));
    }
    shown.dedup();
    if shown.is_empty() {
        return Err("it quotes no step: evidence is missing".into());
    }
    if ask == Ask::Contrast && !(quotes_success && quotes_failure) {
        return Err("a contrast quotes a step of a succeeding and one of a failing run".into());
    }
    shown.truncate(MAX_QUOTES);
    Ok(format!("{}{}.", PROOF_LINE, shown.join("; ")))
}

/// Whether a lesson shares words with its task or its quotations. One that does not would fit any task.
fn is_about(texts: &[&str], runs: &[&Run], evidence: &[ToldEvidence]) -> bool {
    const LONG_WORD_CHARS: usize = 5;
    let words = |text: &str| -> BTreeSet<String> {
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        words.filter(|word| word.chars().count() >= LONG_WORD_CHARS).map(str::to_lowercase).collect()
    };
    let lesson = texts.join(" ");
    let said = words(&lesson);
    // The name of a command line's program counts however short it is, as `git` or `cp`.
    let actions = runs.iter().flat_map(|run| &run.steps).filter(|step| step.action.contains(" -"));
    let mut commands = actions.filter_map(|step| step.action.split_whitespace().next()).filter(|name| name.len() > 1);
    if commands.any(|name| texts.iter().any(|text| text.split([' ', '`', '\'']).any(|word| word == name))) {
        return true;
    }
    // Several short words of a quotation are as specific as one long word.
    let short = evidence.iter().flat_map(|one| one.quote.split(|c: char| !c.is_alphanumeric()));
    let shared: BTreeSet<&str> =
        short.filter(|word| word.len() == LONG_WORD_CHARS - 1 && lesson.contains(word)).collect();
    if shared.len() >= 2 {
        return true;
    }
    // Words cannot be compared in scripts without spaces, which begin with Hiragana at U+3040.
    let scripts_without_spaces = texts.iter().any(|text| text.chars().any(|c| u32::from(c) >= 0x3040));
    let task = runs.iter().flat_map(|run| words(&run.task));
    let quoted = evidence.iter().flat_map(|one| words(&one.quote));
    scripts_without_spaces || task.chain(quoted).any(|word| said.contains(&word))
}

/// Whether a model gave this outcome.
#[must_use]
pub fn is_verdict(outcome: &RunOutcome) -> bool {
    outcome.judged_by.as_deref().is_some_and(is_by_model)
}

/// Whether a run's `judged_by` names a model that Folklore asked.
#[must_use]
pub(crate) fn is_by_model(judge: &str) -> bool {
    judge.starts_with(JUDGED_BY)
}

/// Labels a run with the verdict of the model `by`. Returns false, and leaves the run alone, if that is "unclear".
///
/// # Errors
/// A message for the model, if the verdict is invalid.
pub fn verdict(told: &ToldVerdict, run: &mut Run, by: &str) -> Result<bool, String> {
    let status = match told.verdict.trim().to_ascii_lowercase().as_str() {
        "success" => RunStatus::Success,
        "failure" => RunStatus::Failure,
        "partial" => RunStatus::Partial,
        "unclear" => return Ok(false),
        other => return Err(format!("{:?} is no verdict: success, failure, partial or unclear", shorten(other, 40))),
    };
    if told.reason.trim().is_empty() || is_placeholder(&told.reason, &[run]) {
        return Err("the verdict has no reason of its own".into());
    }
    if told.evidence.is_empty() {
        return Err("the verdict quotes no step: evidence is missing".into());
    }
    let mut reason = told.reason.trim().to_owned();
    for one in &told.evidence {
        let quote = quotation::verify(&one.quote, one.step, run)?;
        reason.push_str(&format!(" `{}` [step {}]", quote.replace('`', "'"), one.step));
    }
    run.outcome.status = status;
    run.outcome.reason = Some(redact(&run::clean(&reason), Classes::ALL).text.into_owned());
    run.outcome.judged_by = Some(format!("{JUDGED_BY}{by}"));
    // A lower limit would cut the steps of a run that was recorded here, and so change its digest.
    run.tidy_to(MAX_STEP_BYTES);
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use folklore_store::run::Step;

    fn run(status: RunStatus) -> Run {
        let step = |action: &str, observation: &str| Step {
            action: action.into(),
            observation: observation.into(),
            ..Step::default()
        };
        let mut run = Run {
            task: "Return the kettle of an order".into(),
            domain: "shop".into(),
            source: "test".into(),
            steps: vec![
                step("get_order {\"order_id\":\"#W1\"}", "{\"status\":  \"delivered\"}"),
                step("return_items {\"order_id\":\"#W1\"}", "ok, refund on its way"),
            ],
            ..Run::default()
        };
        run.outcome.status = status;
        run
    }

    fn told(step: usize, quote: &str) -> ToldLesson {
        ToldLesson {
            title: "Look at the order before return_items".into(),
            applies_when: "An item of an order is to be returned.".into(),
            not_when: "The order is still pending.".into(),
            content: "Call get_order and see that its status is delivered, then return_items.".into(),
            evidence: vec![ToldEvidence { run: None, step, quote: quote.into() }],
        }
    }

    fn check(lesson: ToldLesson, ask: Ask, runs: &[&Run]) -> Checked {
        lessons(ToldLessons { lessons: vec![lesson], none: None }, ask, runs, "openai:m", learn::NONE_GIVEN)
    }

    #[test]
    fn a_lesson_that_quotes_its_step_is_taken_and_shows_the_quotation() {
        let ok = run(RunStatus::Success);
        let checked = check(told(1, "> \"status\": \"delivered\""), Ask::Lessons, &[&ok]);
        assert_eq!(checked.problems, Vec::<String>::new());
        let Draft { fields, evidence } = &checked.drafts[0];
        assert_eq!((fields.kind, evidence.induced_by.as_str()), (LessonKind::Strategy, "openai:m"));
        assert!(fields.content.ends_with("Seen: `\"status\": \"delivered\"` [step 1]."), "{}", fields.content);
        assert_eq!(evidence.run_digest, Some(ok.digest()));
    }

    #[test]
    fn a_lesson_that_its_run_had_been_given_is_no_news_whatever_it_quotes_now() {
        let mut first = run(RunStatus::Failure);
        (first.outcome.judged_by, first.outcome.reason) =
            (Some("judged by m".into()), Some("The refund was asked for twice.".into()));
        let taught = check(told(1, "delivered"), Ask::Lessons, &[&first]).drafts.remove(0).fields;
        let mut later = run(RunStatus::Success);
        later.injected = vec!["lesson-1".into()];
        (later.outcome.judged_by, later.outcome.reason) =
            (Some("judged by m".into()), Some("Every item went back and the customer has the money.".into()));
        let known = |id: &str| (id == "lesson-1").then(|| taught.clone());
        let again = |lesson| {
            let told = ToldLessons { lessons: vec![lesson], none: None };
            lessons(told, Ask::Lessons, &[&later], "openai:m", &known)
        };
        let same = again(told(2, "refund on its way"));
        assert_eq!((same.drafts.len(), same.relearned), (0, 1), "{:?}", same.drafts);
        let mut other = told(2, "refund on its way");
        other.title = "Ask where the refund is to go".into();
        other.content =
            "Before return_items, ask the customer for a payment method: the refund cannot be moved.".into();
        assert_eq!((again(other).drafts.len(), same.relearned), (1, 1));
    }

    #[test]
    fn a_secret_that_invisible_characters_split_is_redacted_in_what_a_model_tells() {
        let key = format!("AKIA{}", "Q3Y7ABCDEFGH2345");
        for hidden in ['\u{200b}', '\u{2060}', '\u{ad}', '\u{1bca0}', '\u{e0041}'] {
            let split = format!("{}{hidden}{}", &key[..9], &key[9..]);
            let ok = run(RunStatus::Success);
            let mut lesson = told(1, "delivered");
            for text in [&mut lesson.title, &mut lesson.applies_when, &mut lesson.not_when, &mut lesson.content] {
                text.push_str(&format!(" It takes {split}."));
            }
            let fields = check(lesson, Ask::Lessons, &[&ok]).drafts.remove(0).fields;
            for text in [&fields.title, &fields.applies_when, &fields.not_when, &fields.content] {
                assert!(text.contains("It takes [REDACTED:aws-access-key-id]."), "{hidden:?}: {text}");
            }
            let evidence = vec![ToldEvidence { run: None, step: 2, quote: "refund on its way".into() }];
            let told = ToldVerdict { verdict: "success".into(), reason: format!("It took {split}."), evidence };
            let mut unjudged = run(RunStatus::Unknown);
            assert_eq!(verdict(&told, &mut unjudged, "m"), Ok(true));
            let reason = unjudged.outcome.reason.unwrap();
            assert!(reason.starts_with("It took [REDACTED:aws-access-key-id]."), "{hidden:?}: {reason}");
        }
    }

    #[test]
    fn what_cannot_be_proven_is_refused_in_words() {
        let ok = run(RunStatus::Success);
        let with = |change: fn(&mut ToldLesson)| {
            let mut lesson = told(1, "delivered");
            change(&mut lesson);
            lesson
        };
        for (lesson, says) in [
            (with(|l| l.evidence[0].step = 2), "does not stand in step 2"),
            (with(|l| l.evidence[0].step = 3), "no step 3"),
            (with(|l| l.evidence[0].step = 0), "no step 0"),
            (with(|l| l.evidence[0].run = Some(2)), "no run 2"),
            (with(|l| l.evidence[0].quote = "\"".into()), "too short"),
            (with(|l| l.evidence.clear()), "evidence is missing"),
            (with(|l| l.content.push_str(" Add `--force`.")), "--force is not in the run"),
            (with(|l| l.title.clear()), "title"),
            (with(|l| l.applies_when.clear()), "applies_when"),
            (with(|l| l.content = "Be careful.".into()), "too few"),
            (with(|l| l.title = "x".repeat(201)), "limit is 200"),
            (with(|l| l.content = "word ".repeat(700)), "limit is 3000"),
            (
                with(|l| {
                    l.title = "Be careful".into();
                    l.applies_when = "Always.".into();
                    l.content = "Think before you act, and check your work twice.".into();
                }),
                "fit any task",
            ),
        ] {
            let checked = check(lesson, Ask::Lessons, &[&ok]);
            assert!(checked.drafts.is_empty() && checked.problems[0].contains(says), "{says}: {:?}", checked.problems);
        }
    }

    #[test]
    fn a_contrast_quotes_both_sides() {
        let (ok, failed) = (run(RunStatus::Success), run(RunStatus::Failure));
        let mut lesson = told(1, "delivered");
        assert!(check(lesson.clone(), Ask::Contrast, &[&ok, &failed]).problems[0].contains("of a failing run"));
        lesson.evidence.push(ToldEvidence { run: Some(2), step: 2, quote: "refund on its way".into() });
        let checked = check(lesson, Ask::Contrast, &[&ok, &failed]);
        assert_eq!(checked.drafts[0].fields.kind, LessonKind::Contrast);
        assert!(checked.drafts[0].fields.content.contains("[run 2 (failure) step 2]"));
    }

    #[test]
    fn a_procedure_is_found_by_its_subquestion() {
        let ok = run(RunStatus::Success);
        let mut lesson = told(1, "delivered");
        lesson.title = "How do I see whether an order can be returned?".into();
        let fields = check(lesson, Ask::Procedures, &[&ok]).drafts.remove(0).fields;
        assert_eq!((fields.kind, fields.task), (LessonKind::Procedure, fields.title));
    }

    #[test]
    fn a_verdict_leaves_the_steps_of_a_recorded_run_as_they_are() {
        let mut unjudged = run(RunStatus::Unknown);
        unjudged.steps[0].observation = "shelf-7-is-empty,".repeat(3_000);
        unjudged.tidy_to(MAX_STEP_BYTES);
        let (digest, steps) = (unjudged.digest(), unjudged.steps.clone());
        let evidence = vec![ToldEvidence { run: None, step: 2, quote: "refund on its way".into() }];
        let told = ToldVerdict { verdict: "success".into(), reason: "It was returned.".into(), evidence };
        assert_eq!(verdict(&told, &mut unjudged, "m"), Ok(true));
        assert!(unjudged.steps == steps && unjudged.digest() == digest);
    }

    #[test]
    fn a_verdict_is_marked_as_judged_by_the_model_and_needs_a_step() {
        let mut unjudged = run(RunStatus::Unknown);
        let mut told = ToldVerdict { verdict: "Success".into(), reason: "It was returned.".into(), evidence: vec![] };
        assert!(verdict(&told, &mut unjudged, "openai:m").unwrap_err().contains("evidence"));
        assert_eq!(unjudged.outcome.status, RunStatus::Unknown);
        told.evidence.push(ToldEvidence { run: None, step: 2, quote: "refund on its way".into() });
        assert_eq!(verdict(&told, &mut unjudged, "openai:m"), Ok(true));
        let outcome = &unjudged.outcome;
        assert_eq!((outcome.status, outcome.judged_by.as_deref()), (RunStatus::Success, Some("judged by openai:m")));
        assert!(outcome.reason.as_ref().unwrap().contains("`refund on its way` [step 2]"));
        // What is drawn from it says so; a label from another source needs no such line.
        let checked = check(self::told(1, "delivered"), Ask::Lessons, &[&unjudged]);
        let content = &checked.drafts[0].fields.content;
        assert!(
            content.ends_with("\nJudged a success: It was returned. `refund on its way` [step 2] [judge]."),
            "{content}"
        );
        assert_eq!(checked.drafts[0].evidence.judged_by, "judged by openai:m");
        unjudged.outcome.judged_by = Some("labels.json".into());
        let content = &check(self::told(1, "delivered"), Ask::Lessons, &[&unjudged]).drafts[0].fields.content;
        assert!(!content.contains("[judge]"), "{content}");
        told.verdict = "unclear".into();
        assert_eq!(verdict(&told, &mut run(RunStatus::Unknown), "m"), Ok(false));
        told.verdict = "yes".into();
        assert!(verdict(&told, &mut run(RunStatus::Unknown), "m").unwrap_err().contains("no verdict"));
    }
}
