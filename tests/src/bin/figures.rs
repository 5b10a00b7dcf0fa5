//! Runs the benchmarks and gathers their figures into `FIGURES.md`: `cargo figures [--quick] [NAME...]`.
//!
//! Without names all of them are run, one after the other, since each wants the machine for itself. Each writes its own section
//! anew, with when and at which commit it was measured; the others stay. `--quick` takes smaller sets, to see that everything
//! runs; its figures are printed and not kept. A target that is missed is told at the end, and by the exit code.

use std::{
    env, fs,
    io::{BufRead, BufReader, ErrorKind},
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
};

use folklore_tests::figures::{self, Figure, Report};
use serde_json::Value;

/// A benchmark: the name of its file of figures, what it measures, where it is, its arguments, and those of a quick run.
struct Bench {
    name: &'static str,
    about: &'static str,
    package: &'static str,
    bench: &'static str,
    args: &'static [&'static str],
    quick: &'static [&'static str],
}

/// The tests that crash, kill and damage banks. They say what they counted, and this gathers it.
const CRASHES: Bench = Bench {
    name: "crashes",
    about: "Banks that were crashed, killed and damaged",
    package: "folklore-store",
    bench: "bank",
    args: &[
        "faults::a_crash",
        "kill::a_bank",
        "damage::a_flipped_bit",
        "damage::a_cut_file",
        "damage::every_single_file",
    ],
    quick: &[],
};

/// The same for runs under way, on a real daemon.
const KILLED_RUNS: Bench = Bench {
    name: CRASHES.name,
    about: CRASHES.about,
    package: "folklore-tests",
    bench: "runs",
    args: &["steps_survive_kills"],
    quick: &[],
};

/// Set, those tests try as many crashes as the bank is said to stand.
const ALL_CRASHES: &str = "FOLKLORE_ALL_CRASHES";

/// What they count, and the most that it may be.
const COUNTED: &[(&str, f64)] = &[
    ("crashes of the disk that lost something acknowledged", 0.0),
    ("banks that did not open after a crash of the disk", 0.0),
    ("acknowledged records lost by kills", 0.0),
    ("banks that did not open after a kill", 0.0),
    ("most records lost by one flipped bit", 1.0),
    ("flipped bits whose loss was not named", 0.0),
    ("banks that did not open after a flipped bit", 0.0),
    ("cuts that lost more than they cut off, or did not name it", 0.0),
    ("banks that did not open after a cut", 0.0),
    ("missing files that lost more than they held, or unnamed", 0.0),
    ("acknowledged steps of runs lost by kills", 0.0),
    ("steps of runs doubled by kills", 0.0),
];

/// Where `store/benches/index` has its sentences and its Python, seen from the package.
const WORK: &str = "../target/index-bench";
const PYTHON: &str = "../target/index-bench/venv/bin/python";

const BENCHES: &[Bench] = &[
    CRASHES,
    Bench {
        name: "reconcile",
        about: "Finding and fetching what differs",
        package: "folklore-protocol",
        bench: "reconcile",
        args: &["table"],
        quick: &["quick"],
    },
    Bench {
        name: "harness",
        about: "Announcing, cuts and healing, in virtual time",
        package: "folklore-sim",
        bench: "harness",
        args: &[],
        quick: &[],
    },
    Bench {
        name: "engine",
        about: "The simulator",
        package: "folklore-sim",
        bench: "engine",
        args: &[],
        quick: &["rate", "1000"],
    },
    Bench {
        name: "bank-insert",
        about: "Durable inserts into a growing bank",
        package: "folklore-store",
        bench: "bank",
        args: &["insert", "--records", "4000000"],
        quick: &["insert", "--records", "100000"],
    },
    Bench {
        name: "bank-open",
        about: "Opening a bank",
        package: "folklore-store",
        bench: "bank",
        args: &["open", "--records", "1000000"],
        quick: &["open", "--records", "100000"],
    },
    Bench {
        name: "bank-ingest",
        about: "Records from peers",
        package: "folklore-store",
        bench: "bank",
        args: &["ingest"],
        quick: &["ingest", "--records", "20000"],
    },
    Bench {
        name: "opening",
        about: "From a closed bank to the first answer",
        package: "folklore-store",
        bench: "opening",
        args: &[],
        quick: &["100000"],
    },
    Bench {
        name: "up",
        about: "From starting the daemon to the first answer",
        package: "folklore-node",
        bench: "opening",
        args: &["1000000"],
        quick: &["10000"],
    },
    Bench {
        name: "hook",
        about: "What a coding agent waits for a hook",
        package: "folklore-node",
        bench: "hook",
        args: &[],
        quick: &["1000"],
    },
    Bench {
        name: "eval",
        about: "How good recall is",
        package: "folklore-store",
        bench: "eval",
        args: &[],
        quick: &["10"],
    },
    Bench {
        name: "recall",
        about: "Recall from end to end",
        package: "folklore-node",
        bench: "recall",
        args: &[],
        quick: &["10000"],
    },
    Bench {
        name: "import",
        about: "Importing runs",
        package: "folklore-node",
        bench: "import",
        args: &[],
        quick: &["50"],
    },
    Bench {
        name: "lexical",
        about: "Recall by words",
        package: "folklore-store",
        bench: "lexical",
        args: &["1000000"],
        quick: &["20000"],
    },
    Bench {
        name: "index",
        about: "Recall by vectors, and the built-in embedder (store/benches/index/README.md says what it needs)",
        package: "folklore-store",
        bench: "index",
        args: &[WORK, PYTHON],
        quick: &[WORK],
    },
    Bench {
        name: "index-large",
        about: "32 million vectors",
        package: "folklore-store",
        bench: "index",
        args: &[WORK, "large", "32000000"],
        quick: &[WORK, "large", "200000"],
    },
];

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure::Usage(message)) => {
            eprintln!("figures: {message}");
            ExitCode::from(2)
        }
        Err(Failure::Failed(message)) => {
            eprintln!("figures: {message}");
            ExitCode::FAILURE
        }
    }
}

enum Failure {
    Usage(String),
    Failed(String),
}

fn run() -> Result<(), Failure> {
    let (mut quick, mut names) = (false, Vec::new());
    for arg in env::args().skip(1) {
        match arg.as_str() {
            "--quick" => quick = true,
            name if BENCHES.iter().any(|bench| bench.name == name) => names.push(arg),
            other => return Err(Failure::Usage(format!("no benchmark is called {other}; there are: {}", all_names()))),
        }
    }
    let wanted = |bench: &&Bench| names.is_empty() || names.iter().any(|name| name == bench.name);
    let path = root().join("FIGURES.md");
    let mut page = fs::read_to_string(&path).unwrap_or_default();
    let mut failed = Vec::new();
    for bench in BENCHES.iter().filter(wanted) {
        eprintln!("\n== {}: {}", bench.name, bench.about);
        let figures = if bench.name == CRASHES.name { crashes(quick) } else { measure(bench, quick) }?;
        // A missed target is a figure too: the others are still wanted.
        if figures.iter().any(|figure| figure["ok"] == false) || figures.is_empty() {
            failed.push(bench.name);
        }
        // After each, since all of them take hours.
        if !quick && !figures.is_empty() {
            page = rewritten(&page, bench.name, &section(bench, &figures));
            fs::write(&path, &page).map_err(|error| Failure::Failed(format!("{}: {error}", path.display())))?;
            eprintln!("\nFIGURES.md has them");
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    Err(Failure::Failed(format!("failed, or missed a target: {}", failed.join(", "))))
}

fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(root());
    cargo
}

/// Runs a benchmark, which writes its figures itself, and reads them. None if it failed or measured nothing.
fn measure(bench: &Bench, quick: bool) -> Result<Vec<Value>, Failure> {
    let path = figures::directory().join(format!("{}.json", bench.name));
    // What an earlier run left is not what this one measured.
    if let Err(error) = fs::remove_file(&path)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(Failure::Failed(format!("{}: {error}", path.display())));
    }
    let args = if quick { bench.quick } else { bench.args };
    let ran = cargo().args(["bench", "-p", bench.package, "--bench", bench.bench, "--"]).args(args).status();
    if !ran.map_err(|error| Failure::Failed(format!("cargo does not start: {error}")))?.success() {
        return Ok(Vec::new());
    }
    Ok(fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default())
}

/// Runs the tests that crash banks, and gathers what they counted: also when they fail, since that is when it is of interest.
fn crashes(quick: bool) -> Result<Vec<Value>, Failure> {
    let failed = |error: std::io::Error| Failure::Failed(format!("the tests that crash banks: {error}"));
    let mut counted = Vec::new();
    let mut passed = true;
    for group in [CRASHES, KILLED_RUNS] {
        let mut tests = cargo();
        tests.args(["test", "-p", group.package, "--test", group.bench, "--"]).args(group.args);
        // One after the other: each has the machine's load to itself.
        tests.args(["--nocapture", "--test-threads=1"]).stdout(Stdio::piped());
        if !quick {
            tests.env(ALL_CRASHES, "1");
        }
        let mut tests = tests.spawn().map_err(failed)?;
        for line in tests.stdout.take().into_iter().flat_map(|pipe| BufReader::new(pipe).lines()) {
            let line = line.map_err(failed)?;
            println!("{line}");
            counted.extend(count_in(&line));
        }
        passed &= tests.wait().map_err(failed)?.success();
    }
    let mut report = Report::new(CRASHES.name);
    for (what, most) in COUNTED {
        // What was not counted, since a test broke off, misses.
        let found = counted.iter().find(|(name, ..)| name == what);
        let (count, setting) = found.map_or((f64::NAN, "it was not counted"), |(_, count, on)| (*count, on.as_str()));
        report.add(Figure::new(*what, count, "").on(setting).at_most(*most));
    }
    report.add(Figure::new("tests that failed", f64::from(u8::from(!passed)), "").at_most(0.0));
    report.finish().map_err(failed)
}

/// What a line counts: `counted: WHAT = COUNT [SETTING]`.
fn count_in(line: &str) -> Option<(String, f64, String)> {
    let (what, rest) = line.strip_prefix("counted: ")?.split_once(" = ")?;
    let (count, setting) = rest.split_once(" [")?;
    Some((what.to_owned(), count.parse().ok()?, setting.strip_suffix(']')?.to_owned()))
}

fn all_names() -> String {
    BENCHES.iter().map(|bench| bench.name).collect::<Vec<_>>().join(", ")
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// What a new page begins with.
const HEAD: &str = "# Figures\n\nWritten by `cargo figures`, a section for each benchmark. Times on a machine that does other things are \
                    longer; a ratio is of two things measured in the same run.\n";

/// What a benchmark's section says under its title.
fn section(bench: &Bench, figures: &[Value]) -> String {
    format!(
        "`cargo figures {}`, on {}, at {}, on {}\n\n{}",
        bench.name,
        said("date", &["-u", "+%Y-%m-%d"]),
        said("git", &["describe", "--always", "--dirty"]),
        machine(),
        figures::table(figures)
    )
}

/// The page with one section anew; the others stand as they were measured.
fn rewritten(page: &str, name: &str, anew: &str) -> String {
    let mut out = HEAD.to_owned();
    for bench in BENCHES {
        let title = format!("\n## {}\n\n", bench.about);
        let former = page.split_once(&title).map(|(_, rest)| rest.split("\n## ").next().unwrap_or(rest));
        let text = if bench.name == name { anew } else { former.unwrap_or("Not measured yet.\n") };
        out.push_str(&title);
        out.push_str(text);
    }
    out
}

/// What a program prints; a word that says so when it does not.
fn said(program: &str, args: &[&str]) -> String {
    let output = Command::new(program).args(args).current_dir(root()).output();
    let text = output.ok().filter(|o| o.status.success()).map(|o| String::from_utf8_lossy(&o.stdout).trim().to_owned());
    text.filter(|text| !text.is_empty()).unwrap_or_else(|| "an unknown state".into())
}

/// The processor, its cores and the memory, as Linux tells them.
fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let field = |file: &str, name: &str| {
        let text = fs::read_to_string(file).ok()?;
        let line = text.lines().find(|line| line.starts_with(name))?;
        Some(line.split_once(':')?.1.trim().to_owned())
    };
    let model = field("/proc/cpuinfo", "model name").unwrap_or_else(|| env::consts::ARCH.into());
    let memory = field("/proc/meminfo", "MemTotal")
        .and_then(|text| text.split_whitespace().next()?.parse::<u64>().ok())
        .map_or(String::new(), |kib| format!(", {} GiB of memory", kib.div_ceil(1 << 20)));
    format!("{cores} cores of {model}{memory}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measurement_leaves_the_sections_of_others_as_they_were() {
        let first = rewritten("", "harness", "one\n");
        assert!(first.starts_with(HEAD) && first.contains("virtual time\n\none\n\n## "), "{first}");
        let second = rewritten(&first, "index-large", "two\n");
        assert!(
            second.contains("virtual time\n\none\n") && second.ends_with("32 million vectors\n\ntwo\n"),
            "{second}"
        );
        assert_eq!(rewritten(&second, "harness", "one\n"), second);
        assert_eq!(second.matches("Not measured yet.").count(), BENCHES.len() - 2);
    }
}
