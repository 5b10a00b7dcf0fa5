//! The formats on the real files of their producers, where those are present.

use super::*;
use folklore_fixes::lesson_text::PROOF_LINE;
use folklore_store::learn;

/// Every file below a directory, in order.
fn files(dir: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for entry in entries {
        if entry.is_dir() { files(&entry, found) } else { found.push(entry) }
    }
}

/// What each file of the shared data gives, one a line: `FILE | FORMAT | runs N, judged N, lessons N, skipped N`, and the first
/// reason where something was skipped; or `FILE | refused | REASON`. Only what the reader says stands in it, no text of the files.
const TABLE: &str = "tests/formats/real.txt";

/// What the table says of a file.
fn told(out: &Out) -> String {
    match &out.summary {
        Ok(summary) => {
            let judged = out.runs.iter().filter(|run| run.outcome.status != RunStatus::Unknown).count();
            let why = out.skips.first().map(|(item, why)| format!(" | {item}: {why}")).unwrap_or_default();
            let FileSummary { format, runs, lessons, skipped, .. } = summary;
            format!("{format} | runs {runs}, judged {judged}, lessons {lessons}, skipped {skipped}{why}")
        }
        Err(error) => format!("refused | {error}"),
    }
}

/// `UPDATE_TABLE=1 cargo test -p folklore-formats --test formats -- --ignored every_real_file` rewrites the table; review the diff.
#[test]
#[ignore = "needs the shared data set"]
fn every_real_file_gives_what_the_table_says_or_is_refused_in_its_words() {
    let data = required_data("");
    let mut all = Vec::new();
    files(&data, &mut all);
    assert!(all.len() > 100);
    let (mut bad, mut table) = (Vec::new(), String::new());
    for path in all {
        let shown = path.strip_prefix(&data).unwrap().display().to_string();
        let out = out(&path, &ReadOptions::default());
        table.push_str(&format!("{shown} | {}\n", told(&out)));
        if let Ok(summary) = &out.summary {
            let given = (out.runs.len(), out.lessons.len(), out.skips.len());
            assert_eq!((summary.runs, summary.lessons, summary.skipped), given, "{shown}");
        }
        bad.extend(faults(&out).into_iter().map(|fault| format!("{shown}: {fault}")));
    }
    assert!(bad.is_empty(), "{bad:#?}");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(TABLE);
    if std::env::var_os("UPDATE_TABLE").is_some() {
        fs::write(&path, &table).unwrap();
    }
    let held = fs::read_to_string(&path).unwrap();
    let differ: Vec<_> = table.lines().filter(|line| !held.lines().any(|other| other == *line)).collect();
    assert!(held == table, "not in {TABLE}: {differ:#?}");
}

/// What is wrong with anything that came out of a file.
fn faults(out: &Out) -> Vec<String> {
    let mut bad = Vec::new();
    for (item, reason) in &out.skips {
        if item.is_empty() || reason.is_empty() || reason.contains('\n') {
            bad.push(format!("skipped '{item}' for '{reason}'"));
        }
    }
    for run in &out.runs {
        let text = run.steps.iter().any(|s| !(s.think.is_empty() && s.action.is_empty() && s.observation.is_empty()));
        if run.task_key.is_empty() || run.source.is_empty() || (!run.steps.is_empty() && !text) {
            bad.push(format!("a run without a task or words: {run:?}"));
        }
    }
    for lesson in &out.lessons {
        if lesson.evidence.induced_by != formats::IMPORTED || lesson.fields.title.is_empty() {
            bad.push(format!("{lesson:?}"));
        }
    }
    bad
}

#[test]
#[ignore = "needs the shared data set"]
fn every_evidence_line_of_real_runs_quotes_the_step_it_names() {
    let data = required_data("");
    let table = Outcomes::read(&data.join("mini-swe-agent/outcomes.json")).unwrap();
    let options = ReadOptions { outcomes: Some(&table), ..ReadOptions::default() };
    let mut all = Vec::new();
    files(&data, &mut all);
    let mut lessons = 0;
    for path in all {
        for run in out(&path, &options).runs {
            for draft in learn::from_run(&run, learn::NONE_GIVEN).lessons {
                assert!(draft.lesson().is_ok(), "{}", run.source);
                let Some((_, evidence)) = draft.fields.content.split_once(PROOF_LINE) else { continue };
                lessons += 1;
                let sources = learn::quote::Sources { first: &run, second: None };
                assert_eq!(learn::quote::check(evidence, sources), Ok(()), "{}", run.source);
            }
        }
    }
    println!("{lessons} lessons");
    assert!(lessons > 50);
}

#[test]
#[ignore = "prints samples to look at"]
fn manual_samples_to_look_at() {
    let data = required_data("");
    let mut all = Vec::new();
    files(&data, &mut all);
    let filter = std::env::var("FOLKLORE_SAMPLE").unwrap_or_default();
    for path in all.iter().filter(|path| path.to_string_lossy().contains(&filter)) {
        let out = out(path, &ReadOptions::default());
        for run in out.runs.iter().take(2) {
            println!(
                "\n=== {} | key {} | agent {} | {:?} | attempt {:?} | tags {:?}",
                run.source, run.task_key, run.agent, run.outcome, run.attempt, run.tags
            );
            println!("TASK {}", folklore_store::run::shorten(&run.task, 500));
            for (at, step) in run.steps.iter().take(8).enumerate() {
                let short = |text: &str| folklore_store::run::shorten(&text.replace('\n', "⏎"), 220);
                println!(
                    "  {} T[{}] A[{}] O[{}]",
                    at + 1,
                    short(&step.think),
                    short(&step.action),
                    short(&step.observation)
                );
            }
        }
        for lesson in out.lessons.iter().take(3) {
            println!("\n--- {} {:?}\n{:#?}", lesson.source, lesson.evidence, lesson.fields);
        }
        let induced = learn::separately(&out.runs, learn::NONE_GIVEN);
        for draft in induced.lessons.iter().take(4) {
            println!("\n+++ {:#?}", draft.fields);
        }
        let mut reasons = std::collections::BTreeMap::<String, usize>::new();
        induced.no_lesson.into_iter().for_each(|none| *reasons.entry(none.reason).or_default() += 1);
        println!("{} -> {} lessons; none: {reasons:?}", path.display(), induced.lessons.len());
    }
}

/// `cargo test -p folklore-formats --test formats -- --ignored --nocapture a_gigabyte` measures it, alone in its process.
#[test]
#[ignore = "writes and reads a gigabyte"]
fn manual_a_gigabyte_of_lines_is_read_in_bounded_memory() {
    let data = required_data("");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("big.jsonl");
    let text = fs::read_to_string(data.join("tau-bench/gpt-4o-airline.json")).unwrap();
    let items: Vec<serde_json::Value> = serde_json::from_str(&text).unwrap();
    let mut file = std::io::BufWriter::new(fs::File::create(&path).unwrap());
    let (mut bytes, mut trial) = (0_u64, 0);
    while bytes < 1 << 30 {
        for item in &items {
            let mut item = item.clone();
            item["trial"] = trial.into();
            let line = item.to_string();
            bytes += line.len() as u64 + 1;
            writeln!(file, "{line}").unwrap();
        }
        trial += 1;
    }
    drop((file, text, items));
    let position = std::cell::Cell::new(0);
    let options = ReadOptions { position: Some(&position), ..ReadOptions::default() };
    let began = std::time::Instant::now();
    let mut runs = 0;
    let summary = formats::read_path(&path, &options, &mut |_| {
        runs += 1;
        ControlFlow::Continue(())
    });
    let seconds = began.elapsed().as_secs_f64();
    let peak = peak_memory().unwrap_or_default();
    println!("{bytes} bytes, {runs} runs, {:.0} MB/s, peak {} MB", bytes as f64 / 1e6 / seconds, peak >> 20);
    assert_eq!((summary.unwrap().skipped, position.get()), (0, bytes));
    assert!(peak < 200 << 20);
}
